package storage

import "github.com/troupe-mq/troupe/storage/disk"

// FS is the former name of [disk.FS].
//
// Deprecated: Use [disk.FS].
type FS = disk.FS

// File is the former name of [disk.File].
//
// Deprecated: Use [disk.File].
type File = disk.File

// OSFS is the former name of [disk.OSFS].
//
// Deprecated: Use [disk.OSFS].
type OSFS = disk.OSFS

// Volume is the former name of [disk.Volume].
//
// Deprecated: Use [disk.Volume].
type Volume = disk.Volume

// Damage is the former name of [disk.Damage].
//
// Deprecated: Use [disk.Damage].
type Damage = disk.Damage

// IsFull calls [disk.IsFull].
//
// Deprecated: Use [disk.IsFull].
func IsFull(err error) bool { return disk.IsFull(err) }

// IsOutOfDescriptors calls [disk.IsOutOfDescriptors].
//
// Deprecated: Use [disk.IsOutOfDescriptors].
func IsOutOfDescriptors(err error) bool { return disk.IsOutOfDescriptors(err) }

// BootID calls [disk.BootID].
//
// Deprecated: Use [disk.BootID].
func BootID() string { return disk.BootID() }

// FileSystemType calls [disk.FileSystemType].
//
// Deprecated: Use [disk.FileSystemType].
func FileSystemType(name string) string { return disk.FileSystemType(name) }

// OpenFileLimit calls [disk.OpenFileLimit].
//
// Deprecated: Use [disk.OpenFileLimit].
func OpenFileLimit() int { return disk.OpenFileLimit() }
