package metadata

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// balancing is the part of an image that the next controller needs to continue the work of the planner.
type balancing struct {
	moves         sorted[Move]        // running moves, by partition
	pinned        sorted[TopicNumber] // topics that a client has placed
	clientMovedAt int64               // see PinsChanged
	// changedAt is the index of the last entry that has begun moves, or in which a client has reassigned partitions. A plan for
	// an earlier image does not know these moves.
	changedAt uint64
}

// Move is a running move of the planner. It is an ordinary reassignment that replaces the replica on one broker with a replica on
// another broker. If From and To are the same broker, the move is no reassignment: the replica has lost its directory, and copies
// the leader's log into another directory.
type Move struct {
	PartitionRef
	Goal     balance.Goal
	From, To wire.BrokerID
	Rate     int64 // bytes per second, as planned
	Budget   int64 // result of budgetOf for which Rate was planned
	Reason   string
}

func atMove(ref PartitionRef) position[Move] {
	return func(m Move) int { return m.compare(ref) }
}

// Moves returns the running moves of the planner, sorted by topic number and partition.
func (img *Image) Moves() []Move { return slices.Collect(img.balancing.moves.all()) }

// MoveCount returns the number of running moves of the planner.
func (img *Image) MoveCount() int { return img.balancing.moves.len() }

// MoveRate returns the bytes per second by which the copy of a partition may gain on the log end. It returns false unless the
// planner is moving the partition. CopiedByMove says which replica is the copy.
func (l *Local) MoveRate(tp wire.TopicPartition) (bytesPerSecond int64, ok bool) {
	if l.balancing.moves.len() == 0 {
		return 0, false
	}
	_, p, _ := l.partition(tp.Topic, tp.Partition)
	m, ok := l.balancing.moves.find(atMove(p.ref()))
	if !ok {
		return 0, false
	}
	return l.rateOf(&m), true
}

// CopiedByMove reports whether a broker's replica of a partition is the new replica of a move of the planner.
func (img *Image) CopiedByMove(tp wire.TopicPartition, of wire.BrokerID) bool {
	_, p, _ := img.partition(tp.Topic, tp.Partition)
	return img.copiedByMove(&p)&p.member(of) != 0
}

// copiedByMove returns the new replica of the planner's move of a partition. The set is empty if there is no such move.
func (img *Image) copiedByMove(p *partition) ReplicaSet {
	if m, ok := img.balancing.moves.find(atMove(p.ref())); ok {
		return p.member(m.To)
	}
	return 0
}

// rateOf returns the present rate of a move, which is at least 1. If an operator has changed the move's budget since it was
// planned, the rate has changed in proportion.
func (img *Image) rateOf(m *Move) int64 {
	budget := img.budgetOf(m)
	if budget == m.Budget || m.Budget <= 0 {
		return max(1, m.Rate)
	}
	return int64(max(1, min(float64(m.Rate)*float64(budget)/float64(m.Budget), math.MaxInt64/2)))
}

// budgetOf returns the setting from which the planner derives the rate of a move.
func (img *Image) budgetOf(m *Move) int64 {
	if b := img.broker(m.From); m.Goal == balance.Drain && b != nil && b.DrainRate > 0 {
		return b.DrainRate
	}
	return brokerNumber(settings.KeyBalanceRate, img.sources(nil))
}

// runsIn reports whether a move has not ended in this state of its partition.
func (m *Move) runsIn(p *partition) bool {
	if m.From == m.To {
		return p.member(m.To)&^p.isr != 0
	}
	return p.member(m.To)&p.adding != 0
}

// runs reports whether the partition of a move exists, and the move has not ended.
func (img *Image) runs(m *Move) bool {
	t := img.topic(m.Topic)
	if t == nil {
		return false
	}
	p, ok := t.partition(m.Partition)
	return ok && m.runsIn(&p)
}

