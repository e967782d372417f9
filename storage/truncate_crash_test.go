package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// replicate appends batches with AppendReplicated, as a follower does. gap is the distance from the end of the log to the
// first batch, in offsets. If gap is negative, the first batch begins below the end. The last arguments are the leader epochs
// of the batches, in order. If there are fewer epochs than batches, several successive batches get the same epoch.
func (s *session) replicate(batches int, gap wire.Offset, epochs ...wire.LeaderEpoch) error {
	end := s.log.EndOffset()
	s.h.batches = slices.DeleteFunc(s.h.batches, func(e entry) bool { return e.next > end })
	var all []byte
	base := end + gap
	for i := range batches {
		epoch := epochs[i*len(epochs)/batches]
		var b record.Builder
		b.Reset(record.None, 0, false)
		records := 1 + int(base)%3
		for r := range records {
			value := bytes.Repeat(fmt.Appendf(nil, "%d.%d,", epoch, int(base)+r), 1+int(base)%40)
			b.Append(noon.UnixMilli()+int64(base), nil, value, nil)
		}
		batch := bytes.Clone(b.Finish(producer, 0, wire.Sequence(base)))
		record.SetBaseOffset(batch, base)
		record.SetLeaderEpoch(batch, epoch)
		next := base + wire.Offset(records)
		s.h.batches = append(s.h.batches, entry{base, next, epoch, batch})
		all = append(all, batch...)
		base = next
	}
	next, err := s.log.AppendReplicated(all)
	if err != nil {
		return err
	}
	if next != base {
		return fmt.Errorf("replicated up to %d, want %d", next, base)
	}
	s.h.confirmed = next
	return nil
}

// truncate truncates the log, and updates the history. Until the truncation has succeeded, the history allows each end
// between the new one and the old one, since a crash may interrupt the truncation.
func (s *session) truncate(to wire.Offset, reset bool) error {
	kept := slices.Clone(s.h.batches)
	if reset {
		kept = nil
	}
	kept = slices.DeleteFunc(kept, func(e entry) bool { return e.next > to })
	end, start := wire.Offset(0), s.log.StartOffset()
	s.h.minStart = 0
	s.log.RequestTruncate(to, reset)
	if n := len(kept); n > 0 {
		end = kept[n-1].next
	}
	s.h.flushed, s.h.confirmed = min(s.h.flushed, end), min(s.h.confirmed, end)
	if reset || end == 0 {
		if !reset {
			to = min(to, start)
		}
		s.h.emptying, s.h.emptied, s.h.flushed, s.h.confirmed = true, to, 0, 0
	}
	c := <-s.truncated
	if c.Err != nil {
		return c.Err
	}
	if s.h.emptying {
		end, start = to, to
		s.h.start, s.h.minStart, s.h.flushed, s.h.confirmed, s.h.emptying = to, to, to, to, false
	}
	s.h.batches = kept
	if c.End != end || c.Start != min(start, end) || c.Flushed > end || c.Generation != s.log.Generation() {
		return fmt.Errorf("outcome of the truncation to %d (reset %t) = %+v, want offsets %d to %d", to, reset, c, start, end)
	}
	return nil
}

// replicating returns a step of a script that calls replicate several times.
func (s *session) replicating(times, batches int, gap wire.Offset, epochs ...wire.LeaderEpoch) func() error {
	return func() error {
		for range times {
			if err := s.replicate(batches, gap, epochs...); err != nil {
				return err
			}
		}
		return nil
	}
}

// truncating returns a step of a script that calls truncate.
func (s *session) truncating(to wire.Offset, reset bool) func() error {
	return func() error { return s.truncate(to, reset) }
}

