package group

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// consumerHeartbeat handles ConsumerGroupHeartbeat for a group of any type.
func (g *Group) consumerHeartbeat(t *turn, q *wire.ConsumerHeartbeat, call Call) {
	reply, err := g.heartbeatReply(t, q)
	if err != nil {
		reply = &wire.ConsumerHeartbeatReply{Err: err}
	}
	t.answer(call, reply)
}

func (g *Group) heartbeatReply(t *turn, q *wire.ConsumerHeartbeat) (*wire.ConsumerHeartbeatReply, error) {
	if err := g.validateHeartbeat(q); err != nil {
		return nil, err
	}
	migrates := g.classic != nil && !g.empty()
	if q.MemberEpoch == wire.MemberJoins {
		if err := g.ensureConsumerGroup(t); err != nil {
			return nil, err
		}
	}
	switch {
	case g.consumer == nil:
		// A client process may be suspended for so long that the coordinator removes its group. After UNKNOWN_MEMBER_ID,
		// the client joins again.
		//
		// Kafka: returns GROUP_ID_NOT_FOUND, which some clients treat as fatal.
		return nil, wire.Errorf(wire.UnknownMemberID, "group %q has no members with the consumer protocol: join again", g.id)
	case q.MemberEpoch < 0:
		return g.consumer.leave(t, q)
	default:
		return g.consumer.heartbeat(t, q, migrates)
	}
}

// validateHeartbeat checks the fields of a request. It does not change the state of the group.
func (g *Group) validateHeartbeat(q *wire.ConsumerHeartbeat) error {
	switch epoch := q.MemberEpoch; {
	case epoch < wire.StaticMemberPauses:
		return wire.Errorf(wire.InvalidRequest, "member epoch %d is invalid", epoch)
	case epoch != wire.MemberJoins && q.Member == "":
		return wire.Errorf(wire.InvalidRequest, "the member id is missing")
	case len(q.Member) > maxStringBytes:
		return wire.Errorf(wire.InvalidRequest, "the member id is longer than %d bytes", maxStringBytes)
	case epoch == wire.StaticMemberPauses && q.Instance == "" && !g.isStaticMember(q.Member):
		return wire.Errorf(wire.InvalidRequest, "member epoch -2 requires a static member")
	case epoch == wire.MemberJoins && q.RebalanceTimeout <= 0:
		return wire.Errorf(wire.InvalidRequest, "a join requires a rebalance timeout")
	case epoch == wire.MemberJoins && (!q.OwnedTold || len(q.Owned) > 0):
		return wire.Errorf(wire.InvalidRequest, "a join requires an empty list of owned partitions")
	case epoch == wire.MemberJoins && !q.Subscribed && q.Pattern == nil:
		return wire.Errorf(wire.InvalidRequest, "a join requires a subscription")
	}
	if q.Assignor != "" && !slices.Contains(g.config.ConsumerAssignors, q.Assignor) {
		return wire.Errorf(wire.UnsupportedAssignor, "supported assignors are %v, not %q", g.config.ConsumerAssignors, q.Assignor)
	}
	size := len(q.Member) + len(q.Instance) + len(q.Rack) + len(q.ClientID) + len(q.ClientHost) + len(q.Assignor)
	for _, name := range q.Topics {
		size += len(name) + 2
	}
	if size > g.config.MaxRecordBytes/2 {
		return wire.Errorf(wire.InvalidRequest, "the metadata of the member exceeds %d bytes", g.config.MaxRecordBytes/2)
	}
	return g.checkPattern(q)
}

