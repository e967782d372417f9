package replica

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Leadership is what the leader of a partition needs to know from the metadata image.
type Leadership struct {
	Self           wire.BrokerID
	Topic          wire.TopicID
	Partition      int32
	LeaderEpoch    wire.LeaderEpoch
	PartitionEpoch wire.PartitionEpoch
	Replicas       []wire.BrokerID
	Incarnations   []wire.Incarnation // registered incarnation of each broker in Replicas
	// Eligible has one entry for each of the Replicas: true if the replica may join the ISR. For that, its broker must be
	// unfenced and not shutting down, and must be able to open the replica's log.
	Eligible []bool
	TooSlow  []bool // for each of the Replicas: true if it should leave the ISR because its disk is slow
	ISR      []wire.BrokerID
	ELR      []wire.BrokerID // eligible leader replicas (KIP-966)
	// MinISR is min.insync.replicas, or less while a reassignment adds replicas. While the ISR has fewer members, the
	// leader commits nothing. The controller relies on this when it elects a leader from the ELR.
	MinISR int
	Fsync  bool // durability=fsync: only flushed records are safe on a replica
	// UncleanEpoch is the epoch of the newest unclean election of the partition; 0 if there was none. A follower whose log
	// ends in an earlier epoch may hold committed records that this election lost.
	UncleanEpoch wire.LeaderEpoch
	MaxLag       time.Duration // replica.lag.time.max.ms
	// TierEnd is the end of the records in tiered storage; 0 without any. They are committed, and a new follower does
	// not copy them. For such a partition, "log start" in this package means the local start.
	TierEnd wire.Offset
	// Mirrored means that the topic is or was copied from another cluster. Restartable means that it still is, so that its
	// log start can go back.
	Mirrored, Restartable bool
}

// LogState has the offsets of the leader's log when its epoch begins.
type LogState struct {
	Start, End, Flushed wire.Offset
	HighWatermark       wire.Offset // last known value, from a checkpoint or from this replica's time as a follower
}

// Leader has the rules of a replica that leads a partition in one leader epoch.
//
// This file decides what is committed. leader_followers.go keeps track of the followers, leader_streams.go says what to send
// to them, and isr.go proposes changes of the ISR.
type Leader struct {
	leadership    Leadership
	epochStart    wire.Offset // log end offset when the epoch began
	start         wire.Offset
	end           wire.Offset
	flushed       wire.Offset
	highWatermark wire.Offset
	purged        wire.Offset // see leader_purged.go

	followers  []follower // one for each other replica, in the order of Leadership.Replicas
	pending    *Proposal  // proposal without a known outcome, or nil
	proposedAt time.Time  // when the pending proposal was last sent

	successors []Member  // replicas that could be elected next; never changed in place, since Successors returns this slice
	aloneAt    time.Time // when the leader last proposed an ISR while it had no successors; see AloneAt
}

// NewLeader starts a leader epoch, and probes every follower because the leader does not know their logs yet. The log
// can have lost its unflushed end, so the last known high watermark can be above the log end offset. NewLeader then lowers the
// high watermark to the log end offset.
func NewLeader(leadership Leadership, log LogState, now time.Time) (*Leader, Effects) {
	l := &Leader{
		leadership:    leadership,
		epochStart:    log.End,
		start:         log.Start,
		end:           log.End,
		flushed:       log.Flushed,
		highWatermark: max(log.Start, min(max(log.HighWatermark, leadership.TierEnd), log.End)),
	}
	l.check()
	var effects Effects
	l.updateFollowers(leadership, now, &effects)
	l.advance(&effects)
	effects.Sync = leadership.Fsync && l.flushed < l.end
	return l, effects
}

// LeaderEpoch returns the epoch in which this replica leads.
func (l *Leader) LeaderEpoch() wire.LeaderEpoch { return l.leadership.LeaderEpoch }

// PartitionEpoch returns the newest partition epoch that the leader knows.
func (l *Leader) PartitionEpoch() wire.PartitionEpoch { return l.leadership.PartitionEpoch }

// ISR returns the committed in-sync replicas. Callers must not change the slice.
func (l *Leader) ISR() []wire.BrokerID { return l.leadership.ISR }

// HighWatermark returns the end of the committed records, exclusive.
func (l *Leader) HighWatermark() wire.Offset { return l.highWatermark }

// LogStartOffset returns the first offset that the log still holds.
func (l *Leader) LogStartOffset() wire.Offset { return l.start }

// CaughtUp reports whether the high watermark has reached the offset at which the epoch began. Before that, the leader does
// not know the latest committed offset (KIP-207).
func (l *Leader) CaughtUp() bool { return l.highWatermark >= l.epochStart }

// Changed applies a newer state of the partition, or of the brokers that have its replicas, in the same leader epoch.
// States come from the metadata image in the order of the metadata log. Only this method changes the committed ISR,
// because the controller's reply to a proposal does not contain the new ISR.
func (l *Leader) Changed(next Leadership, now time.Time) (effects Effects) {
	switch {
	case next.LeaderEpoch != l.leadership.LeaderEpoch:
		panic(fmt.Sprintf("replica: state of leader epoch %d given to the leader of epoch %d", next.LeaderEpoch, l.leadership.LeaderEpoch))
	case next.PartitionEpoch < l.leadership.PartitionEpoch:
		return Effects{}
	}
	if l.pending != nil && next.PartitionEpoch > l.pending.PartitionEpoch {
		l.pending = nil // accepted or obsolete, since the controller accepts no proposal for an older partition epoch
	}
	l.leadership = next
	l.updateFollowers(next, now, &effects)
	l.advance(&effects)
	l.propose(now, &effects)
	l.checkStreams(&effects)
	return effects
}

