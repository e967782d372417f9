package storage

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
)

const (
	// trimAfter is the time between two trims of a ring that is less than half full. Linux would write the segments after 30 s, and
	// all at once.
	trimAfter = 20 * time.Second
	// longestLap is the time after which a ring is removed unless it was overwritten, because it may have the bytes of deleted records.
	longestLap = time.Hour
)

// trimmer creates the ring of a directory, frees room in it, and removes it. Each step is durable before the next:
//
//	begin   checkpoint without a ring; data format 2; the ring; checkpoint that names it
//	trim    sync the logs with entries; recovery points; checkpoint with the new tail
//	end     take no more entries; sync the logs; checkpoint without a ring; remove the ring
type trimmer struct {
	dir       *Dir
	journal   *sharedJournal
	committer *committer // nil: the directory has no ring
	trimmed   time.Time  // when the ring was created, or the last trim began
	lap       lap
}

// run is the trimmer's goroutine. The keeper wakes it after each tick, and the committer when the ring is half full.
func (t *trimmer) run() {
	for {
		select {
		case <-t.dir.stopping:
			return
		case <-t.journal.wake:
			if t.dir.changesAllowed.Load() { // not in step, which must end the ring even if the disk is too full for this
				t.dir.handleError("", nil, t.upgradeFormat(changesFormat))
			}
			t.dir.handleError("", nil, t.step())
		}
	}
}

func (t *trimmer) step() error {
	d, j := t.dir, t.journal
	if err := d.Err(); err != nil || !j.allowed.Load() {
		return err
	}
	resumes := j.resumption.isDue(d)
	defer j.resumption.end()
	j.mu.Lock()
	accepting, head, used, wanted := j.accepting, j.next.Head, j.buffer.Used(), j.demand.wantsRing(d.cfg.JournalBytes)
	j.mu.Unlock()
	since := d.cfg.Now().Sub(t.trimmed).Abs()
	switch {
	case t.committer == nil:
		if err := t.upgradeFormat(journalFormat); err != nil || !wanted && !resumes {
			return err
		}
		t.lap = lap{head, d.cfg.Now()}
		return t.begin()
	case !accepting || !d.Writable() || t.lap.age(head, d.cfg.JournalBytes, d.cfg.Now()) >= longestLap:
		d.removeAll(filepath.Join(d.path, busyFile))
		return t.end()
	case used >= d.cfg.JournalBytes/2 || used > 0 && (since >= trimAfter || t.needsFiles()):
		return t.trim(head, since)
	}
	return nil
}

// needsFiles returns whether a trim should begin early, before files with unsynced writes have to be closed. Only a sync of the whole volume
// covers closed files, and a slow disk would need too long for that.
func (t *trimmer) needsFiles() bool {
	d := t.dir
	return d.files.unsyncedShare() >= 0.5 && !d.syncer.rate().isQuick(t.journal.unsettledLogs())
}

