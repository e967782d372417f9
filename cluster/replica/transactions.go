package replica

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/wire"
)

// The transactions in a partition. A read_committed consumer reads up to the last stable offset:
//
//	offsets   ... | first batch | other records | marker | ...
//	              ^                                      ^
//	              last stable offset while the           last stable offset once the high watermark
//	              transaction is open, and until         has passed the marker, if no other
//	              its marker is committed                transaction holds it back
//
// The marker may still be truncated before it is committed. The transaction would then be open again, or end in another way.

// Marker is a control record that ends the transaction of a producer in this partition.
type Marker struct {
	Producer         wire.ProducerID
	Epoch            wire.ProducerEpoch // in TransactionV2: the epoch of the next transaction
	CoordinatorEpoch int32              // may be -1 if an operator aborts a hanging transaction
	Commit           bool
	Timestamp        int64 // milliseconds since 1970
	// Version is the version of the transaction protocol. The log does not store it, so only the leader's checks use
	// it.
	Version wire.TransactionVersion
}

// Ended describes a transaction that has records in this partition, and that a marker has ended.
type Ended struct {
	Producer wire.ProducerID
	First    wire.Offset // first offset of the transaction
	Marker   wire.Offset // offset of the marker
	Aborted  bool
}

// CheckMarker validates a marker before it is appended. When a new coordinator takes over, it sends the markers of unfinished transactions
// again. A repeated marker must be accepted while the producer has no newer transaction.
//
//   - A marker is refused if the producer's last marker has a higher coordinator epoch: TRANSACTION_COORDINATOR_FENCED.
//     An operator can abort a hanging transaction with a marker that has no coordinator epoch. This marker is refused if
//     its producer epoch is more than one above that of the producer (wire.CheckClientEpoch).
//   - A marker is refused if the producer has a higher epoch: INVALID_PRODUCER_EPOCH.
//   - In TransactionV2, a marker has a higher epoch than the records of its transaction. A marker with the epoch of the
//     open transaction repeats the marker of the previous transaction, and is refused.
func (p *Producers) CheckMarker(m Marker) error {
	known := p.lookUp(m.Producer)
	if known == nil {
		return nil
	}
	if m.CoordinatorEpoch < 0 {
		if err := wire.CheckClientEpoch(wire.ProducerIdentity{Producer: m.Producer, Epoch: m.Epoch}, known.epoch); err != nil {
			return err
		}
	}
	openInSameEpoch := m.Epoch == known.epoch && known.currentTxnStart != wire.NoOffset
	switch {
	case m.Epoch < known.epoch:
		return known.fence(m.Epoch)
	// As in Kafka (KAFKA-20090), a marker with the largest epoch is accepted. Some coordinators have begun transactions with
	// that epoch, and no higher epoch is left for the marker.
	case m.Version >= wire.TransactionV2 && openInSameEpoch && m.Epoch != math.MaxInt16:
		return wire.Errorf(wire.InvalidProducerEpoch,
			"producer %d has an open transaction in epoch %d, which only a marker with a higher epoch can end",
			m.Producer, m.Epoch)
	case m.CoordinatorEpoch < known.coordinatorEpoch && m.CoordinatorEpoch >= 0:
		return wire.Errorf(wire.TransactionCoordinatorFenced, "the marker is from coordinator epoch %d, but producer %d has one from epoch %d",
			m.CoordinatorEpoch, m.Producer, known.coordinatorEpoch)
	}
	return nil
}

// CheckCoordinator validates a coordinator's answer about a transaction of a producer. The argument "epoch" is the coordinator
// epoch in the answer. If the producer's last marker has a higher coordinator epoch, the answer is from a replaced coordinator,
// and the result is an error. That coordinator may not know that the marker has ended the transaction.
//
// Kafka: does not check this.
func (p *Producers) CheckCoordinator(id wire.ProducerID, epoch int32) error {
	if known := p.lookUp(id); known != nil && epoch < known.coordinatorEpoch {
		return wire.Errorf(wire.NotCoordinator,
			"the answer is from coordinator epoch %d, but producer %d has a marker from epoch %d",
			epoch, id, known.coordinatorEpoch)
	}
	return nil
}

