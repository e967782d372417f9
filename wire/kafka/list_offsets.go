package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var listOffsetsShape = shape{
	flexible: 6,
	fields: []field{
		bytesOf(4),         // replica id
		bytesOf(1).from(2), // isolation level
		list(
			str(),
			list(
				bytesOf(4),         // partition
				bytesOf(4).from(4), // current leader epoch
				bytesOf(8),         // timestamp
			),
		),
		bytesOf(4).from(10), // timeout
	},
}

// earliestPendingUpload is a special timestamp. It asks for the first offset without a copy in tiered storage (KIP-1023).
const earliestPendingUpload = -6

// specialSince returns the version of ListOffsets that introduced a special timestamp.
func specialSince(timestamp int64) int16 {
	switch timestamp {
	case wire.LatestTimestamp, wire.EarliestTimestamp:
		return 1
	case wire.MaxTimestamp:
		return 7
	case wire.EarliestLocalTimestamp:
		return 8
	case wire.LatestTieredTimestamp:
		return 9
	case earliestPendingUpload:
		return 11
	}
	const never = 1<<15 - 1
	return never
}

func (c *conn) listOffsets(q *kmsg.ListOffsetsRequest) kmsg.Response {
	a := kmsg.NewPtrListOffsetsResponse()
	client := c.client()
	twice, search := duplicates{}, false
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			twice.add(q.Topics[i].Topic, q.Topics[i].Partitions[j].Partition)
			search = search || searches(q.Topics[i].Partitions[j].Timestamp)
		}
	}
	if search {
		c.claimLookup()
	}
	for i := range q.Topics {
		t := &q.Topics[i]
		topic := findTopic(&client, t.Topic)
		listedTopic := kmsg.NewListOffsetsResponseTopic()
		listedTopic.Topic = t.Topic
		for j := range t.Partitions {
			asked := &t.Partitions[j]
			listed := wire.FailedLookup(wire.InvalidRequest)
			if !twice.has(t.Topic, asked.Partition) {
				listed = c.listOffset(&topic, asked, q)
			}
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = asked.Partition, c.code(listed.Err)
			if listed.Err != nil {
				listed = wire.FailedLookup(nil)
			}
			p.Offset, p.Timestamp, p.LeaderEpoch = int64(listed.Offset), listed.Timestamp, int32(listed.LeaderEpoch)
			listedTopic.Partitions = append(listedTopic.Partitions, p)
		}
		a.Topics = append(a.Topics, listedTopic)
	}
	return a
}

// searches reports whether a lookup of this timestamp makes the broker search the records inside a batch.
func searches(timestamp int64) bool { return timestamp >= 0 || timestamp == wire.MaxTimestamp }

func (c *conn) listOffset(topic *namedTopic, asked *kmsg.ListOffsetsRequestTopicPartition, q *kmsg.ListOffsetsRequest) wire.ListedOffset {
	if err := topic.check(asked.Partition); err != nil {
		return wire.FailedLookup(err)
	}
	timestamp := asked.Timestamp
	if timestamp < 0 && q.Version < specialSince(timestamp) {
		return wire.FailedLookup(wire.UnsupportedVersion)
	}
	if timestamp == earliestPendingUpload {
		// Troupe has no tiered storage. So the answer is the same as for LatestTieredTimestamp, as in Kafka: offset -1
		// without an error.
		timestamp = wire.LatestTieredTimestamp
	}
	return c.server.backend.ListOffsets(&wire.ListOffsets{
		Topic: topic.ID, Partition: asked.Partition, CurrentEpoch: wire.LeaderEpoch(asked.CurrentLeaderEpoch),
		Timestamp: timestamp, Isolation: wire.IsolationLevel(q.IsolationLevel),
	})
}
