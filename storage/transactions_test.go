package storage

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestOldestOpenTransactionIsFound(t *testing.T) {
	var open openTransactions
	random := rand.New(rand.NewPCG(1, 2))
	want := map[wire.ProducerID]wire.Offset{}
	for offset := range wire.Offset(20_000) {
		producer := wire.ProducerID(random.IntN(100))
		h := record.Header{BaseOffset: offset, Count: 1, Producer: producer, Attributes: record.AttributeTransactional}
		if _, isOpen := want[producer]; isOpen && (producer > 0 || offset%5000 == 0) { // producer 0 has long transactions
			h.Attributes |= record.AttributeControl
			open.add(&h, &record.Marker{})
			delete(want, producer)
		} else {
			open.add(&h, nil)
			if !isOpen {
				want[producer] = offset
			}
		}
		oldest := wire.Offset(math.MaxInt64)
		for _, first := range want {
			oldest = min(oldest, first)
		}
		if got := open.oldest(); got != oldest {
			t.Fatalf("first offset of the oldest open transaction at %d = %d, want %d", offset, got, oldest)
		}
		entries := 0
		for e := open.front; e != nil; e = e.later {
			entries++
		}
		if entries != len(want) { // ended transactions must not pile up, since one append would have to remove them all
			t.Fatalf("entries for %d open transactions = %d, want one for each", len(want), entries)
		}
	}
}

func TestReadCommittedSkipsAbortedTransactions(t *testing.T) {
	l := openTransactionalLog(t, memoryDir(t), testLogConfig())
	l.put(1, "a=1", "a=2")
	l.put(2, "b=1")
	l.put(wire.NoProducer, "c=1")
	l.end(1, false)
	l.put(1, "a=3")
	l.end(2, true)
	l.end(3, false) // producer 3 has no records in this partition
	l.end(1, true)
	l.put(2, "b=2")
	l.put(1, "a=4")
	l.end(1, false)
	if got, want := l.stableEnd(), wire.Offset(9); got != want {
		t.Fatalf("last stable offset = %d, want %d", got, want)
	}
	for from := range l.EndOffset() {
		l.check(from, 1)
		l.check(from, 1<<20)
	}
	_, transactions, err := l.ReadCommitted(0, l.stableEnd(), 1<<20, true)
	if want := []wire.AbortedTransaction{{Producer: 1, FirstOffset: 0}}; err != nil || !slices.Equal(transactions, want) {
		t.Errorf("aborted transactions = %v, %v; want %v", transactions, err, want)
	}
}

func TestReadCommittedFindsMarkersInLaterSegments(t *testing.T) {
	l := openTransactionalLog(t, memoryDir(t), testLogConfig())
	l.put(1, "a=1")
	for range 50 {
		l.put(wire.NoProducer, "c="+fmt.Sprint(l.EndOffset()))
	}
	l.put(2, "b=1")
	l.end(1, false)
	for range 50 {
		l.put(wire.NoProducer, "c="+fmt.Sprint(l.EndOffset()))
	}
	l.end(2, false)
	if l.Segments() < 5 {
		t.Fatalf("the log has %d segments, want at least 5", l.Segments())
	}
	for _, clean := range []bool{true, false, true} {
		l.check(0, 300)
		l.check(20, 1<<20)
		l.reopen(clean)
	}
	l.check(0, 1)
}

