package groups

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
)

// Kind selects the protocols that the members of a group use.
type Kind int

// The kinds of groups.
const (
	Eager          Kind = iota // members with the classic protocol and an eager assignor
	Cooperative                // members with the classic protocol and a cooperative assignor
	Rolling                    // members with the classic protocol, which change from the eager to the cooperative assignor
	Consumer                   // members with the consumer protocol (KIP-848)
	Migrating                  // members as in Cooperative and members as in Consumer
	EagerMigrating             // members as in Eager and members as in Consumer
	Streams                    // members of a Kafka Streams application (KIP-1071)
)

// Profile has the settings that the simulation draws from the seed before the run: timeouts and enabled faults.
type Profile struct {
	Groups, Clients int
	Kinds           [2]Kind

	Session, RebalanceTimeout, Heartbeat time.Duration
	InitialDelay, Retention              time.Duration

	Faults     time.Duration // duration of the phase with faults
	FaultEvery time.Duration // average time between faults

	// Faults that affect single requests, clocks and clients during the whole phase.
	Lossy, Duplicates, Skew, SlowAppends, AppendsFail bool
	SlowPolls, SlowCallbacks, Zombies                 bool
	// Faults that happen now and then (see fault).
	Kill, Move, Restart, PauseBroker, PauseClient bool
	Churn, Topics, Compact, Tools                 bool

	KnownIDs bool // a classic member must request a member id before it can join
	Static   bool // some members are static
	Range    bool // consumer groups use the range assignor
	Standbys int  // standby tasks in Streams groups
}

func drawProfile(random *rand.Rand, focus Mutant) Profile {
	half := func() bool { return random.IntN(2) == 0 }
	often := func() bool { return random.IntN(4) != 0 }
	seldom := func() bool { return random.IntN(4) == 0 }
	pick := func(of ...time.Duration) time.Duration { return of[random.IntN(len(of))] }
	p := Profile{
		Groups: 1, Clients: 1 + random.IntN(5),
		Session:          pick(2*time.Second, 4*time.Second, 6*time.Second),
		RebalanceTimeout: pick(2*time.Second, 4*time.Second, 6*time.Second),
		Heartbeat:        pick(200*time.Millisecond, 400*time.Millisecond),
		InitialDelay:     pick(0, 300*time.Millisecond),
		// The retention time is longer than any delay. Otherwise a group that was removed and created again could
		// accept a late commit from a member of the removed group, as in Kafka.
		Retention:  pick(20*time.Second, time.Hour),
		Faults:     20*time.Second + time.Duration(random.IntN(30))*time.Second,
		FaultEvery: pick(300*time.Millisecond, time.Second, 3*time.Second),

		Lossy: half(), Duplicates: half(), Skew: half(), SlowAppends: half(), AppendsFail: seldom(),
		SlowPolls: half(), SlowCallbacks: half(), Zombies: half(),
		Kill: half(), Move: half(), Restart: seldom(), PauseBroker: seldom(), PauseClient: half(),
		Churn: often(), Topics: half(), Compact: half(), Tools: half(),
		KnownIDs: often(), Static: half(), Range: half(),
	}
	if half() {
		p.Standbys = 1
	}
	for i := range p.Kinds {
		p.Kinds[i] = Kind(random.IntN(7))
	}
	if seldom() {
		p.Groups = 2
	}
	Mutants.Focus(focus, &p)
	if slices.Contains(p.Kinds[:], Streams) {
		p.Topics = false // a Streams application does nothing while one of its topics is missing
	}
	return p
}

// configure returns the configuration of the coordinators.
func (w *World) configure() group.Config {
	p := &w.profile
	c := group.Default()
	c.MinSessionTimeout = time.Second
	c.InitialRebalanceDelay = p.InitialDelay
	c.NewMemberJoinTimeout = p.RebalanceTimeout + 5*time.Second
	c.NewMemberID = w.newMemberID
	c.ConsumerSessionTimeout = p.Session
	c.ConsumerHeartbeatInterval = p.Heartbeat
	c.StreamsSessionTimeout = p.Session
	c.StreamsHeartbeatInterval = p.Heartbeat
	c.StreamsInitialDelay = p.InitialDelay
	c.StreamsStandbys = p.Standbys
	c.OffsetsRetention = p.Retention
	c.OffsetsCheckInterval = time.Second
	if p.Range {
		c.ConsumerAssignors = []string{"range", "uniform"}
	}
	return c
}

// heartbeat returns the time until a classic member sends its next heartbeat.
func (p *Profile) heartbeat(w *World) time.Duration {
	return w.Between(p.Heartbeat*9/10, p.Heartbeat)
}

// settled returns how long the groups may take to become stable after the faults have ended. Slow actions that began during
// the faults must end in this time, too.
func (p *Profile) settled() time.Duration {
	return 5*time.Second + 2*p.Session + 4*p.RebalanceTimeout
}
