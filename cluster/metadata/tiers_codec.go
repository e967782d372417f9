package metadata

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/tier"
)

func (AdvanceTier) commandKind() CommandKind { return CommandAdvanceTier }
func (TrimTier) commandKind() CommandKind    { return CommandTrimTier }
func (ForgetTiers) commandKind() CommandKind { return CommandForgetTiers }
func (AttachTiers) commandKind() CommandKind { return CommandAttachTiers }

func (f *codec) tierHead(h *tier.Head) {
	f.structure(func(f *codec) {
		number(f, &h.ID, &h.Manifest.Tier)
		number(f, &h.Sequence, &h.Manifest.Sequence, &h.Bytes, &h.Objects, &h.MaxTimestamp)
		number(f, &h.LastEpoch, &h.Manifest.Epoch)
		number(f, &h.Manifest.Random)
		number(f, &h.Manifest.Kind)
		number(f, &h.Start, &h.End)
		f.bool(&h.Doubted)
	})
}

func (l *TierLeader) fields(f *codec) {
	topicPartition(&l.TopicPartition, f)
	number(f, &l.Broker)
	number(f, &l.LeaderEpoch)
}

func (c *AdvanceTier) fields(f *codec) {
	f.structure(c.TierLeader.fields)
	f.tierHead(&c.Proposal.Next)
	number(f, &c.Proposal.Previous)
	f.bool(&c.Proposal.Fork)
}

func (c *TrimTier) fields(f *codec) {
	f.structure(c.TierLeader.fields)
	number(f, &c.Before)
	number(f, &c.LastEpoch)
}

func (c *AttachTiers) fields(f *codec) {
	f.topicID(&c.Topic)
	list(f, &c.IDs, func(id *tier.ID, f *codec) { number(f, id) })
}

func (c *ForgetTiers) fields(f *codec)    { list(f, &c.Tiers, (*DroppedTier).fields) }
func (r *TiersForgotten) fields(f *codec) { list(f, &r.Tiers, (*DroppedTier).fields) }

func (t *DroppedTier) fields(f *codec) {
	topicPartition(&t.TopicPartition, f)
	number(f, &t.ID)
}

func (r *TierChanged) fields(f *codec) {
	r.PartitionRef.fields(f)
	f.tierHead(&r.Head)
}

func (t *tiers) fields(f *codec) {
	heads, dropped := slices.Collect(t.heads.all()), slices.Collect(t.dropped.all())
	list(f, &heads, func(r **TierChanged, f *codec) {
		if f.reads() {
			*r = new(TierChanged)
		}
		(*r).fields(f)
	})
	list(f, &dropped, (*DroppedTier).fields)
	if !f.reads() || f.r.err != nil {
		return
	}
	var unique [2]bool
	t.heads, unique[0] = sortedRefs(heads, func(a, b *TierChanged) int { return a.compare(b.PartitionRef) })
	t.dropped, unique[1] = sortedRefs(dropped, DroppedTier.compare)
	if unique != [2]bool{true, true} {
		f.r.fail("a tier is listed twice")
	}
}

// validateTiers checks the heads of a decoded snapshot.
func (img *Image) validateTiers() error {
	for r := range img.tiers.heads.all() {
		if !r.fits(img) {
			return fmt.Errorf("%w: partition %d of topic %d cannot have its tier", ErrMalformed, r.Partition, r.Topic)
		}
	}
	return nil
}
