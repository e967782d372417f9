package group

import (
	"hash/crc32"
	"math"
)

// TopicFilter is a set of topic names of a fixed size. Names can share a bit, so the set may seem to have a name that was never added.
// A coordinator compares the filter of a group with that of the changed topics, and leaves the group alone if they do not overlap.
type TopicFilter [4]uint64

// aclBit is the bit of a TopicFilter that belongs to no name.
const aclBit = 0

// Add adds the name of a topic.
func (f *TopicFilter) Add(name string) {
	f.set(1 + crc32.ChecksumIEEE([]byte(name))%uint32(64*len(f)-1))
}

// AddACLs adds the ACLs, which decide what a pattern selects.
func (f *TopicFilter) AddACLs() { f.set(aclBit) }

func (f *TopicFilter) set(bit uint32) { f[bit/64] |= 1 << (bit % 64) }

// Overlaps reports whether two filters may have a name in common.
func (f *TopicFilter) Overlaps(other *TopicFilter) bool {
	for i := range f {
		if f[i]&other[i] != 0 {
			return true
		}
	}
	return false
}

// Topics returns the topics for whose changes the group needs a call of TopicsChanged. The result may also have topics that the group
// has stopped using. Patterns, Streams groups and share groups get all changes.
func (g *Group) Topics() TopicFilter {
	if g.streams != nil || g.shares != nil || g.consumer != nil && len(g.consumer.subs.patterns) > 0 {
		return TopicFilter{math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64}
	}
	topics := g.offsets.named
	if g.consumer != nil {
		for i := range topics {
			topics[i] |= g.consumer.subs.named[i]
		}
	}
	return topics
}
