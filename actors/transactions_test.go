package actors

import (
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// txnClient is a transactional producer. It sends its requests through any broker, and repeats them after retriable errors.
type txnClient struct {
	t        *testing.T
	broker   func() *testBroker
	id       string
	version  wire.TransactionVersion
	identity wire.ProducerIdentity
	sent     map[wire.TopicID]wire.Sequence // next sequence number by topic, in the current producer epoch
}

func newTxnClient(t *testing.T, id string, version wire.TransactionVersion, broker func() *testBroker) *txnClient {
	t.Helper()
	p := &txnClient{t: t, broker: broker, id: id, version: version}
	p.become(p.mustAsk(&wire.InitProducerID{TransactionalID: &id, TimeoutMillis: 60_000, Producer: wire.NoProducer, Epoch: -1}))
	return p
}

// ask returns the reply of the coordinator. If it gets only retriable errors for a minute, it returns the last one.
func (p *txnClient) ask(q wire.TransactionRequest) (wire.TransactionReply, error) {
	p.t.Helper()
	var last error
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(50 * time.Millisecond) { // virtual time
		reply, err := p.broker().Forwarder().AskTransaction(p.t.Context(), q)
		if err == nil {
			err = reply.Failure()
		}
		if err == nil || !wire.Code(err).Retriable() {
			return reply, err
		}
		last = err
	}
	return nil, last
}

func (p *txnClient) mustAsk(q wire.TransactionRequest) wire.TransactionReply {
	p.t.Helper()
	reply, err := p.ask(q)
	if err != nil {
		p.t.Fatalf("reply to %T = %v, want no error", q, err)
	}
	return reply
}

// become makes the producer use the identity in a reply. In each epoch, the sequence numbers begin at 0.
func (p *txnClient) become(reply wire.TransactionReply) {
	if next := reply.(*wire.TransactionProducer).Next; next != p.identity || p.sent == nil {
		p.identity, p.sent = next, make(map[wire.TopicID]wire.Sequence)
	}
}

// send produces a record in the current transaction.
func (p *txnClient) send(topic string) {
	p.t.Helper()
	described, ok := p.broker().View().Topic(topic)
	if !ok {
		p.t.Fatalf("topic %s is unknown", topic)
	}
	if p.version < wire.TransactionV2 {
		p.mustAsk(&wire.AddPartitions{
			ID: wire.TransactionalID(p.id), Identity: p.identity, Partitions: []wire.TopicNamePartition{{Topic: topic}}, Version: p.version,
		})
	}
	for range 100 {
		done := make(chan wire.ProduceReply, 1)
		p.broker().Forwarder().Produce(&wire.Produce{
			Topic: described.ID, Acks: wire.AcksAll, Batches: transactional(1, p.identity, p.sent[described.ID]), Done: produceDone(done),
			Deadline: time.Now().Add(time.Minute), Transaction: wire.TransactionalID(p.id), TransactionVersion: p.version,
		})
		reply := <-done
		if reply.Err == nil {
			p.sent[described.ID]++
			return
		}
		if !wire.Code(reply.Err).Retriable() {
			p.t.Fatalf("reply to a transactional batch = %v, want no error", reply.Err)
		}
		time.Sleep(100 * time.Millisecond) // virtual time
	}
	p.t.Fatal("a transactional batch got retriable errors only")
}

func (p *txnClient) end(commit bool) {
	p.t.Helper()
	p.become(p.mustAsk(&wire.EndTransaction{ID: wire.TransactionalID(p.id), Identity: p.identity, Commit: commit, Version: p.version}))
}

func (p *txnClient) describe() *wire.TransactionDescription {
	p.t.Helper()
	return p.mustAsk(&wire.DescribeTransaction{ID: wire.TransactionalID(p.id)}).(*wire.TransactionDescription)
}

// awaitEnd waits until all partitions have the marker.
func (p *txnClient) awaitEnd(want wire.TransactionState) {
	p.t.Helper()
	var state wire.TransactionState
	for range 600 {
		if state = p.describe().State; state == want {
			return
		}
		time.Sleep(100 * time.Millisecond) // virtual time
	}
	p.t.Fatalf("state of the transaction after a minute = %s, want %s", state, want)
}

func TestTransactionsOfBothVersionsCommitAndAbort(t *testing.T) {
	for _, version := range []wire.TransactionVersion{wire.TransactionV1, wire.TransactionV2} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, crashfs.New())
			defer c.end()
			topic := c.topic("events", 1)
			p := newTxnClient(t, "tx", version, func() *testBroker { return c })
			var wantStable wire.Offset
			for round := range 6 {
				commit := round%2 == 0
				p.send("events")
				p.send("events")
				if d := p.describe(); d.State != wire.TransactionOngoing || len(d.Partitions) != 1 || d.Coordinator != 1 || d.Started.IsZero() {
					t.Fatalf("description of the open transaction = %+v, want one partition and a start time", d)
				}
				p.end(commit)
				p.awaitEnd(map[bool]wire.TransactionState{true: wire.TransactionCompleteCommit, false: wire.TransactionCompleteAbort}[commit])
				wantStable += 3 // two records and the marker
				if f := c.fetchCommitted(topic, 0); f.LastStableOffset != wantStable || len(f.Aborted) != (round+1)/2 {
					t.Fatalf("read_committed fetch (version %d, round %d) = %+v, want last stable offset %d and %d aborted transactions", version, round, f, wantStable, (round+1)/2)
				}
			}
		})
	}
}

