package actors

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// put appends a record to the first partition of a topic, and waits until it is committed. A nil value is a tombstone.
func (cl *cluster) put(topic wire.TopicID, key string, value []byte) {
	cl.t.Helper()
	var b record.Builder
	b.Append(time.Now().UnixMilli(), []byte(key), value, nil)
	cl.commitBatch(topic, b.Finish(wire.NoProducer, -1, -1), "")
}

func (cl *cluster) commitBatch(topic wire.TopicID, batch []byte, transaction wire.TransactionalID) {
	cl.t.Helper()
	done := make(chan wire.ProduceReply, 1)
	cl.leader(topic, 0).Produce(&wire.Produce{
		Topic: topic, Acks: wire.AcksAll, Batches: batch, Done: produceDone(done), Deadline: time.Now().Add(time.Minute),
		Transaction: transaction, TransactionVersion: wire.TransactionV2,
	})
	if reply := <-done; reply.Err != nil {
		cl.t.Fatal(reply.Err)
	}
}

// putIn appends a record in the open transaction of a producer.
func (cl *cluster) putIn(p *txnClient, topic wire.TopicID, key string) {
	cl.t.Helper()
	var b record.Builder
	b.Reset(record.None, 0, true)
	b.Append(time.Now().UnixMilli(), []byte(key), []byte("value"), nil)
	cl.commitBatch(topic, b.Finish(p.identity.Producer, p.identity.Epoch, 0), wire.TransactionalID(p.id))
}

// compactForMinutes appends records, so that new segments begin, and lets the cleaners run several times.
func (cl *cluster) compactForMinutes(topic wire.TopicID) {
	cl.t.Helper()
	for range 4 {
		cl.put(topic, "filler", []byte("value"))
		time.Sleep(20 * time.Second) // virtual time
	}
}

// keysIn returns the keys of the records in a log. A tombstone has a minus before its key, and a marker is a bar.
func keysIn(t *testing.T, log *storage.Log) string {
	t.Helper()
	var keys []string
	for from := log.StartOffset(); from < log.EndOffset(); {
		buffer, next, _, err := log.ReadBuffer(from, log.EndOffset(), 1)
		if err != nil {
			t.Fatal(err)
		}
		h, _ := record.ParseHeader(buffer.Bytes)
		err = record.Iterate(buffer.Bytes, 1<<20, func(r record.Record) error {
			switch key := string(r.Key); {
			case h.Control():
				keys = append(keys, "|")
			case r.Value == nil:
				keys = append(keys, "-"+key)
			case key != "filler":
				keys = append(keys, key)
			}
			return nil
		})
		if buffer.Release(); err != nil {
			t.Fatal(err)
		}
		from = next
	}
	return strings.Join(keys, " ")
}

// missDeletions creates a compacted topic. While a follower is away, a key is deleted, a transaction is aborted, and the
// tombstone and the marker expire. leave takes the follower away.
func (cl *cluster) missDeletions(leave func(wire.BrokerID)) (topic wire.TopicID, absent wire.BrokerID) {
	cl.t.Helper()
	topic = cl.smallTopic(3, "cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000",
		"min.cleanable.dirty.ratio", "0")
	leader := cl.leader(topic, 0)
	absent = leader.Self()%3 + 1
	p := newTxnClient(cl.t, "tx", wire.TransactionV2, func() *testBroker { return leader })
	cl.put(topic, "kept", []byte("value"))
	cl.put(topic, "deleted", []byte("value"))
	cl.putIn(p, topic, "aborted")
	leave(absent)
	cl.put(topic, "deleted", nil)
	p.end(false)
	p.awaitEnd(wire.TransactionCompleteAbort)
	cl.putIn(p, topic, "committed") // the log keeps the last marker of a producer, so this producer writes another one
	p.end(true)
	cl.compactForMinutes(topic)
	return topic, absent
}

func (cl *cluster) logOn(id wire.BrokerID, topic wire.TopicID) *storage.Log {
	return cl.members[id].partitions.Find(topic, 0).Log()
}

// expectNoMissedDeletions makes a replica the only one, and checks its records.
func (cl *cluster) expectNoMissedDeletions(id wire.BrokerID, topic wire.TopicID) {
	cl.t.Helper()
	cl.inSync(topic, 1, 3)
	cl.compactForMinutes(topic)
	for on := range cl.members {
		if got, want := keysIn(cl.t, cl.logOn(on, topic)), "kept committed |"; got != want {
			cl.t.Errorf("records on broker %d after broker %d has returned = %q, want %q", on, id, got, want)
		}
	}
	cl.move(id)
	cl.await("the returned replica leads", func() bool { return cl.members[id].partitions.View(topic, 0) != nil })
	if view := cl.members[id].partitions.View(topic, 0); view.LastStable != view.HighWatermark {
		cl.t.Errorf("last stable offset = %d, want the high watermark %d", view.LastStable, view.HighWatermark)
	}
}

