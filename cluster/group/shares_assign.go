package group

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// sharer is a member of a share group, as input of assignShares.
type sharer struct {
	topics []wire.TopicID // subscribed topics, sorted
	had    assignment     // previous target
}

// sharing has the intermediate results of assignShares. It identifies members and partitions by their indexes.
type sharing struct {
	members    []sharer
	partitions []wire.TopicPartition
	holders    []int          // number of members of each partition
	got        []map[int]bool // partitions of each member
	number     map[wire.TopicPartition]int
}

// assignShares computes the target assignments of a share group. The parameter "ready" has the partitions that members can
// get: those for which a share coordinator already stores the progress of the group.
//
//	each ready partition has at least one member, if any member subscribes to its topic
//	each member has at least one partition, if its topics have ready partitions
//	if all members subscribe to the same topics, no member has two partitions more than another,
//	and no partition has two members more than another
//	members keep partitions of their previous target where these rules allow it
func assignShares(members []sharer, ready map[wire.TopicID]shareTopic) []assignment {
	s := newSharing(members, ready)
	if len(s.partitions) == 0 || len(members) == 0 {
		return make([]assignment, len(members))
	}
	// shared is the number of members of each partition. It is 1 unless there are more members than partitions.
	shared := (len(members) + len(s.partitions) - 1) / len(s.partitions)
	places := shared * len(s.partitions) // number of pairs of a partition and a member
	s.keep(places/len(members), places%len(members), shared)
	quota := (places + len(members) - 1) / len(members)
	for round := 1; round <= shared; round++ {
		for p := range s.partitions {
			if s.holders[p] < round {
				s.give(p, quota, round == 1)
			}
		}
	}
	for m := range members {
		if len(s.got[m]) == 0 {
			s.giveOne(m)
		}
	}
	return s.assignments()
}

func newSharing(members []sharer, ready map[wire.TopicID]shareTopic) *sharing {
	s := &sharing{members: members, got: make([]map[int]bool, len(members)), number: map[wire.TopicPartition]int{}}
	var topics []wire.TopicID
	for m := range members {
		s.got[m] = map[int]bool{}
		topics = append(topics, members[m].topics...)
	}
	slices.SortFunc(topics, compareTopicIDs)
	for _, id := range slices.Compact(topics) {
		for _, p := range ready[id].partitions {
			tp := wire.TopicPartition{Topic: id, Partition: p}
			s.number[tp] = len(s.partitions)
			s.partitions = append(s.partitions, tp)
		}
	}
	s.holders = make([]int, len(s.partitions))
	return s
}

// keep lets each member keep up to fairCount partitions of its previous target. Some members may keep one partition
// more: the parameter "extra" limits their number. No partition gets more than maxMembers members.
func (s *sharing) keep(fairCount, extra, maxMembers int) {
	for _, more := range []int{0, 1} {
		for m := range s.members {
			for _, at := range s.members[m].had {
				for _, partition := range at.Partitions {
					p, exists := s.number[wire.TopicPartition{Topic: at.Topic, Partition: partition}]
					if !exists || !s.subscribes(m, p) || s.got[m][p] || s.holders[p] >= maxMembers || len(s.got[m]) >= fairCount+more || more > extra {
						continue
					}
					if len(s.got[m]) == fairCount {
						extra--
					}
					s.place(m, p)
				}
			}
		}
	}
}

func (s *sharing) subscribes(m, p int) bool {
	_, subscribed := slices.BinarySearchFunc(s.members[m].topics, s.partitions[p].Topic, compareTopicIDs)
	return subscribed
}

func (s *sharing) place(m, p int) {
	s.got[m][p] = true
	s.holders[p]++
}

// give assigns a partition to one more member: the subscribed member with the fewest partitions. If this member already has
// "quota" partitions or more, give does nothing, unless "force" is true.
func (s *sharing) give(p, quota int, force bool) {
	best := -1
	for m := range s.members {
		if s.subscribes(m, p) && !s.got[m][p] && (best < 0 || len(s.got[m]) < len(s.got[best])) {
			best = m
		}
	}
	if best >= 0 && (force || len(s.got[best]) < quota) {
		s.place(best, p)
	}
}

// giveOne assigns a partition to a member that has none: the partition with the fewest members.
func (s *sharing) giveOne(m int) {
	best := -1
	for p := range s.partitions {
		if s.subscribes(m, p) && (best < 0 || s.holders[p] < s.holders[best]) {
			best = p
		}
	}
	if best >= 0 {
		s.place(m, best)
	}
}

func (s *sharing) assignments() []assignment {
	all := make([]assignment, len(s.members))
	for m := range s.members {
		for p, tp := range s.partitions { // sorted by topic and partition
			if !s.got[m][p] {
				continue
			}
			if last := len(all[m]) - 1; last >= 0 && all[m][last].Topic == tp.Topic {
				all[m][last].Partitions = append(all[m][last].Partitions, tp.Partition)
			} else {
				all[m] = append(all[m], wire.AssignedTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
			}
		}
	}
	return all
}
