package actors

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// tierBed is a cluster with a store, and a topic of one partition. All its waits are in virtual time.
type tierBed struct {
	*cluster
	bucket *objectstest.Memory
	orders wire.TopicID
	name   string
}

// withTierBed runs a test with the topic orders on the given replicas. The topic is not tiered yet.
func withTierBed(t *testing.T, brokers int, replicas []wire.BrokerID, test func(*testing.T, *tierBed)) {
	synctest.Test(t, func(t *testing.T) {
		b := &tierBed{bucket: objectstest.NewMemory(), name: "orders"}
		b.cluster = startBackedUp(t, "tiered", brokers, b.bucket,
			"remote.storage.url", "file:///tiers", "remote.log.manager.task.interval.ms", "500")
		defer b.end()
		b.orders = b.createOrdersOn(replicas...)
		b.set("internal.segment.bytes", "600", "min.insync.replicas", "1")
		b.inSync(b.orders, 1, len(replicas))
		test(t, b)
	})
}

func (b *tierBed) set(pairs ...string) {
	b.t.Helper()
	var settings []string
	for pair := range slices.Chunk(pairs, 2) {
		settings = append(settings, pair[0]+"="+pair[1])
	}
	b.any().alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: b.name}, settings...)
}

func (b *tierBed) enable()                 { b.set("remote.storage.enable", "true", "local.retention.bytes", "0") }
func (b *tierBed) tp() wire.TopicPartition { return wire.TopicPartition{Topic: b.orders} }
func (b *tierBed) lead() *testBroker       { return b.leader(b.orders, 0) }

func (b *tierBed) head() tier.Head {
	head, _ := b.lead().sys.Image.Load().Tier(b.tp())
	return head
}

// write appends batches of four records, a millisecond apart.
func (b *tierBed) write(batches int) {
	for range batches {
		b.commitBatch(b.orders, recordsOf(4, wire.NoProducer, 0), "")
		time.Sleep(time.Millisecond)
	}
}

// offload waits until all records are only in the store.
func (b *tierBed) offload() {
	b.t.Helper()
	b.awaitAtMost(time.Minute, "all records have left the disk", func() bool {
		view := b.lead().partitions.View(b.orders, 0)
		return view.Log.StartOffset() == view.Log.EndOffset()
	})
}

func (b *tierBed) fetch(q *wire.Fetch) (wire.Fetched, []byte) {
	for {
		f := b.lead().Fetch(q)
		if f.Pending != nil {
			f.Pending.Wait(b.t.Context())
			continue
		}
		batches := make([]byte, f.Records.Length)
		if len(batches) > 0 {
			f.Err = f.Records.ReadInto(batches)
		}
		f.Records.Release()
		return f, batches
	}
}

// fetchedBatch is what a read_committed consumer gets for one batch.
type fetchedBatch struct {
	bytes   []byte
	aborted []wire.AbortedTransaction
}

func (b *tierBed) readAll() (all []fetchedBatch) {
	b.t.Helper()
	for from, end := b.lead().offsets(b.orders); from < end; {
		q := readCommitted(b.orders, from)
		q.MaxBytes, q.AtLeastOne = 1, true
		f, batch := b.fetch(q)
		h, err := record.ParseHeader(batch)
		if f.Err != nil || err != nil || h.BaseOffset > from {
			b.t.Fatalf("fetch at %d = batch at %d, %v, %v; want the batch with that offset", from, h.BaseOffset, f.Err, err)
		}
		own := slices.DeleteFunc(f.Aborted, func(a wire.AbortedTransaction) bool { return a.FirstOffset > h.LastOffset() })
		all, from = append(all, fetchedBatch{batch, own}), h.NextOffset()
	}
	return all
}

func (b *tierBed) expectBatches(want []fetchedBatch) {
	b.t.Helper()
	got := b.readAll()
	if len(got) != len(want) {
		b.t.Fatalf("partition has %d batches, want %d", len(got), len(want))
	}
	for i := range got {
		if !bytes.Equal(got[i].bytes, want[i].bytes) || !slices.Equal(got[i].aborted, want[i].aborted) {
			b.t.Fatalf("batch %d = %x with aborted %v, want %x with %v", i, got[i].bytes, got[i].aborted, want[i].bytes, want[i].aborted)
		}
	}
}

