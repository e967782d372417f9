package group

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func (h *harness) history() []wire.Rebalance {
	h.t.Helper()
	reply := ask[*wire.GroupRebalances](h, &wire.GroupHistory{Group: "g"})
	wantError(h.t, reply.Err, wire.None)
	return reply.Rebalances
}

func TestHistoryContainsTriggerAndSlowestMember(t *testing.T) {
	h := newHarness(t)
	wantError(t, ask[*wire.GroupRebalances](h, &wire.GroupHistory{Group: "g"}).Err, wire.GroupIDNotFound)
	members := h.formGroup(2)
	q := joinRequest("")
	q.Reason = "scaled out"
	calls := []Call{h.call(q)}
	began := h.now
	h.advance(time.Second)
	calls = append(calls, h.call(joinRequest(members[0])))
	h.advance(3 * time.Second)
	calls = append(calls, h.call(joinRequest(members[1])))
	replyTo[*wire.JoinedGroup](h, calls[0])
	h.advance(2 * time.Second) // the leader computes the assignments
	h.config.InitialRebalanceDelay = 0
	h.stabilize(calls)

	r := h.history()[0]
	want := wire.Rebalance{
		Number: 2, Began: r.Began, Took: 6 * time.Second, Type: wire.ClassicGroup, Generation: 2,
		Trigger: wire.MemberJoined, Cause: "client-3", Detail: "scaled out", Members: 3,
		Slowest: members[1], SlowestTook: 4 * time.Second, Moved: 4, Complete: true,
	}
	if !r.Began.Equal(began) || len(r.Pauses) != 6 {
		t.Errorf("start of the rebalance = %v, want %v; pauses = %+v, want 6", r.Began, began, r.Pauses)
	}
	r.Pauses = nil
	if rebalancesDiffer(r, want) {
		t.Errorf("rebalance = %+v\nwant %+v", r, want)
	}
}

// rebalancesDiffer reports whether two rebalances differ in anything but their pauses.
func rebalancesDiffer(a, b wire.Rebalance) bool {
	a.Pauses, b.Pauses = nil, nil
	return a.Number != b.Number || !a.Began.Equal(b.Began) || a.Took != b.Took || a.Type != b.Type || a.Generation != b.Generation ||
		a.Trigger != b.Trigger || a.Cause != b.Cause || a.Detail != b.Detail || a.Members != b.Members ||
		a.Slowest != b.Slowest || a.SlowestTook != b.SlowestTook || a.Moved != b.Moved || a.Complete != b.Complete
}

// assign completes a rebalance in which all members have joined. It assigns partitions of the topic "orders".
func (h *harness) assign(leader wire.MemberID, shares map[wire.MemberID][]int32) {
	h.t.Helper()
	var assignments []wire.MemberAssignment
	for m, partitions := range shares {
		assignments = append(assignments, wire.MemberAssignment{Member: m, Assignment: assignmentBytes(partitions...)})
	}
	wantError(h.t, ask[*wire.SyncedGroup](h, syncRequest(leader, h.generation(), assignments...)).Err, wire.None)
	for m := range shares {
		wantError(h.t, ask[*wire.SyncedGroup](h, syncRequest(m, h.generation())).Err, wire.None)
	}
}

// formSingleMember forms a group with one member that owns two partitions.
func (h *harness) formSingleMember(q *wire.JoinGroup) wire.MemberID {
	h.t.Helper()
	call := h.call(q)
	h.advance(0)
	m := replyTo[*wire.JoinedGroup](h, call).Member
	h.assign(m, map[wire.MemberID][]int32{m: {0, 1}})
	return m
}

// cooperativeJoinRequest returns the JoinGroup of a member that keeps partitions of the topic "orders" while it joins.
func cooperativeJoinRequest(member wire.MemberID, owned ...int32) *wire.JoinGroup {
	q := joinRequest(member)
	q.Protocols[0].Metadata = cooperativeSubscription(topicPartitions{"orders", owned})
	return q
}

func TestPartitionPauseOfEagerMemberLastsFromJoinToAssignment(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.InitialRebalanceDelay = 0 })
	a := h.formSingleMember(joinRequest(""))
	call := h.call(joinRequest(""))
	h.advance(time.Second)
	h.call(joinRequest(a))
	b := replyTo[*wire.JoinedGroup](h, call).Member
	h.advance(2 * time.Second)
	h.assign(a, map[wire.MemberID][]int32{a: {0}, b: {1}})

	r := h.history()[0]
	if r.Moved != 1 || len(r.Pauses) != 2 {
		t.Fatalf("rebalance = %+v, want 1 moved partition and 2 pauses", r)
	}
	for i, want := range []wire.PartitionPause{
		{Topic: "orders", Partition: 0, Pause: 2 * time.Second, From: a, To: a},
		{Topic: "orders", Partition: 1, Pause: 2 * time.Second, From: a, To: b},
	} {
		if r.Pauses[i] != want {
			t.Errorf("pause = %+v, want %+v", r.Pauses[i], want)
		}
	}
}

