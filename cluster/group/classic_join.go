package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// rebalanceCause is the reason for a rebalance, as the group's history shows it.
type rebalanceCause struct {
	trigger wire.RebalanceTrigger
	member  wire.MemberID
	detail  string
}

// maxPendingMembers limits the members that received an id and have not joined with it. When the limit is reached, the
// oldest pending member is removed, and its client must request another id.
const maxPendingMembers = 10_000

// maxNameBytes limits the part of a client id or instance id that becomes part of a member id.
const maxNameBytes = 256

// memberIDFor returns a new member id that begins with a client id or instance id.
//
// Kafka: uses the whole name. Troupe uses at most maxNameBytes of it.
func (c *Config) memberIDFor(name string) wire.MemberID {
	return c.NewMemberID(stringWithinBytes(name, maxNameBytes))
}

// join handles JoinGroup, the first phase of a rebalance.
func (g *Group) join(t *turn, q *wire.JoinGroup, call Call) {
	if err := g.config.checkJoin(q); err != nil {
		t.answer(call, &wire.JoinedGroup{Err: err, Member: q.Member})
		return
	}
	switch {
	case g.consumer != nil && !g.empty():
		g.joinConsumerGroup(t, q, call)
		return
	case g.streams != nil && !g.empty():
		t.answer(call, &wire.JoinedGroup{Member: q.Member, Err: wire.Errorf(wire.InconsistentGroupProtocol,
			"group %q has members with the streams protocol: stop them first", g.id)})
		return
	case g.shares != nil:
		t.answer(call, &wire.JoinedGroup{Member: q.Member, Err: wire.Errorf(wire.InconsistentGroupProtocol, "group %q is a share group", g.id)})
		return
	case (g.consumer != nil || g.streams != nil) && q.Member == "":
		g.becomeClassic(t)
	}
	g.joinClassicGroup(t, q, call)
}

// checkJoin rejects requests that no group can accept.
func (c *Config) checkJoin(q *wire.JoinGroup) error {
	if q.SessionTimeout < c.MinSessionTimeout || q.SessionTimeout > c.MaxSessionTimeout {
		return wire.Errorf(wire.InvalidSessionTimeout, "session timeout %v is not in the allowed range from %v to %v",
			q.SessionTimeout, c.MinSessionTimeout, c.MaxSessionTimeout)
	}
	tooLong := max(len(q.Member), len(q.Instance), len(q.ClientID), len(q.ClientHost), len(q.ProtocolType)) > maxStringBytes
	for _, p := range q.Protocols {
		tooLong = tooLong || len(p.Name) > maxStringBytes
	}
	if len(q.Protocols) > maxProtocols {
		return wire.Errorf(wire.InvalidRequest, "the member lists %d protocols, at most %d are allowed", len(q.Protocols), maxProtocols)
	}
	if tooLong {
		return wire.Errorf(wire.InvalidRequest, "an id or name in the request is longer than %d bytes", maxStringBytes)
	}
	return nil
}

// joinClassicGroup handles JoinGroup in a classic group, and creates the group for its first member.
func (g *Group) joinClassicGroup(t *turn, q *wire.JoinGroup, call Call) {
	if g.classic == nil {
		if q.Member != "" {
			t.answer(call, &wire.JoinedGroup{Err: wire.Errorf(wire.UnknownMemberID, "group %q has no members", g.id), Member: q.Member})
			return
		}
		g.classic = newClassicGroup(g)
	}
	c := g.classic
	if err := c.checkCapacity(q); err != nil {
		t.answer(call, &wire.JoinedGroup{Err: err})
		if m := c.member(q.Member); m != nil { // a member that the group no longer has room for
			c.noteDeparture(m, t.now)
			c.removeMember(t, m, wire.GroupMaxSizeReached)
			c.rebalanceAfterRemoval(t, rebalanceCause{trigger: wire.MemberLeft, member: m.id, detail: "the group exceeds its size limits"})
		}
		return
	}
	if !c.supports(q) {
		t.answer(call, &wire.JoinedGroup{Member: q.Member, Err: wire.Errorf(wire.InconsistentGroupProtocol,
			"the member supports no protocol that all members of group %q support", g.id)})
		return
	}
	if q.Member == "" {
		c.joinNew(t, q, call)
	} else {
		c.joinKnown(t, q, call)
	}
}

