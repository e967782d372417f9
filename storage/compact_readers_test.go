package storage

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestReadDuringCompactionFindsEveryKey(t *testing.T) {
	slow.Test(t)
	cfg := compactedConfig()
	cfg.MinDirtyRatio = 0
	k := openKeyedLog(t, memoryDir(t), quickFS{}, cfg)
	const keys = 20
	for i := range 200 {
		k.put(fmt.Sprintf("k%d=%d", i%keys, i))
	}
	k.settleAll()
	k.clean(1 << 20)
	end := k.EndOffset()

	var group sync.WaitGroup
	stop := make(chan struct{})
	reading := func(read func()) {
		group.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					read()
				}
			}
		})
	}
	for range 2 {
		reading(func() { expectEveryKey(t, k.Log, keys) })
	}
	reading(func() {
		upTo := k.EndOffset()
		first, _, _, err := k.OffsetForTimestamp(0, upTo)
		newest, _, _, err2 := k.MaxTimestampOffset(upTo)
		if err != nil || err2 != nil {
			t.Errorf("OffsetForTimestamp returned %v and MaxTimestampOffset %v, want no error", err, err2)
		}
		// If the log has grown since upTo was read, compaction may have removed all records below upTo. So the offsets are
		// checked only if the log has not grown.
		//
		// MaxTimestampOffset finds the first of the records with the highest timestamp. At first, the log has only the last
		// record of each key, and all have the same timestamp. So MaxTimestampOffset returns the first offset of this log,
		// which is (end - keys). Records that are appended later have higher timestamps.
		if k.EndOffset() == upTo && (first < 0 || first >= upTo || newest < end-keys) {
			t.Errorf("lookups returned the first record at %d and the newest at %d, want the first in 0 to %d and the newest at %d or later", first, newest, upTo, end-keys)
		}
	})
	reading(func() {
		if _, ok := k.AppendedAt(end - 1); !ok {
			t.Errorf("AppendedAt(%d) returned no time, want one", end-1)
		}
		k.RetentionDue(testNow, k.EndOffset())
		next := wire.Offset(0)
		if err := k.replay(0, k.EndOffset(), func(_ *segment, h *record.Header, _ *record.Marker) { next = h.NextOffset() }); err != nil || next != 0 {
			t.Errorf("replay found a batch with a producer id = %t, error = %v; want false and no error", next != 0, err)
		}
	})
	// After every 30 records, compact the log, and at the same time advance its start offset.
	cleaned := make(chan struct{})
	for i := range 300 {
		var b record.Builder
		b.Reset(record.None, 0, false)
		b.Append(testNow.UnixMilli()+int64(1000+i), fmt.Appendf(nil, "k%d", i%keys), fmt.Appendf(nil, "%d", 200+i), []record.RecordHeader{{Key: "n"}})
		appendBatch(t, k.Log, bytes.Clone(b.Finish(wire.NoProducer, -1, -1)), 1)
		if i%30 == 29 {
			k.commitAll()
			group.Go(func() { k.clean(30 * slotBytes); cleaned <- struct{}{} })
			if err := k.AdvanceStart(wire.Offset(i / 10)); err != nil {
				t.Error(err)
			}
			<-cleaned
		}
	}
	close(stop)
	group.Wait()
	if k.CleanedOffset() < 400 {
		t.Errorf("cleaned offset = %d of %d, want at least 400", k.CleanedOffset(), k.EndOffset())
	}
	expectEveryKey(t, k.Log, keys)
}

// expectEveryKey reads the log from its start and expects every key. The values of a key must ascend.
func expectEveryKey(t *testing.T, l *Log, keys int) {
	t.Helper()
	last := map[string]int{}
	// Read up to the end that the log has now, not the one it had at first. During the loop, a newer record of a key may be
	// appended, and then compaction may remove the older one.
	for from := l.StartOffset(); from < l.EndOffset(); {
		upTo := l.EndOffset()
		b, next, _, err := l.ReadBuffer(from, upTo, 600)
		if b == nil && err == nil && l.EndOffset()-upTo >= min(upTo-from, wire.Offset(keys)) {
			continue // each of the requested keys has got a newer record meanwhile, so compaction may have removed all requested records
		}
		if err != nil || b == nil {
			if from < l.StartOffset() {
				from = l.StartOffset()
				continue
			}
			t.Errorf("read at %d of a log from %d to %d returned %v, want records", from, l.StartOffset(), l.EndOffset(), err)
			return
		}
		for rest := b.Bytes; len(rest) > 0; {
			_, batch, after, err := record.Next(rest)
			if err == nil {
				err = record.Iterate(batch, 1<<20, func(r record.Record) error {
					value := 0
					if _, err := fmt.Sscan(string(r.Value), &value); err != nil || value < last[string(r.Key)] {
						t.Errorf("key %s has value %q after %d, want ascending numbers (%v)", r.Key, r.Value, last[string(r.Key)], err)
					}
					last[string(r.Key)] = value
					return nil
				})
			}
			if err != nil {
				t.Error(err)
			}
			rest = after
		}
		b.Release()
		from = next
	}
	if len(last) != keys {
		t.Errorf("keys in the log = %d, want %d", len(last), keys)
	}
}

func TestReadOfReplacedSegmentReturnsRetriableError(t *testing.T) {
	k := openKeyedLog(t, memoryDir(t), quickFS{}, compactedConfig())
	for i := range 100 {
		k.put(fmt.Sprintf("k%d=%d", i%5, i))
	}
	k.settleAll()
	var views []view
	for i := range len(k.segments) - 1 {
		views = append(views, k.viewAt(k.segments[i].base, k.EndOffset()))
	}
	k.clean(1 << 20)
	replaced := 0
	for _, v := range views {
		if slices.Contains(k.segments, v.s) {
			continue // compaction did not change this segment
		}
		replaced++
		r, err := k.readSegment(v, v.s.base, 1<<20, true)
		if wire.Code(err) != wire.KafkaStorageError {
			t.Errorf("read of the replaced segment at %d: %d bytes, %v; want %v", v.s.base, r.Length, err, wire.KafkaStorageError)
		}
		// The background maintenance (keeper.go) may still try to write the indexes of a replaced segment. This write must not fail.
		if err := k.writeIndexes(v.s); err != nil {
			t.Error(err)
		}
	}
	if replaced < 3 {
		t.Errorf("replaced segments = %d, want at least 3", replaced)
	}
	k.check()
}
