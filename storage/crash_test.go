package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

var (
	noon     = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	crashRef = storage.LogRef{Topic: "orders", Partition: 0, ID: wire.TopicID{7}}
)

const producer wire.ProducerID = 42

func dirConfig(boot string) storage.DirConfig {
	cfg := storage.DefaultDirConfig()
	cfg.ReserveBytes = 0
	cfg.CheckpointInterval = time.Hour // the tests call Tick themselves
	cfg.ScrubBytesPerSecond = 0
	cfg.BootID = boot
	cfg.Now = func() time.Time { return noon }
	return cfg
}

func nopLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

// history is the expected state of a log: the batches that a test tried to append, and what the log has reported
// about them.
type history struct {
	batches   []entry
	flushed   wire.Offset // highest offset that the log has reported as flushed
	confirmed wire.Offset // end after the last Append without error
	start     wire.Offset // highest start that was requested from AdvanceStart
	minStart  wire.Offset // lowest start that the log may have: above 0 only if the last truncation removed all records
	emptying  bool        // a truncation is in progress that leaves an empty log
	emptied   wire.Offset // start of that empty log
	salvage   bool        // open the log with LogConfig.Salvage, which truncates a damaged log instead of returning an error
}

// digest returns a checksum of the batches below an offset. The test stores it as the timestamp in each producer
// snapshot. checkProducers can then verify that the snapshot matches the log.
func (h *history) digest(end wire.Offset) int64 {
	sum := crc32.NewIEEE()
	for _, e := range h.batches {
		if e.next <= end {
			_, _ = sum.Write(e.bytes)
		}
	}
	return int64(sum.Sum32())
}

// accept updates the history with the state that a crash left, so that the log can be used further.
func (h *history) accept(l *storage.Log) {
	end := l.EndOffset()
	h.batches = slices.DeleteFunc(h.batches, func(e entry) bool { return e.base >= end || l.StartOffset() == end })
	h.flushed, h.confirmed, h.start, h.emptying = l.FlushedOffset(), end, max(h.start, l.StartOffset()), false
}

type entry struct {
	base, next wire.Offset
	epoch      wire.LeaderEpoch
	bytes      []byte
}

// session is an open log with its history.
type session struct {
	h         *history
	dir       *storage.Dir
	log       *storage.Log
	synced    chan storage.Synced
	truncated chan storage.Truncated
}

func openSession(fsys disk.FS, boot string, h *history) (*session, error) {
	s := &session{h: h, synced: make(chan storage.Synced, 1000), truncated: make(chan storage.Truncated, 2)}
	var err error
	if s.dir, err = storage.OpenDir(fsys, "data", dirConfig(boot), nopLogger()); err != nil {
		return nil, err
	}
	cfg := storage.DefaultLogConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes, cfg.Fsync = 1200, 150, false
	cfg.Salvage = h.salvage
	cfg.Synced = func(synced storage.Synced) { s.synced <- synced }
	cfg.Truncated = func(c storage.Truncated) { s.truncated <- c }
	cfg.Producers = storage.Freezing(func() []wire.ProducerBatch {
		end := s.log.EndOffset()
		return []wire.ProducerBatch{{Producer: producer, LastOffset: end - 1, Timestamp: h.digest(end), CurrentTxnStart: -1}}
	})
	if s.log, err = s.dir.OpenLog(crashRef, cfg); err != nil {
		_ = s.dir.Close()
		return nil, err
	}
	h.flushed = max(h.flushed, s.log.FlushedOffset())
	return s, nil
}

// append tries to append a batch whose size and content depend on its offset.
func (s *session) append(epoch wire.LeaderEpoch) error {
	base := s.log.EndOffset()
	var b record.Builder
	b.Reset(record.None, 0, false)
	records := 1 + int(base)%3
	for i := range records {
		value := bytes.Repeat(fmt.Appendf(nil, "%d.%d,", epoch, int(base)+i), 1+int(base)%40)
		b.Append(noon.UnixMilli()+int64(base), nil, value, nil)
	}
	batch := b.Finish(producer, 0, wire.Sequence(base))
	record.SetBaseOffset(batch, base)
	record.SetLeaderEpoch(batch, epoch)
	next := base + wire.Offset(records)
	s.h.batches = slices.DeleteFunc(s.h.batches, func(e entry) bool { return e.base >= base }) // batches that were never confirmed and are lost
	s.h.batches = append(s.h.batches, entry{base, next, epoch, bytes.Clone(batch)})
	gotBase, gotNext, err := s.log.Append(batch, epoch)
	if err != nil {
		return err
	}
	if gotBase != base || gotNext != next {
		return fmt.Errorf("appended at %d to %d, want %d to %d", gotBase, gotNext, base, next)
	}
	s.h.confirmed = next
	return nil
}

