package replica

import "github.com/troupe-mq/troupe/wire"

// A follower whose disk has lost the oldest records (FollowerLog.StartLost) must not join the ISR. As a leader, it would make
// all other replicas delete these records, too. So it reports an empty log, and learns the leader's log start from the answer:
//
//	the leader's log starts at 0    the leader sends an Append
//	it starts at a later offset     the leader sends a Reset to this offset

// emptyRun marks the run that reports the empty log. So the leader takes the real log for that of another run, and the
// follower ignores late answers to the report of the empty log.
const emptyRun = 1 << 63

// run returns the run that the follower's messages and the leader's answers name.
func (f *Follower) run() uint64 {
	if f.log.StartLost {
		return f.self.Run | emptyRun
	}
	return f.self.Run
}

// compareStart replaces the log by an empty one if the leader has some of the lost records. Otherwise the follower keeps its
// log, and reports it.
func (f *Follower) compareStart(leaderStart wire.Offset, producers string) FollowerEffects {
	effects := noEffects()
	if leaderStart < f.log.Start {
		f.truncating = true
		effects.Truncation = &Truncation{To: leaderStart, Reset: true, Producers: producers, Below: wire.NoOffset}
		return effects
	}
	f.log.StartLost = false
	effects.StartAccepted, effects.Reply = true, f.position()
	return effects
}
