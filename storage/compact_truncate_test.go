package storage_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// cleanAndTruncate compacts a log of 80 records. The compaction often checks whether it may continue. At the n-th
// check, the test truncates the log. cleanAndTruncate returns false if there were fewer than n checks.
func cleanAndTruncate(t *testing.T, n int, to wire.Offset) (happened bool) {
	k := &keyed{}
	fsys := crashfs.New()
	s := openWithEightyRecords(t, fsys, k)
	s.dir.CleanWith(1<<20, func() bool {
		if n--; n == 0 {
			s.log.RequestTruncate(to, false)
			if c := <-s.truncated; c.Err != nil || c.End > to {
				t.Errorf("outcome of the truncation to %d = %+v, want an end of at most %[1]d", to, c)
			}
			happened = true
		}
		return true
	})
	if !happened {
		return false
	}
	end := s.log.EndOffset()
	if err := s.put(10, 2); err != nil {
		t.Fatal(err)
	}
	_, records := s.read(t)
	for i, r := range records {
		if i > 0 && r.offset <= records[i-1].offset {
			t.Errorf("offset %d comes after %d, want ascending offsets", r.offset, records[i-1].offset)
		}
		if want := fmt.Sprintf("%d of 2", r.offset); r.offset >= end && r.value != want && r.value != "" {
			t.Errorf("record at %d = %q, want %q: the truncated record has come back", r.offset, r.value, want)
		}
	}
	if s.dir.Err() != nil || s.log.CleanedOffset() > end {
		t.Errorf("cleaned offset = %d, want at most the end %d; error of the directory: %v", s.log.CleanedOffset(), end, s.dir.Err())
	}
	s.dir.Tick()
	if damage, err := storage.Verify(fsys, "data"); err != nil || len(damage) > 0 {
		t.Errorf("Verify found %v, %v; want no damage", damage, err)
	}
	return true
}

func TestRecordsTruncatedDuringCompactionStayRemoved(t *testing.T) {
	for i := range storage.Sample(t, 9) {
		to := wire.Offset(55 + 3*i)
		for n := 1; ; n++ {
			happened := true
			t.Run(fmt.Sprintf("to=%d/check=%d", to, n), func(t *testing.T) { happened = cleanAndTruncate(t, n, to) })
			if !happened {
				break
			}
		}
	}
}

// unfinishedFiles returns the files that an unfinished compaction left.
func unfinishedFiles(t *testing.T, fsys disk.FS) (names []string) {
	t.Helper()
	entries, err := fsys.ReadDir("data/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".swap") || strings.HasSuffix(entry.Name(), ".cleaned") {
			names = append(names, entry.Name())
		}
	}
	return names
}

// A swap replaces old segments with a compacted one. Until the swap is durable, the name of the new file ends in .swap.
// If the swap fails, this file must be removed. Otherwise the next recovery would finish the swap, although the log may
// have changed after the failure.
func TestFailedSwapLeavesNoFiles(t *testing.T) {
	for _, remove := range []error{nil, syscall.EIO} {
		disk, k := crashfs.New(), &keyed{}
		fsys := faultfs.New(disk)
		s := openWithEightyRecords(t, fsys, k)
		isSwap := func(name string) bool { return strings.HasSuffix(name, ".swap") }
		fsys.Fail(faultfs.Rule{Kind: faultfs.SyncDir, Match: faultfs.Under("data/orders-0"), Err: syscall.EMFILE})
		if remove != nil {
			fsys.Fail(faultfs.Rule{Kind: faultfs.Remove, Match: isSwap, Err: remove})
			fsys.Fail(faultfs.Rule{Kind: faultfs.Rename, Match: isSwap, Err: remove})
		}
		s.dir.Clean()
		if left := unfinishedFiles(t, fsys); s.dir.Err() == nil && len(left) > 0 {
			t.Errorf("unfinished files in a directory that is still in use = %v, want none", left)
		}
		if (s.dir.Err() != nil) != (remove != nil) {
			t.Errorf("the removal of the file returned %v, and then the directory has the error %v; want an error of the directory only if the removal failed", remove, s.dir.Err())
		}
		_ = s.dir.Close()
		k.check(t, disk.Crash(rand.New(rand.NewPCG(1, 1))), "boot-2")
	}
}