// upgradeFormat raises the data format of the directory. From format 2 on, a missing checkpoint of the journal is damage, even if the
// journal is turned off.
func (t *trimmer) upgradeFormat(to int) error {
	d := t.dir
	from := d.Identity().Version
	if from >= to {
		return nil
	}
	if from < journalFormat {
		if err := t.save(func(*journal.Checkpoint) {}); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	id := d.identity
	id.Version = to
	return d.replaceIdentity(id)
}

// begin creates a ring, if the disk has ample room. It never overwrites the ring of an earlier process, which may have the only copy of records.
func (t *trimmer) begin() error {
	d := t.dir
	if d.ReplayPostponed() || !d.isLoweringSaved(t.journal.ending) {
		return nil
	}
	if hasRoom := d.CheckRoomFor(4*d.cfg.JournalBytes) == nil; !hasRoom {
		return nil
	}
	ring, err := journal.Create(d.fsys, d.path, d.cfg.JournalBytes, d.stopping)
	if err != nil {
		d.removeRing()
		if errors.Is(err, journal.ErrStopped) {
			return nil
		}
		return err
	}
	d.metrics.Journals.Inc()
	d.log.Info("journal created: small appends of many partitions share their disk writes", "dir", d.path, "bytes", ring.Bytes)
	t.committer, t.trimmed = &committer{journal: t.journal, ring: ring, done: make(chan struct{})}, d.cfg.Now()
	err = t.save(func(c *journal.Checkpoint) { c.Shape = ring.Shape })
	t.journal.setAccepting(err == nil) // after an error the checkpoint may name the ring, so the next step ends it in order
	go t.committer.run()
	_ = writeFileAtomically(d.fsys, filepath.Join(d.path, busyFile), nil, disk.NotDurably) // without it, the next ring only comes later
	return err
}

// trim moves the tail up to the end of a durable frame. The last trim began the given time ago.
func (t *trimmer) trim(to journal.Position, since time.Duration) error {
	t.trimmed = t.dir.cfg.Now()
	if !t.settleAll(trimPause(t.journal.unsettledLogs(), since)) {
		return nil
	}
	return t.save(func(c *journal.Checkpoint) { c.Tail = to })
}

// end removes the ring. If it does not get that far, it can be called again.
func (t *trimmer) end() error {
	d, j := t.dir, t.journal
	j.setAccepting(false)
	<-t.committer.done
	if err := d.withSpare(t.committer.ring.Shape, t.writeTails); err != nil {
		return err
	}
	if d.Err() != nil || !t.settleAll(0) {
		return d.Err()
	}
	err := d.withSpare(t.committer.ring.Shape, func() error {
		return t.save(func(c *journal.Checkpoint) { c.Shape, c.Tail, c.Head = journal.Shape{}, j.buffer.End(), j.buffer.End() })
	})
	if err == nil {
		t.closeRing()
		d.removeRing()
		d.log.Info("journal removed: the segments have all its records", "dir", d.path)
	}
	return err
}

// writeTails writes the tails of the logs with entries.
func (t *trimmer) writeTails() error {
	for _, e := range t.journal.unsettledEntries() {
		if err := e.log.tail.write(); err != nil {
			return err
		}
	}
	return nil
}

// close ends the journal after the logs are closed. If that fails, the next OpenDir replays the journal.
func (t *trimmer) close() {
	if t.committer != nil {
		t.dir.handleError("", nil, t.end())
	}
	if t.committer != nil {
		t.closeRing()
	}
}

func (t *trimmer) closeRing() {
	_ = t.committer.ring.Close() // each frame was synced
	t.committer = nil
	t.dir.metrics.Journals.Dec()
}

// save changes the checkpoint under the journal's mutex, and saves it. The recovery points move first: once the entries are gone, only
// they show that these records were durable.
func (t *trimmer) save(change func(*journal.Checkpoint)) error {
	d, j := t.dir, t.journal
	d.keeper.ticking.Lock()
	defer d.keeper.ticking.Unlock()
	d.keeper.advanceRecoveryPoints(d.keeper.takeTracked())
	j.mu.Lock()
	change(&j.next)
	j.mu.Unlock()
	d.due.Or(dueJournal)
	return d.writeCheckpoints()
}

// settleAll has the syncer settle all present entries, and returns false if a tail is stuck, or the directory fails or closes first.
// It passes the logs a few at a time, so that frames never wait for many writes.
func (t *trimmer) settleAll(pause time.Duration) bool {
	for rest := t.journal.unsettledEntries(); len(rest) > 0; {
		n := min(len(rest), syncFilesMax)
		switch {
		case t.dir.files.atLimit() && t.dir.syncer.volume != nil:
			n = len(rest) // dirty files were closed, so a piece would sync the whole volume anyway
		case t.isUrgent():
			n = min(len(rest), t.dir.syncer.rate().piece())
			pause = 0
		}
		for _, e := range rest[:n] {
			t.dir.syncer.request(e.log)
		}
		for _, e := range rest[:n] {
			if !t.journal.awaitSettled(e.log, e.last) {
				return false
			}
		}
		if rest = rest[n:]; len(rest) > 0 && !t.dir.sleep(pause) {
			return false
		}
	}
	return true
}

// isUrgent returns whether the trim should go on without pauses, because the ring ends, or room in the ring or open files run out.
func (t *trimmer) isUrgent() bool {
	j := t.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	tight := j.buffer.Used() >= j.next.Bytes/8*7
	return !j.accepting || tight || t.dir.files.unsyncedShare() >= 0.75
}

func (j *sharedJournal) unsettledEntries() (all []logEntries) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.logs {
		if e.settled < e.last {
			all = append(all, *e)
		}
	}
	return all
}

// awaitSettled returns true when an entry is settled, or false when the log's tail is stuck, or the directory fails or closes.
func (j *sharedJournal) awaitSettled(l *Log, entry journal.Position) bool {
	for {
		j.mu.Lock()
		e := j.logs[l.name]
		settled := e == nil || e.settled >= entry
		j.mu.Unlock()
		if settled || l.tail.stuck.Load() {
			return settled
		}
		select {
		case <-j.settled:
		case <-j.dir.failed:
			return false
		case <-j.dir.stopping:
			return false
		}
	}
}

// withSpare calls do. If the disk is full, it frees the spare end of the ring, and calls do again.
func (d *Dir) withSpare(ring journal.Shape, do func() error) error {
	err := do()
	if disk.IsFull(err) && ring.Exists() && journal.FreeSpare(d.fsys, d.path, ring) == nil {
		return do()
	}
	return err
}

func (d *Dir) removeRing() { d.removeAll(filepath.Join(d.path, journal.RingFile)) }
