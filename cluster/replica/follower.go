package replica

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Self identifies a follower in its messages to the leader.
type Self struct {
	Topic       wire.TopicID
	Partition   int32
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Run         uint64 // identifies this run of the replica actor (doc.go) within the broker's process
}

// FollowerLog has the offsets of a follower's log.
type FollowerLog struct {
	Start, End, Flushed wire.Offset
	HighWatermark       wire.Offset      // last known value
	LastEpoch           wire.LeaderEpoch // leader epoch of the last batch, even if it was deleted; NoEpoch without one
	// StartLost means that the disk has lost the records before Start. A log grows only at its end, so the follower replaces
	// the whole log if the leader still has some of these records (follower_start.go).
	StartLost bool
}

// Follower has the rules of a replica that follows in one leader epoch.
//
//	unmatched --an Append fits--> matched: reports its offsets, applies the high watermark
//	   |   ^
//	   v   | Truncated
//	truncating    a Truncate is being carried out: all other messages are ignored
//
// The log may end in records that the leader of this epoch does not have. The first Append that fits the log (see the
// method Append) proves that the whole log matches the leader's. Before this Append, the follower acknowledges nothing
// and applies no high watermark. Afterwards, the follower's records may be committed, so the follower rejects each Truncate. For one
// exception, see the method Truncate.
type Follower struct {
	self   Self
	leader wire.BrokerID // NoBroker if the partition has no leader
	epoch  wire.LeaderEpoch
	fsync  bool // durability=fsync

	log         FollowerLog
	leaderStart wire.Offset // the leader's log start offset; NoOffset before the first Append that fits
	matched     bool
	truncating  bool
	// A follower is confirmed once the broker's metadata image has reached this epoch. The leader's messages may arrive earlier. A broker
	// with an older image may still apply a change that removes this replica and its log. So the leader adds a follower to the ISR only
	// if the follower is confirmed.
	confirmed bool
	reported  wire.Offset // safeEnd, as last reported to the leader in this epoch
}

// NewFollower starts to follow a leader in an epoch, or waits in this epoch for a leader if leader is NoBroker. The
// follower sends its Position at once, because the replica may still have had its previous role when the leader's Probe arrived. The
// parameter confirmed is true if the broker's image names the leader. It is false if the broker knows the leader only from the
// leader's own message.
func NewFollower(self Self, leader wire.BrokerID, epoch wire.LeaderEpoch, log FollowerLog, fsync, confirmed bool) (*Follower, FollowerEffects) {
	f := &Follower{self: self, leader: leader, epoch: epoch, fsync: fsync, log: log, leaderStart: wire.NoOffset, confirmed: confirmed}
	f.log.HighWatermark = max(log.Start, min(log.HighWatermark, log.End))
	f.check()
	effects := noEffects()
	effects.Sync = fsync && log.Flushed < log.End
	effects.Reply = f.position()
	return f, effects
}

// Confirm tells the follower that the broker's image has reached this epoch. The follower reports this to the leader.
func (f *Follower) Confirm() FollowerEffects {
	effects := noEffects()
	if f.confirmed {
		return effects
	}
	f.confirmed = true
	switch {
	case f.truncating: // the Position after the truncation will have the new value of confirmed
	case f.matched:
		effects.Reply = f.appended()
	default:
		effects.Reply = f.position()
	}
	return effects
}

// Leader returns the leader, or wire.NoBroker.
func (f *Follower) Leader() wire.BrokerID { return f.leader }

// LeaderEpoch returns the epoch in which this replica follows.
func (f *Follower) LeaderEpoch() wire.LeaderEpoch { return f.epoch }

// HighWatermark returns the end of the records that this follower knows to be committed, exclusive.
func (f *Follower) HighWatermark() wire.Offset { return f.log.HighWatermark }

// LogStartOffset returns the first offset that the log still holds.
func (f *Follower) LogStartOffset() wire.Offset { return f.log.Start }

