package group

import "github.com/troupe-mq/troupe/wire"

// maxLeaving limits the number of members that one LeaveGroup can remove.
const maxLeaving = 10_000

// leave handles LeaveGroup, from members themselves or from an operator's tool.
func (g *Group) leave(t *turn, q *wire.LeaveGroup, call Call) {
	switch {
	case len(q.Members) > maxLeaving:
		err := wire.Errorf(wire.InvalidRequest, "the request lists %d members, at most %d are allowed",
			len(q.Members), maxLeaving)
		t.answer(call, &wire.LeftGroup{Err: err})
	case g.classic != nil:
		t.answer(call, g.classic.leaveGroup(t, q))
	case g.consumer != nil:
		g.leaveConsumerGroup(t, q, call)
	default:
		t.answer(call, newClassicGroup(g).leaveGroup(t, q)) // returns UNKNOWN_MEMBER_ID for each member
	}
}

func (c *classicGroup) leaveGroup(t *turn, q *wire.LeaveGroup) *wire.LeftGroup {
	reply := &wire.LeftGroup{Members: make([]wire.LeftMember, len(q.Members))}
	var cause rebalanceCause
	for i, leaving := range q.Members {
		reply.Members[i] = wire.LeftMember{Member: leaving.Member, Instance: leaving.Instance}
		if c.removePending(leaving.Member) {
			continue
		}
		m, err := c.findLeavingMember(leaving)
		if err != nil {
			reply.Members[i].Err = err
			continue
		}
		if cause.trigger == "" {
			cause = rebalanceCause{trigger: wire.MemberLeft, member: m.id, detail: leaving.Reason}
		}
		c.noteDeparture(m, t.now)
		c.removeMember(t, m, wire.UnknownMemberID)
	}
	if cause.trigger != "" {
		c.rebalanceAfterRemoval(t, cause)
	} else {
		c.maybeCompleteJoin(t) // the rebalance may have waited only for a pending member that has now left
	}
	return reply
}

func (c *classicGroup) findLeavingMember(leaving wire.LeavingMember) (*classicMember, error) {
	if leaving.Member == "" {
		if m := c.staticMember(leaving.Instance); m != nil {
			return m, nil
		}
		return nil, wire.Errorf(wire.UnknownMemberID, "group %q has no member with instance id %q", c.group.id, leaving.Instance)
	}
	return c.validateMember(leaving.Member, leaving.Instance)
}
