package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

func (c *conn) listOffsets(f wire.Frame, admitted int) {
	var req wire.ListOffsetsRequest
	if err := wire.Parse(f.Body, &req); err != nil {
		c.refuse(f, admitted, err)
		return
	}
	reply := func(find func([]wire.ListOffsets) []wire.ListedOffset) *wire.ListOffsetsReply {
		topic := func(q *wire.ListOffsets) wire.TopicID { return q.Topic }
		return &wire.ListOffsetsReply{Partitions: rights.EachTopic(c.client(wire.KindListOffsets), req.Partitions, topic, find, wire.FailedLookup)}
	}
	if elsewhere(c.s.forwarder, req.Partitions, func(q *wire.ListOffsets) (wire.TopicID, int32) { return q.Topic, q.Partition }) {
		c.task(f, admitted, func(ctx context.Context) wire.Message {
			return reply(func(allowed []wire.ListOffsets) []wire.ListedOffset {
				return c.s.forwarder.ListOffsetsElsewhere(ctx, allowed)
			})
		})
		return
	}
	listed := reply(func(allowed []wire.ListOffsets) []wire.ListedOffset { return each(allowed, c.s.backend.ListOffsets) })
	c.clientErrors(f.Kind, listed)
	c.answer(f.Correlation, admitted, wire.KindListOffsets, listed)
}

func (c *conn) offsetForEpoch(f wire.Frame, admitted int) {
	var req wire.OffsetForEpochRequest
	if err := wire.Parse(f.Body, &req); err != nil {
		c.refuse(f, admitted, err)
		return
	}
	reply := func(find func([]wire.OffsetForEpoch) []wire.OffsetForEpochReply) *wire.OffsetForEpochsReply {
		topic := func(q *wire.OffsetForEpoch) wire.TopicID { return q.Topic }
		failed := func(err error) wire.OffsetForEpochReply { return wire.OffsetForEpochReply{Err: err} }
		ends := rights.EachTopic(c.client(wire.KindOffsetForEpoch), req.Partitions, topic, find, failed)
		return &wire.OffsetForEpochsReply{Partitions: ends}
	}
	if elsewhere(c.s.forwarder, req.Partitions, func(q *wire.OffsetForEpoch) (wire.TopicID, int32) { return q.Topic, q.Partition }) {
		c.task(f, admitted, func(ctx context.Context) wire.Message {
			return reply(func(allowed []wire.OffsetForEpoch) []wire.OffsetForEpochReply {
				return c.s.forwarder.OffsetsForEpochsElsewhere(ctx, allowed)
			})
		})
		return
	}
	ends := reply(func(allowed []wire.OffsetForEpoch) []wire.OffsetForEpochReply {
		return each(allowed, c.s.backend.OffsetForEpoch)
	})
	c.clientErrors(f.Kind, ends)
	c.answer(f.Correlation, admitted, wire.KindOffsetForEpoch, ends)
}

func (c *call) appendTimes(ctx context.Context, req *wire.AppendTimesRequest) wire.Message {
	times := rights.EachTopic(c.client, req.Partitions,
		func(q *wire.AppendTimeQuery) wire.TopicID { return q.Topic },
		func(allowed []wire.AppendTimeQuery) []wire.AppendTime { return c.forwarder.AppendTimes(ctx, allowed) },
		func(err error) wire.AppendTime { return wire.AppendTime{Err: err} })
	for i := range times {
		if tier := times[i].Tier; tier != nil { // the errors name the store, and this client may only describe the topic
			tier.Problem, tier.FetchProblem = withoutCause(tier.Problem), withoutCause(tier.FetchProblem)
		}
	}
	return &wire.AppendTimesReply{Partitions: times}
}

// withoutCause replaces the text of an error, unless it is empty.
func withoutCause(problem string) string {
	if problem == "" {
		return ""
	}
	return "failed"
}

// each returns the result of find for each element of a list.
func each[Q, R any](all []Q, find func(*Q) R) []R {
	found := make([]R, len(all))
	for i := range all {
		found[i] = find(&all[i])
	}
	return found
}
