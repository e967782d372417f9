package txn

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// park lets a request wait until the present transaction has ended, or until a producer id is allocated. Then the
// coordinator handles the request again. If the wait takes too long, the client gets a retriable error.
func (c *Coordinator) park(t *turn, r *request, x *transaction, limit time.Duration) {
	if r.until.IsZero() {
		r.until = t.now.Add(limit)
	}
	if len(x.waiting) >= maxWaiting || !r.until.After(t.now) {
		c.refuse(t, r, x, wire.ConcurrentTransactions)
		return
	}
	x.waiting = append(x.waiting, r)
	c.watch(x)
}

// resume handles the waiting requests of a transactional id again.
func (c *Coordinator) resume(t *turn, x *transaction) {
	waiting := x.waiting
	x.waiting = nil
	for _, r := range waiting {
		c.handle(t, r)
	}
}

// refuseWaiting refuses all waiting requests of a transactional id.
func (c *Coordinator) refuseWaiting(t *turn, x *transaction, err error) {
	for _, r := range x.waiting {
		c.refuse(t, r, x, err)
	}
	x.waiting = nil
	c.removeUnknown(x)
}

// Cancel removes a call whose client no longer waits for the answer.
func (c *Coordinator) Cancel(id wire.TransactionalID, call Call) {
	if x := c.ids[id]; x != nil {
		cancelled := func(r *request) bool { return r.call == call }
		x.waiting, x.delayed = slices.DeleteFunc(x.waiting, cancelled), slices.DeleteFunc(x.delayed, cancelled)
		c.removeUnknown(x)
	}
}

// removeUnknown removes a transactional id that never got a producer id, once no request waits for the producer id.
func (c *Coordinator) removeUnknown(x *transaction) {
	if x.state == unknown && len(x.waiting) == 0 {
		c.remove(x)
	}
}

// expireWaiting refuses the requests that have waited too long.
func (c *Coordinator) expireWaiting(t *turn, x *transaction) {
	err := error(wire.ConcurrentTransactions)
	if x.needsID {
		err = wire.Errorf(wire.CoordinatorNotAvailable, "the coordinator waits for a producer id")
	}
	x.waiting = slices.DeleteFunc(x.waiting, func(r *request) bool {
		over := !r.until.After(t.now)
		if over {
			c.refuse(t, r, x, err)
		}
		return over
	})
	c.removeUnknown(x)
}
