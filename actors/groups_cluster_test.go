package actors

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// billing starts three brokers with the topic "orders". The group "billing" has committed offset 1 of this topic.
func billing(t *testing.T) (cl *cluster, coordinator *testBroker) {
	t.Helper()
	cl = startCluster(t, 3)
	cl.awaitVoters(1, 2, 3)
	cl.awaitReady()
	cl.any().topic("orders", 1)
	cl.awaitTopic("orders")
	coordinator = cl.coordinator("billing")
	coordinator.commitOffset("billing", "orders", 1)
	return cl, coordinator
}

// A disconnected coordinator does not know its successor. The successor may have acknowledged newer offsets, so the
// disconnected coordinator must not answer clients any more.
func TestDisconnectedCoordinatorStopsBeforeTheNextOneAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, old := billing(t)
		defer cl.end()
		var other *testBroker
		for id, c := range cl.members {
			if id != old.Self() {
				cl.net.cut(id, old.Self())
				other = c
			}
		}
		commit := old.askAsync(commitOf(neighbourGroup(), "orders", 2))
		cl.awaitAtMost(metadata.SessionTimeout+10*time.Second, "another broker coordinates the group", func() bool {
			id, err := other.FindCoordinator(t.Context(), "billing")
			return err == nil && id != old.Self()
		})
		next := cl.coordinatorBy(other, "billing")
		if _, err := old.AskGroup(t.Context(), fetchOf("billing", "orders")); !errors.Is(err, wire.NotCoordinator) {
			t.Errorf("fetch of offsets from the old coordinator = %v, want NOT_COORDINATOR", err)
		}
		next.commitOffset("billing", "orders", 3)
		for id := range cl.members {
			if id != old.Self() {
				cl.net.heal(id, old.Self())
			}
		}
		if err := <-commit; err == nil {
			t.Error("the old coordinator acknowledged a commit while disconnected, want an error")
		}
		cl.awaitReady()
		cl.coordinator("billing").expectCommitted(neighbourGroup(), "orders", wire.NoOffset)
		cl.coordinator("billing").expectCommitted("billing", "orders", 3)
	})
}

// coordinatorBy returns a group's coordinator, according to the broker c.
func (cl *cluster) coordinatorBy(c *testBroker, group wire.GroupID) *testBroker {
	cl.t.Helper()
	id, err := c.FindCoordinator(cl.t.Context(), group)
	if err != nil {
		cl.t.Fatal(err)
	}
	return cl.members[id]
}

func TestEveryBrokerForwardsRequestsToTheCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, coordinator := billing(t)
		defer cl.end()
		cl.await("all coordinators have loaded their groups", func() bool {
			return coordinator.Forwarder().ListGroups(t.Context(), &wire.ListGroups{}).Err == nil
		})
		for id, c := range cl.members {
			offset := wire.Offset(10 + id)
			reply, err := c.Forwarder().AskGroup(t.Context(), commitOf("billing", "orders", offset))
			if err != nil || reply.Failure() != nil {
				t.Fatalf("commit forwarded by broker %d = %+v, %v, want no error", id, reply, err)
			}
			reply, err = c.Forwarder().AskGroup(t.Context(), fetchOf("billing", "orders"))
			if err != nil || reply.(*wire.FetchedOffsets).Offsets[0].Offset != offset {
				t.Errorf("offsets forwarded by broker %d = %+v, %v, want offset %d", id, reply, err, offset)
			}
			reply, err = c.Forwarder().AskGroup(t.Context(), &wire.DescribeGroup{Group: "billing"})
			if err != nil || reply.Failure() != nil || reply.(*wire.GroupDescription).Coordinator != coordinator.Self() {
				t.Errorf("description forwarded by broker %d = %+v, %v, want coordinator %d", id, reply, err, coordinator.Self())
			}
			list := c.Forwarder().ListGroups(t.Context(), &wire.ListGroups{})
			if list.Err != nil || len(list.Groups) != 1 || list.Groups[0].Coordinator != coordinator.Self() {
				t.Errorf("groups listed by broker %d = %+v, want only billing, with coordinator %d", id, list, coordinator.Self())
			}
		}
	})
}

func TestForwardedGroupRequestReachesTheNextCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, old := billing(t)
		defer cl.end()
		cl.kill(old.Self())
		for id, c := range cl.members {
			reply, err := c.Forwarder().AskGroup(t.Context(), fetchOf("billing", "orders"))
			if err != nil || reply.Failure() != nil || reply.(*wire.FetchedOffsets).Offsets[0].Offset != 1 {
				t.Errorf("offsets forwarded by broker %d after the coordinator died = %+v, %v, want offset 1", id, reply, err)
			}
		}
	})
}

func TestCommitIsNotAcknowledgedBelowMinISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, coordinator := billing(t)
		defer cl.end()
		shard := coordinator.billingShard()
		var others []wire.BrokerID
		for id := range cl.members {
			if id != coordinator.Self() {
				others = append(others, id)
			}
		}
		part := shard.Partition
		isr := func() int {
			state, _ := coordinator.sys.Image.Load().Partition(part.TP.Topic, part.TP.Partition)
			return len(state.ISR)
		}
		cl.kill(others[0])
		cl.await("the stopped broker has left the ISR", func() bool { return isr() == 2 })
		coordinator.commitOffset("billing", "orders", 2)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		cl.kill(others[1])
		if _, err := coordinator.AskGroup(ctx, commitOf("billing", "orders", 3)); err == nil {
			t.Error("a commit was acknowledged with one replica in sync, although min.insync.replicas is 2; want an error")
		}
		cl.startAll(others...)
		cl.awaitReady()
		cl.coordinator("billing").commitOffset("billing", "orders", 4)
		cl.coordinator("billing").expectCommitted("billing", "orders", 4)
	})
}

func TestOffsetsTopicGetsReplicasAsTheClusterGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		cl.any().topic("orders", 1)
		cl.coordinator("billing").commitOffset("billing", "orders", 1)
		for _, id := range []wire.BrokerID{2, 3} { // broker 3 joins while broker 2 still copies replicas
			cl.disks[id] = blankDisk(t)
			cl.start(id)
			time.Sleep(12 * time.Second) // virtual time
		}
		topic, _ := cl.any().View().Topic(wire.OffsetsTopic)
		cl.awaitAtMost(2*time.Minute, "all partitions have three in-sync replicas, and min.insync.replicas is 2", func() bool {
			config, _ := metadata.EffectiveTopicConfig(cl.any().sys.Image.Load().Image, wire.OffsetsTopic)
			for n := range topic.Partitions {
				if p, _ := cl.any().View().Partition(topic.ID, n); len(p.Replicas) != 3 || len(p.ISR) != 3 {
					return false
				}
			}
			return config.MinISR == 2
		})
		cl.coordinator("billing").commitOffset("billing", "orders", 2)
		cl.kill(cl.coordinator("billing").Self())
		cl.coordinator("billing").expectCommitted("billing", "orders", 2)
	})
}
