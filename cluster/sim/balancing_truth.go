package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// balancingTruth checks the moves of the planner. It reads neither the planner's state, nor the marks and pins in the image.
//
//   - a move begins only in the partition epoch of its plan
//   - no move lowers the copies of a partition; only repairs and drains may lower its racks
//   - no move fills a disk beyond its limit, unless something has grown since the size reports
//   - the rates of the moves that a broker sends, or receives, stay within its budget
//   - no repair begins before balance.gone.ms, or during an outage
//   - a topic that a client has placed gets only repairs, and after a client's reassignment the planner pauses
//   - a reassignment that a client has taken over is no longer the planner's, and the planner cancels only its own
//   - nothing moves in a steady cluster
//   - once faults and growth end, moves end, and no allowed move is left
type balancingTruth struct {
	*balancer
	downSince   map[wire.BrokerID]time.Duration // of the fenced brokers
	lostSince   time.Duration                   // since when the image shows the failed disk; 0 if it does not
	reportTaken []time.Duration                 // by broker: when the report was taken that the present controller has
	plannedWith []time.Duration                 // reportTaken at the last round; newer reports can arrive before its moves begin

	pinnedAt    uint64 // index of the entry in which a client has placed the topic; 0 if the topic may be free
	pausedAt    uint64 // index of the last reassignment by a client
	pausedUntil time.Duration
}

func (t *balancingTruth) init(b *balancer) {
	t.balancer, t.downSince = b, make(map[wire.BrokerID]time.Duration)
}

// takeOver drops what the last controller had decided, but not committed.
func (t *balancingTruth) takeOver() {
	t.reportTaken = make([]time.Duration, len(t.w.machines))
	index := t.w.controller.committed().Index()
	if t.pinnedAt > index {
		t.pinnedAt = 0
	}
	if t.pausedAt > index {
		t.pausedUntil = 0
	}
}

// followImage notes since when brokers and disks are down. It also stops a broker that has been removed.
func (t *balancingTruth) followImage(img *metadata.Image) {
	for _, m := range t.w.machines {
		r, registered := img.Registration(m.id)
		if _, down := t.downSince[m.id]; !r.Fenced {
			delete(t.downSince, m.id)
		} else if !down {
			t.downSince[m.id] = t.w.Now()
		}
		if t.lostSince == 0 && len(r.Directories) > 1 && r.Directories[1].Offline {
			t.lostSince = t.w.Now()
		}
		if p := m.process; !registered && p != nil && p.image != nil {
			t.stats.Removals++
			t.hardware[m.id-1].dead, m.keptDown = true, true
			m.stop("has been removed")
		}
	}
}

// reassigned handles a reassignment or cancellation by a client that the controller has accepted.
func (t *balancingTruth) reassigned(to wire.Reassignment, before, after *metadata.Image) {
	t.pausedAt, t.pausedUntil = after.Index(), t.w.Now()+restTime-time.Millisecond // the log has whole milliseconds
	if to.Replicas != nil && t.pinnedAt == 0 {
		t.pinnedAt = after.Index()
	}
	if hasMove(before, to.Partition) {
		t.stats.Takeovers++
	}
	if hasMove(after, to.Partition) {
		t.w.Violate("p%d: the reassignment of a client is in the table of the planner's moves", to.Partition)
	}
}

func (t *balancingTruth) released() { t.pinnedAt, t.pausedUntil = 0, 0 }

func hasMove(img *metadata.Image, partition int32) bool {
	return slices.ContainsFunc(img.Moves(), func(m metadata.Move) bool { return m.Partition == partition })
}

func (t *balancingTruth) checkPlan(plan *balance.Plan) {
	t.stats.Rounds++
	for _, b := range plan.Blockers {
		switch b.Kind {
		case balance.BlockedByOutage:
			t.stats.Outages++
		case balance.BlockedByRoom:
			t.stats.NoRoom++
		default:
		}
	}
	if !t.profile.Steady {
		return
	}
	t.stats.SteadyRounds++
	if len(plan.Begin) > 0 {
		t.w.Violate("a move begins in a steady cluster: %v", plan.Begin[0])
	}
}

