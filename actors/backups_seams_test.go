package actors

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

func TestBackupAfterRollbackOfDiskReusesNothingOfLostHistory(t *testing.T) {
	withProduction(t, 1, func(_ *testing.T, cl *cluster, _ *objectstest.Memory) {
		topic := cl.smallTopic(1)
		cl.put(topic, "a", someValue)
		cl.kill(1)
		snapshot := cl.disks[1].Crash(rand.New(rand.NewPCG(1, 2)))
		cl.disks[1] = snapshot.Crash(rand.New(rand.NewPCG(1, 2)))
		cl.startAll(1)
		cl.awaitReady()
		cl.put(topic, "undone", someValue)
		cl.backUp()
		cl.kill(1)
		cl.disks[1] = snapshot.Crash(rand.New(rand.NewPCG(1, 2)))
		cl.startAll(1)
		cl.awaitReady()
		cl.put(topic, "b", someValue)
		cl.put(topic, "c", someValue)
		cl.expectVisible("orders", "0[ 0:a 1:b 2:c ]3")
		cl.backUp()
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		cl.expectVisible("copy", "0[ 0:a 1:b 2:c ]3")
	})
}

func TestExcludedTopicWithoutLeaderDoesNotFailBackup(t *testing.T) {
	withProduction(t, 3, func(t *testing.T, cl *cluster, _ *objectstest.Memory) {
		cl.awaitVoters(1, 2, 3)
		cl.put(cl.smallTopic(3), "a", someValue)
		scratch := wire.NewTopic{Name: "scratch", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{3}}}
		if _, err := cl.any().client.Ask(t.Context(), metadata.CreateTopics{Topics: []wire.NewTopic{scratch}}); err != nil {
			t.Fatal(err)
		}
		cl.kill(3)
		time.Sleep(10 * time.Second)
		if made := cl.backUp("scratch"); made.ExcludedTopics != 1 {
			t.Errorf("backup = %+v, want one excluded topic", made)
		}
		cl.restore(wire.RestoreBackup{Topic: "scratch", As: "copy"})
	})
}

func TestBackupFailsWhileTopicInUseIsPartlyRestored(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		topic, done := cl.any().topic("orders", 2), make(chan wire.ProduceReply, 1)
		cl.any().Produce(&wire.Produce{
			Topic: topic, Partition: 1, Acks: wire.AcksAll, Batches: recordsOf(1, wire.NoProducer, 0), Done: produceDone(done), Deadline: time.Now().Add(time.Minute),
		})
		<-done
		cl.backUp()
		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: topic}})
		store.Damage(store.Keys("production/data/")[0], -1)
		cl.beginRestore(wire.RestoreBackup{Topic: "orders"})
		cl.await("the restore has stopped", func() bool { return cl.any().BackupStatus(t.Context()).Restore.Stopped })
		again, _ := cl.any().View().Topic("orders")
		cl.put(again.ID, "acknowledged", someValue)
		cl.beginBackup(wire.CreateBackup{})
		if s := cl.awaitBackup(); !strings.Contains(s.Failed.Why, "partition 1 of topic orders has no leader") {
			t.Errorf("status = %+v, want a failure that names the partition", s)
		}
	})
}

func TestMergedPiecesKeepTombstoneOfEarlierPiece(t *testing.T) {
	withProduction(t, 1, func(_ *testing.T, cl *cluster, _ *objectstest.Memory) {
		topic := cl.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
		cl.put(topic, "filler", make([]byte, 50_000)) // the first piece is larger than all later ones, so it is not merged
		cl.put(topic, "deleted", someValue)
		cl.backUp()
		cl.put(topic, "deleted", nil)
		cl.backUp()
		cl.compactForMinutes(topic)
		for range 17 {
			cl.put(topic, "filler", someValue)
			cl.backUp()
		}
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		_, end := cl.any().offsets(topic)
		cl.expectVisible("orders", fmt.Sprint("0[ ]", end))
		cl.expectVisible("copy", fmt.Sprint("0[ 1:deleted 2:deleted ]", end)) // the value, and its tombstone
	})
}

func TestMergedPiecesKeepMarkerOfEarlierPiece(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, _ *objectstest.Memory) {
		topic := cl.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
		p := newTxnClient(t, "a", wire.TransactionV2, cl.any)
		cl.put(topic, "filler", make([]byte, 50_000))
		cl.putIn(p, topic, "aborted")
		cl.backUp()
		p.end(false)
		p.awaitEnd(wire.TransactionCompleteAbort)
		cl.putIn(p, topic, "filler")
		p.end(true)
		p.awaitEnd(wire.TransactionCompleteCommit)
		cl.backUp()
		cl.compactForMinutes(topic)
		cl.compactForMinutes(topic)
		for range 17 {
			cl.put(topic, "filler", someValue)
			cl.backUp()
		}
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		_, end := cl.any().offsets(topic)
		cl.expectVisible("orders", fmt.Sprint("0[ ]", end))
		cl.expectVisible("copy", fmt.Sprint("0[ ]", end))
	})
}

func TestRestartedBrokerRepeatsNoBackupOrRestoreThatHasEnded(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.put(cl.smallTopic(1), "a", someValue)
		cl.backUp()
		drill := startBackedUp(t, "drill", 1, store)
		defer drill.end()
		drill.restore(wire.RestoreBackup{})
		for _, restarted := range []*cluster{cl, drill} {
			restarted.kill(1)
			before := store.Requests()
			restarted.startAll(1)
			if time.Sleep(5 * time.Second); store.Requests() != before {
				t.Errorf("cluster %s has sent %d requests to the store after a restart, want none", restarted.id, store.Requests()-before)
			}
		}
	})
}
