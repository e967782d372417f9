package storage

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// sealAll seals the active segment, and makes all records durable and committed.
func (l *transactionalLog) sealAll() {
	l.t.Helper()
	if l.active().size > 0 {
		if err := l.roll(l.EndOffset()); err != nil {
			l.t.Fatal(err)
		}
	}
	l.settle()
	l.SetStableOffset(l.stableEnd())
}

// compactAll sets the clock forward, and compacts the whole log.
func (l *transactionalLog) compactAll(after time.Duration) {
	l.t.Helper()
	l.elapsed.Add(int64(after))
	l.sealAll()
	if err := l.compact(l.now(), 1<<20, unpaced); err != nil {
		l.t.Fatal(err)
	}
}

// remaining returns the records and markers that are left in the log. "5:A" is an abort marker at offset 5, "6:C" a
// commit marker at offset 6, and "7:a=1" a record at offset 7 with key a and value 1.
func (l *transactionalLog) remaining() (list []string) {
	l.t.Helper()
	for rest := readAll(l.t, l.Log, 1<<20); len(rest) > 0; {
		h, batch, after, err := record.Next(rest)
		if err != nil {
			l.t.Fatal(err)
		}
		m, _, _ := record.ParseMarker(batch)
		switch {
		case h.Count == 0:
		case h.Control() && m.Commit:
			list = append(list, fmt.Sprintf("%d:C", h.BaseOffset))
		case h.Control():
			list = append(list, fmt.Sprintf("%d:A", h.BaseOffset))
		default:
			for _, r := range recordsIn(l.t, batch, 0) {
				list = append(list, fmt.Sprintf("%d:%s=%s", r.offset, r.key, r.value))
			}
		}
		rest = after
	}
	return list
}

func (l *transactionalLog) expectRemaining(when string, want ...string) {
	l.t.Helper()
	if got := l.remaining(); !slices.Equal(got, want) {
		l.t.Errorf("records and markers %s = %v, want %v", when, got, want)
	}
	l.check(0, 1<<20)
}

func compactedTransactions(t *testing.T) *transactionalLog {
	t.Helper()
	cfg := compactedConfig()
	cfg.DeleteRetention = time.Hour
	return openTransactionalLog(t, memoryDir(t), cfg)
}

func TestCompactionKeepsOnlyLatestRecordOfEachKeyInCommittedTransactions(t *testing.T) {
	l := compactedTransactions(t)
	for i := range 40 {
		l.put(1, fmt.Sprintf("a=%d", i), fmt.Sprintf("b%d=x", i%2))
		l.end(1, true)
	}
	l.put(2, "z=last")
	l.end(2, true)
	l.compactAll(0)
	l.compactAll(2 * time.Hour) // finds the markers whose transactions have no records left
	l.compactAll(2 * time.Hour)
	last := []string{"35:C", "71:C", "107:C"} // these markers stay, since the last batch of a segment always stays
	l.expectRemaining("after delete.retention.ms", append(last, "115:b0=x", "116:C", "117:a=39", "118:b1=x", "119:C", "120:z=last", "121:C")...)
}

func TestFirstCompactionRemovesAbortedRecords(t *testing.T) {
	l := compactedTransactions(t)
	l.put(wire.NoProducer, "a=1", "b=1")
	l.put(1, "a=aborted", "c=aborted")
	l.put(2, "b=2")
	l.end(1, false)
	l.end(2, true)
	l.put(1, "d=1")
	l.end(1, true)
	l.compactAll(0)
	l.expectRemaining("after the first compaction", "0:a=1", "4:b=2", "5:A", "6:C", "7:d=1", "8:C")
	l.compactAll(59 * time.Minute)
	l.expectRemaining("before delete.retention.ms", "0:a=1", "4:b=2", "5:A", "6:C", "7:d=1", "8:C")
	l.compactAll(time.Minute)
	l.expectRemaining("after delete.retention.ms", "0:a=1", "4:b=2", "6:C", "7:d=1", "8:C")
}

func TestCompactionRemovesRecordsOfTransactionAbortedInLaterSegment(t *testing.T) {
	l := compactedTransactions(t)
	l.put(wire.NoProducer, "a=1")
	l.put(1, "a=aborted")
	l.sealAll()
	l.put(1, "a=aborted")
	l.put(2, "b=1")
	l.sealAll()
	l.put(1, "a=aborted")
	l.end(2, true)
	l.sealAll()
	l.end(1, false)
	l.put(wire.NoProducer, "b=2")
	l.settle() // unlike sealAll, it leaves the abort marker in the active segment, which is not compacted
	l.SetStableOffset(l.stableEnd())
	if err := l.compact(l.now(), 1<<20, unpaced); err != nil {
		t.Fatal(err)
	}
	l.expectRemaining("after the compaction", "0:a=1", "3:b=1", "5:C", "6:A", "7:b=2")
}

