package replica

import (
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Cut returns the end of a partition that this broker leads, after the same checks as for the latest offset. Unless the result has
// an error, the caller gets a hold on the records below that end, and must release it.
func (ps *Partitions) Cut(q *wire.CutPartition) (wire.CutEnd, *storage.Hold) {
	first, _, err := ps.leading(q.Topic, q.Partition, wire.NoEpoch)
	if err != nil {
		return wire.CutEnd{Err: err}, nil
	}
	// The hold begins before the high watermark is read. So no record above the end has replaced one below it.
	hold := first.Log.Hold()
	view, _, err := ps.leading(q.Topic, q.Partition, first.LeaderEpoch)
	if err == nil && !view.CaughtUp {
		err = wire.OffsetNotAvailable
	}
	if err != nil {
		hold.Release()
		return wire.CutEnd{Err: err}, nil
	}
	return wire.CutEnd{
		Start: hold.Start, End: max(view.HighWatermark, hold.Start), LeaderEpoch: view.LeaderEpoch,
		SavedEpoch: hold.EpochAt(q.Saved - 1), Purged: hold.Purged, Bytes: view.Log.Size(),
	}, hold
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
