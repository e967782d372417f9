package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestAppendSetsOffsetsOfAllBatches(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	fill(t, l, 2, 1)
	request := bytes.Join([][]byte{batch(3, 1, "a"), batch(1, 1, "b"), batch(2, 1, "c")}, nil)
	base, next, err := l.Append(request, 5)
	if err != nil || base != 4 || next != 10 {
		t.Fatalf("append of 3 batches returned offsets %d to %d, %v; want 4 to 10", base, next, err)
	}
	var got []record.Header
	for rest := readFrom(t, l, 4, 10, 1<<20); len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if err != nil {
			t.Fatal(err)
		}
		got, rest = append(got, h), after
	}
	for i, want := range []struct{ base, last wire.Offset }{{4, 6}, {7, 7}, {8, 9}} {
		if got[i].BaseOffset != want.base || got[i].LastOffset() != want.last || got[i].LeaderEpoch != 5 {
			t.Errorf("batch %d has offsets %d to %d in epoch %d, want %d to %d in epoch 5", i, got[i].BaseOffset, got[i].LastOffset(), got[i].LeaderEpoch, want.base, want.last)
		}
	}
}

func TestAppendRejectsInvalidBatches(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	fill(t, l, 1, 4)
	negative := batch(1, 1, "x")
	negative[record.LastOffsetDeltaAt] = 0x80
	for name, test := range map[string]struct {
		batches []byte
		epoch   wire.LeaderEpoch
		want    wire.ErrorCode
	}{
		"nothing":                             {nil, 4, wire.CorruptMessage},
		"half a batch":                        {batch(1, 1, "x")[:70], 4, wire.CorruptMessage},
		"a batch and a half":                  {append(batch(1, 1, "x"), batch(1, 1, "x")[:20]...), 4, wire.CorruptMessage},
		"a batch with a negative last offset": {negative, 4, wire.CorruptMessage},
		"an older epoch":                      {batch(1, 1, "x"), 3, wire.FencedLeaderEpoch},
		"more than a segment can hold":        {batch(200, 1, "x"), 4, wire.RecordListTooLarge},
	} {
		if _, _, err := l.Append(test.batches, test.epoch); !errors.Is(err, test.want) {
			t.Errorf("append of %s returned %v, want %v", name, err, test.want)
		}
	}
	if l.EndOffset() != 2 {
		t.Fatalf("end offset after rejected appends = %d, want 2", l.EndOffset())
	}
}

func TestSegmentRollsBySizeAgeAndOffset(t *testing.T) {
	cfg := testLogConfig()
	cfg.SegmentAge = time.Minute
	l := openLog(t, openDir(t, memoryDir(t)), cfg)
	at := testNow.UnixMilli()
	appendBatch(t, l, batch(1, at, "a"), 1)
	appendBatch(t, l, batch(1, at+60_000, "b"), 1)
	if n := len(l.segments); n != 1 {
		t.Fatalf("segments after a minute = %d, want 1", n)
	}
	appendBatch(t, l, batch(1, at+60_001, "c"), 1)
	if n := len(l.segments); n != 2 || l.active().base != 2 {
		t.Fatalf("segments after more than a minute = %d, base offset of the last = %d; want 2 segments and base offset 2", n, l.active().base)
	}
	far := batch(1, at+60_001, "d") // gets a last offset 2^31-1 above its base offset, although it has one record; compaction can leave such gaps
	far[record.LastOffsetDeltaAt], far[record.LastOffsetDeltaAt+1] = 0x7f, 0xff
	far[record.LastOffsetDeltaAt+2], far[record.LastOffsetDeltaAt+3] = 0xff, 0xff
	appendBatch(t, l, far, 1)
	if n := len(l.segments); n != 3 || l.active().base != 3 {
		t.Fatalf("segments after a batch whose last offset is too far from the base for an index = %d, want 3", n)
	}
	for len(l.segments) == 3 {
		appendBatch(t, l, batch(2, at+60_001, "e"), 1)
	}
	for _, s := range l.segments {
		if s.size > cfg.SegmentBytes {
			t.Errorf("segment %d has %d bytes, want at most %d", s.base, s.size, cfg.SegmentBytes)
		}
	}
}

