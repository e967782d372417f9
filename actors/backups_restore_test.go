package actors

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func expectSaid(t *testing.T, sentences []string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(strings.Join(sentences, "\n"), want) {
			t.Errorf("sentences = %q, want %q among them", sentences, want)
		}
	}
}

func TestOldRecordsAndOffsetsExpireOnlyAfterHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objectstest.NewMemory()
		cl := startBackedUp(t, "production", 1, store)
		cl.put(cl.smallTopic(1), "a", someValue)
		cl.commitAt("readers", "orders", 1)
		cl.backUp()
		cl.end()
		time.Sleep(8 * 24 * time.Hour)
		drill := (&cluster{t: t, id: "drill", store: store, tune: func(cfg *Config) {
			cfg.RetentionInterval, cfg.Static = time.Second, map[string]string{
				"backup.url": "file:///backups", "backup.restore.hold.ms": "60000", "offsets.retention.check.interval.ms": "1000",
			}
		}}).found(1)
		defer drill.end()
		drill.awaitReady()
		expectSaid(t, drill.restore(wire.RestoreBackup{}), "for 1m after", "all restored records of orders", "offsets")
		forever := "-1"
		expectSaid(t, drill.restore(wire.RestoreBackup{Configs: []wire.ConfigValue{{Name: "retention.ms", Value: &forever}}}), "not applied")
		drill.kill(1)
		drill.start(1)
		if time.Sleep(20 * time.Second); len(drill.any().warnings()) > 0 {
			t.Errorf("warnings with a half empty disk = %q, want none", drill.any().warnings().Sentences())
		}
		drill.any().disk.SetFree(1 << 20)
		time.Sleep(20 * time.Second)
		expectSaid(t, drill.any().warnings().Sentences(), "end the hold")
		drill.expectVisible("orders", "0[ 0:a ]1")
		drill.coordinator("readers").expectCommitted("readers", "orders", 1)

		time.Sleep(30 * time.Second)
		drill.expectVisible("orders", "1[ ]1")
		drill.coordinator("readers").expectCommitted("readers", "orders", wire.NoOffset)
	})
}

func TestRestoredTombstoneStaysUntilOperatorEndsHold(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, _ *objectstest.Memory) {
		topic := cl.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
		cl.put(topic, "deleted", someValue)
		cl.put(topic, "deleted", nil)
		cl.backUp()
		expectSaid(t, cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"}), "tombstones of copy")
		restored, _ := cl.any().View().Topic("copy")
		cl.compactForMinutes(restored.ID)
		cl.expectVisible("copy", "0[ 1:deleted ]6")
		if err := cl.any().EndHolds(t.Context()); err != nil {
			t.Fatal(err)
		}
		cl.compactForMinutes(restored.ID)
		cl.expectVisible("copy", "0[ ]10")
	})
}

func TestLookAtGroupDoesNotBlockRestore(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.put(cl.smallTopic(1), "a", someValue)
		cl.commitAt("readers", "orders", 1)
		cl.backUp()
		next := startBackedUp(t, "successor", 3, store, "offsets.topic.num.partitions", "5", "backup.interval.ms", "60000")
		defer next.end()
		next.coordinator("readers").expectCommitted("readers", "orders", wire.NoOffset)
		time.Sleep(5 * time.Second) // a scheduled backup of this cluster would make the choice of a backup ambiguous
		next.restore(wire.RestoreBackup{})
		next.coordinator("readers").expectCommitted("readers", "orders", 1)
	})
}

// smallDisk is less than half of a longHistory, in bytes.
const smallDisk = 1 << 20

// longHistory backs up a tiered history with overlapping transactions, of which the last stays open. It returns what
// expectVisible wants after a restore.
func (cl *backedUpTier) longHistory() (want string) {
	cl.configure("internal.segment.bytes=110000")
	producers := []*txnClient{newTxnClient(cl.t, "a", wire.TransactionV2, cl.any), newTxnClient(cl.t, "b", wire.TransactionV2, cl.any)}
	const rounds = 24
	cl.putIn(producers[0], cl.orders, "aborted")
	for i := range rounds {
		cl.put(cl.orders, "big", make([]byte, 100_000))
		cl.putIn(producers[(i+1)%2], cl.orders, "aborted")
		producers[i%2].end(false)
		producers[i%2].awaitEnd(wire.TransactionCompleteAbort)
		want += fmt.Sprintf(" %d:big", 3*i+1)
	}
	time.Sleep(3 * time.Second)
	cl.backUp()
	return fmt.Sprintf("0[%s ]%d", want, 3*rounds+2)
}

