package balance

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// copied is the size of a new replica, which its broker has not reported as a whole yet.
type copied struct {
	bytes int64
	ended time.Time // first round after the move; zero while the move runs
}

// noteCopy remembers the size and the rest of a replica that a move is adding.
func (p *Planner) noteCopy(id replicaID, bytes int64, restEnd time.Time) {
	p.rests[id], p.copies[id] = restEnd, copied{bytes: bytes}
}

// withCopiedSizes returns the cluster with the sizes that partitions had at the end of their moves, until the targets have reported
// again. After the move of a partition with one replica, the source may report its deletion while the target's report still has
// an unfinished copy. The target would then seem to have room, and to lack bytes.
func (p *Planner) withCopiedSizes(c *Cluster, now time.Time) *Cluster {
	if len(p.copies) == 0 {
		return c
	}
	reportedAt := make(map[wire.BrokerID]time.Time, len(c.Brokers))
	for i := range c.Brokers {
		reportedAt[c.Brokers[i].ID] = c.Brokers[i].ReportedAt
	}
	result, find, cloned := *c, c.finder(), make(map[int32]bool)
	result.Topics = slices.Clone(c.Topics)
	for id, known := range p.copies {
		r, exists := find(id.TopicPartition)
		if !exists {
			delete(p.copies, id)
			continue
		}
		t := &result.Topics[r.topic]
		replica := slices.Index(t.Partitions[r.number].Replicas, id.broker)
		switch {
		case replica < 0 || !known.ended.IsZero() && reportedAt[id.broker].After(known.ended):
			delete(p.copies, id)
			continue
		case has(t.Partitions[r.number].Adding, replica):
			continue
		case known.ended.IsZero():
			p.copies[id] = copied{known.bytes, now}
		}
		if t.Partitions[r.number].Bytes < known.bytes {
			if !cloned[r.topic] {
				t.Partitions, cloned[r.topic] = slices.Clone(t.Partitions), true
			}
			t.Partitions[r.number].Bytes = known.bytes
		}
	}
	return &result
}
