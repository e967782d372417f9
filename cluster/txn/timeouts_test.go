package txn

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestTransactionIsAbortedAfterItsTimeout(t *testing.T) {
	for _, version := range []wire.TransactionVersion{wire.TransactionV1, wire.TransactionV2} {
		h := newHarness(t)
		p := h.producer("tx", version)
		h.pass(time.Hour) // an idle producer does not time out
		p.mustAdd(partitionsOf("a", 0)...)
		h.pass(50 * time.Second)
		p.mustAdd(partitionsOf("a", 1)...) // the timeout starts with the first partition
		h.pass(9 * time.Second)
		p.expectState(ongoing)
		h.pass(11 * time.Second)
		p.expectState(completeAbort)
		h.expectMarkers("[{a 0} {a 1}] 1001/1 commit=false")
		if !slices.Equal(h.timedOut, []wire.TransactionalID{"tx"}) {
			t.Errorf("reported timeouts = %v, want tx", h.timedOut)
		}
		h.expect(p.askAdd(partitionsOf("a", 0)...), wire.ProducerFenced)
		if version == wire.TransactionV1 {
			h.expect(p.askEnd(false), wire.ProducerFenced)
		} else {
			p.mustEnd(false) // the producer aborts after an error, and continues
			p.mustAdd(partitionsOf("a", 0)...)
		}
	}
}

// The timeout of a transaction may expire while there is no coordinator. The producer then has some time to find the
// next coordinator before the transaction is aborted.
func TestNextCoordinatorGivesProducersTimeToReturn(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.now = h.now.Add(time.Hour)
	h.load()
	h.pass(DefaultConfig().AbortInterval - time.Millisecond)
	p.expectState(ongoing)
	h.pass(time.Millisecond)
	p.expectState(completeAbort)
}

// A broker whose clock is slow becomes the coordinator. To this broker, the transaction seems to begin in an hour.
func TestSlowClockOfNextCoordinatorDoesNotProlongTransaction(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.now = h.now.Add(-time.Hour)
	h.load()
	h.pass(59 * time.Second)
	p.expectState(ongoing)
	h.pass(time.Second + DefaultConfig().AbortInterval)
	p.expectState(completeAbort)
}

func TestUnusedTransactionalIDsExpire(t *testing.T) {
	for state, prepare := range map[string]func(p *producer){
		"Empty":          func(*producer) {},
		"CompleteCommit": func(p *producer) { p.mustAdd(partitionsOf("a", 0)...); p.mustEnd(true) },
		"CompleteAbort":  func(p *producer) { p.mustEnd(false) },
	} {
		h := newHarness(t)
		p := h.producer("tx", wire.TransactionV2)
		prepare(p)
		h.load()
		h.pass(DefaultConfig().Expiry - time.Millisecond)
		if h.c.ids["tx"] == nil {
			t.Errorf("%s: the id expired before its retention time, want it kept", state)
		}
		h.pass(time.Millisecond)
		if len(h.c.ids) != 0 || h.log[len(h.log)-1].Value != nil {
			t.Errorf("%s: the id still exists after its retention time, want it removed", state)
		}
		h.expect(p.askAdd(partitionsOf("a", 0)...), wire.InvalidProducerIDMapping)
		if h.load(); len(h.c.ids) != 0 {
			t.Errorf("%s: the expired id exists after a failover, want it removed from the log too", state)
		}
	}
}

func TestDecidedTransactionDoesNotExpire(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.silent = true
	p.mustEnd(true)
	h.pass(DefaultConfig().Expiry * 2)
	p.expectState(prepareCommit)
}

func TestManyTransactionalIDsExpireInSeveralBatches(t *testing.T) {
	h := newHarness(t)
	h.c.Configure(Config{MaxTimeout: time.Hour, AbortInterval: time.Second, Expiry: time.Minute})
	for i := range maxTurnRecords + 10 {
		id := strconv.Itoa(i)
		h.c.ids[wire.TransactionalID(id)] = newTransaction(wire.TransactionalID(id))
		x := h.c.ids[wire.TransactionalID(id)]
		h.c.enter(x, empty)
		x.updated = h.now.UnixMilli()
		h.c.watch(x)
	}
	h.now = h.now.Add(time.Minute)
	first := h.c.Tick(h.view, h.now)
	second := h.c.Tick(h.view, h.now)
	if len(first.Records) != maxTurnRecords || first.Deadline.After(h.now) || len(second.Records) != 10 || !second.Deadline.IsZero() {
		t.Errorf("batches of %d and %d tombstones, next ticks at %v and %v; want %d and 10 tombstones, a tick now (%v), and then none",
			len(first.Records), len(second.Records), first.Deadline, second.Deadline, maxTurnRecords, h.now)
	}
}
