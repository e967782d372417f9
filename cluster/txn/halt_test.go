package txn

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func (h *harness) halt(cut uint64) Call {
	h.t.Helper()
	h.calls++
	call := h.calls
	h.apply(h.c.Halt(cut, call, h.view, h.now))
	return call
}

func (h *harness) release(cut uint64) Call {
	h.t.Helper()
	h.calls++
	call := h.calls
	h.apply(h.c.Release(cut, call, h.view, h.now))
	return call
}

// ongoing returns a producer with an open transaction.
func (h *harness) ongoing(id string, v wire.TransactionVersion) *producer {
	h.t.Helper()
	p := h.producer(id, v)
	p.mustAdd(partitionsOf("a", 0)...)
	return p
}

func TestHaltedCommitIsAnsweredAfterRelease(t *testing.T) {
	for _, version := range []wire.TransactionVersion{wire.TransactionV1, wire.TransactionV2} {
		h := newHarness(t)
		p := h.ongoing("tx", version)
		h.expect(h.halt(1), nil)
		p.mustAdd(partitionsOf("b", 0)...)
		commit, repeated := p.askEnd(true), p.askEnd(true)
		h.pass(wire.LongestHalt - time.Millisecond)
		h.expect(commit, errWaits)
		p.expectState(ongoing)
		h.expectMarkers()

		h.expect(h.release(1), nil)
		h.expect(commit, nil)
		h.expect(repeated, nil)
		p.expectState(completeCommit)
		h.expect(h.release(1), wire.RequestTimedOut)
	}
}

func TestHaltIsConfirmedOnceCommitsHaveAllMarkers(t *testing.T) {
	for name, prepare := range map[string]func(h *harness, p *producer){
		"markers on their way":   func(h *harness, p *producer) { h.silent = true; p.askEnd(true) },
		"markers refused":        func(h *harness, p *producer) { h.refuses = wire.NotEnoughReplicas; p.askEnd(true) },
		"decision not committed": func(h *harness, p *producer) { h.holds = true; p.askEnd(true) },
		"decision inherited":     func(h *harness, p *producer) { h.silent = true; p.askEnd(true); h.load() },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			p := h.ongoing("tx", wire.TransactionV2)
			prepare(h, p)
			halt := h.halt(1)
			h.pass(100 * time.Millisecond)
			h.expect(halt, errWaits)

			h.silent, h.refuses, h.holds = false, nil, false
			h.commit()
			h.write(nil)
			h.pass(500 * time.Millisecond)
			h.expect(halt, nil)
			p.expectState(completeCommit)
			h.expect(h.release(1), nil)
		})
	}
}

func TestHaltNeitherDelaysAbortsNorWaitsForThem(t *testing.T) {
	h := newHarness(t)
	before, during := h.ongoing("before", wire.TransactionV2), h.ongoing("during", wire.TransactionV2)
	replaced, slow := h.ongoing("replaced", wire.TransactionV2), h.ongoing("slow", wire.TransactionV2)
	h.pass(h.c.abortAt(h.c.ids[slow.id]).Sub(h.now) - time.Millisecond)
	h.silent = true
	before.mustEnd(false)
	h.expect(h.halt(1), nil)

	h.silent = false
	during.mustEnd(false)
	replaced.mustInit(noIdentity)
	h.pass(time.Millisecond)
	slow.expectState(completeAbort)
	h.expect(h.release(1), nil)
}

func TestHaltAnswersRepeatedCommitOfEndedTransaction(t *testing.T) {
	h := newHarness(t)
	p := h.ongoing("tx", wire.TransactionV2)
	h.expect(p.askEnd(true), nil)
	h.halt(1)
	h.expect(p.askEnd(true), nil)
}

// Without the halt, the commit would have been decided before the timeout, the abort and the next producer.
func TestNothingAbortsTransactionWithHaltedCommit(t *testing.T) {
	h := newHarness(t)
	p := h.ongoing("tx", wire.TransactionV1)
	h.pass(h.c.abortAt(h.c.ids[p.id]).Sub(h.now) - time.Millisecond)
	h.halt(1)
	commit, abort, next := p.askEnd(true), p.askEnd(false), p.askInit(noIdentity)
	h.pass(wire.LongestHalt / 2)
	h.expect(abort, errWaits)
	h.expect(next, errWaits)

	h.expect(h.release(1), nil)
	h.expect(commit, nil)
	h.expect(abort, wire.InvalidTxnState)
	h.expect(next, nil)
	h.expectMarkers("[{a 0}] 1001/0 commit=true")
}

func TestTransactionTimesOutAfterHaltedCommitIsCancelled(t *testing.T) {
	h := newHarness(t)
	p := h.ongoing("tx", wire.TransactionV2)
	h.pass(h.c.abortAt(h.c.ids[p.id]).Sub(h.now) - time.Millisecond)
	h.halt(1)
	commit := p.askEnd(true)
	h.pass(wire.LongestHalt / 2)
	h.c.Cancel(p.id, commit)
	h.expect(h.release(1), nil)
	h.pass(0)
	h.expect(commit, errWaits)
	p.expectState(completeAbort)
}

func TestHaltExpires(t *testing.T) {
	for _, confirmed := range []bool{true, false} {
		h := newHarness(t)
		p, want := h.ongoing("tx", wire.TransactionV2), error(nil)
		if !confirmed {
			earlier := h.ongoing("earlier", wire.TransactionV2)
			h.silent, want = true, wire.RequestTimedOut
			earlier.mustEnd(true)
		}
		halt := h.halt(1)
		h.pass(wire.LongestHalt / 2)
		commit := p.askEnd(true)
		h.pass(wire.LongestHalt / 2)
		h.expect(commit, nil)
		h.expect(halt, want)
		h.expect(h.release(1), wire.RequestTimedOut)
	}
}

