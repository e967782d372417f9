package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var offsetFetchShape = shape{
	flexible: 6,
	fields: []field{
		str().upTo(7),
		list(str(), listOf(bytesOf(4))).upTo(7),
		list(
			str(),
			nullableStr().from(9), // member
			bytesOf(4).from(9),    // member epoch
			list(str().upTo(9), bytesOf(16).from(10), listOf(bytesOf(4))),
		).from(8),
		bytesOf(1).from(7), // only stable offsets
	},
}

// The versions of OffsetFetch in which its behaviour changes.
const (
	offsetsAll      = 2 // the client can ask for all topics, and the answer has an error field for the whole request
	offsetsBatched  = 8 // a request can name several groups (KIP-709)
	offsetsTopicIDs = 10
)

// offsetFetch returns the offsets of each group in the request. A group that does not exist has no offsets. This is not an error, since
// clients fetch offsets before their first commit.
func (c *conn) offsetFetch(q *kmsg.OffsetFetchRequest) kmsg.Response {
	ctx, cancel := c.context(groupMillis)
	defer cancel()
	a := kmsg.NewPtrOffsetFetchResponse()
	if q.Version < offsetsBatched {
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group = q.Group
		if q.Topics != nil {
			group.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
		}
		for i := range q.Topics {
			group.Topics = append(group.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: q.Topics[i].Topic, Partitions: q.Topics[i].Partitions})
		}
		c.offsetsOfOne(ctx, q, &group, a)
		return a
	}
	for i := range q.Groups {
		asked := &q.Groups[i]
		group := kmsg.NewOffsetFetchResponseGroup()
		group.Group = asked.Group
		topics, err := c.offsetsOf(ctx, q, asked)
		group.ErrorCode, group.Topics = c.code(err), topics
		a.Groups = append(a.Groups, group)
	}
	return a
}

// offsetsOfOne answers a request in a version before offsetsBatched. Such a request names only one group.
func (c *conn) offsetsOfOne(ctx context.Context, q *kmsg.OffsetFetchRequest, group *kmsg.OffsetFetchRequestGroup, a *kmsg.OffsetFetchResponse) {
	topics, err := c.offsetsOf(ctx, q, group)
	a.ErrorCode = c.code(err)
	if err != nil && q.Version < offsetsAll {
		topics = failedOffsets(group, a.ErrorCode)
	}
	for i := range topics {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = topics[i].Topic
		for _, p := range topics[i].Partitions {
			t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode,
			})
		}
		a.Topics = append(a.Topics, t)
	}
}

// failedOffsets returns the same error for every partition of the request.
func failedOffsets(group *kmsg.OffsetFetchRequestGroup, code int16) []kmsg.OffsetFetchResponseGroupTopic {
	var topics []kmsg.OffsetFetchResponseGroupTopic
	for i := range group.Topics {
		t := kmsg.NewOffsetFetchResponseGroupTopic()
		t.Topic, t.TopicID = group.Topics[i].Topic, group.Topics[i].TopicID
		for _, partition := range group.Topics[i].Partitions {
			t.Partitions = append(t.Partitions, noOffset(partition, code))
		}
		topics = append(topics, t)
	}
	return topics
}

func noOffset(partition int32, code int16) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.ErrorCode = partition, code
	p.Offset, p.LeaderEpoch, p.Metadata = int64(wire.NoOffset), int32(wire.NoEpoch), new(string)
	return p
}

// offsetsOf returns the committed offsets of one group.
func (c *conn) offsetsOf(ctx context.Context, q *kmsg.OffsetFetchRequest, group *kmsg.OffsetFetchRequestGroup) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	byID := q.Version >= offsetsTopicIDs
	view := c.server.backend.View()
	asked := &wire.FetchOffsets{
		Group: wire.GroupID(group.Group), Member: wire.MemberID(textOf(group.MemberID)), MemberEpoch: group.MemberEpoch,
		All: group.Topics == nil && q.Version >= offsetsAll, Stable: q.RequireStable,
	}
	names := make([]string, len(group.Topics)) // "" for an unknown id
	for i := range group.Topics {
		t := &group.Topics[i]
		names[i] = t.Topic
		if byID {
			topic, ok := view.TopicByID(t.TopicID)
			if !ok {
				continue
			}
			names[i] = topic.Name
		}
		asked.Topics = append(asked.Topics, wire.NamedPartitions{Topic: names[i], TopicID: t.TopicID, Partitions: t.Partitions})
	}
	if asked.All {
		return c.allOffsets(ctx, asked, view, byID)
	}
	fetched, err := c.askOffsets(ctx, asked)
	if err != nil {
		return nil, err
	}
	return c.askedOffsets(group, names, byID, fetched.Offsets)
}

