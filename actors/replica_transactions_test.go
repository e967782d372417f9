package actors

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// answering is a transaction coordinator that gives each wire.AddPartitions request the same answer.
type answering struct {
	mu      sync.Mutex
	err     error
	holds   bool // the answers wait until the test calls release
	asked   []*wire.AddPartitions
	waiting []func()
}

// newestCoordinator is the coordinator epoch in all answers. It is high, because a leader that has written a marker
// refuses answers with a lower coordinator epoch than that of the marker.
const newestCoordinator = 100

// answerFor makes a broker ask this coordinator.
func (a *answering) answerFor(c *Broker) { c.partitions.AddPartitions = a.answer }

func (a *answering) answer(q *wire.AddPartitions, answered func(*wire.AddedPartitions, error)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked = append(a.asked, q)
	err := a.err
	reply := func() { answered(&wire.AddedPartitions{Errs: []error{err}, CoordinatorEpoch: newestCoordinator}, nil) }
	if a.holds {
		a.waiting = append(a.waiting, reply)
		return
	}
	reply()
}

func (a *answering) release() {
	a.mu.Lock()
	waiting := a.waiting
	a.waiting, a.holds = nil, false
	a.mu.Unlock()
	for _, reply := range waiting {
		reply()
	}
}

// questions waits until all actors have finished their work, and returns the number of requests that the coordinator got.
func (a *answering) questions() int {
	synctest.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.asked)
}

// transactional returns a batch with n records that belongs to a transaction.
func transactional(n int, of wire.ProducerIdentity, sequence wire.Sequence) []byte {
	var b record.Builder
	b.Reset(record.None, 0, true)
	for range n {
		b.Append(time.Now().UnixMilli(), nil, []byte("value"), nil)
	}
	return b.Finish(of.Producer, of.Epoch, sequence)
}

// produceIn sends a batch of a transaction to the first partition of a topic, and returns at once.
func (c *testBroker) produceIn(r *replies, slot int, topic wire.TopicID, version wire.TransactionVersion, batch []byte) {
	c.Produce(&wire.Produce{
		Topic: topic, Acks: wire.AcksAll, Batches: batch, Done: r, Slot: slot, Deadline: time.Now().Add(time.Minute),
		Transaction: "tx", TransactionVersion: version,
	})
}

// endTransaction writes a marker to the first partition of a topic. The channel gets the result once the marker is
// committed.
func (c *testBroker) endTransaction(topic wire.TopicID, m wire.TransactionMarker) <-chan error {
	done := make(chan error, 2)
	c.partitions.WriteMarker(topic, 0, &m, func(err error) { done <- err })
	synctest.Wait()
	return done
}

// fetchCommitted fetches from an offset on, as a read_committed consumer does.
func (c *testBroker) fetchCommitted(topic wire.TopicID, from wire.Offset) wire.Fetched {
	f := c.Fetch(readCommitted(topic, from))
	f.Records.Release()
	return f
}

func readCommitted(topic wire.TopicID, from wire.Offset) *wire.Fetch {
	return &wire.Fetch{
		Topic: topic, FetchOffset: from, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, MaxBytes: 1 << 20, Isolation: wire.ReadCommitted,
	}
}