// sync waits until the whole log is reported durable.
func (s *session) sync() error {
	return awaitSync(s.log, s.synced, &s.h.flushed)
}

func awaitSync(l *storage.Log, synced <-chan storage.Synced, flushed *wire.Offset) error {
	l.RequestSync()
	for *flushed < l.EndOffset() {
		got := <-synced
		if got.Err != nil {
			return got.Err
		}
		if got.Generation == l.Generation() {
			*flushed = max(*flushed, got.UpTo)
		}
	}
	return nil
}

func (s *session) appendMany(n int, epoch wire.LeaderEpoch) error {
	for range n {
		if err := s.append(epoch); err != nil {
			return err
		}
	}
	return nil
}

// appending returns a function that calls appendMany, as an argument for steps.
func (s *session) appending(n int, epoch wire.LeaderEpoch) func() error {
	return func() error { return s.appendMany(n, epoch) }
}

func (s *session) tick() error {
	s.dir.Tick()
	return s.dir.Err()
}

func (s *session) close() error {
	if err := s.dir.Close(); err != nil {
		return err
	}
	s.h.flushed = s.h.confirmed
	return nil
}

func (s *session) advance(to wire.Offset) error {
	s.h.start = max(s.h.start, to)
	return s.log.AdvanceStart(to)
}

// withSession opens the log, calls use, and closes the log.
func withSession(fsys disk.FS, h *history, use func(*session) error) error {
	s, err := openSession(fsys, "boot-1", h)
	if err != nil {
		return err
	}
	if err := use(s); err != nil {
		_ = s.dir.Close()
		return err
	}
	return s.close()
}

// steps calls the functions in order until one fails.
func steps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// script uses a log in two sessions, with several segments, epochs and checkpoints, a move of the log start, and a
// clean close.
func script(fsys disk.FS, h *history) error {
	err := withSession(fsys, h, func(s *session) error {
		return steps(
			s.appending(3, 1), s.sync, s.appending(5, 1), s.tick, s.appending(6, 2), s.sync, s.tick,
			s.appending(2, 3), func() error { return s.advance(11) }, s.sync,
			func() error { s.log.SetHighWatermark(s.log.FlushedOffset()); return s.tick() },
			s.appending(8, 3),
		)
	})
	if err == nil {
		err = withSession(fsys, h, func(s *session) error { return steps(s.appending(4, 5), s.sync, s.appending(5, 6)) })
	}
	return err
}

