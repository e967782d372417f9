package actors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	coordinators "github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// withOrders runs a test in virtual time, with one broker that has the topic "orders".
func withOrders(t *testing.T, test func(t *testing.T, c *testBroker)) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.topic("orders", 1)
		test(t, c)
	})
}

// askWithRetry sends a request to the coordinator of its group. After a retriable error it tries again, for up to a
// minute.
func (c *testBroker) askWithRetry(q wire.GroupRequest) (wire.GroupReply, error) {
	c.t.Helper()
	var err error
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(100 * time.Millisecond) { // virtual time
		var reply wire.GroupReply
		if reply, err = c.AskGroup(c.t.Context(), q); err == nil || !wire.Code(err).Retriable() {
			return reply, err
		}
	}
	return nil, err
}

// commitOffset commits an offset for the first partition of a topic. The request names no member of the group, like a
// request of a command-line tool.
func (c *testBroker) commitOffset(group wire.GroupID, topic string, offset wire.Offset) {
	c.t.Helper()
	reply, err := c.askWithRetry(commitOf(group, topic, offset))
	if err == nil {
		err = errors.Join(reply.Failure(), reply.(*wire.CommittedOffsets).Errs[0])
	}
	if err != nil {
		c.t.Fatalf("commit of offset %d in group %s = %v, want no error", offset, group, err)
	}
}

// commitOf returns the request that commitOffset sends.
func commitOf(group wire.GroupID, topic string, offset wire.Offset) *wire.CommitOffsets {
	return &wire.CommitOffsets{Group: group, Generation: wire.NoGeneration, Offsets: []wire.OffsetCommit{
		{Topic: topic, Offset: offset, LeaderEpoch: wire.NoEpoch},
	}}
}

// largeCommitOf returns a request that commits the same offset several times, each with 400 bytes of metadata.
func largeCommitOf(group wire.GroupID, topic string, offset wire.Offset, times int) *wire.CommitOffsets {
	q := commitOf(group, topic, offset)
	q.Offsets[0].Metadata = strings.Repeat("m", 400)
	q.Offsets = slices.Repeat(q.Offsets, times)
	return q
}

// committed returns the offset that a group has committed for the first partition of a topic, or NoOffset.
func (c *testBroker) committed(group wire.GroupID, topic string) wire.Offset {
	c.t.Helper()
	reply, err := c.askWithRetry(fetchOf(group, topic))
	if err == nil {
		err = reply.Failure()
	}
	if err != nil {
		c.t.Fatalf("fetch of the offsets of group %s = %v, want no error", group, err)
	}
	return reply.(*wire.FetchedOffsets).Offsets[0].Offset
}

// expectCommitted fails the test if the group has committed another offset than want in the first partition of the topic.
func (c *testBroker) expectCommitted(group wire.GroupID, topic string, want wire.Offset) {
	c.t.Helper()
	if got := c.committed(group, topic); got != want {
		c.t.Errorf("offset of group %s in topic %s = %d, want %d", group, topic, got, want)
	}
}

// fetchOf returns a request for the offset that a group has committed for the first partition of a topic.
func fetchOf(group wire.GroupID, topic string) *wire.FetchOffsets {
	return &wire.FetchOffsets{Group: group, MemberEpoch: wire.UnknownMemberEpoch, Topics: []wire.NamedPartitions{{Topic: topic, Partitions: []int32{0}}}}
}

// askAsync sends a request without waiting for the reply. The channel that it returns gets the error of the reply, or
// nil.
func (c *testBroker) askAsync(q wire.GroupRequest) <-chan error {
	outcome := make(chan error, 1)
	go func() {
		reply, err := c.AskGroup(c.t.Context(), q)
		if err == nil {
			err = reply.Failure()
		}
		outcome <- err
	}()
	return outcome
}

// expectNoReply fails the test if a request of askAsync has been answered already. The last parameter describes the request.
// The failure message has this text after the words "the reply": for example, "to a commit before the fsync".
func expectNoReply(t *testing.T, outcome <-chan error, request string) {
	t.Helper()
	synctest.Wait()
	select {
	case err := <-outcome:
		t.Fatalf("the reply %s has arrived already, with error %v; want no reply yet", request, err)
	default:
	}
}

