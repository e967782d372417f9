package group

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// streamsHeartbeat handles StreamsGroupHeartbeat for a group of any type.
func (g *Group) streamsHeartbeat(t *turn, q *wire.StreamsHeartbeat, call Call) {
	reply, err := g.streamsReply(t, q)
	if err != nil {
		reply = &wire.StreamsHeartbeatReply{Err: err}
	}
	t.answer(call, reply)
}

func (g *Group) streamsReply(t *turn, q *wire.StreamsHeartbeat) (*wire.StreamsHeartbeatReply, error) {
	if err := g.validateStreamsHeartbeat(q); err != nil {
		return nil, err
	}
	switch {
	case q.MemberEpoch == wire.MemberJoins:
		return g.joinStreams(t, q)
	case g.streams == nil:
		// Kafka: returns GROUP_ID_NOT_FOUND, which stops the application. Troupe returns UNKNOWN_MEMBER_ID, so the member joins again.
		return nil, wire.Errorf(wire.UnknownMemberID, "group %q has no members with the streams protocol: join again", g.id)
	}
	m, err := g.streams.findMember(q.Member, q.Instance)
	if err != nil {
		return nil, err
	}
	if q.Shutdown {
		g.streams.shutdownBy = m.id
	}
	if q.MemberEpoch < 0 {
		return g.streams.leave(t, q, m), nil
	}
	if err := m.checkEpoch(q); err != nil {
		return nil, err
	}
	return g.streams.heartbeat(t, q, m, rebalanceCause{})
}

// validateStreamsHeartbeat checks the fields of a request. It does not change the state of the group.
func (g *Group) validateStreamsHeartbeat(q *wire.StreamsHeartbeat) error {
	joins := q.MemberEpoch == wire.MemberJoins
	size := len(q.Member) + len(q.Instance) + len(q.Rack) + len(q.ClientID) + len(q.ClientHost) + len(q.Process)
	if q.Endpoint != nil {
		size += len(q.Endpoint.Host)
	}
	for _, tag := range q.Tags {
		size += len(tag.Key) + len(tag.Value) + 3
	}
	switch {
	case q.MemberEpoch < wire.StaticMemberPauses:
		return wire.Errorf(wire.InvalidRequest, "member epoch %d is invalid", q.MemberEpoch)
	case q.Member == "":
		return wire.Errorf(wire.InvalidRequest, "the member id is missing")
	case q.MemberEpoch == wire.StaticMemberPauses && q.Instance == "":
		return wire.Errorf(wire.InvalidRequest, "member epoch -2 requires an instance id")
	case joins && q.RebalanceTimeout <= 0:
		return wire.Errorf(wire.InvalidRequest, "a join requires a rebalance timeout")
	case joins && len(q.Owned.Active)+len(q.Owned.Standby)+len(q.Owned.Warmup) > 0:
		return wire.Errorf(wire.InvalidRequest, "a member that joins cannot own tasks")
	case joins != (q.Topology != nil):
		return wire.Errorf(wire.InvalidRequest, "a member must send its topology when it joins, and not later")
	case max(len(q.Member), len(q.Process)) > maxStringBytes || size > g.config.MaxRecordBytes/2:
		return wire.Errorf(wire.InvalidRequest,
			"the member id or process id exceeds %d bytes, or all metadata of the member exceeds %d bytes",
			maxStringBytes, g.config.MaxRecordBytes/2)
	case !joins:
		return nil
	}
	if record := newTopologyRecord(g.id, q.Topology); len(record.Value) > g.config.MaxRecordBytes/2 {
		return wire.Errorf(wire.StreamsInvalidTopology, "the topology has %d bytes, at most %d are allowed", len(record.Value), g.config.MaxRecordBytes/2)
	}
	return validateTopology(q.Topology)
}

// joinStreams adds a member. The first member creates the group with the topology of the application.
func (g *Group) joinStreams(t *turn, q *wire.StreamsHeartbeat) (*wire.StreamsHeartbeatReply, error) {
	c := g.streams
	if c == nil {
		if !g.empty() || g.shares != nil {
			return nil, wire.Errorf(wire.GroupIDNotFound, "Group %s is not a streams group.", g.id)
		}
		c = newStreamsGroup(g)
	}
	if err := c.checkJoin(q); err != nil {
		return nil, err
	}
	if err := c.adoptTopology(t, q.Topology); err != nil {
		return nil, err
	}
	if g.streams == nil {
		// Members get this epoch during the initial delay. The epoch must be above 0, because a heartbeat with epoch 0 is a join.
		c.epoch = g.leaveProtocol(t) + 1
		c.setAssignmentEpoch(t)
		c.endpointEpoch = firstEndpointEpoch(t.now)
		g.streams = c
	}
	if c.empty() && g.config.StreamsInitialDelay > 0 {
		c.delayedUntil = t.now.Add(g.config.StreamsInitialDelay)
	}
	m, cause := c.joinMember(t, q)
	if q.Shutdown {
		c.shutdownBy = m.id
	}
	return c.heartbeat(t, q, m, cause)
}

