package clients

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// After the broker that coordinates a group is killed, another broker coordinates the group, and returns all committed offsets.
func TestGroupSurvivesKillOfCoordinatingBroker(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	eachProtocol(t, func(t *testing.T, k kind, how request) {
		cluster := startThree(t)
		c := newTestGroupAt(t, cluster.Kafka(), 4, 3)
		c.forgiving = true
		first, second := c.join(k, how), c.join(k, how)
		c.awaitShared(first, second)
		down := c.killCoordinator(cluster)
		c.expectCommitted()
		c.awaitShared(first, second)
		restart(t, down)

		third := c.join(k, how)
		if third.name == "kcat" {
			// If a broker dies while librdkafka 2.0 waits for its first metadata, the client may never send a JoinGroup request.
			c.awaitListed(3)
		}
		down = c.killCoordinator(cluster) // during the rebalance
		c.expectCommitted()
		c.awaitShared(first, second, third)
		restart(t, down)
	})
}

// startThree starts a cluster of three brokers for one test, with further flags.
func startThree(t *testing.T, flags ...string) *testbed.Cluster {
	t.Helper()
	ctx := context.Background() // the cluster is closed at the end of the test
	cluster, err := testbed.StartCluster(ctx, testbed.ClusterConfig{Binary: binary, Dir: t.TempDir(), Brokers: 3, Flags: append(flags, groupSettings...)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	if err := cluster.AwaitVoters(ctx); err != nil {
		t.Fatal(err)
	}
	return cluster
}

// awaitListed waits until the coordinator lists a number of members. A rebalance may still be under way.
func (c *testGroup) awaitListed(members int) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < settleLimit; time.Sleep(10 * time.Millisecond) {
		if groups, err := c.admin.DescribeGroups(c.t.Context(), c.group); err == nil && len(groups[c.group].Members) >= members {
			return
		}
	}
	c.t.Fatalf("after %s, the coordinator lists fewer than %d members", settleLimit, members)
}

// killCoordinator kills the broker that coordinates the group.
func (c *testGroup) killCoordinator(cluster *testbed.Cluster) *testbed.Member {
	c.t.Helper()
	found := c.admin.FindGroupCoordinators(c.t.Context(), c.group)
	if err := found.Error(); err != nil {
		c.t.Fatal(err)
	}
	m := cluster.Member(found[c.group].NodeID)
	if m == nil {
		c.t.Fatalf("coordinator = broker %d, want a broker of this cluster", found[c.group].NodeID)
	}
	testbed.KillAll(m)
	return m
}

func restart(t *testing.T, m *testbed.Member) {
	t.Helper()
	if err := m.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// expectCommitted fails unless the new coordinator returns all committed offsets with its first successful answer.
func (c *testGroup) expectCommitted() {
	c.t.Helper()
	began := time.Now()
	for {
		offsets, err := c.offsets()
		if err != nil && time.Since(began) < settleLimit {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		if err != nil {
			c.t.Fatal(err)
		}
		for partition, end := range c.produced {
			if got, ok := offsets.Lookup(c.topic, int32(partition)); !ok || got.Err != nil || got.At != end {
				c.t.Fatalf("%s after the kill, the committed offset of partition %d = %s, want %d", time.Since(began), partition, fmt.Sprint(got.At, got.Err), end)
			}
		}
		return
	}
}
