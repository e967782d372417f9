package replica

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// follower is what a leader knows about another replica.
//
//	unmatched --Position: its log is a prefix of the leader's--> matched, streaming
//	   ^   |                                                        |
//	   |   +--Position: its log is no prefix--> send a Truncate     |  new link, or no progress: send a Probe
//	   |                                                            v
//	   +--Position from another run of its actor----------------- matched, probed
//
// A Probe asks the follower where its log ends, and a Position is the answer. While a matched follower is probed, the
// offsets that it has acknowledged still count. Its next Position starts the stream again.
type follower struct {
	broker     wire.BrokerID
	registered wire.Incarnation // incarnation of the broker in the metadata image
	eligible   bool             // may join the ISR
	tooSlow    bool             // should leave the ISR because its disk is slow
	inSync     bool             // member of the committed ISR
	joining    bool             // added by the pending proposal, which asks the controller for another ISR
	linked     bool             // there is a connection to the broker

	// The follower's log, as one run of its actor reported it. The offsets only grow, so a late or repeated
	// acknowledgement does no harm.
	matched      bool // the log is a prefix of the leader's
	confirmed    bool // the metadata image of the follower's broker has reached this leader epoch
	incarnation  wire.Incarnation
	run          uint64
	end, flushed wire.Offset
	start        wire.Offset // log start offset when the log was matched

	beganEmpty actorRun // last run that has reported an empty log in this leader epoch; see leader_purged.go

	// The stream to the follower.
	streaming     bool
	sent          wire.Offset      // offset of the next record to send
	sentEpoch     wire.LeaderEpoch // leader epoch of the batch before that record
	sentWatermark wire.Offset      // newest high watermark sent, or NoOffset
	sentStart     wire.Offset      // newest log start offset sent, or NoOffset

	probes         int           // number of probes since the follower last answered
	probedAt       time.Time     // when the last Probe or Truncate was sent
	truncate       wire.Truncate // last Truncate that was sent
	truncateSentAt time.Time
	// progressAt is when the follower last acknowledged new records. If it had acknowledged everything, progressAt is when the
	// leader appended the next records.
	progressAt time.Time

	// The lag timer runs until the follower has acknowledged lagTarget, an earlier log end offset of the leader.
	lagTimer  bool
	lagTarget wire.Offset
	lagSince  time.Time     // when the lag timer started
	excused   time.Duration // further time for this run of the timer; see Excuse
}

// retryInterval is the time after which the leader repeats an unanswered proposal or Probe. For a Probe, the
// time doubles with each repetition, up to sixteen times retryInterval. Repetitions are rare, because a working link
// loses no messages. Repetitions are needed when a follower's image does not have the partition yet, and when the
// controller has failed.
const (
	retryInterval = 500 * time.Millisecond
	maxDoublings  = 4
)

// stallTimeout is how long the leader waits for an acknowledgement of records before it probes the follower. The leader
// waits only half of replica.lag.time.max.ms if that is shorter. A follower with a slow disk answers that it already has
// the records, so the leader does not send them again.
const stallTimeout = 2 * time.Second

// Epochs looks up leader epochs in a log. In a log with the epochs 3 and 7, EpochEnd(5) returns epoch 3 and the offset
// where epoch 3 ends. *storage.Log implements this interface.
type Epochs interface {
	EpochEnd(epoch wire.LeaderEpoch) wire.EpochEnd
}

// Outranks reports whether a leader's message has a higher leader epoch than the replica that receives it. The replica
// then follows the sender, even before its own metadata image names that leader.
func Outranks(replica, message wire.LeaderEpoch) bool { return message > replica }

// updateFollowers updates the list of followers from a newer metadata image, and probes the new followers.
func (l *Leader) updateFollowers(next Leadership, now time.Time, effects *Effects) {
	followers := make([]follower, 0, max(len(next.Replicas)-1, 0))
	for i, b := range next.Replicas {
		if b == next.Self {
			continue
		}
		f := l.find(b)
		isNew := f == nil
		if isNew {
			f = &follower{broker: b, linked: true}
			f.unmatch()
		}
		if i < len(next.Incarnations) {
			f.registered = next.Incarnations[i]
		}
		f.eligible = i < len(next.Eligible) && next.Eligible[i]
		f.tooSlow = i < len(next.TooSlow) && next.TooSlow[i]
		if inSync := slices.Contains(next.ISR, b); inSync != f.inSync {
			f.inSync, f.lagTimer = inSync, false // a follower that has just joined the ISR may lag for the whole MaxLag
			f.startLagTimer(l, now)
		}
		f.joining = l.pending != nil && slices.Contains(l.pending.Joining, b)
		followers = append(followers, *f)
		if isNew {
			f = &followers[len(followers)-1]
			f.startLagTimer(l, now)
			l.probe(f, now, effects)
		}
	}
	l.followers = followers
	l.updateSuccessors()
}

