package group

import (
	"math"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// An offset expires after the retention time (KIP-211). This time starts at the commit, or when the last member leaves the
// group, if that is later. Old clients can send a retention time with the commit. While the group has members, only offsets
// of topics without a subscriber expire. An offset does not expire while a transaction has a pending offset for the same
// partition.
//
// A check for expired offsets deletes a group that has no members, and neither committed nor pending offsets.
//
// Kafka: in an empty group, an offset that an operator commits expires together with the others. Here each offset is
// kept at least for the retention time after its commit.

// expiryOf returns the time at which a committed offset expires, in milliseconds. The caller keeps the offset longer if a
// member subscribes to its topic.
func (g *Group) expiryOf(c committedOffset) int64 {
	if e := c.expiresAt(); e >= 0 {
		return e
	}
	since := c.committedAt
	switch {
	case !g.empty():
	case g.classic != nil && g.classic.protocolType != "" && !g.classic.stateSince.IsZero():
		since = max(since, g.classic.stateSince.UnixMilli())
	case (g.consumer != nil || g.streams != nil) && !g.offsets.emptySince.IsZero():
		since = max(since, g.offsets.emptySince.UnixMilli())
	}
	retention := g.config.OffsetsRetention.Milliseconds()
	if since > math.MaxInt64-retention {
		return math.MaxInt64
	}
	return since + retention
}

// scheduleExpiry sets the time of the next check for expired offsets. It is called after loading, and when the last
// member has left. It is also called if the group has no offsets left after a change to the pending offsets of a
// transaction.
func (g *Group) scheduleExpiry(t *turn) {
	g.offsets.nextExpiry, g.offsets.emptySince = time.Time{}, time.Time{}
	if g.empty() {
		g.offsets.emptySince = t.now
	}
	switch {
	case !g.offsets.isEmpty():
		g.offsets.nextExpiry = time.UnixMilli(g.earliestExpiry())
	case g.empty() && (g.classic != nil && g.classic.logged || g.consumer != nil || g.streams != nil || !g.history.isEmpty()):
		g.offsets.nextExpiry = t.now.Add(g.config.OffsetsCheckInterval) // a group without offsets is deleted at the next check
	}
}

// keepUntilCheck is called after the deletion of offsets. If they were all that the group had, the group stays as an empty
// classic group until the next check, as in Kafka. A clean-up that deletes a topic and then its groups relies on that.
func (g *Group) keepUntilCheck(t *turn) {
	if g.gone() {
		g.classic = newClassicGroup(g)
		g.classic.setState(t, wire.GroupEmpty)
		g.classic.emitRecord(t)
		g.scheduleExpiry(t)
	}
}

func (g *Group) earliestExpiry() int64 {
	earliest := int64(math.MaxInt64)
	for _, topic := range g.offsets.topics {
		for _, c := range topic.partitions {
			earliest = min(earliest, g.expiryOf(c))
		}
		for _, list := range topic.pending {
			for _, p := range list {
				earliest = min(earliest, g.expiryOf(p.committedOffset))
			}
		}
	}
	return earliest
}

// expireOffsets deletes expired offsets. A group without members is deleted together with its last offset.
func (g *Group) expireOffsets(t *turn) {
	if !reached(g.offsets.nextExpiry, t.now) {
		return
	}
	now, used := t.now.UnixMilli(), g.retainedTopics()
	for _, topic := range g.offsets.sorted() {
		deleted := topic.checkDeleted(t.view)
		// Members may subscribe to a new topic with the name of a deleted one. The offsets of the deleted one still expire.
		if !deleted && used.has(topic.name) && !topic.isMissing(t.view) {
			continue
		}
		for _, p := range topic.sorted() {
			if !deleted && (g.config.OffsetsHeld || has(topic.pending, p) || g.expiryOf(topic.partitions[p]) > now) {
				continue
			}
			if t.full() {
				return // nextExpiry does not change, so the next tick deletes the rest
			}
			g.offsets.deleteOffset(t, g.id, topic, p)
		}
	}
	if g.offsets.isEmpty() {
		if g.empty() {
			g.deleteMembersAndHistory(t)
		}
		g.offsets.nextExpiry = time.Time{}
		return
	}
	g.offsets.nextExpiry = time.UnixMilli(max(g.earliestExpiry(), t.now.Add(g.config.OffsetsCheckInterval).UnixMilli()))
}

// retainedTopics returns the topics whose offsets must not expire. It returns all topics while a classic group
// rebalances, or if its members are not consumers.
func (g *Group) retainedTopics() topicSet {
	if c := g.classic; c != nil && len(c.members) > 0 && (c.state != wire.GroupStable || c.protocolType != consumerProtocolType) {
		return topicSet{all: true}
	}
	return g.subscribed()
}

// isMissing reports whether the topic is not in the metadata image: it was deleted, or is newer than the image.
func (topic *topicOffsets) isMissing(view wire.View) bool {
	if topic.id.IsZero() {
		return false
	}
	_, there := view.TopicByID(topic.id)
	return !there
}

// deleteAll deletes the offsets of a group, up to the limit for one event (maxTurnRecords). It returns false if some
// are left.
func (o *offsets) deleteAll(t *turn, group wire.GroupID) bool {
	for _, topic := range o.sorted() {
		if !o.deleteTopic(t, group, topic) {
			return false
		}
	}
	o.nextExpiry = time.Time{}
	return true
}
