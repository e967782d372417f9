package replica

import (
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Anchored has the records of a partition at a cut.
type Anchored struct {
	*storage.Anchor

	Tier *tier.Head // has the records below the anchor; nil if the partition is not tiered
}

// Cut returns the end of a partition that this broker leads, after the same checks as for the latest offset. Unless the result has
// an error, the caller gets an anchor on the records below that end, and must release it.
func (ps *Partitions) Cut(q *wire.CutPartition) (wire.CutEnd, *Anchored) {
	first, past, _, err := ps.leadingHistory(q.Topic, q.Partition, wire.NoEpoch)
	if err != nil {
		return wire.CutEnd{Err: err}, nil
	}
	// The anchor is set before the high watermark is read. So no record above the end has replaced one below it.
	anchor := first.Log.Anchor()
	head := past.part.Tier()
	start := anchor.Start
	bytes := first.Log.Size()
	if head != nil {
		start, bytes = head.LogStart(start), bytes+head.Bytes
	}
	view, _, err := ps.leading(q.Topic, q.Partition, first.LeaderEpoch)
	switch {
	case err != nil:
	case !view.CaughtUp:
		err = wire.OffsetNotAvailable
	case head != nil && head.LeavesGap(anchor.Start): // the leader may still find the records in the store
		err = wire.Errorf(wire.OffsetNotAvailable, "the offsets %d to %d are neither in the tier nor on the leader's disk: see troupe cluster health",
			head.End, anchor.Start-1)
	}
	if err != nil {
		anchor.Release()
		return wire.CutEnd{Err: err}, nil
	}
	return wire.CutEnd{
		Start: start, End: max(view.HighWatermark, anchor.Start, start), LeaderEpoch: view.LeaderEpoch,
		SavedEpoch: anchor.EpochAt(q.Saved - 1), Purged: anchor.Purged, Bytes: bytes,
	}, &Anchored{anchor, head}
}

// AppendedBytes returns how many bytes the replicas of this broker have appended. It can fall after topics are deleted.
func (ps *Partitions) AppendedBytes() (sum int64) {
	ps.appended.mu.Lock()
	defer ps.appended.mu.Unlock()
	for _, count := range ps.appended.topics {
		_, bytes := count.total()
		sum += bytes
	}
	return sum
}
