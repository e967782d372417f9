package storage

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestEpochsAreRebuiltFromCompactedLog(t *testing.T) {
	path := t.TempDir()
	k := openKeyedLog(t, path, disk.OSFS{}, compactedConfig())
	for i := range 50 {
		k.epoch = wire.LeaderEpoch(1 + i/5)
		k.put(fmt.Sprintf("a=%d", i))
	}
	k.settleAll()
	k.clean(1 << 20)
	k.check()
	want := k.Epochs()
	if len(want) != 10 || len(k.read()) != 1 {
		t.Fatalf("compacted log has %d epochs and %d records, want 10 and 1", len(want), len(k.read()))
	}
	if err := k.dir.Close(); err != nil {
		t.Fatal(err)
	}
	if err := (disk.OSFS{}).Remove(k.path + "/" + epochFile); err != nil {
		t.Fatal(err)
	}
	again := openKeyedLog(t, path, disk.OSFS{}, compactedConfig())
	if got := again.Epochs(); !slices.Equal(got, want) {
		t.Errorf("epochs after their checkpoint file was removed = %v, want %v", got, want)
	}
}

func TestProducersAreRebuiltFromCompactedLog(t *testing.T) {
	path := t.TempDir()
	for _, snapshots := range []bool{true, false} {
		t.Run(fmt.Sprintf("snapshots=%t", snapshots), func(t *testing.T) {
			cfg := compactedConfig()
			var k *keyedLog
			if snapshots { // each snapshot has the last batch of each producer
				cfg.Producers = Freezing(func() (list []wire.ProducerBatch) {
					for p := range wire.ProducerID(3) {
						if last := k.EndOffset() - 3 + wire.Offset(p); last >= 0 {
							list = append(list, wire.ProducerBatch{Producer: p, LastOffset: last, CurrentTxnStart: -1})
						}
					}
					return list
				})
			}
			k = openKeyedLog(t, fmt.Sprintf("%s/%t", path, snapshots), disk.OSFS{}, cfg)
			for i := range 60 {
				var b record.Builder
				b.Reset(record.None, 0, false)
				b.Append(testNow.UnixMilli(), []byte("key"), []byte("value"), nil)
				appendBatch(t, k.Log, bytes.Clone(b.Finish(wire.ProducerID(i%3), 0, wire.Sequence(i/3))), 1)
			}
			k.settleAll()
			k.clean(1 << 20)
			last := map[wire.ProducerID]wire.Sequence{}
			n := 0
			if err := k.replay(0, k.EndOffset(), func(_ *segment, h *record.Header, _ *record.Marker) { last[h.Producer] = h.LastSequence(); n++ }); err != nil {
				t.Fatal(err)
			}
			if want := map[wire.ProducerID]wire.Sequence{0: 19, 1: 19, 2: 19}; fmt.Sprint(last) != fmt.Sprint(want) {
				t.Errorf("last sequences of the producers = %v, want %v", last, want)
			}
			// With a snapshot, compaction keeps the last batch of each producer, the first batch of the epoch, and the last batch of
			// each segment. Without a snapshot, compaction does not know which batch is the last one of a producer. So it keeps
			// all 60 batches, without their records.
			if most := 4 + len(k.segments); snapshots && n > most || !snapshots && n != 60 {
				t.Errorf("batches after compaction = %d, want at most %d with snapshots, or all 60 without", n, most)
			}
		})
	}
}