func (l *Leader) find(b wire.BrokerID) *follower {
	for i := range l.followers {
		if l.followers[i].broker == b {
			return &l.followers[i]
		}
	}
	return nil
}

// unmatch clears what the leader knows about the follower's log. Another run of the follower's actor may have a shorter
// log.
func (f *follower) unmatch() {
	f.matched, f.streaming, f.confirmed = false, false, false
	f.incarnation, f.run = 0, 0
	f.end, f.flushed, f.start = wire.NoOffset, wire.NoOffset, wire.NoOffset
}

// LinkUp tells the leader that there is a new link to a broker. The leader probes the replica on that broker, because
// messages on the previous link may have been lost.
func (l *Leader) LinkUp(b wire.BrokerID, now time.Time) (effects Effects) {
	if f := l.find(b); f != nil {
		f.linked, f.probes = true, 0
		l.probe(f, now, &effects)
	}
	return effects
}

// LinkDown tells the leader that there is no link to a broker. The leader sends nothing to that broker until LinkUp.
func (l *Leader) LinkDown(b wire.BrokerID) {
	if f := l.find(b); f != nil {
		f.linked, f.streaming = false, false
	}
}

// probe stops the stream to a follower and asks where its log ends.
func (l *Leader) probe(f *follower, now time.Time, effects *Effects) {
	f.streaming = false
	f.probes, f.probedAt = f.probes+1, now
	effects.Send = append(effects.Send, Directed{f.broker, &wire.Probe{
		Topic: l.leadership.Topic, Partition: l.leadership.Partition, LeaderEpoch: l.leadership.LeaderEpoch,
	}})
}

// Positioned handles a follower's Position. If the follower's log is a prefix of the leader's, the leader starts to stream
// where the follower's log ends. Otherwise the leader sends a Truncate. The parameter "log" is the leader's own log. As in
// KIP-101 and KIP-279, the leader compares the epochs of both logs.
func (l *Leader) Positioned(m *wire.Position, log Epochs, now time.Time) (effects Effects) {
	f := l.find(m.Sender)
	validOffsets := 0 <= m.LogStartOffset && m.LogStartOffset <= m.LogEndOffset && m.FlushedOffset <= m.LogEndOffset
	if f == nil || m.LeaderEpoch != l.leadership.LeaderEpoch || !validOffsets {
		return Effects{}
	}
	same := f.matched && f.incarnation == m.Incarnation && f.run == m.Run
	if same && (f.streaming || m.LogEndOffset < f.end) {
		l.confirm(f, m.Confirmed, now, &effects)
		return effects // a late answer
	}
	f.probes = 0
	if !same {
		f.unmatch()
		f.startLagTimer(l, now)
	}
	truncate := l.compare(m, log)
	if truncate == nil && !same {
		truncate = l.refill(f, m)
	}
	if truncate != nil {
		if *truncate == f.truncate && now.Sub(f.truncateSentAt) < retryInterval {
			return Effects{} // the same truncation was sent a short time ago
		}
		f.truncate, f.truncateSentAt, f.probedAt = *truncate, now, now
		effects.Send = append(effects.Send, Directed{f.broker, truncate})
		return effects
	}
	f.matched, f.incarnation, f.run = true, m.Incarnation, m.Run
	f.confirmed = f.confirmed || m.Confirmed
	f.end, f.flushed = max(f.end, m.LogEndOffset), max(f.flushed, m.FlushedOffset)
	f.start = m.LogStartOffset
	f.streaming, f.progressAt = f.linked, now
	f.sent, f.sentEpoch = m.LogEndOffset, m.LastEpoch
	f.sentWatermark, f.sentStart = wire.NoOffset, wire.NoOffset
	l.progressed(f, now, &effects)
	return effects
}

