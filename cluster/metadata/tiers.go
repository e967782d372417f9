package metadata

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// tiers is the part of an image about tiered storage. It is apart from the topics, so that other topics pay nothing.
type tiers struct {
	heads   sorted[*TierChanged] // by partition; a tiered partition without an entry has the zero head
	dropped sorted[DroppedTier]
}

// DroppedTier is a tier whose objects have to be deleted, because its topic was deleted or is no longer tiered.
type DroppedTier struct {
	wire.TopicPartition
	ID tier.ID
}

func (t DroppedTier) compare(other DroppedTier) int {
	return cmp.Or(bytes.Compare(t.Topic[:], other.Topic[:]), cmp.Compare(t.Partition, other.Partition), cmp.Compare(t.ID, other.ID))
}

func atDropped(t DroppedTier) position[DroppedTier] {
	return func(item DroppedTier) int { return item.compare(t) }
}

func atHead(ref PartitionRef) position[*TierChanged] {
	return func(item *TierChanged) int { return item.compare(ref) }
}

// Tier returns the head of a partition's tier, or false if the partition is not tiered.
func (img *Image) Tier(tp wire.TopicPartition) (tier.Head, bool) {
	t := img.topicByID(tp.Topic)
	if t == nil || !t.tiered() || tp.Partition < 0 || tp.Partition >= t.partitions {
		return tier.Head{}, false
	}
	if last, found := img.tiers.heads.find(atHead(PartitionRef{t.number, tp.Partition})); found {
		return last.Head, true
	}
	return tier.Head{}, true
}

// TierDoubted reports whether the leader of a partition serves no clients, because its head is doubted.
func (img *Image) TierDoubted(topic wire.TopicID, partition int32) bool {
	if img.tiers.heads.len() == 0 {
		return false
	}
	head, _ := img.Tier(wire.TopicPartition{Topic: topic, Partition: partition})
	return head.Doubted
}

// FilledTiers yields the heads of the tiers that have records.
func (img *Image) FilledTiers() iter.Seq2[wire.TopicPartition, tier.Head] {
	return func(yield func(wire.TopicPartition, tier.Head) bool) {
		for r := range img.tiers.heads.all() {
			if !r.Head.Empty() && !yield(img.topicPartition(r.PartitionRef), r.Head) {
				return
			}
		}
	}
}

// DroppedTiers yields the tiers whose objects may still exist.
func (img *Image) DroppedTiers() iter.Seq[DroppedTier] { return img.tiers.dropped.all() }

// TierDropped reports whether DroppedTiers yields a tier.
func (img *Image) TierDropped(tp wire.TopicPartition, id tier.ID) bool {
	_, dropped := img.tiers.dropped.find(atDropped(DroppedTier{tp, id}))
	return dropped
}

// HasDroppedTiers reports whether DroppedTiers yields any.
func (img *Image) HasDroppedTiers() bool { return img.tiers.dropped.len() > 0 }

// TierLeader names the sender of a command about a tier. The leader epoch fences all earlier leaders. During a restore,
// the sender can be a replica of a partition without a leader.
type TierLeader struct {
	wire.TopicPartition
	Broker      wire.BrokerID
	LeaderEpoch wire.LeaderEpoch
}

// change decides a command of the leader with a rule for the head.
func (l TierLeader) change(img *Image, rule func(*tier.Head) (tier.Head, error)) Decision {
	head, tiered := img.Tier(l.TopicPartition)
	if !tiered {
		return refused(wire.Errorf(wire.NotLeaderOrFollower, "partition %s is no longer tiered", l.TopicPartition))
	}
	t, p, _ := img.partition(l.Topic, l.Partition)
	leads := p.leaderID() == l.Broker || img.FillMode(l.TopicPartition, l.Broker) == FillTier
	if !leads || p.leaderEpoch != l.LeaderEpoch {
		return refused(wire.Errorf(wire.NotLeaderOrFollower, "%s-%d is led by broker %d in leader epoch %d",
			t.name, l.Partition, p.leaderID(), p.leaderEpoch))
	}
	next, err := rule(&head)
	if err != nil || next == head {
		return Decision{Reply: err}
	}
	return Decision{Records: []Record{&TierChanged{PartitionRef{t.number, l.Partition}, next}}}
}

