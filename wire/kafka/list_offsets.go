package kafka

import (
	"context"
	"time"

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
	case wire.PendingUploadTimestamp:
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
	held := c.work.Bytes()
	if search {
		c.claimLookup()
	}
	var remote remoteSearches
	for i := range q.Topics {
		t := &q.Topics[i]
		topic := findTopic(&client, t.Topic)
		listedTopic := kmsg.NewListOffsetsResponseTopic()
		listedTopic.Topic, listedTopic.Partitions = t.Topic, make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			asked, answer := &t.Partitions[j], &listedTopic.Partitions[j]
			answer.Default()
			answer.Partition = asked.Partition
			listed := wire.FailedLookup(wire.InvalidRequest)
			if !twice.has(t.Topic, asked.Partition) {
				listed = c.listOffset(&topic, asked, q)
			}
			if wire.PendingIn(listed.Err) != nil {
				remote.listed, remote.of = append(remote.listed, listed), append(remote.of, remoteSearch{&topic, asked, answer})
			} else {
				c.setListed(answer, listed)
			}
		}
		a.Topics = append(a.Topics, listedTopic)
	}
	if len(remote.listed) > 0 {
		c.awaitSearches(q, &remote, held)
	}
	return a
}

func (c *conn) setListed(p *kmsg.ListOffsetsResponseTopicPartition, listed wire.ListedOffset) {
	if p.ErrorCode = c.code(listed.Err); listed.Err != nil {
		listed = wire.FailedLookup(nil)
	}
	p.Offset, p.Timestamp, p.LeaderEpoch = int64(listed.Offset), listed.Timestamp, int32(listed.LeaderEpoch)
}

// remoteSearches has the searches of a request that need downloads from tiered storage.
type remoteSearches struct {
	listed []wire.ListedOffset
	of     []remoteSearch // parallel to listed
}

type remoteSearch struct {
	topic  *namedTopic
	asked  *kmsg.ListOffsetsRequestTopicPartition
	answer *kmsg.ListOffsetsResponseTopicPartition
}

// listOffsetsTimeout is the first version of ListOffsets with a timeout (KIP-1075).
const listOffsetsTimeout = 10

// awaitSearches completes searches in tiered storage. While it waits, the connection holds only the given bytes of
// memory. So a store that hangs does not delay other clients.
func (c *conn) awaitSearches(q *kmsg.ListOffsetsRequest, remote *remoteSearches, held int64) {
	patience := wire.PendingIn(remote.listed[0].Err).Patience
	if q.Version >= listOffsetsTimeout && q.TimeoutMillis > 0 {
		patience = time.Duration(q.TimeoutMillis) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(patience, c.server.config.IdleTimeout))
	defer cancel()
	wait := func(p *wire.Pending) bool {
		c.quota.Wait()
		defer c.quota.Work()
		c.work.Give()
		c.work, _ = c.server.memory.Work.Claim(held)
		select {
		case <-p.Ended():
		case <-ctx.Done():
		case <-c.server.stopping:
			cancel()
		}
		return ctx.Err() == nil
	}
	wire.AwaitOffsets(remote.listed, wait, func(i int) wire.ListedOffset {
		c.claimLookup()
		return c.listOffset(remote.of[i].topic, remote.of[i].asked, q)
	})
	for i, listed := range remote.listed {
		c.setListed(remote.of[i].answer, listed)
	}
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
	return c.server.backend.ListOffsets(&wire.ListOffsets{
		Topic: topic.ID, Partition: asked.Partition, CurrentEpoch: wire.LeaderEpoch(asked.CurrentLeaderEpoch),
		Timestamp: timestamp, Isolation: wire.IsolationLevel(q.IsolationLevel),
	})
}
