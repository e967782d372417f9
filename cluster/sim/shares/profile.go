package shares

import (
	"math/rand/v2"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
)

// Profile has the settings that are drawn at random before a run.
type Profile struct {
	Members      int
	Locks        int           // how many records of a partition the members together can have at the same time
	Deliveries   int           // how often a record can be delivered
	Lock         time.Duration // how long a member can keep a record
	Retry        time.Duration // pause before the second delivery
	ProduceEvery time.Duration // longest pause between two batches

	Committed    bool // the group reads with read_committed
	Latest       bool // the group begins at the end of the log
	DeadLetters  bool
	Transactions bool
	Poison       bool // some records can never be processed

	Faults     time.Duration // duration of the phase with faults
	FaultEvery time.Duration // average time between two faults

	// Faults that affect single messages and records during the whole phase with faults. The fault Late repeats a request
	// after up to 4 s, and the fault Slow delays a message. With the fault Failures, members do not accept some of their records.
	Lossy, Late, Slow, SlowMembers, Failures bool
	// Faults that happen now and then (see fault). The faults Kill and Pause affect brokers, and Crash affects members. The
	// fault Move elects another leader, and Reset moves the start offset of the group. The faults Compact and Retain delete records.
	Kill, Move, Crash, Pause, Reset, Compact, Retain bool
}

func drawProfile(random *rand.Rand, focus Mutant) Profile {
	half := func() bool { return random.IntN(2) == 0 }
	pick := func(of ...time.Duration) time.Duration { return of[random.IntN(len(of))] }
	p := Profile{
		Members: 1 + random.IntN(4), Locks: 5 + random.IntN(60), Deliveries: 2 + random.IntN(5),
		Lock: pick(300*time.Millisecond, time.Second, 2*time.Second), Retry: pick(0, 0, 50*time.Millisecond),
		ProduceEvery: pick(50*time.Millisecond, 200*time.Millisecond),

		Committed: half(), Latest: half(), DeadLetters: half(), Transactions: half(), Poison: half(),

		Faults:     2*time.Second + time.Duration(random.IntN(8))*time.Second,
		FaultEvery: pick(100*time.Millisecond, 300*time.Millisecond, time.Second),

		Lossy: half(), Late: half(), Slow: half(), SlowMembers: half(), Failures: half(),
		Kill: half(), Move: half(), Crash: half(), Pause: half(), Reset: random.IntN(4) == 0, Compact: half(), Retain: random.IntN(4) == 0,
	}
	Mutants.Focus(focus, &p)
	return p
}

// config returns the configuration of the group's windows.
func (p *Profile) config() share.Config {
	c := share.DefaultConfig()
	c.MaxLocks, c.MaxDeliveries, c.LockDuration, c.DeadLetters = p.Locks, p.Deliveries, p.Lock, p.DeadLetters
	c.Pause, c.MaxPause = p.Retry, 4*p.Retry
	return c
}