// checkPattern validates the pattern that a member has after its heartbeat, unless the group has compiled this pattern already.
// A pattern from the log may be invalid. Its members must get an error, or they would wait for partitions forever.
func (g *Group) checkPattern(q *wire.ConsumerHeartbeat) error {
	c, text := g.consumer, ""
	switch {
	case q.Pattern != nil:
		text = *q.Pattern
	case q.MemberEpoch > 0 && c != nil && c.byID[q.Member] != nil:
		text = c.byID[q.Member].metadata.pattern
	}
	if text == "" || c != nil && c.subs.patterns[text] != nil && c.subs.patterns[text].matcher != nil {
		return nil
	}
	return validatePattern(text, g.config.SmallPatternsOnly)
}

// isStaticMember reports whether a member has a group instance id.
//
// Kafka: requires the instance id in the request of a static member that leaves temporarily. franz-go does not send it.
// With Kafka's rule, a static member of franz-go could rejoin only after its previous session has expired. So Troupe accepts
// the request without an instance id if the group knows the member as a static one.
func (g *Group) isStaticMember(id wire.MemberID) bool {
	return g.consumer != nil && g.consumer.byID[id] != nil && g.consumer.byID[id].metadata.instance != ""
}

// ensureConsumerGroup converts the group to a consumer group if necessary. An empty group is converted at once. A
// classic group with members is upgraded if the migration policy allows it.
func (g *Group) ensureConsumerGroup(t *turn) error {
	switch {
	case g.consumer != nil:
		return nil
	case g.classic != nil && !g.empty():
		return g.upgrade(t)
	case !g.empty() || g.shares != nil:
		return wire.Errorf(wire.GroupIDNotFound, "group %q has the type %s", g.id, g.groupType())
	}
	epoch := g.leaveProtocol(t)
	g.consumer = newConsumerGroup(g)
	g.consumer.epoch, g.consumer.assignmentEpoch = epoch, epoch
	g.consumer.subs.resolve(t.view)
	return nil
}

// heartbeat handles the heartbeat of a member that joins or that is already in the group. If this request has converted a
// classic group with members into a consumer group, the parameter "migrates" is true.
func (c *consumerGroup) heartbeat(t *turn, q *wire.ConsumerHeartbeat, migrates bool) (*wire.ConsumerHeartbeatReply, error) {
	owned := normalized(q.Owned)
	var m *consumerMember
	var err error
	var cause rebalanceCause
	if q.MemberEpoch == wire.MemberJoins {
		if err = c.checkKeyBytes(q.Member, q.Instance, q.Pattern); err == nil {
			m, cause, err = c.joinMember(t, q)
		}
	} else {
		m, err = c.findMember(q.Member, q.Instance)
		if err == nil {
			err = cmp.Or(m.checkEpoch(q, owned), c.checkKeyBytes(m.id, "", q.Pattern))
		}
	}
	if err != nil {
		return nil, err
	}

	if migrates {
		cause = rebalanceCause{trigger: wire.ProtocolChanged, member: m.id, detail: "the first member with the consumer protocol joined"}
	}
	before := m.assigned
	c.updateFromHeartbeat(t, m, q, &cause)
	c.advance(t, m, cause, owned, q.OwnedTold)
	m.joinDeadline, m.syncDeadline = time.Time{}, time.Time{}
	c.renewSession(t, m)

	reply := &wire.ConsumerHeartbeatReply{Member: m.id, MemberEpoch: m.epoch, HeartbeatInterval: c.nextHeartbeat(t, m)}
	// After a lost reply, a client may not know its assignment. It then sends a full heartbeat, which has all fields, and
	// the reply to it contains the assignment. Each reply with a new epoch contains the assignment, too. The coordinator then
	// repeats the assignment in every reply, until the member confirms it by listing exactly these partitions as owned.
	//
	// Kafka: sends an assignment in only one reply. A member that missed this reply may still use an older assignment. At a
	// new epoch, it could then commit offsets of partitions that it no longer owns.
	full := q.RebalanceTimeout > 0 && (q.Subscribed || q.Pattern != nil) && q.OwnedTold
	if q.OwnedTold {
		m.unconfirmed = !owned.equal(m.assigned)
	}
	if q.OwnedTold && !m.unconfirmed {
		m.resendUntil = time.Time{}
	}
	changed := q.MemberEpoch != m.epoch || full || !before.equal(m.assigned) || m.unconfirmed
	if changed || t.now.Before(m.resendUntil) {
		reply.Assigned, reply.Assignment = true, m.assigned
		m.unconfirmed = changed && (!q.OwnedTold || m.unconfirmed)
	}
	return reply, nil
}