func (r *MovesChanged) apply(d *draft) error {
	table := &d.balancing.moves
	for _, ref := range r.Dropped {
		*table = table.without(atMove(ref))
	}
	for i := range r.Set {
		m := &r.Set[i]
		if !d.runs(m) {
			return mismatch("partition %d of topic %d has no new replica on broker %d", m.Partition, m.Topic, m.To)
		}
		_, begun := table.find(atMove(m.PartitionRef))
		*table = table.with(*m, atMove(m.PartitionRef))
		if m.From == m.To && !begun { // the old log may have failed, or been damaged, before its whole directory failed
			if b := *d.broker(m.To); b.dropReplicas(func(ref PartitionRef) bool { return ref == m.PartitionRef }) {
				d.setBroker(&b)
			}
		}
	}
	d.balancing.changedAt = d.index
	return nil
}

// dropEndedMoves removes the moves from the table that these changes have completed or canceled.
func (d *draft) dropEndedMoves(changes []PartitionChange) {
	table := &d.balancing.moves
	for i := 0; i < len(changes) && table.len() > 0; i++ {
		at := atMove(PartitionRef{changes[i].Topic, changes[i].Partition})
		if m, ok := table.find(at); ok && !d.runs(&m) {
			*table = table.without(at)
		}
	}
}

// dropBalancing removes the pin and the moves of a deleted topic.
func (d *draft) dropBalancing(topic TopicNumber) {
	d.balancing.pinned = d.balancing.pinned.without(atNumber(topic))
	for m := range d.balancing.moves.all() {
		if m.Topic == topic {
			d.balancing.moves = d.balancing.moves.without(atMove(m.PartitionRef))
		}
	}
}

func (r *MovesChanged) fields(f *codec) {
	list(f, &r.Set, (*Move).fields)
	list(f, &r.Dropped, (*PartitionRef).fields)
}

func (m *Move) fields(f *codec) {
	m.PartitionRef.fields(f)
	number(f, &m.Goal)
	number(f, &m.From, &m.To)
	number(f, &m.Rate, &m.Budget)
	text(f, &m.Reason)
}

// hasBalancing reports whether a snapshot needs the part that balancingFields writes.
func (img *Image) hasBalancing() bool {
	b := &img.balancing
	return b.changedAt != 0 || b.clientMovedAt != 0 || b.pinned.len() > 0 || slices.ContainsFunc(img.brokers, (*broker).marked)
}

// brokerMarks is what a snapshot has about a broker in addition to its registration.
type brokerMarks struct {
	BrokerMarked
	drainRate int64
}

// balancingFields writes or reads the moves, pins and marks in a snapshot. It reads them after the brokers.
func (img *Image) balancingFields(f *codec) {
	b := &img.balancing
	moves, pinned := img.Moves(), slices.Collect(b.pinned.all())
	var marks []brokerMarks
	for _, one := range img.brokers {
		if one.marked() {
			marks = append(marks, brokerMarks{*one.marks(), one.DrainRate})
		}
	}
	list(f, &moves, (*Move).fields)
	numbers(f, &pinned)
	number(f, &b.clientMovedAt)
	number(f, &b.changedAt)
	list(f, &marks, func(m *brokerMarks, f *codec) {
		f.structure(m.fields)
		number(f, &m.drainRate)
	})
	if !f.reads() {
		return
	}
	var unique [2]bool
	b.moves, unique[0] = sortedRefs(moves, func(x, y Move) int { return x.compare(y.PartitionRef) })
	b.pinned, unique[1] = sortedRefs(pinned, func(x, y TopicNumber) int { return atNumber(y)(x) })
	if unique != [2]bool{true, true} {
		f.r.fail("a move or a pinned topic is listed twice")
	}
	for i := range marks {
		of := img.broker(marks[i].Broker)
		if of == nil || !of.mark(&marks[i].BrokerMarked) {
			f.r.fail("the marks of broker %d do not fit its registration", marks[i].Broker)
			return
		}
		of.DrainRate = marks[i].drainRate
	}
}

// validateBalancing checks the decoded moves and pins against the topics.
func (d *draft) validateBalancing() error {
	for m := range d.balancing.moves.all() {
		if !d.runs(&m) {
			return fmt.Errorf("%w: partition %d of topic %d has a move, but no new replica", ErrMalformed, m.Partition, m.Topic)
		}
	}
	for number := range d.balancing.pinned.all() {
		if d.topic(number) == nil {
			return fmt.Errorf("%w: topic %d is pinned, but does not exist", ErrMalformed, number)
		}
	}
	return nil
}