func TestCooperativeRebalancePausesOnlyMovedPartitions(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.InitialRebalanceDelay = 0 })
	a := h.formSingleMember(cooperativeJoinRequest(""))
	call := h.call(cooperativeJoinRequest(""))
	h.advance(time.Second)
	h.call(cooperativeJoinRequest(a, 0, 1))
	b := replyTo[*wire.JoinedGroup](h, call).Member
	h.assign(a, map[wire.MemberID][]int32{a: {0}, b: {}}) // member a must revoke partition 1
	if r := h.history()[0]; r.Moved != 0 || len(r.Pauses) != 0 {
		t.Errorf("first rebalance = %+v, want no moved partition and no pause", r)
	}
	h.advance(time.Second)
	h.call(cooperativeJoinRequest(a, 0))
	h.advance(time.Second)
	h.call(cooperativeJoinRequest(b))
	h.assign(a, map[wire.MemberID][]int32{a: {0}, b: {1}}) // member b receives partition 1
	r := h.history()[0]
	want := wire.PartitionPause{Topic: "orders", Partition: 1, Pause: 2 * time.Second, From: a, To: b}
	if r.Moved != 1 || len(r.Pauses) != 1 || r.Pauses[0] != want {
		t.Errorf("second rebalance = %+v, want the pause %+v", r, want)
	}
}

func TestPartitionPauseStartsAtLastHeartbeatOfExpiredClassicMember(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.InitialRebalanceDelay = 0 })
	calls := []Call{h.call(cooperativeJoinRequest("")), h.call(cooperativeJoinRequest(""))}
	h.advance(0)
	a, b := replyTo[*wire.JoinedGroup](h, calls[0]).Member, replyTo[*wire.JoinedGroup](h, calls[1]).Member
	h.assign(a, map[wire.MemberID][]int32{a: {0}, b: {1}})
	h.advance(6 * time.Second)
	wantError(t, h.heartbeat(a), wire.None)
	h.advance(4 * time.Second) // now the last request of member b was 10 s ago
	h.advance(time.Second)
	h.call(cooperativeJoinRequest(a, 0))
	h.assign(a, map[wire.MemberID][]int32{a: {0, 1}})
	r := h.history()[0]
	want := wire.PartitionPause{Topic: "orders", Partition: 1, Pause: 11 * time.Second, From: b, To: a}
	if r.Trigger != wire.MemberExpired || r.Cause != b || len(r.Pauses) != 1 || r.Pauses[0] != want {
		t.Errorf("rebalance = %+v, want the pause %+v after member %s expired", r, want, b)
	}
}

func TestHistoryMarksInterruptedClassicRebalanceIncomplete(t *testing.T) {
	h := newHarness(t)
	h.completing(1)
	h.call(joinRequest(""))
	r := h.history()[0]
	if r.Complete || r.Number != 1 {
		t.Errorf("rebalance = %+v, want number 1, incomplete", r)
	}
}

func TestHistoryKeepsLastHundredRebalancesAfterFailover(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(1)
	h.skipReplayCheck = true // the failover below replays the log, too
	for range 149 {
		h.stabilize([]Call{h.call(joinRequest(members[0]))})
	}
	check := func() {
		t.Helper()
		all := h.history()
		if len(all) != historySlots || all[0].Number != 150 || all[99].Number != 51 {
			t.Fatalf("history has %d rebalances from %d to %d, want 100 from 51 to 150", len(all), all[len(all)-1].Number, all[0].Number)
		}
	}
	check()
	h.failover()
	check()
	h.stabilize([]Call{h.call(joinRequest(members[0]))})
	if got := h.history()[0].Number; got != 151 {
		t.Errorf("number of the next rebalance = %d, want 151", got)
	}
}

func TestHistoryTruncatesReasonOfClient(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(1)
	q := joinRequest(members[0])
	q.Reason = strings.Repeat("é", 1000)
	h.stabilize([]Call{h.call(q)})
	if got := h.history()[0].Detail; got != strings.Repeat("é", maxDetailBytes/2) {
		t.Errorf("reason has %d bytes: %q, want %d", len(got), got, maxDetailBytes)
	}
}

func TestHistoryKeepsLongestPauses(t *testing.T) {
	now := time.UnixMilli(1_700_000_000_000)
	var h history
	tu := &turn{now: now}
	h.begin(tu, "g", wire.Rebalance{Type: wire.ConsumerGroup, Trigger: wire.MemberLeft})
	for p := range int32(2000) {
		h.owned("orders", p, "a")
		h.revoked("orders", p, now)
		h.assigned("orders", p, "b", now.Add(time.Duration(p)*time.Millisecond))
	}
	h.finish(tu, "g", 1, 2, true)
	r, ok := DecodeRebalance(tu.records[0])
	if !ok || r.Moved != 2000 || len(r.Pauses) != maxPauses || r.Pauses[0].Pause != 1999*time.Millisecond {
		t.Errorf("decoded = %v, moved = %d, pauses = %d, first pause = %+v; want true, 2000, %d, and a first pause of 1.999s",
			ok, r.Moved, len(r.Pauses), r.Pauses[:min(1, len(r.Pauses))], maxPauses)
	}
}
