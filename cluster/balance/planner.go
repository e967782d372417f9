package balance

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// reportLifetime is the age at which a size report no longer counts.
const reportLifetime = 2 * time.Minute

// RestTime returns how long a moved replica stays, except for the goals up to Room. The goals from Room on wait as long after a
// reassignment by a client. With the default settle time, it is an hour.
func (s Settings) RestTime() time.Duration { return 12 * min(s.Settle, math.MaxInt64/24) }

// Limits of a round, which bound its time and the size of its plan.
const (
	maxBegin    = 1_000   // moves in Plan.Begin
	maxNext     = 100     // moves in Plan.Next
	beginWork   = 200_000 // replicas that the first pass examines for each goal
	previewWork = 50_000  // replicas that the preview examines for each goal
)

// Planner chooses moves, a few in each round. Between rounds it remembers since when the brokers are steady, which replicas
// rest, and which goals it has begun to work on. The zero value is the planner of a new controller. A Planner is not safe for
// concurrent use.
type Planner struct {
	rounds    int
	seen      map[wire.BrokerID]sighting
	rests     map[replicaID]time.Time          // end of each rest
	progress  map[wire.TopicPartition]progress // of the running moves
	diskMoves []askedDiskMove                  // moves between directories that may be missing in the latest report
	copies    map[replicaID]copied
	begun     begunGoals
}

// sighting says since when a broker has been usable, or not usable, in one incarnation and with about one capacity.
type sighting struct {
	incarnation wire.Incarnation
	usable      bool
	capacity    int64 // bytes; 0 until the first report
	since       time.Time
}

// replicaID names a replica. The rest of a replica begins with its move. After a refused or canceled move, the replica does not
// exist, so its rest has no effect.
type replicaID struct {
	wire.TopicPartition
	broker wire.BrokerID
}

// begunGoals has the goals that have passed the limit at which they begin, and have not reached the limit at which they end.
type begunGoals struct {
	room    map[diskID]bool
	shares  [classes]bool
	leaders bool
}

// Plan returns the moves of one round. The caller runs a round every few seconds and when a move ends, but only once c shows
// the outcome of the last plan. A move that the controller has refused is planned again.
func (p *Planner) Plan(c *Cluster, now time.Time) Plan {
	p.observe(c, now)
	m := newModel(p, p.withCopiedSizes(c, now), now)
	m.trackRunning()
	m.cancelUseless()
	waits := m.waits()

	m.limit, m.workPerGoal = maxBegin, beginWork
	m.pursue(&p.begun, func(g Goal) bool { return !slices.ContainsFunc(waits, func(w wait) bool { return w.holds(g) }) })
	m.cancelForRepairs()
	faster := m.setRates()
	plan := Plan{Begin: m.moves, Cancel: m.cancels, Faster: faster, DiskMoves: m.diskMoves, Shares: m.shares()}
	for _, move := range plan.Begin {
		if move.Goal != Leaders {
			p.noteCopy(replicaID{move.TopicPartition, move.To}, move.Bytes, now.Add(c.Settings.RestTime()))
		}
	}
	for _, move := range plan.DiskMoves {
		p.diskMoves = append(p.diskMoves, askedDiskMove{move, now})
	}

	begun := p.begun // the preview must not begin a goal for later rounds
	begun.room = maps.Clone(begun.room)
	m.preview, m.moves, m.limit, m.workPerGoal = true, nil, maxNext, previewWork
	m.pursue(&begun, func(Goal) bool { return true })
	plan.Next = m.moves
	plan.Blockers = m.blockers(waits)
	plan.Even = len(plan.Begin)+len(plan.Next)+len(c.Moves)+len(m.shifting) == 0 &&
		!slices.ContainsFunc(m.nodes, func(n *node) bool { return n.Usable && !n.reported || m.awaitsRepair(n) }) &&
		!slices.ContainsFunc(plan.Blockers, func(b Blocker) bool { return b.Kind.Alarming() })
	return plan
}

// observe notes which brokers are usable, and drops what has expired.
func (p *Planner) observe(c *Cluster, now time.Time) {
	if p.rests == nil {
		p.rests, p.copies = make(map[replicaID]time.Time), make(map[replicaID]copied)
	}
	p.rounds++
	maps.DeleteFunc(p.rests, func(_ replicaID, until time.Time) bool { return !now.Before(until) })
	p.diskMoves = slices.DeleteFunc(p.diskMoves, func(a askedDiskMove) bool { return now.Sub(a.at) >= reportLifetime })
	if c.Settings.Mode != ModeFull {
		p.begun = begunGoals{}
	}
	seen := make(map[wire.BrokerID]sighting, len(c.Brokers))
	for i := range c.Brokers {
		b := &c.Brokers[i]
		var capacity int64
		for _, d := range b.Disks {
			capacity += d.SizeBytes
		}
		s, ok := p.seen[b.ID]
		s.capacity = cmp.Or(s.capacity, capacity)
		// An operator enlarges the disks of one broker after the other. Shares that followed each step would move replicas back and forth.
		resized := capacity > 0 && max(capacity-s.capacity, s.capacity-capacity) > s.capacity/10
		if !ok || s.incarnation != b.Incarnation || s.usable != b.Usable || resized {
			s = sighting{b.Incarnation, b.Usable, capacity, now}
		}
		seen[b.ID] = s
	}
	p.seen = seen
}

// pursue plans moves for the allowed goals. The goals from Racks on pause while a move of a higher goal waits for a slot,
// because that move will change the state that they would improve.
func (m *model) pursue(begun *begunGoals, allowed func(Goal) bool) {
	m.waiting = false
	m.repair(allowed)
	if allowed(Room) {
		m.makeRoom(begun)
	}
	if !allowed(Racks) || m.waiting {
		return
	}
	m.spreadRacks()
	for class := range classes {
		// Internal topics move last. Each finished move begins a leader epoch, which makes a coordinator load its state again.
		if m.waiting || class == internal && m.copying[ordinary] && !m.preview {
			return
		}
		m.evenShares(class, begun)
	}
	if m.preview || !m.copying[ordinary] && !m.copying[internal] {
		m.evenLeaders(begun)
	}
}

// PreviewDrain returns all moves that the removal of a broker would need, and what would block it.
func PreviewDrain(c *Cluster, id wire.BrokerID, now time.Time) ([]Move, []Blocker) {
	without := *c
	without.Brokers = slices.Clone(c.Brokers)
	for i := range without.Brokers {
		if b := &without.Brokers[i]; b.ID == id {
			b.Draining = true
		}
	}
	m := newPreview(&without, now)
	m.replace(func(_ Goal, from *node) bool { return from.ID == id })
	m.warnOfRacks(id)
	return m.moves, m.blockers(nil)
}

// newPreview returns a model that plans without slots, waiting times and limits.
func newPreview(c *Cluster, now time.Time) *model {
	m := newModel(&Planner{}, c, now)
	m.preview, m.limit, m.workPerGoal = true, math.MaxInt, math.MaxInt
	return m
}
