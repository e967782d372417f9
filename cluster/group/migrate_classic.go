package group

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// This file handles requests of the classic protocol in a consumer group.

// becomeClassic changes an empty group of another protocol into a classic group.
func (g *Group) becomeClassic(t *turn) {
	epoch := g.leaveProtocol(t)
	g.classic = newClassicGroup(g)
	g.classic.generation = wire.GenerationID(epoch)
	// Without a protocol type, expiryOf would count the retention time of the offsets from their commits, not from now.
	g.classic.protocolType = consumerProtocolType
	g.classic.setState(t, wire.GroupEmpty)
	g.classic.emitRecord(t)
}

// joinConsumerGroup handles JoinGroup in a consumer group with members.
func (g *Group) joinConsumerGroup(t *turn, q *wire.JoinGroup, call Call) {
	reply, err := g.consumer.joinClassic(t, q)
	if err != nil {
		reply = &wire.JoinedGroup{Member: cmp.Or(reply.Member, q.Member), Err: err}
	}
	t.answer(call, reply)
}

// joinClassic adds or updates a classic member and brings it one step closer to its target assignment.
func (c *consumerGroup) joinClassic(t *turn, q *wire.JoinGroup) (*wire.JoinedGroup, error) {
	subscription, err := c.checkJoin(q)
	if err != nil {
		return &wire.JoinedGroup{}, err
	}
	id := q.Member
	if id == "" {
		id = c.group.config.memberIDFor(cmp.Or(q.Instance, q.ClientID))
		if q.MustKnowID && q.Instance == "" {
			return &wire.JoinedGroup{Member: id}, wire.Errorf(wire.MemberIDRequired, "join again with this member id")
		}
	}
	owned := resolveTopics(t.view, subscription.owned)
	m, cause, err := c.joinClassicMember(t, q, id, subscription)
	if err != nil {
		return &wire.JoinedGroup{}, err
	}
	if c.ownedByOthers(m, owned) {
		c.removeMembers(t, rebalanceCause{trigger: wire.MemberTooSlow, member: m.id, detail: "it uses partitions that were reassigned"}, m)
		return &wire.JoinedGroup{}, wire.Errorf(wire.UnknownMemberID, "member %q uses partitions that were reassigned: join as a new member", m.id)
	}
	metadata := m.metadata
	metadata.rack = cmp.Or(subscription.rack, metadata.rack)
	metadata.clientID, metadata.clientHost = q.ClientID, q.ClientHost
	metadata.rebalanceTimeout = milliseconds(cmp.Or(q.RebalanceTimeout, q.SessionTimeout))
	metadata.topics, metadata.pattern = sortedNames(subscription.topics), ""
	metadata.classic = &classicMemberValue{sessionTimeout: milliseconds(q.SessionTimeout), protocols: cloneProtocols(q.Protocols)}
	c.updateMetadata(t, m, metadata, &cause)
	c.advance(t, m, cause, owned, true)

	m.joinDeadline, m.revokeDeadline = time.Time{}, time.Time{}
	m.syncDeadline = t.now.Add(m.rebalanceTimeout())
	c.scheduleTick(m.syncDeadline)
	c.renewSession(t, m)
	reply := &wire.JoinedGroup{
		Member: m.id, Generation: wire.GenerationID(m.epoch),
		ProtocolType: consumerProtocolType, Protocol: q.Protocols[0].Name,
	}
	c.group.downgrade(t, cause, nil) // this classic member may have replaced the last member that used the consumer protocol
	return reply, nil
}

// ownedByOthers reports whether a classic member still uses partitions that belong to other members. This happens if
// the member has missed a rebalance. Its next commit would overwrite the offsets of the new owners.
func (c *consumerGroup) ownedByOthers(m *consumerMember, owned assignment) bool {
	return len(owned.filter(func(tp wire.TopicPartition) bool { return c.owners[tp] != nil && c.owners[tp] != m })) > 0
}

// mustRejoinToCommit reports whether a classic member must join again before it may commit offsets of a partition. The
// member may have got the partition before the group changed to the consumer protocol. If the coordinator did not know the
// topic at that time, it could not reserve the partition. Another member may have owned it since.
//
// Kafka: accepts commits from the classic member and from the new owner. Troupe answers the classic member with REBALANCE_IN_PROGRESS.
func (c *consumerGroup) mustRejoinToCommit(id wire.MemberID, tp wire.TopicPartition) bool {
	m := c.byID[id]
	return m != nil && m.metadata.classic != nil && m.epoch < c.epoch && c.owners[tp] != m
}

