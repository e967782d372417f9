package group

import "github.com/troupe-mq/troupe/wire"

// deleteOffsets handles OffsetDelete.
func (g *Group) deleteOffsets(t *turn, q *wire.DeleteOffsets, call Call) {
	reply, subscribed := &wire.CommittedOffsets{}, g.subscribed()
	switch {
	case g.gone():
		reply.Err = wire.Errorf(wire.GroupIDNotFound, "group %q does not exist", g.id)
	case g.classic != nil && len(g.classic.members) > 0 && g.classic.protocolType != consumerProtocolType:
		reply.Err = wire.Errorf(wire.NonEmptyGroup, "group %q has members: stop them before you delete offsets", g.id)
	}
	for _, asked := range q.Topics {
		topic := g.offsets.topics[asked.Topic]
		present, there := t.view.Topic(asked.Topic)
		for _, p := range asked.Partitions {
			err := reply.Err
			committed := topic != nil && (has(topic.partitions, p) || has(topic.pending, p))
			switch {
			case err != nil:
			case !committed && (!there || p < 0 || p >= present.Partitions):
				err = wire.Errorf(wire.UnknownTopicOrPartition, "topic %q has no partition %d", asked.Topic, p)
			case subscribed.has(asked.Topic):
				err = wire.Errorf(wire.GroupSubscribedToTopic, "members are subscribed to topic %q", asked.Topic)
			case committed && t.full():
				err = wire.Errorf(wire.CoordinatorNotAvailable, "too many offsets to delete at once: retry to delete the rest")
			case committed:
				g.offsets.deleteOffset(t, g.id, topic, p)
				g.keepUntilCheck(t)
			}
			reply.Errs = append(reply.Errs, err)
		}
	}
	t.answer(call, reply)
}

func has[K comparable, V any](m map[K]V, key K) bool {
	_, ok := m[key]
	return ok
}

// topicSet is a set of topic names.
type topicSet struct {
	all   bool // contains every topic, for example because a subscription cannot be read
	names map[string]bool
}

func (s topicSet) has(topic string) bool { return s.all || s.names[topic] }

// subscribed returns the topics that members are subscribed to.
func (g *Group) subscribed() topicSet {
	switch {
	case g.classic != nil:
		return g.classic.subscribed()
	case g.consumer != nil:
		return g.consumer.subscribed()
	case g.streams != nil:
		return g.streams.subscribed()
	default:
		return topicSet{}
	}
}

// subscribed reads the subscriptions of the members. If a subscription cannot be read, it returns all topics.
//
// Kafka: a new subscription counts from the end of the rebalance. In Troupe it counts at once, since its member is about to fetch
// the offsets.
func (c *classicGroup) subscribed() topicSet {
	topics := topicSet{names: map[string]bool{}}
	for _, m := range c.members {
		metadata, ok := m.metadata(c.protocol)
		if !ok {
			return topicSet{all: true} // no protocol is chosen yet
		}
		s, err := readSubscription(metadata)
		if err != nil {
			return topicSet{all: true}
		}
		for _, topic := range s.topics {
			topics.names[topic] = true
		}
	}
	return topics
}

// subscribed returns the topics that members are subscribed to by name or by pattern. While a pattern is still being
// matched, it returns all topics.
func (c *consumerGroup) subscribed() topicSet {
	topics := topicSet{all: c.subs.unfinished, names: map[string]bool{}}
	for _, sub := range c.subs.byKey {
		for _, name := range sub.names {
			topics.names[name] = true
		}
		if sub.pattern == nil {
			continue
		}
		for _, name := range sub.pattern.matched {
			topics.names[name] = true
		}
	}
	return topics
}
