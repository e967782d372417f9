package balance

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// repair replaces the replicas that are gone or on a broker that is being removed, as far as these two goals are allowed.
func (m *model) repair(allowed func(Goal) bool) {
	repairs, drains := allowed(Repair), allowed(Drain)
	m.replace(func(goal Goal, _ *node) bool { return goal == Repair && repairs || goal == Drain && drains })
}

// replace plans the wanted repairs and drains. Partitions with the fewest copies come first. A partition with several such
// replicas gets one move after the other.
func (m *model) replace(wanted func(goal Goal, from *node) bool) {
	m.work = m.workPerGoal
	for copies := range m.leaving {
		for _, list := range m.leaving[copies] {
			for r := range m.walk(list) {
				if m.full() {
					m.waiting = true
					return
				}
				if replica, goal := m.leavingReplica(m.partition(r), wanted); replica >= 0 && !m.planned[r] {
					m.replaceReplica(r, replica, goal)
				}
			}
		}
	}
}

// leavingReplica returns the replica to replace first, or -1. A replica that is not in sync comes before one that is.
func (m *model) leavingReplica(p *Partition, wanted func(Goal, *node) bool) (replica int, goal Goal) {
	replica = -1
	for i, id := range p.Replicas {
		n, g := m.node(id), Repair
		if n.Draining {
			g = Drain
		}
		leaves := !has(p.Removing, i) && (n.Draining || n.lost(p.directory(i)))
		if leaves && wanted(g, n) && (replica < 0 || has(p.ISR, replica) && !has(p.ISR, i)) {
			replica, goal = i, g
		}
	}
	return replica, goal
}

func (m *model) replaceReplica(r ref, replica int, goal Goal) {
	p := m.partition(r)
	from := m.node(p.Replicas[replica])
	m.work--
	switch {
	case p.Leader == wire.NoBroker: // only the missing replicas may have the records
		m.obstacles.note(cause{BlockedByLeader, goal, from}, r)
		return
	case p.reassigning():
		if !m.isOwn(r) {
			m.obstacles.note(cause{BlockedByClient, goal, from}, r)
		}
		return
	case len(p.Replicas) >= maxReplicas:
		m.obstacles.note(cause{BlockedByTarget, goal, from}, r)
		return
	case !m.preview && !m.node(p.Leader).reported: // the size of the partition is unknown
		return
	case m.mustWait(r, goal):
		return
	case goal == Drain && from.drain.closed && !m.preview:
		return
	}
	to, result := m.replacement(r, replica, goal)
	switch result {
	case found:
		m.move(r, replica, to, goal, leavingReason(from))
	case noRoom:
		m.obstacles.note(cause{BlockedByRoom, goal, from}, r)
	case noBroker:
		if m.preview { // in the first pass, the broker may only lack a report
			m.obstacles.note(cause{BlockedByTarget, goal, from}, r)
		}
	case noSlot:
	}
}

// replacement returns the place for a replica that must leave its directory. It prefers a rack without another replica, and
// then another directory of the same broker. A copy is more important than a rack, so any broker with room will do in the end.
func (m *model) replacement(r ref, replica int, goal Goal) (place, outcome) {
	p := m.partition(r)
	others := m.racksBesides(p, replica)
	inNewRack := func(n *node) bool { return !others.has(n.rack) }
	to, result := m.target(r, fullPercent, inNewRack)
	if result >= noSlot {
		return to, result
	}
	if own := m.node(p.Replicas[replica]); m.available(own) && len(own.Directories) > 0 { // only a directory is gone
		if number, fits := own.roomFor(r, p.Bytes, fullPercent, nil); fits {
			return place{own, number}, found
		}
		result = noRoom
	}
	// The move waits for a broker in a new rack that has just started. A drain is not urgent, so it also waits for one that is down.
	expected := func(n *node) bool {
		starting := n.Usable && !m.available(n) && m.now.Sub(m.planner.seen[n.ID].since) < reportLifetime
		return inNewRack(n) && !slices.Contains(p.Replicas, n.ID) && (starting || goal == Drain && !n.Usable && has(p.ISR, replica))
	}
	if slices.ContainsFunc(m.takers, expected) {
		return place{}, noBroker
	}
	to, second := m.target(r, fullPercent, func(n *node) bool { return !inNewRack(n) })
	return to, max(result, second)
}

func leavingReason(from *node) string {
	switch {
	case from.Draining:
		return fmt.Sprintf("broker %d is being removed", from.ID)
	case from.Gone:
		return fmt.Sprintf("broker %d is gone", from.ID)
	}
	return fmt.Sprintf("a log directory of broker %d is gone", from.ID)
}

// warnOfRacks notes the planned moves away from a broker that leave a partition with fewer racks.
func (m *model) warnOfRacks(id wire.BrokerID) {
	find := m.finder()
	for _, move := range m.moves {
		r, _ := find(move.TopicPartition)
		if p := m.partition(r); !m.keepsRacks(p, slices.Index(p.Replicas, id), m.node(move.To)) {
			m.obstacles.note(cause{LosesRack, Drain, m.node(id)}, r)
		}
	}
}
