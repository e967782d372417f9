package group

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// memberTable has the members of a consumer group, a Streams group or a share group. In these groups, members send
// heartbeats, and the coordinator computes a target for each member. The group removes members that miss a deadline.
type memberTable[M tableMember] struct {
	group     *Group
	newMember func(wire.MemberID) M // creates an empty member while the log is replayed

	// Persisted state: the group's records contain it.
	members         []M   // sorted by id
	epoch           int32 // epoch of the group
	assignmentEpoch int32 // epoch for which the targets were computed

	// Derived state.
	byID         map[wire.MemberID]M
	instances    map[string]M // static members by instance id
	unreconciled int          // number of members that have not reached their targets
	keyBytes     int          // total size of the member ids and patterns, which maxKeyBytes limits
	// nextDeadline is at or before the first deadline of any member. Before this time, Tick does not check the members.
	// Heartbeats extend deadlines without updating this field.
	nextDeadline time.Time
}

// tableMember is a *consumerMember, a *streamsMember or a *shareMember.
type tableMember interface {
	comparable
	ids() (member wire.MemberID, instance string) // the ids of a member never change
	hasReached(epoch int32) bool
	deadlines() *session
	sessionTimeout(c *Config) time.Duration
	rebalanceTimeout() time.Duration // how long the member may take to revoke its partitions or tasks
}

// progress says how far a member has come towards its target assignment.
type progress struct {
	// epoch is the group's epoch that the member has reached. It is 0 for a new member, and wire.StaticMemberPauses
	// for a static member that left and may return.
	epoch         int32
	previousEpoch int32
	state         memberState
}

// session has the deadlines of a member. The zero time means that there is no deadline.
type session struct {
	lastHeartbeat  time.Time // time of the last heartbeat
	sessionEnd     time.Time // when the session expires
	revokeDeadline time.Time // when the member must have revoked its partitions or tasks
	joinDeadline   time.Time // when a classic member of a consumer group must have joined again
	syncDeadline   time.Time // when a classic member of a consumer group must have sent SyncGroup
}

func newMemberTable[M tableMember](g *Group, newMember func(wire.MemberID) M) memberTable[M] {
	return memberTable[M]{group: g, newMember: newMember, byID: map[wire.MemberID]M{}, instances: map[string]M{}}
}

func (all *memberTable[M]) size() int   { return len(all.members) }
func (all *memberTable[M]) empty() bool { return len(all.members) == 0 }

func (all *memberTable[M]) lastEpoch() int32 { return all.epoch }

// groupState returns the state of a group whose members reach their targets by heartbeats.
func (all *memberTable[M]) groupState() wire.GroupState {
	switch {
	case all.empty():
		return wire.GroupEmpty
	case all.epoch > all.assignmentEpoch:
		return wire.GroupAssigning
	case all.unreconciled > 0:
		return wire.GroupReconciling
	default:
		return wire.GroupStable
	}
}

// loggedMember returns the member that a record names, and creates it if necessary. After the replay, loaded adds the
// member to the list of members.
func (all *memberTable[M]) loggedMember(id wire.MemberID) M {
	m, known := all.byID[id]
	if !known {
		m = all.newMember(id)
		all.byID[id] = m
	}
	return m
}

func (all *memberTable[M]) add(m M) {
	id, instance := m.ids()
	i, _ := all.find(id)
	all.members = slices.Insert(all.members, i, m)
	all.byID[id] = m
	all.keyBytes += memberKeyBytes(id, "")
	if instance != "" {
		all.instances[instance] = m
	}
	if !all.isReconciled(m) {
		all.unreconciled++
	}
}

func (all *memberTable[M]) remove(m M) {
	id, instance := m.ids()
	if i, found := all.find(id); found {
		all.members = slices.Delete(all.members, i, i+1)
	}
	delete(all.byID, id)
	all.keyBytes -= memberKeyBytes(id, "")
	if all.instances[instance] == m {
		delete(all.instances, instance)
	}
	if !all.isReconciled(m) {
		all.unreconciled--
	}
}

