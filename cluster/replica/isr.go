package replica

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// propose asks the controller for another ISR if the committed ISR should change. It does nothing while a proposal is pending.
//
// A follower may join once it has all committed records, and all records that the leader had when its epoch began. The second condition is
// needed because the high watermark of a new leader may be out of date. Only the incarnation that acknowledged these records joins (KIP-903).
//
// The follower's metadata image must also have reached this leader epoch. A broker with an older image may still
// receive a change that removes the replica, and would then delete the replica's log. Removing a replica raises the
// leader epoch, so an image of this epoch includes every earlier removal.
func (l *Leader) propose(now time.Time, effects *Effects) {
	if l.pending != nil || !l.mayPropose() {
		return
	}
	joins, lag, slow := false, false, false
	for i := range l.followers {
		f := &l.followers[i]
		joins = joins || !f.inSync && l.qualifies(f)
		lag = lag || f.inSync && l.lags(f, now)
		slow = slow || f.inSync && f.tooSlow
	}
	// Package metadata marks a follower on a slow disk as too slow if the ISR has enough other members. But these other members
	// may lag, and so be about to leave. So lagging followers leave first. Slow followers leave later, if enough members remain.
	slow = slow && !lag
	if !joins && !lag && !slow {
		return
	}
	if len(l.successors) == 0 {
		l.aloneAt = now
	}
	p := &Proposal{LeaderEpoch: l.leadership.LeaderEpoch, PartitionEpoch: l.leadership.PartitionEpoch}
	for i, b := range l.leadership.Replicas {
		f := l.find(b)
		switch {
		case f == nil:
			p.ISR = append(p.ISR, Member{b, l.leadership.Incarnations[i]})
		case f.inSync && (l.lags(f, now) || slow && f.tooSlow):
			p.Leaving = append(p.Leaving, b)
		case f.inSync:
			p.ISR = append(p.ISR, Member{b, f.registered})
		case l.qualifies(f):
			f.joining = true
			p.ISR = append(p.ISR, Member{b, f.incarnation})
			p.Joining = append(p.Joining, b)
		}
	}
	l.pending, l.proposedAt = p, now
	l.updateSuccessors()
	effects.Propose = p
}

// mayPropose reports whether the controller can accept a proposal. The controller rejects an ISR with a follower that
// is not eligible, and soon removes that follower itself. A leader may still propose while its own broker is shutting
// down. Then another replica can join the ISR and take over.
func (l *Leader) mayPropose() bool {
	for i := range l.followers {
		if f := &l.followers[i]; f.inSync && !f.eligible {
			return false
		}
	}
	return true
}

// qualifies reports whether a follower may join the ISR.
func (l *Leader) qualifies(f *follower) bool {
	fit := f.eligible && !f.tooSlow && f.linked
	follows := f.matched && f.confirmed && f.incarnation == f.registered
	return fit && follows && l.acknowledged(f) >= max(l.highWatermark, l.epochStart)
}

// lags reports whether the lag timer of a follower in the ISR has run for longer than maxLag. For example, the timer
// starts when the leader's log ends at offset 100. Once the follower has acknowledged the records below 100, the timer
// starts again for the present log end offset. No timer runs while everything is acknowledged.
func (l *Leader) lags(f *follower, now time.Time) bool {
	return f.lagTimer && now.Sub(f.lagSince) > l.maxLag(f)
}

// maxLag returns how long a follower in the ISR may fail to acknowledge an offset. A follower without a link has less
// time: it cannot acknowledge anything, and producers with acks=all wait for it. The shorter time is still enough
// to restore a link that has broken only briefly.
//
// Kafka: every follower may lag for replica.lag.time.max.ms. Troupe allows a follower without a link at most maxUnlinkedLag.
func (l *Leader) maxLag(f *follower) time.Duration {
	if f.linked {
		return l.leadership.MaxLag + f.excused
	}
	return min(l.leadership.MaxLag, maxUnlinkedLag)
}

const maxUnlinkedLag = time.Second

// Excuse gives the followers more time for the records that they lack now. The parameter "wait" is a delay that records have even without
// a lagging follower, such as that of the leader's own disk. When all brokers are overloaded alike, a smaller ISR would not be faster.
// A follower gets twice the delay, because its records may just miss the sync that is beginning.
//
// Kafka: the followers of an overloaded cluster leave the ISR.
func (l *Leader) Excuse(wait time.Duration) {
	for i := range l.followers {
		f := &l.followers[i]
		f.excused = max(f.excused, 2*wait)
	}
}

// Lag returns for how long a follower has lacked a record that it still lacks, or 0.
func (l *Leader) Lag(b wire.BrokerID, now time.Time) time.Duration {
	if f := l.find(b); f != nil && f.lagTimer {
		return now.Sub(f.lagSince)
	}
	return 0
}

// Tick repeats probes and proposals that have no answer, and proposes to remove followers that lag. NextTick returns when to
// call Tick.
func (l *Leader) Tick(now time.Time) (effects Effects) {
	for i := range l.followers {
		if f := &l.followers[i]; f.linked && !now.Before(l.nextProbe(f)) {
			l.probe(f, now, &effects)
		}
	}
	if l.pending != nil && !now.Before(l.proposedAt.Add(retryInterval)) {
		l.proposedAt = now
		effects.Propose = l.pending
	}
	l.propose(now, &effects)
	return effects
}

// The time "never" is later than all ticks. It means that no tick is needed.
var never = time.Unix(1<<60, 0)

// nextProbe returns when to probe a follower that has a link.
//
// The leader repeats the Probe until a Position comes from the follower's registered incarnation. A Position from another
// incarnation has two possible causes: it came late from an earlier process, or the leader's image lacks the new incarnation.
//
// When a follower's image has reached the leader epoch, the follower reports this to the leader. The leader also probes a
// follower that has not reported this. The report may have been lost, and the follower may have nothing else to send.
func (l *Leader) nextProbe(f *follower) time.Time {
	switch {
	case !f.streaming || f.incarnation != f.registered:
		return f.probedAt.Add(retryInterval << min(max(f.probes-1, 0), maxDoublings))
	case l.acknowledged(f) < f.sent || !f.confirmed:
		return f.progressAt.Add(min(stallTimeout, l.leadership.MaxLag/2))
	}
	return never
}

// NextTick returns when to call Tick. The result is zero if no tick is needed, because everything is acknowledged and answered.
func (l *Leader) NextTick() time.Time {
	next := never
	sooner := func(at time.Time) {
		if at.Before(next) {
			next = at
		}
	}
	for i := range l.followers {
		f := &l.followers[i]
		if f.linked {
			sooner(l.nextProbe(f))
		}
		if f.inSync && f.lagTimer && l.pending == nil && l.mayPropose() {
			sooner(f.lagSince.Add(l.maxLag(f) + 1))
		}
	}
	if l.pending != nil {
		sooner(l.proposedAt.Add(retryInterval))
	}
	if next.Equal(never) {
		return time.Time{}
	}
	return next
}

// Idle reports whether no tick is needed.
func (l *Leader) Idle() bool { return l.NextTick().IsZero() }

// Pending returns the proposal without a known outcome, or nil.
func (l *Leader) Pending() *Proposal { return l.pending }
