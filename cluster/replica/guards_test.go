package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// guarded is a leader's log with its Guards. The Guards hold back the first batch of a transaction until the
// coordinator has confirmed the transaction (guards.go). In these tests, a string stands for each batch.
type guarded struct {
	*testing.T
	*partitionLog

	guards *Guards[string]
	now    time.Time
}

func newGuarded(t *testing.T) *guarded {
	l := newPartitionLog()
	return &guarded{T: t, partitionLog: l, guards: NewGuards[string](l.Producers, 10_000), now: time.Unix(1000, 0)}
}

// admit passes a batch to the guards, and appends the batch unless it is refused or has to wait.
func (g *guarded) admit(b Batch, name string) (Admission[string], error) {
	g.Helper()
	a, err := g.guards.Admit(b, 100, name, g.now)
	if err == nil && !a.Held {
		if _, isDuplicate, refusal := g.Check(b); refusal == nil && !isDuplicate {
			g.append(b)
			g.guards.Appended(b.Producer)
		} else {
			err = refusal
		}
	}
	return a, err
}

// ask admits a batch that has to wait for the coordinator, and returns the number of the batch's guard.
func (g *guarded) ask(b Batch, name string) uint64 {
	g.Helper()
	a, err := g.admit(b, name)
	if err != nil || !a.Held || a.Ask == 0 {
		g.Fatalf("admission of batch %s = %+v, %v; want it to wait for the coordinator", name, a, err)
	}
	return a.Ask
}

// marked appends a marker, and returns the batches that no longer wait.
func (g *guarded) marked(m Marker) Released[string] {
	g.mark(m)
	return g.guards.Ended(m)
}

func TestTransactionOpensAfterCoordinatorConfirms(t *testing.T) {
	g := newGuarded(t)
	first, second := inTransaction(1, 0, 0), inTransaction(1, 0, 1)
	guard := g.ask(first, "first")
	if a, err := g.admit(second, "second"); err != nil || !a.Held || a.Ask != 0 {
		t.Fatalf("admission of the second batch = %+v, %v; want it to wait behind the first one", a, err)
	}
	released := g.guards.Answered(1, guard, nil, g.now)
	if released.Err != nil || !slices.Equal(released.Batches, []string{"first", "second"}) {
		t.Fatalf("released batches = %+v, want both in order", released)
	}
	for _, b := range []Batch{first, second, inTransaction(1, 0, 2)} {
		if a, err := g.admit(b, ""); err != nil || a.Held {
			t.Fatalf("admission of sequence %d after the answer = %+v, %v; want it appended", b.Sequence, a, err)
		}
	}
	if g.end != 3 || g.OpenTransactions() != 1 {
		t.Errorf("log end offset = %d, open transactions = %d; want 3 and 1", g.end, g.OpenTransactions())
	}
}

// While a batch waits for the coordinator's answer, a marker of the same producer arrives. The leader then refuses the batch,
// unless the marker belongs to the previous transaction. With TransactionV2 (KIP-890), the epoch of a marker is one higher
// than that of the batches in its transaction.
func TestLeaderRefusesWaitingBatchAfterMarker(t *testing.T) {
	const v1, v2 = wire.TransactionV1, wire.TransactionV2
	for _, c := range []struct {
		name    string
		epoch   wire.ProducerEpoch // of the marker; the batch has epoch 3
		version wire.TransactionVersion
		want    error
	}{
		{"V1: marker of the same transaction", 3, v1, wire.InvalidTxnState},
		{"V1: marker with a new epoch", 4, v1, wire.InvalidProducerEpoch},
		{"V2: marker of the same transaction", 4, v2, wire.InvalidProducerEpoch},
		{"V2: repeated marker of the previous transaction", 3, v2, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newGuarded(t)
			b := inTransaction(1, 3, 0)
			b.Version = c.version
			guard := g.ask(b, "late")
			m := marker(1, c.epoch, 0, false)
			m.Version = c.version
			released := g.marked(m)
			if !errors.Is(released.Err, c.want) || (len(released.Batches) == 1) != (c.want != nil) {
				t.Errorf("the marker released %+v, want error %v", released, c.want)
			}
			// If the marker has removed the guard, this answer is about the transaction that the marker has ended.
			if after := g.guards.Answered(1, guard, nil, g.now); (len(after.Batches) == 0) != (c.want != nil) {
				t.Errorf("the coordinator's answer released %+v, want the batch released = %t", after, c.want == nil)
			}
		})
	}
}

