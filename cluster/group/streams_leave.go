package group

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// leave handles the last heartbeat of a member. A static member can say that it only pauses, for example to restart.
// It then keeps its tasks until its session expires.
func (c *streamsGroup) leave(t *turn, q *wire.StreamsHeartbeat, m *streamsMember) *wire.StreamsHeartbeatReply {
	if q.MemberEpoch == wire.StaticMemberPauses {
		m.revokeDeadline = time.Time{}
		c.setCurrent(t, m, currentTasks{m.paused(), m.assigned, roles{}, m.since})
	} else {
		c.removeMembers(t, rebalanceCause{trigger: wire.MemberLeft, member: m.id}, m)
	}
	return &wire.StreamsHeartbeatReply{Member: q.Member, MemberEpoch: q.MemberEpoch, EndpointEpoch: c.endpointEpoch}
}

// removeMembers removes members and begins a new epoch. The next heartbeat of another member computes the new targets.
func (c *streamsGroup) removeMembers(t *turn, cause rebalanceCause, departing ...*streamsMember) {
	for _, m := range departing {
		c.group.history.waitedSinceStart(m.id, t.now)
		if m.metadata.endpoint != nil {
			c.endpointEpoch++
		}
		c.removeMember(t, m, m.ownedUntil(t, cause))
	}
	c.bumpEpoch(t, cause)
	if c.empty() {
		c.setAssignmentEpoch(t)
		c.shutdownBy = ""
		c.group.scheduleExpiry(t)
		c.noteRebalanceEnd(t)
	}
}

// removeMember removes a member and releases its tasks. In the group's history, the member owned these tasks until the
// given time.
func (c *streamsGroup) removeMember(t *turn, m *streamsMember, until time.Time) {
	t.emitTombstones(c.group.id, string(m.id), streamsCurrentRecord, streamsTargetRecord, streamsMemberRecord)
	c.remove(m)
	c.release(m)
	before := m.assigned.active.plus(m.revoking.active)
	m.currentTasks = currentTasks{}
	c.noteMoves(t, m, before, until)
}

// tick removes members that missed a deadline.
func (c *streamsGroup) tick(t *turn) {
	if departing, cause := c.overdueMembers(t); len(departing) > 0 {
		c.removeMembers(t, cause, departing...)
	}
}

// nextHeartbeat returns the interval until the member's next heartbeat. It is shorter than configured while the member
// waits for tasks, for internal topics or for the end of the initial delay. It is also shorter if the deadline of another
// member is close: see soonAfterDeadline.
//
// Kafka: always returns the configured interval.
func (c *streamsGroup) nextHeartbeat(t *turn, m *streamsMember) time.Duration {
	usual := c.group.config.StreamsHeartbeatInterval
	next := usual
	if m.state == memberUnreleasedPartitions || len(c.plan.missing) > 0 {
		next = usual / waitingDivisor
	}
	if !c.delayedUntil.IsZero() {
		next = min(next, max(c.delayedUntil.Sub(t.now), time.Millisecond))
	}
	return c.soonAfterDeadline(t.now, m, next, usual)
}
