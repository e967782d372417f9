package txn

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestEndTxnWritesMarkersAndReturnsNextEpoch(t *testing.T) {
	for _, tc := range []struct {
		version wire.TransactionVersion
		commit  bool
		epoch   wire.ProducerEpoch
		marker  string
	}{
		{wire.TransactionV1, true, 0, "[{a 0} {b 3}] 1001/0 commit=true"},
		{wire.TransactionV1, false, 0, "[{a 0} {b 3}] 1001/0 commit=false"},
		{wire.TransactionV2, true, 1, "[{a 0} {b 3}] 1001/1 commit=true"},
		{wire.TransactionV2, false, 1, "[{a 0} {b 3}] 1001/1 commit=false"},
	} {
		h := newHarness(t)
		p := h.producer("tx", tc.version)
		p.mustAdd(partitionsOf("b", 3)...)
		p.mustAdd(partitionsOf("a", 0)...)
		h.silent = true
		p.mustEnd(tc.commit) // the answer does not wait for the markers
		if p.identity.Epoch != tc.epoch {
			t.Errorf("next epoch with transaction version %d = %d, want %d", tc.version, p.identity.Epoch, tc.epoch)
		}
		h.write(nil)
		h.expectMarkers(tc.marker)
		want := completeAbort
		if tc.commit {
			want = completeCommit
		}
		p.expectState(want)
	}
}

// For TransactionV2, the comment of endV2 has a table of these answers.
func TestAnswerToEndTxnDependsOnStateAndIdentity(t *testing.T) {
	previous := func(p *producer) { p.identity.Epoch-- }
	present := func(*producer) {}
	states := map[string]func(p *producer){
		"Empty":          func(p *producer) { p.mustInit(p.identity) },
		"CompleteCommit": func(p *producer) { p.mustAdd(partitionsOf("a", 0)...); p.mustEnd(true) },
		"CompleteAbort":  func(p *producer) { p.mustAdd(partitionsOf("a", 0)...); p.mustEnd(false) },
		"Ongoing":        func(p *producer) { p.mustInit(p.identity); p.mustAdd(partitionsOf("a", 0)...) },
	}
	for _, tc := range []struct {
		version       wire.TransactionVersion
		state         string
		as            func(*producer)
		abort, commit error
	}{
		{wire.TransactionV2, "Empty", previous, wire.ProducerFenced, wire.ProducerFenced},
		{wire.TransactionV2, "Empty", present, nil, wire.InvalidTxnState},
		{wire.TransactionV2, "CompleteAbort", previous, nil, wire.InvalidTxnState},
		{wire.TransactionV2, "CompleteAbort", present, nil, wire.InvalidTxnState},
		{wire.TransactionV2, "CompleteCommit", previous, wire.InvalidTxnState, nil},
		{wire.TransactionV2, "CompleteCommit", present, nil, wire.InvalidTxnState},
		{wire.TransactionV2, "Ongoing", previous, wire.ProducerFenced, wire.ProducerFenced},
		{wire.TransactionV2, "Ongoing", present, nil, nil},
		{wire.TransactionV1, "Empty", present, wire.InvalidTxnState, wire.InvalidTxnState},
		{wire.TransactionV1, "CompleteAbort", present, nil, wire.InvalidTxnState},
		{wire.TransactionV1, "CompleteCommit", present, wire.InvalidTxnState, nil},
		{wire.TransactionV1, "CompleteCommit", previous, wire.ProducerFenced, wire.ProducerFenced},
		{wire.TransactionV1, "Ongoing", present, nil, nil},
	} {
		for _, commit := range []bool{false, true} {
			for _, failover := range []bool{false, true} {
				h := newHarness(t)
				p := h.producer("tx", tc.version)
				states[tc.state](p)
				tc.as(p)
				if failover {
					h.load()
				}
				want := tc.abort
				if commit {
					want = tc.commit
				}
				if got := h.outcome(p.askEnd(commit)); got != resultOf(want) {
					t.Errorf("answer to EndTxn (version %d, state %s, epoch %d, commit %t, after a failover %t) = %s, want %s", tc.version, tc.state, p.identity.Epoch, commit, failover, got, resultOf(want))
				}
			}
		}
	}
}

