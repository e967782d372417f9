package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// classicGroup is the state of a group that uses the classic protocol. Each member sends a list of the strategies with which
// it can assign partitions, such as range. JoinGroup calls such a strategy a protocol, and so does this code. For each
// generation, the coordinator chooses a protocol that all members support. The group's leader assigns the partitions with
// this protocol, and the coordinator distributes the assignments.
//
//	           first member joins                     all members joined, or joinDeadline
//	Empty ------------------------> PreparingRebalance -----------------------> CompletingRebalance
//	  ^                              |      ^       ^                              |          |
//	  |      no member is left       |      |       |  a member joins or leaves    |          | the leader sends
//	  +------------------------------+      |       +------------------------------+          | the assignments
//	                                        |                                                 v
//	                                        |    a member joins, leaves or changes;         Stable
//	                                        +----- the leader joins again ---------------------+
//
// The coordinator writes two records of each new generation to the log. The first record names no leader, and is
// committed before any member receives the number of the generation. So no two generations share a number, even after a
// change of coordinator, and a late request of one generation cannot be mistaken for a request of another. The second
// record has the leader and the new assignments.
//
// A new coordinator loads the last record. If this record names no leader, no member has a new assignment yet, and all
// members must join again.
//
// Kafka: writes only one record for a generation, together with its assignments. Troupe writes the two records above.
type classicGroup struct {
	group *Group

	state        wire.GroupState
	stateSince   time.Time // start of the present state; the log keeps it in milliseconds
	generation   wire.GenerationID
	protocolType string
	protocol     string // chosen for this generation; "" if none
	leader       wire.MemberID
	members      []*classicMember // in the order in which they joined
	// The list pending has the new members that received their id and must join again with it (KIP-394).
	pending []pendingMember
	logged  bool // the log has a record of the group

	// Fields for the state PreparingRebalance.
	joinDeadline   time.Time     // when the group removes the members that have not joined
	initial        bool          // the group was empty, so the rebalance has an initial delay: it waits until joinDeadline even if all have joined
	newMemberAdded bool          // a member joined during the initial delay, which is then extended
	currentDelay   time.Duration // length of the initial delay, or of its latest extension, which ends at joinDeadline
	remainingDelay time.Duration // how much longer the initial delay may become
	phaseStart     time.Time     // when members were asked to send JoinGroup or, in CompletingRebalance, SyncGroup

	// syncDeadline is the time at which the group removes members that have not sent SyncGroup; zero if no SyncGroup is
	// missing.
	syncDeadline time.Time
}

// classicMember is a member of a classic group. The slices in the fields "protocols" and "assignment" are never changed
// in place. A new request replaces the whole slice.
type classicMember struct {
	id               wire.MemberID
	instance         string // group.instance.id; "" for a dynamic member
	clientID         string
	clientHost       string
	sessionTimeout   time.Duration
	rebalanceTimeout time.Duration
	protocols        []wire.GroupProtocol // in order of preference; if loaded from the log, only the chosen one
	assignment       []byte

	sessionEnd time.Time // when the member expires if it sends no request until then
	isNew      bool      // the first JoinGroup is not answered yet: until then the member sends no heartbeats
	joined     bool      // has sent JoinGroup in the present rebalance
	synced     bool      // has requested its assignment of the present generation
	joinCall   Call      // JoinGroup that waits for its answer (a parked call), or 0
	syncCall   Call      // SyncGroup that waits for its answer, or 0
}

// pendingMember is a new member that has received its id and has not joined with it yet.
type pendingMember struct {
	id       wire.MemberID
	deadline time.Time
}

// removePending removes a pending member. It returns false if there is no pending member with this id.
func (c *classicGroup) removePending(id wire.MemberID) bool {
	i := slices.IndexFunc(c.pending, func(e pendingMember) bool { return e.id == id })
	if i >= 0 {
		c.pending = slices.Delete(c.pending, i, i+1)
	}
	return i >= 0
}

func newClassicGroup(g *Group) *classicGroup { return &classicGroup{group: g, state: wire.GroupEmpty} }

func (c *classicGroup) size() int                   { return len(c.members) }
func (c *classicGroup) groupState() wire.GroupState { return c.state }
func (c *classicGroup) lastEpoch() int32            { return int32(c.generation) }

func (c *classicGroup) member(id wire.MemberID) *classicMember {
	for _, m := range c.members {
		if m.id == id {
			return m
		}
	}
	return nil
}

func (c *classicGroup) staticMember(instance string) *classicMember {
	for _, m := range c.members {
		if m.instance == instance && instance != "" {
			return m
		}
	}
	return nil
}