// followerScript uses the log of a follower. The leader changes several times, and the follower truncates its log each
// time, because the log of the new leader is different.
func followerScript(fsys disk.FS, h *history) error {
	err := withSession(fsys, h, func(s *session) error {
		watermark := func(hw wire.Offset) func() error {
			return func() error { s.log.SetHighWatermark(hw); return s.tick() }
		}
		return steps(
			s.replicating(3, 2, 0, 1), s.sync, s.tick,
			s.replicating(1, 8, 0, 1, 2), // not synced
			s.truncating(17, false), s.replicating(2, 1, 0, 3), s.sync, s.tick,
			s.replicating(1, 7, 2, 3, 4), s.sync, s.tick, s.tick,
			s.truncating(24, false), // removes several durable segments
			s.replicating(2, 2, 0, 5), s.sync, watermark(30),
			s.truncating(22, false), // below the high watermark
			s.tick, s.replicating(2, 3, 1, 6),
			func() error { return s.advance(14) },
			s.sync, s.tick, s.tick,

			s.truncating(300, true), s.tick, s.replicating(4, 2, 0, 7), s.sync, s.tick, watermark(310),
			s.truncating(0, false), s.replicating(3, 2, 0, 8), s.sync, s.tick,
			s.truncating(5, false), s.replicating(3, 1, 0, 9), s.sync,
		)
	})
	if err == nil {
		err = withSession(fsys, h, func(s *session) error {
			return steps(
				s.truncating(7, false), s.replicating(2, 2, 0, 10), s.sync, s.tick,
				s.truncating(5, true), s.replicating(1, 4, 0, 10, 11),
			)
		})
	}
	return err
}

func TestFollowerScriptSucceedsWithoutFaults(t *testing.T) {
	fsys, h := crashfs.New(), &history{}
	if err := followerScript(fsys, h); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d steps", fsys.Steps())
	h.check(t, fsys.Kill(), "boot-1")
}

func TestPowerCutDuringTruncationLeavesPrefixOfLog(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, followerScript, 1) {
		for seed := range uint64(2) {
			left.powerCut(t, seed)
		}
	}
}

func TestKillDuringTruncationLeavesPrefixOfLog(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, followerScript, 1) {
		left.known.flushed = left.known.confirmed // the page cache survives a kill
		left.kill(t)
	}
}

func TestSecondPowerCutDuringTruncationLeavesPrefixOfLog(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, followerScript, 4) {
		for seed := range uint64(3) {
			left.powerCutTwice(t, seed, 40, func(fsys disk.FS, h *history) {
				if s, err := openSession(fsys, "boot-2", h); err == nil {
					h.accept(s.log)
					_ = steps(
						s.replicating(1, 2, 0, 20),
						func() error {
							to := s.log.EndOffset() * 2 / 3
							if to <= s.log.StartOffset()+3 {
								// The log would become empty. s.truncate would not expect that, since the history still has the batches below the log start.
								return nil
							}
							return s.truncate(to, false)
						},
						s.replicating(1, 3, 0, 21), s.sync, s.tick,
					)
					_ = s.dir.Close()
				}
			})
		}
	}
}

func TestTruncationLeavesPrefixOfLogIfAnyDiskCallFails(t *testing.T) {
	t.Parallel()
	for left := range failedAtEach(t, followerScript,
		faultfs.Rule{Kind: faultfs.Open, Err: syscall.EMFILE},
		faultfs.Rule{Kind: faultfs.Truncate, Err: syscall.ENOSPC},
	) {
		left.powerCut(t, 1)
		left.kill(t)
	}
}

func TestTruncationOnFullDiskChangesNothing(t *testing.T) {
	disk, h := crashfs.New(), &history{}
	fsys := faultfs.New(disk)
	s, err := openSession(fsys, "boot-1", h)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.dir.Close() }()
	if err := steps(s.replicating(1, 9, 0, 1), s.sync, s.tick); err != nil {
		t.Fatal(err)
	}
	before := readBack(t, s.log)
	generation := s.log.Generation()
	for _, truncate := range []func() error{s.truncating(4, false), s.truncating(700, true)} {
		fsys.Fail(faultfs.Rule{Kind: faultfs.Open, Match: faultfs.Base("*.tmp"), Err: syscall.ENOSPC})
		if err := truncate(); !errors.Is(err, wire.KafkaStorageError) || s.dir.Err() != nil {
			t.Fatalf("truncation on a full disk returned %v, want %v; error of the directory: %v", err, wire.KafkaStorageError, s.dir.Err())
		}
		h.emptying = false
		if s.log.Generation() != generation || !bytes.Equal(readBack(t, s.log), before) {
			t.Fatalf("log after a failed truncation has generation %d, want the unchanged log of generation %d", s.log.Generation(), generation)
		}
		s.dir.Tick() // notices that space is free again
	}
	if err := steps(s.truncating(4, false), s.replicating(1, 3, 0, 2), s.sync); err != nil {
		t.Fatal(err)
	}
}

