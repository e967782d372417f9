package txn

import (
	"strconv"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestNewProducerFencesPreviousProducer(t *testing.T) {
	for _, version := range []wire.TransactionVersion{wire.TransactionV1, wire.TransactionV2} {
		h := newHarness(t)
		first := h.producer("tx", version)
		if want := (wire.ProducerIdentity{Producer: 1001, Epoch: 0}); first.identity != want {
			t.Errorf("identity of the first producer = %+v, want %+v", first.identity, want)
		}
		second := h.producer("tx", version)
		if want := (wire.ProducerIdentity{Producer: 1001, Epoch: 1}); second.identity != want {
			t.Errorf("identity of the second producer = %+v, want %+v", second.identity, want)
		}
		h.expect(first.askAdd(partitionsOf("a", 0)...), wire.ProducerFenced)
		h.expect(first.askEnd(false), wire.ProducerFenced)
		h.expect(first.askInit(first.identity), wire.ProducerFenced)
		second.mustAdd(partitionsOf("a", 0)...)
		h.expect(first.askInit(first.identity), wire.ProducerFenced)
		second.expectState(ongoing) // the request of a fenced producer does not abort the transaction
	}
}

func TestNewProducerWaitsUntilOpenTransactionIsAborted(t *testing.T) {
	h := newHarness(t)
	old := h.producer("tx", wire.TransactionV2)
	old.mustAdd(partitionsOf("a", 0, 1)...)
	h.silent = true
	call := old.askInit(noIdentity)
	h.expect(call, errWaits)
	old.expectState(prepareAbort)
	h.write(nil)
	h.expectMarkers("[{a 0} {a 1}] 1001/1 commit=false")
	if got, want := h.producerOf(call), (wire.ProducerIdentity{Producer: 1001, Epoch: 2}); got != want {
		t.Errorf("identity of the new producer = %+v, want %+v", got, want)
	}
	h.expect(old.askEnd(true), wire.ProducerFenced)
	h.expect(old.askEnd(false), wire.ProducerFenced)
}

func TestNewProducerGetsConcurrentTransactionsErrorIfMarkersTakeLong(t *testing.T) {
	h := newHarness(t)
	old := h.producer("tx", wire.TransactionV2)
	old.mustAdd(partitionsOf("a", 0)...)
	h.silent = true
	call := old.askInit(noIdentity)
	h.pass(initWaitLimit - time.Millisecond)
	h.expect(call, errWaits)
	h.pass(time.Millisecond)
	h.expect(call, wire.ConcurrentTransactions)
	h.write(nil)
	old.mustInit(noIdentity)
	if old.identity.Epoch != 2 {
		t.Errorf("epoch after the abort = %d, want 2: one for the abort, one for the new producer", old.identity.Epoch)
	}
}

// KIP-360: to continue after an error, a producer sends its producer id and epoch in InitProducerID. A repeated request gets the same
// answer, also from the next coordinator.
func TestProducerContinuesWithNextEpoch(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV1)
	first := p.identity
	p.mustInit(first)
	if p.identity.Epoch != 1 {
		t.Fatalf("epoch of the producer that continues = %d, want 1", p.identity.Epoch)
	}
	for range 2 {
		if again := h.producerOf(p.askInit(first)); again != p.identity {
			t.Errorf("repeated request gets %+v, want %+v", again, p.identity)
		}
		h.load()
	}
	h.expect(p.askInit(wire.ProducerIdentity{Producer: first.Producer, Epoch: 7}), wire.ProducerFenced)
	h.expect(p.askInit(wire.ProducerIdentity{Producer: 77, Epoch: 1}), wire.ProducerFenced)
	h.producer("tx", wire.TransactionV1)
	h.expect(p.askInit(first), wire.ProducerFenced)
	h.expect(p.askInit(p.identity), wire.ProducerFenced)
}

