package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// renewSession restarts the session of a member.
func (c *classicGroup) renewSession(t *turn, m *classicMember) {
	m.sessionEnd = t.now.Add(m.sessionTimeout)
}

// awaitsReply reports whether the member's session cannot expire, because the member waits for a reply and sends no
// heartbeats meanwhile. A new member can expire even then, because the client may have disconnected without notice.
func (m *classicMember) awaitsReply() bool { return m.joinCall != 0 && !m.isNew || m.syncCall != 0 }

// deadline returns the time of the next call of tick.
func (c *classicGroup) deadline() time.Time {
	due := earlier(c.joinDeadline, c.syncDeadline)
	for _, e := range c.pending {
		due = earlier(due, e.deadline)
	}
	for _, m := range c.members {
		if !m.awaitsReply() {
			due = earlier(due, m.sessionEnd)
		}
	}
	return due
}

// tick removes members whose session has expired, and ends phases of a rebalance whose deadline has passed.
func (c *classicGroup) tick(t *turn) {
	c.expirePending(t)
	c.expireSessions(t)
	if reached(c.joinDeadline, t.now) {
		c.onJoinDeadline(t)
	}
	if reached(c.syncDeadline, t.now) {
		c.onSyncDeadline(t)
	}
}

func (c *classicGroup) expirePending(t *turn) {
	before := len(c.pending)
	c.pending = slices.DeleteFunc(c.pending, func(e pendingMember) bool { return reached(e.deadline, t.now) })
	if len(c.pending) < before {
		c.maybeCompleteJoin(t)
	}
}

// expireSessions removes the members whose session has expired, with one rebalance for all of them.
func (c *classicGroup) expireSessions(t *turn) {
	var first *classicMember
	for _, m := range slices.Clone(c.members) {
		if m.awaitsReply() || !reached(m.sessionEnd, t.now) {
			continue
		}
		if first == nil {
			first = m
		}
		c.noteDeparture(m, m.sessionEnd.Add(-m.sessionTimeout)) // time of the member's last request
		c.removeMember(t, m, wire.UnknownMemberID)
		t.expired = append(t.expired, m.id)
	}
	if first != nil {
		c.rebalanceAfterRemoval(t, rebalanceCause{trigger: wire.MemberExpired, member: first.id, detail: "session expired"})
	}
}
