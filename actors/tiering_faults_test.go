package actors

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func (b *tierBed) hang() {
	b.bucket.SetFault(func(string, string) error { return objectstest.ErrHang })
}

func TestNewReplicaBeginsAtTierEndWithItsProducersWhileStoreHangs(t *testing.T) {
	withTierBed(t, 2, onlyFirst, func(t *testing.T, b *tierBed) {
		b.commitBatch(b.orders, recordsOf(4, 77, 0), "")
		b.write(12)
		b.set("remote.storage.enable", "true")
		b.await("the sealed segments are uploaded", func() bool { return b.head().End > 0 })
		want, end := b.readAll(), b.head().End
		b.hang()
		b.move(2)
		b.await("broker 2 leads", func() bool { return b.lead().Self() == 2 })
		b.kill(2)
		b.start(2)
		b.commitBatch(b.orders, recordsOf(4, 77, 0), "") // a duplicate of a batch that broker 2 has never had
		if start := b.logOn(2, b.orders).StartOffset(); start != end {
			t.Errorf("new replica begins at %d, want the tier end %d", start, end)
		}
		b.bucket.SetFault(nil)
		b.expectBatches(want)
	})
}

func TestHangingStoreKeepsRecordsOnDiskAndFailsOnlyOldReads(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.enable()
		b.write(10)
		b.offload()
		b.hang()
		since := time.Now().UnixMilli()
		b.write(10)
		if got := b.lookUp(since); got.Offset != 40 {
			t.Errorf("search for a time on the disk = %+v, want offset 40", got)
		}
		if f, _ := b.fetch(readCommitted(b.orders, 0)); !errors.Is(f.Err, wire.KafkaStorageError) {
			t.Errorf("fetch of an old record = %v, want KAFKA_STORAGE_ERROR", f.Err)
		}
		if err := b.lookUp(0).Err; !errors.Is(err, wire.RequestTimedOut) {
			t.Errorf("search by time = %v, want REQUEST_TIMED_OUT", err)
		}
		b.awaitStall(wire.TierStore)
		if f, batches := b.fetch(readCommitted(b.orders, 40)); f.Err != nil || len(batches) == 0 || f.LogStartOffset != 0 {
			t.Errorf("fetch of a record that is not uploaded = %+v, want records, and the log start 0", f)
		}
		b.bucket.SetFault(nil)
		b.offload()
		if time.Sleep(15 * time.Second); len(b.readAll()) != 20 {
			t.Errorf("partition has %d batches, want 20", len(b.readAll()))
		}
	})
}

func TestTierWinsOverUncleanLeader(t *testing.T) {
	slow.Test(t)
	withTierBed(t, 5, []wire.BrokerID{4, 5}, func(t *testing.T, b *tierBed) {
		b.set("unclean.leader.election.enable", "true")
		b.write(2)
		b.kill(5)
		b.inSync(b.orders, 1, 1)
		b.enable()
		b.write(8)
		b.offload()
		want := b.readAll()
		b.kill(4)
		b.start(5)
		time.Sleep(time.Minute) // for the election
		b.expectBatches(want)
		b.write(1)
		b.start(4)
		b.inSync(b.orders, 1, 2)
		if b.offload(); len(b.readAll()) != 11 {
			t.Errorf("partition has %d batches, want 11", len(b.readAll()))
		}
	})
}

func TestNextLeaderDeletesObjectsOfInterruptedUpload(t *testing.T) {
	withTierBed(t, 3, []wire.BrokerID{2, 3}, func(_ *testing.T, b *tierBed) {
		b.awaitVoters(1, 2, 3)
		b.write(10)
		want := b.readAll()
		b.bucket.SetFaultAfter(func(_, key string) error {
			if strings.HasSuffix(key, ".manifest") {
				return objectstest.ErrHang
			}
			return nil
		})
		b.enable()
		b.awaitObjects(1, 1)
		b.kill(2)
		b.bucket.SetFaultAfter(nil)
		b.offload()
		b.awaitObjects(1, 1)
		b.expectBatches(want)
	})
}

func TestPutThatArrivesAfterDeletionOfItsTopicIsDeleted(t *testing.T) {
	slow.Test(t)
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.enable()
		b.write(1)
		b.offload()
		key := b.keys(".data")[0]
		b.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
		b.awaitObjects(0, 0)
		b.kill(1)
		b.start(1)
		time.Sleep(time.Minute)
		if err := b.bucket.Put(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(10 * time.Minute); len(b.keys("")) > 0 || b.any().sys.Image.Load().HasDroppedTiers() {
			t.Errorf("store has %v, want no object, and no dropped tier in the image", b.keys(""))
		}
	})
}

// goBack uploads three objects, and replaces the disk of the stopped broker by its state after the first.
func (b *tierBed) goBack() (all []fetchedBatch) {
	b.enable()
	b.write(5)
	b.offload()
	b.kill(1)
	old := b.copyOfStoppedDisk(1)
	b.start(1)
	for range 2 {
		b.write(5)
		b.offload()
	}
	b.awaitObjects(3, 1)
	all = b.readAll()
	b.kill(1)
	b.disks[1] = old
	return all
}

