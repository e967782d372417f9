package controller

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Disks monitors the log directories of a broker, for its heartbeats. A disk that hangs returns no error. So Disks
// writes a small file to each directory every few seconds. If a write takes too long, the heartbeats report that the
// disk is unhealthy, and the broker is fenced. If another operation is overdue while this probe succeeds, the broker only
// hands over what other brokers can take (slow_disks.go).
type Disks struct {
	dirs    []*storage.Dir
	ids     []metadata.DirectoryID      // of each of dirs; a copy, because Dir.Identity can wait for the disk
	maxLag  time.Duration               // how long a disk must stay slow before the controller moves leaderships away from it
	offline []string                    // paths of directories whose disk is not mounted
	wrote   []atomic.Pointer[time.Time] // end of the last successful probe, for each of dirs
}

const (
	probeFile     = ".probe"
	probeInterval = 5 * time.Second
	probePatience = 10 * time.Second // a disk is unhealthy after this time without a successful probe
	maxTroubles   = 10               // maximum number of troubles, and of warnings, in a heartbeat
)

// NewDisks returns the disks of a broker. The parameter "offline" has the paths of the log directories that are not mounted. If
// a disk stays slow for longer than maxLag, the controller moves leaderships away from it (slow_disks.go).
func NewDisks(dirs []*storage.Dir, offline []string, maxLag time.Duration, now time.Time) *Disks {
	d := &Disks{dirs: dirs, maxLag: maxLag, offline: offline, wrote: make([]atomic.Pointer[time.Time], len(dirs))}
	for i, dir := range dirs {
		d.ids = append(d.ids, metadata.DirectoryID(dir.Identity().DirectoryID))
		d.wrote[i].Store(&now)
	}
	return d
}

// healthy returns false if a disk hangs or fails: its directory has had no successful probe for more than
// probePatience. Directories that are offline do not count.
func (d *Disks) healthy(now time.Time) bool {
	for i, dir := range d.dirs {
		if dir.Err() == nil && now.Sub(*d.wrote[i].Load()) > probePatience {
			return false
		}
	}
	return true
}

// full returns whether a log directory is full, and takes no more records. Directories that are offline do not count.
func (d *Disks) full() bool {
	return slices.ContainsFunc(d.dirs, func(dir *storage.Dir) bool { return dir.Err() == nil && !dir.Writable() })
}

// Troubles describes the problems of the disks for operators.
func (d *Disks) Troubles() (troubles wire.Concerns) {
	add := func(kind wire.ConcernKind, format string, args ...any) {
		troubles = append(troubles, wire.NewConcern(kind, fmt.Sprintf(format, args...)))
	}
	for _, path := range d.offline {
		add(wire.ConcernDiskOffline, "log directory %.200s is offline: its disk is not mounted", path)
	}
	for _, dir := range d.dirs {
		mean, slow := dir.SyncTime()
		overdue, hangs := dir.Overdue()
		switch {
		case dir.Err() != nil:
			add(wire.ConcernDiskOffline, "log directory %.200s is offline: %.200v", dir.Path(), dir.Err())
		case hangs:
			add(wire.ConcernDiskHangs, "the disk of log directory %.200s hangs: %s", dir.Path(), overdue.Complaint())
		case !dir.Writable():
			add(wire.ConcernDiskFull, "the disk of log directory %.200s is full: it takes no more records until space is freed", dir.Path())
		case slow:
			add(wire.ConcernDiskSlow, "the disk of log directory %.200s is slow: a sync takes %v", dir.Path(), mean.Round(100*time.Millisecond))
		}
	}
	return troubles[:min(len(troubles), maxTroubles)]
}

// probe writes to a directory every probeInterval, until the directory goes offline or the broker stops.
func (d *Disks) probe(i int, now func() time.Time, ending <-chan struct{}) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-d.dirs[i].Failed():
			return
		case <-ending:
			return
		}
		// A full disk counts as healthy, because it still responds. Too many open files are not the fault of the disk.
		if err := d.dirs[i].Probe(writeProbe); err == nil || disk.IsFull(err) || disk.IsOutOfDescriptors(err) {
			d.wrote[i].Store(new(now()))
		}
	}
}

// writeProbe writes and syncs the probe file of a directory.
func writeProbe(dir *storage.Dir) error {
	f, err := dir.FS().OpenFile(filepath.Join(dir.Path(), probeFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte("disk probe\n"), 0)
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}
