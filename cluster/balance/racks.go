package balance

import (
	"fmt"
	"slices"
)

// rackSet has the racks of some replicas of a partition.
type rackSet struct {
	racks [maxReplicas]int32
	count int
}

func (s *rackSet) has(rack int) bool { return slices.Contains(s.racks[:s.count], int32(rack)) }

func (s *rackSet) add(rack int) {
	if !s.has(rack) && s.count < maxReplicas {
		s.racks[s.count] = int32(rack)
		s.count++
	}
}

// racksBesides returns the racks of all replicas but one. It omits replicas that are gone.
func (m *model) racksBesides(p *Partition, replica int) (racks rackSet) {
	for i, id := range p.Replicas {
		if n := m.node(id); i != replica && !n.lost(p.directory(i)) {
			racks.add(n.rack)
		}
	}
	return racks
}

// keepsRacks reports whether a partition has at least as many racks after one of its replicas has moved.
func (m *model) keepsRacks(p *Partition, replica int, to *node) bool {
	from := m.node(p.Replicas[replica])
	if from.rack == to.rack {
		return true
	}
	others := m.racksBesides(p, replica)
	return others.has(from.rack) || !others.has(to.rack)
}

// spreadRacks moves a replica of each partition that has fewer racks than it could have.
func (m *model) spreadRacks() {
	m.work = m.workPerGoal
	for r := range m.walk(m.narrow) {
		if m.full() {
			return
		}
		m.work--
		if !m.movable(r) {
			continue
		}
		p := m.partition(r)
		replica := m.crowdedReplica(r)
		from := m.node(p.Replicas[replica])
		if !m.free(r, from) || m.mustWait(r, Racks) {
			continue
		}
		others := m.racksBesides(p, replica)
		to, outcome := m.target(r, receivePercent, func(n *node) bool { return !others.has(n.rack) })
		switch outcome {
		case found:
			m.move(r, replica, to, Racks, fmt.Sprintf("rack %q has several replicas, and rack %q has none", from.Rack, to.Rack))
		case noRoom:
			m.obstacles.note(cause{BlockedByRoom, Racks, nil}, r)
		case noBroker, noSlot:
		}
	}
}

// crowdedReplica returns a replica that shares its rack with another one. It prefers the broker that is most above its share.
func (m *model) crowdedReplica(r ref) int {
	p, class, best := m.partition(r), m.class(r), -1
	for i, id := range p.Replicas {
		n, others := m.node(id), m.racksBesides(p, i)
		if others.has(n.rack) && (best < 0 || n.loads[class].surplus() >= m.node(p.Replicas[best]).loads[class].surplus()) {
			best = i
		}
	}
	return best
}
