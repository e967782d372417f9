package actors

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// allocationsOf returns how many allocations an event causes in all actors.
func allocationsOf(event func()) int {
	var before, after runtime.MemStats
	synctest.Wait()
	runtime.ReadMemStats(&before)
	event()
	synctest.Wait()
	runtime.ReadMemStats(&after)
	return int(after.Mallocs - before.Mallocs)
}

// joinConsumer adds the member "m" to a KIP-848 group.
func (c *testBroker) joinConsumer(group wire.GroupID, topic string) *wire.ConsumerHeartbeatReply {
	return c.beat(&wire.ConsumerHeartbeat{
		Group: group, Member: "m", MemberEpoch: wire.MemberJoins, RebalanceTimeout: time.Minute, Subscribed: true, Topics: []string{topic}, OwnedTold: true,
	})
}

func (c *testBroker) beat(q *wire.ConsumerHeartbeat) *wire.ConsumerHeartbeatReply {
	c.t.Helper()
	reply, err := c.askWithRetry(q)
	if err != nil {
		c.t.Fatal(err)
	}
	return reply.(*wire.ConsumerHeartbeatReply)
}

// A visit of a group or a replica takes at least one allocation.
func TestChangeOfMetadataVisitsNoGroupOrPartitionThatItDoesNotConcern(t *testing.T) {
	const added = 400
	withOrders(t, func(t *testing.T, c *testBroker) {
		set := func(kind wire.ConfigResourceType, name, key string, value int) {
			change := wire.AlterConfigs{
				Resource: wire.ConfigResource{Type: kind, Name: name}, Changes: []wire.ConfigChange{{Name: key, Value: new(fmt.Sprint(value))}},
			}
			if err := c.AlterConfigs(t.Context(), []wire.AlterConfigs{change}, false)[0]; err != nil {
				t.Fatal(err)
			}
		}
		costs := func(round int) map[string]int {
			name := fmt.Sprint("other-", round)
			return map[string]int{
				"create a topic":    allocationsOf(func() { c.topic(name, 1) }),
				"delete a topic":    allocationsOf(func() { c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: name}}) }),
				"configure brokers": allocationsOf(func() { set(wire.ConfigBroker, "", "max.connections", 1000+round) }),
				"configure a group": allocationsOf(func() { set(wire.ConfigGroup, "billing", "consumer.session.timeout.ms", 50_000+round) }),
			}
		}
		c.commitOffset("billing", "orders", 1)
		costs(0) // the first use of some code allocates more
		few := costs(1)
		c.topic("wide", added)
		for n := range added {
			c.joinConsumer(wire.GroupID(fmt.Sprint("group-", n)), "orders")
		}
		for event, many := range costs(2) {
			if many-few[event] >= added/2 {
				t.Errorf("%s: allocations = %d, and %d with %d more groups and partitions; want about the same", event, few[event], many, added)
			}
		}
	})
}

func TestGroupFindsTopicThatWasCreatedBeforeItSubscribed(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		joined := c.joinConsumer("billing", "later")
		returns := c.topic("returns", 1)
		synctest.Wait()
		reply := c.beat(&wire.ConsumerHeartbeat{Group: "billing", Member: "m", MemberEpoch: joined.MemberEpoch, Subscribed: true, Topics: []string{"returns"}})
		if len(reply.Assignment) != 1 || reply.Assignment[0].Topic != returns {
			t.Errorf("reply to the new subscription = %+v, want the partition of topic %s", reply, returns)
		}
	})
}
