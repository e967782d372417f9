package peer

import (
	"bytes"
	"errors"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// quietQueue is a queue whose socket is in memory. The test has the roles of the senders and of the writer goroutine.
type quietQueue struct {
	*queue
	t         *testing.T
	room      int    // bytes that the socket takes from senders
	got, want []byte // bytes on the socket, and the frames in the order of put
	sent      int    // messages so far
}

// newQuietQueue returns a queue whose writer has found one message.
func newQuietQueue(t *testing.T) *quietQueue {
	q := &quietQueue{queue: newQueue(100_000, 1<<20), t: t, room: 1 << 30}
	q.tryWrite = func(b []byte) int {
		n := min(len(b), q.room)
		q.room -= n
		q.got = append(q.got, b[:n]...)
		return n
	}
	q.send(10)
	q.drain()
	return q
}

// send puts a message, and returns whether the sender has written all of it.
func (q *quietQueue) send(size int) (direct bool) {
	q.t.Helper()
	q.sent++
	m := &wire.Append{PrevOffset: wire.Offset(q.sent), Batches: bytes.Repeat([]byte{byte(q.sent)}, size)}
	q.want = append(wire.AppendPeerFrame(q.want, "replica", "", m, size), m.Batches...)
	if err := q.put(wire.Envelope{To: "replica", Message: m}); err != nil {
		q.t.Fatal(err)
	}
	if q.queued() > 0 && len(q.wake) == 0 {
		q.t.Fatalf("message %d waits, and the writer is not woken", q.sent)
	}
	return q.queued() == 0
}

func (q *quietQueue) write(b *batch) {
	head := 0
	for _, f := range b.frames {
		q.got = append(append(q.got, b.heads[head:f.headEnd]...), f.payload...)
		head = f.headEnd
		q.written(f.size)
	}
	q.recycle(b)
}

// drain does the work of the writer goroutine, and checks the bytes on the socket.
func (q *quietQueue) drain() {
	q.t.Helper()
	select {
	case <-q.wake:
	default:
	}
	for b := q.take(); b != nil; b = q.take() {
		q.write(b)
	}
	if !bytes.Equal(q.got, q.want) || q.queued() != 0 {
		q.t.Fatalf("the socket has %d bytes and the queue %d; want the %d bytes of all frames in order, and 0", len(q.got), q.queued(), len(q.want))
	}
}

// directOf sends bursts of messages, and returns how many messages the senders have written.
func (q *quietQueue) directOf(bursts, messages int) (direct int) {
	for range bursts {
		for range messages {
			if q.send(10) {
				direct++
			}
		}
		q.drain()
	}
	return direct
}

func TestSendersWriteOnlyWhileLinkIsQuiet(t *testing.T) {
	q := newQuietQueue(t)
	if got := q.directOf(32, 1); got != 30 {
		t.Errorf("senders wrote %d of 32 single messages, want 30", got)
	}
	q.directOf(30, 10)
	if got := q.directOf(10, 10); got != 0 {
		t.Errorf("senders wrote %d of 100 messages on a busy link, want 0", got)
	}
	q.directOf(20, 1)
	if got := q.directOf(32, 1); got != 30 {
		t.Errorf("senders wrote %d of 32 single messages after the load, want 30", got)
	}
}

func TestWriterFinishesFrameOfSenderBeforeOtherFramesAndPings(t *testing.T) {
	for room := range 100 {
		q := newQuietQueue(t)
		q.room = room
		q.send(100)
		q.room = 1 << 30
		q.ping()
		q.send(10)
		q.drain()
	}
}

func TestSenderDoesNotOvertakeBatchOfWriter(t *testing.T) {
	q := newQuietQueue(t)
	if q.send(smallWriteBytes) {
		t.Fatal("the sender has written a large message")
	}
	b := q.take()
	q.send(10)
	q.write(b)
	q.drain()
}

func TestSenderGetsErrFullWhenSocketTakesNothing(t *testing.T) {
	q := newQuietQueue(t)
	q.room = 0
	for range 101 {
		e, _ := appendOf(1000)
		if errors.Is(q.put(e), ErrFull) {
			return
		}
	}
	t.Errorf("the queue has %d bytes, want ErrFull at 100,000", q.queued())
}

func TestSenderReleasesBufferThatItHasWritten(t *testing.T) {
	q := newQuietQueue(t)
	q.room = 1500 // all of the first message, and a part of the second
	for range 2 {
		e, b := appendOf(1000)
		if err := q.put(e); err != nil {
			t.Fatal(err)
		}
		expectReleased(t, []*wire.Buffer{b})
	}
}