// checkCapacity returns an error if the group has no room for the member. During a rebalance the members that join
// first have priority.
func (c *classicGroup) checkCapacity(q *wire.JoinGroup) error {
	known := c.member(q.Member)
	var full bool
	switch c.state {
	case wire.GroupPreparingRebalance:
		joined := 0
		for _, m := range c.members {
			if m.joined {
				joined++
			}
		}
		full = (known == nil || !known.joined) && joined >= c.group.config.MaxSize
	case wire.GroupCompletingRebalance, wire.GroupStable:
		full = known == nil && len(c.members) >= c.group.config.MaxSize
	default: // as in Kafka, an empty group accepts members without this check
	}
	if full {
		return wire.Errorf(wire.GroupMaxSizeReached, "group %q is full: group.max.size is %d", c.group.id, c.group.config.MaxSize)
	}
	// Kafka: accepts members until the group's record is too large to write. Troupe refuses a member that would make the record too large.
	if size := c.recordBytes(known) + c.assignmentBytes() + joinBytes(q); size > c.group.config.MaxRecordBytes {
		return wire.Errorf(wire.GroupMaxSizeReached, "the metadata of all members would take %d bytes, at most %d are allowed",
			size, c.group.config.MaxRecordBytes)
	}
	bytes := protocolBytes(q.Protocols)
	for _, m := range c.members {
		if m != known {
			bytes += protocolBytes(m.protocols)
		}
	}
	if bytes > maxProtocolBytes {
		return wire.Errorf(wire.GroupMaxSizeReached, "the protocols of all members would take %d bytes, at most %d are allowed", bytes, maxProtocolBytes)
	}
	return nil
}

// joinNew handles a JoinGroup without a member id.
func (c *classicGroup) joinNew(t *turn, q *wire.JoinGroup, call Call) {
	name := q.ClientID
	if q.Instance != "" {
		name = q.Instance
	}
	id := c.group.config.memberIDFor(name)
	if q.Instance != "" {
		if m := c.staticMember(q.Instance); m != nil {
			c.replaceStatic(t, m, id, q, call)
			return
		}
		c.addMember(t, id, q, call)
		return
	}
	if !q.MustKnowID {
		c.addMember(t, id, q, call)
		return
	}
	// A client becomes a member only when it joins again with this id. So a client that never reads the reply
	// leaves no member behind (KIP-394).
	if len(c.pending) == maxPendingMembers {
		c.pending = slices.Delete(c.pending, 0, 1)
	}
	c.pending = append(c.pending, pendingMember{id: id, deadline: t.now.Add(q.SessionTimeout)})
	t.answer(call, &wire.JoinedGroup{Member: id, Err: wire.Errorf(wire.MemberIDRequired, "join again with this member id")})
}

// joinKnown handles a JoinGroup with a member id.
func (c *classicGroup) joinKnown(t *turn, q *wire.JoinGroup, call Call) {
	if q.Instance == "" && c.removePending(q.Member) {
		c.addMember(t, q.Member, q, call)
		return
	}
	m, err := c.validateMember(q.Member, q.Instance)
	if err != nil {
		t.answer(call, &wire.JoinedGroup{Err: err, Member: q.Member})
		return
	}
	changed := !m.hasSameProtocols(q)
	switch c.state {
	case wire.GroupCompletingRebalance:
		if !changed { // the reply to the member's previous JoinGroup was lost
			c.renewSession(t, m)
			t.answer(call, c.joinReply(m))
			return
		}
	case wire.GroupStable:
		if !changed && !c.isLeader(m) {
			c.renewSession(t, m)
			t.answer(call, c.joinReply(m))
			return
		}
	default:
	}
	cause := rebalanceCause{trigger: wire.SubscriptionChanged, member: m.id, detail: q.Reason}
	if !changed {
		cause.trigger = wire.LeaderRejoined
	}
	c.parkJoin(t, m, q, call)
	c.prepareRebalanceOrCompleteJoin(t, cause)
}

