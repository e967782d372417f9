package virtual

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// Budget is what a disk manages in a second, as a volume in a cloud does. A zero field stands for no limit.
type Budget struct{ Operations, Bytes int64 }

// operationBytes is the size of the largest operation.
const operationBytes = 256 << 10

// Devices are the disks of a machine, one for each directory in the root. Writes wait in the page cache, and the sync that makes them
// durable uses up the budget. Reads are free.
type Devices struct {
	// SegmentBytesRead and VolumeSyncs count the bytes that were read from segments, and the calls of syncfs.
	SegmentBytesRead, VolumeSyncs atomic.Int64

	mu     sync.Mutex
	budget Budget
	queues map[string]*queue    // by directory in the root
	dirty  map[string]dirtyFile // by name
}

// dirtyFile describes the writes to a file that wait in the page cache.
type dirtyFile struct {
	bytes int64
	since time.Time
}

// cached returns the bytes that still wait. Linux writes them after 30 seconds, and the budget does not pay for that.
func (f dirtyFile) cached() int64 {
	if time.Since(f.since) > 30*time.Second {
		return 0
	}
	return f.bytes
}

// NewDevices returns disks that each have the same budget.
func NewDevices(budget Budget) *Devices {
	return &Devices{budget: budget, queues: map[string]*queue{}, dirty: map[string]dirtyFile{}}
}

// SetBudget changes the budget of all disks.
func (d *Devices) SetBudget(budget Budget) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.budget = budget
}

func (d *Devices) addDirty(name string, bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.dirty[name]
	if f.cached() == 0 {
		f = dirtyFile{since: time.Now()}
	}
	f.bytes += bytes
	d.dirty[name] = f
}

func (d *Devices) takeDirty(name string) (bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer delete(d.dirty, name)
	return d.dirty[name].cached()
}

// writeBack waits until the disk has the unsynced bytes of a file or directory. That takes at least one operation. Other callers get
// their turn after each operation.
func (d *Devices) writeBack(name string) {
	root, _, _ := strings.Cut(path.Clean(name)[1:], "/")
	for rest := max(d.takeDirty(name), 1); rest > 0; rest -= operationBytes {
		d.mu.Lock()
		if d.queues[root] == nil {
			d.queues[root] = new(queue)
		}
		q := d.queues[root]
		budget := d.budget
		d.mu.Unlock()
		q.serve(max(timeFor(1, budget.Operations), timeFor(min(rest, operationBytes), budget.Bytes)))
	}
}

// deviceFS is the file system of one process on Devices.
type deviceFS struct {
	disk.FS

	devices *Devices
	faults  *faultfs.FS
	disk    *crashfs.FS
}

func (f deviceFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	below, err := f.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return deviceFile{below, f.devices, name}, nil
}

func (f deviceFS) Remove(name string) error {
	f.devices.takeDirty(name)
	return f.FS.Remove(name)
}

func (f deviceFS) Rename(from, to string) error {
	f.devices.addDirty(to, f.devices.takeDirty(from))
	return f.FS.Rename(from, to)
}

func (f deviceFS) SyncDir(name string) error {
	f.devices.writeBack(name)
	return f.FS.SyncDir(name)
}

// OpenVolume implements disk.VolumeFS.
func (f deviceFS) OpenVolume(dir string) (disk.Volume, error) { return deviceVolume{f, dir}, nil }

type deviceVolume struct {
	fsys deviceFS
	dir  string
}

// Sync pays for each file with unsynced writes. It also waits while a fault holds back the syncs of such a file.
func (v deviceVolume) Sync() error {
	devices := v.fsys.devices
	isBelow := faultfs.Under(v.dir)
	devices.VolumeSyncs.Add(1)
	devices.mu.Lock()
	dirty := maps.Clone(devices.dirty)
	devices.mu.Unlock()
	for name, f := range dirty {
		if _, err := v.fsys.disk.Stat(name); os.IsNotExist(err) || f.cached() == 0 {
			devices.takeDirty(name)
		} else if isBelow(name) {
			devices.writeBack(name)
			v.fsys.faults.AwaitGates(faultfs.Sync, name)
		}
	}
	if err := v.fsys.SyncDir(v.dir); err != nil {
		return err
	}
	return v.fsys.disk.SyncTree(v.dir)
}

func (deviceVolume) Close() error { return nil }

type deviceFile struct {
	disk.File

	devices *Devices
	name    string
}

func (f deviceFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	if strings.HasSuffix(f.name, ".log") {
		f.devices.SegmentBytesRead.Add(int64(n))
	}
	return n, err
}

func (f deviceFile) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(p, at)
	f.devices.addDirty(f.name, int64(n))
	return n, err
}

func (f deviceFile) Sync() error {
	f.devices.writeBack(f.name)
	return f.File.Sync()
}
