package replica

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// rememberedBatches is the number of batches that are stored for each producer, to find duplicates. Clients have at
// most five batches in flight for each partition.
const rememberedBatches = 5

// Batch has the fields of a record batch that the rules of idempotence and transactions need.
type Batch struct {
	Producer      wire.ProducerID
	Epoch         wire.ProducerEpoch
	Sequence      wire.Sequence // of the first record; -1 if a coordinator has written the batch
	Count         int32         // number of records, at least 1
	Timestamp     int64         // largest timestamp, in milliseconds since 1970
	Transactional bool
	// Version is the version of the transaction protocol that the client uses. The log does not store it, so only the
	// leader's checks use it.
	Version wire.TransactionVersion
}

func (b Batch) lastSequence() wire.Sequence { return b.Sequence.Next(b.Count - 1) }

// Producers is the state of a partition's idempotent and transactional producers. The same batches in the same order
// give the same state on every replica, and after every restart. Only the expiry times of producers may differ, because
// they depend on the broker's clock. transactions.go has the part about transactions.
type Producers struct {
	ProducerSet
	generation uint64 // number of calls of Freeze
	open       openTransactions
	ended      endedTransactions
}

// ProducerSet has the producers of a partition. Its lists take time in proportion to the producers, so an actor passes the result of
// Producers.Freeze to another goroutine, which asks for them.
type ProducerSet struct {
	root  *producer // see producer_tree.go
	count int
}

type producer struct {
	node
	id               wire.ProducerID
	epoch            wire.ProducerEpoch
	coordinatorEpoch int32                // coordinator epoch in the last transaction marker; -1 without a marker
	lastTimestamp    int64                // timestamp in the last batch or marker, in milliseconds since 1970
	lastSeen         int64                // when the last batch or marker was appended, by the broker's clock, in milliseconds since 1970
	batches          []wire.ProducerBatch // last batches of this epoch, in the order of the log

	currentTxnStart wire.Offset      // first offset of the open transaction; NoOffset without one
	transaction     *openTransaction // entry of the open transaction in Producers.open; not for readers of a frozen set
}

// NewProducers returns the state of an empty log.
func NewProducers() *Producers { return &Producers{} }

// Len returns the number of known producers.
func (s ProducerSet) Len() int { return s.count }

// Check validates a batch before it is appended. For transactional batches of clients, the leader calls Guards.Admit first.
//
//   - A batch that was appended before is a duplicate. The producer gets the original offset, and the batch is not appended
//     again.
//   - A batch with an older epoch is fenced: INVALID_PRODUCER_EPOCH.
//   - A new epoch begins with sequence 0. Within an epoch, each batch continues the sequence of the previous batch;
//     after the largest sequence comes 0. Otherwise the result is OUT_OF_ORDER_SEQUENCE_NUMBER.
//   - An unknown producer is new, or its state has expired. It may begin with any sequence (KIP-360). But in
//     TransactionV2 each transaction has a new epoch, so even an unknown producer must begin with 0.
//   - While a producer has an open transaction, its batches must be transactional. Others are refused: INVALID_TXN_STATE.
//
// Check treats a batch that is older than all remembered batches as out of order, and not as a duplicate. The reason is that
// clients treat a duplicate as success, but the log may lack the old batch. For example, the leader may have rejected the first
// batch of an unknown producer, and appended the second batch. If the producer then sends the first batch again, it must get an error.
//
// The batches of coordinators have no sequence, and cannot be duplicates.
func (p *Producers) Check(b Batch) (duplicate wire.ProducerBatch, isDuplicate bool, err error) {
	known := p.lookUp(b.Producer)
	if known == nil {
		if b.Version >= wire.TransactionV2 && b.Sequence > 0 {
			return duplicate, false, wire.Errorf(wire.OutOfOrderSequenceNumber,
				"producer %d is unknown in this partition: its first batch has sequence %d, but must have sequence 0",
				b.Producer, b.Sequence)
		}
		return duplicate, false, nil
	}
	if b.Epoch < known.epoch {
		return duplicate, false, known.fence(b.Epoch)
	}
	if b.Sequence >= 0 {
		if duplicate, isDuplicate, err = known.checkSequence(b); isDuplicate || err != nil {
			return duplicate, isDuplicate, err
		}
	}
	if known.currentTxnStart != wire.NoOffset && !b.Transactional {
		return duplicate, false, wire.Errorf(wire.InvalidTxnState, "producer %d has an open transaction, but the batch is not transactional", b.Producer)
	}
	return duplicate, false, nil
}

