package metadata

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Each broker decides whether its disks are slow or hang, and reports that (slow_disks.go). Moving leaders and replicas away from a disk
// helps only if the other disks are better. So the broker compares its disks with those of its peers:
//
//	Heartbeat.Disks            this broker's worst disk
//	HeartbeatReply.PeerDisks   the other brokers that are alive
//
// When all brokers are overloaded alike, or their storage network stalls, no disk gets a verdict. Brokers of older versions report
// nothing, so their disks count as quick.

const (
	// stuckAfter is the age from which a running operation counts as stuck.
	stuckAfter = 2 * time.Second
	// stuckMemory is how long a disk still counts as stuck after its last stuck operation. If the next operation is stuck too, it shows
	// within this time. Disks that stall together also recover within this time.
	stuckMemory = stuckAfter + time.Second
	// slowerThanPeers is the factor by which a slow disk is slower than those of its peers. The verdict lasts down to half of that.
	slowerThanPeers = 3
	// quickStep is a step that shows nothing, since brokers size their steps to take about this long.
	quickStep = 250 * time.Millisecond
)

// DiskSigns is what a broker has measured on one disk.
type DiskSigns struct {
	Wait, Step        time.Duration // see wire.DiskTimes
	SlowSince, SlowAt time.Time     // beginning of the first and end of the latest slow sync; both zero if syncs are not slow
	Unbounded         bool          // the waits include syncs of the whole volume
	Oldest            time.Duration // age of the oldest running operation
	Overdue           bool          // that operation has run for too long
}

// PeerDisks is what a broker knows about the disks of the other brokers.
type PeerDisks struct {
	times   wire.DiskTimes
	stuck   time.Duration // for how long all of them were last stuck
	stuckAt time.Time
}

// Answered applies the controller's reply to a heartbeat.
func (p *PeerDisks) Answered(m *wire.HeartbeatReply, now time.Time) {
	p.times = m.PeerDisks
	if p.times.Oldest >= stuckAfter {
		p.stuck = p.times.Oldest
		p.stuckAt = now
	}
}

// StuckAlike reports whether each other broker has an operation that is stuck for about as long as one with the given age.
func (p PeerDisks) StuckAlike(age time.Duration, now time.Time) bool {
	return now.Sub(p.stuckAt) < stuckMemory && age < slowerThanPeers*p.stuck
}

// DiskVerdict says whether other brokers should take over from a disk. The zero value is that of a healthy disk.
type DiskVerdict struct {
	Slow bool // its syncs have been slow, and slower than those of its peers, for longer than replica.lag.time.max.ms
	Hung bool // an operation is overdue, and some peer's disks work

	alikeAt time.Time // when the disk was last about as quick as its peers
	stuckAt time.Time // when an operation was last stuck
}

// After returns the verdict after a measurement. Only a slow sync can begin the verdict Slow, so no verdict begins after its cause has ended.
func (v DiskVerdict) After(signs DiskSigns, peers PeerDisks, maxLag time.Duration, now time.Time) DiskVerdict {
	factor := float64(slowerThanPeers)
	if v.Slow {
		factor /= 2
	}
	// Under overload, the waits of the peers are long too. The steps then show a slower disk sooner.
	// A sync of the whole volume takes as long as the backlog of this broker needs, so only the steps count then.
	waitsLonger := !signs.Unbounded && float64(signs.Wait) >= factor*float64(peers.times.Wait)
	stepsSlower := float64(signs.Step) >= factor*float64(max(peers.times.Step, quickStep))
	if !waitsLonger && !stepsSlower {
		v.alikeAt = now
	}
	v.Slow = signs.SlowAt.Sub(signs.SlowSince) > maxLag && signs.SlowAt.Sub(v.alikeAt) > maxLag

	if signs.Oldest >= stuckAfter {
		v.stuckAt = now
	}
	stillHung := v.Hung && now.Sub(v.stuckAt) < stuckMemory
	v.Hung = (signs.Overdue || stillHung) && !peers.StuckAlike(signs.Oldest, now)
	return v
}

// disksBeside returns HeartbeatReply.PeerDisks for a broker.
func (l *Liveness) disksBeside(id wire.BrokerID, now time.Time) wire.DiskTimes {
	var waits, steps, oldest []time.Duration
	for other, s := range l.sessions {
		if other != id && !s.fenced && !l.Silent(other, now) {
			waits = append(waits, s.disks.Wait)
			steps = append(steps, s.disks.Step)
			oldest = append(oldest, s.disks.Oldest)
		}
	}
	if len(waits) == 0 {
		return wire.DiskTimes{}
	}
	slices.Sort(waits)
	slices.Sort(steps)
	return wire.DiskTimes{Wait: waits[len(waits)/2], Step: steps[len(steps)/2], Oldest: slices.Min(oldest)}
}
