package balance

import (
	"fmt"
	"math"
	"slices"
)

// The goal Shares lowers one sum of squares: the distance of each broker from its share of bytes, of replicas, and of each
// topic. Among the moves that lower the sum, it prefers the highest gain for the length of the step, not the highest gain.
// So a new broker gets large and small partitions in the proportion in which it lacks bytes and replicas, and no replica has
// to move back.

// minScore is the least gain for the length of its step that makes a move worthwhile. Two brokers must differ by about a
// fortieth of their share.
const minScore = 0.5

// Limits of the search for one move.
const (
	sampleSources  = 3      // brokers to compare once a move is found
	sampleReplicas = 96     // replicas of each broker to compare once a move is found
	searchReplicas = 16_384 // replicas to examine before the search gives up
)

// candidate is a possible move to a broker.
type candidate struct {
	ref
	from    *node
	replica int
	to      place
	score   float64
}

// evenShares moves replicas of one class of topics to the brokers that lack most.
func (m *model) evenShares(class int, begun *begunGoals) {
	if !begun.shares[class] && !slices.ContainsFunc(m.takers, func(n *node) bool { return m.uneven(&n.loads[class]) }) {
		return
	}
	m.work = m.workPerGoal
	if len(m.moves) >= m.limit {
		return
	}
	before := len(m.moves)
	receivers := slices.DeleteFunc(slices.Clone(m.takers), func(n *node) bool {
		_, fits := n.roomFor(ref{}, 0, receivePercent, nil)
		return !m.available(n) || !fits
	})
	for len(receivers) > 0 && !m.full() {
		at := extreme(receivers, class, -1, nil)
		to := receivers[at]
		// While a move waits for a slot, a broker that lacks little gets nothing. It might have to pass the replica on.
		if !m.waiting || m.needs(&to.loads[class], +1) {
			c := m.bestMoveTo(to, class)
			if c.from != nil && (m.move(c.ref, c.replica, c.to, Shares, m.sharesReason(c)) || !to.receive.closed) {
				continue
			}
		}
		receivers = slices.Delete(receivers, at, at+1)
	}
	moved := len(m.moves) > before
	begun.shares[class] = moved || m.waiting
	begun.leaders = begun.leaders || moved
	if !moved && m.preview {
		m.noteFullReceivers(class)
	}
}

// uneven reports whether a broker is so far from its share that the goal begins.
func (m *model) uneven(l *load) bool {
	if m.exact {
		return true
	}
	off := func(sign float64) bool {
		return beyond(l.bytes, l.share.bytes, sign, beginFraction, beginBytes) || beyond(l.replicas, l.share.replicas, sign, beginFraction, beginCount)
	}
	return off(+1) || off(-1)
}

// needs reports whether a broker has to get (+1) or lose (-1) a replica before the goal ends.
func (m *model) needs(l *load, sign float64) bool {
	return beyond(l.bytes, l.share.bytes, -sign, endFraction, endBytes) || beyond(l.replicas, l.share.replicas, -sign, m.endFraction(), endCount)
}

// extreme returns the index of the broker that is most above (+1) or below (-1) its share. With a neighbor, it prefers the rack of
// that broker.
func extreme(nodes []*node, class int, sign float64, neighbor *node) int {
	best, most := 0, math.Inf(-1)
	for i, n := range nodes {
		surplus := sign * n.loads[class].surplus()
		if neighbor != nil && n.rack != neighbor.rack {
			surplus -= 1e9
		}
		if surplus > most {
			best, most = i, surplus
		}
	}
	return best
}

// bestMoveTo returns the best move to a broker in a sample of the replicas of other brokers. The result has no source if the
// search finds no move. In a cluster with up to searchReplicas replicas, there is none then.
func (m *model) bestMoveTo(to *node, class int) (best candidate) {
	sources := slices.DeleteFunc(slices.Clone(m.takers), func(n *node) bool { return n == to })
	window := max(sampleReplicas, searchReplicas/max(1, len(sources)))
	examined := 0
	for try := 0; len(sources) > 0 && examined < searchReplicas && (best.from == nil || try < sampleSources); try++ {
		var neighbor *node
		if try%2 == 1 { // the racks may forbid every move from the brokers with the largest surplus
			neighbor = to
		}
		at := extreme(sources, class, +1, neighbor)
		from := sources[at]
		sources = slices.Delete(sources, at, at+1)
		seen := 0
		for r := range m.walk(m.heldOf(from, class)) {
			if seen++; seen > window || best.from != nil && seen > sampleReplicas {
				break
			}
			m.consider(&best, r, from, to)
		}
		examined += seen + len(m.takers)/32
	}
	m.work -= examined + 1
	return best
}

