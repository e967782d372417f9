package storage

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// OSFS is the operating system's file system.
type OSFS struct{}

// OpenFile implements FS.
func (OSFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := os.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &osFile{File: f}, nil
}

// Remove implements FS.
func (OSFS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (OSFS) RemoveAll(name string) error { return os.RemoveAll(name) }

// Rename implements FS.
func (OSFS) Rename(from, to string) error { return os.Rename(from, to) }

// MkdirAll implements FS.
func (OSFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }

// Chmod implements permissionFS.
func (OSFS) Chmod(name string, mode fs.FileMode) error { return os.Chmod(name, mode) }

// ReadDir implements FS.
func (OSFS) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(name) }

// Stat implements FS.
func (OSFS) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }

// SyncDir implements FS.
func (OSFS) SyncDir(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Lock implements FS.
func (OSFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, filePerm)
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		_ = f.Close()
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	return f, nil
}

// Space implements FS.
func (OSFS) Space(name string) (total, free int64, err error) { return volumeSpace(name) }

// Disk implements diskFS.
func (OSFS) Disk(name string) (device uint64, size, free int64, err error) { return diskOf(name) }

// Mount implements mountFS.
func (OSFS) Mount(name string) string { return mountOf(name) }

// OpenVolume implements volumeFS.
func (OSFS) OpenVolume(name string) (Volume, error) { return openVolume(name) }

// osFile adapts an os.File to File.
type osFile struct{ *os.File }

func (f *osFile) Sync() error { return syncData(f.File) }

func (f *osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f *osFile) Modified() (time.Time, error) {
	info, err := f.Stat()
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

func (f *osFile) Descriptor() (uintptr, bool) { return f.Fd(), true }

// Volume is a mounted file system that can be synced as a whole, with one call instead of one for each file.
type Volume interface {
	// Sync makes everything durable that was written to the volume before the call. If the kernel could not write a
	// part of the volume's data to the disk since the last call, Sync returns an error.
	Sync() error
	Close() error
}

// volumeFS is an FS that can sync volumes. OpenVolume returns errors.ErrUnsupported if a sync of the volume is not as
// safe as a sync of each file: see syncsWhole.
type volumeFS interface {
	OpenVolume(name string) (Volume, error)
}

// mountFS is an FS that can identify the mount of a volume. Mount returns the id of the mount that holds a file. If the
// id has changed, the volume was mounted again, and unsynced data may be lost. Mount returns "" if the id is unknown.
type mountFS interface {
	Mount(name string) string
}

// diskFS is an FS that can identify the file system of a file: see Dir.Disk.
type diskFS interface {
	Disk(name string) (device uint64, size, free int64, err error)
}

// IsOutOfDescriptors returns whether err means too many open files. Such an error is not a fault of the disk.
func IsOutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// isTemporary returns whether a failed operation may be retried, because no written data was lost.
func isTemporary(err error) bool { return IsFull(err) || IsOutOfDescriptors(err) }

// IsFull returns whether err means a volume without free space, which is a temporary state and not a broken disk.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