func TestReleaseBeforeLateTickFindsHaltExpired(t *testing.T) {
	h := newHarness(t)
	p := h.ongoing("tx", wire.TransactionV2)
	h.halt(1)
	commit := p.askEnd(true)
	h.now = h.now.Add(wire.LongestHalt)
	h.expect(h.release(1), wire.RequestTimedOut)
	h.expect(commit, nil)
}

func TestReleaseOfUnconfirmedHaltFailsAndEndsIt(t *testing.T) {
	h := newHarness(t)
	earlier, p := h.ongoing("earlier", wire.TransactionV2), h.ongoing("tx", wire.TransactionV2)
	h.silent = true
	earlier.mustEnd(true)
	halt := h.halt(1)
	commit := p.askEnd(true)
	h.expect(h.release(1), wire.RequestTimedOut)
	h.expect(halt, wire.RequestTimedOut)
	h.expect(commit, nil)
}

func TestNextCoordinatorConfirmsNoRelease(t *testing.T) {
	h := newHarness(t)
	h.expect(h.halt(1), nil)
	h.load()
	h.expect(h.release(1), wire.RequestTimedOut)
}

func TestSecondCutNeitherExtendsNorEndsHalt(t *testing.T) {
	h := newHarness(t)
	p := h.ongoing("tx", wire.TransactionV2)
	h.halt(1)
	commit := p.askEnd(true)
	h.pass(wire.LongestHalt / 2)
	h.expect(h.halt(2), wire.ConcurrentTransactions)
	h.expect(h.release(2), wire.RequestTimedOut)
	h.expect(commit, errWaits)
	h.pass(wire.LongestHalt / 2)
	h.expect(commit, nil)
	h.expect(h.halt(3), nil)
}

// After the first halt, the commit waits for a producer id, which arrives during the second halt.
func TestCommitWaitsForOneHaltOnly(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.identity.Epoch = lastEpoch
	h.c.ids[p.id].identity = p.identity
	p.mustAdd(partitionsOf("a", 0)...)
	h.halt(1)
	commit := p.askEnd(true)
	if e := h.c.Release(1, 0, h.view, h.now); e.ProducerIDs != 1 {
		t.Fatalf("producer ids requested at the release = %d, want 1", e.ProducerIDs)
	}
	h.expect(h.halt(2), nil)
	h.apply(h.c.Allocated(2000, nil, h.view, h.now))
	h.pass(0)
	h.expect(commit, nil)
	h.expect(h.release(2), wire.RequestTimedOut)
}

func TestHaltLimitsRequestsOfOneID(t *testing.T) {
	h := newHarness(t)
	p := h.ongoing("tx", wire.TransactionV2)
	h.halt(1)
	for range maxWaiting {
		h.expect(p.askEnd(true), errWaits)
	}
	h.expect(p.askEnd(true), wire.ConcurrentTransactions)
}

func TestManyHaltedCommitsAreDecidedInSeveralEvents(t *testing.T) {
	h := newHarness(t)
	v := h.c.ids[h.ongoing("tx", wire.TransactionV2).id].value
	h.log = nil
	for i := range maxTurnRecords + 1 {
		h.log = append(h.log, Record{Key: encodeKey(wire.TransactionalID(fmt.Sprint(i))), Value: v.encode()})
	}
	h.load()
	h.halt(1)
	for id := range h.c.ids {
		h.c.Handle(&wire.EndTransaction{ID: id, Identity: v.identity, Commit: true, Version: wire.TransactionV2}, 0, h.view, h.now)
	}
	if e := h.c.Release(1, 0, h.view, h.now); len(e.Records) != maxTurnRecords || !e.Deadline.Equal(h.now) {
		t.Fatalf("release has %d records and the deadline %v, want %d and %v", len(e.Records), e.Deadline, maxTurnRecords, h.now)
	}
	h.expect(h.halt(2), wire.ConcurrentTransactions)
	if e := h.c.Tick(h.view, h.now); len(e.Records) != 1 {
		t.Errorf("records of the next tick = %d, want 1", len(e.Records))
	}
}

func TestBrokerAdmitsOnlyFirstHaltOfCut(t *testing.T) {
	var cuts Cuts
	for i, c := range []struct {
		q        wire.HaltTransactions
		admitted bool
	}{
		{wire.HaltTransactions{Cut: 1}, true},
		{wire.HaltTransactions{Cut: 1}, false},
		{wire.HaltTransactions{Cut: 2, Release: true}, true},
		{wire.HaltTransactions{Cut: 2}, false},
		{wire.HaltTransactions{Cut: 1, Release: true}, true},
		{wire.HaltTransactions{Cut: 1}, false},
	} {
		if err := cuts.Admit(&c.q); (err == nil) != c.admitted {
			t.Errorf("result of request %d, %+v = %v, want admitted: %t", i, c.q, err, c.admitted)
		}
	}
	const last = 3 * rememberedCuts
	for cut := range uint64(last + 1) {
		_ = cuts.Admit(&wire.HaltTransactions{Cut: cut})
	}
	if err := cuts.Admit(&wire.HaltTransactions{Cut: last - rememberedCuts + 1}); err == nil || len(cuts.latest) != rememberedCuts {
		t.Errorf("the oldest of %d remembered cuts gets %v, want %d cuts and an error", len(cuts.latest), err, rememberedCuts)
	}
}
