package storage

import (
	"sync"
	"time"
)

const (
	// A disk is slow if its syncs take slowSync or longer on average. With durability=fsync, producers with acks=all
	// wait for a sync of each batch.
	slowSync = 500 * time.Millisecond
	// syncTimeWeight is the approximate number of syncs that a mean covers.
	syncTimeWeight = 8
	// slowMemory is how long a slow sync counts if no further one follows. It is longer than the time between two probes.
	slowMemory = 6 * time.Second
)

// syncKind is a kind of syncs with a mean of its own. In a common mean, the many quick syncs of one kind would hide the slow ones of another.
type syncKind int

const (
	roundSyncs   syncKind = iota // rounds of the syncer; a long one may only trim the journal, so they make no disk slow
	flushSyncs                   // these rounds, until their logs with unflushed records are synced
	pieceSyncs                   // the pieces of these rounds, except for syncs of the whole volume
	journalSyncs                 // frames
	volumeSyncs                  // syncs of the whole volume that closed files have forced; they make no disk slow
	probeSyncs                   // see Dir.Probe
	syncKinds
)

// Speed describes the latest syncs of a directory.
type Speed struct {
	Mean time.Duration // of the slowest kind of syncs that can make a disk slow
	Wait time.Duration // the longest mean of all kinds, or the latest slow sync if that is longer; a running sync counts, too
	Step time.Duration // the same without rounds and flushes, whose length depends on the load
	// SlowSince is the beginning of the sync that has made the disk slow, or zero if the disk is not slow. SlowAt is the end of the
	// latest slow sync. A single stall cannot make the time between them longer than itself.
	SlowSince, SlowAt time.Time
	// Unbounded is set if a lack of open files has lately forced a sync of the whole volume. Wait then says little about the disk.
	Unbounded bool
}

// syncTime describes the latest syncs of one kind. A slow mean stays slow until it has fallen to half of slowSync, or until the slow
// syncs have stopped for slowMemory.
type syncTime struct {
	mean      time.Duration
	last      time.Duration // of the latest sync if it was slow; otherwise 0
	slowSince time.Time     // see Speed
	slowAt    time.Time
}

// at returns the state at a time up to which no further sync has begun. Rare syncs would need minutes to lower the mean after a stall.
func (t syncTime) at(now time.Time) syncTime {
	if !t.slowAt.IsZero() && now.Sub(t.slowAt) > slowMemory {
		return syncTime{}
	}
	return t
}

// after returns the state after one more sync. A quick sync after an overdue one shows that a hang has ended, so the mean begins anew.
func (t syncTime) after(began, ended time.Time) syncTime {
	took := max(ended.Sub(began), 0)
	if t.last >= OverdueAfter && took < slowSync/2 {
		return syncTime{mean: took}
	}
	t = t.at(began)
	t.mean += (took - t.mean) / syncTimeWeight
	t.last = 0
	if took >= slowSync {
		t.last = took
		t.slowAt = ended
	}
	switch {
	case t.mean < slowSync/2:
		t.slowSince = time.Time{}
	case t.mean >= slowSync && t.slowSince.IsZero():
		t.slowSince = began
	}
	return t
}

// syncTimes has the means of a directory.
type syncTimes struct {
	mu      sync.Mutex
	means   [syncKinds]syncTime
	running [syncKinds]time.Time // beginning of the running sync, or zero; only one sync of each kind runs at a time
	slow    bool                 // as logged
}

// speed combines the means. The caller holds the mutex.
func (s *syncTimes) speed(now time.Time) (speed Speed) {
	for kind, t := range s.means {
		if began := s.running[kind]; began.IsZero() {
			t = t.at(now)
		} else if now.Sub(began) >= slowSync {
			t = t.after(began, now)
		}
		speed.Wait = max(speed.Wait, t.mean, t.last)
		if syncKind(kind) == volumeSyncs {
			speed.Unbounded = !s.running[kind].IsZero() || !t.slowAt.IsZero()
		}
		if syncKind(kind) == roundSyncs || syncKind(kind) == volumeSyncs {
			continue
		}
		speed.Mean = max(speed.Mean, t.mean)
		if syncKind(kind) != flushSyncs {
			speed.Step = max(speed.Step, t.mean, t.last)
		}
		if !t.slowSince.IsZero() && t.slowAt.Sub(t.slowSince) > speed.SlowAt.Sub(speed.SlowSince) {
			speed.SlowSince = t.slowSince
			speed.SlowAt = t.slowAt
		}
	}
	return speed
}

// beginSync notes the beginning of a sync, and returns that time. The caller must call endSync.
func (d *Dir) beginSync(kind syncKind) time.Time {
	now := d.cfg.Now()
	d.syncTimes.mu.Lock()
	defer d.syncTimes.mu.Unlock()
	d.syncTimes.running[kind] = now
	return now
}

// endSync adds a sync to its mean, and returns its duration.
func (d *Dir) endSync(kind syncKind) time.Duration {
	s := &d.syncTimes
	now := d.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	began := s.running[kind]
	s.means[kind] = s.means[kind].after(began, now)
	s.running[kind] = time.Time{}
	d.updateSpeed(now)
	return now.Sub(began)
}

// updateSpeed returns the speed. It logs when the disk becomes slow, and when it is not slow any more. The caller holds the mutex.
func (d *Dir) updateSpeed(now time.Time) Speed {
	var speed Speed
	if d.Err() == nil {
		speed = d.syncTimes.speed(now)
	}
	slow := !speed.SlowSince.IsZero()
	switch {
	case slow && !d.syncTimes.slow:
		d.metrics.DirsSlow.Inc()
		d.log.Warn("disk is slow: producers with acks=all may wait for its syncs", "dir", d.path, "sync_time", speed.Mean)
	case !slow && d.syncTimes.slow:
		d.metrics.DirsSlow.Dec()
		d.log.Info("disk is not slow any more", "dir", d.path, "sync_time", speed.Mean)
	}
	d.syncTimes.slow = slow
	return speed
}

// Probe calls a function that writes and syncs a small file, so that the speed of a disk is known even without other writes. Only one
// goroutine may call Probe.
func (d *Dir) Probe(write func(*Dir) error) error {
	d.beginSync(probeSyncs)
	defer d.endSync(probeSyncs)
	return write(d)
}

// Speed returns how quickly the disk syncs. An offline directory is not slow, because the broker does not use it any more.
func (d *Dir) Speed() Speed {
	d.syncTimes.mu.Lock()
	defer d.syncTimes.mu.Unlock()
	return d.updateSpeed(d.cfg.Now())
}

// SyncTime returns the mean time of the latest syncs in the directory, and whether the disk is slow.
func (d *Dir) SyncTime() (mean time.Duration, slow bool) {
	speed := d.Speed()
	return speed.Mean, !speed.SlowSince.IsZero()
}