// The coordinator must add all partitions of a Produce request to the transaction in a single write to its log. The
// batches wait for this write, so more writes would delay them.
func TestPartitionsOfOneRequestAreAddedToTransactionTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		const partitions = 4
		topic := c.topic("events", partitions)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		all := make([]wire.TopicNamePartition, partitions)
		for i := range all {
			all[i] = wire.TopicNamePartition{Topic: "events", Partition: int32(i)}
		}
		done := make(chan wire.ProduceReply, partitions)
		for i := range all {
			c.Produce(&wire.Produce{
				Topic: topic, Partition: int32(i), Acks: wire.AcksAll, Batches: transactional(1, p.identity, 0), Done: produceDone(done),
				Deadline: time.Now().Add(time.Minute), Transaction: "tx", TransactionVersion: wire.TransactionV2, Also: all,
			})
		}
		for range all {
			if reply := <-done; reply.Err != nil {
				t.Fatal(reply.Err)
			}
		}
		if d := p.describe(); len(d.Partitions) != partitions {
			t.Errorf("partitions of the transaction = %v, want %d", d.Partitions, partitions)
		}
		log, _ := c.View().Topic(wire.TransactionsTopic)
		view := c.partitions.Find(log.ID, wire.TransactionalID("tx").Partition(log.Partitions)).View()
		if records := view.HighWatermark; records != 2 {
			t.Errorf("records of the transactional id = %d, want 2: one for the producer, and one for all partitions", records)
		}
	})
}

func TestTransactionIsAbortedAfterItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.send("events")
		time.Sleep(80 * time.Second) // virtual time
		if f := c.fetchCommitted(topic, 0); f.LastStableOffset != 2 || len(f.Aborted) != 1 {
			t.Errorf("fetch after the timeout = %+v, want the transaction aborted", f)
		}
		p.end(false) // the client also aborts this transaction, and begins the next one
		p.send("events")
		p.end(true)
	})
}

// A coordinator may die in any state of a transaction. The next coordinator continues from the same state.
func TestNextCoordinatorContinuesTransactions(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		var refuses atomic.Bool // if true, no partition accepts a marker
		hold := func(c *testBroker) {
			write := c.transactions.WriteMarker
			c.transactions.WriteMarker = func(topic wire.TopicID, partition int32, m *wire.TransactionMarker, done func(error)) {
				if refuses.Load() {
					done(wire.NotEnoughReplicas)
					return
				}
				write(topic, partition, m, done)
			}
		}
		for _, c := range cl.members {
			hold(c)
		}
		created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{{Name: "events", Partitions: 1, ReplicationFactor: 3}}, false)
		if created[0].Err != nil {
			t.Fatal(created[0].Err)
		}
		cl.awaitTopic("events")
		cl.awaitVoters(1, 2, 3)
		p := newTxnClient(t, "tx", wire.TransactionV2, cl.any)
		var wantStable wire.Offset
		for _, state := range []wire.TransactionState{
			wire.TransactionEmpty, wire.TransactionOngoing, wire.TransactionPrepareCommit, wire.TransactionPrepareAbort, wire.TransactionCompleteCommit,
		} {
			switch state {
			case wire.TransactionOngoing:
				p.send("events")
			case wire.TransactionPrepareCommit, wire.TransactionPrepareAbort:
				refuses.Store(true)
				p.send("events")
				p.end(state == wire.TransactionPrepareCommit)
			case wire.TransactionCompleteCommit:
				p.send("events")
				p.end(true)
				p.awaitEnd(state)
			default:
			}
			old := p.describe()
			if old.State != state {
				t.Fatalf("state before the failover = %s, want %s", old.State, state)
			}
			cl.kill(old.Coordinator)
			if next := p.describe(); next.State != state || next.Identity != old.Identity || next.Coordinator == old.Coordinator {
				t.Errorf("transaction after the failover = %+v, want another coordinator and the same state as before: %+v", next, old)
			}
			refuses.Store(false)
			if state == wire.TransactionOngoing {
				p.end(true)
			}
			if state != wire.TransactionEmpty {
				p.awaitEnd(map[bool]wire.TransactionState{true: wire.TransactionCompleteCommit, false: wire.TransactionCompleteAbort}[state != wire.TransactionPrepareAbort])
				wantStable += 2 // a record and its marker
			}
			cl.start(old.Coordinator)
			hold(cl.members[old.Coordinator])
			cl.awaitReady()
			cl.awaitVoters(1, 2, 3)
			cl.await("all records are stable at the leader", func() bool {
				for _, c := range cl.members {
					if f := c.fetchCommitted(created[0].ID, 0); f.Err == nil && f.LastStableOffset == wantStable {
						return true
					}
				}
				return false
			})
		}
	})
}

func TestEveryBrokerAnswersForAllTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{{Name: "events", Partitions: 3, ReplicationFactor: 1}}, false)
		if created[0].Err != nil {
			t.Fatal(created[0].Err)
		}
		cl.awaitTopic("events")
		p := newTxnClient(t, "tx", wire.TransactionV2, cl.any)
		for partition := range int32(3) { // each broker leads one partition
			p.mustAsk(&wire.AddPartitions{ID: "tx", Identity: p.identity, Partitions: []wire.TopicNamePartition{{Topic: "events", Partition: partition}}, Version: p.version})
		}
		at := p.describe().Coordinator
		marker := wire.TransactionMarker{Identity: p.identity, CoordinatorEpoch: -1, Version: wire.TransactionV1, Partitions: p.describe().Partitions}
		for id, c := range cl.members {
			cl.await("all partitions of the transactions topic are loaded", func() bool {
				return c.Forwarder().ListTransactions(t.Context(), &wire.ListTransactions{}).Err == nil
			})
			list := c.Forwarder().ListTransactions(t.Context(), &wire.ListTransactions{States: []string{"ongoing"}, Pattern: "t."})
			if len(list.Transactions) != 1 || list.Transactions[0].Coordinator != at || list.Transactions[0].Started.IsZero() {
				t.Errorf("transactions listed by broker %d = %+v, want tx with coordinator %d and a start time", id, list, at)
			}
			if list := c.Forwarder().ListTransactions(t.Context(), &wire.ListTransactions{OpenFor: time.Hour}); len(list.Transactions) != 0 {
				t.Errorf("transactions that have been open for an hour = %+v, want none", list.Transactions)
			}
			written := c.Forwarder().WriteMarkers(t.Context(), &wire.WriteMarkers{Markers: []wire.TransactionMarker{marker}})
			if err := errors.Join(written.Markers[0].Errs...); err != nil || len(written.Markers[0].Errs) != 3 {
				t.Errorf("markers written through broker %d = %+v, want success in 3 partitions", id, written)
			}
		}
		if list := cl.any().Forwarder().ListTransactions(t.Context(), &wire.ListTransactions{Pattern: "("}); !errors.Is(list.Err, wire.InvalidRegularExpression) {
			t.Errorf("list with an invalid pattern = %v, want INVALID_REGULAR_EXPRESSION", list.Err)
		}
		if err := cl.members[at].Kill("transaction/tx", "panic"); err != nil {
			t.Fatal(err)
		}
		p.end(true)
		p.awaitEnd(wire.TransactionCompleteCommit)
	})
}

func TestIdleTransactionalIDsNeedNoGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		count := func() int {
			synctest.Wait()
			return runtime.NumGoroutine()
		}
		newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		before := count()
		for i := range 1000 {
			newTxnClient(t, fmt.Sprint("tx-", i), wire.TransactionV2, func() *testBroker { return c })
		}
		if more := count() - before; more > 50 {
			t.Errorf("goroutines of 1,000 idle transactional ids = %d, want at most 50", more)
		}
	})
}