// check opens the log after a crash and compares it with the history. Then it appends a batch, since the log must still
// be usable.
func (h *history) check(t *testing.T, fsys disk.FS, boot string) {
	t.Helper()
	flushed := h.flushed
	s, err := openSession(fsys, boot, h)
	if err != nil {
		t.Fatalf("opening the log after a crash returned %v, want no error", err)
	}
	l := s.log
	start, end := l.StartOffset(), l.EndOffset()
	if h.emptying && start == h.emptied && end == start {
		h.batches, h.start, flushed = nil, start, start // the truncation was finished
	}
	if end < flushed || start > h.start || start < h.minStart {
		t.Fatalf("log has offsets %d to %d, want an end of at least %d and a start from %d to %d", start, end, flushed, h.minStart, h.start)
	}
	var want []byte
	var epochs []storage.EpochStart
	for _, e := range h.batches {
		if e.next > end {
			break
		}
		if n := len(epochs); n == 0 || epochs[n-1].LeaderEpoch != e.epoch {
			epochs = append(epochs, storage.EpochStart{LeaderEpoch: e.epoch, StartOffset: e.base})
		}
		if e.next > start {
			want = append(want, e.bytes...)
		}
	}
	if got := readBack(t, l); !bytes.Equal(got, want) {
		t.Fatalf("log from %d to %d = %d bytes, want the %d appended ones", start, end, len(got), len(want))
	}
	for len(epochs) > 1 && epochs[1].StartOffset <= start {
		epochs = epochs[1:]
	}
	if len(epochs) > 0 {
		epochs[0].StartOffset = max(epochs[0].StartOffset, start)
	}
	if got := l.Epochs(); !slices.Equal(got, epochs) {
		t.Fatalf("epochs = %v, want %v; the log has offsets %d to %d", got, epochs, start, end)
	}
	if hw := l.CheckpointedHighWatermark(); hw > end {
		t.Fatalf("high watermark = %d, want at most the end %d", hw, end)
	}
	h.checkProducers(t, l)
	if err := errors.Join(s.append(99), s.sync()); err != nil {
		t.Fatalf("append after recovery returned %v, want no error", err)
	}
	if err := s.dir.Close(); err != nil {
		t.Fatalf("Close after recovery returned %v, want no error", err)
	}
}

// checkProducers expects that snapshot and replay together cover every batch in the log.
func (h *history) checkProducers(t *testing.T, l *storage.Log) {
	t.Helper()
	next := l.StartOffset()
	load := func(batches []wire.ProducerBatch) {
		next = batches[0].LastOffset + 1
		if batches[0].Timestamp != h.digest(next) {
			t.Errorf("digest in the producer snapshot at %d = %d, want %d", next, batches[0].Timestamp, h.digest(next))
		}
	}
	replay := func(header record.Header, _ *record.Marker) {
		if slices.ContainsFunc(h.batches, func(e entry) bool { return next <= e.base && e.base < header.BaseOffset }) {
			t.Errorf("replay skipped the batches from %d to %d, want each batch", next, header.BaseOffset)
		}
		next = header.NextOffset()
	}
	if err := l.RecoverProducers(load, replay); err != nil || next != l.EndOffset() {
		t.Fatalf("producers were recovered up to %d, %v; want up to %d", next, err, l.EndOffset())
	}
}

func readBack(t *testing.T, l *storage.Log) (all []byte) {
	t.Helper()
	eachBatch(t, l, func(_ record.Header, b []byte) { all = append(all, b...) })
	return all
}

// eachBatch calls do for each batch of a log.
func eachBatch(t *testing.T, l *storage.Log, do func(h record.Header, batch []byte)) {
	t.Helper()
	for from := l.StartOffset(); from < l.EndOffset(); {
		r, err := l.Read(from, l.EndOffset(), 500, true)
		if err != nil || r.Length == 0 {
			t.Fatalf("read at %d returned %d bytes, %v; want records", from, r.Length, err)
		}
		got := make([]byte, r.Length)
		if err := r.ReadInto(got); err != nil {
			t.Fatal(err)
		}
		r.Release()
		for {
			h, b, rest, err := record.Next(got)
			if err != nil {
				break
			}
			do(h, b)
			got, from = rest, h.NextOffset()
		}
	}
}

func (h *history) clone() *history {
	c := *h
	c.batches = slices.Clone(h.batches)
	return &c
}

func TestPowerCutAtAnyStepKeepsFlushedRecords(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, script, 1) {
		for seed := range uint64(6) {
			left.powerCut(t, seed)
		}
	}
}

func TestPowerCutDuringRecoveryKeepsFlushedRecords(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, script, 3) {
		for seed := range uint64(5) {
			left.powerCutTwice(t, seed, 20, func(fsys disk.FS, h *history) {
				if s, err := openSession(fsys, "boot-2", h); err == nil {
					// Recovery has truncated the torn tail. The new batches take its place.
					_ = errors.Join(s.appendMany(3, 8), s.sync(), s.appendMany(3, 8))
					_ = s.dir.Close()
				}
			})
		}
	}
}

func TestKillAtAnyStepKeepsAppendedRecords(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, script, 1) {
		left.known.flushed = left.known.confirmed // the page cache survives a kill
		left.kill(t)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
