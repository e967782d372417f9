package group

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Limits on the bytes of one reply. If a request asks for all offsets of a group, the reply ends at maxPageBytes, and
// further requests get the other offsets. A request for named partitions gets an error if the reply would exceed
// maxFetchedBytes.
//
// Kafka: has no limits. Troupe has them because a small request can cause a large reply: if a request names a partition a
// thousand times, the reply contains the metadata of the committed offset a thousand times.
const (
	maxPageBytes    = 4 << 20
	maxFetchedBytes = 32 << 20
)

// fetch handles OffsetFetch. An unknown group and a share group have no committed offsets. That is no error, since
// tools ask for the offsets of every listed group.
func (g *Group) fetch(t *turn, q *wire.FetchOffsets) *wire.FetchedOffsets {
	if g.consumer != nil {
		if err := g.consumer.validateFetch(q); err != nil {
			return &wire.FetchedOffsets{Err: err}
		}
	}
	if g.streams != nil {
		if err := g.streams.validateFetch(q); err != nil {
			return &wire.FetchedOffsets{Err: err}
		}
	}
	if q.All {
		return g.offsets.page(t.view, q.After, q.Stable)
	}
	reply, bytes := &wire.FetchedOffsets{}, 0
	for _, asked := range q.Topics {
		name, err := resolveTopicName(t.view, asked.Topic, asked.TopicID)
		topic := g.offsets.topics[name]
		for _, p := range asked.Partitions {
			f := wire.FetchedOffset{Err: err, Topic: name, Partition: p, Offset: wire.NoOffset, LeaderEpoch: wire.NoEpoch}
			if err == nil && topic != nil {
				f = topic.fetchedOffset(t.view, p, q.Stable)
			}
			f.TopicID = asked.TopicID
			reply.Offsets = append(reply.Offsets, f)
			if bytes += fetchedBytes(&f); bytes > maxFetchedBytes {
				return &wire.FetchedOffsets{Err: wire.Errorf(wire.MessageTooLarge,
					"the reply would exceed %d bytes: request fewer partitions", maxFetchedBytes)}
			}
		}
	}
	return reply
}

// page returns as many offsets as fit into one reply, sorted by topic name and partition number. It begins after the given
// partition.
//
// Kafka: leaves out a partition whose first offset is pending, also if the client asks for stable offsets. Troupe reports it as
// unstable: a tool that copies the offsets would otherwise miss it.
func (o *offsets) page(view wire.View, after wire.TopicNamePartition, stable bool) *wire.FetchedOffsets {
	reply, bytes := &wire.FetchedOffsets{}, 0
	for _, topic := range o.sortedFrom(after.Topic) {
		for _, p := range topic.sorted() {
			if topic.name == after.Topic && p <= after.Partition || !stable && !has(topic.partitions, p) {
				continue
			}
			if bytes >= maxPageBytes {
				reply.More = true
				return reply
			}
			f := topic.fetchedOffset(view, p, stable)
			bytes += fetchedBytes(&f)
			reply.Offsets = append(reply.Offsets, f)
		}
	}
	return reply
}

// fetchedBytes returns an upper bound for the size of an offset in a reply.
func fetchedBytes(f *wire.FetchedOffset) int {
	const numbers = 64
	return numbers + len(f.Topic) + len(f.Metadata)
}

// fetchedOffset returns the committed offset of a partition. It ignores offsets that belong to a deleted topic of the same name.
// If stable is true and a transaction has a pending offset, fetchedOffset returns an error, and the client asks again. So a new
// owner of the partition waits for the transaction of the previous owner (KIP-447).
func (topic *topicOffsets) fetchedOffset(view wire.View, partition int32, stable bool) wire.FetchedOffset {
	f := wire.FetchedOffset{Topic: topic.name, TopicID: topic.id, Partition: partition, Offset: wire.NoOffset, LeaderEpoch: wire.NoEpoch}
	present, there := view.Topic(topic.name)
	if there && !topic.id.IsZero() && present.ID != topic.id {
		return f
	}
	if there {
		f.TopicID = present.ID
	}
	if stable && has(topic.pending, partition) {
		f.Err = wire.UnstableOffsetCommit
		return f
	}
	c, committed := topic.partitions[partition]
	if !committed {
		return f
	}
	f.Offset = wire.Offset(c.offset)
	f.LeaderEpoch = max(wire.LeaderEpoch(c.leaderEpoch), wire.NoEpoch) // see copiedEpoch
	f.Metadata, f.Copied = c.metadata(), c.leaderEpoch == copiedEpoch
	f.Committed, f.Pace = time.UnixMilli(c.committedAt), c.pace.wire()
	return f
}

// resolveTopicName returns the name of a topic that a request identifies by name or only by id.
func resolveTopicName(view wire.View, name string, id wire.TopicID) (string, error) {
	if name != "" || id.IsZero() {
		return name, nil
	}
	topic, there := view.TopicByID(id)
	if !there {
		return "", wire.Errorf(wire.UnknownTopicID, "topic id %s does not exist", id)
	}
	return topic.Name, nil
}

// validateFetch checks the member that an OffsetFetch names. A request without a member is valid.
func (c *consumerGroup) validateFetch(q *wire.FetchOffsets) error {
	if q.Member == "" && q.MemberEpoch < 0 {
		return nil
	}
	m := c.byID[q.Member]
	switch {
	case m == nil:
		return wire.Errorf(wire.UnknownMemberID, "the group has no member %q", q.Member)
	case m.epoch == q.MemberEpoch:
		return nil
	case m.metadata.classic != nil:
		return wire.Errorf(wire.IllegalGeneration, "the member is at generation %d, not %d", m.epoch, q.MemberEpoch)
	default:
		return wire.Errorf(wire.StaleMemberEpoch, "the member is at epoch %d, not %d", m.epoch, q.MemberEpoch)
	}
}