// find returns the position of a member id in the list of members.
func (all *memberTable[M]) find(id wire.MemberID) (position int, found bool) {
	return slices.BinarySearchFunc(all.members, id, func(m M, id wire.MemberID) int {
		of, _ := m.ids()
		return cmp.Compare(of, id)
	})
}

// findMember returns the member that a request names. If the request has an instance id, this id must belong to the
// member.
func (all *memberTable[M]) findMember(id wire.MemberID, instance string) (M, error) {
	var none M
	if instance == "" {
		if m := all.byID[id]; m != none {
			return m, nil
		}
		return none, wire.Errorf(wire.UnknownMemberID, "the group has no member %q", id)
	}
	m := all.instances[instance]
	if m == none {
		return none, wire.Errorf(wire.UnknownMemberID, "the group has no member with instance id %q", instance)
	}
	if holder, _ := m.ids(); holder != id {
		return none, wire.Errorf(wire.FencedInstanceID, "instance id %q now belongs to member %q", instance, holder)
	}
	return m, nil
}

// isReconciled reports whether a member has reached its target.
func (all *memberTable[M]) isReconciled(m M) bool { return m.hasReached(all.assignmentEpoch) }

// countUnreconciled counts the members that have not reached their targets. It is called after a change of the targets.
func (all *memberTable[M]) countUnreconciled() {
	all.unreconciled = 0
	for _, m := range all.members {
		if !all.isReconciled(m) {
			all.unreconciled++
		}
	}
}

// noteProgress updates the number of unreconciled members after the progress of a member has changed. wasReconciled is the
// result of isReconciled before the change. If the member has just reached its target, noteProgress also adds to the history
// how long the group has waited for the member.
func (all *memberTable[M]) noteProgress(t *turn, m M, wasReconciled bool) {
	is := all.isReconciled(m)
	switch {
	case wasReconciled && !is:
		all.unreconciled++
	case is && !wasReconciled:
		all.unreconciled--
		id, _ := m.ids()
		all.group.history.waitedSinceStart(id, t.now)
		if all.unreconciled == 0 && all.epoch == all.assignmentEpoch {
			all.noteRebalanceEnd(t)
		}
	}
}

// noteRebalanceStart adds to the history that a new epoch of the group has begun. Share groups do not call this function,
// and so have no history.
func (all *memberTable[M]) noteRebalanceStart(t *turn, cause rebalanceCause) {
	all.group.history.begin(t, all.group.id, wire.Rebalance{
		Type: all.group.groupType(), Generation: all.epoch, Members: len(all.members),
		Trigger: cause.trigger, Cause: cause.member, Detail: cause.detail,
	})
}

// noteRebalanceEnd adds to the history that the rebalance is complete. It is called once all members have reached their
// targets, or the last member has left.
func (all *memberTable[M]) noteRebalanceEnd(t *turn) {
	all.group.history.finish(t, all.group.id, all.epoch, len(all.members), true)
}

// hasReached reports whether the member has its whole target, which was computed for the given epoch.
func (p progress) hasReached(epoch int32) bool { return p.state == memberStable && p.epoch == epoch }

// inEpoch returns the progress of a member that has revoked everything outside its target, and so gets a new epoch.
func (p progress) inEpoch(epoch int32) progress {
	if p.epoch != epoch {
		p.previousEpoch = p.epoch
	}
	p.epoch, p.state = epoch, memberStable
	return p
}

// paused returns the progress of a static member that leaves and may return. The member has stopped using everything that it
// had to revoke.
func (p progress) paused() progress {
	p.epoch = wire.StaticMemberPauses
	if p.state == memberUnrevokedPartitions {
		p.state = memberStable
	}
	return p
}

// overdueMembers returns the members that missed a deadline, and the cause of the rebalance that follows their removal.
func (all *memberTable[M]) overdueMembers(t *turn) (departing []M, cause rebalanceCause) {
	if !reached(all.nextDeadline, t.now) {
		return nil, rebalanceCause{}
	}
	all.nextDeadline = time.Time{}
	for _, m := range all.members {
		late, trigger := m.deadlines().overdue(t.now)
		if !late {
			all.scheduleTick(m.deadlines().first())
			continue
		}
		id, _ := m.ids()
		departing = append(departing, m)
		t.expired = append(t.expired, id)
		if cause.trigger == "" {
			cause = rebalanceCause{trigger: trigger, member: id, detail: "session expired"}
			if trigger == wire.MemberTooSlow {
				cause.detail = "rebalance timeout expired"
			}
		}
	}
	return departing, cause
}