func TestFailedTruncationAtUnreadableSectorKeepsDirectoryOnline(t *testing.T) {
	for _, restarted := range []bool{false, true} { // after a restart, the truncation first checks the index files
		t.Run(fmt.Sprintf("restarted=%t", restarted), func(t *testing.T) {
			fsys, s := sessionWithRecords(t, restarted)
			fsys.Fail(unreadableLogs)
			s.log.RequestTruncate(10, false)
			if c := <-s.truncated; !errors.Is(c.Err, wire.CorruptMessage) {
				t.Errorf("error of the truncation = %v, want %v", c.Err, wire.CorruptMessage)
			}
			s.expectOnlyDamage(t)
		})
	}
}

// The truncation finds the new end, and then indexes the batches below this end. The sector fails during the second step.
func TestTruncationSucceedsIfSectorBelowNewEndIsUnreadable(t *testing.T) {
	fsys, s := sessionWithRecords(t, false)
	gate := fsys.Hold("data")
	s.log.RequestTruncate(10, false)
	<-gate.Arrived()
	fsys.Fail(unreadableLogs)
	gate.Release()
	if c := <-s.truncated; c.Err != nil || c.End != 10 {
		t.Errorf("outcome of the truncation = %+v, want the end offset 10", c)
	}
	s.expectOnlyDamage(t)
}

var unreadableLogs = faultfs.Rule{Kind: faultfs.Read, Match: faultfs.Base("*.log"), Err: syscall.EIO, Times: -1}

// sessionWithRecords opens a log with several segments. If restarted is true, an earlier session has written them.
func sessionWithRecords(t *testing.T, restarted bool) (*faultfs.FS, *session) {
	t.Helper()
	fsys, h := faultfs.New(crashfs.New()), &history{}
	s, err := openSession(fsys, "boot-1", h)
	if err == nil {
		err = steps(s.appending(20, 1), s.sync)
	}
	if err == nil && restarted {
		if err = steps(s.tick, s.close); err == nil {
			s, err = openSession(fsys, "boot-1", h)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.dir.Close() })
	return fsys, s
}

// expectOnlyDamage checks that the log has known damage, and that its directory is online.
func (s *session) expectOnlyDamage(t *testing.T) {
	t.Helper()
	if !s.log.Damaged() {
		t.Error("the log has no known damage, want the unreadable sector")
	}
	if err := s.dir.Err(); err != nil {
		t.Errorf("the directory is offline: %v; want it online", err)
	}
}

func TestAppendIsRefusedDuringTruncation(t *testing.T) {
	fsys, h := faultfs.New(crashfs.New()), &history{}
	s, err := openSession(fsys, "boot-1", h)
	if err == nil {
		err = steps(s.appending(20, 1), s.sync, s.tick)
	}
	if err != nil {
		t.Fatal(err)
	}
	gate := fsys.Hold("data")
	s.log.RequestTruncate(10, false)
	<-gate.Arrived()
	_, _, appended := s.log.Append(bytes.Clone(h.batches[0].bytes), 2)
	_, replicated := s.log.AppendReplicated(h.batches[0].bytes)
	for name, err := range map[string]error{"append": appended, "replicate": replicated, "advance": s.log.AdvanceStart(2)} {
		if !errors.Is(err, wire.KafkaStorageError) || !wire.Code(err).Retriable() {
			t.Errorf("%s during a truncation returned %v, want a retriable %v", name, err, wire.KafkaStorageError)
		}
	}
	s.log.RequestSync() // has no effect during a truncation
	s.log.RequestTruncate(h.batches[1].next, false)
	gate.Release()
	for _, end := range []wire.Offset{10, h.batches[1].next} {
		if c := <-s.truncated; c.Err != nil || c.End != end {
			t.Fatalf("outcome of the truncation = %+v, want the end %d", c, end)
		}
	}
	h.batches, h.flushed, h.confirmed = h.batches[:2], s.log.FlushedOffset(), s.log.EndOffset()
	// The new batches end at the same offset as the removed ones, which were synced. RequestSync must sync the new ones too.
	if err := steps(s.appending(18, 2), s.sync); err != nil {
		t.Fatal(err)
	}
	var want []byte
	for _, e := range h.batches {
		want = append(want, e.bytes...)
	}
	if !bytes.Equal(readBack(t, s.log), want) {
		t.Fatalf("log = %d bytes, want the %d appended ones", len(readBack(t, s.log)), len(want))
	}
	s.log.RequestTruncate(0, false)
	if err := s.dir.Close(); err != nil {
		t.Fatalf("Close during a truncation returned %v, want no error", err)
	}
}
