package metadata

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

func aboutMoves(e *wire.Event) bool {
	return e.Kind == wire.EventMoveBegan || e.Kind == wire.EventMoveEnded || e.Kind == wire.EventMoveCanceled || e.Kind == wire.EventReplicaMoved
}

// moves adds an event for each move that the records of a log entry begin, complete or cancel.
func (n *noting) moves(records []Record) {
	if !n.img.Balances() {
		return
	}
	var table MovesChanged
	var changes []PartitionChange
	for _, rec := range records {
		switch r := rec.(type) {
		case *MovesChanged:
			table = *r
		case *PartitionsChanged:
			changes = r.Changes
		case *ReplicaMoved:
			n.addMove(wire.EventReplicaMoved, PartitionRef{r.Topic, r.Partition}, r.Broker, "")
		}
	}
	running := n.img.balancing.moves
	for _, ref := range table.Dropped {
		m, _ := running.find(atMove(ref))
		n.addMove(wire.EventMoveCanceled, ref, m.To, n.whyCanceled(ref))
	}
	reordered := len(changes) - len(table.Dropped)
	for i := range table.Set {
		m := &table.Set[i]
		if _, begun := running.find(atMove(m.PartitionRef)); !begun { // otherwise only the rate changes
			reordered--
			n.addMove(wire.EventMoveBegan, m.PartitionRef, m.To, replaces(m)+", because "+m.Reason)
		}
	}
	for i := 0; i < len(changes) && running.len() > 0; i++ {
		c := &changes[i]
		m, ok := running.find(atMove(PartitionRef{c.Topic, c.Partition}))
		if ok && m.completedBy(n.img, c) && !slices.Contains(table.Dropped, m.PartitionRef) {
			n.addMove(wire.EventMoveEnded, m.PartitionRef, m.To, replaces(&m))
		}
	}
	if n.plans() && reordered > 0 {
		n.add(wire.EventReordered, wire.NoBroker, "the preferred leaders were not evenly distributed")
		n.events[len(n.events)-1].Partitions = reordered
	}
}

// plans reports whether the command carries out a plan.
func (n *noting) plans() bool {
	_, is := n.command.(ChangeMoves)
	return is
}

func (n *noting) addMove(kind wire.EventKind, ref PartitionRef, to wire.BrokerID, why string) {
	n.events = append(n.events, wire.Event{
		Kind: kind, Time: n.now, Last: n.now, Broker: to, Why: why, Topic: n.img.topic(ref.Topic).name, Partition: ref.Partition,
	})
}

func replaces(m *Move) string {
	if m.From == m.To {
		return "it replaces the replica on another disk of this broker"
	}
	return fmt.Sprintf("it replaces the replica on broker %d", m.From)
}

// completedBy reports whether a change of the move's partition completes the move. img is the image before the change.
func (m *Move) completedBy(img *Image, c *PartitionChange) bool {
	p, _ := img.topic(m.Topic).partition(m.Partition)
	if c.Replicas != nil {
		p.replicas, p.adding = c.Replicas, c.Adding
	}
	p.isr = c.ISR
	return p.member(m.To) != 0 && !m.runsIn(&p)
}

func (n *noting) whyCanceled(ref PartitionRef) string {
	plan, _ := n.command.(ChangeMoves)
	tp := wire.TopicPartition{Topic: n.img.topic(ref.Topic).id, Partition: ref.Partition}
	if i := slices.IndexFunc(plan.Cancel, func(c balance.Cancel) bool { return c.TopicPartition == tp }); i >= 0 {
		return plan.Cancel[i].Reason
	}
	return "a client has taken the partition over"
}
