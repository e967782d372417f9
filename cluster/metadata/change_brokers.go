package metadata

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// ChangeBrokers fences brokers, unfences them, or marks them as shutting down. The same log entry also changes the partitions of these
// brokers, so that no fenced broker is in an ISR at any time. Brokers that failed together must be in one command. Otherwise the first
// command could elect a replica on another dead broker. The reply is an error or nil.
type ChangeBrokers struct {
	Brokers []BrokerState
}

// BrokerState is the new state of a broker.
type BrokerState struct {
	ID           wire.BrokerID
	Epoch        uint64 // broker epoch; the command is refused if the broker has another one
	Fenced       bool
	ShuttingDown bool
	Why          string // why the controller fences the broker; the event EventBrokerLost shows this reason
}

// Decide implements Command.
func (c ChangeBrokers) Decide(img *Image, env Env) Decision {
	var records []Record
	after := make(map[wire.BrokerID]availability, len(c.Brokers))
	for _, s := range c.Brokers {
		b := img.broker(s.ID)
		if b == nil {
			return refused(brokerUnknown(s.ID))
		}
		if _, twice := after[s.ID]; twice {
			return refused(wire.Errorf(wire.InvalidRequest, "broker %d is listed more than once", s.ID))
		}
		if b.Epoch != s.Epoch {
			return refused(wire.Errorf(wire.StaleBrokerEpoch, "broker %d is in broker epoch %d, not %d", s.ID, b.Epoch, s.Epoch))
		}
		after[s.ID] = availabilityOf(s.Fenced, s.ShuttingDown)
		if b.Fenced != s.Fenced || b.ShuttingDown != s.ShuttingDown {
			records = append(records, &BrokerChanged{
				Broker: s.ID, Epoch: s.Epoch, Fenced: s.Fenced, ShuttingDown: s.ShuttingDown, Draining: b.Draining,
			})
		}
	}
	if len(records) == 0 {
		return Decision{}
	}
	return Decision{Records: append(records, partitionsChanged(c.partitions(img, env, after))...)}
}

// partitions returns the changes of all partitions that have a replica on these brokers.
func (c ChangeBrokers) partitions(img *Image, env Env, after map[wire.BrokerID]availability) []PartitionChange {
	then := img.availabilityAfter(after)
	var changes []PartitionChange
	var of *topic
	var r rules
	for _, at := range img.hostedByAny(c.Brokers) {
		if of == nil || of.number != at.Topic {
			of = img.topic(at.Topic)
			r = img.rulesOf(of, env, then)
		}
		p, _ := of.partition(at.Partition)
		if r.removeUnavailable(&p, after) {
			changes = append(changes, r.next(&p))
		}
	}
	return changes
}

// availabilityAfter returns a function that predicts the availability of replicas. The given map has an entry for each broker whose
// state changes: the new availability of that broker's replicas.
func (img *Image) availabilityAfter(changed map[wire.BrokerID]availability) availabilityFunc {
	return func(p *partition, replica int) availability {
		s, changes := changed[p.replicas[replica]]
		if !changes || img.replicaLost(p, replica) {
			return img.availability(p, replica)
		}
		return s
	}
}

// hostedByAny returns the partitions that have a replica on any of the brokers, in order.
func (img *Image) hostedByAny(brokers []BrokerState) []PartitionRef {
	var refs []PartitionRef
	for _, s := range brokers {
		for t, p := range img.hosted(s.ID) {
			refs = append(refs, PartitionRef{t.number, p.number})
		}
	}
	if len(brokers) == 1 {
		return refs
	}
	slices.SortFunc(refs, PartitionRef.compare)
	return slices.Compact(refs)
}

func (ref PartitionRef) compare(other PartitionRef) int {
	return cmp.Or(cmp.Compare(ref.Topic, other.Topic), cmp.Compare(ref.Partition, other.Partition))
}

// removeUnavailable removes replicas from the ISR if their brokers are fenced or shutting down after the command. It returns
// true if the partition needs a new partition epoch, for one of two reasons:
//
//   - Such a broker has a replica of the partition, in the ISR or not. A proposal to add this replica to the ISR may be in the
//     network, and the new epoch invalidates that proposal.
//   - The partition has no leader, and one of its brokers becomes usable. The caller then tries to elect a leader.
func (r *rules) removeUnavailable(p *partition, after map[wire.BrokerID]availability) bool {
	var leaving ReplicaSet
	elects := false
	for i, id := range p.replicas {
		s, changes := after[id]
		switch {
		case changes && s != usable:
			leaving |= 1 << i
		case changes && p.leader == noLeader:
			elects = true
		}
	}
	if p.isr&^leaving == 0 && p.leader != noLeader && r.leaderAvailability(p) == shuttingDown {
		leaving &^= 1 << p.leader // no other replica can lead, so the leader stays
	}
	r.leaveISR(p, leaving)
	return leaving != 0 || elects
}
