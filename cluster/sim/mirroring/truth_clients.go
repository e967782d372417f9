package mirroring

import (
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// checkAcknowledged checks that a batch is in the committed log, once.
func (w *World) checkAcknowledged(r *localReplica, sent *batch) {
	copies := 0
	for _, b := range r.between(0, r.committed) {
		if b.origin == sent.origin {
			copies++
		}
	}
	if sent.origin.in != nil {
		w.stats.RepeatedBatches++
	}
	if copies != 1 {
		w.Violate("%s has acknowledged sequence %d of producer %d, and has that batch %d times", r.name, sent.BaseSequence, sent.Producer, copies)
	}
}

// checkInput checks that a copied offset is not ahead of the records that its group reads.
func (w *World) checkInput(c *consumer, o wire.OffsetCommit) {
	switch p := c.input.local; {
	case p == nil || p.Topic != o.TopicID:
		w.Violate("group %s gets offset %d for another topic than it has read", c.id, o.Offset)
	case o.Offset > p.highest:
		w.Violate("group %s gets offset %d of %s, which ends at %d here", c.id, o.Offset, c.input.name, p.highest)
	}
}

// checkOutput checks that a copied offset is not ahead of the records that its group has written to some topics.
func (w *World) checkOutput(c *consumer, o wire.OffsetCommit, topics []mirror.Local) {
	output := c.outputs[o.Metadata]
	if output == nil || output.hidden || output.lostAt != 0 || output.in.local == nil || output.in.topic.Dead {
		return
	}
	p := output.in.local
	for _, t := range topics {
		state := t.Partition(p.Partition)
		awaited := t.ID == p.Topic && t.ReadOnly() && state.Stop.Why == "" && !state.CaughtUp.At.IsZero()
		if awaited && output.first.NextOffset() > p.highest {
			w.Violate("group %s gets offset %d before its output in %s", c.id, o.Offset, output.in.name)
		}
	}
}

// checkKept checks that a copy has replaced neither a local commit nor a newer copy.
func (c *consumer) checkKept(before wire.FetchedOffset, q *wire.CopyOffsets) {
	moved := c.input.local != nil && c.here.TopicID == c.input.local.Topic
	if got := c.committed().Offset; moved && got != c.here.Offset || before.Committed.After(q.ReadAt) && got != before.Offset {
		c.w.Violate("a copy has replaced offset %d of group %s by %d", before.Offset, c.id, got)
	}
}

// checkRead checks that the answer to a fetch makes the consumer neither skip nor repeat records.
func (c *consumer) checkRead(r *localReplica, batches []*batch, next wire.Offset) {
	w, promotion := c.w, r.promotionOffset()
	c.mirrored = max(c.mirrored, r.start)
	unread := max(min(c.mirrored, promotion), c.own)
	forced := !r.topic.ReadOnly() && r.topic.Promoted.IsZero()
	switch {
	case c.input.lost, c.input.emptied && forced: // limits: see the package comment
	case next > unread && (len(batches) > 0 || next != c.position):
		w.Violate("group %s continues at offset %d of %s, and skips offset %d", c.id, next, r.name, unread)
	case next < min(c.position, promotion):
		w.Violate("%s sends group %s back from offset %d to %d, although it has these records", r.name, c.id, c.position, next)
	case next < c.position:
		w.stats.ConsumersSentBack++
	}
	for _, b := range batches {
		if b.BaseOffset < promotion {
			c.mirrored = max(c.mirrored, b.NextOffset())
		} else {
			c.own = max(c.own, b.NextOffset())
		}
	}
}
