package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
)

// tailCluster is a cluster of three brokers whose journals take entries, but write no frame. So a kill would leave only what the
// segment files have. Virtual time stands still in these tests, so no timer writes a tail.
type tailCluster struct {
	*cluster

	orders  wire.TopicID
	replies replies
	slots   int // number of requests so far
}

func withHeldJournals(t *testing.T, durability string, do func(*tailCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cl := &tailCluster{cluster: (&cluster{t: t, journalBytes: 256 << 10}).found(3)}
		defer cl.end()
		cl.orders = cl.smallTopic(3, "durability", durability)
		busy := cl.topic("busy", 1)
		other := cl.topic("other", 1)
		for range 6 {
			cl.putAll(busy, "a")
			cl.putAll(other, "a")
		}
		time.Sleep(2 * time.Second) // until the journals exist
		cl.putAll(cl.orders, "a")   // the first append of a segment never waits
		for _, b := range cl.members {
			defer b.disk.HoldCalls(faultfs.Base(journal.RingFile), faultfs.Write, faultfs.Sync).Release()
		}
		do(cl)
	})
}

// send sends a batch to the leader of "orders", and returns the slot of its reply.
func (cl *tailCluster) send(acks wire.Acks, producer wire.ProducerID) (slot int) {
	cl.slots++
	cl.leader(cl.orders, 0).produce(&cl.replies, cl.slots, cl.orders, acks, recordsOf(1, producer, 0))
	synctest.Wait()
	return cl.slots
}

// expectRecords checks how many records a broker has in the log of "orders", and how many of them in its segment file.
func (cl *tailCluster) expectRecords(b *testBroker, inLog, inFile wire.Offset) {
	cl.t.Helper()
	var written wire.Offset
	err := storage.Dump(cl.disks[b.cfg.ID], "/data/orders-0", storage.DumpOptions{}, func(d storage.Dumped) error {
		if d.Batch != nil {
			written = d.Batch.LastOffset() + 1
		}
		return nil
	})
	if end := cl.logOn(b.cfg.ID, cl.orders).EndOffset(); err != nil || end != inLog || written != inFile {
		cl.t.Errorf("broker %d has %d records in its log, and %d in the file (%v); want %d and %d", b.cfg.ID, end, written, err, inLog, inFile)
	}
}

func (cl *tailCluster) expectRecordsOnAll(inLog, inFile wire.Offset) {
	cl.t.Helper()
	for _, b := range cl.members {
		cl.expectRecords(b, inLog, inFile)
	}
}

func TestRecordsWithWeakerAcksAreInSegmentsOfAllReplicasAtOnce(t *testing.T) {
	for name, acks := range map[string]wire.Acks{"acks=1": wire.AcksLeader, "acks=0": wire.AcksNone} {
		t.Run(name, func(t *testing.T) {
			withHeldJournals(t, "fsync", func(cl *tailCluster) {
				cl.send(acks, wire.NoProducer)
				cl.expectRecordsOnAll(2, 2)
				cl.replies.none(cl.t, cl.send(wire.AcksAll, wire.NoProducer))
				cl.expectRecordsOnAll(3, 2)
				cl.send(acks, wire.NoProducer)
				cl.expectRecordsOnAll(4, 4)
			})
		})
	}
}

func TestRecordsWithDurabilityReplicatedAreInSegmentsOfAllReplicasAtOnce(t *testing.T) {
	withHeldJournals(t, "replicated", func(cl *tailCluster) {
		if reply := cl.replies.one(cl.t, cl.send(wire.AcksAll, wire.NoProducer)); reply.Err != nil {
			cl.t.Fatal(reply.Err)
		}
		cl.expectRecordsOnAll(2, 2)
	})
}

func TestDuplicateWithAcksLeaderIsAnsweredAfterItsOriginalIsInSegment(t *testing.T) {
	withHeldJournals(t, "fsync", func(cl *tailCluster) {
		const producer = 7
		leader := cl.leader(cl.orders, 0)
		cl.send(wire.AcksAll, producer)
		cl.replies.none(cl.t, cl.send(wire.AcksAll, producer))
		cl.expectRecords(leader, 2, 1)
		if reply := cl.replies.one(cl.t, cl.send(wire.AcksLeader, producer)); reply.Err != nil || reply.BaseOffset != 1 {
			cl.t.Fatalf("reply to the duplicate = %+v, want offset 1", reply)
		}
		cl.expectRecords(leader, 2, 2)
	})
}
