package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// askLeader sends a broker each kind of request that only a leader may answer. It returns the errors, by kind of
// request.
func (cl *cluster) askLeader(c *testBroker, topic wire.TopicID) map[string]error {
	cl.t.Helper()
	r := &replies{}
	acks := map[string]wire.Acks{"acks=0": wire.AcksNone, "acks=1": wire.AcksLeader, "acks=all": wire.AcksAll}
	slot, slots := 0, make(map[string]int)
	for name, acks := range acks {
		slot++
		slots[name] = slot
		c.produce(r, slot, topic, acks, recordsOf(1, wire.NoProducer, 0))
	}
	errs := map[string]error{"fetch": c.fetchInRack("", topic, 0).Err}
	for name, timestamp := range map[string]int64{"ListOffsets (latest)": wire.LatestTimestamp, "ListOffsets (earliest)": wire.EarliestTimestamp} {
		errs[name] = c.ListOffsets(&wire.ListOffsets{Topic: topic, Timestamp: timestamp, CurrentEpoch: wire.NoEpoch}).Err
	}
	for name, slot := range slots {
		cl.await("the produce with "+name+" is answered", func() bool { return len(r.of(slot)) == 1 })
		errs["produce with "+name] = r.one(cl.t, slot).Err
	}
	return errs
}

func TestDisconnectedLeaderRefusesItsClientsWithinFourSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.topic("orders", 1)
		cl.produceSingles(topic, 3)
		old := cl.leader(topic, 0)
		others := []wire.BrokerID{1 + old.cfg.ID%3, 1 + (old.cfg.ID+1)%3}
		for _, id := range others {
			cl.net.cut(old.cfg.ID, id)
		}
		began := time.Now()
		waiting := &replies{}
		old.produce(waiting, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		waiting.none(t, 1)
		waiter := wire.NewWaiter()
		defer waiter.Leave()
		if !old.ParkAt(waiter.Spot(1), &wire.Fetch{Topic: topic}, 3) {
			t.Fatal("a fetch at the end of the log does not wait, want it parked")
		}
		if err := old.fetchInRack("", topic, 0).Err; err != nil {
			t.Fatalf("fetch during the lease = %v, want no error", err)
		}

		committed := wire.NewWaiter()
		defer committed.Leave()
		if !old.ParkAt(committed.Spot(1), &wire.Fetch{Topic: topic, Isolation: wire.ReadCommitted}, 3) {
			t.Fatal("a read_committed fetch at the end of the log does not wait, want it parked")
		}

		cl.await("the waiting producer is answered", func() bool { return len(waiting.of(1)) == 1 })
		if err := waiting.one(t, 1).Err; !errors.Is(err, wire.NotLeaderOrFollower) {
			t.Errorf("reply to the waiting producer = %v, want NOT_LEADER_OR_FOLLOWER", err)
		}
		if len(waiter.Ready(nil)) == 0 {
			t.Error("the parked fetch still waits, want it woken")
		}
		if len(committed.Ready(nil)) == 0 {
			t.Error("the parked read_committed fetch still waits, want it woken")
		}
		if old.ParkAt(waiter.Spot(1), &wire.Fetch{Topic: topic}, 3) {
			t.Error("the leader has parked another fetch, want it refused")
		}
		for asked, err := range cl.askLeader(old, topic) {
			if !errors.Is(err, wire.NotLeaderOrFollower) {
				t.Errorf("%s at the disconnected leader = %v, want NOT_LEADER_OR_FOLLOWER", asked, err)
			}
		}
		if _, err := old.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 1}); !errors.Is(err, wire.NotLeaderOrFollower) {
			t.Errorf("DeleteRecords at the disconnected leader = %v, want NOT_LEADER_OR_FOLLOWER", err)
		}
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("the disconnected leader refused all requests after %v, want at most 4s", took)
		}

		cl.await("another broker leads", func() bool {
			p, _ := cl.members[others[0]].View().Partition(topic, 0)
			return p.Leader != old.cfg.ID
		})
		for _, id := range others {
			cl.net.heal(old.cfg.ID, id)
		}
		cl.inSync(topic, 1, 3)
		for asked, err := range cl.askLeader(cl.leader(topic, 0), topic) {
			if err != nil {
				t.Errorf("%s after the links are restored = %v, want no error", asked, err)
			}
		}
	})
}

// A disconnected follower gets no new records. So it must send an error to waiting consumers, which then read from the
// leader again.
func TestDisconnectedFollowerWakesItsConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.topic("orders", 1)
		cl.produceSingles(topic, 3)
		cl.inSync(topic, 1, 3)
		id := 1 + cl.leader(topic, 0).cfg.ID%3
		follower, fetch := cl.members[id], &wire.Fetch{Topic: topic, Rack: "r"}
		waiter := wire.NewWaiter()
		defer waiter.Leave()
		cl.await("a fetch waits at the follower", func() bool { return follower.ParkAt(waiter.Spot(1), fetch, 3) })
		for other := range cl.members {
			if other != id {
				cl.net.cut(id, other)
			}
		}
		cl.await("the waiting fetch is woken", func() bool { return len(waiter.Ready(nil)) > 0 })
		if err := follower.fetchInRack("r", topic, 3).Err; !errors.Is(err, wire.NotLeaderOrFollower) {
			t.Errorf("fetch at the disconnected follower = %v, want NOT_LEADER_OR_FOLLOWER", err)
		}
		if follower.ParkAt(waiter.Spot(1), fetch, 3) {
			t.Error("the disconnected follower has parked another fetch, want it refused")
		}
	})
}

// Three of the five brokers are voters. After two voters have stopped, there is no controller. So no other leader can
// be elected.
func TestLeaderServesClientsWithoutAControllerWhileItReachesItsFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitReady()
		cl.awaitVoters(1, 2, 3)
		created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{{Name: "orders", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{3, 4, 5}}}}, false)
		if created[0].Err != nil {
			t.Fatal(created[0].Err)
		}
		topic := created[0].ID
		cl.inSync(topic, 1, 3)
		leader := cl.leader(topic, 0)
		cl.kill(1)
		cl.kill(2)
		cl.await("the lease of the leader has expired", func() bool { return !leader.membership.Leased() })
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(time.Second / 10) {
			for asked, err := range cl.askLeader(leader, topic) {
				if err != nil {
					t.Fatalf("%s at the leader %v after its lease expired = %v, want no error", asked, time.Since(began), err)
				}
			}
		}

		// A dead follower cannot confirm that the leader still leads. The leader does not know whether this follower was
		// elected instead, so it must stop answering clients.
		cl.kill(3 + (leader.cfg.ID-2)%3)
		began := time.Now()
		cl.await("the leader stops answering", func() bool { return leader.fetchInRack("", topic, 0).Err != nil })
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the leader refused requests %v after a follower died, want at most 2s", took)
		}
		cl.startAll(1, 2)
		cl.await("a leader answers again", func() bool { return cl.leader(topic, 0).fetchInRack("", topic, 0).Err == nil })
	})
}