// checkMoves checks the decision about a plan. The plan was made for one image, and the controller has changed another one.
func (t *balancingTruth) checkMoves(c *metadata.ChangeMoves, planned, before, after *metadata.Image) {
	states := func(partition int32) (was, is wire.Partition) {
		was, _ = before.Partition(t.w.topic, partition)
		is, _ = after.Partition(t.w.topic, partition)
		return was, is
	}
	for _, cancel := range c.Cancel {
		if was, is := states(cancel.Partition); is.PartitionEpoch != was.PartitionEpoch {
			t.stats.Cancels++
			t.w.note(nil, "planner cancels %v", cancel)
			if !hasMove(before, cancel.Partition) {
				t.w.Violate("the planner cancels the reassignment of a client: %v", cancel)
			}
		}
	}
	for i := range c.Begin {
		m := &c.Begin[i]
		was, is := states(m.Partition)
		if is.PartitionEpoch == was.PartitionEpoch {
			t.stats.StaleMoves++
			continue
		}
		t.w.note(nil, "planner begins %v", *m)
		t.count(m)
		problem := t.harm(m, &was, &is)
		if problem == "" && m.Goal != balance.Leaders {
			problem = t.overload(m, planned, after)
		}
		if problem == "" && m.Goal == balance.Repair {
			problem = t.haste(m, planned)
		}
		if problem != "" {
			t.w.Violate("a move %s: %v", problem, *m)
		}
	}
	for _, m := range after.Moves() {
		faster := func(f balance.Faster) bool { return f.Partition == m.Partition }
		if slices.ContainsFunc(c.Faster, faster) && !slices.Contains(before.Moves(), m) {
			if problem := t.excess(m.Partition, m.To, planned, after); problem != "" {
				t.w.Violate("a higher rate %s: %+v", problem, m)
			}
		}
	}
}

func (t *balancingTruth) count(m *balance.Move) {
	s := &t.stats
	*[]*int64{&s.Repairs, &s.Drains, &s.RoomMoves, &s.RackMoves, &s.ShareMoves, &s.LeaderMoves}[m.Goal-balance.Repair]++
	if m.From == m.To {
		s.Rebuilds++
	}
}

// harm returns what is wrong with the change of a partition, or "".
func (t *balancingTruth) harm(m *balance.Move, was, is *wire.Partition) string {
	optional := m.Goal > balance.Drain
	switch {
	case was.PartitionEpoch != m.Epoch:
		return fmt.Sprintf("for partition epoch %d begins in epoch %d", m.Epoch, was.PartitionEpoch)
	case len(is.Replicas)-len(is.Removing) != len(was.Replicas) || len(is.ISR) < len(was.ISR):
		return "lowers the number of copies"
	case optional && t.racksOf(m.Target) < t.racksOf(was.Replicas):
		return fmt.Sprintf("leaves fewer racks than %v have", was.Replicas)
	case optional && t.pinnedAt != 0:
		return "changes a topic that a client has placed"
	case optional && t.w.Now() < t.pausedUntil:
		return "begins in the pause after a client's reassignment"
	}
	return ""
}

func (t *balancingTruth) racksOf(ids []wire.BrokerID) int {
	racks := make(map[string]bool)
	for _, id := range ids {
		racks[t.rack(id)] = true
	}
	return len(racks)
}

// excess returns which rate the move of a partition exceeds together with the other moves, or "".
func (t *balancingTruth) excess(partition int32, to wire.BrokerID, planned, after *metadata.Image) string {
	leader := t.leaderIn(planned, partition)
	var sent, received int64
	for _, running := range after.Moves() {
		rate := running.Rate
		if running.Goal <= balance.Drain {
			rate /= 2
		}
		if t.leaderIn(planned, running.Partition) == leader {
			sent += rate
		}
		if running.To == to && t.leaderIn(planned, running.Partition) != wire.NoBroker {
			received += rate
		}
	}
	if max(sent, received) > moveBudget {
		return fmt.Sprintf("lets its leader send %d, and its target receive %d bytes per second", sent, received)
	}
	return ""
}

func (t *balancingTruth) leaderIn(img *metadata.Image, partition int32) wire.BrokerID {
	state, _ := img.Partition(t.w.topic, partition)
	return state.Leader
}