func TestReadCommittedFetchWaitsForEndOfTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		var coordinator answering
		coordinator.answerFor(c.Broker)
		topic, producer := c.topic("events", 1), wire.ProducerIdentity{Producer: 7}
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(2, wire.NoProducer, 0))
		c.produceIn(&r, 2, topic, wire.TransactionV2, transactional(3, producer, 0))
		if reply := r.one(t, 2); reply.Err != nil || reply.BaseOffset != 2 {
			t.Fatalf("reply to the first batch of a transaction = %+v, want offset 2", reply)
		}
		if n := coordinator.questions(); n != 1 || coordinator.asked[0].VerifyOnly || coordinator.asked[0].Partitions[0].Topic != "events" {
			t.Fatalf("questions to the coordinator = %+v, want one that adds the partition", coordinator.asked)
		}
		f := c.fetchCommitted(topic, 0)
		if f.HighWatermark != 5 || f.LastStableOffset != 2 || len(f.Aborted) != 0 {
			t.Fatalf("read_committed fetch with an open transaction = %+v, want high watermark 5, last stable offset 2", f)
		}
		waiter := wire.NewWaiter()
		defer waiter.Leave()
		if !c.ParkAt(waiter.Spot(topic), readCommitted(topic, 2), 2) {
			t.Fatal("ParkAt at the last stable offset = false, want true, since the fetch must wait")
		}
		time.Sleep(5 * time.Second) // virtual time
		c.expectScraped(map[string]float64{
			"troupe_transactions_open": 1, "troupe_transactions_oldest_open_seconds": 5, "troupe_transactions_waiting_fetches": 1,
		})
		c.produce(&r, 3, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.one(t, 3)
		if len(waiter.C()) != 0 {
			t.Error("a new high watermark woke a read_committed fetch, want it to wait for the last stable offset")
		}
		if err := <-c.endTransaction(topic, wire.TransactionMarker{Identity: wire.ProducerIdentity{Producer: 7, Epoch: 1}, Commit: true, Version: wire.TransactionV2}); err != nil {
			t.Fatalf("marker = %v, want it committed", err)
		}
		select {
		case <-waiter.C():
		default:
			t.Error("the end of the transaction did not wake the fetch")
		}
		c.expectScraped(map[string]float64{
			"troupe_transactions_open": 0, "troupe_transactions_oldest_open_seconds": 0, "troupe_transactions_waiting_fetches": 0,
		})
		if in, _ := c.appended("events"); in != 6 {
			t.Errorf("records appended to the topic = %d, want 6, without the marker", in)
		}
		if f := c.fetchCommitted(topic, 2); f.LastStableOffset != 7 || len(f.Aborted) != 0 {
			t.Errorf("fetch after the transaction = %+v, want last stable offset 7, and no aborted transaction", f)
		}
	})
}

func TestMarkerIsAnsweredOnlyAfterCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		new(answering).answerFor(c.Broker)
		topic, producer := c.topic("events", 1), wire.ProducerIdentity{Producer: 7}
		var r replies
		c.produce(&r, 0, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		c.produceIn(&r, 1, topic, wire.TransactionV1, transactional(1, producer, 0))
		r.one(t, 1)
		gate := c.disk.Hold("/data")
		done := c.endTransaction(topic, wire.TransactionMarker{Identity: producer, Commit: false, Version: wire.TransactionV1})
		if len(done) != 0 {
			t.Fatal("the marker was answered before it was flushed")
		}
		// The deletion makes the leader update the offsets that consumers see, although the marker is not committed yet.
		if _, err := c.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 1}); err != nil {
			t.Fatal(err)
		}
		if f := c.fetchCommitted(topic, 1); f.LastStableOffset != 1 || f.HighWatermark != 2 {
			t.Errorf("last stable offset before the marker is committed = %d, high watermark = %d; want 1 and 2", f.LastStableOffset, f.HighWatermark)
		}
		gate.Release()
		if err := <-done; err != nil {
			t.Errorf("marker = %v, want it committed", err)
		}
		if f := c.fetchCommitted(topic, 1); f.LastStableOffset != 3 || len(f.Aborted) != 1 || f.Aborted[0] != (wire.AbortedTransaction{Producer: 7, FirstOffset: 1}) {
			t.Errorf("fetch after an aborted transaction = %+v, want the aborted transaction listed, with first offset 1", f)
		}
	})
}

// The transaction ends while the partition's leader still waits for the coordinator's answer about the first batch.
// This late batch must not open a transaction that no marker would end.
func TestLateBatchAfterMarkerIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		coordinator := answering{holds: true}
		coordinator.answerFor(c.Broker)
		topic, producer := c.topic("events", 1), wire.ProducerIdentity{Producer: 7}
		var r replies
		c.produceIn(&r, 1, topic, wire.TransactionV1, transactional(1, producer, 0))
		r.none(t, 1)
		if err := <-c.endTransaction(topic, wire.TransactionMarker{Identity: producer, Version: wire.TransactionV1}); err != nil {
			t.Fatalf("marker = %v, want it committed", err)
		}
		coordinator.release()
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.InvalidTxnState) {
			t.Errorf("reply to the late batch = %+v, want INVALID_TXN_STATE", reply)
		}
		if f := c.fetchCommitted(topic, 0); f.LastStableOffset != 1 {
			t.Errorf("last stable offset = %d, want 1, because no transaction is open", f.LastStableOffset)
		}
	})
}

