package balance

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Slots is the number of slots that a broker has for sending, and also for receiving. A move takes one slot of the partition's
// leader and one of the target, and copies at that part of the broker's rate.
const Slots = 4

// Up to a hundred small partitions share a slot and its rate, but only four for goals that can wait. However small a log is,
// creating it costs several syncs, for which the producers on that disk wait too.
const (
	slotUnits = 100
	poolUnits = Slots * slotUnits
	calmUnits = slotUnits / 4 // fewest units of a move for racks or shares

	smallBytes = 16 << 20 // size below which a partition is small
)

// pool counts the used slots of a broker, in hundredths.
type pool struct {
	used   int
	small  int  // moves with less than a slot, which divide the free units among them
	closed bool // a move waits for this pool, so less important moves must not pass it
	urgent bool // that move is a repair
}

// claim has the slots of a planned move.
type claim struct {
	pools  []*pool
	small  bool
	units  int
	budget int64
}

// runningMove is a running move of the planner in the model.
type runningMove struct {
	Running
	ref
	from, to *node
	pools    []*pool
	units    int // of each pool
	stalled  bool
}

// budget returns the bytes per second of four slots. Repairs and drains are twice as fast as other moves.
func (m *model) budget(goal Goal, from *node) int64 {
	budget := min(m.Settings.BytesPerSecond, 1<<50) // so that no product overflows
	if goal <= Drain {
		budget *= 2
	}
	if goal == Drain && from.DrainBytesPerSecond > 0 {
		budget = min(budget, from.DrainBytesPerSecond)
	}
	return max(budget, poolUnits)
}

// poolsOf returns the pools from which a move takes a slot. The moves of a drain with a limit also share four slots.
func (m *model) poolsOf(p *Partition, from, to *node, goal Goal) []*pool {
	pools := []*pool{&m.node(p.Leader).send, &to.receive}
	if goal == Drain && from.DrainBytesPerSecond > 0 {
		pools = append(pools, &from.drain)
	}
	return pools
}

// mustWait reports whether a partition cannot begin a move in this round, whatever its target.
func (m *model) mustWait(r ref, goal Goal) bool {
	if m.preview {
		return false
	}
	send := &m.node(m.partition(r).Leader).send
	oneAtATime := goal > Drain && m.class(r) == internal && m.copying[internal]
	m.waiting = m.waiting || send.closed || oneAtATime
	return send.closed || oneAtATime
}

// claimSlots takes the slots for a move, or returns false if one is not free.
func (m *model) claimSlots(r ref, from, to *node, goal Goal) bool {
	p := m.partition(r)
	c := claim{pools: m.poolsOf(p, from, to, goal), small: p.Bytes < smallBytes, budget: m.budget(goal, from)}
	switch {
	case !c.small:
		c.units = slotUnits
	case goal > Room:
		c.units = calmUnits
	default:
		c.units = 1
	}
	if !m.take(c.units, goal, c.pools...) {
		return false
	}
	if c.small {
		for _, pool := range c.pools {
			pool.small++
		}
	}
	m.claims = append(m.claims, c)
	return true
}

// take takes some units of each pool. If a pool has too few, take closes that pool and returns false.
func (m *model) take(units int, goal Goal, pools ...*pool) bool {
	free := true
	for _, p := range pools {
		if p.closed || p.used+units > poolUnits {
			p.closed, p.urgent = true, p.urgent || goal == Repair
			free, m.waiting = false, true
		}
	}
	if !free {
		return false
	}
	for _, p := range pools {
		p.used += units
	}
	return true
}

// setRates divides the units that are still free among the moves that have less than a slot. It returns the running moves
// that become faster. Each new rate is written to the metadata log, so it must at least double, or reach a whole slot.
func (m *model) setRates() (faster []Faster) {
	for i, c := range m.claims { // moves without a claim, which only reorder replicas, come last
		if c.small {
			m.moves[i].BytesPerSecond = c.budget * int64(withFree(c.units, c.pools)) / poolUnits
		}
	}
	for i := range m.running {
		run := &m.running[i]
		if run.pools == nil || run.units == slotUnits || m.planned[run.ref] {
			continue
		}
		if units := withFree(run.units, run.pools); units >= min(2*run.units, slotUnits) {
			faster = append(faster, Faster{run.TopicPartition, m.partition(run.ref).Epoch, m.budget(run.Goal, run.from) * int64(units) / poolUnits})
		}
	}
	return faster
}

