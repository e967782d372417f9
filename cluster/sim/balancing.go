package sim

import (
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// A world with a balancer runs metadata.Balancer on its controller. The moves are reassignments of real simulated logs, so all
// checks of committed records cover them. In addition, each partition has a size of some GiB, which exists only as a number: a
// new replica gets no records until these bytes are copied at the rate of its move.
//
//	balancing_sizes.go     sizes, disks, copies, size reports
//	balancing_faults.go    brokers that join, die and are removed; disks that fill and fail; clients that reassign
//	balancing_truth.go     the invariants of the planner
//	balancing_mutants.go   its deliberate bugs

// The settings of the planner. They are much shorter and faster than the defaults, as the sessions of the brokers are.
const (
	goneTime   = 6 * time.Second
	settleTime = time.Second
	restTime   = 12 * settleTime
	moveBudget = 8 * gib // bytes per second

	gib = int64(1) << 30
)

// BalancingProfile describes the cluster and the faults of one seed of RunBalancing.
type BalancingProfile struct {
	Profile
	Racks, Disks int // number of racks, and of disks of each broker

	Late    bool // size reports are rare and late, and plans reach the controller late
	Crowded bool // foreign files fill half of each disk or more of the brokers that join
	Busy    bool // producers write more than a move may copy, and retention deletes as much

	// Kinds of faults that are enabled. See balancer.fault().
	Absence, Death, DiskLoss, Drain, Fill, Grow, Clients, Modes bool

	// Steady is an even cluster whose sizes change by less than the limit of the planner. Nothing may move in it.
	Steady bool
}

// BalancingStats counts the events of each kind. The tests check that each kind happens with at least one seed.
type BalancingStats struct {
	Commits, Rounds, LateReports                 int64
	Repairs, Rebuilds, Drains                    int64 // a rebuild is a repair within one broker
	RoomMoves, DiskMoves, RackMoves              int64
	ShareMoves, LeaderMoves, Cancels, StaleMoves int64 // the controller has refused a stale move
	Takeovers, Removals                          int64
	Outages, NoRoom                              int64 // rounds with such a blocker
	CheckedFills, CheckedShares, SteadyRounds    int64
}

// balancer takes the place of the actor that runs the planner, and has what only its worlds need.
type balancer struct {
	w       *World
	profile BalancingProfile
	stats   BalancingStats
	joined  int // number of brokers that have started

	rules   *metadata.Balancer // of the present controller
	mutated mutatedPlanner
	busy    bool         // the commands of a round are on their way
	plan    balance.Plan // of the last round

	sizes    []int64 // by partition
	hardware []*hardware
	grownAt  time.Duration // when a partition or the foreign files of a disk last grew
	lost     bool          // a broker has died, or a disk has failed; a world has at most one such loss
	drained  bool          // an operator has begun to remove a broker

	truth balancingTruth
}

// RunBalancing simulates a cluster that repairs and balances itself. The parameters are those of Run.
func RunBalancing(seed uint64, focus, mutant Mutant, trace io.Writer) play.Result[BalancingProfile, BalancingStats] {
	w := &World{Stage: play.New(seed, 0x6576_656e, trace, nameWidth), mutant: mutant}
	b := &balancer{w: w, profile: drawBalancingProfile(w.Random, focus)}
	w.profile, w.balancer = b.profile.Profile, b
	w.note(nil, "profile %+v", b.profile)
	w.Guard(b.create)
	w.Until(w.profile.Faults)
	w.Guard(b.heal)
	const patience = 3 * time.Minute
	w.Await(patience, b.unfinished)
	w.Guard(b.addRoom)
	w.Until(max(w.Now()+10*time.Second, w.profile.healing()+w.profile.Calm)) // the brokers report the room, and the producers stop
	w.Await(patience, b.uneven)
	w.Until(w.Now() + 5*time.Second)
	w.Guard(w.checkHealed)
	b.stats.Commits = w.stats.Commits
	return play.Result[BalancingProfile, BalancingStats]{Outcome: w.Outcome(), Profile: b.profile, Stats: b.stats}
}

func drawBalancingProfile(random *rand.Rand, focus Mutant) BalancingProfile {
	half := func() bool { return random.IntN(2) == 0 }
	seldom := func() bool { return random.IntN(4) == 0 }
	p := BalancingProfile{
		Profile: Profile{
			Brokers: 4 + random.IntN(3), Partitions: 6 + random.IntN(7), Replicas: 3, MinISR: 2,
			Faults: time.Minute, Calm: 20 * time.Second, MaxLag: 3 * time.Second, Window: 1000,
			FaultEvery: []time.Duration{2 * time.Second, 4 * time.Second, 10 * time.Second}[random.IntN(3)],

			Kill: half(), Power: seldom(), Pause: seldom(), Partition: seldom(), CutOff: seldom(), Failover: half(),
			Shutdown: seldom(), SlowImages: seldom(), HoldProposals: seldom(),
		},
		Racks: 1 + random.IntN(3), Disks: 1 + random.IntN(2), Late: half(), Crowded: seldom(), Busy: half(),
		Absence: half(), Death: half(), DiskLoss: half(), Drain: half(), Fill: half(), Grow: half(), Clients: seldom(), Modes: seldom(),
	}
	p.Joining, p.Producers = random.IntN(p.Brokers-2), p.Partitions
	if seldom() { // the only complete replica may be the leader, so nothing is lost for ever
		p.Replicas, p.MinISR, p.Death, p.DiskLoss = 2, 1, false, false
	}
	if random.IntN(32) == 0 {
		steady(&p)
	}
	BalancingMutants.Focus(focus, &p)
	return p
}

// steady makes an even cluster whose brokers restart. It has so many partitions that a move could lower a distance of 5 %.
func steady(p *BalancingProfile) {
	*p = BalancingProfile{Profile: withoutFaults(&p.Profile), Racks: 1, Disks: 1, Late: p.Late, Steady: true}
	p.Partitions, p.Replicas, p.MinISR, p.Producers, p.FaultEvery = 72, 2, 1, 2, 10*time.Second
	p.Shutdown, p.Failover = true, true
}

func (b *balancer) create() {
	w := b.w
	b.joined = w.profile.Brokers - w.profile.Joining
	b.createHardware()
	w.create()
	b.truth.init(b)
	b.takeOver()
	gone := goneTime
	if b.profile.Steady {
		gone = 30 * time.Minute
	}
	w.controller.decideAtOnce(setting("balance.gone.ms", strconv.FormatInt(gone.Milliseconds(), 10)))
	w.controller.decideAtOnce(setting("balance.settle.ms", strconv.FormatInt(settleTime.Milliseconds(), 10)))
	w.controller.decideAtOnce(setting("balance.bytes.per.second", strconv.FormatInt(moveBudget, 10)))
	w.At(2*time.Second, nil, b.tick) // once every partition has records
	b.copyBytes()
	w.Faults(w.profile.FaultEvery, b.fault)
}

// setting returns the command that sets a key for the whole cluster.
func setting(key, value string) metadata.Command {
	return metadata.AlterConfigs{Changes: []wire.AlterConfigs{{
		Resource: wire.ConfigResource{Type: wire.ConfigBroker},
		Changes:  []wire.ConfigChange{{Name: key, Op: wire.OpSet, Value: &value}},
	}}}
}

// takeOver begins with the state of a new controller.
func (b *balancer) takeOver() {
	b.rules, b.mutated, b.busy, b.plan = new(metadata.Balancer), mutatedPlanner{}, false, balance.Plan{}
	b.rules.Observe(b.w.controller.committed(), b.w.controller.now())
	b.truth.takeOver()
	b.mutateTakeOver()
}

// committed handles a new entry of the metadata log.
func (b *balancer) committed(before, img *metadata.Image) {
	b.rules.Observe(img, b.w.controller.now())
	b.followImage(before, img)
	b.truth.followImage(img)
}

// tick asks for size reports, and runs a round.
func (b *balancer) tick() {
	w, c := b.w, b.w.controller
	w.At(w.Between(200*time.Millisecond, 600*time.Millisecond), nil, b.tick)
	if !c.up || b.busy {
		return
	}
	img := c.committed()
	b.askForReports(img)
	round := b.rules.Round(img, c.now())
	b.mutateRound(img, round)
	b.plan, b.truth.plannedWith = round.Plan, slices.Clone(b.truth.reportTaken)
	b.truth.checkPlan(&round.Plan)
	b.busy = true
	rules, delay := b.rules, w.Between(0, 5*time.Millisecond)
	if w.FaultOccurs(b.profile.Late, 30) {
		delay = w.Between(0, 2*time.Second)
	}
	var carryOut func(commands []metadata.Command)
	carryOut = func(commands []metadata.Command) {
		switch {
		case b.rules != rules || !c.up: // the round belongs to an earlier controller
		case len(commands) > 0:
			b.decide(img, commands[0], func() { w.At(0, nil, func() { carryOut(commands[1:]) }) })
		default:
			for _, order := range round.Orders {
				b.order(order)
			}
			b.busy = false
		}
	}
	w.At(delay, nil, func() { carryOut(round.Commands) })
}

// decide carries out a command that a round has planned for an image, and checks what it changes.
func (b *balancer) decide(planned *metadata.Image, cmd metadata.Command, done func()) {
	c := b.w.controller
	before := c.speculative
	c.decide(b.mutateCommand(cmd), func(any) { done() })
	if changes, ok := cmd.(metadata.ChangeMoves); ok {
		b.truth.checkMoves(&changes, planned, before, c.speculative)
	}
}
