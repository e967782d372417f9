package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// keyed is the expected state of a compacted log.
type keyed struct {
	records []keyedRecord // all records that the test tried to append
	flushed wire.Offset   // end of the records that were reported durable
	start   wire.Offset   // highest log start offset that the test requested
}

type keyedRecord struct {
	offset wire.Offset
	key    string
	value  string // "": a tombstone
}

// keyedSession is an open log with its expected state.
type keyedSession struct {
	k         *keyed
	dir       *storage.Dir
	log       *storage.Log
	synced    chan storage.Synced
	truncated chan storage.Truncated
}

func openKeyed(fsys disk.FS, boot string, k *keyed) (*keyedSession, error) {
	s := &keyedSession{k: k, synced: make(chan storage.Synced, 1000), truncated: make(chan storage.Truncated, 1)}
	cfg := dirConfig(boot)
	cfg.Cleaning.Interval = 0 // the tests start each compaction themselves
	var err error
	if s.dir, err = storage.OpenDir(fsys, "data", cfg, nopLogger()); err != nil {
		return nil, err
	}
	logCfg := storage.DefaultLogConfig()
	logCfg.SegmentBytes, logCfg.IndexIntervalBytes, logCfg.Fsync = 700, 150, false
	logCfg.Compact, logCfg.Delete, logCfg.MinDirtyRatio = true, false, 0.1
	logCfg.Synced = func(synced storage.Synced) { s.synced <- synced }
	logCfg.Truncated = func(c storage.Truncated) { s.truncated <- c }
	if s.log, err = s.dir.OpenLog(crashRef, logCfg); err != nil {
		_ = s.dir.Close()
		return nil, err
	}
	return s, nil
}

