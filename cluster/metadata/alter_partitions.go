package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// AlterPartitions proposes new ISRs for partitions that the broker leads. The reply is a []error in the order of
// Proposals. The reply does not have the new ISRs. The leader takes them from its metadata image, and so sees all changes of a
// partition in the order of the metadata log.
type AlterPartitions struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Proposals   []ISRProposal
}

// ISRProposal proposes an ISR for a partition. The proposal is valid only in the leader epoch and the partition epoch that
// it names.
type ISRProposal struct {
	Topic          wire.TopicID
	Partition      int32
	LeaderEpoch    wire.LeaderEpoch
	PartitionEpoch wire.PartitionEpoch
	ISR            []ISRMember
}

// ISRMember is a replica in the proposed ISR. The field Incarnation names the incarnation of the replica's broker that caught up
// with the leader. If that broker has restarted since then, the controller refuses the proposal.
type ISRMember struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// Decide implements Command.
func (c AlterPartitions) Decide(img *Image, env Env) Decision {
	reply := make([]error, len(c.Proposals))
	var changes []PartitionChange
	seen := make(map[wire.TopicPartition]bool, len(c.Proposals))
	for i, m := range c.Proposals {
		tp := wire.TopicPartition{Topic: m.Topic, Partition: m.Partition}
		if seen[tp] {
			reply[i] = wire.Errorf(wire.InvalidRequest, "%s is listed more than once", tp)
			continue
		}
		seen[tp] = true
		change, err := c.decide(img, env, m)
		reply[i] = err
		if change != nil {
			changes = append(changes, *change)
		}
	}
	return Decision{Records: img.replicasChanged(changes), Reply: reply}
}

// decide decides on one proposal. If the proposal names the present epochs, the partition gets a new partition epoch, even
// if the proposal is refused. The new epoch invalidates copies of the proposal that may still be in the network. The leader
// waits for the new epoch: from then on, no such copy can take effect.
func (c AlterPartitions) decide(img *Image, env Env, m ISRProposal) (*PartitionChange, error) {
	t, p, ok := img.partition(m.Topic, m.Partition)
	b := img.broker(c.Broker)
	switch {
	case t == nil:
		return nil, wire.Errorf(wire.UnknownTopicID, "no topic has id %s", m.Topic)
	case !ok:
		return nil, wire.Errorf(wire.UnknownTopicOrPartition, "%s has no partition %d", t.name, m.Partition)
	case b == nil || b.Incarnation != c.Incarnation:
		return nil, wire.Errorf(wire.StaleBrokerEpoch, "broker %d has restarted or was removed since it sent the request", c.Broker)
	case p.leaderID() != c.Broker || p.leaderEpoch != m.LeaderEpoch:
		return nil, wire.Errorf(wire.FencedLeaderEpoch, "%s-%d is led by broker %d in leader epoch %d",
			t.name, m.Partition, p.leaderID(), p.leaderEpoch)
	case p.partitionEpoch != m.PartitionEpoch:
		return nil, wire.Errorf(wire.InvalidUpdateVersion, "%s-%d is in partition epoch %d, not %d",
			t.name, m.Partition, p.partitionEpoch, m.PartitionEpoch)
	}
	r := img.rulesOf(t, env, img.availability)
	proposed, err := img.members(&p, m.ISR)
	if err == nil && !proposed.has(int(p.leader)) {
		err = wire.Errorf(wire.InvalidRequest, "the ISR of %s-%d must contain its leader", t.name, m.Partition)
	}
	if err == nil && r.leaderAvailability(&p) == silent && p.elr|p.isr&^proposed != 0 {
		// The leader may have died after it sent the proposal. The proposal would remove replicas from the ISR or the
		// ELR, and these may then be the last ones with all committed records.
		err = wire.Errorf(wire.IneligibleReplica,
			"the ISR of %s-%d cannot change before the controller receives a heartbeat of broker %d again",
			t.name, m.Partition, c.Broker)
	}
	if err == nil {
		r.leaveISR(&p, p.isr&^proposed)
		p.isr |= proposed
		p.elr &^= proposed
		img.completeReassignment(&r, &p)
	}
	change := r.next(&p)
	return &change, err
}

// leadsWhileShuttingDown reports whether a broker is the leader of the partition, and is shutting down. Such a leader stays
// in the ISR until another replica can lead.
func (img *Image) leadsWhileShuttingDown(p *partition, id wire.BrokerID) bool {
	return id == p.leaderID() && img.leaderAvailability(p) == shuttingDown
}

// members returns the replicas that a proposal names, or an error if one of them cannot be in sync.
func (img *Image) members(p *partition, isr []ISRMember) (set ReplicaSet, err error) {
	for _, m := range isr {
		b := img.broker(m.Broker)
		switch member := p.member(m.Broker); {
		case member == 0:
			return 0, wire.Errorf(wire.InvalidRequest, "broker %d has no replica of the partition", m.Broker)
		case !b.Usable() && !img.leadsWhileShuttingDown(p, m.Broker):
			return 0, wire.Errorf(wire.IneligibleReplica, "broker %d is fenced, is shutting down, or has no log directory that works", m.Broker)
		case img.replicaLost(p, slices.Index(p.replicas, m.Broker)):
			return 0, wire.Errorf(wire.IneligibleReplica, "broker %d cannot use its replica", m.Broker)
		case b.Incarnation != m.Incarnation:
			return 0, wire.Errorf(wire.IneligibleReplica, "broker %d has restarted since it was in sync", m.Broker)
		default:
			set |= member
		}
	}
	return set, nil
}
