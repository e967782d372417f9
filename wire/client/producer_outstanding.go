package client

import "sync"

// outstanding counts the accepted records whose callbacks have not returned.
type outstanding struct {
	mu     sync.Mutex
	n      int
	closed bool
	zero   chan struct{} // closed when n becomes 0; nil while no caller waits
}

func (o *outstanding) add() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false
	}
	o.n++
	return true
}

func (o *outstanding) done(n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.n -= n
	if o.n == 0 && o.zero != nil {
		close(o.zero)
		o.zero = nil
	}
}

func (o *outstanding) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}

// none returns a channel that is closed as soon as no record is outstanding.
func (o *outstanding) none() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.n == 0 {
		c := make(chan struct{})
		close(c)
		return c
	}
	if o.zero == nil {
		o.zero = make(chan struct{})
	}
	return o.zero
}