func TestLeaderAsksAgainBeforeClientGetsConcurrentTransactionsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		coordinator := answering{err: wire.ConcurrentTransactions}
		coordinator.answerFor(c.Broker)
		topic := c.topic("events", 1)
		var r replies
		began := time.Now()
		c.produceIn(&r, 1, topic, wire.TransactionV2, transactional(1, wire.ProducerIdentity{Producer: 7}, 0))
		time.Sleep(time.Second) // virtual time
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.ConcurrentTransactions) || coordinator.questions() != 6 {
			t.Errorf("reply %+v after %d questions, want CONCURRENT_TRANSACTIONS after 6", reply, coordinator.questions())
		}
		c.produceIn(&r, 2, topic, wire.TransactionV2, transactional(1, wire.ProducerIdentity{Producer: 7}, 0))
		time.Sleep(30 * time.Millisecond)
		coordinator.mu.Lock()
		coordinator.err = nil // the markers of the producer's previous transaction are written
		coordinator.mu.Unlock()
		time.Sleep(30 * time.Millisecond)
		if reply := r.one(t, 2); reply.Err != nil {
			t.Errorf("reply after the previous transaction has ended = %+v, want success; time since the first batch = %v",
				reply, time.Since(began))
		}
	})
}

func TestEveryWaitingBatchIsAnsweredWhenReplicaStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		coordinator := answering{holds: true}
		coordinator.answerFor(c.Broker)
		topic, producer := c.topic("events", 1), wire.ProducerIdentity{Producer: 7}
		var r replies
		for i := range 3 {
			c.produceIn(&r, i, topic, wire.TransactionV1, transactional(1, producer, wire.Sequence(i)))
		}
		enlisted := make(chan error, 2)
		c.partitions.Enlist(c.partitions.Find(topic, 0), &wire.TransactionalCommit{ID: "tx", Identity: producer, Version: wire.TransactionV1}, func(err error) { enlisted <- err })
		r.none(t, 0)
		c.sys.Stop(c.replicaOf(topic))
		for i := range 3 {
			if reply := r.one(t, i); !errors.Is(reply.Err, wire.NotLeaderOrFollower) {
				t.Errorf("reply to batch %d = %+v, want NOT_LEADER_OR_FOLLOWER", i, reply)
			}
		}
		if err := <-enlisted; !errors.Is(err, wire.NotLeaderOrFollower) || len(enlisted) > 0 {
			t.Errorf("answer to Enlist = %v, want NOT_LEADER_OR_FOLLOWER once", err)
		}
		coordinator.release() // the answers come too late
		if n := coordinator.questions(); n != 1 {
			t.Errorf("questions to the coordinator = %d, want 1", n)
		}
	})
}

// A group coordinator appends the offsets that a transaction commits. Before that, it has to call Enlist, which makes
// sure that the transaction includes the partition.
func TestGroupCoordinatorCanAppendOnlyAfterEnlist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		new(answering).answerFor(c.Broker)
		topic, producer := c.topic("events", 1), wire.ProducerIdentity{Producer: 7}
		part := c.partitions.Find(topic, 0)
		var r replies
		appendOffsets := func(slot int) wire.ProduceReply {
			c.partitions.Append(part, &wire.Produce{
				Topic: topic, Acks: wire.AcksAll, Batches: transactional(1, producer, -1), Transaction: "tx", TransactionVersion: wire.TransactionV1, Done: &r, Slot: slot,
			}, part.View().LeaderEpoch)
			return r.one(t, slot)
		}
		if reply := appendOffsets(1); !errors.Is(reply.Err, wire.InvalidTxnState) {
			t.Errorf("append without Enlist = %+v, want INVALID_TXN_STATE", reply)
		}
		enlisted := make(chan error, 2)
		for range 2 {
			c.partitions.Enlist(part, &wire.TransactionalCommit{ID: "tx", Identity: producer, Version: wire.TransactionV1}, func(err error) { enlisted <- err })
			if err := <-enlisted; err != nil {
				t.Fatalf("Enlist = %v, want no error", err)
			}
		}
		for slot := 2; slot < 4; slot++ {
			if reply := appendOffsets(slot); reply.Err != nil {
				t.Errorf("append %d in the transaction = %+v, want success", slot, reply)
			}
		}
		if err := <-c.endTransaction(topic, wire.TransactionMarker{Identity: producer, Commit: true, Version: wire.TransactionV1}); err != nil {
			t.Fatalf("marker = %v, want it committed", err)
		}
		if reply := appendOffsets(4); !errors.Is(reply.Err, wire.InvalidTxnState) {
			t.Errorf("append after the marker = %+v, want INVALID_TXN_STATE", reply)
		}
	})
}

