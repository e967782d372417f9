package virtual

import (
	"sync"
	"time"
)

// queue is a disk or a network card that serves one request at a time, in the order of their arrival.
type queue struct {
	mu   sync.Mutex
	free time.Time // end of the last request
}

// shortestWait is the time below which a request does not wait. Later requests make up for that, and the test needs far fewer timers.
const shortestWait = 500 * time.Microsecond

// serve waits for the earlier requests, and then for the duration of this one.
func (q *queue) serve(duration time.Duration) {
	q.mu.Lock()
	wait := max(time.Until(q.free), 0) + duration
	q.free = time.Now().Add(wait)
	q.mu.Unlock()
	if wait >= shortestWait {
		time.Sleep(wait)
	}
}

// timeFor returns the time that an amount takes at a rate. The rate 0 stands for no limit.
func timeFor(amount, perSecond int64) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return time.Duration(amount) * time.Second / time.Duration(perSecond)
}
