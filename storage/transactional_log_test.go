package storage

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// written is a record or a marker that a test has appended.
type written struct {
	offset   wire.Offset
	producer wire.ProducerID // NoProducer: without a transaction
	marker   bool
	outcome  outcome
	key      string // "": none
	value    string // "": a tombstone, if there is a key
}

// outcome says how the transaction of a record has ended.
type outcome int

const (
	undecided outcome = iota
	committed
	aborted
)

// transactionalLog is a log with transactions, and all records that were appended to it.
type transactionalLog struct {
	*Log
	t           testing.TB
	path        string
	dir         *Dir
	cfg         LogConfig
	elapsed     atomic.Int64 // time since testNow, in nanoseconds; the goroutines of the directory read it, too
	truncations chan Truncated
	all         []written
}

func openTransactionalLog(t testing.TB, path string, cfg LogConfig) *transactionalLog {
	t.Helper()
	l := &transactionalLog{t: t, path: path, truncations: make(chan Truncated, 1)}
	cfg.Producers = Freezing(l.snapshot)
	cfg.Truncated = func(c Truncated) { l.truncations <- c }
	l.cfg = cfg
	l.start()
	t.Cleanup(func() { _ = l.dir.Close() })
	return l
}

func (l *transactionalLog) now() time.Time { return testNow.Add(time.Duration(l.elapsed.Load())) }

func (l *transactionalLog) start() {
	l.t.Helper()
	cfg := testDirConfig()
	cfg.Cleaning.Interval = 0 // the tests start each compaction themselves
	cfg.BootID = testBoot
	cfg.Now = l.now
	var err error
	if l.dir, err = OpenDir(quickFS{}, l.path, cfg, slog.New(slog.DiscardHandler)); err != nil {
		l.t.Fatal(err)
	}
	l.Log = openLog(l.t, l.dir, l.cfg)
	l.recoverTransactions()
}

// recoverTransactions expects that recovery finds exactly the open transactions. For a transaction that began below the log
// start, recovery may find a later first offset, or nothing.
func (l *transactionalLog) recoverTransactions() {
	l.t.Helper()
	var open openTransactions
	err := l.RecoverProducers(func(producers []wire.ProducerBatch) { open = openIn(producers) }, func(h record.Header, m *record.Marker) {
		open.add(&h, m)
	})
	if err != nil {
		l.t.Fatal(err)
	}
	want := l.firstOpen()
	for producer, found := range open.byProducer {
		first := found.first
		if known, isOpen := want[producer]; !isOpen || known != first && known >= l.StartOffset() {
			l.t.Fatalf("recovery found a transaction of producer %d from %d on, want these: %v", producer, first, want)
		}
	}
	for producer, first := range want {
		if _, found := open.byProducer[producer]; !found && first >= l.StartOffset() {
			l.t.Fatalf("recovery did not find the transaction of producer %d from %d on, only %d others", producer, first, len(open.byProducer))
		}
	}
}

// reopen closes the log and opens it again. If clean is false, the log is as after a kill of the process.
func (l *transactionalLog) reopen(clean bool) {
	l.t.Helper()
	if !clean {
		l.abandon()
	}
	if err := l.dir.Close(); err != nil {
		l.t.Fatal(err)
	}
	l.start()
}

// snapshot is the function LogConfig.Producers. It derives the state of the producers from the appended records.
func (l *transactionalLog) snapshot() []wire.ProducerBatch {
	last, open := map[wire.ProducerID]wire.Offset{}, l.firstOpen()
	for _, r := range l.all {
		if r.producer != wire.NoProducer && !r.marker {
			last[r.producer] = r.offset
		}
	}
	list := []wire.ProducerBatch{}
	for producer, offset := range last {
		start, isOpen := open[producer]
		if !isOpen {
			start = wire.NoOffset
		}
		list = append(list, wire.ProducerBatch{Producer: producer, LastOffset: offset, CoordinatorEpoch: -1, CurrentTxnStart: start})
	}
	return list
}

// firstOpen returns the first offset of each open transaction.
func (l *transactionalLog) firstOpen() map[wire.ProducerID]wire.Offset {
	open := map[wire.ProducerID]wire.Offset{}
	for _, r := range l.all {
		if _, known := open[r.producer]; !known && r.outcome == undecided {
			open[r.producer] = r.offset
		}
	}
	return open
}

// stableEnd returns the last stable offset. It assumes that the high watermark is at the end of the log.
func (l *transactionalLog) stableEnd() wire.Offset {
	stable := l.EndOffset()
	for _, first := range l.firstOpen() {
		stable = min(stable, first)
	}
	return stable
}

// put appends a batch; "key=value" is a record, "key" a tombstone, "=value" a record without a key. A batch without a
// producer belongs to no transaction.
func (l *transactionalLog) put(producer wire.ProducerID, records ...string) {
	l.t.Helper()
	var b record.Builder
	b.Reset(record.None, 0, producer != wire.NoProducer)
	base := l.EndOffset()
	var added []written
	for i, r := range records {
		key, value, has := bytes.Cut([]byte(r), []byte("="))
		w := written{offset: base + wire.Offset(i), producer: producer, key: string(key), value: string(value)}
		if producer == wire.NoProducer {
			w.outcome = committed
		}
		added = append(added, w)
		if len(key) == 0 {
			key = nil
		}
		if !has {
			value = nil
		}
		b.Append(l.now().UnixMilli(), key, value, nil)
	}
	epoch, sequence := wire.ProducerEpoch(0), wire.Sequence(base)
	if producer == wire.NoProducer {
		epoch, sequence = -1, -1
	}
	appendBatch(l.t, l.Log, bytes.Clone(b.Finish(producer, epoch, sequence)), 1)
	l.all = append(l.all, added...) // only now, since Append may take a snapshot, which must not include these records
}

