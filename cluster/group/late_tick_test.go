package group

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// stall advances the clock without ticks, as if the process were suspended. Then it runs one tick,
// which is late.
func (h *harness) stall(still time.Duration) {
	h.t.Helper()
	h.now = h.now.Add(still)
	h.apply(h.g.Tick(h.view, h.now))
}

func TestLateTickDoesNotExpireMembers(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(3)
	h.stall(time.Minute)
	h.wantState(wire.GroupStable)
	for _, m := range members[:2] {
		wantError(t, h.heartbeat(m), wire.None)
	}
	h.advance(9 * time.Second)
	for _, m := range members[:2] {
		wantError(t, h.heartbeat(m), wire.None)
	}
	h.advance(time.Second) // the third member has sent nothing since the late tick
	h.wantState(wire.GroupPreparingRebalance)
	if h.g.classic.member(members[2]) != nil {
		t.Errorf("member without heartbeats after its session timeout = %+v, want it removed", h.g.classic.member(members[2]))
	}
}

func TestLateTickExtendsJoinDeadline(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(2)
	newcomer := h.call(joinRequest(""))
	h.stall(10 * time.Minute)
	h.wantParked(newcomer)
	first, second := h.call(joinRequest(members[0])), h.call(joinRequest(members[1]))
	for _, call := range []Call{first, second, newcomer} {
		if joined := replyTo[*wire.JoinedGroup](h, call); joined.Err != nil || joined.Generation != 2 {
			t.Errorf("reply after the late tick = %+v, want generation 2", joined)
		}
	}
}

func TestLateTickExtendsSyncDeadline(t *testing.T) {
	h := newHarness(t)
	members := h.completing(2)
	h.stall(10 * time.Minute)
	follower := h.call(syncRequest(members[1], 1))
	wantError(t, ask[*wire.SyncedGroup](h, syncRequest(members[0], 1)).Err, wire.None)
	wantError(t, replyTo[*wire.SyncedGroup](h, follower).Err, wire.None)
}

func TestLateTickKeepsPendingMembers(t *testing.T) {
	h := newHarness(t)
	id := h.requestMemberID().Member
	h.stall(time.Minute)
	h.wantParked(h.call(joinRequest(id)))
}

func TestLateTickDoesNotExpireConsumerMembers(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 4})
	one, two, three := h.client("a", "t").join(), h.client("b", "t").join(), h.client("c", "t").join()
	h.stabilize(one, two, three)
	h.now = h.now.Add(10 * time.Minute)
	h.apply(h.g.Tick(h.view, h.now))
	for range 10 {
		one.heartbeat()
		two.heartbeat()
		if one.err != nil || two.err != nil {
			t.Fatalf("heartbeats after the late tick returned %v and %v, want no errors", one.err, two.err)
		}
		h.advance(5 * time.Second)
	}
	three.heartbeat()
	three.wantError(wire.UnknownMemberID)
}

func TestLateTickExtendsRevocationDeadline(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 2})
	first := h.client("first", "t").join()
	first.adoptAssignment()
	h.client("second", "t").join()
	first.heartbeat() // must revoke one partition
	h.now = h.now.Add(10 * time.Minute)
	h.apply(h.g.Tick(h.view, h.now))
	first.heartbeat()
	if first.err != nil {
		t.Errorf("heartbeat after the late tick returned %v, want no error", first.err)
	}
}