// billingShard returns the shard that coordinates the group "billing". A shard is the coordinator of all groups in one
// partition of the offsets topic. After a broker's start, the shard needs a moment to load.
func (c *testBroker) billingShard() *coordinators.Shard {
	c.t.Helper()
	shard, err := c.groups.Shard("billing")
	for begun := time.Now(); err != nil && time.Since(begun) < 10*time.Second; {
		time.Sleep(10 * time.Millisecond)
		shard, err = c.groups.Shard("billing")
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return shard
}

// coordinated reports whether a group has an actor on this broker.
func (c *testBroker) coordinated(group wire.GroupID) bool {
	_, err := c.groups.Find(group)
	return err == nil
}

func TestCommittedOffsetsSurviveRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		c.topic("orders", 1)
		for restarts := range 3 {
			// After a panic of a group's actor, the broker loads the group from the log again. This must also work before the
			// broker's first append since its restart.
			if restarts > 0 {
				c.committed("group-0", "orders")
				if err := c.Kill("group/group-0", "panic"); err != nil {
					t.Fatal(err)
				}
			}
			for n := range 10 {
				group := wire.GroupID(fmt.Sprint("group-", n))
				if restarts > 0 {
					if got := c.committed(group, "orders"); got != wire.Offset(100*(restarts-1)+n) {
						t.Fatalf("offset of group %s after restart %d = %d, want %d", group, restarts, got, 100*(restarts-1)+n)
					}
				}
				c.commitOffset(group, "orders", wire.Offset(100*restarts+n))
			}
			c.expectCommitted("unknown", "orders", wire.NoOffset)
			c.end()
			c = start(t, disk)
		}
		c.end()
	})
}

// A consumer that chooses its partitions itself (assign instead of subscribe) can commit offsets with an empty group
// id.
func TestGroupWithEmptyIDKeepsOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		c.topic("orders", 1)
		c.commitOffset("", "orders", 7)
		c.end()
		c = start(t, disk)
		defer c.end()
		c.expectCommitted("", "orders", 7)
		if _, err := c.askWithRetry(&wire.JoinGroup{}); !errors.Is(err, wire.InvalidGroupID) {
			t.Errorf("JoinGroup with an empty group id = %v, want INVALID_GROUP_ID", err)
		}
		if reply, err := c.askWithRetry(&wire.DeleteGroup{}); err != nil || reply.Failure() != nil {
			t.Errorf("DeleteGroup with an empty group id = %+v, %v, want no error", reply, err)
		}
		c.expectCommitted("", "orders", wire.NoOffset)
	})
}

func TestCoordinatorMovesWithTheLeaderOfItsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, coordinator := billing(t)
		defer cl.end()
		for _, c := range cl.members {
			if c.Self() == coordinator.Self() {
				continue
			}
			if _, err := c.AskGroup(t.Context(), fetchOf("billing", "orders")); !errors.Is(err, wire.NotCoordinator) {
				t.Errorf("fetch of offsets from broker %d = %v, want NOT_COORDINATOR", c.Self(), err)
			}
		}
		cl.kill(coordinator.Self())
		next := cl.coordinator("billing")
		next.expectCommitted("billing", "orders", 1)
		next.commitOffset("billing", "orders", 8)
	})
}

// coordinator waits until a running broker coordinates the group, and returns that broker.
func (cl *cluster) coordinator(group wire.GroupID) (found *testBroker) {
	cl.t.Helper()
	cl.await("a running broker coordinates "+string(group), func() bool {
		id, err := cl.any().FindCoordinator(cl.t.Context(), group)
		found = cl.members[id]
		return err == nil && found != nil
	})
	return found
}

func TestBrokerThatHasNamedItselfAsCoordinatorDoesNotSendClientAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		cl.awaitReady()
		c := cl.coordinatorBy(cl.any(), "billing")
		for i := range 200 { // most partitions of the new topic are not open yet
			if _, err := c.groups.Shard(wire.GroupID(fmt.Sprint(i))); err != nil && !errors.Is(err, wire.CoordinatorLoadInProgress) {
				t.Fatalf("coordinator of group %d: %v, want it ready or loading", i, err)
			}
		}
	})
}