// heldOf returns the replicas that a broker has of a class of topics.
func (m *model) heldOf(n *node, class int) []ref {
	if n.heldByClass[class] == nil {
		n.heldByClass[class] = n.held
		if n.loads[1-class].replicas > 0 || len(n.gained) > 0 {
			n.heldByClass[class] = slices.DeleteFunc(slices.Clone(n.held), func(r ref) bool { return m.class(r) != class })
		}
	}
	return n.heldByClass[class]
}

// consider replaces best if the move of a replica is allowed, worthwhile and better.
func (m *model) consider(best *candidate, r ref, from, to *node) {
	p := m.partition(r)
	replica := slices.Index(p.Replicas, from.ID)
	if slices.Contains(p.Replicas, to.ID) || !m.keepsRacks(p, replica, to) {
		return
	}
	score := m.score(r, from, to)
	if score <= best.score || from.directory(p.directory(replica)).Cordoned {
		return
	}
	if !m.movable(r) {
		m.waiting = m.waiting || m.planned[r] || m.isOwn(r) // another replica of the partition moves first
		return
	}
	if number, fits := to.roomFor(r, p.Bytes, receivePercent, nil); fits && m.free(r, from) && !m.mustWait(r, Shares) {
		*best = candidate{r, from, replica, place{to, number}, score}
	}
}

// score returns the gain of a move for the length of its step, or 0 if the move is not worthwhile.
func (m *model) score(r ref, from, to *node) float64 {
	bytes := m.partition(r).Bytes
	source, target := &from.loads[m.class(r)], &to.loads[m.class(r)]
	losing, getting := m.changeTopic(from, r, -1), m.changeTopic(to, r, +1)
	if losing.tooFar || getting.tooFar || !losing.needed && !getting.needed && !m.needs(source, -1) && !m.needs(target, +1) {
		return 0
	}
	out, in := source.step(bytes), target.step(bytes)
	bytesStep, replicasStep := (out.bytes*out.bytes+in.bytes*in.bytes)/2, (out.replicas*out.replicas+in.replicas*in.replicas)/2
	// The gain must exceed half of bytesStep, so two brokers must differ by a quarter more than the size of the replica.
	// Otherwise a small change of sizes would move a large replica back and forth.
	gain := -source.costOf(bytes, -1) - target.costOf(bytes, +1) - losing.cost - getting.cost - bytesStep/2
	score := gain / math.Sqrt(bytesStep+replicasStep)
	if score < minScore && (!m.exact || score < rounding) {
		return 0
	}
	// Within a topic, the smallest partition has the best score. A broker would get its share of a large topic, but not of the bytes.
	// So a step counts as at least that of the topic's mean size.
	if mean := m.topics[r.topic].bytes / int64(len(m.Topics[r.topic].Partitions)); bytes < mean {
		out, in = source.step(mean), target.step(mean)
		return gain / math.Sqrt((out.bytes*out.bytes+in.bytes*in.bytes)/2+replicasStep)
	}
	return score
}

// sharesReason names the largest distance that a move lowers.
func (m *model) sharesReason(c candidate) string {
	source, target := &c.from.loads[m.class(c.ref)], &c.to.loads[m.class(c.ref)]
	above, below := source.distance(), target.distance()
	if m.partition(c.ref).Bytes == 0 {
		above.bytes, below.bytes = 0, 0
	}
	switch largest := max(above.bytes, above.replicas, -below.bytes, -below.replicas); {
	case largest <= 0 || !m.needs(source, -1) && !m.needs(target, +1):
		return fmt.Sprintf("broker %d has more replicas of the topic than broker %d, for their shares", c.from.ID, c.to.ID)
	case largest == -below.replicas:
		return fmt.Sprintf("broker %d has less than its share of replicas", c.to.ID)
	case largest == -below.bytes:
		return fmt.Sprintf("broker %d has less than its share of bytes", c.to.ID)
	case largest == above.replicas:
		return fmt.Sprintf("broker %d has more than its share of replicas", c.from.ID)
	}
	return fmt.Sprintf("broker %d has more than its share of bytes", c.from.ID)
}

// noteFullReceivers notes the brokers that are far below their share, and have no room for a replica of the mean size.
func (m *model) noteFullReceivers(class int) {
	for _, n := range m.takers {
		l := &n.loads[class]
		_, fits := n.roomFor(ref{}, int64(l.share.bytes/max(l.share.replicas, 1)), receivePercent, nil)
		if n.Usable && !fits && m.uneven(l) && l.surplus() < 0 {
			m.obstacles.note(cause{BlockedByRoom, Shares, n}, ref{})
		}
	}
}
