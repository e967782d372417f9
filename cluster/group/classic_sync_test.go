package group

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// completing brings a new group of n members into the state CompletingRebalance: all have joined, and none has sent
// SyncGroup. It returns the members, beginning with the group's leader.
func (h *harness) completing(n int) []wire.MemberID {
	h.t.Helper()
	var calls []Call
	for range n {
		calls = append(calls, h.call(joinRequest("")))
	}
	for h.g.classic.state == wire.GroupPreparingRebalance {
		h.advance(h.deadline.Sub(h.now))
	}
	var members []wire.MemberID
	for _, c := range calls {
		members = append(members, replyTo[*wire.JoinedGroup](h, c).Member)
	}
	h.wantState(wire.GroupCompletingRebalance)
	return members
}

func syncRequest(m wire.MemberID, generation wire.GenerationID, assignments ...wire.MemberAssignment) *wire.SyncGroup {
	return &wire.SyncGroup{Group: "g", Member: m, Generation: generation, Assignments: assignments}
}

func TestFollowersReceiveAssignmentsAfterLeaderSyncs(t *testing.T) {
	h := newHarness(t)
	members := h.completing(3)
	follower := h.call(syncRequest(members[1], 1))
	h.wantParked(follower)
	leader := ask[*wire.SyncedGroup](h, syncRequest(members[0], 1, wire.MemberAssignment{Member: members[1], Assignment: []byte("yours")}))
	if leader.Err != nil || len(leader.Assignment) != 0 || leader.Protocol != "range" || leader.ProtocolType != "consumer" {
		t.Errorf("reply to the leader = %+v, want protocol \"range\" and no assignment", leader)
	}
	if got := replyTo[*wire.SyncedGroup](h, follower); string(got.Assignment) != "yours" {
		t.Errorf("assignment of the follower = %+v, want the bytes 'yours'", got)
	}
	if got := ask[*wire.SyncedGroup](h, syncRequest(members[2], 1)); got.Err != nil || len(got.Assignment) != 0 {
		t.Errorf("reply to a late member without assignment = %+v, want an empty assignment", got)
	}
}

func TestSyncGroupEmitsRecordTogetherWithAnswer(t *testing.T) {
	// An answer waits until the records that were emitted with it are committed.
	h := newHarness(t)
	members := h.completing(1)
	before := len(h.log)
	h.calls++
	e := h.g.Handle(syncRequest(members[0], 1), h.calls, h.view, h.now)
	if len(e.Records) == 0 || len(e.Answers) != 1 || before != 1 {
		t.Errorf("records before the SyncGroup = %d, records with it = %d, answers = %d; want 1, at least 1, and 1", before, len(e.Records), len(e.Answers))
	}
}

// The log has each generation before the members receive its number. Otherwise a new coordinator would give the same
// number to another generation, and would accept a late offset commit of the earlier generation.
func TestNewCoordinatorKeepsGenerationWithoutAssignments(t *testing.T) {
	h := newHarness(t)
	members := h.completing(2)
	generation := h.generation()
	h.failover()
	h.wantState(wire.GroupPreparingRebalance)
	if h.generation() != generation {
		t.Fatalf("loaded generation = %d, want %d, which the members know", h.generation(), generation)
	}
	wantError(t, h.heartbeat(members[0]), wire.RebalanceInProgress)
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest(members[0], generation)).Err, wire.RebalanceInProgress)
	var calls []Call
	for _, m := range members {
		calls = append(calls, h.call(joinRequest(m)))
	}
	for _, c := range calls {
		if got := replyTo[*wire.JoinedGroup](h, c); got.Err != nil || got.Generation != generation+1 {
			t.Errorf("reply after the failover = %+v, want generation %d", got, generation+1)
		}
	}
}

