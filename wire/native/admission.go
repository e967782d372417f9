package native

import "sync"

// admission limits the requests of one connection that are in flight: their number and their bytes. Before the reader
// reads the body of a request, it waits in enter until the limits allow the request. The request is then in flight until the
// writer has written its answer and calls leaveAll. A request of more than maxBytes is allowed when no other one is in
// flight.
type admission struct {
	mu       sync.Mutex
	room     sync.Cond
	requests int
	bytes    int
	closed   bool

	maxRequests, maxBytes int
}

func (a *admission) init(maxRequests, maxBytes int) {
	a.room.L = &a.mu
	a.maxRequests, a.maxBytes = maxRequests, maxBytes
}

// enter waits until a request of n bytes may be in flight. It returns false once close has been called.
func (a *admission) enter(n int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for !a.closed && a.requests > 0 && (a.requests >= a.maxRequests || a.bytes+n > a.maxBytes) {
		a.room.Wait()
	}
	if a.closed {
		return false
	}
	a.requests++
	a.bytes += n
	return true
}

// grow adds the n bytes of an answer to the bytes of its request, which is still in flight. It does not wait.
func (a *admission) grow(n int) {
	a.mu.Lock()
	a.bytes += n
	a.mu.Unlock()
}

func (a *admission) leave(n int) { a.leaveAll(1, n) }

func (a *admission) leaveAll(requests, bytes int) {
	a.mu.Lock()
	a.requests -= requests
	a.bytes -= bytes
	a.mu.Unlock()
	a.room.Broadcast()
}

// drained waits until no request is in flight, or until close is called.
func (a *admission) drained() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for !a.closed && a.requests > 0 {
		a.room.Wait()
	}
}

func (a *admission) close() {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.room.Broadcast()
}
