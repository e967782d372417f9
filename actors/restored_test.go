package actors

import (
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// goneBack returns a cluster in which both replicas of a partition are stopped, and have confirmed 20 records. The disk of
// broker 4 is an older copy with 4 records. The brokers of these tests list no starts, so nothing shows that the disk is older.
func goneBack(t *testing.T, minISR string) (*cluster, wire.TopicID) {
	cl := startCluster(t, 5)
	cl.awaitReady()
	topic := cl.ordersOn(4, 5)
	cl.any().alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, "min.insync.replicas="+minISR)
	cl.inSync(topic, 1, 2)
	cl.produceAll(topic, 1, 4)
	cl.kill(4)
	older := cl.disks[4].Crash(rand.New(rand.NewPCG(1, 1)))
	cl.disks[4] = cl.disks[4].Crash(rand.New(rand.NewPCG(1, 1)))
	cl.start(4)
	cl.inSync(topic, 1, 2)
	cl.produceAll(topic, 4, 4)
	time.Sleep(time.Second) // virtual time, until the follower knows the high watermark
	cl.kill(5)
	cl.inSync(topic, 1, 1)
	cl.kill(4)
	cl.await("no replica leads", func() bool { state, _ := cl.any().View().Partition(topic, 0); return state.Leader == wire.NoBroker })
	cl.disks[4] = older
	return cl, topic
}

func (cl *cluster) expectAllRecords(topic wire.TopicID) {
	cl.t.Helper()
	cl.inSync(topic, 1, 2)
	for _, id := range []wire.BrokerID{4, 5} {
		if end := cl.members[id].partitions.Find(topic, 0).Log().EndOffset(); end != 20 {
			cl.t.Errorf("log end offset of broker %d = %d, want 20", id, end)
		}
	}
	cl.awaitHealth("the cluster is healthy", func(h wire.ClusterHealth) bool { return h.Healthy })
}

func TestOlderDiskDoesNotLeadIfSecondReplicaStartsSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, topic := goneBack(t, "2")
		defer cl.end()
		cl.start(4)
		time.Sleep(4 * time.Second) // virtual time
		if state, _ := cl.any().View().Partition(topic, 0); state.Leader != wire.NoBroker {
			t.Fatalf("partition with only the older disk = %+v, want no leader", state)
		}
		cl.start(5)
		cl.expectAllRecords(topic)
	})
}

func TestFollowerWithCommittedRecordsReplacesLeaderWithOlderDisk(t *testing.T) {
	for _, minISR := range []string{"1", "2"} {
		logged := logging(t)
		synctest.Test(t, func(t *testing.T) {
			cl, topic := goneBack(t, minISR)
			defer cl.end()
			cl.start(4)
			cl.await("broker 4 leads", func() bool { state, _ := cl.any().View().Partition(topic, 0); return state.Leader == 4 })
			cl.start(5)
			cl.expectAllRecords(topic)
		})
		if logged.count("leader lacks committed records") == 0 || logged.count("panic") > 0 {
			t.Errorf("log with min.insync.replicas=%s = %s\nwant a refused truncation, and no panic", minISR, logged.text.String())
		}
	}
}

func TestOnlyReplicaServesWhatItHasAndLogsError(t *testing.T) {
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		topic := cl.ordersOn(1)
		cl.produceAll(topic, 5, 4)
		cl.kill(1)
		f, err := cl.disks[1].OpenFile("/data/orders-0/00000000000000000000.log", os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		size, err := f.Size()
		if err = errors.Join(err, f.Truncate(size/2), f.Close()); err != nil {
			t.Fatal(err)
		}
		cl.start(1)
		if got := cl.leader(topic, 0).fetchAll(topic); got.Err != nil || got.HighWatermark != 8 {
			t.Errorf("fetch of the halved log = %+v, want the first 8 records", got)
		}
		cl.awaitHealth("the cluster is healthy, and warns of the loss", func(h wire.ClusterHealth) bool {
			return h.Healthy && strings.Contains(strings.Join(h.Warnings, "\n"), "the only replica of orders/0 may lack records")
		})
	})
	if logged.count(`level=ERROR msg="only replica may lack records`) == 0 {
		t.Errorf("log = %s\nwant an error about the only replica", logged.text.String())
	}
}

func TestShortReplicaWaitsForCompleteOneAndSaysSo(t *testing.T) {
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl, topic := goneBack(t, "2")
		defer cl.end()
		if err := cl.disks[4].RemoveAll("/data/orders-0"); err != nil {
			t.Fatal(err)
		}
		cl.start(4)
		time.Sleep(time.Minute) // virtual time, long enough for an election, which must not happen
		if state, _ := cl.any().View().Partition(topic, 0); state.Leader != wire.NoBroker {
			t.Fatalf("partition with only the short replica = %+v, want no leader", state)
		}
		cl.awaitHealth("the short replica is named", func(h wire.ClusterHealth) bool {
			return strings.Contains(strings.Join(h.Reasons, "\n"), "orders/0 on broker 4 lacks records that it had confirmed")
		})
		cl.start(5)
		cl.expectAllRecords(topic)
	})
	if logged.count("replica may lack records that it had confirmed") == 0 {
		t.Errorf("log = %s\nwant a warning of the short replica", logged.text.String())
	}
}
