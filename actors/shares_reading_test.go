package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestShareGroupReadsCommittedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.topic("jobs", 1)
		for _, group := range []string{"careful", "hasty"} {
			c.fromStart(group)
		}
		c.alter(wire.ConfigResource{Type: wire.ConfigGroup, Name: "careful"}, "share.isolation.level=read_committed")
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.send("jobs")
		p.send("jobs")
		p.end(false)
		p.awaitEnd(wire.TransactionCompleteAbort) // the marker has offset 2
		p.send("jobs")
		careful, hasty := joinShare(t, "careful", "a", always(&c)), joinShare(t, "hasty", "b", always(&c))
		wantTaken(t, "records of the aborted transaction for a read_uncommitted group", hasty.take(2), 1, 0, 1)
		wantTaken(t, "record of the open transaction for a read_uncommitted group", hasty.take(2), 1, 3, 3)
		got := make(chan map[wire.Offset]int16, 1)
		go func() { got <- careful.take(10) }()
		synctest.Wait()
		select {
		case taken := <-got:
			t.Errorf("records for a read_committed group while the transaction is open = %v, want none yet", taken)
		default:
		}
		began := time.Now()
		p.end(true)
		wantTaken(t, "records for a read_committed group", <-got, 1, 3, 3)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the record came %v after the end of the transaction, want it at once", took)
		}
		careful.mustAcknowledge(wire.AcknowledgeAccept, 3, 3)
	})
}

func TestShareGroupSkipsDeletedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(10, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", always(&c))
		wantTaken(t, "records before the deletion", a.take(5), 1, 0, 4)
		if _, err := c.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 3}); err != nil {
			t.Fatal(err)
		}
		a.mustAcknowledge(wire.AcknowledgeRelease, 3, 4)
		wantTaken(t, "records that were released", a.take(2), 2, 3, 4)
		if _, err := c.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 7}); err != nil {
			t.Fatal(err)
		}
		wantTaken(t, "records after the deletion", a.take(10), 1, 7, 9)
	})
}

func TestShareFetchEndsWhenItsTopicIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		a := joinShare(t, "workers", "a", always(&c))
		waiter := wire.NewWaiter()
		defer waiter.Leave()
		fetch := func() error {
			return c.ShareFetch(t.Context(), &wire.ShareFetch{
				ShareKey: a.key, Member: a.member, Records: 1, MaxBytes: 1 << 20, Await: waiter.Spot("partition"),
			}).Err
		}
		if err := fetch(); err != nil {
			t.Fatalf("fetch from an empty topic = %v, want no error", err)
		}
		if d := c.DeleteTopics(t.Context(), []wire.TopicRef{{ID: topic}}); d[0].Err != nil {
			t.Fatal(d[0].Err)
		}
		synctest.Wait()
		select {
		case <-waiter.C():
		default:
			t.Error("a fetch still waits after its topic was deleted, want it woken")
		}
		if err := fetch(); !errors.Is(err, wire.UnknownTopicID) && !errors.Is(err, wire.UnknownTopicOrPartition) {
			t.Errorf("fetch from a deleted topic = %v, want UNKNOWN_TOPIC_ID or UNKNOWN_TOPIC_OR_PARTITION", err)
		}
	})
}

func TestShareFetchForNoRecordsLeavesTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(10, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", always(&c))
		for _, records := range []int{0, -1} {
			got := c.ShareFetch(t.Context(), &wire.ShareFetch{ShareKey: a.key, Member: a.member, Records: records, Exact: true, MaxBytes: 1 << 20})
			if got.Err != nil || len(got.Acquired) > 0 {
				t.Errorf("fetch of %d records = %+v, want neither records nor an error", records, got)
			}
		}
		wantTaken(t, "records of the next fetch", a.take(10), 1, 0, 9)
	})
}

// withKeys returns a compressed batch of an idempotent producer, with a record for each key.
func withKeys(producer wire.ProducerID, keys ...string) []byte {
	var b record.Builder
	b.Reset(record.Snappy, 0, false)
	for _, key := range keys {
		b.Append(time.Now().UnixMilli(), []byte(key), []byte("value"), nil)
	}
	return b.Finish(producer, 0, 0)
}

// librdkafka does not acknowledge the offsets of an answer in which it has acquired no record. They would stay locked.
func TestShareFetchNeverAcquiresOnlyCompactedOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1, "cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
		c.fromStart("workers")
		var r replies
		c.produce(&r, 0, topic, wire.AcksAll, withKeys(1, "a", "b"))                // stays without records, for its producer
		c.produce(&r, 1, topic, wire.AcksAll, withKeys(2, "a", "b", "c", "a", "b")) // only offset 4 stays
		c.produce(&r, 2, topic, wire.AcksAll, withKeys(3, "a", "b"))
		time.Sleep(2 * time.Second) // virtual time; the next batch begins a new segment
		c.produce(&r, 3, topic, wire.AcksAll, withKeys(4, "d"))
		time.Sleep(time.Minute) // virtual time
		if cleaned := c.partitions.Find(topic, 0).Log().CleanedOffset(); cleaned != 9 {
			t.Fatalf("cleaned offset = %d, want 9", cleaned)
		}
		a := joinShare(t, "workers", "a", always(&c))
		for _, want := range []wire.Offset{4, 7, 8, 9} {
			wantTaken(t, "next record", a.take(1), 1, want, want)
		}
	})
}
