package group

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// subscription has the topics that one or more members subscribe to, by name, by pattern, or both. Members with
// equal subscriptions share one value.
type subscription struct {
	key     string
	names   []string       // sorted, without duplicates
	pattern *pattern       // nil if there is none
	members int            // number of members with this subscription
	topics  []wire.TopicID // existing topics, sorted
}

// subscriptions has all subscriptions of a group, and the existing topics that they select.
type subscriptions struct {
	byKey    map[string]*subscription
	patterns map[string]*pattern
	named    TopicFilter // all topics that a subscription has ever named
	view     wire.View   // metadata image in which the topics were looked up; nil before the first image
	// stale is true if subscriptions.topics must be computed again, because a subscription or the metadata image has
	// changed.
	stale bool
	// unfinished is true until all topic names have been compared with the patterns. The next call of resolve
	// continues the matching.
	unfinished bool
	// patternsChanged is true if patterns or their matches have changed since the caller last reset it.
	patternsChanged bool

	topics []assignorTopic // selected by any subscription, sorted by id
	// hash changes when a subscribed topic is created or deleted, or gets more partitions. It is 0 if no subscribed
	// topic exists.
	//
	// Kafka: also hashes the racks of the replicas, for assignors that use racks (KIP-1101). Troupe omits the racks, so its
	// hash of the same topics has another value.
	hash         uint64
	topicsChange string // describes the first difference between the field "topics" and its previous value; "" if there is none
}

func newSubscriptions() subscriptions {
	return subscriptions{byKey: map[string]*subscription{}, patterns: map[string]*pattern{}}
}

// subscriptionKey returns the key of a subscription. Two keys are equal only if their subscriptions are equal.
func subscriptionKey(names []string, pattern string) string {
	var b strings.Builder
	var length [binary.MaxVarintLen64]byte
	for _, name := range names {
		b.Write(length[:binary.PutUvarint(length[:], uint64(len(name)))])
		b.WriteString(name)
	}
	b.WriteByte(0) // ends the list: each name begins with its length, which is never 0
	b.WriteString(pattern)
	return b.String()
}

// sortedNames returns names sorted and without duplicates.
func sortedNames(names []string) []string {
	sorted := slices.Clone(names)
	slices.Sort(sorted)
	return slices.Compact(sorted)
}

// add returns the subscription that has the given sorted names and pattern, and adds one to its number of members. Patterns
// of requests have been validated. A pattern from the log may be invalid, because another version of Troupe accepted it.
// Such a pattern matches nothing.
func (s *subscriptions) add(names []string, text string) *subscription {
	key := subscriptionKey(names, text)
	if sub := s.byKey[key]; sub != nil {
		sub.members++
		return sub
	}
	sub := &subscription{key: key, names: names, members: 1}
	for _, name := range names {
		s.named.Add(name)
	}
	if text != "" {
		p := s.patterns[text]
		if p == nil {
			var err error
			if p, err = compilePattern(text); err != nil {
				p = &pattern{text: text}
			}
			s.patterns[text] = p
			s.patternsChanged = true
			if s.view != nil {
				p.resolve(s.view)
				s.unfinished = s.unfinished || p.round != nil
			}
		}
		p.users++
		sub.pattern = p
	}
	s.byKey[key] = sub
	s.stale = true
	if s.view != nil {
		sub.resolve(s.view)
	}
	return sub
}

// renewed handles a heartbeat of a member. All members with the same pattern get the same topics. The rights of one member
// decide: a matching topic is selected if this member may describe it. This member is the first one that has sent a heartbeat
// with the pattern. After it has left, the sender of the next heartbeat takes its place.
//
// Kafka: each time the coordinator matches the topics again, it uses the rights of the member whose heartbeat caused the new
// matching. Troupe keeps using the rights of the same member.
func (s *subscriptions) renewed(m *consumerMember, caller wire.Caller) {
	p := m.sub.pattern
	if p == nil || p.member != "" && p.member != m.id {
		return
	}
	known := p.caller
	p.member, p.caller = m.id, caller
	if caller == known || s.view == nil || !p.selectAllowed(s.view) {
		return
	}
	s.stale, s.patternsChanged = true, true
	for _, sub := range s.byKey {
		if sub.pattern == p {
			sub.resolve(s.view)
		}
	}
}

