package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// outOfSync disconnects the leader of a topic with two replicas from its follower, and waits until the follower has
// left the ISR. The brokers stay disconnected.
func (cl *cluster) outOfSync(topic wire.TopicID) (leader *testBroker, behind wire.BrokerID) {
	cl.t.Helper()
	leader = cl.leader(topic, 0)
	p, _ := leader.View().Partition(topic, 0)
	for _, id := range p.Replicas {
		if id != leader.cfg.ID {
			behind = id
		}
	}
	cl.net.cut(leader.cfg.ID, behind)
	var r replies
	leader.produce(&r, 1, topic, wire.AcksLeader, recordsOf(1, wire.NoProducer, 0))
	cl.awaitAtMost(time.Minute, "only the leader is in the ISR", func() bool {
		p, _ := leader.View().Partition(topic, 0)
		return len(p.ISR) == 1
	})
	return leader, behind
}

func TestFollowerCatchesUpAfterReadErrorsOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 4)
		defer cl.end()
		topic := cl.smallTopic(2, "min.insync.replicas", "1")
		leader, behind := cl.outOfSync(topic)
		leader.disk.Fail(faultfs.Rule{Kind: faultfs.Read, Match: faultfs.Under("/data/orders-0"), Times: 3, Err: errors.New("try again")})
		cl.net.heal(leader.cfg.ID, behind)
		cl.inSync(topic, 1, 2)
	})
}

func TestFollowerLearnsTheHighWatermarkOnceTheLinkHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		topic := cl.smallTopic(2)
		leader := cl.leader(topic, 0)
		other := cl.members[3-leader.cfg.ID]
		gate := other.disk.Hold("/data/orders-0")
		var r replies
		leader.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 1)
		cl.net.setFull(leader.cfg.ID, other.cfg.ID, true)
		gate.Release()
		if reply := r.one(t, 1); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		time.Sleep(time.Second)
		log := other.partitions.Find(topic, 0).Log()
		if hw := log.CheckpointedHighWatermark(); hw != 0 {
			t.Fatalf("high watermark of the follower behind a full link = %d, want 0", hw)
		}
		cl.net.setFull(leader.cfg.ID, other.cfg.ID, false)
		time.Sleep(100 * time.Millisecond)
		if hw := log.CheckpointedHighWatermark(); hw != 1 {
			t.Errorf("high watermark of the follower after the link has free space = %d, want 1", hw)
		}
	})
}

func TestProducersWithoutRequestsExpireOnFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.smallTopic(2, "min.insync.replicas", "1")
		leader := cl.leader(topic, 0)
		var r replies
		leader.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, 7, 0))
		if reply := r.one(t, 1); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		for _, b := range cl.members {
			b.ahead.Add(int64(48 * time.Hour))
		}
		// The brokers' clocks are now 48 hours ahead. Each broker reads its clock every 30 seconds, and then removes expired
		// producers.
		time.Sleep(time.Minute) // virtual time
		cl.awaitReady()
		cl.kill(leader.cfg.ID)
		states, err := cl.leader(topic, 0).Producers(t.Context(), topic, 0)
		if err != nil || len(states) != 0 {
			t.Fatalf("producers at the next leader = %+v, %v, want none", states, err)
		}
	})
}

func TestEveryReplicaDescribesItsProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		topic := cl.smallTopic(2)
		var r replies
		cl.leader(topic, 0).produce(&r, 1, topic, wire.AcksAll, recordsOf(1, 7, 0))
		if reply := r.one(t, 1); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		for id, b := range cl.members {
			states, err := b.Producers(t.Context(), topic, 0)
			if err != nil || len(states) != 1 || states[0].Producer != 7 {
				t.Errorf("producers at broker %d = %+v, %v, want producer 7", id, states, err)
			}
		}
	})
}

// If the actor "isr-proposals" or the actor "forward" panics, the broker stops, because it never restarts these two actors.
// Without "isr-proposals", no leader on the broker could change its ISR. Without "forward", the broker could not forward
// requests.
func TestBrokerStopsWhenAnActorWithoutReplacementPanics(t *testing.T) {
	for _, name := range []string{"isr-proposals", "forward"} {
		synctest.Test(t, func(t *testing.T) {
			cl := startCluster(t, 1)
			defer cl.end()
			c := cl.members[1]
			c.sys.SendNamed(name, &system.KillActor{}) // makes the actor panic
			synctest.Wait()
			if c.Err() == nil {
				t.Errorf("the broker still runs without the actor %s, want it to fail", name)
			}
		})
	}
}
