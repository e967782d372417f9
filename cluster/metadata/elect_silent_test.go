package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// silence makes the given brokers silent, and all other brokers not silent. A silent broker may be dead, but is not fenced
// yet.
func (c *cluster) silence(silent ...wire.BrokerID) {
	c.env.Silent = func(id wire.BrokerID) bool { return slices.Contains(silent, id) }
}

// restart registers the next process of a broker. The broker is fenced until it is ready.
func (c *cluster) restart(id wire.BrokerID) {
	c.t.Helper()
	b, _ := c.img.Registration(id)
	again := registration(id, b.Incarnation+1)
	again.Fenced = true
	if reply := c.do(again).(RegisteredBroker); reply.Err != nil {
		c.t.Fatal(reply.Err)
	}
}

// pair returns a partition on brokers 1 and 2, in that order. Either replica can commit records alone.
func pair(t *testing.T) (*cluster, wire.TopicID) {
	c := newCluster(t, 2)
	topic := wire.NewTopic{Name: "t", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1, 2}}}
	return c, c.do(CreateTopics{Topics: []wire.NewTopic{topic}}).([]wire.CreatedTopic)[0].ID
}

func TestLeaderThatIsNotSilentStaysWhenItsFollowerRestarts(t *testing.T) {
	c, id := pair(t)
	c.silence(2)
	c.restart(2)
	c.expect(id, 0, want{1, [2]int32{0, 1}, ids{1}, nil})
}

func TestReplicaStaysEligibleWhileTheOthersAreSilent(t *testing.T) {
	for restarts := wire.BrokerID(1); restarts <= 2; restarts++ { // the broker that restarts: leader 1 or follower 2
		silent := 3 - restarts
		leaderless := func() (*cluster, wire.TopicID) {
			c, id := pair(t)
			c.silence(silent)
			c.restart(restarts)
			c.expect(id, 0, want{wire.NoBroker, [2]int32{1, 1}, ids{silent}, ids{restarts}})
			return c, id
		}
		c, id := leaderless()
		c.silence()
		c.do(ElectReported{Patient: true})
		c.expect(id, 0, want{silent, [2]int32{2, 2}, ids{silent}, nil})

		c, id = leaderless()
		c.fence(false, restarts)
		c.expect(id, 0, want{wire.NoBroker, [2]int32{2, 2}, ids{silent}, ids{restarts}})
		c.fence(true, silent)
		c.expect(id, 0, want{restarts, [2]int32{3, 3}, ids{restarts}, nil})
	}
}

// diedInShutdown returns a partition on brokers 1 and 2 whose leader 1 has died while it was shutting down. Broker 2 is in sync.
func diedInShutdown(t *testing.T) (*cluster, wire.TopicID) {
	t.Helper()
	c, id := pair(t)
	c.fence(true, 2)
	b, _ := c.img.Registration(1)
	// Broker 1 stays the leader, since broker 2 is fenced.
	c.do(ChangeBrokers{Brokers: []BrokerState{{ID: 1, Epoch: b.Epoch, ShuttingDown: true}}})
	c.fence(false, 2)
	c.silence(2) // so that broker 2 does not become the leader when it joins the ISR
	c.mustJoin(id, 1, 2)
	if p := c.partition(id, 0); p.Leader != 1 || !slices.Equal(p.ISR, ids{1, 2}) {
		t.Fatalf("partition before the leader dies = %+v, want leader 1 and ISR [1 2]", p)
	}
	c.silence(1)
	return c, id
}

func TestReassignmentRemovesNoReplicaIfTheLeaderDiedInItsShutdown(t *testing.T) {
	c, id := diedInShutdown(t)
	c.do(AlterReassignments{Partitions: []wire.Reassignment{{Topic: "t", Replicas: ids{1}}}})
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.Replicas, ids{1, 2}) {
		t.Errorf("partition during the reassignment = %+v, want leader 2 and replicas [1 2]", p)
	}
}

// The follower dies together with the leader, and restarts.
func TestFollowerStaysEligibleIfTheLeaderDiedInItsShutdown(t *testing.T) {
	c, id := diedInShutdown(t)
	c.restart(2)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker || !slices.Equal(p.ISR, ids{1}) || !slices.Equal(p.ELR, ids{2}) {
		t.Errorf("partition after the follower has restarted = %+v, want no leader, ISR [1] and ELR [2]", p)
	}
	c.silence(1)
	c.fence(false, 2)
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.ISR, ids{2}) {
		t.Errorf("partition once the follower is ready = %+v, want leader 2", p)
	}
}

// The brokers fail together, and their sessions end one after the other.
func TestReplicasOfBrokersThatDiedTogetherAreAllEligible(t *testing.T) {
	c, id := pair(t)
	c.silence(1, 2)
	c.fence(true, 1)
	c.expect(id, 0, want{wire.NoBroker, [2]int32{1, 1}, ids{2}, ids{1}})
	c.fence(true, 2)
	c.expect(id, 0, want{wire.NoBroker, [2]int32{2, 2}, nil, ids{1, 2}})
	c.silence(2)
	c.fence(false, 1)
	c.expect(id, 0, want{1, [2]int32{3, 3}, ids{1}, nil})
}

func TestSilentBrokerIsNotElected(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.silence(2)
	c.fence(true, 1)
	c.expect(id, 0, want{3, [2]int32{1, 1}, ids{2, 3}, nil})
	c.fence(false, 1)
	c.mustJoin(id, 1, 2, 3)
	c.silence(1)
	outcomes := c.do(ElectLeaders{Partitions: []wire.TopicNamePartition{{Topic: "t"}}}).([]wire.PartitionOutcome)
	if wire.Code(outcomes[0].Err) != wire.PreferredLeaderNotAvailable {
		t.Errorf("election of a silent preferred leader = %v, want PREFERRED_LEADER_NOT_AVAILABLE", outcomes[0].Err)
	}
}

