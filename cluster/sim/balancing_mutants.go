package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
)

// The names of the mutants of RunBalancing. The variable BalancingMutants says what each of them does.
const (
	RunningMovesNotCounted   Mutant = "running-moves-not-counted"
	FreeSpaceFromOldReport   Mutant = "free-space-from-old-report"
	PlanForOtherEpoch        Mutant = "plan-for-other-epoch"
	SizesCountTwice          Mutant = "sizes-count-twice"
	RacksIgnored             Mutant = "racks-ignored"
	DeadTargetKeepsSlot      Mutant = "dead-target-keeps-slot"
	ThrottleCountsNewRecords Mutant = "throttle-counts-new-records"
	TakeoverKeepsMove        Mutant = "takeover-keeps-move"
	CancelIsForgotten        Mutant = "cancel-is-forgotten"
	FencedIsGone             Mutant = "fenced-is-gone"
	NewControllerForgets     Mutant = "new-controller-forgets"
	RepairDuringOutage       Mutant = "repair-during-outage"
)

// BalancingMutants has all mutants of RunBalancing.
var BalancingMutants = play.Mutants[BalancingProfile]{
	{Name: RunningMovesNotCounted, Does: "the replicas that running moves add take no room", Focus: filling},
	{Name: FreeSpaceFromOldReport, Does: "the planner takes the use of a disk from the last report, whatever has moved since", Focus: filling},
	{Name: PlanForOtherEpoch, Does: "the controller accepts a move for an older partition epoch", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Late, p.Kill, p.Absence, p.FaultEvery = true, true, true, 2*time.Second
	}},
	{Name: SizesCountTwice, Does: "the planner doubles the sizes of the partitions on one broker", Focus: steady},
	{Name: RacksIgnored, Does: "a move takes a replica to a rack that has one", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Racks = 3
	}},
	{Name: DeadTargetKeepsSlot, Does: "the planner never cancels a move to a broker that is gone", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Death = true
	}},
	{Name: ThrottleCountsNewRecords, Does: "the rate of a move also limits the records that producers add", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Busy = true
	}},
	{Name: TakeoverKeepsMove, Does: "a move that a client has taken over stays in the planner's table", Focus: reassigning},
	{Name: CancelIsForgotten, Does: "a move that a client has canceled begins again at once", Focus: reassigning},
	{Name: FencedIsGone, Does: "a new controller takes every fenced broker for gone", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Absence, p.Failover = true, true
	}},
	{Name: NewControllerForgets, Does: "a new controller does not count the moves that the last one has begun", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Brokers, p.Joining, p.Partitions, p.Producers, p.Failover = 4, 1, 24, 24, true
	}},
	{Name: RepairDuringOutage, Does: "brokers that are down do not count towards an outage until they are gone", Focus: func(p *BalancingProfile) {
		growingCluster(p)
		p.Absence, p.FaultEvery = true, 2*time.Second
	}},
}

// growingCluster lets brokers with one disk join, and enables no other fault.
func growingCluster(p *BalancingProfile) {
	*p = BalancingProfile{Profile: withoutFaults(&p.Profile), Racks: 1, Disks: 1}
	p.Brokers, p.Joining, p.Partitions, p.Producers, p.FaultEvery = 5, 2, 12, 12, 4*time.Second
}

// filling lets brokers join whose disks are nearly full. Their reports are late.
func filling(p *BalancingProfile) {
	growingCluster(p)
	p.Crowded, p.Late = true, true
}

func reassigning(p *BalancingProfile) {
	growingCluster(p)
	p.Clients = true
}

// mutatedPlanner plans instead of the Balancer's own planner, with a changed input. It moves no log between disks.
type mutatedPlanner struct {
	balance.Planner
	inherited []metadata.Move // moves that ran when the controller took over
	hasty     bool            // the controller has not run a round yet
}

func (b *balancer) mutateTakeOver() {
	b.mutated.inherited, b.mutated.hasty = b.w.controller.committed().Moves(), true
}

