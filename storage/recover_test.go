package storage

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// killed is a log after a kill: eight batches of two records below the recovery point, and eight above it, in one
// segment or in several.
type killed struct {
	path    string
	batches [][]byte
}

func kill(t *testing.T, segmentBytes int64) killed {
	t.Helper()
	path := t.TempDir()
	d := openDir(t, path)
	cfg := testLogConfig()
	cfg.SegmentBytes = segmentBytes
	l := openLog(t, d, cfg)
	batches := fill(t, l, 8, 1)
	syncLog(t, l)
	d.keeper.tick()
	batches = append(batches, fill(t, l, 8, 2)...)
	return killed{crashed(t, path), batches}
}

// change rewrites the segment that holds the i-th batch. edit gets the content of the segment and the position of
// the batch, and returns the new content.
func (k killed) change(t *testing.T, i int, edit func(content []byte, at int) []byte) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(k.path, testRef().String(), "*"+logSuffix))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Backward(names) {
		if baseOf(name) > wire.Offset(2*i) {
			continue
		}
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.Index(content, k.batches[i])
		if err := os.WriteFile(name, edit(content, at), 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	t.Fatalf("segments that hold batch %d = 0, want 1", i)
	return ""
}

func flip(content []byte, at int) []byte {
	content[at+record.HeaderBytes+3] ^= 0x10
	return content
}

func (k killed) open(t *testing.T, boot string) (*Log, string, error) {
	t.Helper()
	var logged bytes.Buffer
	cfg := testDirConfig()
	cfg.BootID = boot
	d, err := OpenDir(disk.OSFS{}, k.path, cfg, slog.New(slog.NewTextHandler(&logged, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	l, err := d.OpenLog(testRef(), testLogConfig())
	return l, logged.String(), err
}

// The cases of cluster/decisions/0002-torn-tail-or-corruption.md.
func TestRecoveryTruncatesTornTailAndKeepsCorruptBytes(t *testing.T) {
	const durable, above, last = 3, 11, 15 // indexes of batches: below the recovery point, above it, and the last batch
	cut := func(n int) func([]byte, int) []byte {
		return func(content []byte, at int) []byte { return content[:at+n] }
	}
	zero := func(content []byte, at int) []byte {
		clear(content[at : at+100])
		return content
	}
	garbage := func(content []byte, _ int) []byte {
		return append(content, bytes.Repeat([]byte{2}, 300)...)
	}
	for name, test := range map[string]struct {
		batch int
		edit  func([]byte, int) []byte
		boot  string
		ends  wire.Offset // end of the recovered log; -1: corruption
	}{
		"an unfinished write":                                       {last, cut(40), testBoot, 30},
		"an unfinished write of a header":                           {last, cut(5), testBoot, 30},
		"an unfinished write, after a power cut":                    {last, cut(40), "boot-2", 30},
		"a bit flips in the last batch":                             {last, flip, testBoot, 30},
		"garbage at the end":                                        {last, garbage, testBoot, 32},
		"garbage at the end, after a power cut":                     {last, garbage, "boot-2", 32},
		"a page that a power cut lost":                              {above, zero, "boot-2", 22},
		"a lost page without a restart of the machine":              {above, zero, testBoot, -1},
		"a bit flips above the recovery point":                      {above, flip, testBoot, -1},
		"a bit flips above the recovery point, after a power cut":   {above, flip, "boot-2", 22},
		"a bit flips, on a machine without boot ids":                {above, flip, "", 22},
		"the file ends below the recovery point":                    {durable, cut(0), testBoot, 6},
		"the file ends below the recovery point, after a power cut": {durable, cut(0), "boot-2", 6},
	} {
		for _, segmentBytes := range []int64{1 << 20, 500} {
			if segmentBytes == 500 && (strings.Contains(name, "garbage") || test.batch == durable) {
				// With small segments, the batch below the recovery point is in a segment that recovery does not read.
				// Garbage is always at the end of the last segment, so one segment size is enough.
				continue
			}
			t.Run(name, func(t *testing.T) {
				k := kill(t, segmentBytes)
				file := k.change(t, test.batch, test.edit)
				before, _ := os.ReadFile(file)
				l, logged, err := k.open(t, test.boot)
				if test.ends < 0 {
					var corrupt *CorruptionError
					after, _ := os.ReadFile(file)
					if !errors.As(err, &corrupt) || corrupt.Path != file || !errors.Is(err, wire.CorruptMessage) || !bytes.Equal(before, after) {
						t.Fatalf("OpenLog returned %v, and left the file unchanged = %t; want a CorruptionError about %s, and true", err, bytes.Equal(before, after), file)
					}
					return
				}
				if err != nil || l.EndOffset() != test.ends {
					t.Fatalf("OpenLog = %v, %v; want a log that ends at %d", l, err, test.ends)
				}
				if l.LostDurable() != (test.batch == durable) {
					t.Fatalf("LostDurable = %t, want true only for records below the recovery point", l.LostDurable())
				}
				if l.LostDurable() {
					return
				}
				if !strings.Contains(logged, "level=INFO msg=\"torn") || strings.Contains(logged, "level=WARN") ||
					strings.Contains(logged, "CORRUPT_MESSAGE") || strings.Contains(logged, "UNSUPPORTED_FOR_MESSAGE_FORMAT") {
					t.Errorf("log messages about a torn tail = %s; want INFO without error codes", logged)
				}
				expectLog(t, l, k.batches[:test.ends/2])
			})
		}
	}
}

func TestCorruptBatchBelowRecoveryPointIsNotServed(t *testing.T) {
	k := kill(t, 1<<20)
	k.change(t, 3, flip)
	l, _, err := k.open(t, testBoot) // succeeds, because recovery reads nothing below the recovery point
	if err != nil {
		t.Fatal(err)
	}
	if got := readFrom(t, l, 0, 32, 1<<20); !bytes.Equal(got, bytes.Join(k.batches[:3], nil)) {
		t.Fatalf("read of the batches before the damaged one returned %d bytes, want the first 3 batches", len(got))
	}
	for range 2 {
		_, err := l.Read(6, 32, 1<<20, true)
		var corrupt *CorruptionError
		if !errors.As(err, &corrupt) || corrupt.Offset != 6 || corrupt.Position != int64(3*len(k.batches[0])) || !errors.Is(err, wire.CorruptMessage) {
			t.Fatalf("read of the damaged batch returned %v, want a CorruptionError at offset 6", err)
		}
	}
	if got := readFrom(t, l, 8, 32, 1<<20); !bytes.Equal(got, bytes.Join(k.batches[4:], nil)) {
		t.Fatalf("read of the batches after the damaged one returned %d bytes, want the last 12 batches", len(got))
	}
	if len(l.damage.positions) != 1 {
		t.Errorf("reported damaged positions = %d, want 1", len(l.damage.positions))
	}
}

// After the deletion of all records, the last epoch begins at the log start, which is also the recovery point. So the
// epoch file has no epoch below the recovery point. Recovery warns about the missing epoch only if the log has records
// below the recovery point.
func TestRecoveryAfterDeletionOfAllRecordsLogsNoWarning(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	fill(t, l, 8, 1)
	syncLog(t, l)
	if err := l.AdvanceStart(16); err != nil {
		t.Fatal(err)
	}
	d.keeper.tick()
	l, logged, err := killed{path: crashed(t, path)}.open(t, testBoot)
	if err != nil || l.StartOffset() != 16 || l.EndOffset() != 16 || l.LastEpoch() != 1 {
		t.Fatalf("OpenLog = %v, %v; want a log that starts and ends at 16 in epoch 1", l, err)
	}
	if strings.Contains(logged, "level=WARN") {
		t.Errorf("log messages = %s; want no warning", logged)
	}
}

func TestRecoveryCanBeRepeated(t *testing.T) {
	k := kill(t, 500)
	k.change(t, 15, func(content []byte, at int) []byte { return content[:at+70] })
	for i := range 3 {
		l, _, err := k.open(t, testBoot)
		if err != nil || l.EndOffset() != 30 {
			t.Fatalf("OpenLog in round %d returned %v, %v; want a log that ends at 30", i, l, err)
		}
		if l.EpochEnd(1).EndOffset != 16 || l.LastEpoch() != 2 {
			t.Fatalf("epochs = %v, want 1 up to 16, then 2", l.Epochs())
		}
		expectLog(t, l, k.batches[:15])
		if err := l.dir.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpenLogReportsMissingSegments(t *testing.T) {
	k := kill(t, 500)
	names, err := filepath.Glob(filepath.Join(k.path, testRef().String(), "*"+logSuffix))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if l, _, err := k.open(t, testBoot); err != nil || !l.LostDurable() {
		t.Fatalf("OpenLog without the segments returned %v, want a log that has lost durable records", err)
	}
}

func TestInvalidCheckpointLosesNoRecords(t *testing.T) {
	for _, name := range []string{recoveryPointFile, logStartFile, highWatermarkFile, bootFile, testRef().String() + "/" + epochFile} {
		for _, content := range []string{"", "0\n1\n", "1\n0\n", "0\n99999999999\nx", "0\n1\norders 3 -1\n"} {
			k := kill(t, 500)
			if err := os.WriteFile(filepath.Join(k.path, name), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
			l, _, err := k.open(t, testBoot)
			if err != nil || l.EndOffset() != 32 || l.EpochEnd(1).EndOffset != 16 || l.LastEpoch() != 2 {
				t.Fatalf("OpenLog with %q in %s = %v, %v; want all 32 records and both epochs", content, name, l, err)
			}
			expectLog(t, l, k.batches)
		}
	}
}

func TestRecoveryRemovesOnlyUnfinishedFiles(t *testing.T) {
	k := kill(t, 1<<20)
	partition := filepath.Join(k.path, testRef().String())
	unfinished := []string{"leader-epoch-checkpoint.tmp", "00000000000000000000.log.deleted", "00000000000000000000.log.cleaned"}
	others := []string{"notes.txt", "123.log", "0000000000000000000x.log"}
	for _, name := range append(slices.Clone(unfinished), others...) {
		if err := os.WriteFile(filepath.Join(partition, name), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := k.open(t, testBoot); err != nil {
		t.Fatal(err)
	}
	for _, name := range unfinished {
		if _, err := os.Stat(filepath.Join(partition, name)); !os.IsNotExist(err) {
			t.Errorf("unfinished file %s exists after OpenLog (%v), want it removed", name, err)
		}
	}
	for _, name := range others {
		if _, err := os.Stat(filepath.Join(partition, name)); err != nil {
			t.Errorf("Stat of %s, which does not belong to the log, returned %v; want the file kept", name, err)
		}
	}
}

func TestRecoverProducersLoadsNewestValidSnapshot(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	cfg := testLogConfig()
	var l *Log
	cfg.Producers = Freezing(func() []wire.ProducerBatch {
		return []wire.ProducerBatch{
			{Producer: 5, LastOffset: l.EndOffset() - 3, CurrentTxnStart: -1},
			{Producer: 5, LastOffset: l.EndOffset() - 1, CurrentTxnStart: -1},
		}
	})
	l = openLog(t, d, cfg)
	for i := range 30 {
		var b record.Builder
		b.Reset(record.None, 0, false)
		b.Append(testNow.UnixMilli(), nil, bytes.Repeat([]byte("x"), 30), nil)
		b.Append(testNow.UnixMilli(), nil, nil, nil)
		appendBatch(t, l, bytes.Clone(b.Finish(5, 0, wire.Sequence(2*i))), 1)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	expect := func(wantLoaded wire.Offset) {
		t.Helper()
		d := openDir(t, path)
		defer func() { _ = d.Close() }()
		l = openLog(t, d, cfg)
		loaded, next := wire.NoOffset, wire.Offset(0)
		err := l.RecoverProducers(func(batches []wire.ProducerBatch) {
			loaded = batches[len(batches)-1].LastOffset + 1
			next = loaded
		}, func(h record.Header, _ *record.Marker) {
			if h.BaseOffset != next || h.Producer != 5 {
				t.Errorf("replayed batch at %d of producer %d, want %d of producer 5", h.BaseOffset, h.Producer, next)
			}
			next = h.NextOffset()
		})
		if err != nil || loaded != wantLoaded || next != 60 {
			t.Fatalf("loaded the snapshot at %d and replayed up to %d, %v; want %d and 60", loaded, next, err, wantLoaded)
		}
		l.closed.Store(true) // so that closing the directory writes no new snapshot
	}
	expect(60)
	snapshots, err := filepath.Glob(filepath.Join(path, testRef().String(), "*"+snapshotSuffix))
	if err != nil || len(snapshots) < 3 {
		t.Fatalf("snapshots = %v, %v; want at least 3", snapshots, err)
	}
	flipLastBit(t, snapshots[len(snapshots)-1])
	expect(baseOf(snapshots[len(snapshots)-2]))
	for _, name := range snapshots[:len(snapshots)-1] {
		flipLastBit(t, name)
	}
	expect(wire.NoOffset)
}

// A follower may begin a new segment in the middle of the batches that it appends together. At this moment it does not
// know the state of the producers. If it wrote an empty snapshot, the sequence numbers and the open transactions of the
// producers would be lost after a restart.
func TestRollWritesNoSnapshotIfProducersAreUnknown(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	cfg := testLogConfig()
	cfg.Producers = Freezing(func() []wire.ProducerBatch { return nil })
	l := openLog(t, d, cfg)
	for i := range 30 {
		var b record.Builder
		b.Reset(record.None, 0, false)
		b.Append(testNow.UnixMilli(), nil, bytes.Repeat([]byte("x"), 30), nil)
		appendBatch(t, l, bytes.Clone(b.Finish(5, 0, wire.Sequence(i))), 1)
	}
	if len(l.segments) < 3 {
		t.Fatalf("segments of the log = %d, want at least 3", len(l.segments))
	}
	d.Tick()
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	snapshots, err := filepath.Glob(filepath.Join(path, testRef().String(), "*"+snapshotSuffix))
	if err != nil || len(snapshots) > 0 {
		t.Errorf("snapshots without known producers = %v, %v, want none", snapshots, err)
	}
}

func flipLastBit(t *testing.T, name string) {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)-1] ^= 1
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestRecoveryFindsLargestTimestampOfJustSealedSegment(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	at := testNow.UnixMilli()
	for i := range int64(3) {
		appendBatch(t, l, batch(2, at+i, "a"), 1)
	}
	if err := l.writeIndexes(l.active()); err != nil { // in a broker, a background goroutine does this after every 32 MiB of appends
		t.Fatal(err)
	}
	appendBatch(t, l, batch(2, at+100_000, "newest"), 1) // too close to the last index entry to get an entry of its own
	syncLog(t, l)
	d.keeper.tick()
	cfg := testLogConfig()
	cfg.SegmentBytes = 300
	l.SetConfig(cfg)
	appendBatch(t, l, batch(2, at+1, "b"), 1) // begins a new segment at the recovery point
	if l.active().base != 8 {
		t.Fatalf("base of the active segment = %d, want 8", l.active().base)
	}
	l = openLog(t, openDir(t, crashed(t, path)), testLogConfig())
	if largest, err := l.largestTimestamp(l.segments[0]); err != nil || largest.timestamp != at+100_001 {
		t.Fatalf("largest timestamp of the sealed segment = %d, %v; want %d", largest.timestamp, err, at+100_001)
	}
}

func TestOnlyLastBatchCanBeTornInSameBoot(t *testing.T) {
	for i := 8; i < 15; i++ {
		k := kill(t, 500) // some of the batches are the last ones of their segments
		k.change(t, i, flip)
		if l, _, err := k.open(t, testBoot); !errors.Is(err, wire.CorruptMessage) {
			t.Errorf("OpenLog with damage in batch %d of 16 = %v, %v; want %v", i, l, err, wire.CorruptMessage)
		}
	}
}

func TestDirectoryInUseIsClosedWithoutAskingForProducers(t *testing.T) {
	path, cfg := t.TempDir(), DefaultLogConfig()
	cfg.Producers = Freezing(func() []wire.ProducerBatch {
		t.Error("the state of the producers was read outside of the appender")
		return nil
	})
	d := openDir(t, path)
	if _, _, err := openLog(t, d, cfg).Append(record.EncodeMarker(wire.ProducerIdentity{}, record.Marker{}, 1), 0); err != nil {
		t.Fatal(err)
	}
	if err := d.CloseInUse(); err != nil {
		t.Fatal(err)
	}
	if end := openLog(t, openDir(t, path), DefaultLogConfig()).EndOffset(); end != 1 {
		t.Errorf("log end offset after the directory was opened again = %d, want 1", end)
	}
}
