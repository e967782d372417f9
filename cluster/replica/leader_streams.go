package replica

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// To stream to a follower means to send it new records in Appends, without a request from the follower.

// checkStreams sets Effects.Stream if any follower needs an Append with batches. It sets Effects.Announce if any follower needs
// an Append without batches.
func (l *Leader) checkStreams(effects *Effects) {
	for i := range l.followers {
		f := &l.followers[i]
		effects.Stream = effects.Stream || l.due(f)
		effects.Announce = effects.Announce || l.announce(f)
	}
}

func (l *Leader) due(f *follower) bool { return f.streaming && f.sent < l.end }

func (l *Leader) announce(f *follower) bool {
	return f.streaming && f.sent == l.end && (f.sentWatermark < l.highWatermark || f.sentStart < l.start)
}

// Due reports whether the leader has more records for a broker. It also returns the offset of the first of these
// records, and the leader epoch of the batch before them.
func (l *Leader) Due(b wire.BrokerID) (first wire.Offset, prevEpoch wire.LeaderEpoch, due bool) {
	f := l.find(b)
	if f == nil || !l.due(f) {
		return 0, wire.NoEpoch, false
	}
	return f.sent, f.sentEpoch, true
}

// MayThrottle reports whether the leader may delay records for a broker. It must not if the high watermark waits for the
// broker: that is, if the broker is in the ISR, or if the pending proposal adds it.
func (l *Leader) MayThrottle(b wire.BrokerID) bool {
	f := l.find(b)
	return f != nil && !f.inSync && !f.joining
}

// Announce reports whether a broker needs an Append without batches: the leader has sent it all records, but not the
// newest high watermark or log start offset.
func (l *Leader) Announce(b wire.BrokerID) bool {
	f := l.find(b)
	return f != nil && l.announce(f)
}

// The results of AnnounceDelay.
const (
	shortAnnounceDelay = 5 * time.Millisecond
	longAnnounceDelay  = 250 * time.Millisecond
)

// AnnounceDelay returns how long an announcement to a broker may wait for the next batch, whose Append makes the announcement
// needless. The parameter "urgent" is true if consumers or a coordinator may need the high watermark on this follower.
//
// Most followers need the high watermark only when they become the leader, and then the ISR confirms it within one round trip.
func (l *Leader) AnnounceDelay(b wire.BrokerID, urgent bool) time.Duration {
	f := l.find(b)
	switch {
	case urgent:
	case f.sentStart < l.start: // records were deleted, or the follower waits for its first Append before it acknowledges anything
	case len(l.leadership.ISR) <= l.leadership.MinISR: // without this leader, the ISR is too small to advance the high watermark
	default:
		return longAnnounceDelay
	}
	return shortAnnounceDelay
}

// Header fills in the next Append to a broker, except for the fields Sender, Batches and Buffer.
func (l *Leader) Header(b wire.BrokerID, m *wire.Append) {
	f := l.find(b)
	m.Topic, m.Partition, m.LeaderEpoch = l.leadership.Topic, l.leadership.Partition, l.leadership.LeaderEpoch
	m.Incarnation, m.Run = f.incarnation, f.run
	m.PrevOffset, m.PrevEpoch = f.sent, f.sentEpoch
	m.HighWatermark, m.LogStartOffset = l.highWatermark, l.start
}

// Resumed tells the leader that a piece for a broker has got its turn. A follower that has acknowledged all earlier pieces has made no
// progress only because it has got nothing, so it needs no Probe.
func (l *Leader) Resumed(b wire.BrokerID, now time.Time) {
	if f := l.find(b); l.acknowledged(f) >= f.sent {
		f.progressAt = now
	}
}

// Sent tells the leader that the link has accepted an Append with the fields from Header. upTo is the end of its batches,
// exclusive, and lastEpoch is the leader epoch of the last batch. For an Append without batches, upTo is PrevOffset and
// lastEpoch is PrevEpoch.
func (l *Leader) Sent(b wire.BrokerID, upTo wire.Offset, lastEpoch wire.LeaderEpoch) {
	f := l.find(b)
	if upTo > f.sent {
		f.sent, f.sentEpoch = upTo, lastEpoch
	}
	f.sentWatermark, f.sentStart = l.highWatermark, l.start
}

// SafeOn returns the end of the records that are safe on a broker, or NoOffset if the leader has not matched its log.
func (l *Leader) SafeOn(b wire.BrokerID) wire.Offset {
	if f := l.find(b); f != nil {
		return l.acknowledged(f)
	}
	return wire.NoOffset
}

// Unacknowledged returns the range of offsets that the leader has sent to a broker, and that the broker has not
// acknowledged. The range is empty if the leader does not stream to the broker.
func (l *Leader) Unacknowledged(b wire.BrokerID) (from, upTo wire.Offset) {
	f := l.find(b)
	if f == nil || !f.streaming {
		return 0, 0
	}
	return min(l.acknowledged(f), f.sent), f.sent
}
