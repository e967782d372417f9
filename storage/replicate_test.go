package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// at sets the offset and the epoch of a batch, as a leader does.
func at(b []byte, base wire.Offset, epoch wire.LeaderEpoch) []byte {
	record.SetBaseOffset(b, base)
	record.SetLeaderEpoch(b, epoch)
	return b
}

func TestFollowerLogEqualsLeaderLog(t *testing.T) {
	leader := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	d := openDir(t, memoryDir(t))
	follower := openLog(t, d, testLogConfig())
	want := append(fill(t, leader, 30, 3), fill(t, leader, 30, 5)...)
	for from := wire.Offset(0); from < leader.EndOffset(); {
		b, next, epoch, err := leader.ReadBuffer(from, leader.EndOffset(), 450)
		if err != nil || next <= from || epoch != leader.EpochEnd(leader.LastEpoch()).LeaderEpoch && epoch != 3 {
			t.Fatalf("ReadBuffer at %d: next %d, epoch %d, %v; want a later next offset, and epoch 3 or 5", from, next, epoch, err)
		}
		if got, err := follower.AppendReplicated(b.Bytes); err != nil || got != next {
			t.Fatalf("AppendReplicated = %d, %v; want %d", got, err, next)
		}
		b.Release()
		from = next
	}
	expectLog(t, follower, want)
	if !slices.Equal(follower.Epochs(), leader.Epochs()) || len(follower.Epochs()) != 2 {
		t.Fatalf("epochs of the follower = %v, want %v", follower.Epochs(), leader.Epochs())
	}
	for i, s := range follower.segments {
		if s.size > follower.Config().SegmentBytes {
			t.Errorf("segment %d has %d bytes, want at most %d", i, s.size, follower.Config().SegmentBytes)
		}
	}
}

func TestAppendReplicatedRejectsInvalidBatches(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	want := fill(t, l, 5, 4)
	good := at(batch(2, 1, "good"), 10, 4)
	flipped := at(batch(2, 1, "flipped"), 12, 4)
	flipped[len(flipped)-1] ^= 1
	inconsistent := at(batch(1, 1, "x"), 12, 4)
	inconsistent[record.LastOffsetDeltaAt] = 0x80
	for name, test := range map[string]struct {
		second []byte
		want   wire.ErrorCode
	}{
		"half a batch":           {at(batch(2, 1, "x"), 12, 4)[:70], wire.CorruptMessage},
		"a wrong checksum":       {flipped, wire.CorruptMessage},
		"a negative last offset": {inconsistent, wire.CorruptMessage},
		"an overlap":             {at(batch(2, 1, "x"), 11, 4), wire.OffsetOutOfRange},
		"an older epoch":         {at(batch(2, 1, "x"), 12, 3), wire.FencedLeaderEpoch},
		"no epoch":               {at(batch(2, 1, "x"), 12, wire.NoEpoch), wire.FencedLeaderEpoch},
		"a gap that is huge":     {at(batch(2, 1, "x"), 12+math.MaxInt32, 4), wire.OffsetOutOfRange},
	} {
		if _, err := l.AppendReplicated(append(bytes.Clone(good), test.second...)); !errors.Is(err, test.want) {
			t.Errorf("append of %s returned %v, want %v", name, err, test.want)
		}
	}
	if _, err := l.AppendReplicated(nil); !errors.Is(err, wire.CorruptMessage) {
		t.Errorf("append of no bytes returned %v, want %v", err, wire.CorruptMessage)
	}
	if l.EndOffset() != 10 {
		t.Fatalf("end offset after rejected appends = %d, want 10", l.EndOffset())
	}
	gap := at(batch(2, 1, "x"), 20, 6)
	if next, err := l.AppendReplicated(append(bytes.Clone(good), gap...)); err != nil || next != 22 {
		t.Fatalf("append with a gap = %d, %v; want 22", next, err)
	}
	if end := l.EpochEnd(4); end.EndOffset != 20 || l.LastEpoch() != 6 {
		t.Fatalf("epoch 4 ends at %d and the last epoch is %d, want 20 and 6", end.EndOffset, l.LastEpoch())
	}
	expectLog(t, l, append(want, good, gap))
}

func TestAppendReplicatedRollsBySizeAndAge(t *testing.T) {
	cfg := testLogConfig()
	cfg.SegmentBytes, cfg.SegmentAge = 400, time.Hour
	path := memoryDir(t)
	l := openLog(t, openDir(t, path), cfg)
	start := testNow.UnixMilli()
	large := batch(60, start, "large")
	if len(large) <= 400 {
		t.Fatalf("size of the large batch = %d, want more than a segment of 400", len(large))
	}
	hour := time.Hour.Milliseconds()
	var all [][]byte
	base := wire.Offset(0)
	for _, b := range [][]byte{
		batch(2, start, "a"), batch(2, start+1, "b"), // both fit into the first segment
		large,                                               // gets a segment of its own, since a batch is never split
		batch(2, start+2, "c"), batch(2, start+3+hour, "d"), // an hour later
	} {
		h, err := record.ParseHeader(b)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, at(b, base, 1))
		base += wire.Offset(h.LastOffsetDelta) + 1
	}
	if next, err := l.AppendReplicated(bytes.Join(all, nil)); err != nil || next != base {
		t.Fatalf("AppendReplicated = %d, %v; want %d", next, err, base)
	}
	var bases []wire.Offset
	for _, s := range l.segments {
		bases = append(bases, s.base)
	}
	if want := []wire.Offset{0, 4, 64, 66}; !slices.Equal(bases, want) {
		t.Fatalf("base offsets of the segments = %d, want %d", bases, want)
	}
	expectLog(t, l, all)
	expectLog(t, openLog(t, openDir(t, crashed(t, path)), cfg), all)
}

