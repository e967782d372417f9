package storage

import (
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
)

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

// WAL is the former name of [wal.WAL].
//
// Deprecated: Use [wal.WAL].
type WAL = wal.WAL

// WALConfig is the former name of [wal.Config].
//
// Deprecated: Use [wal.Config].
type WALConfig = wal.Config

// WALEntry is the former name of [wal.Entry].
//
// Deprecated: Use [wal.Entry].
type WALEntry = wal.Entry

// WALSnapshot is the former name of [wal.Snapshot].
//
// Deprecated: Use [wal.Snapshot].
type WALSnapshot = wal.Snapshot

// WALState is the former name of [wal.State].
//
// Deprecated: Use [wal.State].
type WALState = wal.State

// WALDamage is the former name of [wal.DamageError].
//
// Deprecated: Use [wal.DamageError].
type WALDamage = wal.DamageError

// DefaultWALConfig calls [wal.DefaultConfig].
//
// Deprecated: Use [wal.DefaultConfig].
func DefaultWALConfig() wal.Config { return wal.DefaultConfig() }

// OpenWAL calls [wal.Open].
//
// Deprecated: Use [wal.Open].
func OpenWAL(fsys disk.FS, dir string, cfg wal.Config) (*wal.WAL, wal.State, error) {
	return wal.Open(fsys, dir, cfg)
}

// CopyWAL calls [wal.Copy].
//
// Deprecated: Use [wal.Copy].
func CopyWAL(fsys disk.FS, from, to string) error { return wal.Copy(fsys, from, to) }

// SalvageWAL calls [wal.Salvage].
//
// Deprecated: Use [wal.Salvage].
func SalvageWAL(fsys disk.FS, dir string) (wal.State, error) { return wal.Salvage(fsys, dir) }

// VerifyWAL calls [wal.Verify].
//
// Deprecated: Use [wal.Verify].
func VerifyWAL(fsys disk.FS, dir string) ([]disk.Damage, error) { return wal.Verify(fsys, dir) }