func TestAbortWithoutPartitionsNeedsNoMarkers(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	h.silent = true
	p.mustEnd(false)
	p.expectState(completeAbort)
	if len(h.sends) > 0 || p.identity.Epoch != 1 {
		t.Errorf("an abort without partitions sent %d messages and returned epoch %d, want no message and epoch 1", len(h.sends), p.identity.Epoch)
	}
}

func TestRequestsWithUnknownTransactionalIDAreRefused(t *testing.T) {
	h := newHarness(t)
	p := &producer{h: h, id: "none", version: wire.TransactionV2, identity: wire.ProducerIdentity{Producer: 1, Epoch: 0}}
	h.expect(p.askEnd(true), wire.InvalidProducerIDMapping)
	h.expect(p.askAdd(partitionsOf("a", 0)...), wire.InvalidProducerIDMapping)
}

// KAFKA-18464: a client repeats its EndTxn request while the coordinator still carries out the first one.
func TestRepeatedEndTxnWaitsForMarkers(t *testing.T) {
	for _, version := range []wire.TransactionVersion{wire.TransactionV1, wire.TransactionV2} {
		h := newHarness(t)
		p := h.producer("tx", version)
		p.mustAdd(partitionsOf("a", 0)...)
		h.silent = true
		first, second := p.askEnd(true), p.askEnd(true)
		h.expect(second, errWaits)
		h.write(nil)
		if h.producerOf(first) != h.producerOf(second) {
			t.Errorf("version %d: repeated commit gets %+v, want %+v", version, h.producerOf(second), h.producerOf(first))
		}
	}
}

func TestLateEndTxnDoesNotEndNextTransaction(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	late := *p
	p.mustEnd(true)
	p.mustAdd(partitionsOf("a", 0)...)
	h.expect(late.askEnd(true), wire.ProducerFenced)
	p.expectState(ongoing)
}

// Neither the timeout nor another producer can abort the transaction after the decision.
func TestDecisionToCommitIsNeverChanged(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.silent = true
	p.mustEnd(true)
	h.expect(p.askInit(noIdentity), errWaits)
	h.pass(time.Hour)
	p.expectState(prepareCommit)
	h.load()
	p.expectState(prepareCommit)
	h.write(nil)
	h.expectMarkers("[{a 0}] 1001/1 commit=true")
	p.expectState(completeCommit)
}

// The previous producer has used up the epochs of its producer id, so the new producer waits for another id. Then id 50
// becomes available. Before the new producer gets id 50, the previous producer sends an abort, and gets id 50 with epoch 0.
// The new producer must get id 50 with epoch 1, which fences the previous producer.
func TestWaitingProducerFencesPreviousProducerThatAborts(t *testing.T) {
	h := newHarness(t)
	p := exhausted(h)
	id := "tx"
	waits := h.c.Handle(&wire.InitProducerID{TransactionalID: &id, TimeoutMillis: 1000, Producer: -1, Epoch: -1}, 100, h.view, h.now)
	if waits.ProducerIDs != 1 {
		t.Fatalf("requested producer ids = %d, want 1", waits.ProducerIDs)
	}
	h.c.spare = append(h.c.spare, 50)
	old := h.producerOf(p.askEnd(false))
	h.apply(h.c.Allocated(51, nil, h.view, h.now))
	if next := h.producerOf(100); old != (wire.ProducerIdentity{Producer: 50}) || next != (wire.ProducerIdentity{Producer: 50, Epoch: 1}) {
		t.Errorf("identities of the previous and the new producer = %+v and %+v, want epochs 0 and 1 of producer id 50", old, next)
	}
}
