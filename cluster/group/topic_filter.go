package group

import (
	"hash/crc32"
	"math"
)

// TopicFilter is a set of topic names of a fixed size. Each name has a bit in each half of the filter. Names can share bits, so the set may
// seem to have a name that was never added. A coordinator compares the filter of a group with that of the changed topics, and leaves
// the group alone if they do not overlap.
type TopicFilter [4]uint64

const (
	halfBits = 128
	aclBit   = 0 // belongs to no name, in both halves
)

// Add adds the name of a topic.
func (f *TopicFilter) Add(name string) {
	sum := crc32.ChecksumIEEE([]byte(name))
	f.set(1+sum%(halfBits-1), 1+sum/(halfBits-1)%(halfBits-1))
}

// AddACLs adds the ACLs, which decide what a pattern selects.
func (f *TopicFilter) AddACLs() { f.set(aclBit, aclBit) }

func (f *TopicFilter) set(first, second uint32) {
	for _, bit := range [...]uint32{first, halfBits + second} {
		f[bit/64] |= 1 << (bit % 64)
	}
}

// Overlaps reports whether two filters may have a name in common.
func (f *TopicFilter) Overlaps(other *TopicFilter) bool {
	return f[0]&other[0]|f[1]&other[1] != 0 && f[2]&other[2]|f[3]&other[3] != 0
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