// checkEpoch rejects a heartbeat with the wrong member epoch. The previous epoch is accepted if the member lists only
// partitions of its assignment as owned: the reply with the new epoch may have been lost.
func (m *consumerMember) checkEpoch(q *wire.ConsumerHeartbeat, owned assignment) error {
	switch {
	case q.MemberEpoch == m.epoch:
		return nil
	case q.MemberEpoch == m.previousEpoch && q.MemberEpoch < m.epoch && q.OwnedTold && m.assigned.containsAll(owned):
		return nil
	default:
		return wire.Errorf(wire.FencedMemberEpoch,
			"the member is at epoch %d, not %d: release all partitions and join again", m.epoch, q.MemberEpoch)
	}
}

// joinMember adds a member that joins, or returns the existing one if the member joins again.
func (c *consumerGroup) joinMember(t *turn, q *wire.ConsumerHeartbeat) (*consumerMember, rebalanceCause, error) {
	m, holder := c.byID[q.Member], c.instances[q.Instance]
	switch {
	case m != nil && m.metadata.instance != q.Instance:
		return nil, rebalanceCause{}, wire.Errorf(wire.InvalidRequest, "member %q has instance id %q, not %q", q.Member, m.metadata.instance, q.Instance)
	case m != nil && m.epoch == wire.StaticMemberPauses:
		s := m.currentAssignment
		s.epoch, s.previousEpoch = 0, 0
		c.setCurrentAssignment(t, m, s)
		return m, rebalanceCause{}, nil
	case m != nil:
		// The member was fenced or missed the reply to its join. Its client uses no partitions now, and receives the
		// member's present assignment.
		return m, rebalanceCause{}, nil
	case q.Instance != "" && holder != nil && holder.metadata.classic == nil && holder.epoch != wire.StaticMemberPauses:
		return nil, rebalanceCause{}, wire.Errorf(wire.UnreleasedInstanceID, "instance id %q belongs to member %q, which has not left", q.Instance, holder.id)
	case holder == nil && len(c.members) >= c.group.config.ConsumerMaxSize:
		return nil, rebalanceCause{}, wire.Errorf(wire.GroupMaxSizeReached, "the group is full with %d members", len(c.members))
	}
	id := q.Member
	if id == "" {
		id = c.group.config.memberIDFor(cmp.Or(q.Instance, q.ClientID))
	}
	if holder != nil {
		return c.replaceStatic(t, holder, id), rebalanceCause{}, nil
	}
	m = &consumerMember{id: id, metadata: memberMetadata{instance: q.Instance}}
	c.add(m)
	return m, rebalanceCause{trigger: wire.MemberJoined, member: id}, nil
}

// replaceStatic gives the place of a static member to a new one with the same instance id. The new member inherits
// the target and the assignment.
func (c *consumerGroup) replaceStatic(t *turn, old *consumerMember, id wire.MemberID) *consumerMember {
	m := &consumerMember{id: id, metadata: old.metadata, logged: true, target: old.target, currentAssignment: old.currentAssignment, sub: old.sub}
	m.epoch, m.previousEpoch = 0, 0
	m.sub.members++
	for _, at := range old.assigned.plus(old.revoking) {
		for _, p := range at.Partitions {
			c.owners[wire.TopicPartition{Topic: at.Topic, Partition: p}] = m
		}
	}
	c.group.history.renamed(old.id, id)
	c.removeMember(t, old, t.now)
	c.add(m)
	c.updateCounts(m, 1)
	t.emit(newMemberRecord(c.group.id, m.id, m.metadata),
		newTargetRecord(targetAssignmentRecord, c.group.id, m.id, m.target),
		newCurrentAssignmentRecord(c.group.id, m.id, m.currentAssignment))
	return m
}