func TestInvalidSyncGroupIsRejected(t *testing.T) {
	for name, c := range map[string]struct {
		change func(q *wire.SyncGroup)
		want   wire.ErrorCode
	}{
		"an unknown member":     {func(q *wire.SyncGroup) { q.Member = "unknown" }, wire.UnknownMemberID},
		"an unknown instance":   {func(q *wire.SyncGroup) { q.Instance = "i" }, wire.UnknownMemberID},
		"an older generation":   {func(q *wire.SyncGroup) { q.Generation = 0 }, wire.IllegalGeneration},
		"a later generation":    {func(q *wire.SyncGroup) { q.Generation = 2 }, wire.IllegalGeneration},
		"another protocol type": {func(q *wire.SyncGroup) { q.ProtocolType = "connect" }, wire.InconsistentGroupProtocol},
		"another protocol":      {func(q *wire.SyncGroup) { q.Protocol = "sticky" }, wire.InconsistentGroupProtocol},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members := h.completing(1)
			q := syncRequest(members[0], 1)
			c.change(q)
			wantError(t, ask[*wire.SyncedGroup](h, q).Err, c.want)
			h.wantState(wire.GroupCompletingRebalance)
		})
	}
	h := newHarness(t)
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest("unknown", 1)).Err, wire.UnknownMemberID)
}

func TestParkedSyncGroupGetsErrorWhenNewRebalanceBegins(t *testing.T) {
	h := newHarness(t)
	members := h.completing(2)
	follower := h.call(syncRequest(members[1], 1))
	h.call(joinRequest(""))
	wantError(t, replyTo[*wire.SyncedGroup](h, follower).Err, wire.RebalanceInProgress)
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest(members[0], 1)).Err, wire.RebalanceInProgress)
}

func TestLeaderThatDoesNotSyncIsRemoved(t *testing.T) {
	h := newHarness(t)
	members := h.completing(2)
	follower := h.call(syncRequest(members[1], 1))
	for range 60 {
		h.wantParked(follower)
		h.advance(time.Second)
		if h.g.classic.member(members[0]) != nil {
			wantError(t, h.heartbeat(members[0]), wire.None)
		}
	}
	wantError(t, replyTo[*wire.SyncedGroup](h, follower).Err, wire.RebalanceInProgress)
	h.wantState(wire.GroupPreparingRebalance)
	if r := h.g.history.ongoing; r.Trigger != wire.NoAssignmentCame || r.Cause != members[0] {
		t.Errorf("present rebalance = %+v, want NoAssignmentCame caused by %s", r.Rebalance, members[0])
	}
	rejoined := h.call(joinRequest(members[1]))
	if joined := replyTo[*wire.JoinedGroup](h, rejoined); joined.Leader != members[1] || joined.Generation != 2 {
		t.Errorf("reply to the follower that joined again = %+v, want generation 2 led by %s", joined, members[1])
	}
}

func TestCauseOfRebalanceIsLeaderIfLeaderAndFollowerDoNotSync(t *testing.T) {
	h := newHarness(t)
	members := h.completing(3)
	h.call(syncRequest(members[2], 1))
	for h.g.classic.state == wire.GroupCompletingRebalance {
		wantError(t, h.heartbeat(members[0]), wire.None)
		wantError(t, h.heartbeat(members[1]), wire.None)
		h.advance(time.Second)
	}
	if r := h.g.history.ongoing; r.Trigger != wire.NoAssignmentCame || r.Cause != members[0] {
		t.Errorf("present rebalance = %+v, want NoAssignmentCame caused by the former leader %s", r.Rebalance, members[0])
	}
}

func TestFollowerThatDoesNotSyncIsRemoved(t *testing.T) {
	h := newHarness(t)
	members := h.completing(2)
	ask[*wire.SyncedGroup](h, syncRequest(members[0], 1))
	h.wantState(wire.GroupStable)
	for range 59 {
		h.advance(time.Second)
		wantError(t, h.heartbeat(members[0]), wire.None)
		wantError(t, h.heartbeat(members[1]), wire.None)
	}
	h.advance(time.Second)
	h.wantState(wire.GroupPreparingRebalance)
	wantError(t, h.heartbeat(members[1]), wire.UnknownMemberID)
	if r := h.g.history.ongoing; r.Trigger != wire.MemberTooSlow || r.Cause != members[1] {
		t.Errorf("present rebalance = %+v, want MemberTooSlow caused by %s", r.Rebalance, members[1])
	}
}