// compactUntilSwap starts to compact the log on another goroutine. It returns after the first new segment was renamed
// to .swap, and before readers see this segment. The compaction waits until the caller releases the gate. The returned
// channel is closed when the compaction has ended.
func (s *keyedSession) compactUntilSwap(fsys *faultfs.FS) (gate *faultfs.Gate, ended chan struct{}) {
	written := fsys.Hold("data/orders-0")
	ended = make(chan struct{})
	go func() { s.dir.Clean(); close(ended) }()
	<-written.Arrived() // the sync of the new file
	gate = fsys.Hold("data/orders-0")
	written.Release()
	<-gate.Arrived() // the sync of the directory
	return gate, ended
}

func TestDeleteRecordsDuringSwapCancelsSwap(t *testing.T) {
	fsys, k := faultfs.New(crashfs.New()), &keyed{}
	s := openWithEightyRecords(t, fsys, k)
	segments := s.log.Segments()
	gate, ended := s.compactUntilSwap(fsys)
	end := s.log.EndOffset()
	if err := s.log.AdvanceStart(end); err != nil {
		t.Fatal(err)
	}
	k.start = end
	gate.Release()
	<-ended
	if s.dir.Err() != nil || s.log.StartOffset() != end || s.log.Segments() >= segments {
		t.Fatalf("log starts at %d with %d segments, want %d with less than %d; error of the directory: %v", s.log.StartOffset(), s.log.Segments(), end, segments, s.dir.Err())
	}
	s.dir.Tick()
	if left := unfinishedFiles(t, fsys); len(left) > 0 {
		t.Errorf("unfinished files = %v, want none", left)
	}
	if err := steps(func() error { return s.put(20, 2) }, s.commit, s.clean); err != nil {
		t.Fatal(err)
	}
	_, records := s.read(t)
	k.compare(t, s.log, records)
}

func TestTruncationWaitsForSwap(t *testing.T) {
	fsys, k := faultfs.New(crashfs.New()), &keyed{}
	s := openWithEightyRecords(t, fsys, k)
	gate, ended := s.compactUntilSwap(fsys)
	s.log.RequestTruncate(21, false)
	gate.Release()
	c := <-s.truncated
	<-ended
	if c.Err != nil || c.End > 21 || s.log.CleanedOffset() > c.End || s.dir.Err() != nil {
		t.Fatalf("outcome of the truncation to 21 = %+v, cleaned offset %d, error of the directory %v; want an end of at most 21, a cleaned offset of at most the end, and no error", c, s.log.CleanedOffset(), s.dir.Err())
	}
	k.records = slices.DeleteFunc(k.records, func(r keyedRecord) bool { return r.offset >= c.End })
	k.flushed = 0
	if err := steps(func() error { return s.put(30, 2) }, s.commit, s.clean, s.clean); err != nil {
		t.Fatal(err)
	}
	// Compaction removes a record if a later record has the same key. The truncation may then have removed the later
	// record, too. So the test expects only the keys of records that were appended after the truncation.
	_, records := s.read(t)
	seen := map[wire.Offset]bool{}
	for _, r := range records {
		if seen[r.offset] = true; !slices.Contains(k.records, r) {
			t.Errorf("log has the record %+v, want only appended records", r)
		}
	}
	last := map[string]keyedRecord{}
	for _, r := range k.records {
		if r.offset >= c.End {
			last[r.key] = r
		}
	}
	for _, r := range last {
		if !seen[r.offset] {
			t.Errorf("log lacks the record %+v, want the last record of each key", r)
		}
	}
}
