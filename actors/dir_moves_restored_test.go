package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// The snapshot of the target is from the process that moves the log. So it lists that process, and has no trace of the log.
func TestReplicaOnSnapshotFromBeforeItsMoveDoesNotLead(t *testing.T) {
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startWithTwoDirs(t, 5)
		defer cl.end()
		cl.awaitReady()
		topic := cl.ordersOn(4, 5)
		cl.inSync(topic, 1, 2)
		cl.produceAll(topic, 5, 4)
		c := cl.members[4]
		target := c.otherDir()
		older := readTree(t, cl.disks[4], "/")
		c.moveTo(target)
		c.expectLogs(target + "/orders-0")
		cl.kill(5)
		cl.inSync(topic, 1, 1)
		cl.kill(4)
		cl.await("no replica leads", func() bool { state, _ := cl.any().View().Partition(topic, 0); return state.Leader == wire.NoBroker })
		cl.disks[4] = readTree(t, cl.disks[4], "/").goneBack(target, older).disk(t)

		cl.start(4)
		time.Sleep(time.Minute) // virtual time, long enough for an election, which must not happen
		if state, _ := cl.any().View().Partition(topic, 0); state.Leader != wire.NoBroker {
			t.Fatalf("partition with only the empty replica = %+v, want no leader", state)
		}
		cl.start(5)
		cl.expectAllRecords(topic)
	})
	if logged.count("replica may lack records that it had confirmed") == 0 {
		t.Errorf("log = %s\nwant a warning of the short replica", logged.text.String())
	}
}

// A starting broker cannot distinguish this case from the one above.
func TestPartitionWhoseBrokersDiedBeforeCreatingItsLogsGetsLeader(t *testing.T) {
	logged := logging(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitReady()
		before := map[wire.BrokerID]fileTree{4: readTree(t, cl.disks[4], "/"), 5: readTree(t, cl.disks[5], "/")}
		topic := cl.ordersOn(4, 5)
		cl.inSync(topic, 1, 2)
		for id, tree := range before {
			cl.kill(id)
			cl.disks[id] = tree.disk(t)
		}
		cl.startAll(4, 5)
		cl.inSync(topic, 1, 2)
		cl.produceAll(topic, 5, 4)
		cl.expectAllRecords(topic)
	})
	if logged.count("all segments are missing") > 0 {
		t.Errorf("log = %s\nwant no report of damage", logged.text.String())
	}
}
