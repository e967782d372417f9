package disk

import (
	"io"
	"io/fs"
	"time"
)

// The permissions of files and directories that have no secrets.
const (
	FilePerm fs.FileMode = 0o644
	DirPerm  fs.FileMode = 0o755
)

// FS is the interface to the file system. OSFS is the real one. Tests run a whole broker on a file system that loses
// unsynced writes (crashfs), or in which the n-th call fails (faultfs).
//
// Names are paths as in package os, not as in package io/fs.
type FS interface {
	// OpenFile opens name with the flags of package os (O_RDONLY, O_RDWR, O_CREATE, O_EXCL, O_TRUNC), and Direct.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	Remove(name string) error
	RemoveAll(name string) error
	Rename(from, to string) error
	MkdirAll(name string, perm fs.FileMode) error
	// ReadDir returns the entries sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	Stat(name string) (fs.FileInfo, error)
	// SyncDir makes the creations, renames and removals in a directory durable.
	SyncDir(name string) error
	// Lock creates a file if it is missing, and locks it exclusively. It fails immediately if another process has
	// locked the file. Closing the result releases the lock.
	Lock(name string) (io.Closer, error)
	// Space returns the size and the free space of the volume that holds name, in bytes.
	Space(name string) (total, free int64, err error)
}

// File is an open file. ReadAt and WriteAt may be called from many goroutines.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	// Sync makes the content and the size durable (fdatasync).
	Sync() error
	Size() (int64, error)
	// Modified returns the time of the last change to the content or the size, by any program.
	Modified() (time.Time, error)
	// Descriptor returns the file descriptor for sendfile; ok is false if the file has none.
	Descriptor() (fd uintptr, ok bool)
}