func TestUncleanElectionWaitsForSilentReplicas(t *testing.T) {
	c, id := pair(t)
	c.silence(1, 2)
	c.fence(true, 2)
	elect := ElectLeaders{Partitions: []wire.TopicNamePartition{{Topic: "t"}}, Unclean: true}
	if outcomes := c.do(elect).([]wire.PartitionOutcome); wire.Code(outcomes[0].Err) != wire.EligibleLeadersNotAvailable {
		t.Errorf("unclean election while a complete replica is silent = %v, want ELIGIBLE_LEADERS_NOT_AVAILABLE", outcomes[0].Err)
	}
	c.expect(id, 0, want{wire.NoBroker, [2]int32{1, 1}, ids{1}, ids{2}})
}

// A leader may have died after it sent an ISR proposal. The proposal may remove replicas from the ISR or the ELR. If the leader
// is dead, these may be the last replicas that have all committed records.
func TestSilentLeaderCannotRemoveReplicasFromTheELR(t *testing.T) {
	expectRefusal := func(c *cluster, id wire.TopicID, isr ...wire.BrokerID) {
		t.Helper()
		if err := c.join(id, isr...); wire.Code(err) != wire.IneligibleReplica {
			t.Errorf("a silent leader proposed the ISR %v: reply = %v, want INELIGIBLE_REPLICA", isr, err)
		}
	}
	c, id := pair(t)
	c.silence(1)
	expectRefusal(c, id, 1)
	c.expect(id, 0, want{1, [2]int32{0, 1}, ids{1, 2}, nil})
	c.silence()
	c.mustJoin(id, 1)
	c.expect(id, 0, want{1, [2]int32{0, 2}, ids{1}, nil})
	c.silence(1)
	c.mustJoin(id, 1, 2)
	c.expect(id, 0, want{1, [2]int32{0, 3}, ids{1, 2}, nil})

	c = newCluster(t, 3)
	id = c.assigned("min.insync.replicas", "2")
	c.mustJoin(id, 1)
	c.expect(id, 0, want{1, [2]int32{0, 1}, ids{1}, ids{2, 3}})
	c.silence(1)
	expectRefusal(c, id, 1, 2)
	c.expect(id, 0, want{1, [2]int32{0, 2}, ids{1}, ids{2, 3}})
}

func TestEligibleReplicasAreKeptWhileNoReplicaLeads(t *testing.T) {
	leaderless := want{wire.NoBroker, [2]int32{1, 1}, ids{2}, ids{1}}
	c, id := pair(t)
	c.silence(2)
	c.restart(1)
	value := "2"
	c.do(AlterConfigs{Changes: []wire.AlterConfigs{{
		Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"},
		Changes:  []wire.ConfigChange{{Name: "min.insync.replicas", Op: wire.OpSet, Value: &value}},
	}}})
	c.expect(id, 0, leaderless)

	c, id = pair(t)
	c.silence(2)
	c.restart(1)
	c.do(AlterReassignments{Partitions: []wire.Reassignment{{Topic: "t", Replicas: ids{2}}}})
	c.do(CompleteReassignments{})
	if p := c.partition(id, 0); !slices.Equal(p.ELR, ids{1}) || len(p.Replicas) != 2 {
		t.Errorf("partition during a reassignment without a leader = %+v, want replica 1 in the ELR and 2 replicas", p)
	}
	c.silence()
	c.do(ElectReported{Patient: true})
	c.do(CompleteReassignments{})
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.Replicas, ids{2}) {
		t.Errorf("partition after it got a leader during the reassignment = %+v, want leader 2 and replicas [2]", p)
	}
}

func TestBrokerIsSilentUntilItsFirstHeartbeat(t *testing.T) {
	w := newWatch(t, 3)
	expect := func(when string, silent ...wire.BrokerID) {
		t.Helper()
		var got ids
		for id := range wire.BrokerID(3) {
			if w.live.Silent(id+1, w.now) {
				got = append(got, id+1)
			}
		}
		if !slices.Equal(got, silent) {
			t.Errorf("silent brokers %s = %v, want %v", when, got, silent)
		}
	}
	expect("when a controller begins", 1, 2, 3)
	_, change := w.live.Heartbeat(w.healthy(1), w.img, w.now)
	if change != (ElectReported{Patient: true}) { // partitions may have waited for broker 1
		t.Errorf("command after the first heartbeat = %+v, want an election", change)
	}
	if _, change := w.live.Heartbeat(w.healthy(1), w.img, w.now); change != nil {
		t.Errorf("command after the second heartbeat = %+v, want none", change)
	}
	w.heartbeat(w.healthy(2))
	expect("after two heartbeats", 3)
	w.hint(wire.Hint{Broker: 2, Refused: true})
	expect("while a hint says that the process of broker 2 no longer runs", 2, 3)
	w.heartbeat(w.healthy(2))
	expect("after a heartbeat of broker 2", 3)
	w.pass(silentAfter+time.Millisecond, 2)
	expect("after broker 1 has sent no heartbeats for a while", 1, 3)
	w.do(registration(2, 2))
	w.tick()
	expect("after broker 2 has restarted", 1, 2, 3)
	w.live.Begin(w.img, w.now)
	expect("when the next controller begins", 1, 2, 3)
}