// validateMember returns the member that a request names. Each time a static member joins without a member id, the group
// gives it a new member id, and refuses requests with the earlier ones (KIP-345).
func (c *classicGroup) validateMember(id wire.MemberID, instance string) (*classicMember, error) {
	if instance != "" {
		switch m := c.staticMember(instance); {
		case m == nil:
			return nil, wire.Errorf(wire.UnknownMemberID, "group %q has no member with instance id %q", c.group.id, instance)
		case m.id != id:
			return nil, wire.Errorf(wire.FencedInstanceID, "instance id %q now belongs to another member", instance)
		}
	}
	m := c.member(id)
	if m == nil {
		return nil, wire.Errorf(wire.UnknownMemberID, "group %q has no member %q", c.group.id, id)
	}
	return m, nil
}

// findMember returns the member that a request names. The request must have the present generation.
func (c *classicGroup) findMember(id wire.MemberID, instance string, generation wire.GenerationID) (*classicMember, error) {
	m, err := c.validateMember(id, instance)
	if err == nil && generation != c.generation {
		return nil, wire.Errorf(wire.IllegalGeneration, "the group is at generation %d, not %d: join again", c.generation, generation)
	}
	return m, err
}

// isLeader reports whether the member leads the generation and assigns its partitions.
func (c *classicGroup) isLeader(m *classicMember) bool { return m.id == c.leader }

// removeMember removes a member and answers its parked calls with an error.
func (c *classicGroup) removeMember(t *turn, m *classicMember, code wire.ErrorCode) {
	err := wire.Errorf(code, "member %q is no longer in group %q", m.id, c.group.id)
	t.answer(m.joinCall, &wire.JoinedGroup{Err: err})
	t.answer(m.syncCall, &wire.SyncedGroup{Err: err})
	m.joinCall, m.syncCall = 0, 0
	c.members = slices.DeleteFunc(c.members, func(o *classicMember) bool { return o == m })
	if c.isLeader(m) {
		c.leader = ""
		if len(c.members) > 0 {
			c.leader = c.members[0].id
		}
	}
}

// setState changes the state and, for an empty group, schedules the expiry of offsets.
func (c *classicGroup) setState(t *turn, s wire.GroupState) {
	c.state, c.stateSince = s, t.now.Truncate(time.Millisecond)
	if s == wire.GroupEmpty {
		c.group.scheduleExpiry(t)
	}
}

// rebalanceTimeout returns how long members may take to join: the longest rebalance timeout of any member.
func (c *classicGroup) rebalanceTimeout() (longest time.Duration) {
	for _, m := range c.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

// rebalanceAfterRemoval starts or continues a rebalance after members were removed.
func (c *classicGroup) rebalanceAfterRemoval(t *turn, cause rebalanceCause) {
	switch c.state {
	case wire.GroupStable, wire.GroupCompletingRebalance:
		c.prepareRebalance(t, cause)
	case wire.GroupPreparingRebalance:
		c.maybeCompleteJoin(t)
	default:
	}
}

// cancel removes a parked call whose connection has ended. While the member waited for the reply, its session could not
// expire. So the session starts again now.
func (c *classicGroup) cancel(t *turn, call Call) {
	for _, m := range c.members {
		switch call {
		case m.joinCall:
			m.joinCall = 0
			c.renewSession(t, m)
		case m.syncCall:
			m.syncCall = 0
			c.renewSession(t, m)
		}
	}
}

// failParkedCalls answers the parked calls of a member with an error.
func (m *classicMember) failParkedCalls(t *turn, err error) {
	t.answer(m.joinCall, &wire.JoinedGroup{Err: err, Member: m.id})
	t.answer(m.syncCall, &wire.SyncedGroup{Err: err})
	m.joinCall, m.syncCall = 0, 0
}

// isDiscardable reports whether the group is empty and was never written to the log.
func (c *classicGroup) isDiscardable() bool {
	return !c.logged && c.state == wire.GroupEmpty && len(c.pending) == 0
}

// emitTombstones deletes the group's record from the log.
func (c *classicGroup) emitTombstones(t *turn) {
	if c.logged {
		t.emit(tombstone(classicRecord, c.group.id, "", 0))
	}
}

// emitRecord writes the present generation to the log.
func (c *classicGroup) emitRecord(t *turn) {
	c.logged = true
	t.emit(newClassicRecord(c.group.id, c.value()))
}

// loaded starts the sessions of members that were read from the log. It also starts a rebalance if the group has too
// many members or no assignments.
func (c *classicGroup) loaded(t *turn) {
	for _, m := range c.members {
		c.renewSession(t, m)
	}
	switch {
	case len(c.members) > c.group.config.MaxSize:
		c.prepareRebalance(t, rebalanceCause{trigger: wire.MemberLeft, detail: "the group exceeds group.max.size"})
	case c.awaitsAssignments():
		c.prepareRebalance(t, rebalanceCause{trigger: wire.NoAssignmentCame, detail: "the coordinator changed before the leader sent assignments"})
	}
}

// awaitsAssignments reports whether the generation has no assignments yet.
func (c *classicGroup) awaitsAssignments() bool {
	return c.state == wire.GroupPreparingRebalance || c.state == wire.GroupCompletingRebalance
}