func TestAnswerAboutEndedTransactionDoesNotConfirmNextOne(t *testing.T) {
	g := newGuarded(t)
	void := g.ask(inTransaction(1, 0, 0), "late")
	g.marked(marker(1, 0, 0, false))
	g.ask(inTransaction(1, 0, 0), "next")
	if released := g.guards.Answered(1, void, nil, g.now); len(released.Batches) > 0 {
		t.Errorf("an answer for the guard of the ended transaction released %v, want nothing", released.Batches)
	}
}

// A batch of an older epoch gets INVALID_PRODUCER_EPOCH, from which clients recover. It must not get INVALID_TXN_STATE, which is
// fatal for some clients.
func TestLeaderRefusesBatchOfOlderEpochWithoutAskingCoordinator(t *testing.T) {
	g := newGuarded(t)
	g.mark(marker(1, 5, 0, false))
	if a, err := g.admit(inTransaction(1, 4, 0), "old"); !errors.Is(err, wire.InvalidProducerEpoch) || a.Ask != 0 {
		t.Errorf("admission of an older epoch = %+v, %v; want INVALID_PRODUCER_EPOCH and no question to the coordinator", a, err)
	}
	g.ask(inTransaction(1, 5, 0), "waits")
	a, err := g.admit(inTransaction(1, 6, 0), "newer")
	if err != nil || a.Ask == 0 || !slices.Equal(a.Fenced, []string{"waits"}) {
		t.Errorf("admission of a newer epoch = %+v, %v; want the waiting batch fenced, and a new guard", a, err)
	}
	if _, err := g.admit(inTransaction(1, 5, 0), "old"); !errors.Is(err, wire.InvalidProducerEpoch) {
		t.Errorf("admission of an older epoch than that of the waiting batch = %v, want INVALID_PRODUCER_EPOCH", err)
	}
}

// An unknown producer of TransactionV1 may begin with any sequence. Still, its second batch must not be appended
// without its first one.
func TestLeaderRefusesSecondBatchIfFirstWasNotConfirmed(t *testing.T) {
	g := newGuarded(t)
	guard := g.ask(inTransaction(1, 0, 0), "first")
	if released := g.guards.Answered(1, guard, wire.CoordinatorNotAvailable, g.now); !errors.Is(released.Err, wire.CoordinatorNotAvailable) {
		t.Fatalf("released %+v, want the coordinator's error", released)
	}
	if _, err := g.admit(inTransaction(1, 0, 1), "second"); !errors.Is(err, wire.OutOfOrderSequenceNumber) {
		t.Errorf("admission of the second batch = %v, want OUT_OF_ORDER_SEQUENCE_NUMBER", err)
	}
	guard = g.ask(inTransaction(1, 0, 0), "first again")
	g.guards.Answered(1, guard, nil, g.now)
	for sequence := range wire.Sequence(2) {
		if a, err := g.admit(inTransaction(1, 0, sequence), ""); err != nil || a.Held {
			t.Errorf("admission of sequence %d after the answer = %+v, %v; want it appended", sequence, a, err)
		}
	}
}

func TestLeaderAsksAgainForAWhileAfterConcurrentTransactionsError(t *testing.T) {
	g := newGuarded(t)
	b := inTransaction(1, 0, 0)
	b.Version = wire.TransactionV2
	guard := g.ask(b, "first")
	for range 5 {
		if released := g.guards.Answered(1, guard, wire.ConcurrentTransactions, g.now); !released.AskAgain || len(released.Batches) > 0 {
			t.Fatalf("answer after %v = %+v, want the coordinator to be asked again", g.now.Sub(time.Unix(1000, 0)), released)
		}
		g.now = g.now.Add(ConcurrentPause)
	}
	if released := g.guards.Answered(1, guard, wire.ConcurrentTransactions, g.now); !errors.Is(released.Err, wire.ConcurrentTransactions) {
		t.Errorf("answer after 100 ms = %+v, want the client to get CONCURRENT_TRANSACTIONS", released)
	}
	b.Producer, b.Version = 2, wire.TransactionV1
	if released := g.guards.Answered(2, g.ask(b, "V1"), wire.ConcurrentTransactions, g.now); released.AskAgain {
		t.Error("the coordinator is asked again for a V1 client, want the client to retry")
	}
}