func (known *producer) fence(epoch wire.ProducerEpoch) error {
	return wire.Errorf(wire.InvalidProducerEpoch, "producer %d has begun epoch %d, so epoch %d is fenced", known.id, known.epoch, epoch)
}

func (known *producer) checkSequence(b Batch) (duplicate wire.ProducerBatch, isDuplicate bool, err error) {
	if b.Epoch > known.epoch {
		if b.Sequence != 0 {
			return duplicate, false, wire.Errorf(wire.OutOfOrderSequenceNumber,
				"the first batch of producer %d in epoch %d has sequence %d, but must have sequence 0",
				b.Producer, b.Epoch, b.Sequence)
		}
		return duplicate, false, nil
	}
	last := b.lastSequence()
	for _, old := range known.batches {
		if old.LastSequence == last && old.OffsetDelta == b.Count-1 {
			return old, true, nil
		}
	}
	expected := wire.Sequence(0) // if the log has only a marker with this epoch, and no batch yet
	if n := len(known.batches); n > 0 {
		expected = known.batches[n-1].LastSequence.Next(1)
	}
	if b.Sequence != expected {
		return duplicate, false, wire.Errorf(wire.OutOfOrderSequenceNumber,
			"producer %d sent sequence %d, but sequence %d is next", b.Producer, b.Sequence, expected)
	}
	return duplicate, false, nil
}

// Appended updates the state after a batch was appended to the log. base is the offset of the batch's first record. now is
// the time of the broker's clock, in milliseconds since 1970. Appended does not check the batch, because only the leader may
// refuse a batch.
func (p *Producers) Appended(b Batch, base wire.Offset, now int64) {
	known := p.touch(b.Producer, now)
	known.enter(b.Epoch)
	known.lastTimestamp = b.Timestamp
	if b.Sequence >= 0 {
		known.remember(wire.ProducerBatch{
			Producer: b.Producer, Epoch: b.Epoch, LastSequence: b.lastSequence(),
			LastOffset: base + wire.Offset(b.Count-1), OffsetDelta: b.Count - 1, Timestamp: b.Timestamp,
		})
	}
	if b.Transactional && known.currentTxnStart == wire.NoOffset {
		known.currentTxnStart = base
		known.transaction = p.open.add(known.id, base)
	}
}

// enter sets the epoch. In a new epoch the sequences begin at 0 again, so enter removes the remembered batches.
func (known *producer) enter(epoch wire.ProducerEpoch) {
	if known.epoch != epoch {
		known.epoch, known.batches = epoch, known.batches[:0]
	}
}

func (known *producer) remember(b wire.ProducerBatch) {
	if len(known.batches) == rememberedBatches {
		known.batches = append(known.batches[:0], known.batches[1:]...)
	}
	known.batches = append(known.batches, b)
}

// Load restores the state from a snapshot, in which the batches of each producer are sorted from old to new. Afterwards the caller calls
// Appended for each batch, and Ended for each marker, that the log has after the snapshot. A producer without an append time gets now.
func (p *Producers) Load(batches []wire.ProducerBatch, now int64) {
	for _, b := range batches {
		known := p.touch(b.Producer, cmp.Or(b.AppendedAt, now))
		known.enter(b.Epoch)
		known.coordinatorEpoch, known.currentTxnStart = b.CoordinatorEpoch, b.CurrentTxnStart
		known.lastTimestamp = b.Timestamp
		if b.LastSequence >= 0 {
			known.remember(b)
		}
	}
	p.loadOpen()
}

