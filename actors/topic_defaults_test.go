package actors

import (
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/wire"
)

// Brokers 2 and 3 keep the metadata log available. They are cordoned, so broker 1 is the only one that can take a replica at once.
func TestTopicOfLoneBrokerAcceptsRecordsAndLaterNeedsTwoReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitReady()
		leader := cl.members[1]
		for _, id := range []string{"2", "3"} {
			leader.alter(wire.ConfigResource{Type: wire.ConfigBroker, Name: id}, "cordoned.log.dirs=*")
		}
		cl.kill(4)
		cl.kill(5)
		cl.await("two brokers are cordoned, and two are fenced", func() bool {
			image := leader.sys.Image.Load()
			fourth, _ := image.Registration(4)
			fifth, _ := image.Registration(5)
			return image.Hosts() == 3 && fourth.Fenced && fifth.Fenced
		})
		topic := leader.CreateTopics(t.Context(), []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: -1}}, false)[0].ID
		var r replies
		produce := func(slot int) error {
			cl.inSync(topic, 1, 1)
			synctest.Wait()
			leader.produce(&r, slot, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
			cl.await("the record is answered", func() bool { return len(r.of(slot)) == 1 })
			return r.one(t, slot).Err
		}
		if err := produce(0); err != nil {
			t.Fatalf("produce to the new topic = %v, want no error", err)
		}
		cl.startAll(4, 5)
		cl.inSync(topic, 1, 3)
		cl.kill(4)
		cl.kill(5)
		if err := produce(1); wire.Code(err) != wire.NotEnoughReplicas {
			t.Errorf("produce to one replica after three were in sync = %v, want NOT_ENOUGH_REPLICAS", err)
		}
	})
}