// mutateRound replaces the commands of a round, if the world's mutant requires that.
func (b *balancer) mutateRound(img *metadata.Image, round *metadata.Round) {
	switch b.w.mutant {
	case FencedIsGone:
		if b.mutated.hasty {
			round.Commands = append(round.Commands, b.markFencedAsGone(img))
		}
		b.mutated.hasty = false
		return
	case DeadTargetKeepsSlot:
		round.Plan.Cancel = nil
	case RunningMovesNotCounted, FreeSpaceFromOldReport, NewControllerForgets, RepairDuringOutage, SizesCountTwice, RacksIgnored:
		b.mutateInput(img, round.Cluster)
		round.Plan = b.mutated.Plan(round.Cluster, b.w.controller.now())
	default:
		return
	}
	round.Commands = slices.DeleteFunc(round.Commands, func(cmd metadata.Command) bool {
		_, ok := cmd.(metadata.ChangeMoves)
		return ok
	})
	plan := &round.Plan
	round.Commands = append(round.Commands, metadata.ChangeMoves{Index: img.Index(), Begin: plan.Begin, Cancel: plan.Cancel, Faster: plan.Faster})
}

func (b *balancer) markFencedAsGone(img *metadata.Image) (c metadata.MarkBrokers) {
	for _, m := range b.w.machines {
		if r, _ := img.Registration(m.id); r.Fenced {
			c.Brokers = append(c.Brokers, metadata.BrokerMarked{
				Broker: m.id, Epoch: r.Epoch, Gone: true, Directories: make([]metadata.DirectoryMarks, len(r.Directories)),
			})
		}
	}
	return c
}

func (b *balancer) mutateInput(img *metadata.Image, c *balance.Cluster) {
	partitions := c.Topics[0].Partitions
	switch b.w.mutant {
	case RunningMovesNotCounted:
		for _, m := range img.Moves() {
			p := &partitions[m.Partition]
			p.Directories = slices.Clone(p.Directories)
			p.Directories[slices.Index(p.Replicas, m.To)] = 0 // an unknown disk
		}
	case FreeSpaceFromOldReport:
		for _, broker := range c.Brokers {
			var placed int64
			for _, p := range partitions {
				if at := slices.Index(p.Replicas, broker.ID); at >= 0 && p.Adding&(1<<at) == 0 {
					placed += p.Bytes
				}
			}
			for i := range broker.Disks { // the planner adds what it subtracts, and so gets the reported use
				broker.Disks[i].LogBytes = placed
			}
		}
	case SizesCountTwice:
		for i, p := range partitions {
			if slices.Contains(p.Replicas, c.Brokers[0].ID) {
				partitions[i].Bytes *= 2
			}
		}
	case RacksIgnored:
		for i := range c.Brokers {
			c.Brokers[i].Rack = ""
		}
	case NewControllerForgets:
		c.Moves = slices.DeleteFunc(c.Moves, func(running balance.Running) bool {
			return slices.ContainsFunc(b.mutated.inherited, func(m metadata.Move) bool {
				return m.Partition == running.Partition && img.CopiedByMove(running.TopicPartition, m.To)
			})
		})
	case RepairDuringOutage:
		for i := range c.Brokers {
			c.Brokers[i].Usable = !c.Brokers[i].Gone
		}
	default:
	}
}

// mutateCommand changes a command of a round just before the controller decides it, if the world's mutant requires that.
func (b *balancer) mutateCommand(cmd metadata.Command) metadata.Command {
	c, ok := cmd.(metadata.ChangeMoves)
	if !ok || b.w.mutant != PlanForOtherEpoch {
		return cmd
	}
	c.Begin = slices.Clone(c.Begin)
	for i := range c.Begin {
		state, _ := b.w.controller.speculative.Partition(b.w.topic, c.Begin[i].Partition)
		c.Begin[i].Epoch = state.PartitionEpoch
	}
	return c
}

// mutateTakeover drops a record with which a client's reassignment takes a partition over from the planner.
func (c *controller) mutateTakeover(cmd metadata.AlterReassignments, d *metadata.Decision) {
	d.Records = slices.DeleteFunc(d.Records, func(record metadata.Record) bool {
		switch record.(type) {
		case *metadata.MovesChanged:
			return c.w.mutant == TakeoverKeepsMove
		case *metadata.PinsChanged:
			return c.w.mutant == CancelIsForgotten && cmd.Partitions[0].Replicas == nil
		}
		return false
	})
}