func (b *tierBed) recoverCluster() {
	b.offline(1, func(dir *storage.Dir) error {
		_, err := controller.RecoverMetadata(b.disks[1], []*storage.Dir{dir}, controller.RecoveryTarget{})
		return err
	})
}

func TestRecoveredClusterAdoptsNewestManifest(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
		want := b.goBack()
		b.recoverCluster()
		b.start(1)
		b.expectBatches(want)
		b.trim(60)
		b.awaitObjects(0, 0)
	})
}

func TestOlderCopyOfClusterKeepsItsHistoryAndDeletesNoObjectOfOriginal(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		want, original := b.goBack()[:5], b.keys("")
		b.start(1)
		b.write(1)
		_, acknowledged := b.fetch(readCommitted(b.orders, 20))
		b.offload()
		b.expectBatches(append(want, fetchedBatch{bytes: acknowledged}))
		b.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
		b.await("the store has exactly the objects of the original", func() bool { return slices.Equal(b.keys(""), original) })
	})
}

func TestReplicaThatCopiedSeveralSegmentsAtOnceKeepsProducersOfUploadedBatches(t *testing.T) {
	withTierBed(t, 2, onlyFirst, func(_ *testing.T, b *tierBed) {
		b.set("internal.segment.bytes", "100000")
		b.commitBatch(b.orders, recordsOf(4, 77, 0), "")
		b.write(12)
		want := b.readAll()
		b.set("internal.segment.bytes", "600")
		b.move(2)
		b.await("broker 2 leads", func() bool { return b.lead().Self() == 2 })
		b.set("remote.storage.enable", "true", "local.retention.bytes", "1")
		b.await("the first batch has left the disk", func() bool { return b.logOn(2, b.orders).StartOffset() > 0 })
		time.Sleep(2 * time.Second)
		b.kill(2)
		b.start(2)
		b.move(1)
		b.await("broker 1 leads", func() bool { return b.lead().Self() == 1 })
		b.commitBatch(b.orders, recordsOf(4, 77, 0), "")
		b.expectBatches(want)
	})
}

func TestReadersOfLostRecordsGoBackAfterUncleanElectionThatIsOnlyInTier(t *testing.T) {
	slow.Test(t)
	withTierBed(t, 5, onlyFirst, func(t *testing.T, b *tierBed) {
		jobs := wire.NewTopic{Name: "jobs", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{4, 5}}}
		b.orders, b.name = b.any().CreateTopics(t.Context(), []wire.NewTopic{jobs}, false)[0].ID, "jobs"
		b.set("unclean.leader.election.enable", "true")
		b.inSync(b.orders, 1, 2)
		b.any().fromStart("workers")
		member := joinShare(t, "workers", "a", b.memberOrAny)
		b.write(1)
		b.kill(5)
		b.inSync(b.orders, 1, 1)
		b.write(1)
		q := readCommitted(b.orders, 8)
		q.LastFetchedEpoch = b.logOn(4, b.orders).LastEpoch()
		wantTaken(t, "records from the first leader", member.take(10), 1, 0, 7)
		member.mustAcknowledge(wire.AcknowledgeAccept, 0, 7)
		b.kill(4)
		b.start(5)
		time.Sleep(time.Minute) // for the election
		b.write(2)
		b.enable()
		b.offload()
		var got map[wire.Offset]int16
		b.await("the member has records", func() bool { got = member.take(10); return len(got) > 0 })
		wantTaken(t, "records after the unclean election", got, 1, 4, 11)
		if f, _ := b.fetch(q); f.Diverging == nil || f.Diverging.EndOffset != 4 {
			t.Errorf("fetch after the lost records = %+v, want a log that diverges at offset 4", f)
		}
	})
}

func TestEmptyMountPointGetsNoRecords(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.enable()
		b.write(1)
		b.offload()
		hidden := map[string][]byte{}
		for _, key := range b.keys("") {
			hidden[key] = b.bucket.Remove(key)
		}
		if f, _ := b.fetch(readCommitted(b.orders, 0)); f.Err == nil || !strings.Contains(strings.Join(b.lead().tiers.Warnings().Sentences(), ""), "download") {
			t.Errorf("fetch = %v with the warning %q, want an error and a warning", f.Err, b.lead().tiers.Warnings().Sentences())
		}
		b.orders, b.name = b.any().topic("jobs", 1), "jobs"
		b.enable()
		b.write(1)
		b.awaitStall(wire.TierStore)
		if probes := b.any().ProbeStore(t.Context()); len(b.keys("")) > 0 || !strings.Contains(probes[0].Problem, "mount") {
			t.Errorf("wrong store has %v and the probes %+v, want no object, and advice", b.keys(""), probes)
		}
		for key, content := range hidden {
			_ = b.bucket.Put(t.Context(), key, content) // the store has no fault
		}
		b.offload()
	})
}
