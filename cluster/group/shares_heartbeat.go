package group

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// shareHeartbeat handles ShareGroupHeartbeat for a group of any type.
func (g *Group) shareHeartbeat(t *turn, q *wire.ShareHeartbeat, call Call) {
	reply, err := g.shareReply(t, q)
	if err != nil {
		reply = &wire.ShareHeartbeatReply{Err: err}
	}
	t.answer(call, reply)
}

func (g *Group) shareReply(t *turn, q *wire.ShareHeartbeat) (*wire.ShareHeartbeatReply, error) {
	if err := g.validateShareHeartbeat(q); err != nil {
		return nil, err
	}
	switch {
	case g.shares == nil && !g.gone():
		return nil, wire.Errorf(wire.GroupIDNotFound, "Group %s is not a share group.", g.id)
	case g.shares == nil && q.MemberEpoch != wire.MemberJoins:
		// Kafka: returns GROUP_ID_NOT_FOUND, which ends the consumer. Troupe returns UNKNOWN_MEMBER_ID, so that the member joins again.
		return nil, wire.Errorf(wire.UnknownMemberID, "group %q does not exist: join again", g.id)
	}
	c := g.shares
	if c == nil {
		c = newShareGroup(g)
	}
	m := c.byID[q.Member]
	switch {
	case m == nil && q.MemberEpoch != wire.MemberJoins:
		return nil, wire.Errorf(wire.UnknownMemberID, "the group has no member %q", q.Member)
	case q.MemberEpoch == wire.MemberLeaves:
		c.removeMembers(t, m)
		return &wire.ShareHeartbeatReply{Member: q.Member, MemberEpoch: q.MemberEpoch}, nil
	case m == nil:
		if err := c.checkSize(q.Member); err != nil {
			return nil, err
		}
		g.shares, m = c, &shareMember{id: q.Member}
		c.add(m)
	case q.MemberEpoch != wire.MemberJoins && q.MemberEpoch != m.epoch && q.MemberEpoch != m.previousEpoch:
		return nil, wire.Errorf(wire.FencedMemberEpoch, "the member is at epoch %d, not %d: join again", m.epoch, q.MemberEpoch)
	}
	return c.heartbeat(t, q, m), nil
}

// validateShareHeartbeat checks the fields of a request. It does not change the state of the group.
func (g *Group) validateShareHeartbeat(q *wire.ShareHeartbeat) error {
	size := len(q.Member) + len(q.Rack) + len(q.ClientID) + len(q.ClientHost)
	for _, name := range q.Topics {
		size += len(name) + 3
	}
	switch {
	case q.MemberEpoch < wire.MemberLeaves:
		return wire.Errorf(wire.InvalidRequest, "MemberEpoch is invalid.")
	case q.Member == "":
		return wire.Errorf(wire.InvalidRequest, "MemberId can't be empty.")
	case q.MemberEpoch == wire.MemberJoins && len(q.Topics) == 0:
		return wire.Errorf(wire.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case len(q.Member) > maxStringBytes || size > g.config.MaxRecordBytes/2:
		return wire.Errorf(wire.InvalidRequest, "the member id exceeds %d bytes, or all metadata of the member exceeds %d bytes",
			maxStringBytes, g.config.MaxRecordBytes/2)
	}
	return nil
}

// checkSize returns an error if the group cannot accept another member.
func (c *shareGroup) checkSize(id wire.MemberID) error {
	if len(c.members) >= c.group.config.ShareMaxSize {
		return wire.Errorf(wire.GroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", c.group.config.ShareMaxSize)
	}
	if c.exceedsKeyBytes(memberKeyBytes(id, ""), len(c.members)+1) {
		return wire.Errorf(wire.GroupMaxSizeReached, "the member ids would take more than %d bytes", maxKeyBytes)
	}
	return nil
}

// heartbeat handles the heartbeat of a member that joins or that is already in the group.
func (c *shareGroup) heartbeat(t *turn, q *wire.ShareHeartbeat, m *shareMember) *wire.ShareHeartbeatReply {
	changed := c.updateMetadata(t, m, q)
	if changed || hashTopics(c.currentTopics(t.view)) != c.loggedTopicsHash {
		c.bumpEpoch(t)
	}
	if c.epoch > c.assignmentEpoch {
		c.computeTargets(t)
	}
	if !c.isReconciled(m) {
		m.currentShares = currentShares{m.inEpoch(c.assignmentEpoch), m.target}
		t.emit(newShareCurrentRecord(c.group.id, m.id, m.currentShares))
		c.noteProgress(t, m, false)
	}
	c.renewSession(t, m)
	reply := &wire.ShareHeartbeatReply{Member: m.id, MemberEpoch: m.epoch, HeartbeatInterval: c.nextHeartbeat()}
	// As long as the member names an older epoch, the reply with its assignment may have been lost. So each reply repeats the assignment.
	if q.MemberEpoch != m.epoch || q.Subscribed {
		reply.Assigned, reply.Assignment = true, m.assigned
	}
	return reply
}

// updateMetadata stores what a heartbeat says about the member. It reports whether the subscription has changed.
func (c *shareGroup) updateMetadata(t *turn, m *shareMember, q *wire.ShareHeartbeat) (resubscribed bool) {
	next := m.metadata
	next.rack = cmp.Or(q.Rack, next.rack)
	next.clientID, next.clientHost = q.ClientID, q.ClientHost
	if q.Subscribed {
		next.topics = sortedNames(q.Topics)
	}
	resubscribed = !m.logged || !slices.Equal(next.topics, m.metadata.topics)
	if !resubscribed && next.rack == m.metadata.rack && next.clientID == m.metadata.clientID && next.clientHost == m.metadata.clientHost {
		return false
	}
	if resubscribed {
		c.countSubscribers(m.metadata.topics, -1)
		c.countSubscribers(next.topics, 1)
	}
	m.metadata, m.logged = next, true
	t.emit(newShareMemberRecord(c.group.id, m.id, &m.metadata))
	return resubscribed
}

// countSubscribers updates the number of subscribers of each topic. The parameter "change" is 1 for new
// subscriptions, and -1 for ended ones.
func (c *shareGroup) countSubscribers(topics []string, change int) {
	for _, name := range topics {
		if c.subscribers[name] += change; c.subscribers[name] == 0 {
			delete(c.subscribers, name)
		}
	}
	c.stale, c.work.unsynced = true, true
}

// removeMembers removes members and begins a new epoch. The next heartbeat of another member computes the new targets.
func (c *shareGroup) removeMembers(t *turn, departing ...*shareMember) {
	for _, m := range departing {
		t.emitTombstones(c.group.id, string(m.id), shareCurrentRecord, shareTargetRecord, shareMemberRecord)
		c.remove(m)
		c.countSubscribers(m.metadata.topics, -1)
	}
	c.bumpEpoch(t)
	if c.empty() {
		c.setAssignmentEpoch(t)
	}
}

// nextHeartbeat returns the interval until the member's next heartbeat. The interval is shorter than configured while the share state
// of some partitions does not exist yet. So members get these partitions soon after their state is created.
//
// Kafka: always returns the configured interval.
func (c *shareGroup) nextHeartbeat() time.Duration {
	usual := c.group.config.ShareHeartbeatInterval
	if c.work.unsynced || len(c.work.creating) > 0 || !c.work.retryAt.IsZero() {
		return usual / waitingDivisor
	}
	return usual
}
