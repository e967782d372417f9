package balance

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// mayLead reports whether a broker has a share of the preferred leaders.
func (n *node) mayLead() bool { return !n.Gone && !n.Draining }

// leaderShare returns the number of partitions of which each broker should be the preferred leader.
func (m *model) leaderShare() float64 {
	leaders, brokers := 0, 0
	for _, n := range m.nodes {
		leaders += n.leaders
		if n.mayLead() {
			brokers++
		}
	}
	return float64(leaders) / float64(max(brokers, 1))
}

// evenLeaders changes the order of replicas, which copies nothing. Each change makes the preferred leaders of its topic more
// even, or leaves them as even as they are and makes the totals more even.
func (m *model) evenLeaders(begun *begunGoals) {
	share := m.leaderShare()
	uneven := func(n *node) bool {
		leaders := float64(n.leaders)
		return n.mayLead() && (beyond(leaders, share, +1, beginFraction, beginCount) || beyond(leaders, share, -1, beginFraction, beginCount))
	}
	if !begun.leaders && !m.exact && !slices.ContainsFunc(m.nodes, uneven) {
		return
	}
	before := len(m.moves)
	ofTopic := make([]int, len(m.nodes))
	for t := range m.Topics {
		if len(m.moves) >= m.limit {
			break
		}
		m.evenLeadersOf(int32(t), ofTopic)
	}
	begun.leaders = len(m.moves) > before || len(m.moves) >= m.limit
}

// evenLeadersOf changes the preferred leaders of one topic. It counts them in ofTopic, which is all zero before and after.
func (m *model) evenLeadersOf(topic int32, ofTopic []int) {
	partitions := m.Topics[topic].Partitions
	var counted []int
	count := func(n *node, change int) {
		if n.index >= 0 {
			ofTopic[n.index] += change
			counted = append(counted, n.index)
		}
	}
	for i := range partitions {
		if p := &partitions[i]; len(p.Replicas) > 0 {
			count(m.node(p.Replicas[0]), +1)
		}
	}
	for i := range partitions {
		r, p := ref{topic, int32(i)}, &partitions[i]
		replica := m.betterLeader(p, ofTopic)
		if replica == 0 || len(m.moves) >= m.limit || m.planned[r] || m.pinned(r) {
			continue
		}
		from, to := m.node(p.Replicas[0]), m.node(p.Replicas[replica])
		reason := fmt.Sprintf("broker %d is the preferred leader of fewer partitions than broker %d", to.ID, from.ID)
		if from.leaders <= to.leaders {
			reason = fmt.Sprintf("broker %d is the preferred leader of fewer partitions of the topic than broker %d", to.ID, from.ID)
		}
		target := slices.Clone(p.Replicas)
		target[0], target[replica] = to.ID, from.ID
		m.moves = append(m.moves, Move{
			TopicPartition: m.id(r), Name: m.Topics[topic].Name, Epoch: p.Epoch, Goal: Leaders, Target: target, From: from.ID, To: to.ID,
			Reason: reason,
		})
		m.planned[r] = true
		from.leaders--
		to.leaders++
		count(from, -1)
		count(to, +1)
	}
	for _, index := range counted {
		ofTopic[index] = 0
	}
}

// betterLeader returns the replica that should be the preferred leader of a partition.
func (m *model) betterLeader(p *Partition, ofTopic []int) (best int) {
	if p.reassigning() || p.Leader == wire.NoBroker || len(p.Replicas) < 2 || !m.node(p.Replicas[0]).mayLead() {
		return 0
	}
	apart := func(more, fewer int) bool {
		return more-fewer >= 2 && float64(more-fewer) > float64(more)*m.endFraction()
	}
	from := m.node(p.Replicas[0])
	leader := from
	for i := 1; i < len(p.Replicas); i++ {
		n := m.node(p.Replicas[i])
		if !n.mayLead() || !n.Usable || !has(p.ISR, i) || n.directory(p.directory(i)).Slow {
			continue
		}
		more, fewer := ofTopic[from.index], ofTopic[n.index]
		improves := apart(more, fewer) || more > fewer && apart(from.leaders, n.leaders)
		if improves && (fewer < ofTopic[leader.index] || fewer == ofTopic[leader.index] && n.leaders < leader.leaders) {
			best, leader = i, n
		}
	}
	return best
}