// sorted returns all producers, ordered by id.
func (s ProducerSet) sorted() []*producer {
	all := s.root.appendAll(make([]*producer, 0, s.count))
	slices.SortFunc(all, func(a, b *producer) int { return cmp.Compare(a.id, b.id) })
	return all
}

// Snapshot returns the state for Load: every remembered batch, ordered by producer, oldest first. A producer without remembered
// batches has one entry, with LastSequence -1. The result is never nil.
func (s ProducerSet) Snapshot() []wire.ProducerBatch {
	all := make([]wire.ProducerBatch, 0, s.count)
	for _, known := range s.sorted() {
		first := len(all)
		all = append(all, known.batches...)
		if len(known.batches) == 0 {
			all = append(all, wire.ProducerBatch{Producer: known.id, Epoch: known.epoch, LastSequence: -1, LastOffset: wire.NoOffset})
		}
		for i := first; i < len(all); i++ {
			all[i].CoordinatorEpoch, all[i].CurrentTxnStart = known.coordinatorEpoch, known.currentTxnStart
			all[i].AppendedAt = known.lastSeen
		}
		all[len(all)-1].Timestamp = known.lastTimestamp
	}
	return all
}

// Before is like Snapshot, but has only the remembered batches and the open transactions that began below an offset.
func (s ProducerSet) Before(offset wire.Offset) []wire.ProducerBatch {
	older := slices.DeleteFunc(s.Snapshot(), func(b wire.ProducerBatch) bool { return b.LastSequence < 0 || b.LastOffset >= offset })
	for i := range older {
		if older[i].CurrentTxnStart >= offset {
			older[i].CurrentTxnStart = wire.NoOffset
		}
	}
	return older
}

// Newest is like Snapshot, but keeps only about the given number of entries: those of the latest batches, and those
// of producers with an open transaction.
func (s ProducerSet) Newest(entries int) []wire.ProducerBatch {
	all := s.Snapshot()
	if len(all) <= entries {
		return all
	}
	offsets := make([]wire.Offset, len(all))
	for i := range all {
		offsets[i] = all[i].LastOffset
	}
	slices.Sort(offsets)
	lastDropped := offsets[len(all)-entries-1]
	return slices.DeleteFunc(all, func(b wire.ProducerBatch) bool {
		return b.LastOffset <= lastDropped && b.CurrentTxnStart == wire.NoOffset
	})
}

// States returns the description of each producer, ordered by id.
func (s ProducerSet) States() []wire.ProducerState {
	states := make([]wire.ProducerState, 0, s.count)
	for _, known := range s.sorted() {
		states = append(states, known.state())
	}
	return states
}

func (known *producer) state() wire.ProducerState {
	state := wire.ProducerState{
		Producer: known.id, Epoch: known.epoch, LastSequence: -1, LastOffset: wire.NoOffset,
		LastTimestamp: known.lastTimestamp, CoordinatorEpoch: known.coordinatorEpoch, CurrentTxnStart: known.currentTxnStart,
	}
	if n := len(known.batches); n > 0 {
		state.LastSequence, state.LastOffset = known.batches[n-1].LastSequence, known.batches[n-1].LastOffset
	}
	return state
}

// Expire removes the producers without an open transaction whose last batch or marker arrived before cutoff. It returns
// their number. cutoff is a time of the broker's clock, in milliseconds since 1970. An actor calls ExpireSome instead.
//
// Kafka: uses the timestamps of the records, so a producer that imports old records expires while it is active.
// Troupe uses the time at which the broker appended the last batch or marker.
func (p *Producers) Expire(cutoff int64) int {
	before := p.count
	for more := true; more; {
		_, more = p.ExpireSome(cutoff)
	}
	return before - p.count
}
