package actors

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// listed returns the actor with the given name on each broker.
func (c *testBroker) listed(name string) map[wire.BrokerID]wire.ListedActor {
	c.t.Helper()
	found := make(map[wire.BrokerID]wire.ListedActor)
	for _, b := range c.ListActors(c.t.Context(), &wire.ListActors{Broker: wire.NoBroker, Filter: name, Limit: 100}).Brokers {
		for i := range b.Actors {
			if b.Actors[i].Name == name {
				found[b.Broker] = b.Actors[i]
			}
		}
	}
	return found
}

func TestEveryBrokerListsActorsOfAllBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.topic("orders", 1)
		cl.produceFours(topic, 1)
		leader := cl.leader(topic, 0).Self()
		for id, c := range cl.members {
			for on, a := range c.listed("replica/orders/0") {
				want := "follows broker " + string('0'+byte(leader))
				if on == leader {
					want = "leads in leader epoch 0"
				}
				if a.Does != want || !a.Running || a.Depth != 2 || a.Error != "" || !a.Killable {
					t.Errorf("replica on broker %d in the list of broker %d = %+v, want a running actor that %s", on, id, a, want)
				}
			}
			controllers := 0
			for _, a := range c.listed("controller") {
				if a.Does == "is the controller of the cluster" {
					controllers++
				}
			}
			if brokers := len(c.listed("broker")); brokers != 3 || controllers != 1 {
				t.Errorf("number of broker actors and of controllers in the list of broker %d = %d and %d, want 3 and 1",
					id, brokers, controllers)
			}
		}
	})
}

func TestActorListDescribesEachActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		c := cl.members[1]
		created := c.CreateTopics(t.Context(), []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}, false)
		if created[0].Err != nil {
			t.Fatal(created[0].Err)
		}
		cl.await("the offset of the group is committed", func() bool {
			reply, err := c.Forwarder().AskGroup(t.Context(), &wire.CommitOffsets{
				Group: "a/b", Generation: wire.NoGeneration, Modern: true, Offsets: []wire.OffsetCommit{{Topic: "orders", LeaderEpoch: wire.NoEpoch}},
			})
			return err == nil && reply.Failure() == nil
		})
		synctest.Wait() // the actors for the other partitions of the offsets topic may still be starting
		all := c.ListActors(t.Context(), &wire.ListActors{Broker: 1, Limit: wire.MaxListedActors}).Brokers[0]
		if all.Matching != len(all.Actors) {
			t.Errorf("number of listed actors = %d, want all %d", len(all.Actors), all.Matching)
		}
		names := make(map[string]bool)
		for _, a := range all.Actors {
			names[a.Name] = true
			if a.Does == "" || !a.Running || strings.Contains(a.Name, "$") {
				t.Errorf("actor = %+v, want a running actor that says what it does", a)
			}
			if _, err := c.victim(a.Name); a.Killable != (err == nil) {
				t.Errorf("Killable and error of victim() for actor %s = %v and %v, want true and no error, or false and an error",
					a.Name, a.Killable, err)
			}
		}
		for _, want := range []string{"controller", "controller/log", "group/a/b", "topic/" + wire.OffsetsTopic, "replica/" + wire.OffsetsTopic + "/0", "groups/0", "forward"} {
			if !names[want] {
				t.Errorf("actor %s is missing in the list", want)
			}
		}
	})
}

func TestActorListShowsFailureAndRestartOfKilledActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startTuned(t, 3, func(cfg *Config) { cfg.Chaos = cfg.ID != 3 })
		defer cl.end()
		topic := cl.topic("orders", 1)
		cl.produceFours(topic, 1)
		const name = "replica/orders/0"
		for on := range wire.BrokerID(4) {
			err := cl.members[1].KillActor(t.Context(), on, &wire.KillActor{Name: name})
			if want := map[wire.BrokerID]error{0: wire.BrokerIDNotRegistered, 3: wire.PolicyViolation}[on]; !errors.Is(err, want) {
				t.Errorf("error for killing an actor of broker %d = %v, want %v", on, err, want)
			}
		}
		killed := time.Now()
		cl.await("the replicas run again", func() bool {
			running := 0
			for _, a := range cl.members[2].listed(name) {
				if a.Running {
					running++
				}
			}
			return running == 3 && cl.leader(topic, 0) != nil
		})
		for on, a := range cl.members[2].listed(name) {
			if on == 3 && (a.Restarts != 0 || a.Error != "") || on != 3 && (a.Restarts != 1 || a.Error != "killed on request" || a.FailedAt.After(killed)) {
				t.Errorf("replica on broker %d = %+v, want one restart with an error on brokers 1 and 2, and none on broker 3",
					on, a)
			}
		}
	})
}

func TestActorListNamesDeadBrokerAsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.kill(3)
		began := time.Now()
		list := cl.members[1].ListActors(t.Context(), &wire.ListActors{Broker: wire.NoBroker, Limit: 10})
		if took := time.Since(began); took > 3*time.Second/2 || len(list.Brokers) != 2 || len(list.Missing) != 1 || list.Missing[0].Reason == "" {
			t.Errorf("duration, number of brokers and missing brokers of a list without broker 3 = %v, %d and %v, "+
				"want up to 1.5 s, 2, and broker 3 with a reason",
				took, len(list.Brokers), list.Missing)
		}
	})
}

func TestBrowsersShareActorListUntilActorFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startTuned(t, 1, func(cfg *Config) { cfg.Chaos = true })
		defer cl.end()
		c := cl.members[1]
		first := func() *wire.ListedActor {
			return &c.ListActors(t.Context(), &wire.ListActors{Broker: wire.NoBroker, Limit: 10}).Brokers[0].Actors[0]
		}
		before := first()
		if first() != before {
			t.Error("a second browser gets another list, want the same one")
		}
		if err := c.KillActor(t.Context(), 1, &wire.KillActor{Name: "controller"}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		after := first()
		if after == before {
			t.Error("browser after a failure gets the old list, want a new one")
		}
		time.Sleep(2 * time.Second)
		if first() == after {
			t.Error("browser after 2 s gets the old list, want a new one")
		}
	})
}