// AdvanceTier proposes the next head of a tier. The reply is an error or nil.
type AdvanceTier struct {
	TierLeader
	Proposal tier.Proposal
}

// Decide implements Command.
func (c AdvanceTier) Decide(img *Image, env Env) Decision {
	return c.change(img, func(h *tier.Head) (tier.Head, error) {
		return h.Accept(c.Proposal, tier.ID(env.random()))
	})
}

// TrimTier deletes the records of a tiered partition below an offset. The reply is an error or nil.
type TrimTier struct {
	TierLeader
	Before    wire.Offset
	LastEpoch wire.LeaderEpoch // leader epoch of the record before that offset, if the offset is above the tier end
}

// Decide implements Command.
func (c TrimTier) Decide(img *Image, _ Env) Decision {
	return c.change(img, func(h *tier.Head) (tier.Head, error) { return h.Trim(c.Before, c.LastEpoch), nil })
}

// ForgetTiers reports that dropped tiers have no objects any more. The reply is nil.
type ForgetTiers struct{ Tiers []DroppedTier }

// Decide implements Command.
func (c ForgetTiers) Decide(img *Image, _ Env) Decision {
	if !img.HasDroppedTiers() {
		return Decision{}
	}
	return Decision{Records: []Record{&TiersForgotten{c.Tiers}}}
}

// TierChanged replaces the head of a partition's tier.
type TierChanged struct {
	PartitionRef
	Head tier.Head
}

func (*TierChanged) kind() Kind { return KindTierChanged }

func (r *TierChanged) apply(d *draft) error {
	if !r.fits(&d.Image) {
		return mismatch("partition %d of topic %d cannot have the tier %+v", r.Partition, r.Topic, r.Head)
	}
	d.tiers.heads = d.tiers.heads.with(r, atHead(r.PartitionRef))
	return nil
}

func (r *TierChanged) fits(img *Image) bool {
	t := img.topic(r.Topic)
	exists := t != nil && 0 <= r.Partition && r.Partition < t.partitions
	return exists && t.tiered() && 0 <= r.Head.Start && r.Head.Start <= r.Head.End
}

// TiersForgotten removes dropped tiers from the image.
type TiersForgotten struct{ Tiers []DroppedTier }

func (*TiersForgotten) kind() Kind { return KindTiersForgotten }

func (r *TiersForgotten) apply(d *draft) error {
	for _, t := range r.Tiers {
		d.tiers.dropped = d.tiers.dropped.without(atDropped(t))
	}
	return nil
}

// dropTiers turns the heads of a topic into dropped tiers.
func (d *draft) dropTiers(t *topic) {
	if !t.tiered() {
		return
	}
	for number := range t.partitions {
		at := atHead(PartitionRef{t.number, number})
		if last, found := d.tiers.heads.find(at); found && last.Head.ID != 0 {
			dropped := DroppedTier{wire.TopicPartition{Topic: t.id, Partition: number}, last.Head.ID}
			d.tiers.dropped = d.tiers.dropped.with(dropped, atDropped(dropped))
		}
		d.tiers.heads = d.tiers.heads.without(at)
	}
}

// doubtTiers marks the heads after a recovery.
func (d *draft) doubtTiers() {
	var heads []*TierChanged
	for last := range d.tiers.heads.all() {
		doubted := *last
		doubted.Head.Doubted = last.Head.ID != 0
		heads = append(heads, &doubted)
	}
	d.tiers.heads = sortedFrom(heads)
}

// diffTiers returns the partitions of the next image whose heads have changed.
func diffTiers(old, next *Image) (changed []wire.TopicPartition) {
	diffSorted(old.tiers.heads, next.tiers.heads,
		func(a, b *TierChanged) int { return a.compare(b.PartitionRef) },
		func(before, after *TierChanged) {
			same := before != nil && after != nil && *before == *after
			if ref := cmp.Or(after, before).PartitionRef; !same && next.topic(ref.Topic) != nil {
				changed = append(changed, next.topicPartition(ref))
			}
		})
	return changed
}