// compare returns the truncation that a follower needs, or nil if its log is a prefix of the leader's. The follower's log is a prefix if
// its last epoch is also in the leader's log, and extends there at least to the follower's log end offset. If the follower's log ends
// below the leader's log start, the follower must replace it by an empty log.
//
// The leader compares even logs that have matched before: a late Position may describe the follower's log before its
// truncation.
func (l *Leader) compare(m *wire.Position, log Epochs) *wire.Truncate {
	truncate := &wire.Truncate{
		Topic: l.leadership.Topic, Partition: l.leadership.Partition, LeaderEpoch: l.leadership.LeaderEpoch,
		Incarnation: m.Incarnation, Run: m.Run, LastEpoch: wire.NoEpoch,
	}
	// A log that ends in an epoch before the last unclean election may still have records that this election lost.
	truncate.Unclean = l.leadership.UncleanEpoch > 0 && m.LastEpoch < l.leadership.UncleanEpoch
	common := log.EpochEnd(m.LastEpoch)
	empty := m.LastEpoch == wire.NoEpoch
	switch {
	case m.LogEndOffset < l.start, m.LogEndOffset == 0 && l.firstNeeded() > 0:
		truncate.To, truncate.Reset = l.firstNeeded(), true
	case empty && m.LogEndOffset > l.start && l.leadership.Restartable: // the log may be from before a restart
		truncate.To, truncate.Reset = l.start, true
	case empty && m.LogEndOffset <= l.end:
		return nil // an empty log has no record that could differ
	case empty:
		truncate.To, truncate.Reset = l.end, true
	case common.LeaderEpoch == m.LastEpoch && m.LogEndOffset <= common.EndOffset:
		return nil
	case common.LeaderEpoch == wire.NoEpoch || common.EndOffset < l.start || common.EndOffset < m.LogStartOffset:
		// The logs never had a common record, or one of them has deleted all common records.
		truncate.To, truncate.Reset = max(l.start, min(common.EndOffset, l.end)), true
	default:
		truncate.To, truncate.LastEpoch = min(common.EndOffset, m.LogEndOffset), common.LeaderEpoch
	}
	return truncate
}

// firstNeeded returns the offset from which every replica must have the records on its disk.
func (l *Leader) firstNeeded() wire.Offset { return max(l.start, min(l.leadership.TierEnd, l.end)) }

// Acknowledged handles the message Appended of a follower. The leader has matched the log that one run of the follower's
// actor reported. Only messages from this run have an effect.
func (l *Leader) Acknowledged(m *wire.Appended, now time.Time) (effects Effects) {
	f := l.find(m.Sender)
	validOffsets := m.FlushedOffset <= m.LogEndOffset && m.LogEndOffset <= l.end
	if f == nil || m.LeaderEpoch != l.leadership.LeaderEpoch || !validOffsets {
		return Effects{}
	}
	if !f.matched || f.incarnation != m.Incarnation || f.run != m.Run {
		return Effects{}
	}
	if m.LogEndOffset <= f.end && m.FlushedOffset <= f.flushed {
		l.confirm(f, m.Confirmed, now, &effects)
		return effects
	}
	f.confirmed = f.confirmed || m.Confirmed
	f.end, f.flushed = max(f.end, m.LogEndOffset), max(f.flushed, m.FlushedOffset)
	f.progressAt = now
	if f.streaming && f.sent < f.end {
		// The follower's last record is from an earlier stream. The leader does not know the epoch of this record, and asks for it.
		l.probe(f, now, &effects)
	}
	l.progressed(f, now, &effects)
	return effects
}

// confirm sets f.confirmed if the follower's image has reached this leader epoch. Only then may the follower join the ISR.
func (l *Leader) confirm(f *follower, confirmed bool, now time.Time, effects *Effects) {
	if confirmed && !f.confirmed {
		f.confirmed = true
		l.propose(now, effects)
	}
}

// progressed updates the lag timer, the high watermark and the ISR after a follower has acknowledged new records.
func (l *Leader) progressed(f *follower, now time.Time, effects *Effects) {
	if f.lagTimer && l.acknowledged(f) >= f.lagTarget {
		f.lagTimer = false
		f.startLagTimer(l, now)
	}
	l.advance(effects)
	if !f.inSync || f.tooSlow {
		l.propose(now, effects)
	}
	l.checkStreams(effects)
}

// Lacking returns the followers whose logs start above the leader's log start, normally none. Such a follower was the leader
// earlier, and deleted records that the other replicas kept. Consumers that may read from followers (KIP-392) must not
// read from such a follower.
func (l *Leader) Lacking() (lacking []wire.BrokerID) {
	for i := range l.followers {
		if f := &l.followers[i]; f.start > l.firstNeeded() {
			lacking = append(lacking, f.broker)
		}
	}
	return lacking
}

// acknowledged returns the end of the records that are safe on the follower (see safeEnd), or NoOffset before the
// follower is matched.
func (l *Leader) acknowledged(f *follower) wire.Offset {
	if !f.matched {
		return wire.NoOffset
	}
	return safeEnd(l.leadership.Fsync, f.end, f.flushed)
}

// startLagTimer starts the follower's lag timer for the leader's present log end offset. It does nothing if the timer runs
// already or the follower has acknowledged everything.
func (f *follower) startLagTimer(l *Leader, now time.Time) {
	if f.lagTimer || l.acknowledged(f) >= l.end {
		return
	}
	f.lagTimer, f.lagTarget, f.lagSince = true, l.end, now
	f.excused = 0
}
