package balance

import "slices"

// place is a directory of a broker.
type place struct {
	*node
	number uint8 // 0 if the broker has no known directory
}

// outcome is the result of the search for a target. A higher outcome is closer to a move.
type outcome int

const (
	noBroker outcome = iota // no suitable broker is available
	noRoom                  // the suitable brokers have no room
	noSlot                  // the suitable brokers with room have no free slot
	found
)

// available reports whether a broker can get a replica now.
func (m *model) available(n *node) bool { return n.takes && n.Usable && (n.reported || m.preview) }

// target returns the place for another replica of a partition. Among the suitable brokers with a disk that stays below the
// limit, in percent, it chooses the one whose shares suffer least.
func (m *model) target(r ref, limit int64, suitable func(*node) bool) (best place, result outcome) {
	m.work -= 1 + len(m.takers)/8 // a look at a broker is much cheaper than a look at a replica
	p, class := m.partition(r), m.class(r)
	var least float64
	for _, n := range m.takers {
		if !m.available(n) || slices.Contains(p.Replicas, n.ID) || !suitable(n) {
			continue
		}
		cost := n.loads[class].costOf(p.Bytes, +1)
		if result == found && cost >= least {
			continue
		}
		number, fits := n.roomFor(r, p.Bytes, limit, nil)
		switch {
		case !fits:
			result = max(result, noRoom)
		case n.receive.closed && !m.preview:
			result = max(result, noSlot)
		default:
			if cost += max(0, m.changeTopic(n, r, +1).cost); result != found || cost < least {
				best, least, result = place{n, number}, cost, found
			}
		}
	}
	m.waiting = m.waiting || result == noSlot
	return best, result
}
