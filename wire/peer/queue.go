package peer

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// ErrTooLarge is the error of Send for a message above the size limit of the link.
var ErrTooLarge = errors.New("the message is too large for the link")

// frameOverhead is added to the size of every queued frame, so that the limit also covers the memory of many small frames.
const frameOverhead = 64

// maxSpareHeads is the maximum memory that a queue reuses for the heads of later frames, in bytes.
const maxSpareHeads = 1 << 20

// queue has the messages that wait to be written to one link. A frame has a head and, for some kinds of messages, a
// payload. The sender encodes the head directly into the batch queue.filling, and does not copy the payload. The writer
// takes that whole batch and leaves an empty one. On a quiet link, the sender writes its frame itself (direct.go).
type queue struct {
	limit    int
	maxFrame int
	wake     chan struct{} // capacity 1; signals messages to write
	// tryWrite writes bytes to the link without waiting, and returns their number. It is nil if only the writer can write, as with TLS.
	tryWrite func(b []byte) int

	mu      sync.Mutex
	filling *batch
	spare   *batch // empty batch that replaces queue.filling; nil while the writer has a batch
	bytes   int    // bytes that are not written yet
	full    bool   // a message was refused; Handler.LinkRoom must be called when there is room
	closed  bool
	taken   int // frames that the writer has taken since it found the queue empty
	traffic traffic
}

// batch has the encoded frames that the writer takes together, in the order of Send. It is not a record batch.
type batch struct {
	heads  []byte // heads of all frames, without gaps
	frames []frame
}

type frame struct {
	headEnd int // end of its head in batch.heads
	size    int // bytes that count against the limit of the queue
	payload []byte
	buffer  *wire.Buffer // buffer of the payload, or nil
}

func newQueue(limit, maxFrame int) *queue {
	return &queue{limit: limit, maxFrame: maxFrame, wake: make(chan struct{}, 1), filling: new(batch), spare: new(batch)}
}

// put queues a message and takes ownership of its buffer, unless it returns an error. An empty queue also accepts a
// message larger than queue.limit. For a message above queue.maxFrame, put returns ErrTooLarge even if the queue is full:
// after ErrFull, the sender would wait for room in vain.
func (q *queue) put(e wire.Envelope) error {
	payload, buffer := wire.PeerPayload(e.Message)
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.filling
	switch {
	case q.closed:
		return ErrDown
	case len(payload) > q.maxFrame: // checked before the length is written as 32 bits
		return fmt.Errorf("%w: the payload has %d bytes, at most %d are allowed", ErrTooLarge, len(payload), q.maxFrame)
	}
	start := len(b.heads)
	b.heads = wire.AppendPeerFrame(b.heads, e.To, e.From, e.Message, len(payload))
	size := len(b.heads) - start + len(payload)
	if size > q.maxFrame {
		b.heads = b.heads[:start]
		return fmt.Errorf("%w: it has %d bytes, at most %d are allowed", ErrTooLarge, size, q.maxFrame)
	}
	if q.bytes > 0 && q.bytes+size+frameOverhead > q.limit {
		b.heads = b.heads[:start]
		q.full = true
		return ErrFull
	}
	idle := q.bytes == 0 // the writer has written all earlier frames, and has no batch in work
	if idle && q.tryWrite != nil && size <= smallWriteBytes && q.traffic.takeDirect() {
		q.writeDirectly(payload)
		buffer.Release()
		return nil
	}
	q.add(frame{size: size, payload: payload, buffer: buffer})
	q.wakeWriter()
	return nil
}

// writeDirectly writes the only head in the queue, and its payload. It leaves the bytes that the socket does not take to the writer.
// The caller holds the mutex, so that no other frame comes between the two parts.
func (q *queue) writeDirectly(payload []byte) {
	b := q.filling
	b.heads = append(b.heads, payload...)
	b.heads = slices.Delete(b.heads, 0, q.tryWrite(b.heads))
	if len(b.heads) > 0 {
		q.add(frame{size: len(b.heads)})
		q.wakeWriter()
	}
}

// add queues a frame. The frame's head is the last one in queue.filling. The caller holds the mutex.
func (q *queue) add(f frame) {
	f.headEnd = len(q.filling.heads)
	f.size += frameOverhead
	q.bytes += f.size
	q.filling.frames = append(q.filling.frames, f)
}

func (q *queue) wakeWriter() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// ping queues an empty frame, unless other frames wait. The writer calls ping, and then empties the queue.
// A ping that bypassed the queue could land inside a frame that a sender has begun.
func (q *queue) ping() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes == 0 && !q.closed {
		q.filling.heads = append(q.filling.heads, make([]byte, lengthBytes)...)
		q.add(frame{size: lengthBytes})
	}
}

// take returns the queued frames, or nil. The caller writes the batch, and then passes it to recycle.
func (q *queue) take() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.filling
	if len(b.frames) == 0 {
		if q.taken > 0 {
			q.traffic.noteWakeUp(q.taken)
			q.taken = 0
		}
		return nil
	}
	q.taken += len(b.frames)
	q.filling, q.spare = q.spare, nil
	return b
}

// recycle reuses a batch whose frames are written.
func (q *queue) recycle(b *batch) {
	clear(b.frames)
	b.frames, b.heads = b.frames[:0], b.heads[:0]
	if cap(b.heads) > maxSpareHeads {
		b = new(batch)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.spare = b
}

// written subtracts written bytes from the queue. It returns true if LinkRoom must be called.
func (q *queue) written(bytes int) (room bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.bytes -= bytes
	if !q.full || q.bytes >= q.limit/2 {
		return false
	}
	q.full = false
	return true
}

// close makes put return ErrDown. The queued messages stay in the queue until drop removes them.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
}

// drop removes all queued messages and releases their buffers.
func (q *queue) drop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	releaseAll(q.filling.frames)
	q.filling, q.spare = new(batch), nil
}

func (q *queue) queued() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}

func releaseAll(frames []frame) {
	for i := range frames {
		frames[i].buffer.Release()
		frames[i] = frame{}
	}
}