func TestReopenedSegmentRollsByAgeOfFirstBatch(t *testing.T) {
	path := memoryDir(t)
	cfg := testLogConfig()
	cfg.SegmentAge = time.Minute
	d := openDir(t, path)
	at := testNow.UnixMilli()
	l := openLog(t, d, cfg)
	appendBatch(t, l, batch(1, at, "a"), 1)
	appendBatch(t, l, batch(1, at+50_000, "a"), 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, openDir(t, path), cfg)
	appendBatch(t, l, batch(1, at+60_001, "b"), 1)
	if len(l.segments) != 2 {
		t.Fatalf("segments after a record that is more than a minute newer than the first record = %d, want 2", len(l.segments))
	}
}

// To find the age of a segment, an append reads the segment's first batch. If this batch is damaged, the append must still
// succeed, and the log directory must stay online.
func TestAppendSucceedsAlthoughFirstBatchOfSegmentIsDamaged(t *testing.T) {
	path, cfg := t.TempDir(), testLogConfig()
	cfg.SegmentBytes = 100_000
	d := openDir(t, path)
	fill(t, openLog(t, d, cfg), 20, 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	damageFiles(t, filepath.Join(path, testRef().String()), logSuffix, func(content []byte) []byte {
		content[record.MagicAt] ^= 1
		return content
	})
	d = openDir(t, path)
	l := openLog(t, d, cfg)
	if _, _, err := l.Append(batch(1, testNow.UnixMilli(), "next"), 1); err != nil || d.Err() != nil {
		t.Errorf("append returned %v, and the state of the directory is %v; want no error", err, d.Err())
	}
	if !l.Damaged() {
		t.Error("Damaged() after the append = false, want true")
	}
}

func TestReadStopsAtLimits(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	size := len(fill(t, l, 1, 1)[0])
	fill(t, l, 7, 1) // one segment, offsets 0 to 15
	for name, test := range map[string]struct {
		from, upTo wire.Offset
		maxBytes   int
		atLeastOne bool
		want       int // bytes
	}{
		"up to the high watermark":                                {0, 6, 1 << 20, false, 3 * size},
		"from the middle of a batch":                              {3, 6, 1 << 20, false, 2 * size},
		"up to a high watermark inside a batch":                   {0, 5, 1 << 20, false, 2 * size},
		"at the high watermark":                                   {6, 6, 1 << 20, true, 0},
		"at the end":                                              {16, 16, 1 << 20, true, 0},
		"above the high watermark":                                {8, 6, 1 << 20, true, 0},
		"up to a high watermark beyond the end":                   {12, 99, 1 << 20, true, 2 * size},
		"with maxBytes inside the second batch":                   {0, 16, size + 10, false, size + 10},
		"with maxBytes below the size of a batch":                 {0, 16, 10, false, 0},
		"with maxBytes below the size of a batch, and atLeastOne": {0, 16, 10, true, size},
		"of an empty range, with atLeastOne":                      {5, 5, 10, true, 0},
		"of only a part of a batch, with atLeastOne":              {4, 5, 10, true, 0},
		"with maxBytes 0":                                         {0, 16, 0, false, 0},
	} {
		r, err := l.Read(test.from, test.upTo, test.maxBytes, test.atLeastOne)
		if err != nil || r.Length != test.want {
			t.Errorf("read %s: %d bytes, %v; want %d bytes", name, r.Length, err, test.want)
		}
		r.Release()
	}
	for _, from := range []wire.Offset{-1, 17} {
		if _, err := l.Read(from, 16, 100, true); !errors.Is(err, wire.OffsetOutOfRange) {
			t.Errorf("read at %d returned %v, want %v", from, err, wire.OffsetOutOfRange)
		}
	}
}

func TestReadDuringAppendsReturnsWholeBatches(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	const last = 600
	readers := make(chan error, 4)
	for range cap(readers) {
		go func() {
			for from := wire.Offset(0); from < last; {
				r, err := l.Read(from, l.EndOffset(), 400, true)
				if err != nil {
					readers <- err
					return
				}
				got := make([]byte, r.Length)
				if r.Length > 0 {
					err = r.ReadInto(got)
				}
				r.Release()
				for len(got) > 0 && err == nil {
					h, b, rest, nextErr := record.Next(got)
					if nextErr != nil {
						break
					}
					if h.BaseOffset != from || !record.VerifyCRC(b) {
						err = fmt.Errorf("read at %d returned the batch at %d (checksum valid: %t), want the batch at %[1]d with a valid checksum",
							from, h.BaseOffset, record.VerifyCRC(b))
					}
					from, got = h.NextOffset(), rest
				}
				if err != nil {
					readers <- err
					return
				}
			}
			readers <- nil
		}()
	}
	fill(t, l, last/2, 1)
	for range cap(readers) {
		if err := <-readers; err != nil {
			t.Error(err)
		}
	}
}

func TestLentRecordsStayReadableAfterDeleteLog(t *testing.T) {
	d := openDir(t, memoryDir(t))
	l := openLog(t, d, testLogConfig())
	want := fill(t, l, 50, 1)
	r, err := l.Read(0, 100, 1, true)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.DeleteLog(l); err != nil {
		t.Fatal(err)
	}
	d.keeper.tick()
	got := make([]byte, r.Length)
	if err := r.ReadInto(got); err != nil || !bytes.Equal(got, want[0]) {
		t.Fatalf("ReadInto after DeleteLog, for records that Read returned earlier: %v; want the batch as it was appended", err)
	}
	r.Release()
	if _, err := l.Read(0, 100, 1, true); !errors.Is(err, wire.KafkaStorageError) {
		t.Fatalf("read of a deleted log returned %v, want %v", err, wire.KafkaStorageError)
	}
}

// A log gets a new generation when it is opened and when it is truncated. The report of a sync (the type Synced) contains
// the generation. So its receiver can tell whether the report is outdated.
func TestSyncReportsLogGenerationAndEndOfSyncedRecords(t *testing.T) {
	d := openDir(t, memoryDir(t))
	cfg := testLogConfig()
	cfg.Fsync = true
	synced := make(chan Synced, 100)
	cfg.Synced = func(s Synced) { synced <- s }
	l := openLog(t, d, cfg)
	fill(t, l, 20, 1)
	l.RequestSync() // does nothing, since Append has requested this sync
	for got := range synced {
		if got.Err != nil || got.Generation != l.Generation() {
			t.Fatalf("Synced = %+v, want generation %d without error", got, l.Generation())
		}
		if got.UpTo == 40 {
			break
		}
	}
	if l.FlushedOffset() != 40 {
		t.Fatalf("flushed offset = %d, want 40", l.FlushedOffset())
	}
	before := l.Generation()
	if l = openLog(t, d, cfg); l.Generation() <= before || l.EndOffset() != 40 {
		t.Fatalf("log after it was opened again: generation %d, end %d; want more than %d, and 40", l.Generation(), l.EndOffset(), before)
	}
}

func TestManyLogsAreSyncedTogether(t *testing.T) {
	d := openDir(t, memoryDir(t))
	synced := make(chan Synced, 1000)
	var logs []*Log
	for i := range int32(3 * syncFilesMax) {
		cfg := testLogConfig()
		cfg.Synced = func(s Synced) { synced <- s }
		l, err := d.OpenLog(LogRef{"many", i, testTopic}, cfg)
		if err != nil {
			t.Fatal(err)
		}
		appendBatch(t, l, batch(2, 1, "x"), 1)
		logs = append(logs, l)
	}
	for _, l := range logs {
		l.RequestSync()
	}
	for range logs {
		if s := <-synced; s.Err != nil || s.UpTo != 2 {
			t.Fatalf("Synced = %+v, want UpTo 2 without error", s)
		}
	}
}

func TestEpochEndIsStartOfNextEpoch(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	if end := l.EpochEnd(3); end.LeaderEpoch != wire.NoEpoch || end.EndOffset != wire.NoOffset {
		t.Errorf("epoch end in an empty log = %+v, want none", end)
	}
	fill(t, l, 3, 2)
	fill(t, l, 4, 5)
	for asked, want := range map[wire.LeaderEpoch]wire.EpochEnd{
		1: {LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset},
		2: {LeaderEpoch: 2, EndOffset: 6},
		4: {LeaderEpoch: 2, EndOffset: 6},
		5: {LeaderEpoch: 5, EndOffset: 14},
		9: {LeaderEpoch: 5, EndOffset: 14},
	} {
		if got := l.EpochEnd(asked); got != want {
			t.Errorf("end of epoch %d = %+v, want %+v", asked, got, want)
		}
	}
}

func TestOpenFilesStayWithinLimitDuringAppendsToManyLogs(t *testing.T) {
	cfg := testDirConfig()
	cfg.MaxOpenFiles = 5
	volume := &countingVolume{}
	d, err := OpenDir(volumeOnly{disk.OSFS{}, volume}, t.TempDir(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	logs := make([]*Log, 40)
	for round := range 3 {
		for i := range logs {
			if round == 0 {
				if logs[i], err = d.OpenLog(LogRef{"many", int32(i), testTopic}, testLogConfig()); err != nil {
					t.Fatal(err)
				}
			}
			fill(t, logs[i], 1, 1)
			if open := len(d.files.ring); open > cfg.MaxOpenFiles {
				t.Fatalf("open files = %d, want at most %d", open, cfg.MaxOpenFiles)
			}
		}
	}
	before := volume.syncs.Load()
	syncLog(t, logs[39])
	if logs[39].FlushedOffset() != 6 || volume.syncs.Load() == before {
		t.Fatalf("flushed offset = %d after %d syncs of the volume, want 6 after at least 1", logs[39].FlushedOffset(), volume.syncs.Load()-before)
	}
	for _, l := range logs {
		syncLog(t, l)
		if got := readAll(t, l, 100); len(got) == 0 || l.FlushedOffset() != 6 {
			t.Fatalf("log has %d bytes and flushed offset %d, want some bytes and 6", len(got), l.FlushedOffset())
		}
	}
}

// The volume of this test cannot be synced as a whole. So a file with unsynced writes stays open until it is synced.
func TestUnsyncedFilesAreSyncedImmediatelyIfTooManyAreOpen(t *testing.T) {
	cfg := testDirConfig()
	cfg.MaxOpenFiles, cfg.CheckpointInterval = 5, time.Hour
	d, err := OpenDir(struct{ disk.FS }{disk.OSFS{}}, t.TempDir(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	logCfg := testLogConfig()
	logCfg.Fsync = false
	synced := make(chan Synced, 100)
	logCfg.Synced = func(s Synced) { synced <- s }
	for i := range int32(10) {
		l, err := d.OpenLog(LogRef{"many", i, testTopic}, logCfg)
		if err != nil {
			t.Fatal(err)
		}
		appendBatch(t, l, batch(1, 1, "x"), 1)
	}
	for range 5 {
		if got := <-synced; got.Err != nil || got.UpTo != 1 {
			t.Fatalf("Synced = %+v, want UpTo 1 without error", got)
		}
	}
}

// volumeOnly is a disk that counts the syncs of its volume.
type volumeOnly struct {
	disk.OSFS
	volume *countingVolume
}

func (v volumeOnly) OpenVolume(string) (disk.Volume, error) { return v.volume, nil }

type countingVolume struct{ syncs atomic.Int64 }

func (v *countingVolume) Sync() error  { v.syncs.Add(1); return nil }
func (v *countingVolume) Close() error { return nil }

func TestAppendWithoutFreeDescriptorsFailsTemporarily(t *testing.T) {
	fsys := &noDescriptorsFS{}
	d, err := OpenDir(fsys, t.TempDir(), testDirConfig(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	l := openLog(t, d, testLogConfig())
	fsys.exhausted.Store(true)
	if _, _, err := l.Append(batch(1, 1, "x"), 1); !errors.Is(err, wire.KafkaStorageError) || d.Err() != nil {
		t.Fatalf("append without free descriptors returned %v, want %v; error of the directory: %v", err, wire.KafkaStorageError, d.Err())
	}
	fsys.exhausted.Store(false)
	expectLog(t, l, fill(t, l, 3, 1))
}

type noDescriptorsFS struct {
	disk.OSFS
	exhausted atomic.Bool
}

func (c *noDescriptorsFS) OpenFile(name string, flag int, perm os.FileMode) (disk.File, error) {
	if c.exhausted.Load() {
		return nil, &os.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	return c.OSFS.OpenFile(name, flag, perm)
}
