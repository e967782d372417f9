package inject

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Disk disturbs the disks of this broker. Reads always work.
type Disk struct {
	SyncDelayMillis int64 `json:"sync_delay_ms"` // delay of each sync
	Full            bool  `json:"full"`          // files cannot grow
	Failing         bool  `json:"failing"`       // each sync fails with EIO
}

func (d *Disk) validate() error {
	if d.SyncDelayMillis < 0 || time.Duration(d.SyncDelayMillis) > maxDelay/time.Millisecond {
		return fmt.Errorf("sync_delay_ms is %d, want a number from 0 to %d", d.SyncDelayMillis, maxDelay.Milliseconds())
	}
	return nil
}

// FS returns the operating system's file system, with faults.
func (i *Injector) FS() disk.FS { return i.disk }

// faultyDisk is the operating system's file system. It also remembers for each file what a power cut would lose
// (power.go).
type faultyDisk struct {
	disk.OSFS

	hit *atomic.Int64

	// Each call that changes a file holds the read lock of disk.power. A power cut takes the write lock, and never releases it.
	// So no file changes between the power cut and the end of the process.
	power sync.RWMutex

	faults atomic.Pointer[Disk]

	mu    sync.Mutex
	files map[string]*unsynced // by path: open files, and closed ones with unsynced changes
}

func newFaultyDisk(hit *atomic.Int64) *faultyDisk {
	d := &faultyDisk{hit: hit, files: make(map[string]*unsynced)}
	d.faults.Store(&Disk{})
	return d
}

// sync delays a sync, or lets it fail.
func (d *faultyDisk) sync(name string, below func() error) error {
	faults := d.faults.Load()
	if faults.SyncDelayMillis > 0 {
		d.hit.Add(1)
		time.Sleep(time.Duration(faults.SyncDelayMillis) * time.Millisecond)
	}
	if faults.Failing {
		d.hit.Add(1)
		return &fs.PathError{Op: "sync", Path: name, Err: syscall.EIO}
	}
	return below()
}

// full returns ENOSPC if a call would make a file grow while the disk is full.
func (d *faultyDisk) full(name string, grows bool) error {
	if !grows || !d.faults.Load().Full {
		return nil
	}
	d.hit.Add(1)
	return &fs.PathError{Op: "write", Path: name, Err: syscall.ENOSPC}
}

// OpenFile implements disk.FS.
func (d *faultyDisk) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	d.power.RLock()
	defer d.power.RUnlock()
	if flag&os.O_CREATE != 0 {
		if _, err := os.Stat(name); errors.Is(err, os.ErrNotExist) {
			if err := d.full(name, true); err != nil {
				return nil, err
			}
		}
	}
	f, err := d.OSFS.OpenFile(name, flag, perm)
	if err != nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return f, err
	}
	changes, err := d.changesOf(name, f, flag&os.O_TRUNC != 0)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &file{File: f, disk: d, name: name, changes: changes}, nil
}

// SyncDir implements disk.FS.
func (d *faultyDisk) SyncDir(name string) error {
	return d.sync(name, func() error { return d.OSFS.SyncDir(name) })
}

// Space implements disk.FS.
func (d *faultyDisk) Space(name string) (total, free int64, err error) {
	total, free, err = d.OSFS.Space(name)
	if err == nil && d.faults.Load().Full {
		free = 0
	}
	return total, free, err
}

// OpenVolume returns an error, so the broker syncs each file separately. After a sync of a whole volume, the type disk
// would not know which changes a power cut can still undo.
func (d *faultyDisk) OpenVolume(string) (disk.Volume, error) { return nil, errors.ErrUnsupported }

// Remove implements disk.FS.
func (d *faultyDisk) Remove(name string) error {
	d.power.RLock()
	defer d.power.RUnlock()
	d.forget(name)
	return d.OSFS.Remove(name)
}

// RemoveAll implements disk.FS.
func (d *faultyDisk) RemoveAll(name string) error {
	d.power.RLock()
	defer d.power.RUnlock()
	d.forget(name)
	return d.OSFS.RemoveAll(name)
}

// Rename implements disk.FS.
func (d *faultyDisk) Rename(from, to string) error {
	d.power.RLock()
	defer d.power.RUnlock()
	if err := d.OSFS.Rename(from, to); err != nil {
		return err
	}
	d.forget(to)
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, changes := range d.files {
		if rest, inside := pathBelow(name, from); inside {
			delete(d.files, name)
			d.files[filepath.Clean(to)+rest] = changes
		}
	}
	return nil
}

// forget deletes the entry of a removed or replaced file from d.files. For a directory, it deletes the entries of
// all files in the directory.
func (d *faultyDisk) forget(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for known := range d.files {
		if _, inside := pathBelow(known, name); inside {
			delete(d.files, known)
		}
	}
}

// pathBelow reports whether a file is dir itself or is below it, and returns the rest of its path.
func pathBelow(name, dir string) (rest string, inside bool) {
	rest, inside = strings.CutPrefix(name, filepath.Clean(dir))
	return rest, inside && (rest == "" || rest[0] == filepath.Separator)
}

// file is a file that can be written.
type file struct {
	disk.File

	disk    *faultyDisk
	name    string
	changes *unsynced
}

// WriteAt implements disk.File.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	f.disk.power.RLock()
	defer f.disk.power.RUnlock()
	f.changes.mu.Lock()
	defer f.changes.mu.Unlock()
	if err := f.disk.full(f.name, off+int64(len(p)) > f.changes.now); err != nil {
		return 0, err
	}
	if err := f.changes.keep(f.File, off, off+int64(len(p))); err != nil {
		return 0, err
	}
	n, err := f.File.WriteAt(p, off)
	f.changes.now = max(f.changes.now, off+int64(n))
	return n, err
}

// Truncate implements disk.File.
func (f *file) Truncate(size int64) error {
	f.disk.power.RLock()
	defer f.disk.power.RUnlock()
	f.changes.mu.Lock()
	defer f.changes.mu.Unlock()
	if err := f.disk.full(f.name, size > f.changes.now); err != nil {
		return err
	}
	if err := f.changes.keep(f.File, size, f.changes.now); err != nil {
		return err
	}
	err := f.File.Truncate(size)
	if err == nil {
		f.changes.truncated = f.changes.truncated || size < f.changes.now
		f.changes.now = size
	}
	return err
}

// Sync implements disk.File.
func (f *file) Sync() error {
	return f.disk.sync(f.name, func() error {
		f.disk.power.RLock()
		defer f.disk.power.RUnlock()
		synced := f.changes.begin()
		err := f.File.Sync()
		if err == nil {
			f.changes.end(synced)
		}
		return err
	})
}

// Close implements disk.File.
func (f *file) Close() error {
	f.disk.release(f.changes)
	return f.File.Close()
}

// release deletes the entry of a closed file from d.files, unless a power cut could still undo some changes of the file.
func (d *faultyDisk) release(changes *unsynced) {
	d.mu.Lock()
	defer d.mu.Unlock()
	changes.mu.Lock()
	defer changes.mu.Unlock()
	if changes.open--; changes.open > 0 || !changes.clean() {
		return
	}
	for name, known := range d.files {
		if known == changes {
			delete(d.files, name)
		}
	}
}
