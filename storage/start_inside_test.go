package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// fours returns consecutive batches of four records each, from the given offset on.
func fours(base wire.Offset, count int, epoch wire.LeaderEpoch) (all [][]byte) {
	for range count {
		all = append(all, at(batch(4, testNow.UnixMilli()+int64(base)*1000, "four"), base, epoch))
		base += 4
	}
	return all
}

// expectSameLog expects that two logs give the same answers to clients.
func expectSameLog(t *testing.T, got, want *Log) {
	t.Helper()
	if got.StartOffset() != want.StartOffset() || got.EndOffset() != want.EndOffset() || !slices.Equal(got.Epochs(), want.Epochs()) {
		t.Fatalf("log has offsets %d to %d and epochs %v, want %d to %d and %v",
			got.StartOffset(), got.EndOffset(), got.Epochs(), want.StartOffset(), want.EndOffset(), want.Epochs())
	}
	start, end := want.StartOffset(), want.EndOffset()
	if !bytes.Equal(readAll(t, got, 150), readAll(t, want, 150)) {
		t.Fatal("batches of the two logs differ, want equal ones")
	}
	if _, err := got.Read(start-1, end, 100, true); !errors.Is(err, wire.OffsetOutOfRange) {
		t.Errorf("read below the start returned %v, want %v", err, wire.OffsetOutOfRange)
	}
	type answer struct {
		offset    wire.Offset
		timestamp int64
		epoch     wire.LeaderEpoch
		err       error
	}
	ask := func(l *Log, timestamp int64, upTo wire.Offset) (a answer) {
		a.offset, a.timestamp, a.epoch, a.err = l.OffsetForTimestamp(timestamp, upTo)
		return a
	}
	largest := func(l *Log, upTo wire.Offset) (a answer) {
		a.offset, a.timestamp, a.epoch, a.err = l.MaxTimestampOffset(upTo)
		return a
	}
	for offset := start - 4; offset <= end; offset++ {
		timestamp := testNow.UnixMilli() + int64(offset)*1000
		if got, want := ask(got, timestamp, end), ask(want, timestamp, end); got != want {
			t.Errorf("lookup of the timestamp of offset %d = %+v, want %+v", offset, got, want)
		}
		if got, want := largest(got, offset), largest(want, offset); got != want {
			t.Errorf("record with the largest timestamp below offset %d = %+v, want %+v", offset, got, want)
		}
	}
}

