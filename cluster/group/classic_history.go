package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// The functions of this file add to the history of a classic group, which lists its rebalances (history.go). The
// JoinGroup of a consumer lists the partitions that the consumer still owns (embedded.go). The consumer has revoked all
// its other partitions. Members that are not consumers, such as workers of Kafka Connect, list no partitions. The history of
// their groups has rebalances without partitions.

// noteRebalanceStart adds to the history that a rebalance has begun, and which member owns which partition.
func (c *classicGroup) noteRebalanceStart(t *turn, cause rebalanceCause) {
	h := &c.group.history
	h.begin(t, c.group.id, wire.Rebalance{
		Type:       wire.ClassicGroup,
		Generation: int32(c.generation),
		Trigger:    cause.trigger,
		Cause:      cause.member,
		Detail:     cause.detail,
		Members:    len(c.members),
	})
	for _, m := range c.members {
		c.forEachAssigned(m, func(topic string, partition int32) { h.owned(topic, partition, m.id) })
	}
}

// forEachAssigned calls do for each partition that is assigned to a consumer.
func (c *classicGroup) forEachAssigned(m *classicMember, do func(topic string, partition int32)) {
	if c.protocolType != consumerProtocolType {
		return
	}
	a, err := readAssignment(m.assignment)
	if err != nil {
		return
	}
	for _, tp := range a.partitions {
		for _, p := range tp.partitions {
			do(tp.topic, p)
		}
	}
}

// noteJoin adds to the history that a member has joined. Before this, the member has revoked its partitions, except those
// that it lists as owned.
func (c *classicGroup) noteJoin(t *turn, m *classicMember) {
	h := &c.group.history
	h.waited(m.id, t.now.Sub(c.phaseStart))
	var owned []topicPartitions
	if c.protocolType == consumerProtocolType && len(m.protocols) > 0 {
		if s, err := readSubscription(m.protocols[0].Metadata); err == nil {
			owned = s.owned
		}
	}
	h.revokedAll(m.id, func(topic string, partition int32) bool {
		return slices.ContainsFunc(owned, func(tp topicPartitions) bool {
			return tp.topic == topic && slices.Contains(tp.partitions, partition)
		})
	}, t.now)
}

// noteJoinTimeout adds to the history that a member did not join in time.
func (c *classicGroup) noteJoinTimeout(t *turn, m *classicMember) {
	c.group.history.waited(m.id, t.now.Sub(c.phaseStart))
	c.noteDeparture(m, t.now)
}

// noteDeparture adds to the history that a departing member owned its partitions until the given time.
func (c *classicGroup) noteDeparture(m *classicMember, at time.Time) {
	c.forEachAssigned(m, func(topic string, partition int32) { c.group.history.departed(topic, partition, m.id, at) })
}

// noteRebalanceEnd adds to the history that the rebalance is complete, and which members own the partitions now.
func (c *classicGroup) noteRebalanceEnd(t *turn) {
	h := &c.group.history
	if len(c.members) > 0 {
		h.waited(c.leader, t.now.Sub(c.phaseStart))
	}
	for _, m := range c.members {
		c.forEachAssigned(m, func(topic string, partition int32) { h.assigned(topic, partition, m.id, t.now) })
	}
	h.revokedRest(t.now)
	h.finish(t, c.group.id, int32(c.generation), len(c.members), true)
}