// findNextDeadline finds the first deadline of any member.
func (all *memberTable[M]) findNextDeadline() {
	all.nextDeadline = time.Time{}
	for _, m := range all.members {
		all.scheduleTick(m.deadlines().first())
	}
}

// renewSession restarts the session of a member.
func (all *memberTable[M]) renewSession(t *turn, m M) {
	s := m.deadlines()
	s.lastHeartbeat, s.sessionEnd = t.now, t.now.Add(m.sessionTimeout(all.group.config))
	all.scheduleTick(s.sessionEnd)
}

// isSilent reports whether a member has sent no heartbeat for half of its session timeout.
func (all *memberTable[M]) isSilent(t *turn, m M) bool {
	return isSilent(m.deadlines().sessionEnd, m.sessionTimeout(all.group.config), t.now)
}

// setRevokeDeadline starts the rebalance timeout of a member that must revoke partitions or tasks, and clears the deadline of
// any other member.
func (all *memberTable[M]) setRevokeDeadline(t *turn, m M, mustRevoke bool) {
	s := m.deadlines()
	s.revokeDeadline = time.Time{}
	if mustRevoke {
		s.revokeDeadline = t.now.Add(m.rebalanceTimeout())
		all.scheduleTick(s.revokeDeadline)
	}
}

// scheduleTick makes Tick check the members at the given time or earlier.
func (all *memberTable[M]) scheduleTick(at time.Time) {
	all.nextDeadline = earlier(all.nextDeadline, at)
}

// deadline returns when Tick must run next. That Tick may find no member to remove, and only compute the next deadline.
func (all *memberTable[M]) deadline() time.Time {
	if all.empty() {
		return time.Time{}
	}
	return all.nextDeadline
}

// waitingDivisor is the number of heartbeats that a member sends in each configured interval while it waits for partitions
// or tasks.
const waitingDivisor = 5

// soonAfterDeadline returns the interval until the next heartbeat of member m. Usually this is the interval in the
// parameter "planned", which the caller has chosen. But if any member has an earlier deadline, m sends its heartbeat
// shortly after that deadline, to take over partitions or tasks. The exact time differs between members. The parameter
// "configured" is the interval between heartbeats in the configuration.
func (all *memberTable[M]) soonAfterDeadline(now time.Time, m M, planned, configured time.Duration) time.Duration {
	if all.nextDeadline.Sub(now) < planned {
		all.findNextDeadline() // the first deadline may be later now
	}
	left := max(all.nextDeadline.Sub(now), 0)
	if left >= planned {
		return planned
	}
	id, _ := m.ids()
	spread := fnv.New32a()
	_, _ = spread.Write([]byte(id)) // never fails
	later := time.Duration(spread.Sum32()%1000) * configured / waitingDivisor / 1000
	return min(planned, left+later+time.Millisecond)
}

// overdue reports whether a member missed a deadline, and the resulting trigger of a rebalance.
func (s *session) overdue(now time.Time) (late bool, trigger wire.RebalanceTrigger) {
	switch {
	case reached(s.sessionEnd, now):
		return true, wire.MemberExpired
	case reached(s.revokeDeadline, now), reached(s.joinDeadline, now), reached(s.syncDeadline, now):
		return true, wire.MemberTooSlow
	default:
		return false, ""
	}
}

// deadlines implements tableMember for all types of members.
func (s *session) deadlines() *session { return s }

// first returns the member's first deadline.
func (s *session) first() time.Time {
	return earlier(earlier(s.sessionEnd, s.revokeDeadline), earlier(s.joinDeadline, s.syncDeadline))
}

// ownedUntil returns the time at which the departing member last owned its partitions or tasks.
func (s *session) ownedUntil(t *turn, cause rebalanceCause) time.Time {
	if cause.trigger == wire.MemberExpired {
		return s.lastHeartbeat
	}
	return t.now
}