func TestProducerWithExpiredTransactionalIDGetsNewProducerID(t *testing.T) {
	h := newHarness(t)
	p := &producer{h: h, id: "tx", version: wire.TransactionV2}
	p.mustInit(wire.ProducerIdentity{Producer: 5, Epoch: 3})
	if want := (wire.ProducerIdentity{Producer: 1001, Epoch: 0}); p.identity != want {
		t.Errorf("identity after the transactional id expired = %+v, want %+v", p.identity, want)
	}
}

func TestInvalidInitProducerIDIsRefused(t *testing.T) {
	h := newHarness(t)
	for _, tc := range []struct {
		name    string
		id      string
		timeout int32
		given   wire.ProducerIdentity
		want    error
	}{
		{"empty id", "", 1000, noIdentity, wire.InvalidRequest},
		{"long id", string(make([]byte, maxIDBytes+1)), 1000, noIdentity, wire.InvalidRequest},
		{"timeout of 0", "tx", 0, noIdentity, wire.InvalidTransactionTimeout},
		{"timeout above the maximum", "tx", 900_001, noIdentity, wire.InvalidTransactionTimeout},
		{"epoch without a producer id", "tx", 1000, wire.ProducerIdentity{Producer: -1, Epoch: 3}, wire.InvalidRequest},
		{"maximum timeout", "tx", 900_000, noIdentity, nil},
	} {
		call := h.ask(&wire.InitProducerID{TransactionalID: &tc.id, TimeoutMillis: tc.timeout, Producer: tc.given.Producer, Epoch: tc.given.Epoch})
		if got := h.outcome(call); got != resultOf(tc.want) {
			t.Errorf("result of InitProducerID with %s = %s, want %s", tc.name, got, resultOf(tc.want))
		}
	}
}

func TestCoordinatorWithTooManyIDsRefusesNewOnes(t *testing.T) {
	h := newHarness(t)
	known := h.producer("known", wire.TransactionV2)
	idle := newTransaction("idle")
	for i := range maxIDs - 1 {
		h.c.ids[wire.TransactionalID(strconv.Itoa(i))] = idle // only the number of ids matters here
	}
	fresh := &producer{h: h, id: "fresh", version: wire.TransactionV2}
	h.expect(fresh.askInit(noIdentity), wire.CoordinatorNotAvailable)
	if len(h.c.ids) != maxIDs {
		t.Errorf("transactional ids after the refusal = %d, want %d", len(h.c.ids), maxIDs)
	}
	known.mustInit(noIdentity)
	known.mustAdd(partitionsOf("a", 0)...)
	known.mustEnd(true)

	h.pass(DefaultConfig().Expiry) // the known id expires
	fresh.mustInit(noIdentity)
	h.expect(known.askInit(noIdentity), wire.CoordinatorNotAvailable)
}

func TestRequestsFailIfNoProducerIDIsAllocated(t *testing.T) {
	h := newHarness(t)
	h.withoutIDs = true
	id := "tx"
	h.expect(h.ask(&wire.InitProducerID{TransactionalID: &id, TimeoutMillis: 1000, Producer: -1, Epoch: -1}), wire.CoordinatorNotAvailable)
	if len(h.c.ids) != 0 {
		t.Errorf("transactional ids kept without a producer id = %d, want 0", len(h.c.ids))
	}
	h.withoutIDs = false
	h.producer("tx", wire.TransactionV2)
}

// exhausted returns a producer with the highest epoch.
func exhausted(h *harness) *producer {
	h.t.Helper()
	p := h.producer("tx", wire.TransactionV2)
	h.c.ids["tx"].identity.Epoch = lastEpoch - 1
	p.mustInit(noIdentity)
	if p.identity.Epoch != lastEpoch {
		h.t.Fatalf("epoch of the exhausted producer = %d, want %d", p.identity.Epoch, lastEpoch)
	}
	return p
}

