package native

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// answer is the answer to one request. At most one of answer.frame, answer.produce and answer.fetch is set. For a
// Produce with acks=0, none is set: the writer sends nothing, and only counts the request as no longer in flight.
type answer struct {
	admitted int // bytes of the request and its answer that count as in flight (see the type admission); "unasked" if there was no request
	frame    []byte
	produce  *produceCall
	fetch    *fetchCall

	bytes int        // memory of the frame or the answer to a fetch, without the records
	claim wire.Claim // memory that put has claimed for this answer, and for short answers before it: see outbox
}

// unasked is the value of answer.admitted for frames that answer no request.
const unasked = -1

// outbox has the answers that the writer has not taken yet. The admission limits the requests in flight, and a request is in
// flight until its answer is written. So the number of answers is limited, too. put never blocks, since its callers include
// replicas, which must not wait for a client.
//
// The outbox claims memory for the answers until they are written. Short answers have no claim until their total size
// exceeds wire.UnclaimedBytes. Then they share one claim.
type outbox struct {
	memory *wire.Budget
	unread atomic.Int64 // bytes of all claims: answers that the client has yet to read

	mu      sync.Mutex
	changed sync.Cond
	ready   []answer // queued answers, oldest first
	spare   []answer // memory for the next list of answers
	short   int      // bytes of the newest queued answers, for which there is no claim yet
	writing bool     // the writer has taken answers, and has not yet written all of them
	closed  bool
}

func (o *outbox) init(memory *wire.Budget) { o.memory, o.changed.L = memory, &o.mu }

// put queues an answer, or drops it if the outbox is closed.
func (o *outbox) put(a answer) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		o.release(&a)
		return
	}
	if o.short += a.bytes; o.short > wire.UnclaimedBytes {
		a.claim = o.memory.Hold(int64(o.short))
		o.unread.Add(a.claim.Bytes())
		o.short = 0
	}
	o.ready = append(o.ready, a)
	first := len(o.ready) == 1
	o.mu.Unlock()
	if first {
		o.changed.Broadcast()
	}
}

// take waits for answers and returns all that are ready, or nil if the outbox is closed. The result is valid until the next
// call.
func (o *outbox) take() []answer {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.writing {
		o.writing = false
		o.changed.Broadcast()
	}
	for len(o.ready) == 0 && !o.closed {
		o.changed.Wait()
	}
	if o.closed {
		return nil
	}
	taken := o.ready
	o.ready, o.spare, o.short = o.spare[:0], taken, 0
	o.writing = true
	return taken
}

// finish waits until all queued answers are written, or the outbox is closed.
func (o *outbox) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for !o.closed && (o.writing || len(o.ready) > 0) {
		o.changed.Wait()
	}
}

func (o *outbox) close() {
	o.mu.Lock()
	left := o.ready
	o.ready, o.closed = nil, true
	o.mu.Unlock()
	o.changed.Broadcast()
	for i := range left {
		o.release(&left[i])
	}
}

// release releases the files and the memory of an answer.
func (o *outbox) release(a *answer) {
	if a.fetch != nil {
		a.fetch.release()
	}
	o.unread.Add(-a.claim.Bytes())
	a.claim.Give()
}

// maxScratchBytes is the maximum memory that the writer keeps between writes. The writer also sends long answers in pieces of this size. Each
// piece has its own time limit, Config.WriteTimeout.
const maxScratchBytes = 256 << 10

// write runs on the writer goroutine. It encodes all answers that are ready, and sends short ones together with one write. A failed
// write closes the connection, which also ends the reader.
func (c *conn) write() {
	w := newAnswerWriter(c)
	for {
		answers := c.out.take()
		if answers == nil {
			return
		}
		requests, admitted, failed := 0, 0, error(nil)
		for i := range answers {
			a := &answers[i]
			if failed == nil {
				failed = w.append(a)
			}
			if failed == nil && (a.claim.Bytes() > 0 || len(w.scratch) >= maxGatherBytes) {
				failed = w.flush() // c.out.release gives back the claim, so the answer must be written before that
			}
			c.out.release(a)
			if a.admitted != unasked {
				requests++
				admitted += a.admitted
			}
			*a = answer{}
		}
		if failed == nil {
			failed = w.flush()
		}
		c.admission.leaveAll(requests, admitted)
		if failed != nil {
			c.log.Debug("write to native connection failed", "err", failed)
			c.abort()
			return
		}
	}
}

// answerWriter collects answers in its field "scratch", and writes them to the socket.
type answerWriter struct {
	c       *conn
	socket  syscall.RawConn // for wire.SendFile; nil if the connection cannot use it
	sent    func(n int)     // answerWriter.wrote, stored so that sendFile does not allocate a method value for each piece
	scratch []byte
}