// openTransaction returns the state of the only producer in a partition, as DescribeProducers shows it. The state has the first
// offset of the open transaction.
func openTransaction(t *testing.T, c *testBroker, topic wire.TopicID) wire.ProducerState {
	t.Helper()
	states, err := c.partitions.Producers(t.Context(), topic, 0)
	if err != nil || len(states) != 1 {
		t.Fatalf("producers = %+v, %v; want one", states, err)
	}
	return states[0]
}

func TestOpenTransactionSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		new(answering).answerFor(c.Broker)
		topic, producer := c.topic("events", 1), wire.ProducerIdentity{Producer: 7, Epoch: 2}
		var r replies
		c.produceIn(&r, 1, topic, wire.TransactionV2, transactional(1, producer, 0))
		r.one(t, 1)
		marker := wire.TransactionMarker{Identity: wire.ProducerIdentity{Producer: 7, Epoch: 3}, CoordinatorEpoch: 4, Commit: true, Version: wire.TransactionV2}
		if err := <-c.endTransaction(topic, marker); err != nil {
			t.Fatal(err)
		}
		producer.Epoch = 3
		c.produceIn(&r, 2, topic, wire.TransactionV2, transactional(1, producer, 0))
		if reply := r.one(t, 2); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		c.end()

		c = start(t, disk)
		defer c.end()
		if state := openTransaction(t, c, topic); state.CurrentTxnStart != 2 || state.CoordinatorEpoch != 4 || state.Epoch != 3 {
			t.Errorf("producer after a restart = %+v, want epoch 3, coordinator epoch 4, and a transaction from offset 2 on", state)
		}
		if f := c.fetchCommitted(topic, 0); f.HighWatermark != 3 || f.LastStableOffset != 2 {
			t.Errorf("high watermark %d, last stable offset %d after a restart; want 3 and 2", f.HighWatermark, f.LastStableOffset)
		}
		if err := <-c.endTransaction(topic, marker); !errors.Is(err, wire.InvalidProducerEpoch) {
			t.Errorf("marker of the previous transaction = %v, want it refused", err)
		}
		marker.Identity.Epoch = 4
		for range 2 { // after a failover, the next coordinator repeats the marker
			if err := <-c.endTransaction(topic, marker); err != nil {
				t.Errorf("marker after a restart = %v, want it committed", err)
			}
		}
		if f := c.fetchCommitted(topic, 0); f.LastStableOffset != 5 {
			t.Errorf("last stable offset after two markers = %d, want 5", f.LastStableOffset)
		}
	})
}

// transactions returns a cluster with a topic of three replicas. All its brokers ask the given coordinator about
// transactions.
func transactions(t *testing.T, coordinator *answering) (*cluster, wire.TopicID) {
	t.Helper()
	cl := startCluster(t, 3)
	topic := cl.topic("events", 1)
	for _, c := range cl.members {
		coordinator.answerFor(c.Broker)
	}
	return cl, topic
}

func TestNextLeaderContinuesOpenTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var coordinator answering
		cl, topic := transactions(t, &coordinator)
		defer cl.end()
		producer := wire.ProducerIdentity{Producer: 7}
		var r replies
		cl.leader(topic, 0).produceIn(&r, 0, topic, wire.TransactionV2, transactional(2, producer, 0))
		cl.await("the first batch is answered", func() bool { return len(r.of(0)) == 1 })
		cl.kill(cl.leader(topic, 0).cfg.ID)
		next := cl.leader(topic, 0)
		cl.await("the next leader knows what is committed", func() bool { return next.fetchCommitted(topic, 0).HighWatermark == 2 })
		if f := next.fetchCommitted(topic, 0); f.LastStableOffset != 0 || openTransaction(t, next, topic).CurrentTxnStart != 0 {
			t.Errorf("last stable offset of the next leader = %d, want 0", f.LastStableOffset)
		}
		next.produceIn(&r, 1, topic, wire.TransactionV2, transactional(1, producer, 2))
		cl.await("the second batch is answered", func() bool { return len(r.of(1)) == 1 })
		if reply := r.one(t, 1); reply.Err != nil || coordinator.questions() != 1 {
			t.Errorf("reply to the second batch = %+v after %d questions to the coordinator, want success after 1", reply, coordinator.questions())
		}
		done := next.endTransaction(topic, wire.TransactionMarker{Identity: wire.ProducerIdentity{Producer: 7, Epoch: 1}, Version: wire.TransactionV2})
		if err := <-done; err != nil {
			t.Errorf("marker = %v, want it committed", err)
		}
		if f := next.fetchCommitted(topic, 0); f.LastStableOffset != 4 {
			t.Errorf("last stable offset after the marker = %d, want 4", f.LastStableOffset)
		}
	})
}

