package replica

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
)

// Compaction removes tombstones and transaction markers after a while. A follower that has a value but misses its
// tombstone would keep the value for ever. If it misses a marker, the transaction stays open, or ends with the producer's
// next marker. So no follower may copy the part of the log from which a deletion was removed, unless it begins with an
// empty log:
//
//	leader     | a=1 ......... (a removed) ....... | ...... (b deleted) ... |
//	                                             purged                    end
//	follower   | a=1 ... |                                  is refilled: it replaces its log by an empty one
//	follower   | ................................... b=2 |  is matched: the leader keeps the tombstone of b for it

// SetPurged sets the offset below which tombstones or markers may be missing in the leader's log. The actor calls it
// before Positioned.
func (l *Leader) SetPurged(offset wire.Offset) { l.purged = offset }

// Needed returns the offset from which the leader's log must keep all tombstones and markers, or math.MaxInt64. A matched
// follower rejects a truncation, so it cannot be refilled in this leader epoch, however long it is unreachable.
func (l *Leader) Needed() wire.Offset {
	needed := wire.Offset(math.MaxInt64)
	for i := range l.followers {
		if f := &l.followers[i]; f.matched {
			needed = min(needed, f.end)
		}
	}
	return needed
}

// actorRun identifies one run of a follower's actor.
type actorRun struct {
	incarnation wire.Incarnation
	run         uint64
}

// refill returns the truncation for an unmatched follower that may have missed deletions, or nil. The follower's log is a
// prefix of the leader's.
func (l *Leader) refill(f *follower, m *wire.Position) *wire.Truncate {
	sender := actorRun{m.Incarnation, m.Run}
	if m.LastEpoch == wire.NoEpoch {
		f.beganEmpty = sender // a late Position of another run may unmatch the follower while it copies
	}
	// The leader of a mirror appends compacted batches, so its purged offset can be above the high watermark.
	complete := f.inSync && m.LogEndOffset >= l.highWatermark && l.leadership.Mirrored
	if complete || m.LogEndOffset >= l.purged || sender == f.beganEmpty {
		return nil
	}
	return &wire.Truncate{
		Topic: l.leadership.Topic, Partition: l.leadership.Partition, LeaderEpoch: l.leadership.LeaderEpoch,
		Incarnation: m.Incarnation, Run: m.Run, To: l.start, LastEpoch: wire.NoEpoch, Reset: true, Unclean: true, Refill: true,
	}
}
