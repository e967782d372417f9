package replica

import (
	"context"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// Forwarder answers requests for all partitions of the cluster: it forwards them to the brokers that lead the
// partitions. Native clients use it, so they need not know the leaders.
type Forwarder struct{ local *Partitions }

// NewForwarder returns a forwarder for the partitions of this broker.
func NewForwarder(local *Partitions) *Forwarder { return &Forwarder{local} }

// leaderElsewhere returns the leader of a partition if the leader is another broker. It returns false if this broker leads
// the partition, or knows no leader.
func (f *Forwarder) leaderElsewhere(topic wire.TopicID, partition int32) (system.Peer, bool) {
	if part := f.local.Find(topic, partition); part != nil && part.View() != nil {
		return system.Peer{}, false
	}
	state, ok := f.local.Sys.Image.Load().Partition(topic, partition)
	if !ok || state.Leader == f.local.Sys.Self || state.Leader == wire.NoBroker {
		return system.Peer{}, false
	}
	return f.local.Sys.Peer(state.Leader)
}

// Elsewhere returns whether another broker leads a partition.
func (f *Forwarder) Elsewhere(topic wire.TopicID, partition int32) bool {
	_, elsewhere := f.leaderElsewhere(topic, partition)
	return elsewhere
}

// Produce takes ownership of p, and completes it exactly once, whichever broker leads the partition.
func (f *Forwarder) Produce(p *wire.Produce) {
	to, elsewhere := f.leaderElsewhere(p.Topic, p.Partition)
	if !elsewhere {
		f.local.Produce(p)
		return
	}
	wait := max(p.Deadline.Sub(f.local.Sys.Now()), 0)
	req := wire.ProduceRequest{
		Topic: p.Topic, Partition: p.Partition, Acks: p.Acks, Timeout: wait,
		Transaction: p.Transaction, TransactionVersion: p.TransactionVersion,
	}
	f.local.Sys.Forwards.Ask(to, wire.KindProduce, &req, p.Batches, p.Buffer, wait, func(a *wire.Forwarded, err error) {
		var reply wire.ProduceReply
		if err == nil {
			err = system.ReadAnswer(a, wire.KindProduce, &reply)
			a.Buffer.Release()
		}
		if err != nil {
			reply = refused(err, wire.NoHint)
		}
		p.Done.ProduceDone(p.Slot, reply)
	})
}

// DeleteRecords advances the log start offset of a partition, whichever broker leads it.
func (f *Forwarder) DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error) {
	to, elsewhere := f.leaderElsewhere(q.Topic, q.Partition)
	if !elsewhere {
		return f.local.DeleteRecords(ctx, q)
	}
	var reply wire.DeleteRecordsReply
	if err := f.local.Sys.Forwards.Call(ctx, to, wire.KindDeleteRecords, q, &reply); err != nil {
		return wire.NoOffset, err
	}
	return reply.LogStartOffset, nil
}

// Producers describes the idempotent and transactional producers of a partition, whichever broker leads it.
func (f *Forwarder) Producers(ctx context.Context, topic wire.TopicID, partition int32) ([]wire.ProducerState, error) {
	to, elsewhere := f.leaderElsewhere(topic, partition)
	if !elsewhere {
		return f.local.Producers(ctx, topic, partition)
	}
	var reply wire.DescribedProducers
	err := f.local.Sys.Forwards.Call(ctx, to, wire.KindDescribeProducers, &wire.DescribeProducers{Topic: topic, Partition: partition}, &reply)
	return reply.Producers, err
}

// A request may concern several partitions that different brokers lead. Each of these brokers gets its part of the
// request, and their answers are combined.

// forwardPart is the part of a request that one broker answers.
type forwardPart struct {
	to    system.Peer
	here  bool  // this broker answers the part
	parts []int // indexes of the partitions in the request
}

// split divides the n partitions of a request among the brokers that lead them.
func (f *Forwarder) split(n int, which func(i int) (wire.TopicID, int32)) []forwardPart {
	var list []forwardPart
	for i := range n {
		to, elsewhere := f.leaderElsewhere(which(i))
		at := slices.IndexFunc(list, func(s forwardPart) bool { return s.here == !elsewhere && s.to == to })
		if at < 0 {
			at = len(list)
			list = append(list, forwardPart{to: to, here: !elsewhere})
		}
		list[at].parts = append(list[at].parts, i)
	}
	return list
}

// each calls a function for all parts at the same time, and waits until all calls have returned.
func each(list []forwardPart, do func(forwardPart)) {
	if len(list) == 1 {
		do(list[0])
		return
	}
	var all sync.WaitGroup
	for _, s := range list {
		all.Go(func() { do(s) })
	}
	all.Wait()
}

