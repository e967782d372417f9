package txn

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// endTransaction commits or aborts a transaction. The answer is held until the record with the decision is committed.
// The answer does not wait for the markers.
func (c *Coordinator) endTransaction(t *turn, r *request, q *wire.EndTransaction) {
	x := c.find(q.ID)
	switch {
	case x == nil:
		c.refuse(t, r, nil, errMapping(q.ID))
	case len(x.delayed) > 0:
		c.delay(t, r, x)
	case q.Version >= wire.TransactionV2:
		c.endV2(t, r, x, q)
	default:
		c.endV1(t, r, x, q)
	}
}

// endV1 ends the transaction of a client with TransactionV1. The producer epoch stays the same. So the coordinator cannot
// distinguish a repeated request from a request for the next transaction.
func (c *Coordinator) endV1(t *turn, r *request, x *transaction, q *wire.EndTransaction) {
	switch {
	case q.Identity.Producer != x.identity.Producer:
		c.refuse(t, r, x, errMapping(q.ID))
	case q.Identity != x.identity:
		c.refuse(t, r, x, errFenced(x, q.Identity))
	case x.state.prepared():
		c.park(t, r, x, waitLimit)
	case x.state == ongoing:
		c.decideFor(t, r, x, q)
	case x.state.complete() && x.state.committed() == q.Commit:
		c.answer(t, r, x, &wire.TransactionProducer{Next: x.identity})
	default:
		c.refuse(t, r, x, errState(x, q.Commit))
	}
}

// endV2 ends the transaction of a client with TransactionV2, and gives the producer another epoch. So a late request
// cannot end the next transaction. The request has the present or the previous identity of the producer:
//
//	state            identity   answer to abort       answer to commit
//	Ongoing          present    next identity         next identity
//	Empty            present    next identity         INVALID_TXN_STATE
//	CompleteAbort    previous   same answer again     INVALID_TXN_STATE
//	                 present    next identity         INVALID_TXN_STATE
//	CompleteCommit   previous   INVALID_TXN_STATE     same answer again
//	                 present    next identity         INVALID_TXN_STATE
//
// In these states, all other identities get PRODUCER_FENCED or INVALID_PRODUCER_ID_MAPPING. A request in the state Prepare* waits
// until the transaction is complete.
func (c *Coordinator) endV2(t *turn, r *request, x *transaction, q *wire.EndTransaction) {
	before, hadBefore := x.before()
	repeated := x.state.complete() && hadBefore && q.Identity == before
	switch {
	case x.state.prepared():
		// The answer to EndTxn may have given the producer a new producer id, which the producer may use already. But
		// x.identity has this id only once the previous transaction is complete. So the request waits, and its
		// identity is checked afterwards.
		c.park(t, r, x, waitLimit)
	case repeated && x.state.committed() == q.Commit:
		c.answer(t, r, x, &wire.TransactionProducer{Next: x.identity})
	case repeated:
		c.refuse(t, r, x, errState(x, q.Commit))
	case q.Identity.Producer != x.identity.Producer:
		c.refuse(t, r, x, errMapping(q.ID))
	case q.Identity != x.identity:
		c.refuse(t, r, x, errFenced(x, q.Identity))
	case x.state == ongoing || !q.Commit:
		c.decideFor(t, r, x, q)
	default:
		c.refuse(t, r, x, errState(x, q.Commit))
	}
}

// errState refuses to end a transaction that is not open.
//
// Kafka: also opens a transaction for an AddPartitionsToTxn without partitions, and for a batch that it then refuses. Troupe opens
// none, so the producer learns that its commit has no effect.
func errState(x *transaction, commit bool) error {
	verb := "aborted"
	if commit {
		verb = "committed"
	}
	return wire.Errorf(wire.InvalidTxnState, "the transaction of %.300q cannot be %s in the state %s", x.id, verb, x.state.name())
}

// decideFor commits or aborts the transaction of x, as its producer requests.
func (c *Coordinator) decideFor(t *turn, r *request, x *transaction, q *wire.EndTransaction) {
	if q.Commit && c.halt != nil {
		c.delay(t, r, x)
		return
	}
	if !c.decide(t, x, q.Commit, q.Version) {
		c.park(t, r, x, initWaitLimit)
		return
	}
	c.answer(t, r, x, &wire.TransactionProducer{Next: x.following()})
	if x.state.complete() {
		c.resume(t, x)
	}
}

// decide emits the decision to commit or abort. In TransactionV2, and whenever the coordinator itself aborts, the
// decision fences the present epoch. The result is false if the producer has used the last epoch of its producer id, and
// the coordinator must wait for a new producer id.
func (c *Coordinator) decide(t *turn, x *transaction, commit bool, version wire.TransactionVersion) bool {
	if version >= wire.TransactionV2 {
		if x.identity.Epoch >= lastEpoch {
			next, ok := c.producerID(t, x)
			if !ok {
				return false
			}
			x.next = next
		}
		x.previous = x.identity.Producer
		x.identity.Epoch++
	}
	x.version = version
	if x.state != ongoing { // there is nothing to abort, and no marker to write
		x.started, x.updated = t.now.UnixMilli(), t.now.UnixMilli()
		c.enter(x, prepareAbort)
		c.complete(t, x)
		return true
	}
	if commit {
		c.enter(x, prepareCommit)
	} else {
		c.enter(x, prepareAbort)
	}
	c.log(t, x)
	x.marking = &marking{missing: len(x.partitions), due: x.partitions}
	c.decided = append(c.decided, x)
	return true
}

// complete emits the record that completes a transaction. The caller has made sure that all markers are written.
// Afterwards, the caller must call resume to handle the requests that wait for the end of the transaction.
func (c *Coordinator) complete(t *turn, x *transaction) {
	t.Ended = append(t.Ended, Ended{Commit: x.state.committed(), Took: t.now.Sub(time.UnixMilli(x.updated))})
	if x.state.committed() {
		c.enter(x, completeCommit)
	} else {
		c.enter(x, completeAbort)
	}
	x.identity, x.next = x.following(), wire.NoProducer
	x.partitions, x.marking, x.inherited = nil, nil, false
	c.log(t, x)
	c.watch(x)
}
