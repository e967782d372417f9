package kafka

import (
	"sync/atomic"
	"time"
)

// burst counts the Produce requests that arrived together and were completed at once. Their answers share one write, which
// costs about as much as an append.
type burst struct {
	completed int         // requests whose answers the reader has not written yet
	timer     *time.Timer // wakes the writer goroutine, in case the reader has to wait in a later request
	timed     atomic.Bool // the timer is set
}

const (
	maxBurst     = 16                   // answers in one write
	maxBurstWait = 5 * time.Millisecond // longest time for which an answer waits for later ones
)

// answerBurst writes the answers of the burst, unless the reader goes on at once with a Produce request that has arrived already.
func (c *conn) answerBurst(goesOn bool) {
	b := &c.burst
	switch {
	case b.completed == 0:
	case !goesOn || b.completed == maxBurst || !c.in.hasRequest(keyProduce):
		b.completed = 0
		c.queue.flush(c.encode, c.send)
	case b.timed.Swap(true): // the timer of an earlier burst still runs, which is cheaper than setting it for each burst
	case b.timer != nil:
		b.timer.Reset(maxBurstWait)
	default:
		c.writeLater()
		b.timer = time.AfterFunc(maxBurstWait, func() {
			b.timed.Store(false)
			c.queue.wakeWriter()
		})
	}
}
