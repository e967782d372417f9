package group

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// An assignor distributes the partitions of topics among the subscribed members. Each partition goes to exactly one
// member, or to none if its topic has no subscriber. The result depends on the input alone.
//
// The result has one assignment for each member, in the order of the members. A member whose assignment does not
// change gets the slice of its present target, not a copy.
type assignor func(*assignorInput) []assignment

// Names of assignors, as members request them.
const (
	uniformAssignor = "uniform"
	rangeAssignor   = "range"
)

// The map assignors has the assignors of this broker by name.
var assignors = map[string]assignor{
	uniformAssignor: assignUniform,
	rangeAssignor:   assignRange,
}

// assignorInput describes the members, their subscriptions, and the topics to assign.
type assignorInput struct {
	topics        []assignorTopic  // sorted by id
	subscriptions [][]int32        // all different; each one is a sorted list of indexes into assignorInput.topics
	members       []assignorMember // sorted by id
}

type assignorTopic struct {
	id         wire.TopicID
	name       string
	partitions int32
}

type assignorMember struct {
	id           wire.MemberID
	instance     string
	subscription int        // index in subscriptions
	target       assignment // present target, which a new assignment should preserve
}

// The assignors give consecutive numbers to the partitions of all topics. bases returns for each topic the number of
// its first partition. It also returns the total count of partitions.
func (s *assignorInput) bases() (bases []int32, total int32) {
	bases = make([]int32, len(s.topics))
	for t := range s.topics {
		bases[t] = total
		total += s.topics[t].partitions
	}
	return bases, total
}

// assignment converts partition numbers into an assignment. The numbers must be sorted. The parameter "bases" is the result of
// s.bases().
func (s *assignorInput) assignment(bases []int32, numbers []int32) assignment {
	if len(numbers) == 0 {
		return nil
	}
	partitions := make([]int32, len(numbers)) // backing array for the partitions of all topics
	var a assignment
	begun := 0
	for i, t := 0, 0; i < len(numbers); t++ {
		end := bases[t] + s.topics[t].partitions
		for ; i < len(numbers) && numbers[i] < end; i++ {
			partitions[i] = numbers[i] - bases[t]
		}
		if i > begun {
			a = append(a, wire.AssignedTopic{Topic: s.topics[t].id, Partitions: partitions[begun:i:i]})
			begun = i
		}
	}
	return a
}

// topicIndex returns the index of a topic in s.topics, or false if the topic is missing.
func (s *assignorInput) topicIndex(id wire.TopicID) (int32, bool) {
	t, found := slices.BinarySearchFunc(s.topics, id, func(t assignorTopic, id wire.TopicID) int {
		return compareTopicIDs(t.id, id)
	})
	return int32(t), found
}

// assignRange gives each subscriber of a topic one contiguous range of its partitions. Range sizes differ by at most
// one, and the first members get the longer ranges. Topics with the same subscribers and the same number of partitions get
// the same ranges: the member with partition 3 of topic a also has partition 3 of topic b.
//
// Static members come first, sorted by instance id. They keep their ranges after a restart, because a restart
// changes only the member id.
func assignRange(s *assignorInput) []assignment {
	order := make([]int32, len(s.members)) // member indexes in the order of their ranges
	for m := range order {
		order[m] = int32(m)
	}
	slices.SortStableFunc(order, func(a, b int32) int {
		x, y := &s.members[a], &s.members[b]
		if (x.instance == "") != (y.instance == "") {
			return cmp.Compare(y.instance, x.instance)
		}
		return cmp.Or(cmp.Compare(x.instance, y.instance), cmp.Compare(x.id, y.id))
	})

	inOrder := make([][]int32, len(s.subscriptions)) // members of each subscription, in the order of their ranges
	for _, m := range order {
		inOrder[s.members[m].subscription] = append(inOrder[s.members[m].subscription], m)
	}
	rank := make([]int32, len(s.members))
	for r, m := range order {
		rank[m] = int32(r)
	}

	results := make([]assignment, len(s.members))
	for t, subscribed := range s.subscribers() {
		var members []int32
		for _, sub := range subscribed {
			members = append(members, inOrder[sub]...)
		}
		if len(members) == 0 {
			continue
		}
		if len(subscribed) > 1 {
			slices.SortFunc(members, func(a, b int32) int { return cmp.Compare(rank[a], rank[b]) })
		}
		all := make([]int32, s.topics[t].partitions)
		for p := range all {
			all[p] = int32(p)
		}
		each, longer := len(all)/len(members), len(all)%len(members)
		for i, m := range members {
			n := each
			if i < longer {
				n++
			}
			if n == 0 {
				break
			}
			results[m] = append(results[m], wire.AssignedTopic{Topic: s.topics[t].id, Partitions: all[:n:n]})
			all = all[n:]
		}
	}
	for m := range results {
		if results[m].equal(s.members[m].target) {
			results[m] = s.members[m].target
		}
	}
	return results
}

// subscribers returns for each topic the indexes of the subscriptions that contain it, sorted.
func (s *assignorInput) subscribers() [][]int32 {
	subscribers := make([][]int32, len(s.topics))
	for i, topics := range s.subscriptions {
		for _, t := range topics {
			subscribers[t] = append(subscribers[t], int32(i))
		}
	}
	return subscribers
}
