package storage_test

import (
	"bytes"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// distinctKeys is the number of keys that the records of a log take in turn.
const distinctKeys = 2

// promisedLog is a log, and what it must and may have after a crash. Each batch has one record.
type promisedLog struct {
	*storage.Log
	ref       storage.LogRef
	dir       string
	cfg       storage.LogConfig
	truncated chan storage.Truncated
	timestamp int64 // of the next record, ms

	batches map[wire.Offset][]byte // the only batches that the log may have
	start   wire.Offset            // highest start that the log may have
	written wire.Offset            // lowest end that the log may have after a kill
	deleted bool                   // the log may be missing, but only as a whole

	mu        sync.Mutex
	durable   wire.Offset // lowest end that the log may have
	withdrawn uint64      // newest generation whose reports no longer count
}

func newPromisedLog(topic string) *promisedLog {
	l := &promisedLog{
		ref: storage.LogRef{Topic: topic, ID: wire.TopicID{topic[0]}}, dir: "data", cfg: storage.DefaultLogConfig(),
		truncated: make(chan storage.Truncated, 1), batches: map[wire.Offset][]byte{},
	}
	l.cfg.SegmentAge, l.cfg.RetentionBytes = time.Minute, 0
	l.cfg.Synced, l.cfg.Truncated = l.promise, func(t storage.Truncated) { l.truncated <- t }
	return l
}

func (l *promisedLog) open(d *storage.Dir) error {
	opened, err := d.OpenLog(l.ref, l.cfg)
	if err != nil {
		return err
	}
	l.Log = opened
	if end, want := l.EndOffset(), l.promised(); end < want { // new records would hide the loss
		return l.errLost(end)
	}
	return nil
}

func (l *promisedLog) promise(s storage.Synced) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.Err == nil && s.Generation > l.withdrawn {
		l.durable = max(l.durable, s.UpTo)
	}
}

func (l *promisedLog) promised() wire.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durable
}

// withdraw allows the loss of the records from an offset on, because their removal begins.
func (l *promisedLog) withdraw(from wire.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.durable, l.withdrawn = min(l.durable, from), l.Generation()
	l.written = min(l.written, from)
}

// forbid notes that the records from an offset on must not return, because their removal has ended.
func (l *promisedLog) forbid(from wire.Offset) {
	maps.DeleteFunc(l.batches, func(offset wire.Offset, _ []byte) bool { return offset >= from })
}

func (l *promisedLog) errLost(offset wire.Offset) error {
	return fmt.Errorf("synced record is lost: log %s lacks offset %d, want all from %d up to %d", l.ref.Topic, offset, l.start, l.promised())
}

// verify starts a process, and compares each log with its promises. It takes an unfinished move back.
func (w *world) verify() {
	if damage, _ := storage.Verify(w.disk, "data"); len(damage) > 0 && !w.doubt && !w.rotten {
		w.must(fmt.Errorf("doubt without damage: Verify reports %v", damage))
	}
	w.openDirs()
	found := map[string]bool{}
	for _, name := range w.paths {
		d := w.dirs[name]
		w.expect(w.doubt || d.JournalDamage() == nil, "doubt without damage: %v", d.JournalDamage())
		w.expect(w.doubt || !w.hasKeptRing(), "doubt without damage: the ring is set aside")
		held, err := d.HeldLogs()
		w.must(err)
		for _, h := range held {
			if h.Moved && !h.Ref.ID.IsZero() { // without its id, the old log is half removed
				w.must(h.Revive())
			}
		}
		refs, err := d.Logs()
		w.must(err)
		for _, ref := range refs {
			found[ref.Topic] = true
			w.verifyLog(d, w.logs[ref.Topic])
		}
	}
	for name, l := range w.logs {
		w.expect(found[name] || l.deleted || l.promised() == 0, "%w", l.errLost(0))
	}
}

func (w *world) verifyLog(d *storage.Dir, want *promisedLog) {
	name, cfg := want.ref.Topic, want.cfg
	cfg.Synced = nil // the promises also apply to other outcomes of the same crash, so they must not change
	l, err := d.OpenLog(want.ref, cfg)
	w.expect(err == nil, "doubt without damage: log %s does not open: %v", name, err)
	w.expect(!l.LostDurable() || w.doubt || cfg.Refill, "doubt without damage: log %s is short", name)
	w.expect(l.LostDurable() || !w.doubt, "damage without doubt: log %s is not short", name)

	content, err := contentOf(l)
	w.must(err)
	w.expect(content.end >= want.written || !w.cached, "written record is lost: log %s ends at %d after a kill, want %d", name, content.end, want.written)
	found := map[wire.Offset]bool{}
	for rest := []byte(content.batches); len(rest) > 0; {
		h, batch, after, err := record.Next(rest)
		w.must(err)
		found[h.BaseOffset], rest = bytes.Equal(batch, want.batches[h.BaseOffset]), after
		emptied := cfg.Compact && len(batch) < smallValueBytes
		w.expect(found[h.BaseOffset] || emptied, "removed record is back: log %s has a wrong batch at offset %d", name, h.BaseOffset)
	}
	for offset := want.start; offset < want.promised(); offset++ {
		compacted := cfg.Compact && offset+distinctKeys < content.end
		w.expect(found[offset] || compacted, "%w", want.errLost(offset))
	}
}
