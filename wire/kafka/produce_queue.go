package kafka

import (
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// maxPipelined limits the number of Produce requests in flight on one connection. An idempotent producer sends at most five.
const maxPipelined = 256

// produceQueue holds the Produce requests of a connection in the order of their arrival. It also decides which goroutine writes
// the answers:
//
//	request completed before conn.submit returns    the reader (the goroutine that reads requests); see produce_burst.go
//	request completed later, by an actor            the writer goroutine, which the actor wakes
//
// The answer to a completed request waits as long as an earlier request is incomplete. The goroutine that writes the answer to
// the earlier request then also writes the later one.
//
// Only one goroutine writes answers at a time. Before it stops, it also writes the answers to requests that were completed in the
// meantime.
type produceQueue struct {
	mu       sync.Mutex
	changed  sync.Cond         // the queue got shorter or was closed, or a goroutine has finished writing answers; only the reader waits for it
	requests []*produceRequest // in flight, oldest first
	spare    []*produceRequest // for later requests
	held     int64             // size of all requests in the queue, in bytes
	writing  bool              // a goroutine writes answers
	waiting  bool              // the reader waits in changed.Wait
	closed   bool              // no further answer is written

	wake chan struct{} // wakes the writer goroutine
}

// next returns an unused request.
func (q *produceQueue) next(c *conn) *produceRequest {
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.spare); n > 0 {
		p := q.spare[n-1]
		q.spare = q.spare[:n-1]
		return p
	}
	return &produceRequest{conn: c}
}

// add appends p to the queue.
func (q *produceQueue) add(p *produceRequest) {
	q.mu.Lock()
	q.requests = append(q.requests, p)
	q.held += p.bytes
	q.mu.Unlock()
}

// awaitRoom waits until the queue holds less than limit bytes, and fewer than maxPipelined requests. It returns false if the
// connection ends first.
func (q *produceQueue) awaitRoom(limit int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed && (q.held >= limit || len(q.requests) >= maxPipelined) {
		q.wait()
	}
	return !q.closed
}

// awaitEmpty waits until all earlier requests are answered. Then the reader may write an answer itself.
// awaitEmpty returns false if the connection ends first.
func (q *produceQueue) awaitEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed && (len(q.requests) > 0 || q.writing) {
		q.wait()
	}
	return !q.closed
}

func (q *produceQueue) wait() {
	q.waiting = true
	q.changed.Wait()
	q.waiting = false
}

// beingWritten reports whether a goroutine writes answers now. A write that lasts long means that the client does not read the answers.
func (q *produceQueue) beingWritten() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.writing
}

// close wakes the reader and drops the answers that are not written yet.
func (q *produceQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.changed.Broadcast()
	q.mu.Unlock()
}

// finished marks a request as completed. If it returns true, the caller must call flush, or wake the writer
// goroutine, which calls flush.
func (q *produceQueue) finished(p *produceRequest) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p.ready = true
	return q.requests[0] == p && !q.writing
}

// wakeWriter makes the writer goroutine call flush.
func (q *produceQueue) wakeWriter() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// flush sends the answers to all completed requests at the head of the queue. encode appends an answer to b, and write
// sends b, which can have several answers.
func (q *produceQueue) flush(encode func(b []byte, p *produceRequest) []byte, write func(b []byte) error) {
	var done [maxBurst]*produceRequest
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.writing {
		return
	}
	q.writing = true
	for {
		n := 0
		for n < len(q.requests) && n < len(done) && q.requests[n].ready {
			done[n] = q.requests[n]
			n++
		}
		if n == 0 {
			break
		}
		if !q.closed {
			q.mu.Unlock()
			failed := q.write(done[:n], encode, write)
			q.mu.Lock()
			q.closed = q.closed || failed
		}
		q.retire(n)
	}
	q.writing = false
	if q.waiting {
		q.changed.Signal()
	}
}

func (q *produceQueue) write(done []*produceRequest, encode func([]byte, *produceRequest) []byte, write func([]byte) error) (failed bool) {
	out := wire.NewBuffer(1) // the smallest size class: an answer has some tens of bytes
	defer out.Release()
	b := out.Bytes[:0]
	for _, p := range done {
		b = encode(b, p)
	}
	return len(b) > 0 && write(b) != nil
}

// retire removes the first n requests from the queue.
func (q *produceQueue) retire(n int) {
	for _, p := range q.requests[:n] {
		q.held -= p.bytes
		p.reset()
		q.spare = append(q.spare, p)
	}
	rest := copy(q.requests, q.requests[n:])
	clear(q.requests[rest:])
	q.requests = q.requests[:rest]
	if q.waiting {
		q.changed.Signal()
	}
}