func TestReadBufferReturnsWholeBatches(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	all := fill(t, l, 20, 1)
	if err := l.AdvanceStart(4); err != nil {
		t.Fatal(err)
	}
	size := len(all[0])
	for _, test := range []struct {
		from, upTo wire.Offset
		maxBytes   int
		next       wire.Offset
	}{
		{4, 40, 1, 6},
		{5, 40, 1, 6}, // from the batch that holds offset 5
		{4, 40, 3*size + 5, 10},
		{4, 9, 1 << 20, 8}, // without the batch that reaches beyond 9
		{4, 40, 1 << 20, l.segments[1].base},
		{38, 100, 1 << 20, 40},
		{40, 40, 1 << 20, 40},
		{10, 10, 1 << 20, 10},
		{10, 11, 1 << 20, 10},
	} {
		b, next, epoch, err := l.ReadBuffer(test.from, test.upTo, test.maxBytes)
		if err != nil || next != test.next {
			t.Errorf("ReadBuffer(%d, %d, %d) ended at %d, %v; want %d", test.from, test.upTo, test.maxBytes, next, err, test.next)
			continue
		}
		if empty := test.next == test.from; empty {
			if b != nil {
				t.Errorf("ReadBuffer %+v: %d bytes, want no buffer", test, len(b.Bytes))
			}
			continue
		}
		if want := bytes.Join(all[test.from/2:test.next/2], nil); !bytes.Equal(b.Bytes, want) || epoch != 1 {
			t.Errorf("ReadBuffer %+v: %d bytes of epoch %d, want %d of epoch 1", test, len(b.Bytes), epoch, len(want))
		}
		b.Release()
	}
	for _, from := range []wire.Offset{3, 41} {
		if _, _, _, err := l.ReadBuffer(from, 40, 1); !errors.Is(err, wire.OffsetOutOfRange) {
			t.Errorf("ReadBuffer at %d returned %v, want %v", from, err, wire.OffsetOutOfRange)
		}
	}
}

func TestReadDuringTruncationNeverMixesRemovedAndNewBatches(t *testing.T) {
	slow.Test(t)
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	stable := bytes.Join(fill(t, l, 10, 1), nil) // below the high watermark, where no truncation removes records
	stop := make(chan struct{})
	var mu sync.Mutex
	seen := map[string]bool{} // results of reads above the high watermark
	var group sync.WaitGroup
	for reader := range 3 {
		group.Go(func() {
			for i := reader; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				records, err := l.Read(0, 20, 1<<20, true)
				if err == nil {
					got := make([]byte, records.Length)
					err = records.ReadInto(got)
					records.Release()
					if err == nil && !bytes.HasPrefix(stable, got) {
						t.Errorf("read below the high watermark returned %d bytes that were not appended there, want a prefix of the appended ones", len(got))
					}
				}
				if err != nil && !errors.Is(err, wire.KafkaStorageError) { // several truncations in a row may interrupt the read
					t.Errorf("read below the high watermark = %v, want no error", err)
				}
				b, _, _, err := l.ReadBuffer(wire.Offset(20+i%30), math.MaxInt64, 1<<20)
				switch {
				case err == nil && b != nil:
					mu.Lock()
					seen[string(b.Bytes)] = true
					mu.Unlock()
					b.Release()
				case err == nil || errors.Is(err, wire.KafkaStorageError) || errors.Is(err, wire.OffsetOutOfRange):
				default:
					t.Errorf("read above the high watermark = %v, want no error, KAFKA_STORAGE_ERROR or OFFSET_OUT_OF_RANGE", err)
				}
			}
		})
	}
	var states [][]byte // the log from offset 20 on, before each truncation
	for round := range 60 {
		for i := range 20 {
			b := batch(2, testNow.UnixMilli(), fmt.Sprintf("%d-%d%s", round, i, bytes.Repeat([]byte("x"), round%7)))
			appendBatch(t, l, b, wire.LeaderEpoch(round+1))
		}
		states = append(states, readAll(t, l, 1<<20)[len(stable):])
		truncateLog(t, l, wire.Offset(20+(round*7)%35), false)
	}
	close(stop)
	group.Wait()
	for b := range seen {
		if !slices.ContainsFunc(states, func(state []byte) bool { return bytes.Contains(state, []byte(b)) }) {
			t.Fatalf("a read returned %d bytes that mix several states of the log, want those of one state", len(b))
		}
	}
}

func TestCheckpointsAboveLogEndAreLowered(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	all := fill(t, openLog(t, d, testLogConfig()), 10, 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{logStartFile, highWatermarkFile} {
		if err := os.WriteFile(filepath.Join(path, name), []byte("0\n1\norders 3 30\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// Without a checksum, as in the release 2002bb9, the epoch file does not overrule the checkpoint.
	if err := os.Remove(filepath.Join(path, testRef().String(), epochSumFile)); err != nil {
		t.Fatal(err)
	}
	l := openLog(t, openDir(t, path), testLogConfig())
	if l.StartOffset() != 20 || l.CheckpointedHighWatermark() != 20 {
		t.Fatalf("start and high watermark = %d, %d; want 20, the end of the log, for both", l.StartOffset(), l.CheckpointedHighWatermark())
	}
	all = append(all, fill(t, l, 20, 2)...)
	if hw := l.CheckpointedHighWatermark(); hw != 20 {
		t.Fatalf("high watermark after appends = %d, want 20", hw)
	}
	l = openLog(t, openDir(t, crashed(t, path)), testLogConfig())
	if l.StartOffset() != 20 {
		t.Fatalf("start after a kill = %d, want 20", l.StartOffset())
	}
	expectLog(t, l, all[10:])
}
