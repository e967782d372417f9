package storage

import (
	"sync"
	"time"
)

const (
	// A disk is slow if its syncs take slowSync or longer on average. With durability=fsync, producers with acks=all
	// wait for a sync of each batch.
	slowSync = 500 * time.Millisecond
	// syncTimeWeight is the approximate number of syncs that the mean covers.
	syncTimeWeight = 8
)

// syncTime is the mean duration of a directory's latest syncs, and whether the disk is slow. A slow disk stays slow
// until the mean has fallen to half of slowSync, so that the state does not change too often.
type syncTime struct {
	mean time.Duration
	slow bool
	hung bool // the last sync was overdue
}

// after returns the state after one more sync. A fast sync after an overdue one shows that a hang has ended. The mean
// then begins anew, because it would need minutes to fall.
func (t syncTime) after(took time.Duration) syncTime {
	if t.hung && took < slowSync/2 {
		return syncTime{mean: took}
	}
	t.hung = took >= OverdueAfter
	t.mean += (took - t.mean) / syncTimeWeight
	t.slow = t.mean >= slowSync || t.slow && t.mean >= slowSync/2
	return t
}

// syncTimes guards a directory's syncTime. The syncer updates the syncTime, and so does a periodic test write to the disk
// (actors/controller/disks.go).
type syncTimes struct {
	mu   sync.Mutex
	last syncTime
}

// NoteSync updates the mean with the duration of one sync in the directory. It logs when the disk becomes slow, and
// when it is not slow any more.
func (d *Dir) NoteSync(took time.Duration) {
	d.syncTimes.mu.Lock()
	defer d.syncTimes.mu.Unlock()
	before := d.syncTimes.last.slow
	now := d.syncTimes.last.after(took)
	d.syncTimes.last = now
	switch {
	case now.slow && !before:
		d.metrics.DirsSlow.Inc()
		d.log.Warn("disk is slow: producers with acks=all may wait for its syncs", "dir", d.path, "sync_time", now.mean)
	case !now.slow && before:
		d.metrics.DirsSlow.Dec()
		d.log.Info("disk is not slow any more", "dir", d.path, "sync_time", now.mean)
	}
}

// SyncTime returns the mean time of the latest syncs in the directory, and whether the disk is slow. An offline directory is not slow,
// because the broker does not use it any more.
func (d *Dir) SyncTime() (mean time.Duration, slow bool) {
	d.syncTimes.mu.Lock()
	defer d.syncTimes.mu.Unlock()
	return d.syncTimes.last.mean, d.syncTimes.last.slow && d.Err() == nil
}