func (b *tierBed) lookUp(timestamp int64) wire.ListedOffset {
	return b.any().ListOffsetsElsewhere(b.t.Context(), []wire.ListOffsets{{Topic: b.orders, CurrentEpoch: wire.NoEpoch, Timestamp: timestamp}})[0]
}

func (b *tierBed) keys(suffix string) []string {
	return slices.DeleteFunc(b.bucket.Keys("tiered/tiers/"), func(key string) bool { return !strings.HasSuffix(key, suffix) })
}

func (b *tierBed) awaitObjects(data, manifests int) {
	b.t.Helper()
	b.await("the store has only the needed objects", func() bool { return len(b.keys(".data")) == data && len(b.keys(".manifest")) == manifests })
}

func (b *tierBed) trim(before wire.Offset) {
	b.t.Helper()
	start, err := b.any().Forwarder().DeleteRecords(b.t.Context(), &wire.DeleteRecords{Topic: b.orders, Before: before})
	if listed := b.lookUp(wire.EarliestTimestamp); err != nil || start != before || listed.Offset != before {
		b.t.Fatalf("deletion below %d = %d, %v, and then the log starts at %d", before, start, err, listed.Offset)
	}
}

func (b *tierBed) awaitStall(want wire.TierStall) {
	b.t.Helper()
	b.awaitAtMost(time.Minute, "the upload stands still: "+string(want), func() bool {
		s, _ := b.lead().tiers.Status(b.tp())
		return s.Stall == want
	})
}

var onlyFirst = []wire.BrokerID{1}

func TestBothTiersGiveSameBatchesAbortsAndOffsets(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		p, long := newTxnClient(t, "a", wire.TransactionV2, b.any), newTxnClient(t, "b", wire.TransactionV2, b.any)
		b.write(3)
		b.trim(2)
		b.putIn(long, b.orders, "aborted much later")
		var times []int64
		for i := range 6 {
			times = append(times, time.Now().UnixMilli())
			b.putIn(p, b.orders, "key")
			p.end(i%2 == 1)
			time.Sleep(10 * time.Millisecond)
			b.write(1)
		}
		long.end(false)
		long.awaitEnd(wire.TransactionCompleteAbort)
		want, found := b.readAll(), map[int64]wire.ListedOffset{}
		for _, at := range append(times, 0, wire.MaxTimestamp, wire.LatestTimestamp, time.Now().UnixMilli()+1) {
			found[at] = b.lookUp(at)
		}
		b.enable()
		b.offload()
		b.expectBatches(want)
		for at, want := range found {
			if got := b.lookUp(at); got != want {
				t.Errorf("offset for the timestamp %d = %+v, want %+v as from the disk", at, got, want)
			}
		}
		b.kill(1)
		b.start(1)
		end := found[wire.LatestTimestamp].Offset
		b.expectBatches(want)
		for at, want := range map[int64]wire.Offset{-2: 2, -4: end, -5: end - 1, -6: end} {
			if got := b.lookUp(at); got.Offset != want {
				t.Errorf("offset for the timestamp %d after a restart = %+v, want %d", at, got, want)
			}
		}
		page := b.lead().partitions.Browse(t.Context(), &wire.Browse{Topic: b.orders, Limit: 3, Cut: 9, Ranges: []wire.BrowseRange{{Before: wire.NoOffset}}})
		if got := page.Partitions[0]; got.Err != nil || len(got.Records) != 3 || got.Records[0].Offset != 2 {
			t.Errorf("page of the console = %+v, want three records from offset 2 on", got)
		}
	})
}

func TestShareGroupReadsFromTier(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.orders, b.name = b.any().topic("jobs", 1), "jobs"
		b.enable()
		b.write(2)
		b.offload()
		b.any().fromStart("workers")
		member := joinShare(t, "workers", "a", b.memberOrAny)
		var got map[wire.Offset]int16
		b.await("the member has records", func() bool { got = member.take(8); return len(got) > 0 })
		wantTaken(t, "records from the store", got, 1, 0, 7)
	})
}

