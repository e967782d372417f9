package clients

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The coordinator actor of a group crashes during a rebalance. The rebalance cannot end before the crash, because a member has all partitions and does
// not return them. The other members get the partitions once this member has left the group.
func TestRebalanceSurvivesCrashOfCoordinatorActor(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	eachProtocol(t, func(t *testing.T, k kind, how request) {
		c := newTestGroup(t, 2)
		holder := newRawClient(t)
		holder.topic, holder.assignor = c.topic, how.Assignor
		holder.timeoutMillis = 300_000 // the holder must stay in the group while the programs of the other members start
		eventually(t, "the group has a coordinator", func() bool { return holder.fetchAll(c.group) == "NONE" })
		leave := holder.holdAll(c.group, how.Protocol)
		first, second := c.join(k, how), c.join(k, how)
		for _, how := range []string{"panic", "stop"} {
			c.awaitRebalance()
			killActor(t, "group/"+c.group, how)
		}
		c.awaitRebalance()
		eventually(t, "the member with all partitions has left", func() bool { return leave() == "NONE" })
		c.awaitShared(first, second)
	})
}

// holdAll forms a group with one member, which has all partitions and does not return them. The returned function makes this
// member leave the group.
func (a *rawClient) holdAll(group, protocol string) (leave func() string) {
	a.t.Helper()
	if protocol == modern {
		stop := a.beatOn(a.heartbeatRequest(group, a.joinedModern(group, nil)))
		return func() string {
			stop()
			return a.beat(a.heartbeatRequest(group, -1))
		}
	}
	member, _ := a.joined(group, nil)
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group, q.Members = group, []kmsg.LeaveGroupRequestMember{{MemberID: member}}
	return func() string { return named(ask[*kmsg.LeaveGroupResponse](a, q).ErrorCode) }
}

// beatOn sends heartbeats of a KIP-848 member until stop is called. It ignores the answers.
func (a *rawClient) beatOn(q *kmsg.ConsumerGroupHeartbeatRequest) (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(heartbeatInterval)
		defer tick.Stop()
		for ctx.Err() == nil {
			_, _ = a.client.SeedBrokers()[0].Request(ctx, q) // the group may have no coordinator actor at the moment
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
	}()
	stop = func() { cancel(); <-done }
	a.t.Cleanup(stop)
	return stop
}

// awaitRebalance waits until a rebalance of the group is in progress.
func (c *testGroup) awaitRebalance() {
	c.t.Helper()
	eventually(c.t, "a rebalance is in progress", func() bool {
		groups, err := c.admin.ListGroups(c.t.Context())
		busy := []string{"PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"}
		return err == nil && slices.Contains(busy, groups[c.group].State)
	})
}

// eventually waits until holds returns true.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	eventuallyWithin(t, settleLimit, what, holds)
}

// eventuallyWithin waits until holds returns true, and fails the test after the limit.
func eventuallyWithin(t *testing.T, limit time.Duration, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(limit); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("condition not reached within %s: %s", limit, what)
		}
	}
}