// adoptTopology replaces the topology of a group without members. It returns an error if the new topology is not valid, and then
// changes nothing.
//
// Kafka: keeps the first topology until an operator deletes the group and its offsets. Until then, a new version of the
// application cannot start if it has another topology. Troupe accepts the new topology once all old members have left.
func (c *streamsGroup) adoptTopology(t *turn, next *wire.StreamsTopology) error {
	if !c.empty() || c.topology != nil && equalTopologies(c.topology, next) {
		return c.replan(t.view)
	}
	before := c.topology
	c.topology, c.stale = next, true
	if err := c.replan(t.view); err != nil {
		c.topology = before
		return err
	}
	t.emit(newTopologyRecord(c.group.id, next))
	return nil
}

// firstEndpointEpoch returns the endpoint epoch with which a coordinator begins: the present time in seconds. This epoch is
// the version of the list that endpoints returns. The epochs of the previous coordinator are lower, since they grow more
// slowly than the time.
func firstEndpointEpoch(now time.Time) int32 { return int32(now.Unix() & math.MaxInt32) }

// checkJoin returns an error if the group cannot accept a member.
func (c *streamsGroup) checkJoin(q *wire.StreamsHeartbeat) error {
	m, holder := c.byID[q.Member], c.instances[q.Instance]
	switch {
	case !c.empty() && q.Topology.Epoch >= c.topology.Epoch && !equalTopologies(q.Topology, c.topology):
		return wire.Errorf(wire.InvalidRequest, "Topology updates are not supported yet.")
	case m != nil && m.metadata.instance != q.Instance:
		return wire.Errorf(wire.InvalidRequest, "member %q has instance id %q, not %q", q.Member, m.metadata.instance, q.Instance)
	case m != nil:
		return nil
	case holder != nil && holder.epoch != wire.StaticMemberPauses:
		return wire.Errorf(wire.UnreleasedInstanceID, "instance id %q belongs to member %q, which has not left", q.Instance, holder.id)
	case holder != nil:
		return nil
	case len(c.members) >= c.group.config.StreamsMaxSize:
		return wire.Errorf(wire.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", c.group.config.StreamsMaxSize)
	case c.exceedsKeyBytes(memberKeyBytes(q.Member, ""), len(c.members)+1):
		return wire.Errorf(wire.GroupMaxSizeReached, "the member ids would take more than %d bytes", maxKeyBytes)
	}
	return nil
}

// equalTopologies reports whether the log would have the same record for both topologies, apart from the order of the
// subtopologies.
func equalTopologies(a, b *wire.StreamsTopology) bool {
	sorted := func(t *wire.StreamsTopology) []byte {
		c := wire.StreamsTopology{Epoch: t.Epoch, Subtopologies: slices.Clone(t.Subtopologies)}
		slices.SortFunc(c.Subtopologies, func(a, b wire.Subtopology) int { return cmp.Compare(a.ID, b.ID) })
		return newTopologyRecord("", &c).Value
	}
	return slices.Equal(sorted(a), sorted(b))
}

// joinMember adds a member that joins, or returns the existing one if the member joins again. A new static member gets the
// tasks of the previous member with the same instance id.
func (c *streamsGroup) joinMember(t *turn, q *wire.StreamsHeartbeat) (*streamsMember, rebalanceCause) {
	if m := c.byID[q.Member]; m != nil {
		if m.epoch == wire.StaticMemberPauses {
			s := m.currentTasks
			s.epoch, s.previousEpoch = 0, 0
			c.setCurrent(t, m, s)
		}
		return m, rebalanceCause{}
	}
	if old := c.instances[q.Instance]; old != nil {
		m := &streamsMember{id: q.Member, metadata: old.metadata, target: old.target}
		s := old.currentTasks
		s.epoch, s.previousEpoch = 0, 0
		c.group.history.renamed(old.id, m.id)
		c.removeMember(t, old, t.now)
		c.add(m)
		t.emit(newStreamsTargetRecord(c.group.id, m.id, m.target))
		c.setCurrent(t, m, s)
		return m, rebalanceCause{}
	}
	m := &streamsMember{id: q.Member, metadata: streamsMetadata{instance: q.Instance}}
	c.add(m)
	return m, rebalanceCause{trigger: wire.MemberJoined, member: m.id}
}

// checkEpoch rejects a heartbeat with the wrong member epoch. The previous epoch is accepted if the member lists only tasks that
// are assigned to it: the reply with the new epoch may have been lost.
func (m *streamsMember) checkEpoch(q *wire.StreamsHeartbeat) error {
	if q.MemberEpoch == m.epoch ||
		q.MemberEpoch == m.previousEpoch && q.MemberEpoch < m.epoch && q.OwnedTold && m.assigned.containsAll(newRoles(q.Owned)) {
		return nil
	}
	return wire.Errorf(wire.FencedMemberEpoch, "the member is at epoch %d, not %d: stop all tasks and join again", m.epoch, q.MemberEpoch)
}

// heartbeat handles the heartbeat of a member that joins or that is already in the group.
func (c *streamsGroup) heartbeat(t *turn, q *wire.StreamsHeartbeat, m *streamsMember, cause rebalanceCause) (*wire.StreamsHeartbeatReply, error) {
	if err := c.replan(t.view); err != nil {
		return nil, err
	}
	owned, before, endpoint := newRoles(q.Owned), m.assigned, m.metadata.endpoint
	c.updateMetadata(t, m, q, &cause)
	c.advance(t, m, cause, owned, q.OwnedTold)
	c.renewSession(t, m)

	reply := &wire.StreamsHeartbeatReply{
		Member: m.id, MemberEpoch: m.epoch, Statuses: c.statuses(m), MissingTopics: c.plan.missing,
	}
	// As in a consumer group, each reply has the tasks until the member confirms them, since a reply can be lost.
	//
	// Kafka: sends the tasks only once. Troupe repeats them.
	if q.OwnedTold {
		m.unconfirmed = !owned.equal(m.assigned)
	}
	if changed := q.MemberEpoch != m.epoch || q.MemberEpoch == wire.MemberJoins || !before.equal(m.assigned); changed || m.unconfirmed {
		reply.Assigned, reply.Tasks = true, m.assigned.wire()
		m.unconfirmed = m.unconfirmed || !q.OwnedTold
	}
	if (m.metadata.endpoint != nil || endpoint != nil) && (!before.equal(m.assigned) || !equalEndpoints(endpoint, m.metadata.endpoint)) {
		c.endpointEpoch++
	}
	reply.EndpointEpoch = c.endpointEpoch
	if q.EndpointEpoch != c.endpointEpoch {
		reply.EndpointsTold, reply.Endpoints = true, c.endpoints(t.view)
	}
	reply.HeartbeatInterval = c.nextHeartbeat(t, m)
	return reply, nil
}

func equalEndpoints(a, b *wire.StreamsEndpoint) bool {
	return a == b || a != nil && b != nil && *a == *b
}

// endpoints lists the members that have an endpoint: the address where a process of the application answers interactive
// queries. For each of them, it returns the partitions whose state this member has.
func (c *streamsGroup) endpoints(view wire.View) []wire.EndpointPartitions {
	var all []wire.EndpointPartitions
	for _, m := range c.members {
		if m.metadata.endpoint != nil {
			all = append(all, wire.EndpointPartitions{
				StreamsEndpoint: *m.metadata.endpoint, Active: c.sources(view, m.assigned.active), Standby: c.sources(view, m.assigned.standby),
			})
		}
	}
	return all
}

// updateMetadata stores what a heartbeat says about the member.
func (c *streamsGroup) updateMetadata(t *turn, m *streamsMember, q *wire.StreamsHeartbeat, cause *rebalanceCause) {
	next := m.metadata
	next.rack = cmp.Or(q.Rack, next.rack)
	next.clientID, next.clientHost = q.ClientID, q.ClientHost
	next.process = cmp.Or(q.Process, next.process)
	if q.RebalanceTimeout > 0 {
		next.rebalanceTimeout = milliseconds(q.RebalanceTimeout)
	}
	if q.Topology != nil {
		next.topologyEpoch, next.endpoint = q.Topology.Epoch, nil // a join without an endpoint removes the old one
	}
	if q.Endpoint != nil {
		next.endpoint = q.Endpoint
	}
	if q.TagsTold {
		next.tags = slices.Clone(q.Tags)
		slices.SortFunc(next.tags, func(a, b wire.StreamsSetting) int { return strings.Compare(a.Key, b.Key) })
	}
	if m.logged && equalStreamsMetadata(&m.metadata, &next) {
		return
	}
	if m.logged && (next.process != m.metadata.process || next.topologyEpoch != m.metadata.topologyEpoch) && cause.trigger == "" {
		*cause = rebalanceCause{trigger: wire.SubscriptionChanged, member: m.id}
	}
	c.release(m)
	m.metadata, m.logged = next, true
	c.hold(m)
	t.emit(newStreamsMemberRecord(c.group.id, m.id, &m.metadata))
}

func equalStreamsMetadata(a, b *streamsMetadata) bool {
	return a.instance == b.instance && a.rack == b.rack && a.clientID == b.clientID && a.clientHost == b.clientHost && a.process == b.process &&
		a.rebalanceTimeout == b.rebalanceTimeout && a.topologyEpoch == b.topologyEpoch && equalEndpoints(a.endpoint, b.endpoint) && slices.Equal(a.tags, b.tags)
}

// advance continues the rebalance when a member has sent a heartbeat, as in a consumer group.
func (c *streamsGroup) advance(t *turn, m *streamsMember, cause rebalanceCause, owned roles, reported bool) {
	config := c.assignmentConfig()
	validated := int32(-1)
	if c.plan.ready() {
		validated = c.topology.Epoch
	}
	switch {
	case cause.trigger != "":
	case c.topicsHash != c.logged.topicsHash || validated != c.logged.validatedEpoch:
		cause = rebalanceCause{trigger: wire.TopicsChanged}
	case !slices.Equal(config, c.logged.config):
		cause = rebalanceCause{trigger: wire.AssignorChanged, detail: "number of standby tasks"}
	}
	if cause.trigger != "" {
		c.logged.topicsHash, c.logged.validatedEpoch, c.logged.config = c.topicsHash, validated, config
		c.bumpEpoch(t, cause)
	}
	if reached(c.delayedUntil, t.now) {
		c.delayedUntil = time.Time{}
	}
	if c.delayedUntil.IsZero() && c.epoch > c.assignmentEpoch {
		c.computeTargets(t)
	}
	c.reconcile(t, m, owned, reported)
}

// assignmentConfig returns the settings that the targets depend on, as Kafka stores them.
func (c *streamsGroup) assignmentConfig() []wire.StreamsSetting {
	return []wire.StreamsSetting{{Key: "num.standby.replicas", Value: strconv.Itoa(c.group.config.StreamsStandbys)}}
}

// bumpEpoch begins a new epoch of the group.
func (c *streamsGroup) bumpEpoch(t *turn, cause rebalanceCause) {
	c.epoch++
	t.emit(newStreamsEpochRecord(c.group.id, c.epoch, &c.logged))
	c.noteRebalanceStart(t, cause)
}

// computeTargets assigns the tasks for the group's epoch.
func (c *streamsGroup) computeTargets(t *turn) {
	in := tasksInput{tasks: c.plan.tasks, stateful: c.plan.stateful, standbys: c.group.config.StreamsStandbys}
	for _, m := range c.members {
		in.members = append(in.members, taskMember{process: m.metadata.process, had: m.target})
	}
	for i, target := range assignTasks(&in) {
		if m := c.members[i]; !target.equal(m.target) {
			m.target = target
			t.emit(newStreamsTargetRecord(c.group.id, m.id, target))
		}
	}
	c.setAssignmentEpoch(t)
}

// setAssignmentEpoch notes that the members have targets for the group's epoch.
func (c *streamsGroup) setAssignmentEpoch(t *turn) {
	c.assignmentEpoch = c.epoch
	c.countUnreconciled()
	t.emit(newStreamsTargetEpochRecord(c.group.id, c.epoch, t.now.UnixMilli()))
}

// statuses returns what the reply reports to a member: problems such as missing topics, or a request to stop the application.
func (c *streamsGroup) statuses(m *streamsMember) []wire.StreamsStatus {
	all := []wire.StreamsStatus{}
	if m.metadata.topologyEpoch < c.topology.Epoch {
		all = append(all, wire.StreamsStatus{Code: wire.StreamsStaleTopology, Detail: fmt.Sprintf(
			"The member's topology epoch %d is behind the group's topology epoch %d.", m.metadata.topologyEpoch, c.topology.Epoch)})
	}
	if !c.delayedUntil.IsZero() {
		all = append(all, wire.StreamsStatus{Code: wire.StreamsAssignmentDelayed, Detail: "Assignment delayed due to the configured initial rebalance delay."})
	}
	if c.plan.status != nil {
		all = append(all, *c.plan.status)
	}
	if c.shutdownBy != "" {
		all = append(all, wire.StreamsStatus{Code: wire.StreamsShutdownApplication, Detail: fmt.Sprintf(
			"Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", c.shutdownBy)})
	}
	return all
}