// checkJoin returns an error if the group cannot accept a classic member. It does not change the state of the group.
func (c *consumerGroup) checkJoin(q *wire.JoinGroup) (*embeddedSubscription, error) {
	known := c.byID[q.Member] != nil || q.Instance != "" && c.instances[q.Instance] != nil
	if !known && len(c.members) >= c.group.config.ConsumerMaxSize {
		return nil, wire.Errorf(wire.GroupMaxSizeReached, "the group is full with %d members", len(c.members))
	}
	if err := c.checkKeyBytes(q.Member, q.Instance, nil); err != nil {
		return nil, err
	}
	size := len(q.Member) + len(q.Instance) + len(q.ClientID) + len(q.ClientHost)
	for _, p := range q.Protocols {
		size += len(p.Name) + 2*len(p.Metadata) // the record has the topics twice: in the metadata and in a field
	}
	if size > c.group.config.MaxRecordBytes/2 {
		return nil, wire.Errorf(wire.InvalidRequest, "the metadata of the member exceeds %d bytes", c.group.config.MaxRecordBytes/2)
	}
	votes := map[string]int{}
	others := 0
	for _, m := range c.members {
		if m.metadata.classic == nil || m.id == q.Member || q.Instance != "" && m.metadata.instance == q.Instance {
			continue
		}
		others++
		for _, p := range m.metadata.classic.protocols {
			votes[p.Name]++
		}
	}
	common := slices.ContainsFunc(q.Protocols, func(p wire.GroupProtocol) bool { return votes[p.Name] == others })
	if q.ProtocolType != consumerProtocolType || !common {
		return nil, wire.Errorf(wire.InconsistentGroupProtocol, "the member supports no protocol that all members of group %q support", c.group.id)
	}
	s, err := readSubscription(q.Protocols[0].Metadata)
	if err != nil {
		return nil, wire.Errorf(wire.InconsistentGroupProtocol, "the subscription is malformed: %v", err)
	}
	return s, nil
}

// joinClassicMember returns the member that joins, and creates it if necessary. A static member without a member id
// replaces the member with the same instance id, whatever protocol that member used. A member that the group has removed
// gets an error, because others may own its partitions. The coordinator recognizes such a member by its request: the
// member id is unknown, but the request has owned partitions or a generation.
func (c *consumerGroup) joinClassicMember(t *turn, q *wire.JoinGroup, id wire.MemberID, s *embeddedSubscription) (*consumerMember, rebalanceCause, error) {
	holder := c.instances[q.Instance]
	switch {
	case q.Instance != "" && q.Member != "":
		m, err := c.findMember(q.Member, q.Instance)
		return m, rebalanceCause{}, err
	case q.Instance != "" && holder != nil:
		return c.replaceStatic(t, holder, id), rebalanceCause{}, nil
	case c.byID[id] != nil && c.byID[id].metadata.instance != q.Instance:
		return nil, rebalanceCause{}, wire.Errorf(wire.UnknownMemberID, "member %q is a static member: send its instance id", id)
	case c.byID[id] != nil:
		return c.byID[id], rebalanceCause{}, nil
	case q.Member != "" && (len(s.owned) > 0 || s.generation >= 0):
		// Kafka: accepts the member, which then commits offsets of partitions that it has lost. Troupe refuses the member.
		return nil, rebalanceCause{}, wire.Errorf(wire.UnknownMemberID, "the group has no member %q", id)
	}
	m := &consumerMember{id: id, metadata: memberMetadata{instance: q.Instance}}
	c.add(m)
	return m, rebalanceCause{trigger: wire.MemberJoined, member: id, detail: q.Reason}, nil
}

// findClassicMember returns the member that a request of the classic protocol names.
func (c *consumerGroup) findClassicMember(id wire.MemberID, instance string, generation wire.GenerationID) (*consumerMember, error) {
	m, err := c.findMember(id, instance)
	switch {
	case err != nil:
		return nil, err
	case m.metadata.classic == nil:
		return nil, wire.Errorf(wire.UnknownMemberID, "member %q uses the consumer protocol", id)
	case int32(generation) != m.epoch:
		return nil, wire.Errorf(wire.IllegalGeneration, "the member is at generation %d, not %d", m.epoch, generation)
	default:
		return m, nil
	}
}

// requestRejoin starts the member's join deadline and returns REBALANCE_IN_PROGRESS.
func (c *consumerGroup) requestRejoin(t *turn, m *consumerMember) error {
	if m.joinDeadline.IsZero() {
		m.joinDeadline = t.now.Add(m.rebalanceTimeout())
		c.scheduleTick(m.joinDeadline)
	}
	return wire.Errorf(wire.RebalanceInProgress, "the group rebalances: join again")
}

