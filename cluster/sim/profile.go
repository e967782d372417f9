package sim

import (
	"math/rand/v2"
	"time"
)

// Profile describes the cluster and the faults of one seed. Each seed has only some kinds of faults, because some bugs appear only
// while other faults are absent.
type Profile struct {
	Brokers, Partitions, Replicas, MinISR, Producers int

	Joining int // brokers among Brokers that have not started when the topic is created

	Replicated bool // durability=replicated
	Unclean    bool // unclean.leader.election.enable

	Faults, Calm time.Duration // time with faults, and then the time to recover
	MaxLag       time.Duration // replica.lag.time.max.ms
	Window       int           // limit of the records that the leader has sent to a follower, and that the follower has not acknowledged
	FaultEvery   time.Duration // average time between faults

	// Kinds of faults that are enabled. See World.fault() for what most of them do.
	Kill, Power, Wipe, Pause, Partition, CutOff     bool
	Failover, ActorRestart, Shutdown, FalseHints    bool
	ChangeMinISR, DeleteRecords, Hostile, SlowDisks bool
	SlowImages, HoldProposals, Skew, Full           bool // metadata images and ISR proposals are delayed, clocks differ in speed, links are full
	LateCallbacks, Reassign, Damage                 bool
	GoBack, LoseOldest                              bool // a disk goes back in time, or loses its oldest records
	NoController                                    bool // there is no controller for a while, as if a majority of the voters had failed
	Isolate                                         bool // brokers are disconnected from the controller and other brokers, but not from clients
	IsolateAtJoin                                   bool // a leader is sometimes isolated just as the controller adds a second replica to its ISR

	Outage bool // after the faults, all brokers are killed at the same time, and one of them stays down for a while
}

// healing returns the time at which all faults end.
func (p *Profile) healing() time.Duration {
	if p.Outage {
		return p.Faults + outageTime
	}
	return p.Faults
}

// drawProfile returns a random profile. If focus names a mutant (a deliberate bug), the profile has faults that make the
// effect of this mutant visible.
func drawProfile(random *rand.Rand, focus Mutant) Profile {
	half := func() bool { return random.IntN(2) == 0 }
	often := func() bool { return random.IntN(4) != 0 }
	seldom := func() bool { return random.IntN(4) == 0 }
	p := Profile{
		Brokers: 3, Partitions: 1, Replicas: 3, MinISR: 2, Producers: 1 + random.IntN(3),
		Faults: 20*time.Second + time.Duration(random.IntN(20))*time.Second,
		Calm:   25 * time.Second,
		MaxLag: []time.Duration{time.Second, 3 * time.Second, 10 * time.Second}[random.IntN(3)],
		Window: []int{3, 20, 1000}[random.IntN(3)],

		FaultEvery: []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second}[random.IntN(3)],

		Kill: often(), Power: half(), Wipe: seldom(), Pause: half(), Partition: half(), CutOff: half(),
		Failover: half(), ActorRestart: seldom(), Shutdown: seldom(), FalseHints: seldom(),
		ChangeMinISR: seldom(), DeleteRecords: half(), Hostile: seldom(), SlowDisks: half(),
		SlowImages: half(), HoldProposals: half(), Skew: half(), Full: half(), LateCallbacks: seldom(),
		Replicated: seldom(), Unclean: random.IntN(10) == 0, NoController: seldom(), Isolate: seldom(),
	}
	if seldom() {
		p.Partitions = 2
	}
	if seldom() {
		p.Brokers = 4
		p.Reassign = half()
	}
	switch random.IntN(8) {
	case 0:
		p.MinISR = 1
	case 1:
		p.MinISR = 3
	}
	p.Damage = half()
	if half() {
		p.Outage = true
		if half() { // one replica can commit alone
			p.Replicas, p.MinISR = 2, 1
		}
	}
	p.GoBack, p.LoseOldest = half(), seldom()
	Mutants.Focus(focus, &p)
	return p
}

// mayLoseData reports whether faults may destroy the data of one machine at a time. This is safe only if each committed record is
// on two machines at least. So min.insync.replicas must be at least 2. The faults ChangeMinISR and Reassign must be disabled,
// because they can lower the number of replicas that must be in sync.
func (p *Profile) mayLoseData() bool {
	return p.MinISR >= 2 && !p.ChangeMinISR && !p.Reassign
}
