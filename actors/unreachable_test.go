package actors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/wire"
)

// standings returns the state of each broker, in order of the ids.
func (c *testBroker) standings() (all []wire.BrokerStanding) {
	described := c.DescribeCluster(c.t.Context())
	for i := range described.Brokers {
		all = append(all, described.Brokers[i].Standing)
	}
	return all
}

// killAtOnce kills several brokers at the same moment. So the controller cannot fence one of them before all are dead.
func (cl *cluster) killAtOnce(ids ...wire.BrokerID) {
	cl.t.Helper()
	cl.net.lose(func(wire.BrokerID, any) bool { return true })
	for _, id := range ids {
		cl.net.leave(id)
	}
	cl.net.lose(nil)
	for _, id := range ids {
		cl.kill(id)
	}
}

func TestSurvivorWithoutControllerShowsUnreachableBrokersAndOfflinePartitions(t *testing.T) {
	const online, unreachable = wire.BrokerOnline, wire.BrokerUnreachable
	for _, survivor := range []wire.BrokerID{1, 2} { // the controller, and another voter
		t.Run(fmt.Sprint("broker ", survivor), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				cl.awaitVoters(1, 2, 3)
				cl.awaitReady()
				created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{
					{Name: "orders", Partitions: 3, ReplicationFactor: 3},
					{Name: "single", Partitions: 3, ReplicationFactor: 1},
				}, false)
				cl.inSync(created[0].ID, 3, 3)
				cl.inSync(created[1].ID, 3, 1)
				c := cl.members[survivor]
				if h := c.ClusterHealth(t.Context()); !h.Healthy {
					t.Fatalf("health of three brokers = %+v, want healthy", h)
				}

				dead := slices.DeleteFunc([]wire.BrokerID{1, 2, 3}, func(id wire.BrokerID) bool { return id == survivor })
				cl.killAtOnce(dead...)
				cl.await("there is no controller", func() bool { return c.View().Controller() == wire.NoBroker })
				want := []wire.BrokerStanding{unreachable, unreachable, unreachable}
				want[survivor-1] = online
				if got := c.standings(); !slices.Equal(got, want) {
					t.Errorf("states of the brokers = %q, want %q", got, want)
				}
				h := c.ClusterHealth(t.Context())
				if h.Healthy || h.Offline != 5 || h.UnderReplicated != 5 || h.MayLose != 0 {
					t.Errorf("health = %+v, want all partitions offline except the one whose only replica is on this broker", h)
				}
				if len(h.Reasons) == 0 || !strings.HasPrefix(h.Reasons[0], "no controller can be reached") {
					t.Errorf("reasons = %q, want the missing controller first", h.Reasons)
				}
				c.expectScraped(map[string]float64{"troupe_partitions": 4, "troupe_partitions_offline": 3})

				cl.start(dead[0])
				cl.await("the two running brokers have a controller", func() bool { return c.View().Controller() != wire.NoBroker })
				want = []wire.BrokerStanding{online, online, online}
				want[dead[1]-1] = wire.BrokerFenced
				cl.await("the dead broker is fenced", func() bool { return slices.Equal(c.standings(), want) })
				cl.await("only one partition is offline: that of the topic \"single\" on the dead broker", func() bool { return c.ClusterHealth(t.Context()).Offline == 1 })
			})
		})
	}
}

// Without a controller, all running brokers, also the last voter, ask each other for the metadata log. Each reply has a field for
// the controller. It must not name the dead controller, because a broker is shown as unreachable only if no controller is known.
func TestObserversNoticeThatThereIsNoController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 6)
		defer cl.end()
		cl.awaitLearners()
		dead := cl.voters()[:2]
		cl.killAtOnce(dead...)
		cl.await("all running brokers show the dead brokers as unreachable", func() bool {
			for _, c := range cl.members {
				for i, standing := range c.standings() {
					if (standing == wire.BrokerUnreachable) != slices.Contains(dead, wire.BrokerID(i+1)) {
						return false
					}
				}
			}
			return true
		})
	})
}
