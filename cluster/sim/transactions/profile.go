package transactions

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// Profile has the settings that are drawn at random before a run: timeouts and enabled faults.
type Profile struct {
	Writers, Processors int           // programs that only write, and programs that also consume the input topic
	Timeout             time.Duration // of a transaction
	Expiry              time.Duration // of an unused transactional id
	Session             time.Duration // session timeout of the members of a group
	Pause               time.Duration // longest pause between two transactions

	// MaxGuarded is the largest total size of the batches that wait in a leader, in bytes. They wait until a coordinator has
	// confirmed that their transaction includes the partition.
	MaxGuarded int

	Faults     time.Duration // duration of the phase with faults
	FaultEvery time.Duration // average time between two faults

	Cuts     bool          // a backup takes cuts
	SlowCuts time.Duration // longest pause between two steps of a cut
	CutMoves bool          // coordinators of transactions often move between two steps of a cut

	OldClients bool // some clients use TransactionV1
	Exhausted  bool // the epochs of all producers are nearly used up at the start

	// Faults that affect single messages, clocks and clients during the whole phase.
	Lossy, Late, Refuse, Skew, SlowAppends, SlowImages, SlowClients bool
	// Faults that happen now and then. Zombies starts a second process of a program, Topics deletes a topic and creates it
	// again, Tools changes offsets as an operator does, and Expire removes the state of idle producers.
	Kill, Move, Restart, PauseBroker, Crash, Zombies, Topics, Tools, Compact, Expire bool
}

func drawProfile(random *rand.Rand, seed uint64, focus Mutant) Profile {
	half := func() bool { return random.IntN(2) == 0 }
	seldom := func() bool { return random.IntN(4) == 0 }
	pick := func(of ...time.Duration) time.Duration { return of[random.IntN(len(of))] }
	p := Profile{
		Writers: 1 + random.IntN(3), Processors: random.IntN(4),
		Timeout: pick(time.Second, 2*time.Second, 5*time.Second),
		Expiry:  pick(8*time.Second, time.Hour),
		Session: pick(time.Second, 3*time.Second),
		Pause:   pick(20*time.Millisecond, 200*time.Millisecond, time.Second),

		MaxGuarded: []int{1_000, 1 << 20}[random.IntN(2)],

		Faults:     5*time.Second + time.Duration(random.IntN(15))*time.Second,
		FaultEvery: pick(100*time.Millisecond, 300*time.Millisecond, time.Second),

		OldClients: half(), Exhausted: half(),
		Lossy: half(), Late: half(), Refuse: seldom(), Skew: half(), SlowAppends: half(), SlowImages: half(), SlowClients: half(),
		Kill: half(), Move: half(), Restart: seldom(), PauseBroker: seldom(), Crash: half(), Zombies: half(), Topics: seldom(), Tools: half(),
		Compact: half(), Expire: half(),
	}
	if seed%2 == 0 && focus == play.None { // a mutant that needs cuts enables them in its focus
		p.Cuts, p.SlowCuts, p.CutMoves = true, pick(0, 200*time.Millisecond, 1500*time.Millisecond), seldom()
	}
	Mutants.Focus(focus, &p)
	return p
}

// abortInterval is the time between two searches for transactions that have taken too long.
const abortInterval = time.Second

// configure sets the configuration of the coordinators.
func (w *World) configure() {
	w.config = txn.DefaultConfig()
	w.config.AbortInterval = abortInterval
	w.config.Expiry = w.profile.Expiry
	w.groups = group.Default()
	w.groups.ConsumerSessionTimeout = w.profile.Session
	w.groups.ConsumerHeartbeatInterval = w.profile.Session / 4
	w.groups.NewMemberID = func(name string) wire.MemberID { return wire.MemberID(fmt.Sprintf("%s-new", name)) }
}