// Gone returns the offset below which both this follower and its leader have deleted all records, or NoOffset before the
// first Append that fits. If this follower led earlier, it may have deleted records that the leader still has.
func (f *Follower) Gone() wire.Offset { return min(f.log.Start, f.leaderStart) }

// Probe replies with the position of the log.
func (f *Follower) Probe(m *wire.Probe) FollowerEffects {
	effects := noEffects()
	if m.LeaderEpoch == f.epoch && !f.truncating {
		effects.Reply = f.position()
	}
	return effects
}

// Truncate handles the leader's request to remove the records that the leader does not have: all records from offset To on, and
// all records of epochs above LastEpoch. The parameter "log" is the follower's own log, which shows where these epochs begin. The follower
// does not simply truncate to its high watermark (KIP-101). If the logs still differ afterwards, the leader sends another
// Truncate (KIP-279).
//
// A matched follower rejects a truncation. The exception is a Reset to an offset at the end of the log or beyond: such
// a Reset removes only records below the leader's log start offset.
//
// A follower also refuses to truncate committed records, unless an unclean election has lost them. The disk of such a leader
// has lost records without a sign, so the controller must elect another leader.
func (f *Follower) Truncate(m *wire.Truncate, log Epochs) FollowerEffects {
	effects := noEffects()
	if !f.accepts(m.LeaderEpoch, m.Incarnation, m.Run) || m.To < 0 {
		return effects
	}
	if f.log.StartLost {
		return f.compareStart(m.To, m.Producers)
	}
	to := m.To
	if !m.Reset {
		if end := log.EpochEnd(m.LastEpoch); end.LeaderEpoch == wire.NoEpoch {
			to = f.log.Start
		} else {
			to = max(f.log.Start, min(to, end.EndOffset))
		}
	}
	needed := !f.matched && to < f.log.End
	if m.Reset {
		// An empty log whose records were deleted still has the epoch of its last record. The leader may not know that epoch, so
		// the reset must clear it.
		done := f.log.Start == to && f.log.End == to && f.log.LastEpoch == wire.NoEpoch
		late := to < f.log.Start && !m.Unclean // a later reset has already moved the log start
		needed = !done && !late && (!f.matched || to >= f.log.End)
	}
	if !needed {
		effects.Reply = f.position()
		return effects
	}
	truncation := &Truncation{To: to, Reset: m.Reset, Refill: m.Refill, Producers: m.Producers, Below: wire.NoOffset}
	if to < f.log.HighWatermark && !m.Refill {
		if !m.Unclean {
			effects.Refused = true
			return effects
		}
		truncation.Below = f.log.HighWatermark
	}
	f.truncating = true
	effects.Truncation = truncation
	return effects
}

// Truncated completes a truncation. The parameter "log" has the offsets of the truncated log. This log may end below the requested
// offset, because a batch is removed as a whole.
func (f *Follower) Truncated(log FollowerLog) FollowerEffects {
	known := f.log.HighWatermark
	f.log, f.truncating = log, false
	f.log.HighWatermark = max(log.Start, min(known, log.End))
	f.reported = min(f.reported, f.safeEnd())
	f.check()
	effects := noEffects()
	effects.Sync = f.fsync && log.Flushed < log.End
	effects.Reply = f.position()
	return effects
}

// Append reports whether an Append fits the log: its batches must start exactly at the end of the log, and the last batch in the log must
// have the epoch PrevEpoch. If the Append fits and has batches, the actor writes them and calls Written. If it does not fit, the actor writes
// nothing, and the reply contains the end of the log.
func (f *Follower) Append(m *wire.Append) (apply bool, effects FollowerEffects) {
	effects = noEffects()
	if !f.accepts(m.LeaderEpoch, m.Incarnation, m.Run) {
		return false, effects
	}
	if f.log.StartLost {
		return false, f.compareStart(m.LogStartOffset, "")
	}
	if m.PrevOffset != f.log.End || m.PrevEpoch != f.log.LastEpoch {
		if f.matched {
			effects.Reply = f.appended()
		} else {
			effects.Reply = f.position()
		}
		return false, effects
	}
	if len(m.Batches) > 0 {
		return true, effects
	}
	f.applyHeader(m, &effects)
	return true, effects
}