func TestMissingOrWrongIndexOfAbortedTransactionsIsRebuilt(t *testing.T) {
	for name, spoil := range map[string]func(file string, content []byte) error{
		"missing":               func(file string, _ []byte) error { return os.Remove(file) },
		"incomplete last entry": func(file string, content []byte) error { return os.WriteFile(file, content[:len(content)-3], 0o644) },
		"wrong version":         func(file string, content []byte) error { content[1]++; return os.WriteFile(file, content, 0o644) },
		"entry without a marker in the log": func(file string, content []byte) error {
			content[len(content)-9]-- // last byte of the last marker's offset
			return os.WriteFile(file, content, 0o644)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := openTransactionalLog(t, memoryDir(t), testLogConfig())
			for i := range 60 {
				l.put(1, "a="+fmt.Sprint(i))
				l.end(1, i%3 == 0)
			}
			l.settle() // otherwise recovery reads all markers from the log, and does not need the index files
			if err := l.dir.Close(); err != nil {
				t.Fatal(err)
			}
			files, err := filepath.Glob(filepath.Join(l.path, testRef().String(), "*"+abortedSuffix))
			if err != nil || len(files) < 5 {
				t.Fatalf("index files = %v, %v; want at least 5", files, err)
			}
			for _, file := range files {
				content, err := os.ReadFile(file)
				if err == nil {
					err = spoil(file, content)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			l.start()
			l.put(1, "a=new")
			l.end(1, false)
			l.check(0, 500)
			l.reopen(true)
			l.check(0, 500)
		})
	}
}

func TestIndexOfAbortedTransactionsIsRebuiltWhileLogIsOpen(t *testing.T) {
	l := openTransactionalLog(t, memoryDir(t), testLogConfig())
	for i := range 60 {
		l.put(1, "a="+fmt.Sprint(i))
		l.end(1, i%3 == 0)
	}
	l.settle()
	for _, size := range []int64{0, 40} {
		files, err := filepath.Glob(filepath.Join(l.path, testRef().String(), "*"+abortedSuffix))
		if err != nil || len(files) < 5 {
			t.Fatalf("index files = %v, %v; want at least 5", files, err)
		}
		for _, file := range files {
			if err := os.Truncate(file, size); err != nil {
				t.Fatal(err)
			}
		}
		l.check(0, 500)
		if err := l.saveTransactions(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTruncationRemovesAbortedTransactionFromIndex(t *testing.T) {
	for _, saved := range []bool{false, true} {
		l := openTransactionalLog(t, memoryDir(t), testLogConfig())
		l.put(1, "a=1")
		l.reopen(true) // writes a producer snapshot at the offset that the marker will get
		l.end(1, false)
		if saved {
			if err := l.saveTransactions(); err != nil {
				t.Fatal(err)
			}
		}
		l.truncate(1)
		l.end(1, true)
		l.check(0, 1<<20)
		l.reopen(false)
		l.check(0, 1<<20)
	}
}

func TestRecoveryReplaysMarkersAboveHighWatermark(t *testing.T) {
	l := openTransactionalLog(t, memoryDir(t), testLogConfig())
	for range 30 {
		l.put(1, "a=1")
		l.end(1, true)
	}
	for _, c := range []struct {
		highWatermark wire.Offset
		want          bool // the marker at 59 is replayed
	}{{60, false}, {59, true}, {30, true}} {
		l.SetHighWatermark(c.highWatermark)
		l.reopen(true)
		replayed := false
		err := l.RecoverProducers(func([]wire.ProducerBatch) {}, func(h record.Header, m *record.Marker) {
			replayed = replayed || h.BaseOffset == 59 && m != nil
		})
		if err != nil || replayed != c.want {
			t.Errorf("with the high watermark %d, recovery replayed the last marker = %t, %v; want %t", c.highWatermark, replayed, err, c.want)
		}
	}
}

// step applies a random operation to the log.
func (l *transactionalLog) step(rng *rand.Rand) {
	producer := wire.ProducerID(rng.IntN(4))
	switch n := rng.IntN(100); {
	case n < 45:
		l.put(producer, randomRecords(rng, 10)...)
	case n < 65:
		l.put(wire.NoProducer, randomRecords(rng, 10)...)
	case n < 90:
		l.end(producer, rng.IntN(2) == 0)
	case n < 92:
		l.settle()
	case n < 94:
		l.reopen(rng.IntN(2) == 0)
	case n < 95:
		l.loseSnapshots(1 + rng.IntN(4))
	case n < 96:
		least := l.StartOffset()
		if l.cfg.Compact {
			// Compaction may have removed a record because a later one below the high watermark has the same key. The
			// truncation must not remove the later record as well, so it removes nothing below the high watermark.
			least = l.CheckpointedHighWatermark()
		}
		l.truncate(least + wire.Offset(rng.Int64N(int64(l.EndOffset()-least)+1)))
	case n < 97 && l.cfg.Compact:
		l.settle()
		l.elapsed.Add(int64(time.Duration(rng.IntN(60)) * time.Minute))
		l.SetStableOffset(l.stableEnd())
		// Half of the time, the memory is enough for only a few keys. Then compaction needs many rounds.
		if err := l.compact(l.now(), []int64{12 * 5, 1 << 20}[rng.IntN(2)], unpaced); err != nil {
			l.t.Fatal(err)
		}
	case n < 97:
		if err := l.AdvanceStart(l.StartOffset() + wire.Offset(rng.Int64N(int64(l.EndOffset()-l.StartOffset())+1))/2); err != nil {
			l.t.Fatal(err)
		}
	default:
		l.check(wire.Offset(rng.Int64N(int64(l.EndOffset())+1)), 1+rng.IntN(2000))
	}
}

// settle syncs the log and sets the high watermark to its end. Then it writes the indexes, producer snapshots and
// checkpoints.
func (l *transactionalLog) settle() {
	l.t.Helper()
	syncLog(l.t, l.Log)
	l.SetHighWatermark(l.EndOffset())
	l.dir.keeper.tick()
}

// truncate removes the end of the log. If this part had markers, their transactions are open again.
func (l *transactionalLog) truncate(to wire.Offset) {
	l.t.Helper()
	l.RequestTruncate(to, false)
	c := <-l.truncations
	if c.Err != nil {
		l.t.Fatal(c.Err)
	}
	l.all = slices.DeleteFunc(l.all, func(r written) bool { return r.offset >= c.End })
	ended := map[wire.ProducerID]bool{}
	for i := range l.all {
		r := &l.all[len(l.all)-1-i]
		if r.marker {
			ended[r.producer] = true
		} else if r.producer != wire.NoProducer && !ended[r.producer] {
			r.outcome = undecided
		}
	}
	l.recoverTransactions() // a replica does the same after a truncation
}

// loseSnapshots closes the log, removes its newest producer snapshots, and opens it again.
func (l *transactionalLog) loseSnapshots(count int) {
	l.t.Helper()
	if err := l.dir.Close(); err != nil {
		l.t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(l.path, testRef().String(), "*"+snapshotSuffix))
	for _, name := range names[max(0, len(names)-count):] {
		if err == nil {
			err = os.Remove(name)
		}
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.start()
}

func TestReadCommittedSkipsAbortedRecordsOfRandomLogs(t *testing.T) {
	for seed := range Sample(t, 150) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 7))
			cfg := testLogConfig()
			cfg.SegmentBytes = 300 + rng.Int64N(2000)
			l := openTransactionalLog(t, memoryDir(t), cfg)
			for range 300 {
				l.step(rng)
			}
			l.check(0, 700)
		})
	}
}
