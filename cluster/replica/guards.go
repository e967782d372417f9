package replica

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Guards hold back every batch that would open a transaction in a partition (KIP-890). The producer's coordinator must
// first confirm that the partition belongs to the transaction. Otherwise a late batch could open a transaction, and no
// marker would ever end it. Only the leader has guards, and they last for one leader epoch. The type T has the data that
// the replica actor needs to handle a batch.
//
//	first batch --> asked --confirmed--> the batch is appended: the open transaction replaces the guard
//	                  |  later batches of the producer wait behind the first one
//	                  '-- a batch of a newer epoch arrives, or a marker that ends the transaction (see Ended): the guard is removed,
//	                      and the coordinator's answer is ignored
//
// An answer that arrives after a marker may be about the transaction that this marker has ended. So each guard has a number, and
// an answer counts only for the guard that it names.
type Guards[T any] struct {
	producers *Producers
	maxBytes  int
	byID      map[wire.ProducerID]*guard[T]
	numbered  uint64 // number of the newest guard
	bytes     int    // size of all waiting batches
}

type guard[T any] struct {
	number    uint64
	epoch     wire.ProducerEpoch
	version   wire.TransactionVersion
	first     wire.Sequence // lowest sequence of the batches that have waited
	since     time.Time     // when the coordinator was first asked
	asked     bool          // the leader waits for the coordinator's answer
	confirmed bool          // the next batch may open the transaction
	waiting   []T           // in the order of arrival
	bytes     int           // size of the waiting batches
}

// Admission says whether a batch has to wait. If not, the leader calls Producers.Check next.
type Admission[T any] struct {
	Held bool // the batch waits for the coordinator
	// Ask is the number of a new guard, or 0 if there is none. For a new guard, the leader asks the coordinator, and
	// passes the answer to Guards.Answered.
	Ask uint64
	// Fenced has the waiting batches of an older epoch. The leader refuses them with INVALID_PRODUCER_EPOCH.
	Fenced []T
}

// Released has batches that no longer wait, in the order of their arrival. If Err is nil, the leader handles them again.
// Otherwise it refuses them.
type Released[T any] struct {
	Batches []T
	Err     error
	// AskAgain means that no batch is released yet. The leader asks the coordinator again after ConcurrentPause.
	AskAgain bool
}

const (
	// ConcurrentPause is the pause before a leader asks again, while the coordinator is still ending the producer's
	// previous transaction.
	ConcurrentPause = 20 * time.Millisecond
	// concurrentPatience is how long the leader repeats the question before the client gets CONCURRENT_TRANSACTIONS.
	concurrentPatience = 100 * time.Millisecond
	// heldOverhead is the memory that a waiting batch takes besides its records, in bytes.
	heldOverhead = 256
	// maxRemembered limits the memory for guards without waiting batches. After a temporary error of the coordinator, the
	// leader keeps the guard until the producer repeats its first batch. Otherwise a later batch could be appended
	// first. But if there are more than maxRemembered guards in total, the leader removes the guard right after the error.
	maxRemembered = 1000
)

// NewGuards returns the guards of a leader epoch. At most maxBytes of batches wait at the same time.
func NewGuards[T any](producers *Producers, maxBytes int) *Guards[T] {
	return &Guards[T]{producers: producers, maxBytes: maxBytes}
}

// Admit decides whether a client's transactional batch is refused, waits for the coordinator, or can be appended.
// The parameter "request" is the actor's data for the batch, and the parameter "bytes" is the size of the batch.
// An error means that the batch is refused.
//
// With TransactionV1, the older protocol for transactions, a producer that is new in this partition may begin with any
// sequence. So the guard remembers the lowest sequence that has waited. After the coordinator's answer, Admit refuses
// batches with a higher sequence until the batch with this sequence is appended.
func (g *Guards[T]) Admit(b Batch, bytes int, request T, now time.Time) (a Admission[T], err error) {
	if g.producers.needsNoGuard(b) {
		return a, nil
	}
	held := g.byID[b.Producer]
	if held != nil && b.Epoch < held.epoch {
		return a, wire.Errorf(wire.InvalidProducerEpoch, "producer %d has begun epoch %d, the batch has epoch %d", b.Producer, held.epoch, b.Epoch)
	}
	if held != nil && b.Epoch > held.epoch {
		a.Fenced = g.remove(b.Producer, held)
		held = nil
	}
	if held == nil || !held.asked {
		if _, isDuplicate, err := g.producers.Check(b); isDuplicate || err != nil {
			return a, err
		}
		if held != nil && b.Sequence > held.first && g.producers.lookUp(b.Producer) == nil {
			return a, wire.Errorf(wire.OutOfOrderSequenceNumber,
				"producer %d sent sequence %d, but sequence %d is not appended yet", b.Producer, b.Sequence, held.first)
		}
		if held != nil && held.confirmed {
			return a, nil
		}
	}
	if g.bytes > 0 && g.bytes+bytes+heldOverhead > g.maxBytes {
		return a, wire.Errorf(wire.NotEnoughReplicas, "too many batches wait for the coordinators of their transactions")
	}
	if held == nil || !held.asked {
		held = g.ask(b, held, now)
		a.Ask = held.number
	}
	a.Held = true
	held.first = min(held.first, b.Sequence)
	held.waiting = append(held.waiting, request)
	held.bytes += bytes + heldOverhead
	g.bytes += bytes + heldOverhead
	return a, nil
}