// overload returns which rate or disk a move overloads, or "".
func (t *balancingTruth) overload(m *balance.Move, planned, after *metadata.Image) string {
	if problem := t.excess(m.Partition, m.To, planned, after); problem != "" {
		return problem
	}
	leader := t.leaderIn(planned, m.Partition)
	if t.grownAt > 0 && t.grownAt >= min(t.plannedWith[m.To-1], t.plannedWith[leader-1]) {
		return ""
	}
	t.stats.CheckedFills++
	limit := int64(75)
	if m.Goal <= balance.Drain || t.sizes[m.Partition] < 1<<20 {
		limit = 85
	}
	size := t.hardware[m.To-1].diskBytes
	if used := t.used(after, t.w.machines[m.To-1], int(m.Directory)-1); used*100 > size*limit {
		return fmt.Sprintf("fills its disk to %d %%", used*100/size)
	}
	return ""
}

// haste returns why a repair begins too early, or "".
func (t *balancingTruth) haste(m *balance.Move, planned *metadata.Image) string {
	brokers, down := 0, 0
	for _, machine := range t.w.machines {
		r, registered := planned.Registration(machine.id)
		if !registered || r.Draining || r.Gone && len(slices.Collect(planned.Hosted(r.ID))) == 0 {
			continue
		}
		if brokers++; r.Fenced {
			down++
		}
	}
	since, fenced := t.downSince[m.From]
	dir, _ := planned.Directory(t.w.topic, m.Partition, m.From)
	brokerGone := fenced && t.w.Now()-since >= goneTime
	diskGone := !t.w.machines[m.From-1].has(dir) && t.lostSince > 0 && t.w.Now()-t.lostSince >= goneTime
	switch {
	case 3*down > brokers:
		return fmt.Sprintf("repairs while %d of %d brokers are down", down, brokers)
	case !brokerGone && !diskGone:
		return "repairs before balance.gone.ms has passed"
	}
	return ""
}

// unfinished returns what the planner still has to do, or "".
func (b *balancer) unfinished() string {
	img := b.w.controller.committed()
	for _, m := range b.w.machines {
		if r, ok := img.Registration(m.id); b.hardware[m.id-1].dead && ok && !r.Gone || !b.hardware[m.id-1].dead && (!ok || r.Fenced) {
			return fmt.Sprintf("broker %d neither runs nor is gone", m.id)
		}
	}
	if moves := img.Moves(); len(moves) > 0 {
		return fmt.Sprintf("moves have not ended: %+v", moves)
	}
	if len(b.plan.Begin)+len(b.plan.DiskMoves)+len(b.plan.Next) > 0 || b.plan.Shares == nil {
		return fmt.Sprintf("moves are left: %v, %v, next %v, blockers %+v", b.plan.Begin, b.plan.DiskMoves, b.plan.Next, b.plan.Blockers)
	}
	return ""
}

// uneven returns which goal the cluster misses although all disks have room, or "".
func (b *balancer) uneven() string {
	if problem := b.unfinished(); problem != "" {
		return problem
	}
	if !b.plan.Even {
		return fmt.Sprintf("the planner is blocked: %+v", b.plan.Blockers)
	}
	img := b.w.controller.committed()
	var alive []wire.BrokerID
	for _, m := range b.w.machines {
		r, registered := img.Registration(m.id)
		if r.Draining {
			return fmt.Sprintf("broker %d has not been removed", m.id)
		}
		if registered && !r.Fenced {
			alive = append(alive, m.id)
		}
	}
	replicas := make([]int, len(alive))
	for i := range b.sizes {
		state := b.w.controller.partition(i)
		if len(state.ISR) != b.profile.Replicas || b.truth.racksOf(state.Replicas) < min(b.profile.Replicas, b.truth.racksOf(alive)) {
			return fmt.Sprintf("copies or racks are missing on %v: %s", state.Replicas, describePartition(i, &state))
		}
		for _, id := range state.ISR {
			replicas[slices.Index(alive, id)]++
		}
	}
	if b.profile.Racks > 1 || b.truth.lostSince > 0 { // the shares are not equal
		return ""
	}
	b.stats.CheckedShares++
	share := float64(len(b.sizes)*b.profile.Replicas) / float64(len(alive))
	if float64(slices.Max(replicas)) >= share+3 || float64(slices.Min(replicas)) <= share-3 {
		return fmt.Sprintf("brokers %v have %v replicas", alive, replicas)
	}
	return ""
}