func TestConcurrentRequestsCreateTheOffsetsTopicOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		var all sync.WaitGroup
		for range 5 {
			for _, c := range cl.members {
				all.Go(func() {
					_, err := c.FindCoordinator(t.Context(), "billing")
					if err != nil && !errors.Is(err, wire.CoordinatorNotAvailable) {
						t.Errorf("FindCoordinator at broker %d = %v, want no error or COORDINATOR_NOT_AVAILABLE", c.Self(), err)
					}
				})
			}
		}
		all.Wait()
		cl.awaitTopic(wire.OffsetsTopic)
		topic, _ := cl.any().View().Topic(wire.OffsetsTopic)
		state, _ := cl.any().View().Partition(topic.ID, 0)
		if topic.Partitions != 50 || len(state.Replicas) != 3 || !topic.Internal {
			t.Errorf("offsets topic = %+v, %+v, want an internal topic with 50 partitions and 3 replicas", topic, state)
		}
		found := cl.coordinator("billing").Self()
		for _, c := range cl.members {
			if id, err := c.FindCoordinator(t.Context(), "billing"); err != nil || id != found {
				t.Errorf("coordinator according to broker %d = %d, %v, want %d", c.Self(), id, err, found)
			}
		}
	})
}

func TestClientsCannotChangeTheOffsetsTopic(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		topic, _ := c.View().Topic(wire.OffsetsTopic)
		_, err := c.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic.ID, Partition: partitionOf("billing"), Before: wire.NoOffset})
		if !errors.Is(err, wire.InvalidTopic) {
			t.Errorf("DeleteRecords in the offsets topic = %v, want INVALID_TOPIC_EXCEPTION", err)
		}
		if deleted := c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: wire.OffsetsTopic}}); !errors.Is(deleted[0].Err, wire.InvalidTopic) {
			t.Errorf("DeleteTopics of the offsets topic = %v, want INVALID_TOPIC_EXCEPTION", deleted[0].Err)
		}
		c.expectCommitted("billing", "orders", 1)
	})
}

func TestOffsetCommitIsAnsweredAfterTheFsync(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		commit := c.askAsync(commitOf("billing", "orders", 2))
		expectNoReply(t, commit, "to the commit before the fsync")
		fetch := c.askAsync(fetchOf("billing", "orders"))
		expectNoReply(t, fetch, "to a fetch of offsets before the fsync")
		if err := <-c.askAsync(fetchOf("shipping", "orders")); err != nil {
			t.Errorf("fetch of offsets of another group = %v, want no error", err)
		}
		gate.Release()
		if err := errors.Join(<-commit, <-fetch); err != nil {
			t.Errorf("replies to the commit and the fetch after the fsync = %v, want no error", err)
		}
		c.expectCommitted("billing", "orders", 2)
	})
}

func TestDeletedGroupHasNoActor(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		for round := range 3 {
			c.commitOffset("billing", "orders", wire.Offset(round))
			if reply, err := c.askWithRetry(&wire.DeleteGroup{Group: "billing"}); err != nil || reply.Failure() != nil {
				t.Fatalf("DeleteGroup = %+v, %v, want no error", reply, err)
			}
			synctest.Wait()
			if c.coordinated("billing") {
				t.Fatal("the deleted group has an actor, want none")
			}
			c.expectCommitted("billing", "orders", wire.NoOffset)
			synctest.Wait()
			if c.coordinated("billing") {
				t.Fatal("the group has an actor after a fetch of its offsets, want none")
			}
		}
		synctest.Wait()
		if list := c.ListGroups(t.Context(), &wire.ListGroups{}); len(list.Groups) != 0 {
			t.Errorf("groups = %+v, want none", list.Groups)
		}
	})
}

func TestOffsetsOfADeletedTopicAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		c.topic("orders", 1)
		c.topic("returns", 1)
		c.commitOffset("billing", "orders", 1)
		c.commitOffset("billing", "returns", 2)
		c.commitOffset("shipping", "orders", 3) // after the restart, the group "shipping" has no actor, since no client uses it
		c.end()
		c = start(t, disk)
		if got := c.committed("billing", "orders"); got != 1 {
			t.Fatalf("offset after the restart = %d, want 1", got)
		}
		if deleted := c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}}); deleted[0].Err != nil {
			t.Fatal(deleted[0].Err)
		}
		c.topic("orders", 1)
		for _, group := range []wire.GroupID{"billing", "shipping"} {
			c.expectCommitted(group, "orders", wire.NoOffset)
		}
		c.expectCommitted("billing", "returns", 2)
		c.end()
	})
}

// partitionOf returns the partition of the offsets topic that has the records of a group.
func partitionOf(id wire.GroupID) int32 { return id.Partition(50) }