// Configure applies a new value of min.insync.replicas.
func (l *Leader) Configure(minISR int) (effects Effects) {
	l.leadership.MinISR = minISR
	l.advance(&effects)
	l.checkStreams(&effects)
	return effects
}

// Appended applies a new log end offset of the leader's own log.
func (l *Leader) Appended(end wire.Offset, now time.Time) (effects Effects) {
	if end < l.end {
		panic(fmt.Sprintf("replica: log end offset decreased from %d to %d", l.end, end))
	}
	for i := range l.followers {
		if f := &l.followers[i]; l.acknowledged(f) >= l.end {
			f.progressAt = now // the follower had nothing to acknowledge until now
		}
	}
	l.end = end
	for i := range l.followers {
		l.followers[i].startLagTimer(l, now)
	}
	effects.Sync = l.leadership.Fsync
	l.advance(&effects)
	l.checkStreams(&effects)
	return effects
}

// Synced applies a new flushed offset of the leader's own log. A late call with a lower offset has no effect.
func (l *Leader) Synced(upTo wire.Offset) (effects Effects) {
	l.flushed = max(l.flushed, min(upTo, l.end))
	l.advance(&effects)
	l.checkStreams(&effects)
	return effects
}

// StartMoved applies a new log start offset, after retention or DeleteRecords. The new offset must not be above the high
// watermark.
func (l *Leader) StartMoved(start wire.Offset) (effects Effects) {
	l.start = max(l.start, start)
	l.check()
	for i := range l.followers {
		if f := &l.followers[i]; f.streaming && f.sent < l.start {
			// The next records for this follower are deleted, so the follower's log must start again at the leader's log start.
			l.probe(f, f.probedAt, &effects)
		}
	}
	l.checkStreams(&effects)
	return effects
}

// CheckDelete returns the new log start offset for a DeleteRecords request, or the reason to reject the request. As in
// Kafka, the offset -1 stands for the high watermark.
//
// A new leader does not know yet how much of its log is committed. If the offset is above the high watermark but the
// records before it may be committed, CheckDelete returns OFFSET_NOT_AVAILABLE. Kafka: returns OFFSET_OUT_OF_RANGE.
func (l *Leader) CheckDelete(offset wire.Offset) (wire.Offset, error) {
	if offset == wire.NoOffset {
		offset = max(l.highWatermark, l.epochStart) // the last leader may have acknowledged all records of earlier epochs
	}
	if offset > l.highWatermark && offset <= l.epochStart {
		return 0, wire.OffsetNotAvailable
	}
	if offset < 0 || offset > l.highWatermark {
		return 0, wire.Errorf(wire.OffsetOutOfRange, "records may be deleted up to the high watermark %d, not %d", l.highWatermark, offset)
	}
	return max(offset, l.start), nil
}

// advance raises the high watermark to the end of the records that are safe on the whole ISR, if the committed ISR is
// large enough. A pending proposal may add replicas to the ISR. These replicas can hold the high watermark back, but do
// not count for min.insync.replicas.
func (l *Leader) advance(effects *Effects) {
	if !l.canCommit() {
		return
	}
	safe := l.safeOnISR()
	if safe <= l.highWatermark {
		return
	}
	l.highWatermark = safe
	l.check()
	effects.Advanced, effects.HighWatermark = true, safe
}

// safeOnISR returns the end of the records that are safe on every replica in the ISR. Replicas that a pending proposal
// adds count as members, because the controller may already have accepted the proposal.
//
// Only the registered incarnation of a follower counts. A Position (the message with a follower's offsets) of an earlier
// incarnation may arrive late. It may include records that the follower has lost since then in a power failure.
func (l *Leader) safeOnISR() wire.Offset {
	safe := safeEnd(l.leadership.Fsync, l.end, l.flushed)
	for i := range l.followers {
		switch f := &l.followers[i]; {
		case !f.inSync && !f.joining:
		case f.incarnation != f.registered:
			return wire.NoOffset // until the registered incarnation has answered a Probe
		default:
			safe = min(safe, l.acknowledged(f))
		}
	}
	return safe
}

// safeEnd returns the end of the records that are safe on a replica with these offsets. Under durability=fsync, only flushed
// records are safe.
func safeEnd(fsync bool, end, flushed wire.Offset) wire.Offset {
	if fsync {
		return flushed
	}
	return end
}

func (l *Leader) check() {
	checkOffsets(l.start, l.highWatermark, l.flushed, l.end, l.leadership.LeaderEpoch)
}

// checkOffsets panics if the offsets of a log violate an invariant.
func checkOffsets(start, highWatermark, flushed, end wire.Offset, epoch wire.LeaderEpoch) {
	if start > highWatermark || highWatermark > end || flushed > end {
		panic(fmt.Sprintf("replica: log start %d, high watermark %d, flushed %d, log end %d in leader epoch %d",
			start, highWatermark, flushed, end, epoch))
	}
}
