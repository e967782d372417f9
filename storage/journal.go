package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage/journal"
)

// sharedJournal makes the small appends of all logs of a directory durable with one write (package journal). The segments get the same
// bytes as without it, and are synced later.
//
//	appender    appends to the segment, and adds an entry to the next frame    journal_append.go
//	committer   writes and syncs frames, and moves the flushed offsets         journal_commit.go
//	trimmer     creates the ring, has segments synced, and frees their room    journal_trim.go
//	OpenDir     writes the live entries to the segments again                  journal_replay.go
//
// An entry is settled once its bytes are synced in the segment, or its log is deleted. Invariants:
//   - Each byte below a flushed offset is in a synced segment, or in a live entry of a synced frame.
//   - The tail of the ring and the marks pass only settled entries.
//   - Before a segment gets shorter, or its name gets other content, a durable mark covers its entries.
//   - A ring is removed only if the segments have all its live entries that are still needed (journal_plan.go).
//   - An append never waits for the journal. The syncer takes what the journal does not.
type sharedJournal struct {
	dir     *Dir
	allowed atomic.Bool   // see Dir.AllowJournal
	added   chan struct{} // wakes the committer
	wake    chan struct{} // wakes the trimmer
	settled chan struct{} // tells the trimmer that more entries are settled
	// ending is the number of the lowering that ends the journal of an earlier process, if OpenDir had no room for that. It stands for a
	// mark of every log.
	ending uint64
	// keepsRing is set until the ring of an earlier process is set aside. keeper.ticking guards it.
	keepsRing bool

	resumption resumption

	mu        sync.Mutex // locked after Dir.mu and Log.mu
	accepting bool       // the ring takes entries
	buffer    journal.Buffer
	waiting   []commit               // one for each entry of the next frame
	next      journal.Checkpoint     // the next checkpoint, without its marks
	logs      map[string]*logEntries // by Log.name; each has entries after the saved tail
	unsettled int                    // number of logs with entries that are not settled
	renamed   bool                   // a deletion has settled entries, and may not be durable
	demand    demand
}

// logEntries describes the entries of all logs that have had one name. The positions are ends of entries: mark <= settled <= last.
type logEntries struct {
	log                 *Log // log of the last entry
	mark, settled, last journal.Position
	lowering            uint64 // number of the lowering that saves the mark
}

func newSharedJournal(d *Dir) *sharedJournal {
	return &sharedJournal{
		dir: d, added: make(chan struct{}, 1), wake: make(chan struct{}, 1), settled: make(chan struct{}, 1), logs: map[string]*logEntries{},
		resumption: newResumption(),
	}
}

// AllowJournal lets the directory use a journal, unless DirConfig.JournalBytes is 0. The directory soon gets data format 2, which older
// versions refuse. AllowJournal does not wait for the disk.
func (d *Dir) AllowJournal() {
	if d.cfg.JournalBytes > 0 && !d.journal.allowed.Swap(true) {
		notify(d.journal.wake)
		time.AfterFunc(resumePatience, d.journal.resumption.end)
	}
}

// settle notes that the segments of a log are synced up to an entry.
func (j *sharedJournal) settle(name string, entry journal.Position) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e := j.logs[name]; e != nil {
		j.settleUpTo(e, entry)
	}
}

// settleDeleted notes that the directory of a log was renamed for its removal.
func (j *sharedJournal) settleDeleted(name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e := j.logs[name]; e != nil {
		j.renamed = true
		j.settleUpTo(e, e.last)
	}
}

// settleUpTo raises e.settled. The caller holds the mutex.
func (j *sharedJournal) settleUpTo(e *logEntries, entry journal.Position) {
	if entry <= e.settled {
		return
	}
	if e.settled = entry; entry == e.last {
		j.unsettled--
	}
	notify(j.settled)
}

func (j *sharedJournal) unsettledLogs() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.unsettled
}

// mark makes a replay ignore the settled entries of a log. It returns the number of the lowering that the caller must save, or 0.
func (j *sharedJournal) mark(name string) (lowering uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e := j.logs[name]
	if e == nil {
		return j.ending
	}
	if e.mark < e.settled {
		e.mark, e.lowering = e.settled, j.dir.noteLowering(dueJournal)
	}
	return e.lowering
}

// writeCheckpoint saves the journal's checkpoint. The caller holds keeper.ticking.
func (j *sharedJournal) writeCheckpoint() (err error) {
	d := j.dir
	if d.ReplayPostponed() {
		return errReplayPostponed
	}
	if err := j.keepRing(); err != nil {
		return err
	}
	c, renamed := j.nextCheckpoint()
	if renamed {
		err = d.fsys.SyncDir(d.path) // otherwise a power cut could bring a deleted log back without its entries
	}
	if err == nil {
		err = c.Save(d.fsys, d.path)
	}
	if err == nil && !d.isLoweringSaved(j.ending) {
		d.removeRing()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.renamed = j.renamed || renamed
		return err
	}
	j.buffer.Saved(c)
	for name, e := range j.logs {
		if e.last <= c.Tail {
			delete(j.logs, name)
		}
	}
	return nil
}

func (j *sharedJournal) nextCheckpoint() (c journal.Checkpoint, renamed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.next.Serial++
	c, renamed, j.renamed = j.next, j.renamed, false
	c.Marks = map[string]journal.Position{}
	for name, e := range j.logs {
		if e.mark > c.Tail {
			c.Marks[name] = e.mark
		}
	}
	return c, renamed
}

// notify wakes the receiver of a channel with room for one signal.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
