package storage

import (
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire/record"
)

// Larger loads go to the syncer, so that they are not written twice.
const (
	smallAppendBytes = 12 << 10 // largest append that gets an entry; below the full batches of Kafka's producer
	maxWaitingBytes  = 32 << 10 // most bytes of a log that wait for the journal
)

// journalState is a log's part in the journal. Log.mu guards it.
type journalState struct {
	last, settled journal.Position // ends of the log's newest entry, and of its newest settled one
	// dropped are segments that the log no longer has, but that the next sync must cover. Until the new log start is durable, recovery
	// would end the log at a torn one.
	dropped []*segment
}

func (s *journalState) unsettled() bool { return s.settled < s.last }

const noEntry = -1

// offerEntry returns the position at which an entry for the next n bytes of a segment begins, or noEntry if the syncer must take them. The
// first append of a segment gets no entry, so a replay creates no file.
//
// An entry continues bytes that are synced, or in earlier entries. If the syncer still works on the bytes before the append, the entry
// has these bytes too. Otherwise a busy log would never get from the syncer to the journal.
func (l *Log) offerEntry(cfg *LogConfig, s *segment, n int) int64 {
	if !cfg.Fsync || n > smallAppendBytes || !l.dir.journal.allowed.Load() {
		return noEntry
	}
	l.mu.RLock()
	covered, flushed := s.covered, l.flushedSize
	l.mu.RUnlock()
	end := s.size + int64(n)
	if covered == 0 || end-flushed > maxWaitingBytes || !l.dir.journal.offer(l) {
		return noEntry
	}
	return covered
}

// bytesForJournal returns the bytes of an entry, or nil for no entry. It begins at the result of offerEntry, and ends with batches that
// were just appended at a position of f.
func bytesForJournal(f *openFile, entryAt, at int64, batches []byte) []byte {
	if entryAt == noEntry {
		return nil
	}
	if entryAt == at {
		return batches
	}
	all := make([]byte, at+int64(len(batches))-entryAt)
	if disk.ReadFull(f, all, entryAt) != nil || !areIntact(all) { // the kernel may have failed to write these pages
		return nil
	}
	return all
}

func areIntact(batches []byte) bool {
	for len(batches) > 0 {
		_, batch, rest, err := record.Next(batches)
		if err != nil || !record.VerifyCRC(batch) {
			return false
		}
		batches = rest
	}
	return true
}

// addEntry gives the journal the last bytes of the active segment. If the journal takes them, they need no RequestSync. The appender
// holds the mutex.
func (l *Log) addEntry(s *segment, last []byte) {
	if last == nil || l.closed.Load() {
		return
	}
	e := journal.Entry{Log: l.name, Topic: l.ref.ID, Base: s.base, At: s.size - int64(len(last)), End: l.EndOffset(), Batches: last}
	if end, ok := l.dir.journal.add(&e, commit{l, l.Generation(), s, s.size, e.End}); ok {
		l.journal.last, s.covered, l.requested = end, s.size, e.End
	}
}

// needsSyncer returns whether the log has records that are neither durable nor in the journal's next frames.
func (l *Log) needsSyncer() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	s := l.active()
	return l.FlushedOffset() < l.EndOffset() && (!l.journal.unsettled() || s.covered == 0 || s.covered < s.size)
}

// offer returns whether the ring takes entries. If not, it counts a small append as demand for a ring.
func (j *sharedJournal) offer(l *Log) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.accepting {
		j.demand.add(l.name)
	}
	return j.accepting
}

// add adds an entry to the next frame, and returns the entry's end.
func (j *sharedJournal) add(entry *journal.Entry, c commit) (end journal.Position, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.accepting {
		return 0, false
	}
	if end, ok = j.buffer.Add(entry); !ok {
		j.dir.metrics.JournalOverflows.Inc()
		return 0, false
	}
	e := j.logs[entry.Log]
	if e == nil {
		e = new(logEntries)
		j.logs[entry.Log] = e
	}
	if e.settled == e.last {
		j.unsettled++
	}
	e.log, e.last = c.log, end
	if j.waiting = append(j.waiting, c); len(j.waiting) == 1 {
		notify(j.added)
	}
	return end, true
}
