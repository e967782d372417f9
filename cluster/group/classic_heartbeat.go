package group

import "github.com/troupe-mq/troupe/wire"

// heartbeat handles Heartbeat, which renews the member's session. The reply tells the member whether it must join
// again.
func (g *Group) heartbeat(t *turn, q *wire.GroupHeartbeat, call Call) {
	switch {
	case g.classic != nil:
		t.answer(call, &wire.GroupHeartbeatReply{Err: g.classic.heartbeat(t, q)})
	case g.consumer != nil:
		g.heartbeatConsumerGroup(t, q, call)
	default:
		t.answer(call, &wire.GroupHeartbeatReply{Err: wire.Errorf(wire.UnknownMemberID, "group %q has no members", g.id)})
	}
}

func (c *classicGroup) heartbeat(t *turn, q *wire.GroupHeartbeat) error {
	m, err := c.findMember(q.Member, q.Instance, q.Generation)
	if err != nil {
		return err
	}
	c.renewSession(t, m)
	if c.state == wire.GroupPreparingRebalance {
		return wire.Errorf(wire.RebalanceInProgress, "members are joining: join again")
	}
	return nil
}