func (c *classicGroup) addMember(t *turn, id wire.MemberID, q *wire.JoinGroup, call Call) {
	if len(c.members) == 0 {
		c.protocolType = q.ProtocolType
	}
	m := &classicMember{id: id, instance: q.Instance, clientID: q.ClientID, clientHost: q.ClientHost, isNew: true}
	c.members = append(c.members, m)
	if c.leader == "" {
		c.leader = id
	}
	c.parkJoin(t, m, q, call)
	c.newMemberAdded = c.newMemberAdded || c.state == wire.GroupPreparingRebalance && c.initial
	c.prepareRebalanceOrCompleteJoin(t, rebalanceCause{trigger: wire.MemberJoined, member: id, detail: q.Reason})
}

// parkJoin updates a member from its JoinGroup. The call gets its answer when the join phase ends.
func (c *classicGroup) parkJoin(t *turn, m *classicMember, q *wire.JoinGroup, call Call) {
	t.answer(m.joinCall, &wire.JoinedGroup{Member: m.id, Err: wire.Errorf(wire.RebalanceInProgress, "a newer request of the member replaced this one")})
	m.protocols = cloneProtocols(q.Protocols)
	m.sessionTimeout, m.rebalanceTimeout = q.SessionTimeout, q.RebalanceTimeout
	if m.rebalanceTimeout <= 0 { // JoinGroup version 0 has no rebalance timeout
		m.rebalanceTimeout = m.sessionTimeout
	}
	m.clientID, m.clientHost = q.ClientID, q.ClientHost
	m.joinCall, m.joined = call, true
	c.renewSession(t, m)
	if m.isNew {
		// Each time a new client disconnects and tries again, it joins as another new member. The coordinator may not notice
		// that the client has abandoned the earlier members, so each new member expires after NewMemberJoinTimeout.
		m.sessionEnd = t.now.Add(c.group.config.NewMemberJoinTimeout)
	}
}

// prepareRebalanceOrCompleteJoin starts a rebalance. If the group is already in the join phase of a rebalance, this phase
// continues, or ends if all members have joined.
func (c *classicGroup) prepareRebalanceOrCompleteJoin(t *turn, cause rebalanceCause) {
	if c.state != wire.GroupPreparingRebalance {
		c.prepareRebalance(t, cause)
		return
	}
	if m := c.member(cause.member); m != nil && m.joined {
		c.noteJoin(t, m)
	}
	c.maybeCompleteJoin(t)
}

// prepareRebalance starts a rebalance: all members must join again.
func (c *classicGroup) prepareRebalance(t *turn, cause rebalanceCause) {
	c.noteRebalanceStart(t, cause)
	c.initial = c.state == wire.GroupEmpty
	for _, m := range c.members {
		if c.state == wire.GroupCompletingRebalance {
			t.answer(m.syncCall, &wire.SyncedGroup{Err: wire.Errorf(wire.RebalanceInProgress, "a new rebalance has begun: join again")})
			if m.syncCall != 0 {
				c.renewSession(t, m)
			}
			m.syncCall = 0
		}
	}
	c.syncDeadline = time.Time{}
	c.phaseStart = t.now
	c.setState(t, wire.GroupPreparingRebalance)
	for _, m := range c.members {
		if m.joined {
			c.noteJoin(t, m)
		}
	}
	if c.initial {
		c.newMemberAdded = false
		c.currentDelay = c.group.config.InitialRebalanceDelay
		c.remainingDelay = max(c.rebalanceTimeout()-c.currentDelay, 0)
		c.joinDeadline = t.now.Add(c.currentDelay)
		return
	}
	c.joinDeadline = t.now.Add(c.rebalanceTimeout())
	c.maybeCompleteJoin(t)
}

