package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// sync handles SyncGroup, the second phase of a rebalance.
func (g *Group) sync(t *turn, q *wire.SyncGroup, call Call) {
	switch {
	case g.classic != nil:
		g.classic.syncGroup(t, q, call)
	case g.consumer != nil:
		g.syncConsumerGroup(t, q, call)
	default:
		t.answer(call, &wire.SyncedGroup{Err: wire.Errorf(wire.UnknownMemberID, "group %q has no members", g.id)})
	}
}

func (c *classicGroup) syncGroup(t *turn, q *wire.SyncGroup, call Call) {
	m, err := c.validateSync(q)
	if err != nil {
		t.answer(call, &wire.SyncedGroup{Err: err})
		return
	}
	switch c.state {
	case wire.GroupPreparingRebalance:
		t.answer(call, &wire.SyncedGroup{Err: wire.Errorf(wire.RebalanceInProgress, "members are joining: join again")})
	case wire.GroupCompletingRebalance:
		t.answer(m.syncCall, &wire.SyncedGroup{Err: wire.Errorf(wire.RebalanceInProgress, "a newer request of the member replaced this one")})
		m.syncCall, m.synced = call, true
		if c.isLeader(m) {
			c.acceptAssignments(t, q)
		}
	default:
		m.synced = true
		c.renewSession(t, m)
		t.answer(call, c.syncReply(m))
	}
	c.maybeCompleteSync()
}

func (c *classicGroup) validateSync(q *wire.SyncGroup) (*classicMember, error) {
	m, err := c.findMember(q.Member, q.Instance, q.Generation)
	if err != nil {
		return nil, err
	}
	if q.ProtocolType != "" && q.ProtocolType != c.protocolType || q.Protocol != "" && q.Protocol != c.protocol {
		return nil, wire.Errorf(wire.InconsistentGroupProtocol, "the generation uses protocol %q of type %q", c.protocol, c.protocolType)
	}
	return m, nil
}

// acceptAssignments stores the assignments that the leader has sent. The generation is then complete, and it is
// written to the log before any member receives its assignment.
func (c *classicGroup) acceptAssignments(t *turn, q *wire.SyncGroup) {
	assignments := make(map[wire.MemberID][]byte, len(q.Assignments))
	bytes := 0
	for _, a := range q.Assignments {
		assignments[a.Member] = a.Assignment
		bytes += len(a.Assignment)
	}
	if size := c.recordBytes(nil) + bytes; size > c.group.config.MaxRecordBytes {
		// Kafka: notices that the assignments are too large when it writes the record. Troupe checks the size before that.
		// The result is the same.
		for _, m := range c.members {
			t.answer(m.syncCall, &wire.SyncedGroup{Err: wire.Errorf(wire.UnknownServerError,
				"the assignments would take %d bytes, at most %d are allowed", size, c.group.config.MaxRecordBytes)})
			m.syncCall = 0
			c.renewSession(t, m)
		}
		c.prepareRebalance(t, rebalanceCause{trigger: wire.NoAssignmentCame, member: c.leader, detail: "the assignments of the leader are too large"})
		return
	}
	for _, m := range c.members {
		m.assignment = slices.Clone(assignments[m.id]) // empty if the leader sent none for this member
	}
	c.setState(t, wire.GroupStable)
	c.emitRecord(t)
	c.noteRebalanceEnd(t)
	for _, m := range c.members {
		if m.syncCall != 0 {
			t.answer(m.syncCall, c.syncReply(m))
			m.syncCall = 0
			c.renewSession(t, m)
		}
	}
}

func (c *classicGroup) syncReply(m *classicMember) *wire.SyncedGroup {
	return &wire.SyncedGroup{ProtocolType: c.protocolType, Protocol: c.protocol, Assignment: m.assignment}
}

// maybeCompleteSync clears the sync deadline once all members have requested their assignments.
func (c *classicGroup) maybeCompleteSync() {
	if c.state != wire.GroupStable {
		return
	}
	for _, m := range c.members {
		if !m.synced {
			return
		}
	}
	c.syncDeadline = time.Time{}
}

// onSyncDeadline removes the members that joined and did not send SyncGroup in time.
func (c *classicGroup) onSyncDeadline(t *turn) {
	c.syncDeadline = time.Time{}
	cause := rebalanceCause{}
	if c.state == wire.GroupCompletingRebalance {
		// The cause must name the leader that sent no assignments. The loop below may remove this leader, and then c.leader names
		// another member.
		cause = rebalanceCause{trigger: wire.NoAssignmentCame, member: c.leader, detail: "the leader sent no assignments"}
	}
	for _, m := range slices.Clone(c.members) {
		if m.synced {
			continue
		}
		if cause.trigger == "" {
			cause = rebalanceCause{trigger: wire.MemberTooSlow, member: m.id, detail: "no SyncGroup within the rebalance timeout"}
		}
		c.noteDeparture(m, t.now)
		c.removeMember(t, m, wire.UnknownMemberID)
		t.expired = append(t.expired, m.id)
	}
	if cause.trigger != "" {
		c.prepareRebalance(t, cause)
	}
}
