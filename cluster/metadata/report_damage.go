package metadata

import (
	"iter"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// ReplicaCondition says whether a replica can read all its committed records.
type ReplicaCondition uint8

// The conditions of a replica.
const (
	ReplicaWhole     ReplicaCondition = iota
	ReplicaDamaged                    // some committed records cannot be read
	ReplicaRefilling                  // the replica lacks records that it had confirmed, and copies them from the leader
)

// ReportDamage reports the condition of replicas. A broker sends this command when it has found damage in the logs of its
// replicas, and again when the damage is repaired. Intact replicas take over from a damaged one: see replaceDamaged. The reply
// is an error or nil.
type ReportDamage struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Condition   ReplicaCondition
	Replicas    []wire.TopicPartition
}

// Decide implements Command.
func (c ReportDamage) Decide(img *Image, env Env) Decision {
	env = env.sentBy(c.Broker)
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil {
		return refused(err)
	}
	if c.Condition > ReplicaRefilling {
		return refused(wire.Errorf(wire.InvalidRequest, "unknown replica condition %d", c.Condition))
	}
	var refs []PartitionRef
	for _, tp := range c.Replicas {
		_, p, _ := img.partition(tp.Topic, tp.Partition)
		if p.member(c.Broker) != 0 && b.condition(p.ref()) != c.Condition {
			refs = append(refs, p.ref())
		}
	}
	if len(refs) == 0 {
		return Decision{} // the image has these conditions already
	}
	refs = withRefs(nil, refs)
	records := []Record{&ReplicaConditions{Broker: c.Broker, Epoch: b.Epoch, Condition: c.Condition, Replicas: refs}}
	if c.Condition == ReplicaDamaged {
		records = append(records, partitionsChanged(c.takeovers(img, env, refs))...)
	}
	return Decision{Records: records}
}

// takeovers returns the changes of the partitions in which an intact replica takes over.
func (c ReportDamage) takeovers(img *Image, env Env, refs []PartitionRef) (changes []PartitionChange) {
	for _, ref := range refs {
		t := img.topic(ref.Topic)
		p, _ := t.partition(ref.Partition)
		r := img.rulesOf(t, env, img.availability)
		r.damaged = func(p *partition) ReplicaSet { return img.damagedOf(p) | p.member(c.Broker) }
		if r.replaceDamaged(&p) {
			changes = append(changes, r.next(&p))
		}
	}
	return changes
}

// replaceDamaged lets intact replicas take over from damaged ones, and reports whether that changes the partition. If the
// leader is damaged, an intact replica in the ISR becomes the leader. Damaged replicas leave the ISR, as long as the
// remaining ISR can commit, and copy the lost records from the leader. If no intact replica in the ISR can lead, nothing
// changes: the damaged leader still has all other records.
//
// Every change begins a new leader epoch. The leader then ignores what followers acknowledged in earlier epochs, because a
// damaged replica truncates records that it has acknowledged.
func (r *rules) replaceDamaged(p *partition) bool {
	damaged := r.damaged(p) & p.isr
	if damaged == 0 || p.leader == noLeader {
		return false
	}
	successor := r.firstUsable(p, p.isr&^damaged)
	if successor == noLeader {
		return false
	}
	before, led := p.isr, p.leader
	for i := range p.replicas {
		if damaged.has(i) && p.isr.size() > r.requiredISR(p) {
			p.isr &^= 1 << i
		}
	}
	if damaged.has(int(p.leader)) {
		p.leader = successor
	}
	if p.isr == before && p.leader == led {
		return false
	}
	p.leaderEpoch++
	p.unclean = false
	return true
}

// damagedOf returns the replicas of a partition whose condition is ReplicaDamaged.
func (img *Image) damagedOf(p *partition) (damaged ReplicaSet) {
	for i, id := range p.replicas {
		if b := img.broker(id); b != nil && b.condition(p.ref()) == ReplicaDamaged {
			damaged |= 1 << i
		}
	}
	return damaged
}

func (b *broker) condition(ref PartitionRef) ReplicaCondition {
	if len(b.damaged) > 0 && contains(b.damaged, ref) {
		return ReplicaDamaged
	}
	if len(b.refilling) > 0 && contains(b.refilling, ref) {
		return ReplicaRefilling
	}
	return ReplicaWhole
}

func contains(sorted []PartitionRef, ref PartitionRef) bool {
	_, found := slices.BinarySearchFunc(sorted, ref, PartitionRef.compare)
	return found
}

// ReplicaCondition returns the condition that a broker last reported for its replica.
func (img *Image) ReplicaCondition(id wire.TopicID, number int32, of wire.BrokerID) ReplicaCondition {
	t, b := img.topicByID(id), img.broker(of)
	if t == nil || b == nil {
		return ReplicaWhole
	}
	return b.condition(PartitionRef{Topic: t.number, Partition: number})
}

// DamagedReplica is a replica whose condition is ReplicaDamaged or ReplicaRefilling.
type DamagedReplica struct {
	Topic     string
	Partition int32
	Broker    wire.BrokerID
	Condition ReplicaCondition
}

// DamagedReplicas yields the replicas whose condition is ReplicaDamaged or ReplicaRefilling.
func (img *Image) DamagedReplicas() iter.Seq[DamagedReplica] {
	return func(yield func(DamagedReplica) bool) {
		for _, b := range img.brokers {
			for _, ref := range slices.Concat(b.damaged, b.refilling) {
				if !yield(DamagedReplica{img.topic(ref.Topic).name, ref.Partition, b.ID, b.condition(ref)}) {
					return
				}
			}
		}
	}
}

func (r *ReplicaConditions) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	other := func(ref PartitionRef) bool { return !slices.Contains(r.Replicas, ref) }
	b.damaged, b.refilling = refsOnly(b.damaged, other), refsOnly(b.refilling, other)
	switch r.Condition {
	case ReplicaWhole: // in neither list
	case ReplicaDamaged:
		b.damaged = withRefs(b.damaged, r.Replicas)
	case ReplicaRefilling:
		b.refilling = withRefs(b.refilling, r.Replicas)
	default:
		return mismatch("unknown replica condition %d", r.Condition)
	}
	if !d.hasReplicas(b, r.Replicas) {
		return mismatch("broker %d does not have all replicas whose condition the record sets", r.Broker)
	}
	d.setBroker(b)
	return nil
}

// withRefs returns the partitions of both lists, sorted and without duplicates.
func withRefs(sorted, added []PartitionRef) []PartitionRef {
	all := slices.Concat(sorted, added)
	slices.SortFunc(all, PartitionRef.compare)
	return slices.Compact(all)
}

func (ReportDamage) commandKind() CommandKind { return CommandReportDamage }

func (c *ReportDamage) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	number(f, &c.Condition)
	list(f, &c.Replicas, topicPartition)
}

func (r *ReplicaConditions) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	number(f, &r.Condition)
	list(f, &r.Replicas, (*PartitionRef).fields)
}