// end appends the marker of a producer.
func (l *transactionalLog) end(producer wire.ProducerID, commits bool) {
	l.t.Helper()
	marker := record.EncodeMarker(wire.ProducerIdentity{Producer: producer}, record.Marker{Commit: commits, CoordinatorEpoch: 1}, l.now().UnixMilli())
	offset := appendBatch(l.t, l.Log, marker, 1)
	result := aborted
	if commits {
		result = committed
	}
	for i := range l.all {
		if r := &l.all[i]; r.producer == producer && r.outcome == undecided {
			r.outcome = result
		}
	}
	l.all = append(l.all, written{offset: offset, producer: producer, marker: true, outcome: result})
}

// read returns the records that a read_committed consumer gets from an offset on. The consumer skips records of aborted
// transactions in the same way as Kafka's clients.
func (l *transactionalLog) read(from wire.Offset, maxBytes int) (list []written) {
	l.t.Helper()
	return l.readUpTo(from, l.stableEnd(), maxBytes)
}

func (l *transactionalLog) readUpTo(from, upTo wire.Offset, maxBytes int) (list []written) {
	l.t.Helper()
	for from < upTo {
		records, transactions, err := l.ReadCommitted(from, upTo, maxBytes, true)
		if err != nil {
			l.t.Errorf("read at %d returned %v, want records", from, err)
			return nil
		}
		if records.Length == 0 {
			break // compaction has removed the records up to the last stable offset
		}
		content := make([]byte, records.Length)
		if err := records.ReadInto(content); err != nil {
			l.t.Fatal(err)
		}
		records.Release()
		skipped := map[wire.ProducerID]bool{}
		for {
			h, batch, rest, err := record.Next(content)
			if err != nil {
				break
			}
			for len(transactions) > 0 && transactions[0].FirstOffset <= h.LastOffset() {
				skipped[transactions[0].Producer] = true
				transactions = transactions[1:]
			}
			if h.Control() {
				if m, isMarker, err := record.ParseMarker(batch); err == nil && isMarker && !m.Commit {
					delete(skipped, h.Producer)
				}
			} else if !h.Transactional() || !skipped[h.Producer] {
				list = append(list, recordsIn(l.t, batch, from)...)
			}
			content, from = rest, h.NextOffset()
		}
	}
	return list
}

// recordsIn returns the records of a batch from an offset on, without their producer.
func recordsIn(t testing.TB, batch []byte, from wire.Offset) (list []written) {
	t.Helper()
	err := record.Iterate(batch, 1<<20, func(r record.Record) error {
		if r.Offset >= from {
			list = append(list, written{offset: r.Offset, producer: wire.NoProducer, outcome: committed, key: string(r.Key), value: string(r.Value)})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// want returns the committed records from an offset on, below the last stable offset.
func (l *transactionalLog) want(from wire.Offset) (list []written) {
	stable := l.stableEnd()
	for _, r := range l.all {
		if r.offset >= max(from, l.StartOffset()) && r.offset < stable && r.outcome == committed && !r.marker {
			r.producer = wire.NoProducer
			list = append(list, r)
		}
	}
	return list
}

// check expects that a consumer reads exactly the committed records from an offset on. In a compacted log, the
// records that withoutReplaced leaves out may be missing.
func (l *transactionalLog) check(from wire.Offset, maxBytes int) {
	l.t.Helper()
	from = max(from, l.StartOffset())
	got, want := l.read(from, maxBytes), l.want(from)
	if l.cfg.Compact {
		want = l.withoutReplaced(want, got)
	}
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			l.t.Fatalf("record %d of a read_committed consumer that reads from offset %d up to %d, %d bytes at a time = %+v, want %+v",
				i, from, l.EndOffset(), maxBytes, got[i:min(i+1, len(got))], want[i:min(i+1, len(want))])
		}
	}
}

// withoutReplaced returns the records that a consumer of a compacted log must get. Its arguments are all committed records, and
// the records that the consumer has received. Below the recovery point, compaction may remove tombstones, records without a
// key, and records whose key has a later record. The result has such a record only if the consumer has received it.
func (l *transactionalLog) withoutReplaced(committed, got []written) (want []written) {
	has := map[wire.Offset]bool{}
	for _, r := range got {
		has[r.offset] = true
	}
	last, cleaned := map[string]wire.Offset{}, map[string]wire.Offset{}
	for _, r := range committed {
		last[r.key] = r.offset
	}
	for _, r := range committed {
		replaced := r.key == "" || r.value == "" || last[r.key] != r.offset
		if has[r.offset] || !replaced || r.offset >= l.dir.recoveryPoint(l.Log) {
			want = append(want, r)
		}
		if before, twice := cleaned[r.key]; twice && has[r.offset] && r.offset < l.CleanedOffset() {
			l.t.Fatalf("key %s has records at %d and %d, both below the cleaned offset %d; want one",
				r.key, before, r.offset, l.CleanedOffset())
		}
		if has[r.offset] && r.key != "" {
			cleaned[r.key] = r.offset
		}
	}
	return want
}
