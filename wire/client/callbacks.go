package client

import (
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// callbacks is a queue of functions. put appends a function to the queue. run calls the functions in order, on a
// goroutine of its own. So the caller of put may hold locks, and a callback may call the client. Client methods that wait for
// callbacks first check inCallback, because a callback must not wait for itself.
type callbacks struct {
	limit int // maximum length of the queue, at which put drops the oldest callback; 0 for no limit

	mu      sync.Mutex
	changed sync.Cond
	queue   []func()
	closed  bool
	calls   callbackCalls
}

func (c *callbacks) init() { c.changed.L = &c.mu }

func (c *callbacks) put(f func()) {
	c.mu.Lock()
	if c.limit > 0 && len(c.queue) == c.limit {
		c.queue = slices.Delete(c.queue, 0, 1)
	}
	c.queue = append(c.queue, f)
	c.mu.Unlock()
	c.changed.Signal()
}

// close makes run return after it has called all functions in the queue.
func (c *callbacks) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.changed.Signal()
}

func (c *callbacks) run() {
	var batch []func()
	for {
		c.mu.Lock()
		for len(c.queue) == 0 && !c.closed {
			c.changed.Wait()
		}
		batch, c.queue = c.queue, batch[:0]
		c.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		c.calls.call(func() {
			for i, f := range batch {
				f()
				batch[i] = nil
			}
		})
	}
}

// inCallback reports whether it was called from inside one of these callbacks, directly or through other functions.
func (c *callbacks) inCallback() bool { return c.calls.areCallers() }

// callbackCalls finds out whether a method was called from inside a callback. Only one callback of each callbackCalls may run at
// a time.
//
// Go does not show which goroutine is running, but runtime.Callers returns the functions on its call stack. So each
// callbackCalls has a number of its own, which can be read from the call stack of its callbacks. The stack has one call of
// digit0 or digit1 for each binary digit of the number: digit1, digit1 and digit0 for the number 6. If a callback starts a
// goroutine, this goroutine has another call stack. So it is not inside the callback, and may wait for the callback.
type callbackCalls struct {
	number  uint32 // 0 before the first callback
	running atomic.Bool
}

var lastCallbackNumber atomic.Uint32

// call runs a callback, with the number in the call stack.
func (c *callbackCalls) call(f func()) {
	if c.number == 0 {
		c.number = lastCallbackNumber.Add(1)
	}
	c.running.Store(true)
	defer c.running.Store(false)
	numbered(c.number, f)
}

// areCallers reports whether it was called from inside the callback, directly or through other functions. While no callback runs,
// it costs only one atomic load.
func (c *callbackCalls) areCallers() bool { return c.running.Load() && c.onStack() }

// onStack reports whether the number is in the call stack.
func (c *callbackCalls) onStack() bool {
	var found uint32 // the number read so far: each call of digit0 or digit1 adds a binary digit
	var callers [64]uintptr
	for skip := 0; ; skip += len(callers) {
		n := runtime.Callers(skip, callers[:])
		for _, pc := range callers[:n] {
			f := runtime.FuncForPC(pc - 1) // pc is where the call returns to
			if f == nil {
				continue // not a Go function
			}
			switch f.Entry() {
			case digit0Entry:
				found <<= 1
			case digit1Entry:
				found = found<<1 | 1
			case numberedEntry:
				if found == c.number {
					return true
				}
				found = 0 // the number of another callback in the same call stack
			}
		}
		if n < len(callers) {
			return false
		}
	}
}

// numbered makes one call of digit0 or digit1 for each binary digit of number, beginning with the last digit. The
// innermost call runs f.
//
//go:noinline
func numbered(number uint32, f func()) { nextDigit(number, f) }

//go:noinline
func digit0(rest uint32, f func()) { nextDigit(rest, f) }

//go:noinline
func digit1(rest uint32, f func()) { nextDigit(rest, f) }

func nextDigit(rest uint32, f func()) {
	switch {
	case rest == 0:
		f()
	case rest&1 == 0:
		digit0(rest>>1, f)
	default:
		digit1(rest>>1, f)
	}
}

var numberedEntry, digit0Entry, digit1Entry = entry(numbered), entry(digit0), entry(digit1)

func entry(f func(uint32, func())) uintptr {
	return runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Entry()
}