// release removes one member from a subscription.
func (s *subscriptions) release(sub *subscription, member wire.MemberID) {
	if sub.pattern != nil && sub.pattern.member == member {
		sub.pattern.member = ""
	}
	if sub.members--; sub.members > 0 {
		return
	}
	delete(s.byKey, sub.key)
	s.stale = true
	if p := sub.pattern; p != nil {
		if p.users--; p.users == 0 {
			delete(s.patterns, p.text)
			s.patternsChanged = true
		}
	}
}

// patternText returns the pattern, or "" if there is none.
func (sub *subscription) patternText() string {
	if sub.pattern == nil {
		return ""
	}
	return sub.pattern.text
}

// resolve looks up the existing topics of the subscription.
func (sub *subscription) resolve(view wire.View) {
	names := sub.names
	if sub.pattern != nil && len(sub.pattern.selected) > 0 {
		names = sortedNames(slices.Concat(names, sub.pattern.selected))
	}
	topics := make([]wire.TopicID, 0, len(names))
	for _, name := range names {
		if t, ok := view.Topic(name); ok {
			topics = append(topics, t.ID)
		}
	}
	slices.SortFunc(topics, compareTopicIDs)
	sub.topics = topics
}

// resolve updates all subscriptions for a metadata image. It also continues to match topic names with patterns, for at
// most maxStepsPerTurn steps.
func (s *subscriptions) resolve(view wire.View) {
	s.view, s.stale, s.unfinished = view, true, false
	var names []string
	if len(s.patterns) > 0 {
		names = view.TopicNames()
	}
	steps := maxStepsPerTurn
	for _, text := range slices.Sorted(maps.Keys(s.patterns)) {
		p := s.patterns[text]
		p.match(view, names, &steps)
		if p.selectAllowed(view) {
			s.patternsChanged = true
		}
		s.unfinished = s.unfinished || p.round != nil
	}
	for _, sub := range s.byKey {
		sub.resolve(view)
	}
}

// updateTopics updates the subscribed topics and their hash, and reports whether the hash has changed. It returns
// at once if neither the metadata image nor a subscription has changed.
func (s *subscriptions) updateTopics() bool {
	if !s.stale || s.view == nil {
		return false
	}
	s.stale = false
	before := s.topics
	s.collectTopics()
	s.topicsChange = describeChange(before, s.topics)
	hash := hashTopics(s.topics)
	changed := hash != s.hash
	s.hash = hash
	return changed
}

// collectTopics computes s.topics from the subscriptions.
func (s *subscriptions) collectTopics() {
	s.topics = nil
	seen := map[wire.TopicID]bool{}
	for _, sub := range s.byKey {
		for _, id := range sub.topics {
			if seen[id] {
				continue
			}
			seen[id] = true
			if t, ok := s.view.TopicByID(id); ok {
				s.topics = append(s.topics, assignorTopic{id: id, name: t.Name, partitions: t.Partitions})
			}
		}
	}
	slices.SortFunc(s.topics, func(a, b assignorTopic) int { return compareTopicIDs(a.id, b.id) })
}

// describeChange describes the first topic that was added or removed, or has a new number of partitions.
func describeChange(before, after []assignorTopic) string {
	for len(before) > 0 || len(after) > 0 {
		switch {
		case len(before) == 0 || len(after) > 0 && compareTopicIDs(after[0].id, before[0].id) < 0:
			return "topic " + after[0].name + " added"
		case len(after) == 0 || compareTopicIDs(before[0].id, after[0].id) < 0:
			return "topic " + before[0].name + " removed"
		case before[0].partitions != after[0].partitions:
			return fmt.Sprintf("topic %s: partition count is now %d", after[0].name, after[0].partitions)
		}
		before, after = before[1:], after[1:]
	}
	return ""
}

// hashTopics returns the FNV-1a hash of the topic ids and their numbers of partitions.
func hashTopics(topics []assignorTopic) uint64 {
	if len(topics) == 0 {
		return 0
	}
	const offset, prime = 14695981039346656037, 1099511628211
	h := uint64(offset)
	mix := func(b byte) { h = (h ^ uint64(b)) * prime }
	for _, t := range topics {
		for _, b := range t.id {
			mix(b)
		}
		for shift := 0; shift < 32; shift += 8 {
			mix(byte(t.partitions >> shift))
		}
	}
	return h
}

// sorted returns the subscriptions in a fixed order, since effects must not depend on the order of a map.
func (s *subscriptions) sorted() []*subscription {
	subs := make([]*subscription, 0, len(s.byKey))
	for _, sub := range s.byKey {
		subs = append(subs, sub)
	}
	slices.SortFunc(subs, func(a, b *subscription) int { return cmp.Compare(a.key, b.key) })
	return subs
}