func newAnswerWriter(c *conn) *answerWriter {
	w := &answerWriter{c: c, socket: wire.SendfileSocket(c.net)}
	w.sent = w.wrote
	return w
}

func (w *answerWriter) append(a *answer) error {
	switch {
	case len(a.frame) >= maxGatherBytes:
		if err := w.flush(); err != nil {
			return err
		}
		return w.send(a.frame)
	case a.frame != nil:
		w.scratch = append(w.scratch, a.frame...)
	case a.produce != nil:
		a.produce.reply.Err = w.c.clientError(wire.KindProduce, a.produce.reply.Err)
		w.scratch = wire.AppendFrame(w.scratch, a.produce.correlation, wire.KindProduce, &a.produce.reply, 0)
	case a.fetch != nil:
		return w.appendFetch(a.fetch)
	}
	return nil
}

func (w *answerWriter) flush() error {
	err := w.send(w.scratch)
	if cap(w.scratch) > maxScratchBytes {
		w.scratch = nil
	}
	w.scratch = w.scratch[:0]
	return err
}

// send writes b in pieces, and counts each of them as progress. Otherwise conn.pulse would see no progress during a long answer, and
// could close the connection although the client still reads.
func (w *answerWriter) send(b []byte) error {
	for len(b) > 0 {
		w.deadline()
		n, err := w.c.net.Write(b[:min(len(b), maxScratchBytes)])
		w.wrote(n)
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// wrote counts n bytes that the writer has written.
func (w *answerWriter) wrote(n int) {
	w.c.s.metrics.SentBytes.Add(float64(n))
	w.c.moved.Add(int64(n))
}

func (w *answerWriter) deadline() {
	_ = w.c.net.SetWriteDeadline(time.Now().Add(w.c.s.cfg.WriteTimeout)) //nolint:forbidigo // a socket deadline needs the real time
}

// The writer collects short encoded answers in answerWriter.scratch, until they have maxGatherBytes or no further
// answer is ready. It sends each answer of at least maxGatherBytes alone, without a copy. If sendfile is not used, the
// writer copies records in pieces of at most this size.
const maxGatherBytes = 128 << 10

// appendFetch appends the answer to a fetch. It copies short records, and lets the kernel send long ones from their file.
func (w *answerWriter) appendFetch(f *fetchCall) error {
	total := 0
	for i := range f.reply.Partitions {
		total += f.reply.Partitions[i].Records.Length
		f.reply.Partitions[i].Err = w.c.clientError(wire.KindFetch, f.reply.Partitions[i].Err)
	}
	w.scratch = wire.AppendFrame(w.scratch, f.correlation, wire.KindFetch, &f.reply, total)
	for i := range f.reply.Partitions {
		r := &f.reply.Partitions[i].Records
		if r.Length == 0 {
			continue
		}
		if err := w.appendRecords(r); err != nil {
			return err
		}
	}
	return nil
}

// sendFile writes the answers in answerWriter.scratch, and lets the kernel send the records r from their file. Like
// send, it writes pieces, each with a new deadline, so that a slow client has enough time for long records. After an
// error, r is the part of the records that was not sent. If wire.NoSendfile reports true for the error, the caller can
// send r in another way. After any other error, the caller must close the connection.
func (w *answerWriter) sendFile(fd uintptr, r *wire.Records) error {
	head := w.scratch
	w.scratch = w.scratch[:0]
	for rest := r.Length; rest > 0; {
		r.Length = min(rest, maxScratchBytes) // one piece
		rest -= r.Length
		w.deadline()
		err := wire.SendFile(w.socket, head, fd, r, w.sent)
		r.Length += rest
		if err != nil {
			return fmt.Errorf("sendfile: %w", err)
		}
		head = nil
	}
	return nil
}

func (w *answerWriter) appendRecords(r *wire.Records) error {
	if w.socket != nil && r.Length >= wire.MinSendfileBytes {
		if fd, ok := r.File.Descriptor(); ok {
			if err := w.sendFile(fd, r); !wire.NoSendfile(err) {
				return err
			}
		}
	}
	// Without sendfile, the records are copied in pieces, which needs little memory.
	for rest := *r; rest.Length > 0; {
		piece := rest
		piece.Length = min(rest.Length, maxGatherBytes)
		at := len(w.scratch)
		w.scratch = append(w.scratch, make([]byte, piece.Length)...)
		if err := piece.ReadInto(w.scratch[at:]); err != nil {
			if skipped, ok := w.c.s.logged.Allow("unreadable", w.c.s.now()); ok {
				w.c.log.Error("records cannot be read for a fetch", "err", err, "not_logged", skipped)
			}
			return err
		}
		rest.Position += int64(piece.Length)
		rest.Length -= piece.Length
		if len(w.scratch) >= maxGatherBytes {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}
