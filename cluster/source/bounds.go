package source

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// question is a partition, with the place for its bounds.
type question struct {
	mirror.Place
	*mirror.Bounds
}

// Bounds asks the leaders of the places, in their epochs. The result is parallel to the places.
func (c *Client) Bounds(ctx context.Context, places []mirror.Place) []mirror.Bounds {
	cl, err := c.known(ctx)
	bounds := slices.Repeat([]mirror.Bounds{{Err: err}}, len(places))
	if err != nil {
		return bounds
	}
	questions := make([]question, len(places))
	for i, p := range places {
		questions[i] = question{p, &bounds[i]}
	}
	askLeaders(cl, questions, func(address string, questions []question) error {
		if err := c.readBounds(ctx, address, questions); err != nil {
			return err
		}
		// ListOffsets has no topic ids, and the bounds of a new topic with the same name could restart a partition.
		var names []string
		for _, q := range questions {
			names = append(names, q.Topic)
		}
		ids, err := c.identify(ctx, cl, address, names)
		for _, q := range questions {
			q.Err = cmp.Or(q.Err, err, ids.check(q.Place))
		}
		return nil
	})
	return bounds
}

// askLeaders calls read for all leaders at the same time. An error fails only the questions for that leader.
func askLeaders(cl *cluster, all []question, read func(address string, questions []question) error) {
	byLeader := map[wire.BrokerID][]question{}
	for _, q := range all {
		if _, q.Err = cl.address(q.Leader.Broker); q.Err == nil {
			byLeader[q.Leader.Broker] = append(byLeader[q.Leader.Broker], q)
		}
	}
	var running sync.WaitGroup
	for leader, questions := range byLeader {
		running.Go(func() {
			err := read(cl.brokers[leader], questions)
			for _, q := range questions {
				q.Err = cmp.Or(q.Err, err)
			}
		})
	}
	running.Wait()
}

// readBounds reads the lowest offset first. Offsets only grow in an epoch, so none can be above the end.
func (c *Client) readBounds(ctx context.Context, address string, questions []question) error {
	slices.SortStableFunc(questions, func(a, b question) int { return cmp.Compare(a.Topic, b.Topic) })
	starts, err := c.listOffsets(ctx, address, questions, wire.EarliestTimestamp, wire.ReadUncommitted)
	if err != nil {
		return err
	}
	stable, err := c.listOffsets(ctx, address, questions, wire.LatestTimestamp, wire.ReadCommitted)
	if err != nil {
		return err
	}
	ends, err := c.listOffsets(ctx, address, questions, wire.LatestTimestamp, wire.ReadUncommitted)
	if err != nil {
		return err
	}
	for i, q := range questions {
		switch {
		case q.Err != nil:
		case min(starts[i], stable[i]) < 0 || max(starts[i], stable[i]) > ends[i]:
			q.Err = errImpossible
		default:
			q.Start, q.LastStable, q.End = starts[i], stable[i], ends[i]
		}
	}
	return nil
}

// listOffsets returns an offset for each question, or sets the question's error.
func (c *Client) listOffsets(ctx context.Context, address string, questions []question, timestamp int64, level wire.IsolationLevel) ([]wire.Offset, error) {
	request := &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: int8(level), TimeoutMillis: int32(requestTimeout.Milliseconds())}
	for i, q := range questions {
		if i == 0 || q.Topic != questions[i-1].Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: q.Topic})
		}
		t := &request.Topics[len(request.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
			Partition: q.Partition, CurrentLeaderEpoch: int32(q.Leader.LeaderEpoch), Timestamp: timestamp,
		})
	}
	a, err := ask[*kmsg.ListOffsetsResponse](ctx, c, address, request)
	if err != nil {
		return nil, err
	}
	partitions := make(entries[wire.TopicNamePartition, kmsg.ListOffsetsResponseTopicPartition], len(questions))
	for _, t := range a.Topics {
		for i := range t.Partitions {
			partitions.add(wire.TopicNamePartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}, &t.Partitions[i])
		}
	}
	offsets := make([]wire.Offset, len(questions))
	for i, q := range questions {
		p, err := partitions.find(wire.TopicNamePartition{Topic: q.Topic, Partition: q.Partition})
		if err == nil {
			offsets[i], err = wire.Offset(p.Offset), errorOf(p.ErrorCode)
		}
		q.Err = cmp.Or(q.Err, err)
	}
	return offsets, nil
}