func TestReplicaThatMissedTombstonesAndMarkersIsRefilled(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		topic, absent := cl.missDeletions(cl.kill)
		// After a restart, the leader knows of the absent replica and of the removed records only from its files.
		var others []wire.BrokerID
		for id := range cl.members {
			others = append(others, id)
		}
		cl.kill(others[0])
		cl.kill(others[1])
		cl.startAll(others...)
		cl.inSync(topic, 1, 2)
		cl.compactForMinutes(topic)
		cl.kill(others[0])
		cl.kill(others[1])
		cl.startAll(others...)
		if got, want := keysIn(t, cl.logOn(cl.leader(topic, 0).Self(), topic)), "kept committed |"; got != want {
			t.Fatalf("records of the leader before the replica returns = %q, want %q", got, want)
		}
		cl.start(absent)
		cl.expectNoMissedDeletions(absent, topic)
	})
}

// A follower that is only cut off keeps running, and cannot be refilled in this leader epoch.
func TestLeaderKeepsTombstonesAndMarkersForFollowerThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		var leader *testBroker
		topic, absent := cl.missDeletions(func(id wire.BrokerID) {
			orders, _ := cl.any().View().Topic("orders")
			leader = cl.leader(orders.ID, 0)
			cl.isolate(id)
		})
		if got, want := keysIn(t, cl.logOn(leader.Self(), topic)), "kept -deleted | committed |"; got != want {
			t.Errorf("records of the leader while a follower is cut off = %q, want %q", got, want)
		}
		for id := range cl.members {
			if id != absent {
				cl.net.heal(id, absent)
			}
		}
		cl.expectNoMissedDeletions(absent, topic)
	})
}

// The absent replica has the offset of an aborted transaction. Without the marker, the producer's next marker would commit it.
func TestCoordinatorThatMissedMarkerCommitsNoAbortedOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, coordinator := billing(t)
		defer cl.end()
		coordinator.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: wire.OffsetsTopic},
			"segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0")
		coordinator.topic("payments", 1)
		tp := coordinator.billingShard().Partition.TP
		p := newTxnClient(t, "tx", wire.TransactionV2, cl.any)
		p.commitOffset(99)
		absent, third := coordinator.Self()%3+1, (coordinator.Self()+1)%3+1
		cl.kill(absent)
		time.Sleep(10 * time.Second) // virtual time
		// The first batch of a leader epoch always stays, so it must not be the marker.
		cl.coordinator("billing").commitOffset("billing", "payments", 1)
		p.end(false)
		p.awaitEnd(wire.TransactionCompleteAbort)
		q := commitOf("billing", "payments", 5)
		q.Transaction = p.commitRequest(5).Transaction
		if reply, err := cl.coordinator("billing").askWithRetry(q); err != nil || reply.Failure() != nil {
			t.Fatalf("commit in the second transaction = %+v, %v; want no error", reply, err)
		}
		p.end(true)
		p.awaitEnd(wire.TransactionCompleteCommit)
		cl.kill(coordinator.Self()) // the next leader keeps nothing for the absent replica
		cl.start(coordinator.Self())
		for offset := range wire.Offset(5) {
			cl.coordinator("billing").commitOffset("billing", "payments", offset)
			time.Sleep(20 * time.Second) // virtual time
		}
		cl.start(absent)
		_, err := cl.members[absent].AlterReassignments(t.Context(), wire.AlterReassignments{Partitions: []wire.Reassignment{
			{Topic: wire.OffsetsTopic, Partition: tp.Partition, Replicas: []wire.BrokerID{absent, third, coordinator.Self()}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		cl.await("the returned replica is in sync", func() bool {
			state, _ := cl.any().View().Partition(tp.Topic, tp.Partition)
			return len(state.ISR) == 3
		})
		if leader := cl.leader(tp.Topic, tp.Partition).Self(); leader != absent {
			cl.kill(leader)
		}
		if next := cl.coordinator("billing"); next.Self() != absent || next.stableOffset() != 1 {
			t.Errorf("broker %d has offset %d, want broker %d with offset 1", next.Self(), next.stableOffset(), absent)
		}
	})
}