// One log is empty and starts at offset 102 when it gets the batch with the offsets 100 to 103. The other log gets this
// batch first, and then its start is moved to 102. Both logs must give the same answers to clients.
func TestLogStartingInsideBatchEqualsLogWithMovedStart(t *testing.T) {
	batches := fours(100, 30, 3)
	moved := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	truncateLog(t, moved, 100, true)
	path := memoryDir(t)
	d := openDir(t, path)
	begun := openLog(t, d, testLogConfig())
	fill(t, begun, 30, 1)
	truncateLog(t, begun, 102, true)
	for i, l := range []*Log{moved, begun} {
		if next, err := l.AppendReplicated(bytes.Join(batches[:3], nil)); err != nil || next != 112 {
			t.Fatalf("AppendReplicated to log %d = %d, %v; want 112", i, next, err)
		}
	}
	if err := moved.AdvanceStart(102); err != nil {
		t.Fatal(err)
	}
	expectSameLog(t, begun, moved)
	killed := openLog(t, openDir(t, crashed(t, path)), testLogConfig())
	expectSameLog(t, killed, moved)
	for _, l := range []*Log{moved, begun, killed} {
		if _, err := l.AppendReplicated(bytes.Join(batches[3:], nil)); err != nil {
			t.Fatal(err)
		}
		syncLog(t, l)
	}
	expectSameLog(t, begun, moved)
	expectSameLog(t, killed, moved)
	if begun.segments[0].base != 100 || begun.Size() != moved.Size() || begun.FlushedOffset() != 220 {
		t.Fatalf("first segment, size and flushed offset = %d, %d, %d; want 100, %d, 220", begun.segments[0].base, begun.Size(), begun.FlushedOffset(), moved.Size())
	}
	d.keeper.tick()
	if damage, err := Verify(disk.OSFS{}, path); err != nil || len(damage) != 0 {
		t.Fatalf("Verify found %v, %v; want no damage", damage, err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	begun = openLog(t, openDir(t, path), testLogConfig())
	expectSameLog(t, begun, moved)
	cfg := testLogConfig()
	cfg.RetentionBytes, cfg.RetentionAge = -1, time.Minute
	for _, l := range []*Log{moved, begun} {
		l.SetConfig(cfg)
		if _, removed, err := l.ApplyRetention(testNow.Add(200*time.Second), 220); err != nil || removed == 0 {
			t.Fatalf("retention removed %d segments, %v; want at least 1", removed, err)
		}
	}
	expectSameLog(t, begun, moved)
}

func TestOnlyFirstBatchOfEmptyLogCanBeginBelowLogEnd(t *testing.T) {
	d := openDir(t, memoryDir(t))
	l := openLog(t, d, testLogConfig())
	truncateLog(t, l, 102, true)
	flipped := fours(100, 1, 1)[0]
	flipped[len(flipped)-1] ^= 1
	for name, test := range map[string]struct {
		batches []byte
		want    wire.ErrorCode
	}{
		"a batch with all records below the log end":      {fours(98, 1, 1)[0], wire.OffsetOutOfRange},
		"a batch with a wrong checksum":                   {flipped, wire.CorruptMessage},
		"two batches that both contain the log end":       {append(fours(100, 1, 1)[0], fours(101, 1, 1)[0]...), wire.OffsetOutOfRange},
		"a batch without epoch":                           {fours(100, 1, wire.NoEpoch)[0], wire.FencedLeaderEpoch},
		"a batch at the log end and one that overlaps it": {append(fours(102, 1, 1)[0], fours(104, 1, 1)[0]...), wire.OffsetOutOfRange},
	} {
		if _, err := l.AppendReplicated(test.batches); !errors.Is(err, test.want) || l.EndOffset() != 102 {
			t.Errorf("append of %s returned %v, end offset %d; want %v, 102", name, err, l.EndOffset(), test.want)
		}
	}
	if _, err := l.AppendReplicated(fours(102, 1, 1)[0]); err != nil {
		t.Fatal(err)
	}
	if err := l.AdvanceStart(106); err != nil { // the log is empty again, but its segment is not
		t.Fatal(err)
	}
	if _, err := l.AppendReplicated(fours(104, 1, 1)[0]); !errors.Is(err, wire.OffsetOutOfRange) {
		t.Errorf("append below the end of a log that has had records returned %v, want %v", err, wire.OffsetOutOfRange)
	}
	if d.Err() != nil {
		t.Errorf("error of the directory after refused appends = %v, want none", d.Err())
	}
}

func TestFirstBatchIsRefusedUntilOldSegmentsAreRemoved(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	cfg := testLogConfig()
	cfg.RetentionAge = time.Minute
	l := openLog(t, d, cfg)
	for _, b := range fours(0, 20, 1) {
		if _, err := l.AppendReplicated(b); err != nil {
			t.Fatal(err)
		}
	}
	base := l.active().base
	if _, err := l.AppendReplicated(at(batch(2, testNow.UnixMilli(), "two"), 80, 1)); err != nil {
		t.Fatal(err)
	}
	syncLog(t, l)
	if start, _, err := l.ApplyRetention(testNow.Add(time.Hour), 82); err != nil || start != 82 {
		t.Fatalf("start after retention = %d, %v; want 82", start, err)
	}
	// The next batch begins at the base offset of an old segment, so its file needs the name of that segment's file.
	whole := at(batch(int(86-base), testNow.UnixMilli(), "whole"), base, 2)
	if _, err := l.AppendReplicated(whole); !errors.Is(err, wire.KafkaStorageError) || d.Err() != nil {
		t.Fatalf("append before the old segment was removed returned %v, want %v; error of the directory: %v", err, wire.KafkaStorageError, d.Err())
	}
	d.keeper.tick()
	if next, err := l.AppendReplicated(whole); err != nil || next != 86 {
		t.Fatalf("AppendReplicated = %d, %v; want 86", next, err)
	}
	if want := []EpochStart{{2, 82}}; !slices.Equal(l.Epochs(), want) {
		t.Errorf("epochs = %v, want %v", l.Epochs(), want)
	}
	d.keeper.tick()
	if names, _ := filepath.Glob(filepath.Join(l.path, "*.log")); len(names) != 1 || filepath.Base(names[0]) != offsetFile(base, logSuffix) {
		t.Errorf("segments = %v, want only the one that begins at offset %d", names, base)
	}
	expectLog(t, l, [][]byte{whole})
}

// If the log start is inside the first batch, the log writes this batch to the segment file, and then renames the file
// to the base offset of the batch. After a kill between these two steps, the batch begins below the offset in the file's name.
// So recovery must truncate the file to zero bytes, even if the file has the whole batch. In this test, the values of the records
// are batches too, and recovery must not mistake them for later batches of the log.
func TestFirstBatchIsTruncatedIfFileWasNotRenamed(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	truncateLog(t, openLog(t, d, testLogConfig()), 102, true)
	d.keeper.tick()
	var b record.Builder
	b.Reset(record.None, 0, false)
	for range 4 {
		b.Append(testNow.UnixMilli(), nil, fours(200, 1, 5)[0], nil)
	}
	killed := crashed(t, path)
	name := filepath.Join(killed, testRef().String(), offsetFile(102, logSuffix))
	content := at(bytes.Clone(b.Finish(wire.NoProducer, -1, -1)), 100, 1)
	for _, n := range []int{len(content), len(content) - 1, record.HeaderBytes, 10} {
		if err := os.WriteFile(name, content[:n], 0o600); err != nil {
			t.Fatal(err)
		}
		d := openDir(t, killed)
		l := openLog(t, d, testLogConfig())
		if l.StartOffset() != 102 || l.EndOffset() != 102 || l.Size() != 0 || l.LostDurable() {
			t.Fatalf("log with %d bytes of the batch: offsets %d to %d, %d bytes; want an empty log at 102", n, l.StartOffset(), l.EndOffset(), l.Size())
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLogStartInsideBatchSurvivesKill(t *testing.T) {
	path := memoryDir(t)
	truncateLog(t, openLog(t, openDir(t, path), testLogConfig()), 102, true)
	path = crashed(t, path)
	l := openLog(t, openDir(t, path), testLogConfig())
	want := fours(100, 2, 1)
	if _, err := l.AppendReplicated(bytes.Join(want, nil)); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, openDir(t, crashed(t, path)), testLogConfig())
	if l.StartOffset() != 102 || l.EndOffset() != 108 {
		t.Fatalf("log after a kill has offsets %d to %d, want 102 to 108", l.StartOffset(), l.EndOffset())
	}
	expectLog(t, l, want)
}