// onJoinDeadline ends the join phase without the members that have not joined. In an empty group, it extends the initial
// delay while new members join. So the start of an application causes only one rebalance.
func (c *classicGroup) onJoinDeadline(t *turn) {
	next := min(c.group.config.InitialRebalanceDelay, c.remainingDelay)
	if c.initial && c.newMemberAdded && next > 0 {
		c.newMemberAdded = false
		c.remainingDelay = max(c.remainingDelay-c.currentDelay, 0)
		c.currentDelay = next
		c.joinDeadline = t.now.Add(next)
		return
	}
	c.completeJoin(t)
}

// maybeCompleteJoin ends the join phase if all members have joined and no new member is pending.
func (c *classicGroup) maybeCompleteJoin(t *turn) {
	if c.state != wire.GroupPreparingRebalance || c.initial || len(c.pending) > 0 {
		return
	}
	for _, m := range c.members {
		if !m.joined {
			return
		}
	}
	c.completeJoin(t)
}

// completeJoin ends the join phase and begins a new generation with the members that have joined. A static member that has
// not joined stays in the group until its session expires.
func (c *classicGroup) completeJoin(t *turn) {
	for _, m := range slices.Clone(c.members) {
		if !m.joined && m.instance == "" {
			c.noteJoinTimeout(t, m)
			c.removeMember(t, m, wire.UnknownMemberID)
			t.expired = append(t.expired, m.id)
		}
	}
	if len(c.members) > 0 && !c.electLeader() {
		// Only static members are left, and none of them has joined yet.
		c.joinDeadline = t.now.Add(max(c.rebalanceTimeout(), c.group.config.MinSessionTimeout))
		return
	}
	c.joinDeadline = time.Time{}
	c.initial, c.newMemberAdded = false, false
	c.generation++
	if c.generation < 0 {
		c.generation = 1
	}
	if len(c.members) == 0 {
		c.protocol, c.leader = "", ""
		c.setState(t, wire.GroupEmpty)
		c.emitRecord(t)
		c.noteRebalanceEnd(t)
		return
	}
	c.protocol = c.chooseProtocol()
	c.setState(t, wire.GroupCompletingRebalance)
	c.emitRecord(t)
	c.phaseStart = t.now
	c.syncDeadline = t.now.Add(c.rebalanceTimeout())
	for _, m := range c.members {
		m.synced = false
		if !m.joined {
			continue // Kafka: restarts the session of a static member that has not joined. Here the session continues.
		}
		t.answer(m.joinCall, c.joinReply(m))
		m.joinCall, m.joined, m.isNew = 0, false, false
		c.renewSession(t, m)
	}
}

// electLeader keeps the leader if it has joined, or else chooses another member that has joined. It returns false if
// no member has joined.
func (c *classicGroup) electLeader() bool {
	if m := c.member(c.leader); m != nil && m.joined {
		return true
	}
	i := slices.IndexFunc(c.members, func(m *classicMember) bool { return m.joined })
	if i < 0 {
		return false
	}
	c.leader = c.members[i].id
	return true
}

// joinReply returns the reply to a JoinGroup of the present generation. Only the leader receives the list of members.
func (c *classicGroup) joinReply(m *classicMember) *wire.JoinedGroup {
	reply := &wire.JoinedGroup{
		Generation:   c.generation,
		ProtocolType: c.protocolType,
		Protocol:     c.protocol,
		Leader:       c.leader,
		Member:       m.id,
	}
	if c.isLeader(m) && c.state == wire.GroupCompletingRebalance {
		reply.Members = c.joinedMembers()
	}
	return reply
}

func (c *classicGroup) joinedMembers() []wire.JoinedMember {
	members := make([]wire.JoinedMember, len(c.members))
	for i, m := range c.members {
		metadata, _ := m.metadata(c.protocol)
		members[i] = wire.JoinedMember{Member: m.id, Instance: m.instance, Metadata: metadata}
	}
	return members
}
