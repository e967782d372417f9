package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// AlterReassignments moves partitions to other brokers, or cancels such a move. Each reassignment begins or is
// refused independently of the others. The reply is a []wire.PartitionOutcome in the order of Partitions. The log entry
// that adds the last new replica to the ISR usually also completes the reassignment. Otherwise CompleteReassignments
// completes it later.
//
// The command comes from a client. It takes its partitions over from the planner: see pins.go.
type AlterReassignments wire.AlterReassignments

// Decide implements Command.
func (c AlterReassignments) Decide(img *Image, env Env) Decision {
	reply := make([]wire.PartitionOutcome, len(c.Partitions))
	var changes []PartitionChange
	var taken takeover
	seen := make(map[PartitionRef]bool, len(c.Partitions))
	for i, m := range c.Partitions {
		t, p, err := img.partitionByName(m.Topic, m.Partition)
		var change *PartitionChange
		switch {
		case err != nil:
		case seen[p.ref()]:
			err = wire.Errorf(wire.InvalidRequest, "%s-%d is listed more than once", m.Topic, m.Partition)
		case len(changes) >= settings.MaxPartitionsPerRequest:
			err = tooManyPartitions(len(c.Partitions))
		default:
			change, err = c.decide(img, env, t, &p, m.Replicas)
		}
		seen[p.ref()] = true
		if change != nil {
			changes = append(changes, *change)
		}
		if err == nil && (change != nil || !img.pinned(p.topic)) {
			taken.add(img, p.ref(), m.Replicas != nil)
		}
		reply[i] = wire.PartitionOutcome{Topic: m.Topic, Partition: m.Partition, Err: err}
	}
	return Decision{Records: append(img.replicasChanged(changes), taken.records(img, env.Now)...), Reply: reply}
}

// partitionByName returns a partition by the name of its topic.
func (img *Image) partitionByName(topic string, number int32) (*topic, partition, error) {
	t := img.topicByName(topic)
	if t == nil {
		return nil, partition{}, wire.Errorf(wire.UnknownTopicOrPartition, "topic %.300q does not exist", topic)
	}
	p, ok := t.partition(number)
	if !ok {
		return nil, partition{}, wire.Errorf(wire.UnknownTopicOrPartition, "%s has no partition %d", t.name, number)
	}
	return t, p, nil
}

// partitionsChanged returns a record with the changes, which it sorts by topic and partition. Without changes, it returns no record.
func partitionsChanged(changes []PartitionChange) []Record {
	if len(changes) == 0 {
		return nil
	}
	slices.SortFunc(changes, func(a, b PartitionChange) int {
		return PartitionRef{a.Topic, a.Partition}.compare(PartitionRef{b.Topic, b.Partition})
	})
	return []Record{&PartitionsChanged{Changes: changes}}
}

func (c AlterReassignments) decide(img *Image, env Env, t *topic, p *partition, target []wire.BrokerID) (*PartitionChange, error) {
	r := img.rulesOf(t, env, img.availability)
	if target == nil {
		if err := img.cancelReassignment(t, p); err != nil {
			return nil, err
		}
		change := r.next(p)
		return &change, nil
	}
	if err := img.validateTarget(t, p, target); err != nil {
		return nil, err
	}
	original := p.settled()
	if c.SameFactor && len(target) != original {
		return nil, wire.Errorf(wire.InvalidReplicationFactor,
			"%s-%d has %d replicas, and the target has %d: the request does not allow another replication factor",
			t.name, p.number, original, len(target))
	}
	if p.adding|p.removing == 0 && slices.Equal(p.replicas, target) {
		return nil, nil
	}
	img.reassign(p, target)
	if len(p.replicas) > settings.MaxReplicas {
		return nil, wire.Errorf(wire.InvalidReplicaAssignment,
			"%s-%d would have %d replicas during the reassignment, but at most %d are allowed: move it in several steps",
			t.name, p.number, len(p.replicas), settings.MaxReplicas)
	}
	img.completeReassignment(&r, p)
	change := r.next(p)
	return &change, nil
}

// validateTarget checks the brokers that should have the replicas of a partition after its reassignment.
func (img *Image) validateTarget(t *topic, p *partition, target []wire.BrokerID) error {
	invalid := func(format string, args ...any) error {
		return wire.Errorf(wire.InvalidReplicaAssignment, format, args...)
	}
	if len(target) == 0 || len(target) > settings.MaxReplicas {
		return invalid("%s-%d cannot have %d replicas: between 1 and %d are possible", t.name, p.number, len(target), settings.MaxReplicas)
	}
	for i, id := range target {
		b := img.broker(id)
		switch {
		case b == nil:
			return invalid("broker %d is not registered", id)
		case slices.Contains(target[:i], id):
			return invalid("broker %d is listed twice", id)
		case b.Draining && p.member(id) == 0:
			return invalid("broker %d is being removed", id)
		case b.cordoned() && p.member(id) == 0:
			return invalid("all log directories of broker %d are cordoned", id)
		}
	}
	return nil
}

// cancelReassignment removes the replicas that a reassignment was adding. It returns an error if only these replicas are
// known to have all committed records.
func (img *Image) cancelReassignment(t *topic, p *partition) error {
	onlyAddedInISR := p.isr != 0 && p.isr&^p.adding == 0
	onlyAddedInELR := p.isr == 0 && p.elr != 0 && p.elr&^p.adding == 0
	switch {
	case p.adding|p.removing == 0:
		return wire.Errorf(wire.NoReassignmentInProgress, "%s-%d is not being reassigned", t.name, p.number)
	case p.adding == 0:
		p.removing, p.assigned = 0, true
	case onlyAddedInISR || onlyAddedInELR:
		return wire.Errorf(wire.InvalidReplicaAssignment,
			"none of the original replicas of %s-%d is in sync: wait until one of them is in sync, then cancel again",
			t.name, p.number)
	default:
		img.removeReplicas(p, p.adding)
	}
	return nil
}