func TestCompactionStopsAtTransactionWithMarkerAboveHighWatermark(t *testing.T) {
	l := compactedTransactions(t)
	l.put(1, "a=1")
	l.sealAll()
	l.put(1, "a=2")
	l.end(1, false)
	l.settle()
	l.SetHighWatermark(2) // below the marker, which may still be truncated
	l.SetStableOffset(l.EndOffset())
	if err := l.compact(l.now(), 1<<20, unpaced); err != errUndecided { //nolint:errorlint // the error must not be wrapped
		t.Errorf("compaction of a transaction with its marker above the high watermark returned %v, want %v", err, errUndecided)
	}
	l.SetHighWatermark(3)
	l.compactAll(0)
	l.expectRemaining("after the high watermark has passed the marker", "2:A")
}

// The producer has written no batch since its epoch was raised. If the producer snapshot is lost, recovery finds this epoch only
// in the producer's last marker. So compaction must keep this marker.
func TestCompactionKeepsLastMarkerOfProducerWithoutBatchInSnapshot(t *testing.T) {
	l := compactedTransactions(t)
	cfg := l.Config()
	cfg.Producers = Freezing(func() []wire.ProducerBatch {
		return []wire.ProducerBatch{{Producer: 1, Epoch: 3, LastSequence: -1, LastOffset: wire.NoOffset, CurrentTxnStart: -1}}
	})
	l.SetConfig(cfg)
	for range 3 {
		l.put(1, "a=1")
		l.end(1, false)
	}
	l.put(wire.NoProducer, "b=1")
	for range 3 {
		l.compactAll(2 * time.Hour)
	}
	l.expectRemaining("after delete.retention.ms", "5:A", "6:b=1")
}

func TestRemovedMarkerLeavesNoOpenTransaction(t *testing.T) {
	l := compactedTransactions(t)
	l.put(1, "a=aborted")
	l.sealAll() // writes a producer snapshot in which the transaction is open
	l.end(1, false)
	l.put(wire.NoProducer, "b=1")
	for range 3 {
		l.compactAll(2 * time.Hour)
	}
	l.expectRemaining("after delete.retention.ms", "2:b=1")
	snapshots, err := filepath.Glob(filepath.Join(l.path, testRef().String(), "*"+snapshotSuffix))
	if err != nil || len(snapshots) == 0 {
		t.Fatalf("snapshots = %v, %v; want at least one", snapshots, err)
	}
	for lost := range snapshots {
		l.loseSnapshots(lost) // also checks which transactions are open after recovery
	}
}

func TestReadDuringCompactionSkipsAbortedRecords(t *testing.T) {
	l := compactedTransactions(t)
	var stable atomic.Int64
	var group sync.WaitGroup
	stop := make(chan struct{})
	for range 2 {
		group.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				for _, r := range l.readUpTo(0, wire.Offset(stable.Load()), 900) {
					if r.value == "aborted" {
						t.Errorf("a read_committed consumer got the aborted record at %d, want it skipped", r.offset)
						return
					}
				}
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range 400 {
		producer := wire.ProducerID(rng.IntN(3))
		commits := producer == 0
		value := "aborted"
		if commits {
			value = "committed"
		}
		l.put(producer, fmt.Sprintf("k%d=%s", rng.IntN(10), value))
		if rng.IntN(3) == 0 {
			l.end(producer, commits)
			stable.Store(int64(l.stableEnd()))
		}
		if i%40 == 39 {
			l.sealAll()
			if err := l.compact(l.now().Add(time.Duration(i)*time.Hour), 1<<20, unpaced); err != nil {
				t.Errorf("compaction while consumers read = %v, want no error", err)
			}
		}
	}
	close(stop)
	group.Wait()
}

func TestReadCommittedSkipsAbortedRecordsOfRandomCompactedLogs(t *testing.T) {
	slow.Test(t)
	for seed := range Sample(t, 150) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 8))
			cfg := compactedConfig()
			cfg.SegmentBytes = 300 + rng.Int64N(2000)
			cfg.DeleteRetention = time.Duration(rng.IntN(60)) * time.Minute
			l := openTransactionalLog(t, memoryDir(t), cfg)
			for range 600 {
				l.step(rng)
			}
			l.check(0, 700)
		})
	}
}