// needsNoGuard reports whether a transactional batch needs no guard, because its transaction is open in this partition,
// or its epoch is older than the producer's. Producers.Check refuses an old epoch with INVALID_PRODUCER_EPOCH, from
// which clients recover. CheckEnlisted must not refuse such a batch with INVALID_TXN_STATE: this is fatal for some clients.
func (p *Producers) needsNoGuard(b Batch) bool {
	known := p.lookUp(b.Producer)
	return known != nil && (b.Epoch < known.epoch || b.Epoch == known.epoch && known.currentTxnStart != wire.NoOffset)
}

// ask creates the guard of a producer. The parameter "previous" is nil, or an old guard of the producer that the
// coordinator could not confirm.
func (g *Guards[T]) ask(b Batch, previous *guard[T], now time.Time) *guard[T] {
	g.numbered++
	next := &guard[T]{number: g.numbered, epoch: b.Epoch, version: b.Version, first: b.Sequence, since: now, asked: true}
	if previous != nil {
		next.first = min(next.first, previous.first)
	}
	if g.byID == nil {
		g.byID = make(map[wire.ProducerID]*guard[T])
	}
	g.byID[b.Producer] = next
	return next
}

// CheckEnlisted checks a transaction before the group coordinator appends its offsets. The transaction must be open in
// this partition, or its coordinator must have confirmed that the partition belongs to it. An error means that a marker
// has ended the transaction, or that the group coordinator has not requested the confirmation.
func (g *Guards[T]) CheckEnlisted(b Batch) error {
	held := g.byID[b.Producer]
	confirmed := held != nil && held.confirmed && held.epoch == b.Epoch
	if g.producers.needsNoGuard(b) || confirmed {
		return nil
	}
	return wire.Errorf(wire.InvalidTxnState, "the transaction of producer %d in epoch %d is not open", b.Producer, b.Epoch)
}

// Stands reports whether a guard still waits for the coordinator's answer.
func (g *Guards[T]) Stands(id wire.ProducerID, number uint64) bool {
	held := g.byID[id]
	return held != nil && held.number == number && held.asked
}

// Answered handles the coordinator's answer for a guard. refusal is nil if the partition belongs to the transaction.
// An answer for a removed guard has no effect.
func (g *Guards[T]) Answered(id wire.ProducerID, number uint64, refusal error, now time.Time) Released[T] {
	if !g.Stands(id, number) {
		return Released[T]{}
	}
	held := g.byID[id]
	code := wire.Code(refusal)
	if refusal != nil && code == wire.ConcurrentTransactions && held.version >= wire.TransactionV2 && now.Sub(held.since) < concurrentPatience {
		return Released[T]{AskAgain: true}
	}
	released := Released[T]{Batches: g.release(held), Err: refusal}
	held.asked, held.confirmed = false, refusal == nil
	remember := code.Retriable() && held.version < wire.TransactionV2 && g.producers.lookUp(id) == nil && len(g.byID) <= maxRemembered
	if refusal != nil && !remember {
		delete(g.byID, id)
	}
	return released
}

// Appended removes the guard of a producer whose transaction is now open.
func (g *Guards[T]) Appended(id wire.ProducerID) {
	if len(g.byID) > 0 {
		delete(g.byID, id)
	}
}

// Ended removes the guard of a producer, because a marker was appended. In TransactionV2, the marker that ends a transaction
// has the epoch of the producer's next transaction. So a guard with the same epoch as the marker belongs to that next
// transaction, and stays.
func (g *Guards[T]) Ended(m Marker) Released[T] {
	held := g.byID[m.Producer]
	if held == nil || m.Epoch < held.epoch || m.Epoch == held.epoch && m.Version >= wire.TransactionV2 {
		return Released[T]{}
	}
	released := Released[T]{Batches: g.remove(m.Producer, held)}
	if m.Epoch > held.epoch {
		released.Err = wire.Errorf(wire.InvalidProducerEpoch, "producer %d has epoch %d, the batch has epoch %d", m.Producer, m.Epoch, held.epoch)
	} else {
		released.Err = wire.Errorf(wire.InvalidTxnState, "the transaction of producer %d has ended", m.Producer)
	}
	return released
}

// Drain removes all guards, and returns the waiting batches.
func (g *Guards[T]) Drain() (all []T) {
	for id, held := range g.byID {
		all = append(all, g.remove(id, held)...)
	}
	return all
}

// Expire removes the guards that were created before the given time, except those that wait for the coordinator's answer.
func (g *Guards[T]) Expire(before time.Time) {
	for id, held := range g.byID {
		if !held.asked && held.since.Before(before) {
			delete(g.byID, id)
		}
	}
}

func (g *Guards[T]) remove(id wire.ProducerID, held *guard[T]) []T {
	delete(g.byID, id)
	return g.release(held)
}

func (g *Guards[T]) release(held *guard[T]) []T {
	waiting := held.waiting
	g.bytes -= held.bytes
	held.waiting, held.bytes = nil, 0
	return waiting
}
