package client_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// coordinatorLog stores the requests to a coordinator, in order, and can reject some of them.
type coordinatorLog struct {
	mu     sync.Mutex
	all    []wire.GroupRequest
	refuse func(wire.GroupRequest) error
}

func (a *coordinatorLog) receive(q wire.GroupRequest) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = append(a.all, q)
	if a.refuse != nil {
		return a.refuse(q)
	}
	return nil
}

func (a *coordinatorLog) setRefusal(f func(wire.GroupRequest) error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refuse = f
}

func (a *coordinatorLog) take() []wire.GroupRequest {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := a.all
	a.all = nil
	return all
}

// rejectCommits rejects every commit with a temporary error.
func rejectCommits(q wire.GroupRequest) error {
	if _, commit := q.(*wire.CommitOffsets); commit {
		return wire.CoordinatorNotAvailable
	}
	return nil
}

func TestMemberReadsRemainingPartitionWhileRevocationWaits(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 2)
		var a coordinatorLog
		b.FailGroups(a.receive)
		c := n.client()
		defer func() { _ = c.Close() }()
		for p := range int32(2) {
			fill(t, c, "t", p, "before")
		}
		one := join(t, c, client.WithClientID("one"))
		read(t, one, 2)
		a.setRefusal(rejectCommits)
		two := join(t, c, client.WithClientID("two"))
		for range 3 {
			fill(t, c, "t", 0, "next")
			if got := read(t, one, 1); string(got[0].Value) != "next" || got[0].Partition != 0 {
				t.Errorf("record = %+v, want \"next\" of partition 0", got[0])
			}
			poll(t, two) // the second member gets no partition, since the first one cannot commit
		}
		if len(two.Owned()) > 0 || len(one.Owned()) != 2 {
			t.Errorf("owned partitions = %v and %v, want both with the first member until its commit succeeds", one.Owned(), two.Owned())
		}
		a.setRefusal(nil)
		pollUntil(t, owns(two, 1), one, two)
		if b.Committed("g", "t", 1) != 1 {
			t.Errorf("committed offset of the revoked partition = %d, want 1", b.Committed("g", "t", 1))
		}
		leave(t, one, two)
	})
}

func TestMemberReleasesPartitionAfterCommitsFromOnRevoked(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 2)
		var a coordinatorLog
		b.FailGroups(a.receive)
		c := n.client()
		defer func() { _ = c.Close() }()
		var one *client.GroupConsumer
		one = join(t, c, client.WithClientID("one"), client.ManualCommit(), client.OnRevoked(func(revoked []client.PartitionName) {
			for i := range client.Offset(5) {
				one.CommitAsync(nil, client.GroupOffset{Topic: "t", Partition: revoked[0].Partition, Offset: i})
			}
		}))
		pollUntil(t, owns(one, 2), one)
		a.take()
		two := join(t, c, client.WithClientID("two"))
		pollUntil(t, owns(two, 1), one, two)
		commits := 0
		for _, q := range a.take() {
			switch q := q.(type) {
			case *wire.CommitOffsets:
				commits++
			case *wire.ConsumerHeartbeat:
				if string(q.Member) == one.MemberID() && q.OwnedTold && len(q.Owned) == 1 && len(q.Owned[0].Partitions) == 1 && commits < 5 {
					t.Errorf("commits before the partition was released = %d, want 5", commits)
				}
			}
		}
		if commits != 5 || b.Committed("g", "t", 1) != 4 {
			t.Errorf("commits = %d and committed offset = %d, want 5 and 4", commits, b.Committed("g", "t", 1))
		}
		leave(t, one, two)
	})
}

func TestMemberLeavesAfterMaxPollInterval(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		b.SetHeartbeatInterval(5 * time.Second)
		var a coordinatorLog
		b.FailGroups(a.receive)
		c := n.client()
		defer func() { _ = c.Close() }()
		var calls journal
		g := join(t, c, append(calls.options(), client.WithMaxPollInterval(time.Minute))...)
		pollUntil(t, owns(g, 1), g)
		a.take()
		left := func() bool {
			return slices.ContainsFunc(a.take(), func(q wire.GroupRequest) bool {
				h, ok := q.(*wire.ConsumerHeartbeat)
				return ok && h.MemberEpoch == wire.MemberLeaves
			})
		}
		time.Sleep(59 * time.Second) // virtual time
		if left() {
			t.Error("the member left within 59s without a Poll, want it to stay for 1m")
		}
		time.Sleep(7 * time.Second)
		if !left() {
			t.Error("the member has not left after 66s without a Poll, want it to leave after 1m")
		}
		poll(t, g)
		if got := calls.all(); len(got) < 2 || got[1] != "lost t/0" {
			t.Errorf("callbacks = %q, want the second to be: lost t/0", got)
		}
		pollUntil(t, owns(g, 1), g)
		leave(t, g)
	})
}

func TestMemberSurvivesSilentConnection(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		defer func() { _ = c.Close() }()
		var calls journal
		g := join(t, c, append(calls.options(), client.CommitEvery(time.Second))...)
		fill(t, c, "t", 0, "one")
		read(t, g, 1)
		n.mute()
		time.Sleep(3 * time.Second)
		fill(t, c, "t", 0, "two")
		if got := read(t, g, 1); string(got[0].Value) != "two" {
			t.Errorf("value = %q, want \"two\"", got[0].Value)
		}
		pollUntil(t, func() bool { return b.Committed("g", "t", 0) == 2 }, g)
		if got := calls.all(); len(got) != 1 {
			t.Errorf("callbacks = %q, want only one assignment", got)
		}
		leave(t, g)
	})
}

func TestHeartbeatRepeatsWholeStateAfterLostAnswer(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		var a coordinatorLog
		b.FailGroups(a.receive)
		c := n.client()
		defer func() { _ = c.Close() }()
		g := join(t, c)
		pollUntil(t, owns(g, 1), g)
		time.Sleep(time.Second)
		for _, q := range a.take()[2:] { // the first two requests belong to the join
			if h, ok := q.(*wire.ConsumerHeartbeat); ok && h.Subscribed && h.MemberEpoch > 0 {
				t.Errorf("heartbeat = %+v, want only the changed fields, since no earlier heartbeat has failed", h)
			}
		}
		once := true
		a.setRefusal(func(wire.GroupRequest) error {
			if once {
				once = false
				return wire.RequestTimedOut
			}
			return nil
		})
		time.Sleep(time.Second)
		again := slices.ContainsFunc(a.take(), func(q wire.GroupRequest) bool {
			h, ok := q.(*wire.ConsumerHeartbeat)
			return ok && h.Subscribed && h.OwnedTold && len(h.Owned) == 1 && h.MemberEpoch > 0
		})
		if !again {
			t.Error("no heartbeat with the whole state after a time-out, want one")
		}
		leave(t, g)
	})
}

// poll calls Poll once, for at most 100 ms.
func poll(t *testing.T, g *client.GroupConsumer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := g.Poll(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("Poll returned %v, want no error other than context.DeadlineExceeded", err)
	}
}

// leave closes members before the end of the synctest bubble.
func leave(t *testing.T, members ...*client.GroupConsumer) {
	t.Helper()
	for _, g := range members {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
}