func TestOpenTransactionStopsUpload(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		p := newTxnClient(t, "a", wire.TransactionV2, b.any)
		b.putIn(p, b.orders, "open")
		b.write(10)
		b.enable()
		b.awaitStall(wire.TierTransaction)
		if keys := b.keys(""); len(keys) > 0 {
			t.Errorf("store has %v, want nothing above the last stable offset", keys)
		}
		p.end(true)
		b.offload()
	})
}

func TestObjectsGoWithTheirRecords(t *testing.T) {
	for name, remove := range map[string]func(*tierBed){
		"age":     func(b *tierBed) { b.set("retention.ms", "1000") },
		"size":    func(b *tierBed) { b.set("retention.bytes", "0") },
		"records": func(b *tierBed) { b.trim(60) },
		"off":     func(b *tierBed) { b.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true") },
		"topic":   func(b *tierBed) { b.any().DeleteTopics(b.t.Context(), []wire.TopicRef{{Name: "orders"}}) },
	} {
		t.Run(name, func(t *testing.T) {
			withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
				b.enable()
				for range 3 {
					b.write(5)
					b.offload()
				}
				want := b.readAll()
				b.awaitObjects(3, 1)
				b.trim(22)
				b.awaitObjects(2, 1)
				b.expectBatches(want[5:])
				if f, _ := b.fetch(readCommitted(b.orders, 21)); !errors.Is(f.Err, wire.OffsetOutOfRange) {
					b.t.Errorf("fetch of a deleted record = %v, want OFFSET_OUT_OF_RANGE", f.Err)
				}
				remove(b)
				b.awaitObjects(0, 0)
			})
		})
	}
}

func TestSettingsDelayStopAndThrottleUploads(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		expectEnd := func(why string, want wire.Offset) {
			if time.Sleep(2 * time.Second); b.head().End != want {
				t.Fatalf("tier end %s = %d, want %d", why, b.head().End, want)
			}
		}
		b.write(10)
		b.set("remote.storage.enable", "true", "remote.copy.lag.ms", "3000")
		expectEnd("before the lag has passed", 0)
		expectEnd("after the lag", 40)
		b.set("remote.copy.lag.ms", "0", "remote.log.copy.disable", "true")
		b.write(10)
		expectEnd("with copies disabled", 40)
		requests := b.bucket.Requests()
		if expectEnd("later", 40); b.bucket.Requests() != requests {
			t.Errorf("idle partition has made %d requests, want none", b.bucket.Requests()-requests)
		}
		b.setForAllBrokers("remote.log.manager.copy.max.bytes.per.second", "10")
		b.set("remote.log.copy.disable", "false", "local.retention.bytes", "0")
		b.awaitStall(wire.TierThrottled)
		b.setForAllBrokers("remote.log.manager.copy.max.bytes.per.second", "1000000")
		expectEnd("with a higher rate", 80)
	})
}

func TestFollowerSendsReaderOfOldRecordsToLeader(t *testing.T) {
	withTierBed(t, 2, []wire.BrokerID{1, 2}, func(t *testing.T, b *tierBed) {
		b.enable()
		b.write(10)
		b.offload()
		b.await("the follower has removed the records", func() bool { return b.logOn(2, b.orders).StartOffset() == 40 })
		if f := b.members[2].fetchInRack("b", b.orders, 0); !errors.Is(f.Err, wire.NotLeaderOrFollower) {
			t.Errorf("fetch of an uploaded record from a follower = %v, want NOT_LEADER_OR_FOLLOWER", f.Err)
		}
	})
}

func TestClustersWithSameIDShareStore(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.write(5)
		want := b.readAll()
		b.backUp()
		restored := func() *tierBed { // has the topic id of the backup
			twin := *b
			twin.cluster = startBackedUp(t, "twin", 1, b.bucket, "remote.storage.url", "file:///tiers")
			twin.restore(wire.RestoreBackup{})
			return &twin
		}
		one, other := restored(), restored()
		defer one.end()
		defer other.end()
		one.enable()
		one.offload()
		own := b.keys("")
		other.enable()
		other.offload()
		other.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
		b.await("only the objects of the other cluster are gone", func() bool { return slices.Equal(b.keys(""), own) })
		one.expectBatches(want)
	})
}
