package storage

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// watchedFS is an FS that lists its operations while they run, for Dir.Overdue. It also has the optional methods that an open
// directory needs. They do nothing if the FS below lacks them.
type watchedFS struct {
	below   disk.FS
	running *operations
	removed *atomic.Int64 // number of names that RemoveAll has removed
}

func (w watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	defer w.running.begin("open", name).end()
	f, err := w.below.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &watchedFile{below: f, running: w.running, name: name, direct: flag&disk.Direct != 0}, nil
}

func (w watchedFS) Remove(name string) error {
	defer w.running.begin("remove", name).end()
	return w.below.Remove(name)
}

// RemoveAll removes each file in an operation of its own, because a healthy disk can need longer than OverdueAfter for a large log.
// It tries Remove first, and so follows no symbolic link.
func (w watchedFS) RemoveAll(name string) error {
	err := w.Remove(name)
	if errors.Is(err, fs.ErrExist) { // a directory that is not empty
		var entries []fs.DirEntry
		entries, err = w.ReadDir(name)
		for _, e := range entries {
			err = cmp.Or(err, w.RemoveAll(filepath.Join(name, e.Name())))
		}
		err = cmp.Or(err, w.Remove(name))
	}
	if err == nil {
		w.removed.Add(1)
	} else if disk.IsMissing(err) {
		return nil
	}
	return err
}

func (w watchedFS) Rename(from, to string) error {
	defer w.running.begin("rename", from).end()
	return w.below.Rename(from, to)
}

func (w watchedFS) MkdirAll(name string, perm fs.FileMode) error {
	defer w.running.begin("create", name).end()
	return w.below.MkdirAll(name, perm)
}

func (w watchedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	defer w.running.begin("list", name).end()
	return w.below.ReadDir(name)
}

func (w watchedFS) Stat(name string) (fs.FileInfo, error) {
	defer w.running.begin("stat", name).end()
	return w.below.Stat(name)
}

func (w watchedFS) SyncDir(name string) error {
	defer w.running.begin("sync", name).end()
	return w.below.SyncDir(name)
}

func (w watchedFS) Lock(name string) (io.Closer, error) {
	defer w.running.begin("lock", name).end()
	return w.below.Lock(name)
}

func (w watchedFS) Space(name string) (total, free int64, err error) {
	defer w.running.begin("stat", name).end()
	return w.below.Space(name)
}

func (w watchedFS) Chmod(name string, mode fs.FileMode) error {
	below, ok := w.below.(disk.PermissionFS)
	if !ok {
		return nil
	}
	defer w.running.begin("chmod", name).end()
	return below.Chmod(name, mode)
}

func (w watchedFS) Disk(name string) (device uint64, size, free int64, err error) {
	below, ok := w.below.(disk.DeviceFS)
	if !ok {
		return 0, 0, 0, errors.ErrUnsupported
	}
	defer w.running.begin("stat", name).end()
	return below.Disk(name)
}

func (w watchedFS) OpenVolume(name string) (disk.Volume, error) {
	below, ok := w.below.(disk.VolumeFS)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	volume, err := below.OpenVolume(name)
	if err != nil {
		return nil, err
	}
	return &watchedVolume{Volume: volume, running: w.running, name: name}, nil
}

// watchedVolume is a Volume of a watchedFS.
type watchedVolume struct {
	disk.Volume

	running *operations
	name    string
}

func (w *watchedVolume) Sync() error {
	w.running.volumeSyncs.Add(1)
	return w.running.sync(w.name, longestFurtherTime, w.Volume.Sync)
}

// watchedFile is a File of a watchedFS.
type watchedFile struct {
	below       disk.File
	running     *operations
	name        string
	direct      bool         // see disk.Direct
	unsynced    atomic.Int64 // bytes written since the last sync of the file or its volume began
	volumeSyncs atomic.Int64 // operations.volumeSyncs at the last write
}

func (w *watchedFile) ReadAt(p []byte, at int64) (int, error) {
	defer w.running.begin("read", w.name).end()
	return w.below.ReadAt(p, at)
}

func (w *watchedFile) WriteAt(p []byte, at int64) (int, error) {
	slot := operationSlot{Operation: Operation{"write", w.name}}
	if w.direct { // the write waits for the disk; the Sync after it counts as progress
		slot.Verb = "sync"
		slot.further = furtherTime(int64(len(p)))
	}
	defer w.running.add(slot).end()
	if n := w.running.volumeSyncs.Load(); w.volumeSyncs.Swap(n) != n {
		w.unsynced.Store(0)
	}
	w.unsynced.Add(int64(len(p)))
	return w.below.WriteAt(p, at)
}

func (w *watchedFile) Close() error {
	defer w.running.begin("close", w.name).end()
	return w.below.Close()
}

func (w *watchedFile) Truncate(size int64) error {
	defer w.running.begin("truncate", w.name).end()
	return w.below.Truncate(size)
}

func (w *watchedFile) Sync() error {
	return w.running.sync(w.name, furtherTime(w.unsynced.Swap(0)), w.below.Sync)
}

func (w *watchedFile) Size() (int64, error) {
	defer w.running.begin("stat", w.name).end()
	return w.below.Size()
}

func (w *watchedFile) Modified() (time.Time, error) {
	defer w.running.begin("stat", w.name).end()
	return w.below.Modified()
}

func (w *watchedFile) Descriptor() (uintptr, bool) { return w.below.Descriptor() }

func (w *watchedFile) Preallocate(from, to, keepFree int64) {
	if below, ok := w.below.(disk.Preallocator); ok {
		defer w.running.begin("extend", w.name).end()
		below.Preallocate(from, to, keepFree)
	}
}

func (w *watchedFile) WriteBack(end int64) error {
	below, ok := w.below.(disk.WriteBacker)
	if !ok {
		return nil
	}
	defer w.running.begin("write", w.name).end()
	return below.WriteBack(end)
}

var _ wire.ReadWatcher = (*openFile)(nil)

// WatchRead implements wire.ReadWatcher.
func (f *openFile) WatchRead(read func(socket uintptr) bool, socket uintptr) bool {
	if w, ok := f.File.(*watchedFile); ok {
		defer w.running.begin("read", w.name).end()
	}
	return read(socket)
}
