package storage

import (
	"os"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func openTieredLogWithProducer(t *testing.T) *Log {
	t.Helper()
	cfg := testLogConfig()
	cfg.Tiered, cfg.TierEnd, cfg.RetentionBytes = true, 1, 0
	cfg.Producers = Freezing(func() []wire.ProducerBatch {
		return []wire.ProducerBatch{{Producer: 5, CurrentTxnStart: wire.NoOffset}}
	})
	l := openLog(t, openDir(t, t.TempDir()), cfg)
	var b record.Builder
	b.Reset(record.None, 0, false)
	b.Append(testNow.UnixMilli(), nil, []byte("value"), nil)
	appendBatch(t, l, b.Finish(5, 0, 0), 1)
	return l
}

func TestStartOfTieredLogIsSavedOnlyWithItsProducers(t *testing.T) {
	l := openTieredLogWithProducer(t)
	if _, removed, err := l.ApplyRetention(testNow, 1); removed != 1 {
		t.Fatalf("ApplyRetention removed %d segments, %v; want 1", removed, err)
	}
	l.dir.keeper.checkpoint(l) // as a tick does that has written its snapshots before the retention
	if _, err := os.Stat(l.file(1, snapshotSuffix)); err != nil {
		t.Errorf("snapshot at the saved log start: %v", err)
	}
}

func TestTieredLogWithoutSnapshotFindsProducersBelowItsStart(t *testing.T) {
	l := openTieredLogWithProducer(t)
	if err := l.AdvanceStart(1); err != nil {
		t.Fatal(err)
	}
	batches := 0
	if err := l.RecoverProducers(func([]wire.ProducerBatch) {}, func(record.Header, *record.Marker) { batches++ }); err != nil || batches != 1 {
		t.Errorf("RecoverProducers replayed %d batches, %v; want 1", batches, err)
	}
}