// Written completes an Append once its batches are in the log. The parameter "end" is the new log end offset, and lastEpoch is the leader
// epoch of the last batch.
func (f *Follower) Written(m *wire.Append, end wire.Offset, lastEpoch wire.LeaderEpoch) FollowerEffects {
	if end < f.log.End || lastEpoch < f.log.LastEpoch {
		panic(fmt.Sprintf("replica: end of the log decreased from offset %d, epoch %d to offset %d, epoch %d",
			f.log.End, f.log.LastEpoch, end, lastEpoch))
	}
	effects := noEffects()
	f.log.End, f.log.LastEpoch = end, lastEpoch
	effects.Sync = f.fsync
	f.applyHeader(m, &effects)
	return effects
}

// applyHeader applies the high watermark and the log start offset of an Append.
func (f *Follower) applyHeader(m *wire.Append, effects *FollowerEffects) {
	first := !f.matched
	f.matched, f.leaderStart = true, m.LogStartOffset
	if watermark := min(m.HighWatermark, f.log.End); watermark > f.log.HighWatermark {
		f.log.HighWatermark = watermark
		effects.Advanced, effects.HighWatermark = true, watermark
	}
	// The leader may have deleted records that this follower does not have yet, or does not know to be committed.
	if start := min(m.LogStartOffset, f.log.HighWatermark); start > f.log.Start {
		f.log.Start = start
		effects.LogStart = start
	}
	f.check()
	if first || f.safeEnd() > f.reported {
		effects.Reply = f.appended()
	}
}

// Synced applies a new flushed offset of the log. A late call with a lower offset has no effect.
func (f *Follower) Synced(upTo wire.Offset) FollowerEffects {
	effects := noEffects()
	if f.truncating {
		return effects
	}
	f.log.Flushed = max(f.log.Flushed, min(upTo, f.log.End))
	if f.matched && f.safeEnd() > f.reported {
		effects.Reply = f.appended()
	}
	return effects
}

// accepts reports whether the follower handles a message: the message has this epoch and is for this run of the actor,
// and no truncation is in progress.
func (f *Follower) accepts(epoch wire.LeaderEpoch, incarnation wire.Incarnation, run uint64) bool {
	return epoch == f.epoch && incarnation == f.self.Incarnation && run == f.run() && !f.truncating
}

// safeEnd returns the end of the records that are safe on this replica. The follower reports no other records, because the leader
// cannot commit them.
func (f *Follower) safeEnd() wire.Offset { return safeEnd(f.fsync, f.log.End, f.log.Flushed) }

// position returns a Position for the leader, or nil without a leader.
func (f *Follower) position() wire.PeerMessage {
	if f.leader == wire.NoBroker {
		return nil
	}
	log, run := f.log, f.run()
	if log.StartLost {
		log = FollowerLog{LastEpoch: wire.NoEpoch}
	}
	return &wire.Position{
		Sender: f.self.Broker, Topic: f.self.Topic, Partition: f.self.Partition,
		LeaderEpoch: f.epoch, Incarnation: f.self.Incarnation, Run: run,
		LastEpoch: log.LastEpoch, LogStartOffset: log.Start, LogEndOffset: log.End, FlushedOffset: log.Flushed,
		Confirmed: f.confirmed,
	}
}

func (f *Follower) appended() wire.PeerMessage {
	f.reported = f.safeEnd()
	return &wire.Appended{
		Sender: f.self.Broker, Topic: f.self.Topic, Partition: f.self.Partition,
		LeaderEpoch: f.epoch, Incarnation: f.self.Incarnation, Run: f.self.Run,
		LogEndOffset: f.log.End, FlushedOffset: f.log.Flushed, Confirmed: f.confirmed,
	}
}

func noEffects() FollowerEffects { return FollowerEffects{LogStart: wire.NoOffset} }

func (f *Follower) check() {
	checkOffsets(f.log.Start, f.log.HighWatermark, f.log.Flushed, f.log.End, f.epoch)
}