// askOffsets asks the coordinator for offsets, and reserves memory for the answer to the client.
func (c *conn) askOffsets(ctx context.Context, asked *wire.FetchOffsets) (*wire.FetchedOffsets, error) {
	fetched, err := askCoordinator[wire.FetchedOffsets](ctx, c, asked)
	if err != nil {
		return nil, err
	}
	bytes := int64(0)
	for i := range fetched.Offsets {
		bytes += answeredOffsetBytes + 2*int64(len(fetched.Offsets[i].Metadata))
	}
	if !c.reserved.add(bytes) {
		c.refuse(tooWide, errNoRoom)
		return nil, wire.Errorf(wire.CoordinatorNotAvailable, "the broker has no memory left for so many offsets: retry later")
	}
	return fetched, nil
}

// answeredOffsetBytes is the memory that one offset in an answer takes: the struct and the encoded bytes, both without the metadata.
const answeredOffsetBytes = 128

// askedOffsets returns the fetched offsets in the order of the request.
func (c *conn) askedOffsets(
	group *kmsg.OffsetFetchRequestGroup, names []string, byID bool, fetched []wire.FetchedOffset,
) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	var topics []kmsg.OffsetFetchResponseGroupTopic
	for i := range group.Topics {
		t := kmsg.NewOffsetFetchResponseGroupTopic()
		t.Topic, t.TopicID = group.Topics[i].Topic, group.Topics[i].TopicID
		for _, partition := range group.Topics[i].Partitions {
			if byID && names[i] == "" {
				t.Partitions = append(t.Partitions, noOffset(partition, c.code(wire.UnknownTopicID)))
				continue
			}
			if len(fetched) == 0 {
				return nil, errShortAnswer
			}
			t.Partitions = append(t.Partitions, c.fetchedOffset(partition, &fetched[0]))
			fetched = fetched[1:]
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// allOffsets returns all offsets of a group, by topic. If there are many, it fetches them from the coordinator in several steps. If byID is
// true, the answer has topic ids, and so leaves out deleted topics, whose ids are unknown.
//
// Kafka: returns all offsets as they are at one moment. In Troupe, the group may commit offsets between two steps.
func (c *conn) allOffsets(ctx context.Context, asked *wire.FetchOffsets, view wire.View, byID bool) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	var topics []kmsg.OffsetFetchResponseGroupTopic
	positions := map[string]int{}
	before := c.reserved.wanted
	for {
		fetched, err := c.askOffsets(ctx, asked)
		if err != nil {
			c.reserved.shrink(before) // the answer has an error, and not the offsets fetched so far
			return nil, err
		}
		for i := range fetched.Offsets {
			f := &fetched.Offsets[i]
			topic, exists := view.Topic(f.Topic)
			if byID && !exists {
				continue
			}
			at, ok := positions[f.Topic]
			if !ok {
				at = len(topics)
				positions[f.Topic] = at
				t := kmsg.NewOffsetFetchResponseGroupTopic()
				t.Topic, t.TopicID = f.Topic, topic.ID
				topics = append(topics, t)
			}
			topics[at].Partitions = append(topics[at].Partitions, c.fetchedOffset(f.Partition, f))
		}
		var more bool
		if asked.After, more = fetched.Next(); !more {
			return topics, nil
		}
	}
}

// fetchedOffset returns an offset as it was committed, also a negative one: kafkajs commits -2 to rewind a group, and reads it back.
func (c *conn) fetchedOffset(partition int32, f *wire.FetchedOffset) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := noOffset(partition, c.code(f.Err))
	if f.Err == nil {
		metadata := f.Metadata // a pointer to f.Metadata would keep the whole reply in memory
		p.Offset, p.LeaderEpoch, p.Metadata = int64(f.Offset), int32(f.LeaderEpoch), &metadata
	}
	return p
}
