package storage

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A transaction ends with a marker, which says whether its records are committed or aborted. A read_committed consumer
// must skip aborted records, but it receives them before their marker. So each fetch response names the aborted
// transactions that have records in it. The log finds them in an index, which has an entry for each marker that aborts
// records: the first offset of the transaction and the offset of the marker. In this log, a, b and c are records of three
// transactions, and A, B and C are their markers:
//
//	offsets      0                    900                  1800
//	segments     | a a b b a  b  a    | A  b  B  c  c      | C
//	.txnindex    |                    | (a 0..900)         | (c 1400..1800)      B commits: no entry
//
// The log derives the index from the appended batches, and saves it before each producer snapshot. So the files are
// complete below the newest snapshot. This snapshot also has the transactions that were open at its offset. After a
// crash, the log reads only the batches after the snapshot:
//
//	.txnindex files, as far as they are valid      in memory
//	...............................................|................ end
//	                                     newest snapshot
//
// A segment without any batch of a transaction has no index file, and its index is nil. Any other segment has an index
// file, which may be empty. If this file is missing or wrong, the log builds it again.

// openTransactions is a list of the open transactions, in the order of their first offsets. Its zero value is ready to use.
type openTransactions struct {
	byProducer  map[wire.ProducerID]*openTransaction
	front, back *openTransaction
}

type openTransaction struct {
	producer       wire.ProducerID
	first          wire.Offset
	earlier, later *openTransaction
}

// openIn returns the transactions that are open in a producer snapshot.
func openIn(producers []wire.ProducerBatch) (open openTransactions) {
	firsts := map[wire.ProducerID]wire.Offset{}
	for i := range producers { // of several entries for one producer, the last one counts
		if first := producers[i].CurrentTxnStart; first >= 0 {
			firsts[producers[i].Producer] = first
		} else {
			delete(firsts, producers[i].Producer)
		}
	}
	byFirst := func(a, b wire.ProducerID) int { return cmp.Compare(firsts[a], firsts[b]) }
	for _, producer := range slices.SortedFunc(maps.Keys(firsts), byFirst) {
		open.begin(producer, firsts[producer])
	}
	return open
}

func (o *openTransactions) clone() (cloned openTransactions) {
	for t := o.front; t != nil; t = t.later {
		cloned.begin(t.producer, t.first)
	}
	return cloned
}

// begin adds a transaction whose first record is the newest one in the log.
func (o *openTransactions) begin(producer wire.ProducerID, first wire.Offset) {
	if o.byProducer == nil {
		o.byProducer = map[wire.ProducerID]*openTransaction{}
	}
	t := &openTransaction{producer: producer, first: first, earlier: o.back}
	if o.back == nil {
		o.front = t
	} else {
		o.back.later = t
	}
	o.byProducer[producer] = t
	o.back = t
}

func (o *openTransactions) end(t *openTransaction) {
	delete(o.byProducer, t.producer)
	if t.earlier == nil {
		o.front = t.later
	} else {
		t.earlier.later = t.later
	}
	if t.later == nil {
		o.back = t.earlier
	} else {
		t.later.earlier = t.earlier
	}
}

// add updates the open transactions for a batch. If the batch ends a transaction that has records in this log, add
// returns the first offset of the transaction and true. m is the marker of a control batch. It is nil if compaction has
// emptied the batch.
func (o *openTransactions) add(h *record.Header, m *record.Marker) (first wire.Offset, ended bool) {
	t, open := o.byProducer[h.Producer]
	switch {
	case h.Control() && m != nil && open:
		o.end(t)
		return t.first, true
	case !h.Control() && h.Transactional() && h.Count > 0 && !open:
		o.begin(h.Producer, h.BaseOffset)
	}
	return wire.NoOffset, false
}

// addForIndex updates the open transactions for a batch. If the batch aborts records, addForIndex returns the index entry.
func (o *openTransactions) addForIndex(h *record.Header, m *record.Marker) (AbortedTransaction, bool) {
	first, ended := o.add(h, m)
	if !ended || m.Commit {
		return AbortedTransaction{}, false
	}
	return AbortedTransaction{h.Producer, first, h.BaseOffset, min(o.oldest(), h.NextOffset())}, true
}

// oldest returns the first offset of the oldest open transaction, or math.MaxInt64 if none is open.
func (o *openTransactions) oldest() wire.Offset {
	if o.front == nil {
		return math.MaxInt64
	}
	return o.front.first
}

// ofTransaction returns whether a batch belongs to a transaction or ends one.
func ofTransaction(h *record.Header) bool { return h.Transactional() || h.Control() }

// unknownTransactions is the value of Log.transactionsFrom until the log has read its transactions.
const unknownTransactions = math.MaxInt64

// addTransactional updates the open transactions and the index for an appended batch. The caller holds the mutex, and
// has called readTransactionsBefore.
func (l *Log) addTransactional(s *segment, h *record.Header, batch []byte) {
	x := l.abortedIndexOf(s)
	var marker *record.Marker
	if h.Control() {
		marker = markerIn(batch)
	}
	if a, aborts := l.openTransactions.addForIndex(h, marker); aborts {
		x.tail = append(x.tail, a)
	}
}

// readTransactionsBefore makes sure that the open transactions are known before a batch of a transaction is appended.
func (l *Log) readTransactionsBefore(batches []byte) error {
	if l.transactionsFrom.Load() != unknownTransactions {
		return nil
	}
	for rest := batches; len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if err != nil {
			return err
		}
		if ofTransaction(&h) {
			return l.readTransactions()
		}
		rest = after
	}
	return nil
}

// readTransactions makes sure that the open transactions and the index are known. The replica usually calls
// RecoverProducers after it has opened the log. Then there is nothing left to do here.
func (l *Log) readTransactions() error {
	for l.transactionsFrom.Load() == unknownTransactions {
		if l.closed.Load() {
			return l.errClosed()
		}
		if l.truncating.Load() {
			return l.errTruncating()
		}
		err := l.RecoverProducers(func([]wire.ProducerBatch) {}, func(record.Header, *record.Marker) {})
		if err != nil {
			return err
		}
	}
	return nil
}

// transactionsRead has the transactions that the log has found by reading its batches from an offset on.
type transactionsRead struct {
	from    wire.Offset
	open    openTransactions
	aborted map[*segment][]AbortedTransaction // by segment; each segment with a batch of a transaction has an entry, perhaps an empty one
}

func (t *transactionsRead) add(s *segment, h *record.Header, m *record.Marker) {
	if !ofTransaction(h) {
		return
	}
	if t.aborted == nil {
		t.aborted = map[*segment][]AbortedTransaction{}
	}
	list := t.aborted[s]
	if a, aborts := t.open.addForIndex(h, m); aborts {
		list = append(list, a)
	}
	t.aborted[s] = list
}

// setTransactions stores the transactions that were read from the batches. If the log was compacted or truncated
// meanwhile, setTransactions stores nothing: the next call that needs the transactions reads the batches again.
func (l *Log) setTransactions(read *transactionsRead, swaps, generation uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.swaps.Load() != swaps || l.wasTruncated(generation) {
		return
	}
	for i, s := range l.segments {
		if i+1 < len(l.segments) && l.segments[i+1].base <= read.from {
			continue
		}
		list, found := read.aborted[s]
		if s.aborted == nil && !found {
			continue
		}
		x := s.aborted.truncated(read.from)
		if x == nil {
			x = &abortedIndex{below: read.from, stale: true}
		}
		x.tail = append(x.tail, list...)
		s.aborted = x
	}
	l.openTransactions = read.open
	l.transactionsFrom.Store(int64(read.from))
}