// withFree returns the units of a move after it has got its part of the free units of its pools.
func withFree(units int, pools []*pool) int {
	most := slotUnits
	for _, p := range pools {
		most = min(most, units+(poolUnits-p.used)/p.small)
	}
	return most
}

// finder returns a function that looks up partitions.
func (c *Cluster) finder() func(wire.TopicPartition) (ref, bool) {
	topics := make(map[wire.TopicID]int32, len(c.Topics))
	for i := range c.Topics {
		topics[c.Topics[i].ID] = int32(i)
	}
	return func(tp wire.TopicPartition) (ref, bool) {
		t, ok := topics[tp.Topic]
		return ref{t, tp.Partition}, ok && tp.Partition >= 0 && int(tp.Partition) < len(c.Topics[t].Partitions)
	}
}

// addRunning takes the slots of the running moves, and accounts for the moves between directories. The reassignments of clients
// take no slots: they have their own throttle, and must not keep a repair waiting.
func (m *model) addRunning() {
	if len(m.Moves)+len(m.DiskMoves)+len(m.planner.diskMoves) == 0 {
		return
	}
	find := m.finder()
	for _, move := range m.Moves {
		if r, ok := find(move.TopicPartition); ok {
			m.addMove(r, move)
		}
	}
	slices.SortFunc(m.running, func(a, b runningMove) int { return a.compare(b.ref) })
	diskMoves := slices.Clone(m.DiskMoves)
	for _, asked := range m.planner.diskMoves {
		if !slices.ContainsFunc(m.DiskMoves, func(d DiskMove) bool { return d.TopicPartition == asked.TopicPartition && d.Broker == asked.Broker }) {
			diskMoves = append(diskMoves, asked.DiskMove)
		}
	}
	for _, move := range diskMoves {
		if r, ok := find(move.TopicPartition); ok {
			m.addDiskMove(r, move)
		}
	}
}

func (m *model) addMove(r ref, move Running) {
	p := m.partition(r)
	from, to := p.first(p.Removing), p.first(p.Adding)
	if to < 0 {
		return
	}
	if from < 0 {
		from = to
	}
	run := runningMove{Running: move, ref: r, from: m.node(p.Replicas[from]), to: m.node(p.Replicas[to])}
	if p.Leader != wire.NoBroker { // without a leader, the move copies nothing and cannot be canceled
		budget := m.budget(move.Goal, run.from)
		run.units = int((min(max(move.BytesPerSecond, 1), budget/Slots)*poolUnits + budget - 1) / budget)
		run.pools = m.poolsOf(p, run.from, run.to, move.Goal)
		for _, pool := range run.pools {
			if pool.used += run.units; run.units < slotUnits {
				pool.small++
			}
		}
	}
	m.running = append(m.running, run)
}

func (m *model) addDiskMove(r ref, move DiskMove) {
	p, n := m.partition(r), m.node(move.Broker)
	replica := slices.Index(p.Replicas, move.Broker)
	if replica < 0 || p.directory(replica) == move.To || has(p.Removing, replica) || !n.reported {
		return
	}
	m.shifting[r], n.shifts = true, true
	n.send.used += slotUnits
	n.receive.used += slotUnits
	transfer(n.disk(p.directory(replica)), n.disk(move.To), p.Bytes)
}

// first returns the first replica in a set, or -1.
func (p *Partition) first(set uint16) int {
	for i := range p.Replicas {
		if has(set, i) {
			return i
		}
	}
	return -1
}

func (r ref) compare(other ref) int {
	if r.topic != other.topic {
		return int(r.topic - other.topic)
	}
	return int(r.number - other.number)
}

// isOwn reports whether the reassignment of a partition is a move of the planner.
func (m *model) isOwn(r ref) bool {
	_, own := slices.BinarySearchFunc(m.running, r, runningMove.compare)
	return own
}