func TestProducerGetsNewProducerIDAfterHighestEpoch(t *testing.T) {
	second := wire.ProducerIdentity{Producer: 1002, Epoch: 0}
	for _, tc := range []struct {
		name string
		end  func(h *harness, p *producer) wire.ProducerIdentity
	}{
		{"commit", func(_ *harness, p *producer) wire.ProducerIdentity {
			p.mustAdd(partitionsOf("a", 0)...)
			p.mustEnd(true)
			return p.identity
		}},
		{"abort", func(_ *harness, p *producer) wire.ProducerIdentity {
			p.mustAdd(partitionsOf("a", 0)...)
			p.mustEnd(false)
			return p.identity
		}},
		{"abort without partitions", func(_ *harness, p *producer) wire.ProducerIdentity {
			p.mustEnd(false)
			return p.identity
		}},
		{"timeout", func(h *harness, p *producer) wire.ProducerIdentity {
			p.mustAdd(partitionsOf("a", 0)...)
			h.pass(2 * time.Minute)
			p.expectState(completeAbort)
			return h.c.ids["tx"].identity
		}},
		{"new producer", func(_ *harness, p *producer) wire.ProducerIdentity {
			p.mustInit(noIdentity)
			return p.identity
		}},
		{"continuing producer", func(_ *harness, p *producer) wire.ProducerIdentity {
			p.mustInit(p.identity)
			return p.identity
		}},
		{"continuing producer with an open transaction", func(_ *harness, p *producer) wire.ProducerIdentity {
			p.mustAdd(partitionsOf("a", 0)...)
			p.mustInit(p.identity)
			return p.identity
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := newHarness(t)
			p := exhausted(h)
			old := *p
			if got := tc.end(h, p); got != second {
				t.Errorf("next identity = %+v, want %+v", got, second)
			}
			for _, m := range h.markers {
				if m.Identity != (wire.ProducerIdentity{Producer: 1001, Epoch: lastEpoch + 1}) {
					t.Errorf("identity in the marker = %+v, want epoch %d of the old producer id", m.Identity, lastEpoch+1)
				}
			}
			h.expect(old.askAdd(partitionsOf("a", 0)...), wire.InvalidProducerIDMapping)
		})
	}
}

// The answer to the EndTxn request has a new producer id. A client that has not received the answer repeats the request
// with the old producer id.
func TestRepeatedEndTxnWithHighestEpochGetsSameNewProducerID(t *testing.T) {
	h := newHarness(t)
	p := exhausted(h)
	p.mustAdd(partitionsOf("a", 0)...)
	lost := *p
	p.mustEnd(true)
	for range 2 {
		if got := h.producerOf(lost.askEnd(true)); got != p.identity {
			t.Errorf("repeated commit gets %+v, want %+v", got, p.identity)
		}
		h.load()
	}
	h.expect(lost.askEnd(false), wire.InvalidTxnState)
}

// A client may use its new producer id before all partitions have the markers with the old producer id.
func TestAddPartitionsWithNewProducerIDWaitsForMarkersWithOldOne(t *testing.T) {
	h := newHarness(t)
	p := exhausted(h)
	p.mustAdd(partitionsOf("a", 0)...)
	h.silent = true
	p.mustEnd(true)
	call := p.askAdd(partitionsOf("b", 0)...)
	h.expect(call, errWaits)
	h.write(nil)
	h.expect(call, nil)
	p.expectState(ongoing)
}

func TestOnlyStartingProducerLosesIDBelowFirstProducerID(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	h.c.spare = append(h.c.spare, 1002)
	config := h.c.config
	config.FirstProducerID, h.nextID = 5000, 4998 // the next allocation still comes from the old block
	h.c.Configure(config)
	if p.mustInit(p.identity); p.identity != (wire.ProducerIdentity{Producer: 1001, Epoch: 1}) {
		t.Errorf("identity of a producer that continues = %+v, want the id 1001 with epoch 1", p.identity)
	}
	p.mustAdd(partitionsOf("a", 0)...)
	for epoch := range wire.ProducerEpoch(2) {
		if got, want := h.producer("tx", wire.TransactionV2).identity, (wire.ProducerIdentity{Producer: 5000, Epoch: epoch}); got != want {
			t.Errorf("identity of a starting producer = %+v, want %+v", got, want)
		}
	}
	h.expectMarkers("[{a 0}] 1001/2 commit=false")
	h.expect(p.askInit(p.identity), wire.ProducerFenced)
}
