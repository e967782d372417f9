package nativetest

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// Forward makes the broker forward requests to the leaders of their partitions, as real brokers do. Without it, the broker
// refuses requests for partitions that it does not lead, with NOT_LEADER_OR_FOLLOWER.
func (b *Broker) Forward() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forwards = true
}

// leader returns the broker that answers requests for a partition: its leader if b forwards requests, and b otherwise.
func (b *Broker) leader(id wire.TopicID, index int32) *Broker {
	b.mu.Lock()
	forwards := b.forwards
	b.mu.Unlock()
	if p, ok := b.cluster.Partition(id, index); ok && forwards && p.Leader != b.id {
		return b.Join(p.Leader)
	}
	return b
}

// Elsewhere reports whether b forwards requests for the partition to another broker.
func (b *Broker) Elsewhere(id wire.TopicID, index int32) bool {
	return b.leader(id, index) != b
}

// FetchElsewhere fetches from the leaders, and waits if there are too few records.
func (b *Broker) FetchElsewhere(ctx context.Context, req *wire.FetchRequest) []wire.Fetched {
	g := wire.Gathering{Source: leaders{b}, Request: req, Results: make([]wire.Fetched, len(req.Partitions))}
	if !g.ReadAll() {
		g.Wait(ctx, nil)
	}
	return g.Results
}

// leaders reads each partition at its leader.
type leaders struct{ *Broker }

// Fetch implements wire.FetchSource.
func (l leaders) Fetch(f *wire.Fetch) wire.Fetched { return l.leader(f.Topic, f.Partition).Fetch(f) }

// ListOffsetsElsewhere calls ListOffsets at the leaders.
func (b *Broker) ListOffsetsElsewhere(_ context.Context, queries []wire.ListOffsets) []wire.ListedOffset {
	listed := make([]wire.ListedOffset, len(queries))
	for i := range queries {
		listed[i] = b.leader(queries[i].Topic, queries[i].Partition).ListOffsets(&queries[i])
	}
	return listed
}

// OffsetsForEpochsElsewhere calls OffsetForEpoch at the leaders.
func (b *Broker) OffsetsForEpochsElsewhere(_ context.Context, queries []wire.OffsetForEpoch) []wire.OffsetForEpochReply {
	ends := make([]wire.OffsetForEpochReply, len(queries))
	for i := range queries {
		ends[i] = b.leader(queries[i].Topic, queries[i].Partition).OffsetForEpoch(&queries[i])
	}
	return ends
}