// pick returns the elements of a list at the indexes in parts.
func pick[T any](list []T, parts []int) []T {
	picked := make([]T, len(parts))
	for i, part := range parts {
		picked[i] = list[part]
	}
	return picked
}

// combine divides a request for n partitions among the brokers that lead them, and returns one result for each partition, in the order
// of the request. which(i) returns the i-th partition, and ask returns the results of one broker. If that broker does not answer,
// failed returns the result for each of its partitions.
func combine[T any](f *Forwarder, n int, which func(i int) (wire.TopicID, int32), ask func(forwardPart) ([]T, error), failed func(error) T) []T {
	all := make([]T, n)
	each(f.split(n, which), func(s forwardPart) {
		results, err := ask(s)
		if err == nil && len(results) != len(s.parts) {
			err = wire.UnknownServerError
		}
		for at, i := range s.parts {
			if err != nil {
				all[i] = failed(err)
			} else {
				all[i] = results[at]
			}
		}
	})
	return all
}

// ListOffsetsElsewhere finds offsets of partitions. Any broker may lead the partitions, including this broker.
func (f *Forwarder) ListOffsetsElsewhere(ctx context.Context, queries []wire.ListOffsets) []wire.ListedOffset {
	which := func(i int) (wire.TopicID, int32) { return queries[i].Topic, queries[i].Partition }
	return combine(f, len(queries), which, func(s forwardPart) ([]wire.ListedOffset, error) {
		part, reply := pick(queries, s.parts), wire.ListOffsetsReply{}
		if s.here {
			return f.local.awaitOffsets(ctx, part, nil), nil
		}
		err := f.local.Sys.Forwards.Call(ctx, s.to, wire.KindListOffsets, &wire.ListOffsetsRequest{Partitions: part}, &reply)
		return reply.Partitions, err
	}, wire.FailedLookup)
}

// OffsetsForEpochsElsewhere returns where leader epochs ended. Any broker may lead the partitions, including this broker.
func (f *Forwarder) OffsetsForEpochsElsewhere(ctx context.Context, queries []wire.OffsetForEpoch) []wire.OffsetForEpochReply {
	which := func(i int) (wire.TopicID, int32) { return queries[i].Topic, queries[i].Partition }
	return combine(f, len(queries), which, func(s forwardPart) ([]wire.OffsetForEpochReply, error) {
		part, reply := pick(queries, s.parts), wire.OffsetForEpochsReply{}
		if s.here {
			return answerAll(part, f.local.OffsetForEpoch), nil
		}
		err := f.local.Sys.Forwards.Call(ctx, s.to, wire.KindOffsetForEpoch, &wire.OffsetForEpochRequest{Partitions: part}, &reply)
		return reply.Partitions, err
	}, func(err error) wire.OffsetForEpochReply {
		return wire.OffsetForEpochReply{Err: err, End: wire.EpochEnd{LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset}}
	})
}

// AppendTimes returns the times at which the records at the queried offsets were appended, whichever brokers lead the
// partitions.
func (f *Forwarder) AppendTimes(ctx context.Context, queries []wire.AppendTimeQuery) []wire.AppendTime {
	which := func(i int) (wire.TopicID, int32) { return queries[i].Topic, queries[i].Partition }
	return combine(f, len(queries), which, func(s forwardPart) ([]wire.AppendTime, error) {
		part, reply := pick(queries, s.parts), wire.AppendTimesReply{}
		if s.here {
			return f.local.AppendTimes(part), nil
		}
		err := f.local.Sys.Forwards.Call(ctx, s.to, wire.KindAppendTimes, &wire.AppendTimesRequest{Partitions: part}, &reply)
		return reply.Partitions, err
	}, func(err error) wire.AppendTime { return failedAppendTime(err, wire.NoHint) })
}

// Browse reads records that the console shows, whichever brokers lead the partitions.
func (f *Forwarder) Browse(ctx context.Context, q *wire.Browse) []wire.BrowsedPartition {
	which := func(i int) (wire.TopicID, int32) { return q.Topic, q.Ranges[i].Partition }
	return combine(f, len(q.Ranges), which, func(s forwardPart) ([]wire.BrowsedPartition, error) {
		part, reply := *q, wire.Browsed{}
		part.Ranges = pick(q.Ranges, s.parts)
		if s.here {
			return f.local.Browse(ctx, &part).Partitions, nil
		}
		err := f.local.Sys.Forwards.Call(ctx, s.to, wire.KindBrowse, &part, &reply)
		return reply.Partitions, err
	}, failedBrowse)
}