// smallSuccessor replaces the cluster by one with small disks, whose tiers are in the store of the backups.
func (cl *backedUpTier) smallSuccessor(brokers int) *cluster {
	cl.end()
	next := startBackedUp(cl.t, "successor", brokers, cl.backups, "remote.storage.url", "file:///backups")
	for _, b := range next.members {
		b.disk.SetFree(smallDisk)
	}
	return next
}

// expectHistory is like expectVisible for the topic "orders", but waits for its downloads.
func (cl *cluster) expectHistory(topic wire.TopicID, want string) {
	cl.t.Helper()
	leader := cl.leader(topic, 0)
	for offset := range cl.tierEnd(topic) {
		cl.await("the record is downloaded", func() bool {
			q := readCommitted(topic, offset)
			q.AtLeastOne = true
			f := leader.Fetch(q)
			defer f.Records.Release()
			return f.Records.Length > 0
		})
	}
	cl.expectVisible("orders", want)
}

func (cl *cluster) tierEnd(topic wire.TopicID) wire.Offset {
	head, _ := cl.any().sys.Image.Load().Tier(wire.TopicPartition{Topic: topic})
	return head.End
}

func TestHistoryLargerThanDisksIsRestoredAcrossPowerCuts(t *testing.T) {
	slow.Test(t)
	withBackedUpTier(t, 3, true, func(_ *testing.T, cl *backedUpTier) {
		want := cl.longHistory()
		next := cl.smallSuccessor(3)
		defer next.end()
		next.awaitVoters(1, 2, 3)
		cl.tiers.SetFaultAfter(func(op, key string) error {
			if op == objectstest.Put && strings.HasSuffix(key, ".data") {
				time.Sleep(time.Second)
			}
			return nil
		})
		next.beginRestore(wire.RestoreBackup{})
		advance := func() {
			from := next.tierEnd(cl.orders)
			next.awaitAtMost(time.Minute, "the tier grows", func() bool { return next.tierEnd(cl.orders) > from+4 })
		}
		advance()
		state, _ := next.any().View().Partition(cl.orders, 0)
		for _, i := range []int{0, 1, 0} {
			id := state.Replicas[i]
			crashed := next.disks[id].Crash(rand.New(rand.NewPCG(uint64(i), 2)))
			next.kill(id)
			next.disks[id] = crashed
			next.boots[id]++
			advance()
			next.start(id)
			next.members[id].disk.SetFree(smallDisk)
			advance()
		}
		next.awaitRestore()
		for _, id := range state.Replicas {
			next.inSync(cl.orders, 1, 3)
			next.expectHistory(cl.orders, want)
			next.kill(id)
			time.Sleep(15 * time.Second)
			next.start(id)
		}
	})
}

func TestRestoreCountsNoUploadThatStoreDoesNotShow(t *testing.T) {
	withBackedUpTier(t, 1, true, func(t *testing.T, cl *backedUpTier) {
		want := cl.longHistory()
		next := cl.smallSuccessor(1)
		defer next.end()
		cl.tiers.SetFaultAfter(func(op, key string) error {
			if op == objectstest.Put && strings.HasSuffix(key, ".data") {
				cl.tiers.Remove(key)
			}
			return nil
		})
		next.beginRestore(wire.RestoreBackup{})
		if time.Sleep(5 * time.Second); next.tierEnd(cl.orders) != 0 {
			t.Errorf("tier end in a store that keeps no records = %d, want 0", next.tierEnd(cl.orders))
		}
		expectSaid(t, next.any().BackupStatus(t.Context()).Restore.Problems, "remote.storage.url")
		cl.tiers.SetFaultAfter(nil)
		next.awaitRestore()
		next.expectHistory(cl.orders, want)
	})
}

func TestReplicasOfManyTieredPartitionsDoNotWaitForEachOther(t *testing.T) {
	slow.Test(t)
	withBackedUpTier(t, 3, true, func(t *testing.T, cl *backedUpTier) {
		const partitions = 40 // each broker waits for more turns than it has slots
		cl.produceFours(cl.topic("jobs", partitions), 1)
		cl.backUp()
		on := "true"
		cl.restore(wire.RestoreBackup{Topic: "jobs", As: "copy", Configs: []wire.ConfigValue{{Name: "remote.storage.enable", Value: &on}}})
		restored, _ := cl.any().View().Topic("copy")
		cl.inSync(restored.ID, partitions, 3)
		end := cl.tierEnd(restored.ID)
		cl.put(restored.ID, "new", someValue)
		for id, b := range cl.members {
			if log := b.partitions.Find(restored.ID, 0).Log(); end == 0 || log.StartOffset() != end || log.EndOffset() != end+1 {
				t.Errorf("broker %d has the offsets %d to %d, want only the new record at %d", id, log.StartOffset(), log.EndOffset(), end)
			}
		}
	})
}