func TestOversizedAssignmentsAreRejected(t *testing.T) {
	h := newHarness(t)
	members := h.completing(2)
	follower := h.call(syncRequest(members[1], 1))
	huge := wire.MemberAssignment{Member: members[1], Assignment: make([]byte, h.config.MaxRecordBytes)}
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest(members[0], 1, huge)).Err, wire.UnknownServerError)
	wantError(t, replyTo[*wire.SyncedGroup](h, follower).Err, wire.UnknownServerError)
	h.wantState(wire.GroupPreparingRebalance)
}

func TestLargestAssignmentFitsIntoRecordWithLongLeaderID(t *testing.T) {
	h := newHarness(t, func(c *Config) {
		c.MaxRecordBytes = 200_000
		c.NewMemberID = func(name string) wire.MemberID { return wire.MemberID(name + "-00000000-0000-0000-0000-000000000000") }
	})
	q := joinRequest("")
	q.ClientID = strings.Repeat("c", maxNameBytes)
	call := h.call(q)
	h.advance(h.deadline.Sub(h.now))
	leader := replyTo[*wire.JoinedGroup](h, call).Member
	largest := wire.MemberAssignment{Member: leader, Assignment: make([]byte, h.config.MaxRecordBytes-h.g.classic.recordBytes(nil))}
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest(leader, 1, largest)).Err, wire.None) // the harness checks the size of the record
}

// The record of a group contains the previous assignments until the group's leader sends new ones.
func TestJoinIsRejectedWhenRecordCannotHoldPreviousAssignments(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.MaxRecordBytes = 20_000 })
	members := h.completing(1)
	large := wire.MemberAssignment{Member: members[0], Assignment: make([]byte, h.config.MaxRecordBytes*6/10)}
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest(members[0], 1, large)).Err, wire.None)
	q := joinRequest("")
	q.Protocols[0].Metadata = make([]byte, h.config.MaxRecordBytes*6/10)
	wantError(t, ask[*wire.JoinedGroup](h, q).Err, wire.GroupMaxSizeReached)
	q.Protocols[0].Metadata = make([]byte, h.config.MaxRecordBytes*3/10)
	h.call(q)
	h.call(joinRequest(members[0])) // the harness checks the size of the record
	h.wantState(wire.GroupCompletingRebalance)
}

func TestRepeatedJoinOfNewMemberStaysParkedLongerThanSession(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(1)
	id := h.requestMemberID().Member
	h.call(joinRequest(id))
	again := h.call(joinRequest(id))
	for range 4 {
		h.advance(9 * time.Second)
		wantError(t, h.heartbeat(members[0]), wire.RebalanceInProgress)
	}
	h.wantParked(again)
}

func TestNewCoordinatorLoadsLastStableGeneration(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(2)
	h.call(joinRequest(members[0])) // this rebalance does not complete before the failover
	h.failover()
	h.wantState(wire.GroupStable)
	wantError(t, h.heartbeat(members[1]), wire.None)
	wantError(t, h.commit(members[1], 5), wire.None)
	again := h.call(joinRequest(members[0]))
	h.wantParked(again) // a join of the leader starts a rebalance
	h.wantState(wire.GroupPreparingRebalance)
	replyTo[*wire.JoinedGroup](h, h.call(joinRequest(members[1])))
	if g := replyTo[*wire.JoinedGroup](h, again).Generation; g != 2 {
		t.Errorf("generation after the failover and a rebalance = %d, want 2", g)
	}
}

func TestLoadingRenewsSessions(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(2)
	h.advance(9 * time.Second)
	wantError(t, h.heartbeat(members[0]), wire.None)
	h.failover()
	h.advance(9 * time.Second)
	wantError(t, h.heartbeat(members[0]), wire.None)
	wantError(t, h.heartbeat(members[1]), wire.None)
}