// updateFromHeartbeat updates the member's metadata from a heartbeat.
func (c *consumerGroup) updateFromHeartbeat(t *turn, m *consumerMember, q *wire.ConsumerHeartbeat, cause *rebalanceCause) {
	metadata := m.metadata
	metadata.rack = cmp.Or(q.Rack, metadata.rack)
	metadata.clientID, metadata.clientHost = q.ClientID, q.ClientHost
	metadata.assignor = cmp.Or(q.Assignor, metadata.assignor)
	if q.RebalanceTimeout > 0 {
		metadata.rebalanceTimeout = milliseconds(q.RebalanceTimeout)
	}
	if q.MemberEpoch == wire.MemberJoins { // a join contains the whole subscription
		metadata.topics, metadata.pattern = nil, ""
	}
	if q.Subscribed {
		metadata.topics = sortedNames(q.Topics)
	}
	if q.Pattern != nil {
		metadata.pattern = *q.Pattern
	}
	metadata.classic = nil
	c.updateMetadata(t, m, metadata, cause)
	c.subs.renewed(m, q.Caller)
}

// milliseconds returns a timeout in milliseconds, at least 1.
func milliseconds(d time.Duration) int32 {
	return int32(min(max(d.Milliseconds(), 1), math.MaxInt32))
}

// updateMetadata stores changed metadata of a member. A changed subscription is a cause for a rebalance.
func (c *consumerGroup) updateMetadata(t *turn, m *consumerMember, metadata memberMetadata, cause *rebalanceCause) {
	if m.logged && m.metadata.equal(&metadata) {
		return
	}
	sub := m.sub
	if sub == nil || !slices.Equal(metadata.topics, sub.names) || metadata.pattern != sub.patternText() {
		c.subs.view = t.view // the group has not seen the changes of topics that it did not use: see Group.Topics
		sub = c.subs.add(metadata.topics, metadata.pattern)
		if m.sub != nil {
			c.subs.release(m.sub, m.id)
			*cause = rebalanceCause{trigger: wire.SubscriptionChanged, member: m.id}
		}
	}
	if m.logged {
		c.updateCounts(m, -1)
	}
	m.metadata, m.sub, m.logged = metadata, sub, true
	m.metadata.topics = sub.names // share one slice among all members with this subscription
	c.updateCounts(m, 1)
	t.emit(newMemberRecord(c.group.id, m.id, m.metadata))
}

// advance continues the rebalance when a member has sent a request. A cause for a rebalance begins a new epoch of the
// group. If this epoch has no targets yet, advance computes them. Then advance brings the member one step closer to its
// target. If the request did not list the owned partitions, the parameter "reported" is false.
func (c *consumerGroup) advance(t *turn, m *consumerMember, cause rebalanceCause, owned assignment, reported bool) {
	if c.subs.updateTopics() && cause.trigger == "" {
		cause = rebalanceCause{trigger: wire.TopicsChanged, detail: c.subs.topicsChange}
	}
	if c.usedAssignor != c.preferredAssignor() && cause.trigger == "" {
		// Kafka: starts no rebalance when the preferred assignor changes, and uses the new assignor only from the next rebalance
		// on. Troupe starts a rebalance at once.
		cause = rebalanceCause{trigger: wire.AssignorChanged, member: m.id, detail: c.preferredAssignor()}
	}
	c.recordPatterns(t)
	if cause.trigger != "" {
		c.bumpEpoch(t, cause)
	}
	if c.epoch > c.assignmentEpoch {
		c.computeTargets(t)
	}
	c.reconcile(t, m, owned, reported)
}