// openWithEightyRecords opens a log that is not compacted yet. The log has eighty committed records.
func openWithEightyRecords(t *testing.T, fsys disk.FS, k *keyed) *keyedSession {
	t.Helper()
	s, err := openKeyed(fsys, "boot-1", k)
	if err == nil {
		t.Cleanup(func() { _ = s.dir.Close() })
		err = steps(func() error { return s.put(40, 1) }, s.commit)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// put appends n batches of two records. The records have few different keys, and their values contain their offsets.
func (s *keyedSession) put(n int, epoch wire.LeaderEpoch) error {
	for range n {
		base := s.log.EndOffset()
		s.k.records = slices.DeleteFunc(s.k.records, func(r keyedRecord) bool { return r.offset >= base })
		var b record.Builder
		b.Reset(record.None, 0, false)
		for offset := base; offset < base+2; offset++ {
			r := keyedRecord{offset, fmt.Sprintf("key-%d", offset*offset%7), fmt.Sprintf("%d of %d", offset, epoch)}
			value := []byte(r.value)
			if offset%11 == 0 {
				r.value, value = "", nil
			}
			b.Append(noon.UnixMilli()+int64(offset), []byte(r.key), value, nil)
			s.k.records = append(s.k.records, r)
		}
		if _, _, err := s.log.Append(bytes.Clone(b.Finish(wire.NoProducer, -1, -1)), epoch); err != nil {
			return err
		}
	}
	return nil
}

// commit makes all records durable and committed, and writes the checkpoints.
func (s *keyedSession) commit() error {
	if err := awaitSync(s.log, s.synced, &s.k.flushed); err != nil {
		return err
	}
	s.log.SetHighWatermark(s.log.FlushedOffset())
	s.dir.Tick()
	return s.dir.Err()
}

func (s *keyedSession) clean() error {
	s.dir.Clean()
	return s.dir.Err()
}

func compactionScript(fsys disk.FS, k *keyed) error {
	s, err := openKeyed(fsys, "boot-1", k)
	if err != nil {
		return err
	}
	put := func(n int, epoch wire.LeaderEpoch) func() error { return func() error { return s.put(n, epoch) } }
	// With memory for only four slots of 12 bytes, the set of keys becomes full, and the compaction needs another round.
	fewKeys := func() error { s.dir.CleanWith(12*4, func() bool { return true }); return s.dir.Err() }
	tick := func() error { s.dir.Tick(); return s.dir.Err() }
	err = steps(
		put(14, 1), s.commit, s.clean, put(9, 2), s.commit, s.clean, tick,
		put(8, 2), func() error { k.start = 9; return s.log.AdvanceStart(9) }, s.clean, s.commit, fewKeys, put(3, 3),
	)
	if err = errors.Join(err, s.dir.Close()); err != nil {
		return err
	}
	k.flushed = s.log.EndOffset()
	if s, err = openKeyed(fsys, "boot-1", k); err != nil {
		return err
	}
	err = steps(put(12, 3), s.commit, s.clean, put(2, 4), s.commit)
	return errors.Join(err, s.dir.Close())
}

// foundBatch is a batch that was read from a log.
type foundBatch struct {
	base  wire.Offset
	bytes string
}

func (s *keyedSession) read(t *testing.T) (list []foundBatch, records []keyedRecord) {
	t.Helper()
	eachBatch(t, s.log, func(h record.Header, b []byte) {
		list = append(list, foundBatch{h.BaseOffset, string(b)})
		err := record.Iterate(b, 1<<20, func(r record.Record) error {
			records = append(records, keyedRecord{r.Offset, string(r.Key), string(r.Value)})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
	return list, records
}

func (k *keyed) check(t *testing.T, fsys disk.FS, boot string) {
	t.Helper()
	k.find(t, fsys, boot)
}

// find opens the log after a crash, and returns its batches. It expects that the log still has the last record of each
// key, and that new records can be appended and compacted.
func (k *keyed) find(t *testing.T, fsys disk.FS, boot string) []foundBatch {
	t.Helper()
	if damage, err := storage.Verify(fsys, "data"); err == nil {
		for _, d := range damage {
			if !d.Tail && bytes.HasSuffix([]byte(d.File), []byte(".log")) && d.Offset < k.flushed {
				t.Errorf("Verify found damage in flushed records: %v; want none", d)
			}
		}
	}
	s, err := openKeyed(fsys, boot, k)
	if err != nil {
		t.Fatalf("opening the log after a crash returned %v, want no error", err)
	}
	list, records := s.read(t)
	k.compare(t, s.log, records)
	// The log can still be written to and compacted.
	end := s.log.EndOffset()
	if err := steps(func() error { return s.put(6, 9) }, s.commit, s.clean); err != nil {
		t.Fatalf("put, commit and compaction after recovery returned %v, want no error", err)
	}
	_, records = s.read(t)
	k.compare(t, s.log, records)
	if at, ok := s.log.AppendedAt(end); !ok || !at.Equal(noon) {
		t.Errorf("AppendedAt(%d) = %v, %t; want %v", end, at, ok, noon)
	}
	if err := s.dir.Close(); err != nil {
		t.Fatalf("Close after recovery returned %v, want no error", err)
	}
	if damage, err := storage.Verify(fsys, "data"); err != nil || len(damage) > 0 {
		t.Fatalf("Verify found %v, %v; want no damage", damage, err)
	}
	return list
}

func (k *keyed) compare(t *testing.T, l *storage.Log, records []keyedRecord) {
	t.Helper()
	start, end := l.StartOffset(), l.EndOffset()
	if end < k.flushed || start > k.start {
		t.Fatalf("log has offsets %d to %d, want an end of at least %d and a start of at most %d", start, end, k.flushed, k.start)
	}
	at, last := map[wire.Offset]keyedRecord{}, map[string]keyedRecord{}
	for i, r := range records {
		if i > 0 && r.offset <= records[i-1].offset {
			t.Fatalf("offset %d comes after %d, want ascending offsets", r.offset, records[i-1].offset)
		}
		at[r.offset] = r
	}
	for _, want := range k.records {
		if have, there := at[want.offset]; there && have != want {
			t.Fatalf("record = %+v, want %+v as appended", have, want)
		}
		if want.offset < end {
			last[want.key] = want
		}
	}
	for key, want := range last {
		if _, there := at[want.offset]; !there && want.offset >= start {
			t.Fatalf("the last record of key %s is missing in the log from %d to %d: %+v", key, start, end, want)
		}
	}
	at1, _, _, err := l.OffsetForTimestamp(0, end)
	if err != nil || len(records) > 0 && at1 < start {
		t.Fatalf("OffsetForTimestamp(0) = %d, %v; want at least the start %d", at1, err, start)
	}
}

func (k *keyed) clone() *keyed {
	c := *k
	c.records = slices.Clone(k.records)
	return &c
}

// below returns the batches below an offset.
func below(list []foundBatch, offset wire.Offset) string {
	var b bytes.Buffer
	for _, f := range list {
		if f.base < offset {
			fmt.Fprintf(&b, "%d:%x ", f.base, f.bytes)
		}
	}
	return b.String()
}

// A compaction replaces old segments by a new one. After a power cut, recovery must find the old segments or the new one,
// not a mixture.
//
// A step is a call that changes the disk. A kill of the process undoes no step, but a power cut can undo the last ones. So
// after a power cut at step 9, the flushed part of the log must be the same as after a kill at one of the steps 1 to 9.
func TestCrashDuringCompactionLeavesOldOrNewLog(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	states := map[uint64][]foundBatch{} // content of the log after a kill at a step of the script
	stateAfterKill := func(t *testing.T, step uint64) []foundBatch {
		if _, known := states[step]; !known {
			disk, k := crashfs.New(), new(keyed)
			disk.AfterStep(int64(step), nil)
			_ = compactionScript(disk, k) // fails at the step
			states[step] = k.find(t, disk.Kill(), "boot-1")
		}
		return states[step]
	}
	for left := range stoppedAtEach(t, compactionScript, 1) {
		for seed := range uint64(4) {
			t.Run(fmt.Sprintf("%s/power=%d", left.name, seed), func(t *testing.T) {
				flushed := left.known.flushed
				got := below(left.known.clone().find(t, left.disk.Crash(left.chances(seed)), "boot-2"), flushed)
				for step := left.nth; step > 0 && got != ""; step-- {
					if below(stateAfterKill(t, step), flushed) == got {
						return
					}
				}
				if got != "" {
					t.Errorf("flushed part of the log after the power cut = %q, want the same as after a kill at this step or an earlier one", got)
				}
			})
		}
	}
}

// A compaction ends with a swap: a new segment replaces the old ones. The first power cut can interrupt the swap. The
// second power cut can interrupt recovery, which finishes the swap.
func TestCrashDuringRecoveryOfSwapLosesNoKey(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for left := range stoppedAtEach(t, compactionScript, 2) {
		for seed := range uint64(3) {
			left.powerCutTwice(t, seed, 12, func(fsys disk.FS, k *keyed) {
				if s, err := openKeyed(fsys, "boot-2", k); err == nil {
					_ = steps(func() error { return s.put(3, 8) }, s.commit, s.clean)
					_ = s.dir.Close()
				}
			})
		}
	}
}

func TestCompactionLosesNoKeyIfAnyCallFails(t *testing.T) {
	t.Parallel()
	for left := range failedAtEach(t, compactionScript,
		faultfs.Rule{Kind: faultfs.Open, Err: syscall.EMFILE},
		faultfs.Rule{Kind: faultfs.Close},
	) {
		left.powerCut(t, 1)
		left.kill(t)
	}
}
