package group

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A mirror copies the offsets that a group has in another cluster. The first commit in this cluster ends that for its
// partition. So a group can move at any time, and also topic by topic.

// copiedEpoch is the leader epoch in the record of a copied offset. Clients get NoEpoch instead: with an epoch of the other
// cluster, some would skip records.
const copiedEpoch = -2

// clockTolerance is how far the time of a copied offset can lie in the future, and still keep out earlier ones.
const clockTolerance = time.Minute

// copyOffsets handles a CopyOffsets. It needs no empty group: members that are here already get the offsets that they lack.
func (g *Group) copyOffsets(t *turn, q *wire.CopyOffsets) *wire.MirroredGroup {
	reply := &wire.MirroredGroup{Group: g.id}
	for _, o := range q.Offsets {
		if err := g.copyOffset(t, q, o, reply); err != nil {
			reply.Pending++
			reply.Problem = wire.Sentence(err)
		}
	}
	return reply
}

// copyOffset counts the offset in the reply, unless it returns an error.
func (g *Group) copyOffset(t *turn, q *wire.CopyOffsets, o wire.OffsetCommit, reply *wire.MirroredGroup) error {
	if g.shares != nil {
		return errShareGroup(g.id)
	}
	present, err := findPartition(t.view, o)
	if err != nil {
		return err
	}
	var c committedOffset
	var known, pending bool
	if topic := g.offsets.topics[present.Name]; topic != nil && (topic.id.IsZero() || topic.id == present.ID) {
		c, known = topic.partitions[o.Partition]
		pending = has(topic.pending, o.Partition)
	}
	at, copied := time.UnixMilli(c.committedAt), known && c.leaderEpoch == copiedEpoch
	current := copied && !at.Before(q.Renew)
	same := current && c.offset == int64(o.Offset) && c.metadata() == o.Metadata
	stays := q.Missing && known && c.offset < int64(o.Offset)
	if stays {
		o.Offset, o.Metadata = wire.Offset(c.offset), c.metadata()
	}
	switch {
	case pending, known && !copied && at.After(q.Since):
		reply.Moved++
	case same && (q.Compare || t.now.Sub(at) < g.config.OffsetsRetention/2):
		reply.Copied++
	case q.Compare:
		if err = g.checkMetadata(len(o.Metadata)); err == nil {
			reply.Pending++
		}
	case stays && current, t.full(), copied && at.After(q.ReadAt) && at.Sub(t.now) < clockTolerance:
		reply.Pending++
	default:
		err = g.storeOffset(t, present, o.Partition, offsetValue{
			offset: int64(o.Offset), leaderEpoch: copiedEpoch, metadata: []byte(o.Metadata),
			committedAt: q.ReadAt.UnixMilli(), expiresAt: -1, topic: present.ID,
		})
		if err == nil {
			reply.Copied++
		}
	}
	return err
}
