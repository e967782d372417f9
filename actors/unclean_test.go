package actors

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// lockedLog collects log output. Several goroutines may write to it.
type lockedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// count returns how often a text has been logged.
func (l *lockedLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// logging returns a lockedLog for the log output of all brokers in a test.
func logging(t *testing.T) *lockedLog {
	t.Helper()
	logged, before := &lockedLog{}, clusterLog
	clusterLog = slog.New(slog.NewTextHandler(logged, nil))
	t.Cleanup(func() { clusterLog = before })
	return logged
}

// ordersOn creates a topic named "orders", with one partition on the given brokers and min.insync.replicas=1.
func (cl *cluster) ordersOn(brokers ...wire.BrokerID) wire.TopicID {
	cl.t.Helper()
	one := "1"
	created := cl.any().CreateTopics(cl.t.Context(), []wire.NewTopic{{
		Name: "orders", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{brokers},
		Configs: []wire.ConfigValue{{Name: "min.insync.replicas", Value: &one}},
	}}, false)
	if created[0].Err != nil {
		cl.t.Fatal(created[0].Err)
	}
	return created[0].ID
}

// An unclean election chooses the available replica with the most complete log.
//
// Kafka: an unclean election chooses the first available replica.
func TestUncleanElectionTakesTheMostCompleteReplica(t *testing.T) {
	slow.Test(t)
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitReady()
		topic := cl.ordersOn(3, 4, 5)
		const leader, least, more = 3, 4, 5 // broker 4 dies first, so it has fewer records than broker 5
		var r replies
		for slot, dies := range []wire.BrokerID{least, more, leader} {
			cl.inSync(topic, 1, 3-slot)
			cl.members[leader].produce(&r, slot, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
			cl.await("the record is answered", func() bool { return len(r.of(slot)) == 1 })
			if reply := r.one(t, slot); reply.Err != nil || reply.BaseOffset != wire.Offset(slot) {
				t.Fatalf("reply to record %d = %+v, want offset %d", slot, reply, slot)
			}
			time.Sleep(time.Second) // virtual time, until followers know the high watermark
			cl.kill(dies)
		}
		cl.startAll(least, more)
		time.Sleep(time.Minute) // virtual time, long enough for an election, which must not happen yet
		cl.any().alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, "unclean.leader.election.enable=true")
		if now := cl.leader(topic, 0); now.cfg.ID != more {
			t.Errorf("leader after the unclean election = %d, want %d, which has more records", now.cfg.ID, more)
		}
		for id, b := range cl.members {
			if figures := b.Figures(t.Context()); figures.Controller && figures.UncleanElections != 1 {
				t.Errorf("number of unclean elections that controller %d reports = %d, want 1", id, figures.UncleanElections)
			}
		}
		cl.start(leader)
		cl.inSync(topic, 1, 3)
		for _, id := range []wire.BrokerID{leader, least, more} {
			if end := cl.members[id].partitions.Find(topic, 0).Log().EndOffset(); end != 2 {
				t.Errorf("log end offset of broker %d = %d, want 2", id, end)
			}
		}
		if lost := `msg="records below the high watermark are lost by an unclean election" broker=3 topic=orders partition=0`; logged.count(lost) != 1 {
			t.Errorf("log messages %q = %d, want 1", lost, logged.count(lost))
		}
	})
	if t.Failed() {
		t.Log(logged.text.String())
	}
}

// A log has lost records that were fsynced. The broker still opens this log, because the partition has other replicas. The
// broker then copies the lost records from the leader.
func TestReplicaThatLostItsLogEndCopiesItFromOthers(t *testing.T) {
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.topic("orders", 1)
		cl.produceAll(topic, 5, 4)
		victim := cl.leader(topic, 0).cfg.ID
		cl.kill(victim)
		disk := cl.disks[victim]
		name := "/data/orders-0/00000000000000000000.log"
		f, err := disk.OpenFile(name, 2, 0)
		if err == nil {
			var size int64
			if size, err = f.Size(); err == nil {
				err = f.Truncate(size - 10)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
		cl.start(victim)
		cl.inSync(topic, 1, 3)
		log := cl.members[victim].partitions.Find(topic, 0).Log()
		cl.await("the log no longer counts as one that has lost records", func() bool { return !log.LostDurable() })
		if log.EndOffset() != 20 || log.FlushedOffset() != 20 {
			t.Errorf("log end offset and flushed offset = %d, %d, want 20, 20", log.EndOffset(), log.FlushedOffset())
		}
	})
	if t.Failed() {
		t.Log(logged.text.String())
	}
}

// The only in-sync replica is lost with its disk. An operator then lets the other replica lead by an unclean election.
func TestReplicaOnAReplacedDiskFollowsAfterAnUncleanElection(t *testing.T) {
	slow.Test(t)
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitReady()
		topic := cl.ordersOn(4, 5)
		const leader, other = 4, 5
		cl.kill(other)
		cl.inSync(topic, 1, 1)
		cl.kill(leader)
		cl.wipe(leader)
		time.Sleep(time.Minute) // virtual time, until the dead brokers are fenced
		cl.startAll(leader, other)
		cl.awaitReady()
		if state, _ := cl.any().View().Partition(topic, 0); state.Leader != wire.NoBroker {
			t.Fatalf("partition before the unclean election = %+v, want no leader, since one log is empty and the other is out of date", state)
		}
		outcomes, err := cl.any().ElectLeaders(t.Context(), wire.ElectLeaders{
			Unclean: true, Partitions: []wire.TopicNamePartition{{Topic: "orders"}},
		})
		if err != nil || outcomes[0].Err != nil {
			t.Fatalf("unclean election = %+v, %v; want success", outcomes, err)
		}
		cl.inSync(topic, 1, 2)
		cl.produceAll(topic, 1, 3)
		if end := cl.members[leader].partitions.Find(topic, 0).Log().EndOffset(); end != 3 {
			t.Errorf("log end offset on the new disk = %d, want 3", end)
		}
	})
	if t.Failed() {
		t.Log(logged.text.String())
	}
}