// When the leader dies, no other replica has the marker. So the transaction is still open on the next leader. The old
// leader truncates the marker after its restart, and the coordinator repeats the marker.
func TestMarkerThatWasNotCommittedIsTruncated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, topic := transactions(t, new(answering))
		defer cl.end()
		var r replies
		old := cl.leader(topic, 0)
		old.produceIn(&r, 0, topic, wire.TransactionV2, transactional(1, wire.ProducerIdentity{Producer: 7}, 0))
		cl.await("the batch is answered", func() bool { return len(r.of(0)) == 1 })
		cl.net.lose(func(_ wire.BrokerID, message any) bool { _, isAppend := message.(*wire.Append); return isAppend })
		marker := wire.TransactionMarker{Identity: wire.ProducerIdentity{Producer: 7, Epoch: 1}, Version: wire.TransactionV2}
		done := old.endTransaction(topic, marker)
		if f := old.fetchCommitted(topic, 0); len(done) != 0 || f.LastStableOffset != 0 {
			t.Errorf("before the marker is replicated: last stable offset = %d, answers to the marker = %d, want 0 and 0", f.LastStableOffset, len(done))
		}
		cl.kill(old.cfg.ID)
		if err := <-done; !errors.Is(err, wire.NotLeaderOrFollower) {
			t.Errorf("answer for the lost marker = %v, want NOT_LEADER_OR_FOLLOWER", err)
		}
		cl.net.lose(nil)
		next := cl.leader(topic, 0)
		cl.start(old.cfg.ID)
		cl.inSync(topic, 1, 3)
		for id, c := range cl.members {
			if state := openTransaction(t, c, topic); state.CurrentTxnStart != 0 || state.Epoch != 0 {
				t.Errorf("producer on broker %d after the marker was lost = %+v, want an open transaction from offset 0 on", id, state)
			}
		}
		if err := <-next.endTransaction(topic, marker); err != nil {
			t.Errorf("repeated marker = %v, want it committed", err)
		}
		cl.await("the followers know that the transaction has ended", func() bool {
			for id, c := range cl.members {
				if view := c.partitions.Find(topic, 0).Followed(); id != next.cfg.ID && (view == nil || view.LastStable != 2) {
					return false
				}
			}
			return true
		})
	})
}

func TestCompactionStopsAtOpenTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		new(answering).answerFor(c.Broker)
		topic, producer := c.topic("events", 1, "cleanup.policy", "compact", "segment.bytes", "1048576", "min.cleanable.dirty.ratio", "0"), wire.ProducerIdentity{Producer: 7}
		var r replies
		c.produceIn(&r, 0, topic, wire.TransactionV1, transactional(1, producer, 0)) // opens a transaction at offset 0
		r.one(t, 0)
		for slot := 1; slot < 5; slot++ {
			c.produce(&r, slot, topic, wire.AcksAll, keyed(600_000))
			r.one(t, slot)
		}
		cleaned := func() wire.Offset {
			time.Sleep(time.Minute) // virtual time; the cleaner looks at all logs several times
			synctest.Wait()
			return c.partitions.Find(topic, 0).Log().CleanedOffset()
		}
		if offset := cleaned(); offset != 0 {
			t.Errorf("cleaned offset with an open transaction = %d, want 0", offset)
		}
		c.end()
		c = start(t, disk)
		defer c.end()
		if offset := cleaned(); offset != 0 {
			t.Errorf("cleaned offset with an open transaction after a restart = %d, want 0", offset)
		}
		if err := <-c.endTransaction(topic, wire.TransactionMarker{Identity: producer, Commit: true, Version: wire.TransactionV1}); err != nil {
			t.Fatal(err)
		}
		if offset := cleaned(); offset == 0 {
			t.Error("cleaned offset after the transaction = 0, want the log compacted")
		}
	})
}