func TestDuplicateIsAnsweredWithoutAskingCoordinator(t *testing.T) {
	g := newGuarded(t)
	g.append(inTransaction(1, 0, 0)).mark(marker(1, 0, 0, true))
	if a, err := g.guards.Admit(inTransaction(1, 0, 0), 100, "again", g.now); err != nil || a.Held {
		t.Errorf("admission of a duplicate after the end of its transaction = %+v, %v; want no wait for the coordinator", a, err)
	}
}

func TestBytesOfWaitingBatchesAreLimited(t *testing.T) {
	g := newGuarded(t)
	for i := range 1000 {
		a, err := g.guards.Admit(inTransaction(wire.ProducerID(i), 0, 0), 1000, "", g.now)
		if err == nil && a.Held {
			continue
		}
		if !errors.Is(err, wire.NotEnoughReplicas) || i < 5 || i > 10 {
			t.Fatalf("admission of batch %d with 1000 bytes = %+v, %v; want NOT_ENOUGH_REPLICAS after about 10,000 bytes", i, a, err)
		}
		if all := g.guards.Drain(); len(all) != i {
			t.Errorf("drained batches = %d, want %d", len(all), i)
		}
		if _, err := g.admit(inTransaction(1, 0, 0), ""); err != nil {
			t.Errorf("admission after Drain = %v, want no error", err)
		}
		return
	}
	t.Fatal("a thousand batches wait, want a limit")
}

// Before a group coordinator appends the offsets that a transaction commits, it calls Partitions.Enlist (package
// actors/replica). The leader then asks the transaction's coordinator whether the transaction includes the partition.
func TestGroupCoordinatorAppendsOffsetsOnlyInConfirmedTransaction(t *testing.T) {
	g := newGuarded(t)
	offsets := inTransaction(1, 3, -1)
	if err := g.guards.CheckEnlisted(offsets); !errors.Is(err, wire.InvalidTxnState) {
		t.Errorf("append without Enlist = %v, want INVALID_TXN_STATE", err)
	}
	guard, err := g.guards.Admit(offsets, 0, "enlist", g.now)
	if err != nil || guard.Ask == 0 {
		t.Fatalf("enlist = %+v, %v; want a question to the coordinator", guard, err)
	}
	g.guards.Answered(1, guard.Ask, nil, g.now)
	if a, err := g.guards.Admit(offsets, 0, "enlist", g.now); err != nil || a.Held {
		t.Errorf("second enlist before the append = %+v, %v; want no wait for the coordinator", a, err)
	}
	if err := g.guards.CheckEnlisted(offsets); err != nil {
		t.Errorf("append after Enlist = %v, want it accepted", err)
	}
	g.marked(marker(1, 3, 0, false))
	if err := g.guards.CheckEnlisted(offsets); !errors.Is(err, wire.InvalidTxnState) {
		t.Errorf("append after a marker = %v, want INVALID_TXN_STATE", err)
	}
}

// The first batch was lost with its connection. The producer sends this batch again while the second batch waits for the coordinator.
// After the coordinator's answer, the leader handles the waiting batches again in the order of their arrival. So it handles the second
// batch before the first one is appended, and must refuse the second batch.
func TestLowestWaitingSequenceOpensTransaction(t *testing.T) {
	g := newGuarded(t)
	guard := g.ask(inTransaction(1, 0, 1), "second")
	if a, err := g.admit(inTransaction(1, 0, 0), "first"); err != nil || !a.Held {
		t.Fatalf("admission of the first batch = %+v, %v; want it to wait", a, err)
	}
	g.guards.Answered(1, guard, nil, g.now)
	if _, err := g.admit(inTransaction(1, 0, 1), "second"); !errors.Is(err, wire.OutOfOrderSequenceNumber) {
		t.Errorf("admission of the second batch before the first = %v, want OUT_OF_ORDER_SEQUENCE_NUMBER", err)
	}
	for sequence := range wire.Sequence(2) {
		if a, err := g.admit(inTransaction(1, 0, sequence), ""); err != nil || a.Held {
			t.Errorf("admission of sequence %d = %+v, %v; want it appended", sequence, a, err)
		}
	}
}
