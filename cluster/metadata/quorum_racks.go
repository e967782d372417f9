package metadata

import "slices"

// respread replaces one voter in the rack with the most voters by a learner in a rack with at least two voters less. So
// each change makes the spread more even, and no change undoes another one. The spread is not urgent: respread waits until
// the learner is stable and all voters keep up.
func (q *Quorum) respread(g *group) *VoterChange {
	if len(g.voters) != g.target || slices.ContainsFunc(g.voters, func(m RaftMember) bool { return !g.keepsUp(m) }) {
		return nil
	}
	candidates := q.candidates(g, stableAfter, g.voters)
	if len(candidates) == 0 || !g.improvesSpread(candidates[0]) {
		return nil
	}
	racks := g.countByRack(g.voters)
	for _, m := range slices.Backward(g.voters) {
		// The rack has at least two voters, so the leader can stay.
		if m.ID != g.state.Self && racks[g.img.brokerByRaftID(m.ID).Rack] == largest(racks) {
			return &VoterChange{AddVoters: candidates[:1], RemoveVoters: []uint64{m.ID}}
		}
	}
	return nil
}

// improvesSpread reports whether the voters would be spread more evenly if the given broker replaced one of them.
func (g *group) improvesSpread(raftID uint64) bool {
	racks := g.countByRack(g.voters)
	return g.fit(raftID) && racks[g.img.brokerByRaftID(raftID).Rack]+2 <= largest(racks)
}

// countByRack returns the number of members in each rack. The brokers without a rack count as one rack.
func (g *group) countByRack(members []RaftMember) map[string]int {
	racks := make(map[string]int)
	for _, m := range members {
		if b := g.img.brokerByRaftID(m.ID); b != nil {
			racks[b.Rack]++
		}
	}
	return racks
}

func largest(counts map[string]int) (n int) {
	for _, count := range counts {
		n = max(n, count)
	}
	return n
}
