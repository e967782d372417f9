package groups

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// assign computes the assignments that the leader of a classic group sends. Each partition goes to one subscriber, and all
// members get about the same number of partitions. In a cooperative group a partition stays with its owner, or is unassigned
// for one generation before it moves.
func (m *classicMember) assign(joined *wire.JoinedGroup) []wire.MemberAssignment {
	w := m.w
	m.groupTopics = make(map[string]bool)
	members := make([]assignee, len(joined.Members))
	for i, j := range joined.Members {
		s, err := decodeSubscription(j.Metadata)
		if err != nil {
			w.Violate("%s: the leader received malformed metadata of %s: %x", m.group, j.Member, j.Metadata)
			return nil
		}
		members[i] = assignee{member: j.Member, subscription: s}
		for _, topic := range s.topics {
			m.groupTopics[topic] = true
		}
	}
	slices.SortFunc(members, func(a, b assignee) int {
		if a.member < b.member {
			return -1
		}
		return 1
	})
	owner := make(map[namedPartition]int)
	if joined.Protocol == cooperative {
		for i := range members {
			members[i].claim(owner, members, i)
		}
	}
	for _, p := range w.image.partitions(func(string) bool { return true }) {
		to, owned := owner[p]
		if !owned || !members[to].subscribesTo(p.topic) { // no owner, or the owner no longer subscribes to the topic
			to = leastLoaded(members, p)
		}
		if to >= 0 {
			members[to].assigned = append(members[to].assigned, p)
		}
	}
	for balance(members) {
	}
	for i := range members {
		members[i].assigned = slices.DeleteFunc(members[i].assigned, func(p namedPartition) bool {
			other, owned := owner[p]
			return owned && other != i
		})
		slices.SortFunc(members[i].assigned, namedPartition.compare)
	}
	assignments := make([]wire.MemberAssignment, len(members))
	for i := range members {
		assignments[i] = wire.MemberAssignment{Member: members[i].member, Assignment: encodeAssignment(members[i].assigned)}
	}
	return assignments
}

// assignee is a member for which the leader computes an assignment.
type assignee struct {
	member wire.MemberID
	subscription
	assigned []namedPartition
}

func (a *assignee) subscribesTo(topic string) bool { return slices.Contains(a.topics, topic) }

// leastLoaded returns the index of the member that has the fewest partitions among the subscribers of a partition's topic. It
// returns -1 if the topic has no subscriber.
func leastLoaded(members []assignee, p namedPartition) int {
	found := -1
	for i := range members {
		if members[i].subscribesTo(p.topic) && (found < 0 || len(members[i].assigned) < len(members[found].assigned)) {
			found = i
		}
	}
	return found
}

// balance moves one partition to another subscriber of its topic. That subscriber must have at least two partitions fewer than
// the present assignee. balance chooses the move with the largest difference, and returns false if no move is possible.
func balance(members []assignee) bool {
	from, to, at, widest := 0, 0, 0, 1
	for i := range members {
		for n := len(members[i].assigned) - 1; n >= 0; n-- {
			other := leastLoaded(members, members[i].assigned[n]) // never -1, since member i is a subscriber
			if wide := len(members[i].assigned) - len(members[other].assigned); wide > widest {
				from, to, at, widest = i, other, n, wide
			}
		}
	}
	if widest == 1 {
		return false
	}
	members[to].assigned = append(members[to].assigned, members[from].assigned[at])
	members[from].assigned = slices.Delete(members[from].assigned, at, at+1)
	return true
}

// claim makes member i the owner of the partitions that its subscription lists as owned. If several members list the same
// partition, the member with the latest generation owns it.
func (a *assignee) claim(owner map[namedPartition]int, members []assignee, i int) {
	for _, p := range a.owned {
		if other, taken := owner[p]; !taken || members[other].generation < a.generation {
			owner[p] = i
		}
	}
}
