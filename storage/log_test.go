package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Helpers for the tests of this package: a directory on a real disk, its logs, and batches.

var testTopic = wire.TopicID{1, 2, 3}

const testBoot = "boot-1"

// testNow is the time of the tests' clock.
var testNow = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

func testDirConfig() DirConfig {
	cfg := DefaultDirConfig()
	cfg.ReserveBytes = 0
	cfg.CheckpointInterval = time.Hour // so keeper.tick runs only when a test calls it
	cfg.ScrubBytesPerSecond = 0
	cfg.BootID = testBoot
	cfg.Now = func() time.Time { return testNow }
	return cfg
}

func testLogConfig() LogConfig {
	cfg := DefaultLogConfig()
	cfg.SegmentBytes = 1000
	cfg.IndexIntervalBytes = 100
	cfg.Fsync = false
	return cfg
}

func openDir(t testing.TB, path string) *Dir {
	t.Helper()
	d, err := OpenDir(quickFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func testRef() LogRef { return LogRef{Topic: "orders", Partition: 3, ID: testTopic} }

func openLog(t testing.TB, d *Dir, cfg LogConfig) *Log {
	t.Helper()
	l, err := d.OpenLog(testRef(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// batch returns a batch of n records with different values.
func batch(n int, firstTimestamp int64, tag string) []byte {
	var b record.Builder
	b.Reset(record.None, 0, false)
	for i := range n {
		b.Append(firstTimestamp+int64(i), nil, fmt.Appendf(nil, "%s-%d", tag, i), nil)
	}
	return bytes.Clone(b.Finish(wire.NoProducer, -1, -1))
}

func appendBatch(t testing.TB, l *Log, b []byte, epoch wire.LeaderEpoch) wire.Offset {
	t.Helper()
	base, _, err := l.Append(b, epoch)
	if err != nil {
		t.Fatal(err)
	}
	return base
}

// fill appends count batches of two records each, and returns the batches as written. The timestamps of each batch are
// a second after those of the batch before it.
func fill(t testing.TB, l *Log, count int, epoch wire.LeaderEpoch) [][]byte {
	t.Helper()
	var all [][]byte
	for i := range count {
		b := batch(2, testNow.UnixMilli()+int64(1000*(int(l.EndOffset())/2)), fmt.Sprintf("e%d-%d", epoch, i))
		appendBatch(t, l, b, epoch)
		all = append(all, b)
	}
	return all
}

// syncLog waits until the whole log is flushed.
func syncLog(t testing.TB, l *Log) {
	t.Helper()
	done := make(chan Synced, 100)
	cfg := l.Config()
	before := cfg
	cfg.Synced = func(s Synced) { done <- s }
	l.SetConfig(cfg)
	l.requested = -1 // otherwise RequestSync does nothing if an earlier request covers the end of the log
	l.RequestSync()
	for s := range done {
		if s.Err != nil {
			t.Fatal(s.Err)
		}
		if s.UpTo == l.EndOffset() {
			break
		}
	}
	l.SetConfig(before)
}

// readAll reads the log as a consumer does, maxBytes at a time, and returns its bytes.
func readAll(t testing.TB, l *Log, maxBytes int) []byte {
	t.Helper()
	var all []byte
	for from := l.StartOffset(); from < l.EndOffset(); {
		got := readFrom(t, l, from, l.EndOffset(), maxBytes)
		if len(got) == 0 {
			t.Fatalf("read at %d returned no records, want some up to the end of the log at %d", from, l.EndOffset())
		}
		for rest := got; len(rest) > 0; {
			h, b, after, err := record.Next(rest)
			if errors.Is(err, record.ErrTruncated) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, b...)
			from, rest = h.NextOffset(), after
		}
	}
	return all
}

func readFrom(t testing.TB, l *Log, from, upTo wire.Offset, maxBytes int) []byte {
	t.Helper()
	r, err := l.Read(from, upTo, maxBytes, true)
	if err != nil {
		t.Fatalf("read at %d returned %v, want no error", from, err)
	}
	defer r.Release()
	got := make([]byte, r.Length)
	if r.Length > 0 {
		if err := r.ReadInto(got); err != nil {
			t.Fatal(err)
		}
	}
	return got
}

func expectLog(t testing.TB, l *Log, want [][]byte) {
	t.Helper()
	for _, maxBytes := range []int{1, 150, 1 << 20} {
		if got := readAll(t, l, maxBytes); !bytes.Equal(got, bytes.Join(want, nil)) {
			t.Fatalf("reading the log in pieces of %d bytes returned %d bytes, want exactly the appended batches", maxBytes, len(got))
		}
	}
}

func TestReadReturnsAppendedBatches(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	want := fill(t, l, 50, 7)
	if l.EndOffset() != 100 || len(l.segments) < 3 {
		t.Fatalf("end offset = %d in %d segments, want 100 in at least 3", l.EndOffset(), len(l.segments))
	}
	expectLog(t, l, want)
}

func TestReadCountsRecords(t *testing.T) {
	cfg := testLogConfig()
	cfg.SegmentBytes = 1 << 20
	l := openLog(t, openDir(t, memoryDir(t)), cfg)
	fill(t, l, 50, 7) // two records in each batch
	for _, c := range []struct {
		from, upTo  wire.Offset
		maxBytes    int
		least, most int
	}{
		{0, 100, 1 << 20, 100, 100},
		{0, 100, 1, 2, 2},
		{31, 100, 1 << 20, 69, 69}, // the first batch also has record 30, which the consumer skips
		{0, 60, 1 << 20, 60, 60},
		{0, 100, 2000, 30, 60}, // an estimate
	} {
		r, err := l.Read(c.from, c.upTo, c.maxBytes, true)
		if err != nil {
			t.Fatal(err)
		}
		r.Release()
		if r.Count < c.least || r.Count > c.most {
			t.Errorf("records from %d up to %d in at most %d bytes = %d, want %d to %d", c.from, c.upTo, c.maxBytes, r.Count, c.least, c.most)
		}
	}
}

// The limit of the read is exactly the position of a batch with an index entry. The read must count only the records
// before this batch, although the log continues.
func TestReadThatEndsAtAnIndexEntryCountsOnlyLentRecords(t *testing.T) {
	cfg := testLogConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes = 1<<20, 1500
	l := openLog(t, openDir(t, memoryDir(t)), cfg)
	fill(t, l, 50, 7) // two records in each batch
	entry, err := l.indexBelow(l.segments[0], 60)
	if err != nil || entry.position == 0 || entry.offset > 50 {
		t.Fatalf("last index entry up to offset 60 = %+v, %v; want a position above 0, and an offset of at most 50", entry, err)
	}
	r, err := l.Read(0, 60, int(entry.position), true)
	if err != nil {
		t.Fatal(err)
	}
	r.Release()
	// An index entry has the last offset of its batch of two records, so entry.offset-1 records precede the batch. r.Count
	// is an estimate, since the values have different sizes.
	if lent := int(entry.offset) - 1; r.Count < lent-3 || r.Count > lent+3 {
		t.Errorf("records in the %d bytes before the index entry = %d, want about %d", entry.position, r.Count, lent)
	}
}

// An incomplete batch is useless for a client. So a read omits the incomplete batch at its end, unless this part is small.
func TestReadOmitsLargeBatchThatExceedsLimit(t *testing.T) {
	cfg := testLogConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes = 1<<20, 100
	l := openLog(t, openDir(t, memoryDir(t)), cfg)
	sizes := make([]int, 3)
	for i := range sizes {
		b := batch(1, 0, strings.Repeat("v", 3000+i))
		sizes[i] = len(b)
		appendBatch(t, l, b, 7)
	}
	for _, c := range []struct{ maxBytes, length, omitted int }{
		{sizes[0] + sizes[1], sizes[0] + sizes[1], 0},
		{sizes[0] + sizes[1] - 1, sizes[0], sizes[1] - 1},
		{sizes[0] + 10, sizes[0] + 10, 0}, // a part of at most IndexIntervalBytes is too small to omit
		{sizes[0] - 1, sizes[0], 0},
		{1 << 20, sizes[0] + sizes[1] + sizes[2], 0},
	} {
		r, err := l.Read(0, l.EndOffset(), c.maxBytes, true)
		if err != nil {
			t.Fatal(err)
		}
		if r.Length != c.length || r.Omitted != c.omitted {
			t.Errorf("read of at most %d bytes = %d bytes and %d omitted, want %d and %d", c.maxBytes, r.Length, r.Omitted, c.length, c.omitted)
		}
		r.Release()
	}
}

func TestLogIsUnchangedAfterClose(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	want := fill(t, openLog(t, d, testLogConfig()), 50, 7)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, path)
	l := openLog(t, d, testLogConfig())
	if l.EndOffset() != 100 || l.FlushedOffset() != 100 || l.LastEpoch() != 7 {
		t.Fatalf("end offset, flushed offset and last epoch = %d, %d, %d; want 100, 100, 7", l.EndOffset(), l.FlushedOffset(), l.LastEpoch())
	}
	expectLog(t, l, want)
	want = append(want, fill(t, l, 20, 8)...)
	expectLog(t, l, want)
}

// crashed returns a copy of a temporary directory in the state that a killed process would leave. The copy is on the same
// volume, because recovery assumes a power cut if a directory is on another volume.
func crashed(t testing.TB, path string) string {
	t.Helper()
	to, err := os.MkdirTemp(filepath.Dir(path), "killed-") //nolint:usetesting // t.TempDir may be on another volume
	if err == nil {
		err = os.CopyFS(to, os.DirFS(path))
	}
	if err != nil {
		t.Fatal(err)
	}
	return to
}

func TestLogIsUnchangedAfterKill(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	want := fill(t, l, 30, 7)
	syncLog(t, l)
	d.keeper.tick()
	want = append(want, fill(t, l, 30, 9)...)

	l = openLog(t, openDir(t, crashed(t, path)), testLogConfig())
	if l.EndOffset() != 120 || l.LastEpoch() != 9 || l.EpochEnd(7).EndOffset != 60 {
		t.Fatalf("end offset after a kill = %d, want 120; epochs %v, want 7 up to 60, then 9", l.EndOffset(), l.Epochs())
	}
	expectLog(t, l, want)
}
