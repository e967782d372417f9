package actors

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// move reassigns the only partition of the topic orders to some brokers, and waits until all brokers know the
// reassignment. It does not wait until the replicas are in sync.
func (cl *cluster) move(to ...wire.BrokerID) {
	cl.t.Helper()
	outcomes, err := cl.members[to[0]].AlterReassignments(cl.t.Context(), wire.AlterReassignments{
		Partitions: []wire.Reassignment{{Topic: "orders", Replicas: to}},
	})
	if err != nil || outcomes[0].Err != nil {
		cl.t.Fatalf("outcomes of the reassignment to brokers %v = %+v, %v; want no error", to, outcomes, err)
	}
	cl.await("the brokers know of the reassignment", func() bool {
		for _, b := range cl.members {
			topic, _ := b.View().Topic("orders")
			p, ok := b.View().Partition(topic.ID, 0)
			for _, id := range to {
				ok = ok && slices.Contains(p.Replicas, id)
			}
			if !ok || len(p.Adding) == 0 && len(p.Removing) == 0 && len(p.Replicas) != len(to) {
				return false
			}
		}
		return true
	})
	synctest.Wait()
}

// smallTopic creates the topic orders with one partition, and waits until its replicas are in sync. The parameter
// configs has keys and values in turn.
func (cl *cluster) smallTopic(replicas int, configs ...string) wire.TopicID {
	cl.t.Helper()
	cl.awaitReady()
	topic := wire.NewTopic{Name: "orders", Partitions: 1, ReplicationFactor: int16(replicas)}
	for i := 0; i < len(configs); i += 2 {
		topic.Configs = append(topic.Configs, wire.ConfigValue{Name: configs[i], Value: &configs[i+1]})
	}
	created := cl.any().CreateTopics(cl.t.Context(), []wire.NewTopic{topic}, false)
	if created[0].Err != nil {
		cl.t.Fatal(created[0].Err)
	}
	cl.inSync(created[0].ID, 1, replicas)
	return created[0].ID
}

// nothingLeft checks that a broker has no replica actor for a topic's first partition, and no log at all.
func (cl *cluster) nothingLeft(on wire.BrokerID, topic wire.TopicID) {
	cl.t.Helper()
	b := cl.members[on]
	if _, there := b.sys.Root.ActorSystem().ProcessRegistry.GetLocal(replica.NameOf(wire.TopicPartition{Topic: topic})); there {
		cl.t.Errorf("broker %d still has a replica actor of the partition, want none", on)
	}
	if refs, err := b.dirs[0].Logs(); err != nil || len(refs) != 0 {
		cl.t.Errorf("logs on broker %d = %v, %v, want none", on, refs, err)
	}
}

// While the disk hangs, the replica cannot open its log, and the broker cannot remove the log.
func TestReassignedReplicaIsRemovedAfterADiskHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		topic := cl.smallTopic(1)
		at := cl.leader(topic, 0).cfg.ID
		other := 3 - at
		b := cl.members[other]
		gate := b.disk.Hold("/data/orders-0")
		defer gate.Release()
		cl.move(at, other)
		cl.move(at)
		cl.move(at, other) // the new replica waits until the log of the previous one is deleted
		var r replies
		go b.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 1)
		cl.move(at)
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.NotLeaderOrFollower) {
			t.Errorf("reply to a produce on the removed replica = %+v, want NOT_LEADER_OR_FOLLOWER", reply)
		}
		gate.Release()
		time.Sleep(time.Second)
		cl.nothingLeft(other, topic)
		cl.move(at, other)
		cl.inSync(topic, 1, 2)
	})
}

func TestWaitingProduceFailsWhenItsTopicIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		topic := cl.smallTopic(1)
		at := cl.leader(topic, 0).cfg.ID
		other := 3 - at
		b := cl.members[other]
		gate := b.disk.Hold("/data/orders-0")
		defer gate.Release()
		cl.move(at, other)
		cl.move(at)
		cl.move(at, other) // the new replica waits until the log of the previous one is deleted
		var r replies
		go b.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 1)
		if d := cl.members[at].DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}}); d[0].Err != nil {
			t.Fatal(d[0].Err)
		}
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.UnknownTopicOrPartition) {
			t.Fatalf("reply to a produce that waited when the topic was deleted = %+v, want UNKNOWN_TOPIC_OR_PARTITION", reply)
		}
	})
}

func TestConfigurationChangeAppliesToALogThatIsBeingOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		c := cl.members[1]
		gate := c.disk.Hold("/data/orders-0")
		defer gate.Release()
		go c.CreateTopics(t.Context(), []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}, false)
		cl.awaitTopic("orders")
		c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, "segment.bytes=2000000")
		gate.Release()
		topic, _ := c.View().Topic("orders")
		cl.leader(topic.ID, 0)
		if got := c.partitions.Find(topic.ID, 0).Log().Config().SegmentBytes; got != 2_000_000 {
			t.Errorf("segment.bytes of the log = %d, want 2000000", got)
		}
	})
}

func TestFinishedMovesLogNoWarning(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		logger := slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
		cl := (&cluster{t: t, logger: logger}).found(3)
		defer cl.end()
		topic := cl.balanced()
		cl.add(4)
		cl.any().awaitBalance("broker 4 has its share", func(b *wire.Balance) bool { return b.Even && cl.replicasOn(4) > 0 })
		for _, to := range [][]wire.BrokerID{{1, 2, 3}, {2, 3, 4}, {4, 1, 3}} {
			cl.move(to...)
			cl.inSync(topic, 1, 3)
		}
		synctest.Wait()
		if logged.Len() > 0 {
			t.Errorf("warnings after balancing and reassignments =\n%swant none", &logged)
		}
	})
}
