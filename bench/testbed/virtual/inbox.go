package virtual

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// inbox is the queue of one socket. It has no limit, and each item arrives after the latency.
type inbox[T any] struct {
	latency time.Duration

	mu       sync.Mutex
	items    []T
	arrivals []time.Time   // for each item
	finished bool          // whether the sender has closed its end
	closed   bool          // whether the receiver has closed its end
	held     bool          // whether the link is cut, so that neither end notices what the other does
	deadline time.Time     // of take
	changed  chan struct{} // closed at the next change; nil unless take waits
}

func (q *inbox[T]) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	if q.changed != nil {
		close(q.changed)
		q.changed = nil
	}
}

// put adds an item. It returns false if the sender can know that the queue is closed.
func (q *inbox[T]) put(item T) (open bool) {
	q.change(func() {
		open = !q.finished && (!q.closed || q.held)
		if open && !q.closed {
			q.items, q.arrivals = append(q.items, item), append(q.arrivals, time.Now().Add(q.latency))
		}
	})
	return open
}

func (q *inbox[T]) hold(held bool) { q.change(func() { q.held = held }) }

// finish is the close by the sender. The receiver still gets the items.
func (q *inbox[T]) finish() { q.change(func() { q.finished = true }) }

// lose is like finish, but the items never arrive.
func (q *inbox[T]) lose() { q.change(func() { q.items, q.arrivals, q.finished = nil, nil, true }) }

// discard is the close by the receiver. It returns the items that were not taken.
func (q *inbox[T]) discard() (left []T) {
	q.change(func() { left, q.items, q.arrivals, q.closed = q.items, nil, nil, true })
	return left
}

// take waits for the next item.
func (q *inbox[T]) take() (item T, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		now, wake := time.Now(), q.deadline
		switch {
		case q.closed:
			return item, net.ErrClosed
		case !wake.IsZero() && !now.Before(wake):
			return item, os.ErrDeadlineExceeded
		case q.held:
		case len(q.items) == 0 && q.finished:
			return item, io.EOF
		case len(q.items) > 0 && !now.Before(q.arrivals[0]):
			item, q.items, q.arrivals = q.items[0], q.items[1:], q.arrivals[1:]
			return item, nil
		case len(q.items) > 0 && (wake.IsZero() || q.arrivals[0].Before(wake)):
			wake = q.arrivals[0]
		}
		q.wait(wake)
	}
}

// wait unlocks the queue until the next change, or until a time that is not zero.
func (q *inbox[T]) wait(until time.Time) {
	var alarm <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		alarm = timer.C
	}
	if q.changed == nil {
		q.changed = make(chan struct{})
	}
	changed := q.changed
	q.mu.Unlock()
	defer q.mu.Lock()
	select {
	case <-changed:
	case <-alarm:
	}
}

func (q *inbox[T]) SetReadDeadline(t time.Time) error {
	q.change(func() { q.deadline = t })
	return nil
}

func (q *inbox[T]) SetDeadline(t time.Time) error { return q.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because an inbox has no limit.
func (*inbox[T]) SetWriteDeadline(time.Time) error { return nil }