// syncConsumerGroup handles SyncGroup: it returns the assignment of a classic member.
func (g *Group) syncConsumerGroup(t *turn, q *wire.SyncGroup, call Call) {
	reply, err := g.consumer.syncClassic(t, q)
	if err != nil {
		reply = &wire.SyncedGroup{Err: err}
	}
	t.answer(call, reply)
}

func (c *consumerGroup) syncClassic(t *turn, q *wire.SyncGroup) (*wire.SyncedGroup, error) {
	m, err := c.findClassicMember(q.Member, q.Instance, q.Generation)
	if err != nil {
		return nil, err
	}
	protocol := m.metadata.classic.protocols[0].Name
	if q.ProtocolType != "" && q.ProtocolType != consumerProtocolType || q.Protocol != "" && q.Protocol != protocol {
		return nil, wire.Errorf(wire.InconsistentGroupProtocol, "the member joined with protocol %q", protocol)
	}
	if !m.syncDeadline.IsZero() {
		// The member has joined and synced in time, so both deadlines end here. A heartbeat that the member sent before
		// its JoinGroup may have arrived later and set the join deadline again. If the member must join once more, a new
		// join deadline starts with this reply or with the reply to the next heartbeat.
		//
		// Kafka: keeps the sync deadline when a SyncGroup returns REBALANCE_IN_PROGRESS, so the member may be removed
		// right after that reply. Troupe ends the sync deadline in this case, too.
		m.syncDeadline, m.joinDeadline = time.Time{}, time.Time{}
	}
	// A member that must revoke partitions gets its assignment without them, even at an old epoch. After it has revoked
	// them, a heartbeat asks it to join again, and its JoinGroup confirms the revocation.
	if c.epoch > m.epoch && m.state != memberUnrevokedPartitions {
		return nil, c.requestRejoin(t, m)
	}
	c.renewSession(t, m)
	return &wire.SyncedGroup{
		ProtocolType: consumerProtocolType, Protocol: protocol, Assignment: classicAssignment(t.view, m, m.assigned),
	}, nil
}

// heartbeatConsumerGroup handles Heartbeat: it renews the session of a classic member. The reply asks the member to join
// again in three cases: the group has a new epoch, the member must confirm a revocation, or it can get more partitions.
func (g *Group) heartbeatConsumerGroup(t *turn, q *wire.GroupHeartbeat, call Call) {
	t.answer(call, &wire.GroupHeartbeatReply{Err: g.consumer.heartbeatClassic(t, q)})
}

func (c *consumerGroup) heartbeatClassic(t *turn, q *wire.GroupHeartbeat) error {
	m, err := c.findClassicMember(q.Member, q.Instance, q.Generation)
	if err != nil {
		return err
	}
	c.renewSession(t, m)
	if m.epoch < c.epoch || m.state == memberUnrevokedPartitions || m.state == memberUnreleasedPartitions && !c.waitsForOthers(m) {
		return c.requestRejoin(t, m)
	}
	return nil
}

// leaveConsumerGroup handles LeaveGroup in a consumer group, whose members can use either protocol. An operator can remove a
// static member by its instance id alone.
func (g *Group) leaveConsumerGroup(t *turn, q *wire.LeaveGroup, call Call) {
	c := g.consumer
	reply := &wire.LeftGroup{Members: make([]wire.LeftMember, 0, len(q.Members))}
	var departing []*consumerMember
	cause := rebalanceCause{trigger: wire.MemberLeft}
	for _, leaving := range q.Members {
		m, err := c.findLeavingMember(leaving)
		if err == nil && !slices.Contains(departing, m) {
			if len(departing) == 0 {
				cause.member, cause.detail = m.id, leaving.Reason
			}
			departing = append(departing, m)
		}
		// The reply repeats the ids exactly as the request has them, because Kafka's admin client finds the result of each
		// member by these ids. If the request has only an instance id, the member id in the reply is empty, too.
		reply.Members = append(reply.Members, wire.LeftMember{Err: err, Member: leaving.Member, Instance: leaving.Instance})
	}
	if len(departing) > 0 {
		c.removeMembers(t, cause, departing...)
	}
	t.answer(call, reply)
}

func (c *consumerGroup) findLeavingMember(leaving wire.LeavingMember) (*consumerMember, error) {
	if m := c.instances[leaving.Instance]; m != nil && leaving.Member == "" {
		return m, nil
	}
	return c.findMember(leaving.Member, leaving.Instance)
}