// Ended updates the state after a marker was appended to the log. The argument "offset" is the marker's offset, and the argument
// now is the broker's time, in milliseconds since 1970. Ended returns false if the producer had no open transaction in this partition:
// then nothing changes for consumers. Ended does not check the marker: see CheckMarker.
func (p *Producers) Ended(m Marker, offset wire.Offset, now int64) (Ended, bool) {
	known := p.touch(m.Producer, now)
	known.enter(m.Epoch)
	known.coordinatorEpoch = max(known.coordinatorEpoch, m.CoordinatorEpoch)
	known.lastTimestamp = m.Timestamp
	if known.currentTxnStart == wire.NoOffset {
		return Ended{}, false
	}
	ended := Ended{Producer: m.Producer, First: known.currentTxnStart, Marker: offset, Aborted: !m.Commit}
	p.open.remove(known.transaction)
	known.currentTxnStart = wire.NoOffset
	known.transaction = nil
	p.ended.add(ended.First, offset)
	return ended, true
}

// OpenTransactions returns the number of open transactions.
func (p *Producers) OpenTransactions() int { return p.open.count }

// OpenBelow describes the producers whose open transactions began below an offset, oldest first.
func (p *Producers) OpenBelow(offset wire.Offset) (states []wire.ProducerState) {
	for t := p.open.first; t != nil && t.start < offset; t = t.later {
		states = append(states, p.lookUp(t.producer).state())
	}
	return states
}

// Unstable returns the first offset of the oldest transaction without a committed marker, or math.MaxInt64 if there is
// none. Markers below highWatermark are committed.
//
// The high watermark must not decrease from one call to the next, unless the state was read from the log again.
func (p *Producers) Unstable(highWatermark wire.Offset) wire.Offset {
	first := p.ended.uncommitted(highWatermark)
	if oldest := p.open.first; oldest != nil {
		first = min(first, oldest.start)
	}
	return first
}

// LastStable returns the last stable offset of a log, which is the end of what read_committed consumers may read. The argument
// unstable is the result of Producers.Unstable. Retention and DeleteRecords may remove the beginning of an open transaction, but
// consumers never read below the log start offset.
func LastStable(logStart, highWatermark, unstable wire.Offset) wire.Offset {
	return max(logStart, min(highWatermark, unstable))
}

// openTransactions is a list of the open transactions, ordered by their first offsets.
type openTransactions struct {
	first, last *openTransaction
	count       int
}

type openTransaction struct {
	producer       wire.ProducerID
	start          wire.Offset
	earlier, later *openTransaction
}

// add appends a transaction that begins at the end of the log.
func (o *openTransactions) add(producer wire.ProducerID, start wire.Offset) *openTransaction {
	t := &openTransaction{producer: producer, start: start, earlier: o.last}
	if o.last == nil {
		o.first = t
	} else {
		o.last.later = t
	}
	o.last = t
	o.count++
	return t
}

func (o *openTransactions) remove(t *openTransaction) {
	if t.earlier == nil {
		o.first = t.later
	} else {
		t.earlier.later = t.later
	}
	if t.later == nil {
		o.last = t.earlier
	} else {
		t.later.earlier = t.earlier
	}
	t.earlier = nil // a frozen producer may still point to t
	t.later = nil
	o.count--
}

// loadOpen replaces the list of open transactions by those of all producers.
func (p *Producers) loadOpen() {
	p.open = openTransactions{}
	open := slices.DeleteFunc(p.root.appendAll(nil), func(known *producer) bool { return known.currentTxnStart == wire.NoOffset })
	slices.SortFunc(open, func(a, b *producer) int { return cmp.Compare(a.currentTxnStart, b.currentTxnStart) })
	for _, known := range open {
		p.touch(known.id, known.lastSeen).transaction = p.open.add(known.id, known.currentTxnStart)
	}
}

// endedTransactions has the transactions whose markers may not be committed yet, in the order of the markers.
//
// If transaction A began before transaction B and ended after it, the list has only A: while B's marker is not committed,
// A's is not committed either, and A holds the last stable offset back further. So the first offsets in the list ascend,
// like the markers.
type endedTransactions []endedTransaction

type endedTransaction struct{ first, marker wire.Offset }

func (e *endedTransactions) add(first, marker wire.Offset) {
	list := *e
	earlier := sort.Search(len(list), func(i int) bool { return list[i].first >= first })
	*e = append(list[:earlier], endedTransaction{first, marker})
}

// uncommitted removes the transactions whose markers are below the high watermark, and returns the first offset of the
// oldest remaining transaction, or math.MaxInt64 if none remains.
func (e *endedTransactions) uncommitted(highWatermark wire.Offset) wire.Offset {
	list := *e
	*e = list[sort.Search(len(list), func(i int) bool { return list[i].marker >= highWatermark }):]
	if len(*e) == 0 {
		return math.MaxInt64
	}
	return (*e)[0].first
}
