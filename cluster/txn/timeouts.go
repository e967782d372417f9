package txn

import (
	"container/heap"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Tick performs the actions that are due: it aborts slow transactions, removes unused ids, repeats markers, refuses
// requests that have waited too long, and ends an expired halt.
func (c *Coordinator) Tick(view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.expireHalt(t)
	for len(c.alarms) > 0 && !c.alarms[0].alarm.After(now) && !t.full() {
		x := heap.Pop(&c.alarms).(*transaction)
		c.expireWaiting(t, x)
		if c.ids[x.id] != x {
			continue
		}
		if due := c.due(x); !due.IsZero() && !due.After(now) {
			c.act(t, x)
		}
		if c.ids[x.id] == x {
			c.watch(x)
		}
	}
	return c.end(t)
}

// act performs the action that is due in the present state of an id.
func (c *Coordinator) act(t *turn, x *transaction) {
	switch {
	case x.state == ongoing:
		// The coordinator aborts as in TransactionV2 even if the producer uses TransactionV1. Such an abort raises the producer epoch, so the
		// producer cannot continue the transaction.
		if c.decide(t, x, false, wire.TransactionV2) {
			t.TimedOut = append(t.TimedOut, x.id)
		}
	case x.state.prepared():
		x.marking.at = time.Time{}
		t.ready = append(t.ready, x)
	default:
		t.Records = append(t.Records, Record{Key: encodeKey(x.id)})
		c.remove(x)
	}
}

// due returns the time of the next action for an id; zero for never.
func (c *Coordinator) due(x *transaction) time.Time {
	var due time.Time
	switch {
	case x.needsID, len(x.delayed) > 0:
	case x.state == ongoing:
		due = c.abortAt(x)
	case x.state.prepared():
		due = x.marking.at
	case x.state != unknown:
		due = time.UnixMilli(x.updated).Add(c.config.Expiry)
	}
	for _, r := range x.waiting {
		if due.IsZero() || r.until.Before(due) {
			due = r.until
		}
	}
	return due
}

// abortAt returns the time at which the coordinator aborts a transaction that its producer has not ended. The timeout starts
// when the first partition is added, not at the last batch. Once in each AbortInterval, the coordinator aborts all
// transactions that have timed out, as in Kafka. So the records of these aborts are written in one batch. After a failover, producers
// have one AbortInterval to find the new coordinator.
//
// If the clock of a previous coordinator was ahead, the transaction may seem to begin in the future. Then the timeout
// starts when this coordinator has loaded the transaction.
func (c *Coordinator) abortAt(x *transaction) time.Time {
	started := time.UnixMilli(x.started)
	if x.inherited && started.After(c.loaded) {
		started = c.loaded
	}
	at := started.Add(time.Duration(x.timeout) * time.Millisecond)
	if first := c.loaded.Add(c.config.AbortInterval); at.Before(first) {
		at = first
	}
	if at.Before(x.earliest) {
		at = x.earliest
	}
	if rounded := at.Truncate(c.config.AbortInterval); rounded.Before(at) {
		return rounded.Add(c.config.AbortInterval)
	}
	return at
}

// remove removes an id from memory.
func (c *Coordinator) remove(x *transaction) {
	c.enter(x, unknown)
	delete(c.ids, x.id)
	if x.place >= 0 {
		heap.Remove(&c.alarms, x.place)
	}
}