// Retention deletes the first records of an open transaction, which is aborted later. The marker must still end the transaction
// for consumers, and the consumers must skip the remaining records of the transaction.
func TestMarkerEndsTransactionWhoseFirstRecordsHaveExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		new(answering).answerFor(c.Broker)
		topic, producer := c.topic("events", 1, "retention.ms", "60000"), wire.ProducerIdentity{Producer: 7}
		var r replies
		c.produceIn(&r, 1, topic, wire.TransactionV1, transactional(3, producer, 0))
		r.one(t, 1)
		time.Sleep(2 * time.Minute) // virtual time; the broker looks for expired records every 30 seconds
		synctest.Wait()
		if start, end := c.offsets(topic); start != 3 || end != 3 {
			t.Fatalf("log start and end after the retention time = %d, %d, want 3, 3", start, end)
		}
		c.produceIn(&r, 2, topic, wire.TransactionV1, transactional(2, producer, 3))
		c.produce(&r, 3, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 3); reply.Err != nil || r.one(t, 2).Err != nil {
			t.Fatalf("replies after the first records have expired = %+v, %+v, want success", r.one(t, 2), reply)
		}
		if f := c.fetchCommitted(topic, 3); f.LastStableOffset != 3 || f.HighWatermark != 6 {
			t.Errorf("last stable offset of the open transaction = %d, high watermark = %d; want 3 and 6", f.LastStableOffset, f.HighWatermark)
		}
		waiter := wire.NewWaiter()
		defer waiter.Leave()
		if !c.ParkAt(waiter.Spot(topic), readCommitted(topic, 3), 3) {
			t.Fatal("ParkAt at the last stable offset = false, want true, since the fetch must wait")
		}
		if err := <-c.endTransaction(topic, wire.TransactionMarker{Identity: producer, Version: wire.TransactionV1}); err != nil {
			t.Fatalf("marker = %v, want it committed", err)
		}
		if len(waiter.C()) != 1 {
			t.Error("the end of the transaction did not wake the fetch")
		}
		if f := c.fetchCommitted(topic, 3); f.LastStableOffset != 7 || len(f.Aborted) != 1 || f.Aborted[0] != (wire.AbortedTransaction{Producer: 7, FirstOffset: 0}) {
			t.Errorf("fetch after the transaction = %+v, want last stable offset 7, and the aborted transaction with first offset 0", f)
		}
	})
}

// keyed returns a batch with one record of the given size. The record always has the same key.
func keyed(size int) []byte {
	var b record.Builder
	b.Append(time.Now().UnixMilli(), []byte("key"), make([]byte, size), nil)
	return b.Finish(wire.NoProducer, -1, -1)
}

// A native client may send a request to any broker.
func TestTransactionalBatchReachesLeaderThroughAnyBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var coordinator answering
		cl, topic := transactions(t, &coordinator)
		defer cl.end()
		leader := cl.leader(topic, 0)
		other := cl.members[leader.cfg.ID%3+1].Forwarder()
		var r replies
		other.Produce(&wire.Produce{
			Topic: topic, Acks: wire.AcksAll, Batches: transactional(2, wire.ProducerIdentity{Producer: 7}, 0), Done: &r, Deadline: time.Now().Add(time.Minute),
			Transaction: "tx", TransactionVersion: wire.TransactionV2,
		})
		cl.await("the batch is answered", func() bool { return len(r.of(0)) == 1 })
		if reply := r.one(t, 0); reply.Err != nil || coordinator.questions() != 1 || coordinator.asked[0].ID != "tx" || coordinator.asked[0].VerifyOnly {
			t.Fatalf("reply to the forwarded batch = %+v, questions to the coordinator = %+v; want success, and one question that adds the partition to transaction tx", reply, coordinator.asked)
		}
		states, err := other.Producers(t.Context(), topic, 0)
		if err != nil || len(states) != 1 || states[0].CurrentTxnStart != 0 {
			t.Errorf("producers according to another broker = %+v, %v; want a transaction from offset 0 on", states, err)
		}
	})
}
