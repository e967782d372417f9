package txn

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// initProducer gives a producer its identity, and fences the producer that had the transactional id before. If that
// producer has an open transaction, the transaction is aborted first.
//
// To continue after an error, a producer sends its present identity (KIP-360). The coordinator refuses the request if
// another producer has taken over the transactional id.
func (c *Coordinator) initProducer(t *turn, r *request, q *wire.InitProducerID) {
	id, given := q.Transaction(), wire.ProducerIdentity{Producer: q.Producer, Epoch: q.Epoch}
	continues := given.Producer != wire.NoProducer
	if err := c.validateInit(id, q); err != nil {
		c.refuse(t, r, nil, err)
		return
	}
	x := c.ids[id]
	if x == nil {
		if len(c.ids) >= maxIDs {
			c.refuse(t, r, nil, wire.Errorf(wire.CoordinatorNotAvailable, "the coordinator has %d transactional ids already", maxIDs))
			return
		}
		x = newTransaction(id)
		c.ids[id] = x
	}
	before, hadBefore := x.before()
	switch {
	case len(x.delayed) > 0:
		c.delay(t, r, x)
		return
	case x.state.prepared():
		c.park(t, r, x, initWaitLimit)
		return
	case x.state == ongoing && continues && given != x.identity:
		// A fenced producer sent the request. The coordinator refuses the request, and the transaction of the present producer
		// continues. Kafka: aborts this transaction before it refuses the request.
		c.refuse(t, r, x, errFenced(x, given))
		return
	case x.state == ongoing:
		c.decide(t, x, false, wire.TransactionV2)
		c.park(t, r, x, initWaitLimit)
		return
	}

	next := wire.ProducerIdentity{Producer: x.identity.Producer, Epoch: x.identity.Epoch + 1}
	previous := wire.NoProducer
	if continues {
		previous = x.identity.Producer
	}
	switch {
	case x.state == unknown:
	case continues && hadBefore && given == before: // the producer has not received the answer to its last request
		next, previous = x.identity, x.previous
	case continues && given != x.identity:
		c.refuse(t, r, x, errFenced(x, given))
		return
	}
	if x.state == unknown || next.Epoch > lastEpoch || !continues && next.Producer < c.config.FirstProducerID {
		fresh, ok := c.producerID(t, x)
		if !ok {
			c.park(t, r, x, initWaitLimit)
			return
		}
		next = wire.ProducerIdentity{Producer: fresh, Epoch: 0}
	}
	c.enter(x, empty)
	x.identity, x.previous, x.timeout, x.started, x.partitions = next, previous, q.TimeoutMillis, -1, nil
	x.clientID, x.host = q.ClientID, q.ClientHost
	c.log(t, x)
	c.watch(x)
	c.answer(t, r, x, &wire.TransactionProducer{Next: x.identity})
}

func (c *Coordinator) validateInit(id wire.TransactionalID, q *wire.InitProducerID) error {
	timeout := time.Duration(q.TimeoutMillis) * time.Millisecond
	switch {
	case id == "":
		return wire.Errorf(wire.InvalidRequest, "the transactional id is empty")
	case len(id) > maxIDBytes:
		return wire.Errorf(wire.InvalidRequest, "the transactional id has %d bytes, at most %d are allowed", len(id), maxIDBytes)
	case (q.Producer == wire.NoProducer) != (q.Epoch < 0):
		return wire.Errorf(wire.InvalidRequest, "the request must have both a producer id and an epoch, or neither")
	case timeout <= 0 || timeout > c.config.MaxTimeout:
		return wire.Errorf(wire.InvalidTransactionTimeout,
			"the transaction timeout of %s is not between 1 ms and %s (transaction.max.timeout.ms)",
			timeout, c.config.MaxTimeout)
	}
	return nil
}

// errFenced explains why a producer may not continue.
func errFenced(x *transaction, given wire.ProducerIdentity) error {
	return wire.Errorf(wire.ProducerFenced,
		"transactional id %.300q has producer id %d and epoch %d, but the request has %d and %d: "+
			"another producer has taken over, or a transaction has timed out",
		x.id, x.identity.Producer, x.identity.Epoch, given.Producer, given.Epoch)
}

// producerID takes an unused producer id. If there is none, it requests one and returns false. When the new id arrives, the
// method Allocated handles the waiting requests of x again.
func (c *Coordinator) producerID(t *turn, x *transaction) (wire.ProducerID, bool) {
	c.spare = slices.DeleteFunc(c.spare, func(id wire.ProducerID) bool { return id < c.config.FirstProducerID })
	if n := len(c.spare); n > 0 {
		id := c.spare[n-1]
		c.spare = c.spare[:n-1]
		return id, true
	}
	if !x.needsID {
		x.needsID = true
		c.needing = append(c.needing, x)
	}
	if lacking := len(c.needing) - c.expected; lacking > 0 {
		t.ProducerIDs += lacking
		c.expected += lacking
	}
	return wire.NoProducer, false
}

// Allocated is called once for each producer id that Effects.ProducerIDs has requested. If the producer id could not be
// allocated, err is the reason.
func (c *Coordinator) Allocated(id wire.ProducerID, err error, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.expected--
	if err == nil {
		c.spare = append(c.spare, id)
	}
	if len(c.needing) > 0 {
		x := c.needing[0]
		c.needing[0] = nil
		c.needing = c.needing[1:]
		x.needsID = false
		if err == nil {
			c.resume(t, x)
		} else {
			x.earliest = now.Add(c.config.AbortInterval)
			c.refuseWaiting(t, x, wire.Errorf(wire.CoordinatorNotAvailable, "no producer id could be allocated: %v", err))
		}
		c.watch(x) // Tick ignored the timeout of this transaction while the transaction waited for a producer id
	}
	return c.end(t)
}
