package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// errConnection is exported as ErrConnection.
var errConnection = errors.New("connection lost")

// unreachableError is returned if the client cannot connect to any of the brokers that it has tried.
type unreachableError struct {
	addrs []string
	err   error // why the last attempt failed
}

// maxNamedAddrs is the maximum number of addresses in the text of an error.
const maxNamedAddrs = 5

func listAddrs(addrs []string) string {
	named := strings.Join(addrs[:min(len(addrs), maxNamedAddrs)], ", ")
	if more := len(addrs) - maxNamedAddrs; more > 0 {
		named += fmt.Sprintf(" and %d more", more)
	}
	return named
}

func (e *unreachableError) Error() string {
	return fmt.Sprintf("no broker answers at %s: %v", listAddrs(e.addrs), e.err)
}

func (e *unreachableError) Unwrap() []error { return []error{errConnection, e.err} }

// unreachable returns the error after an attempt to connect to each of addrs. lastErr is the error of the last attempt.
func unreachable(addrs []string, lastErr error) error {
	if one := (*unreachableError)(nil); errors.As(lastErr, &one) {
		return &unreachableError{addrs, one.err}
	}
	return lastErr
}

// withoutAddress returns the cause of a network error, without the address of the server.
func withoutAddress(err error, addr string) error {
	var op *net.OpError
	if !errors.As(err, &op) || op.Addr == nil || op.Addr.String() != addr {
		return err
	}
	if call := (*os.SyscallError)(nil); errors.As(op.Err, &call) {
		return call.Err
	}
	return op.Err
}

// errHTTP is the error of connecting to a web server, such as the admin port of a broker.
var errHTTP = fmt.Errorf("speaks HTTP: %w", ErrNotTroupe)

// wrongPortError is the answer of a broker's port that does not serve clients. Its text names the right port.
type wrongPortError struct{ err error }

func (e *wrongPortError) Error() string   { return "answers: " + wire.Sentence(e.err) }
func (e *wrongPortError) Unwrap() []error { return []error{ErrNotTroupe, e.err} }

// greetingCorrelation is the correlation id of the greeting. Its bytes are "\r\n\r\n", which a web server reads as the end of a malformed
// request. So a web server answers with an error at once, and does not wait for more.
const greetingCorrelation = 0x0d0a0d0a

// conn is a connection to one broker. Any goroutine may send. A writer goroutine combines queued requests into few writes,
// a reader goroutine passes each answer to the sender of its request, and a third goroutine (conn_watch.go) detects a dead broker.
type conn struct {
	cfg     *Config
	addr    string
	owner   connOwner
	net     net.Conn
	welcome wire.Welcome

	mu      sync.Mutex
	queue   []outgoing
	pending map[uint32]request // unanswered requests by correlation id, including the queued ones
	sent    int                // number of unanswered requests that the writer has taken from the queue
	next    uint32
	err     error // why the connection ended; nil while it is open

	wake     chan struct{}   // wakes the writer; capacity 1
	life     context.Context // ends with the connection
	end      context.CancelFunc
	began    time.Time
	received atomic.Int64 // time of the last received frame, in nanoseconds since conn.began
}

// connOwner is notified of the end of a connection and of late answers. Its methods must not block.
type connOwner interface {
	connEnded() // called once, after every request has got an answer or an error
	connSlow()  // called repeatedly while an answer is overdue
}

// request is a request that has no answer yet.
type request struct {
	kind wire.Kind
	at   time.Time // when it was queued
	done func(wire.Frame, error)
}

// outgoing is a frame to write. The payload is not copied.
type outgoing struct {
	head    []byte
	payload []byte
	written func(wire.Frame, error) // called after the write; only for requests that get no answer
	urgent  bool                    // a ping, which may use roomForPings
}

// dial connects to a broker and exchanges greetings. It adds the connection's goroutines to tasks.
func dial(ctx context.Context, cfg *Config, addr string, tasks *sync.WaitGroup, owner connOwner) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.DialTimeout)
	defer cancel()
	nc, err := cfg.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, &unreachableError{[]string{addr}, withoutAddress(err, addr)}
	}
	if nc, err = encrypt(ctx, cfg.TLS, nc, addr); err != nil {
		return nil, err
	}
	c := &conn{
		cfg: cfg, addr: addr, owner: owner, net: nc, pending: make(map[uint32]request),
		wake: make(chan struct{}, 1),
	}
	c.life, c.end = context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	frames, err := c.greet()
	var lifetime time.Duration
	if err == nil {
		lifetime, err = c.logIn(ctx, frames)
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = nc.Close()
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		if errors.Is(err, ErrNotTroupe) {
			return nil, fmt.Errorf("%s %w", addr, err)
		}
		if isLoginError(err) {
			return nil, fmt.Errorf("%s: %w", addr, err)
		}
		return nil, &unreachableError{[]string{addr}, err}
	}
	c.began = now()
	written := make(chan struct{})
	tasks.Go(func() {
		defer close(written)
		c.write()
	})
	tasks.Go(c.watch)
	if lifetime > 0 {
		tasks.Go(func() { c.renewLogin(lifetime) })
	}
	tasks.Go(func() {
		err := c.read(frames)
		c.fail(err)
		<-written // the writer no longer needs the payloads, so failPending can return them to their senders
		c.failPending()
		owner.connEnded()
	})
	return c, nil
}

func (c *conn) greet() (*wire.FrameReader, error) {
	greeting := wire.Greeting{
		MinProtocol: wire.MinProtocol, MaxProtocol: wire.MaxProtocol,
		Software: c.cfg.Software, Version: c.cfg.SoftwareVersion,
	}
	if _, err := c.net.Write(wire.AppendFrame(wire.Magic[:], greetingCorrelation, wire.KindGreeting, &greeting, 0)); err != nil {
		return nil, err
	}
	in := bufio.NewReaderSize(c.net, readBufferBytes)
	var magic [len(wire.Magic)]byte
	if _, err := io.ReadFull(in, magic[:]); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, ErrNotTroupe // a Kafka broker closes the connection when it reads wire.Magic
		}
		return nil, err
	}
	switch {
	case string(magic[:]) == "HTTP":
		return nil, errHTTP
	case magic != wire.Magic:
		return nil, ErrNotTroupe
	}
	frames := wire.NewFrameReader(in, maxAnswerBytes)
	buf, err := frames.Next()
	if err != nil {
		return nil, err
	}
	defer buf.Release()
	frame, err := wire.ParseFrame(buf.Bytes)
	if err != nil {
		return nil, err
	}
	if err := parseAnswer(frame, wire.KindGreeting, &c.welcome); err != nil {
		if errors.Is(err, wire.MismatchedEndpointType) {
			return nil, &wrongPortError{err}
		}
		return nil, err
	}
	return frames, nil
}

const (
	readBufferBytes = 64 << 10
	maxAnswerBytes  = 256 << 20 // far above any real answer; the buffer grows with the data that arrives
)

// parseAnswer parses the answer to a request of the kind want into m. If the request has failed, parseAnswer
// returns the error in the answer.
func parseAnswer(f wire.Frame, want wire.Kind, m wire.Message) error {
	switch f.Kind {
	case want:
		return wire.Parse(f.Body, m)
	case wire.KindFailed:
		var failure wire.Failure
		if err := wire.Parse(f.Body, &failure); err != nil {
			return err
		}
		if failure.Err == nil {
			return fmt.Errorf("%w: the answer says that the request failed, but contains no error", wire.ErrMalformed)
		}
		return failure.Err
	default:
		return fmt.Errorf("%w: the answer to a %s is a %s", wire.ErrMalformed, want, f.Kind)
	}
}

// send queues a request and never blocks. Unless send returns an error, the reader goroutine calls done exactly once:
// with the answer, or with an error that wraps errConnection. The callback must not block. The frame is only valid until
// done returns, unless it has at least ownFrameBytes.
func (c *conn) send(kind wire.Kind, m wire.Message, payload []byte, done func(wire.Frame, error)) error {
	return c.enqueue(kind, m, payload, done, withAnswer)
}

// sendOnly queues a request to which the broker sends no answer. done is called once the request is written, or with
// an error if the connection ends first.
func (c *conn) sendOnly(kind wire.Kind, m wire.Message, payload []byte, done func(wire.Frame, error)) error {
	return c.enqueue(kind, m, payload, done, withoutAnswer)
}

// queueMode is the way in which a request is queued.
type queueMode int8

const (
	withAnswer queueMode = iota
	withoutAnswer
	beforeOthers // at the front of the queue; only for pings, since all other requests must stay in order
)

func (c *conn) enqueue(kind wire.Kind, m wire.Message, payload []byte, done func(wire.Frame, error), how queueMode) error {
	c.mu.Lock()
	if c.err != nil {
		defer c.mu.Unlock()
		return c.err
	}
	c.next++
	out := outgoing{head: wire.AppendFrame(nil, c.next, kind, m, len(payload)), payload: payload, urgent: how == beforeOthers}
	if how == withoutAnswer {
		out.written = done
	} else {
		c.pending[c.next] = request{kind: kind, at: now(), done: done}
	}
	if how == beforeOthers {
		c.queue = slices.Insert(c.queue, 0, out)
	} else {
		c.queue = append(c.queue, out)
	}
	c.mu.Unlock()
	signal(c.wake)
	return nil
}

// ask sends a request and waits for its answer or for the end of ctx. After an error the content of reply is undefined.
func (c *conn) ask(ctx context.Context, kind wire.Kind, req, reply wire.Message) error {
	f, err := c.exchange(ctx, kind, req)
	if err != nil {
		return err
	}
	return parseAnswer(f, kind, reply)
}

// exchange sends a request and waits for its answer or for the end of ctx. It returns a copy of the answer's frame.
func (c *conn) exchange(ctx context.Context, kind wire.Kind, req wire.Message) (wire.Frame, error) {
	type answer struct {
		frame wire.Frame
		err   error
	}
	answered := make(chan answer, 1)
	err := c.send(kind, req, nil, func(f wire.Frame, err error) {
		f.Body, f.Payload = bytes.Clone(f.Body), bytes.Clone(f.Payload)
		answered <- answer{f, err}
	})
	if err != nil {
		return wire.Frame{}, err
	}
	select {
	case a := <-answered:
		return a.frame, a.err
	case <-ctx.Done():
		return wire.Frame{}, ctx.Err()
	}
}

// write writes queued requests until the connection ends.
func (c *conn) write() {
	var taken []outgoing
	var buffers net.Buffers
	for {
		select {
		case <-c.life.Done():
			return
		case <-c.wake:
		}
		if taken = c.take(taken[:0]); len(taken) == 0 {
			continue
		}
		buffers = buffers[:0]
		for i := range taken {
			buffers = append(buffers, taken[i].head)
			if len(taken[i].payload) > 0 {
				buffers = append(buffers, taken[i].payload)
			}
		}
		_ = c.net.SetWriteDeadline(now().Add(c.cfg.RequestTimeout))
		whole := buffers
		if _, err := whole.WriteTo(c.net); err != nil {
			c.fail(err)
			c.requeue(taken)
			return
		}
		for i := range taken {
			if taken[i].written != nil {
				taken[i].written(wire.Frame{}, nil)
			}
			taken[i] = outgoing{}
		}
	}
}

// take removes requests from the queue and returns them. The caller passes an empty list, so that its memory can be
// reused. Requests that would exceed the broker's limit of unanswered requests stay in the queue. At this limit the
// broker stops reading, so it would not answer pings either.
func (c *conn) take(list []outgoing) []outgoing {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for ; n < len(c.queue); n++ {
		if c.queue[n].written != nil {
			continue
		}
		if !c.queue[n].urgent && c.sent >= max(c.welcome.MaxInFlight-roomForPings, 1) {
			break
		}
		c.sent++
	}
	if n == len(c.queue) {
		list, c.queue = c.queue, list
		return list
	}
	list = append(list, c.queue[:n]...)
	c.queue = c.queue[n:]
	return list
}

// roomForPings is the part of the broker's limit of unanswered requests that only pings may use.
const roomForPings = 8

// requeue returns unwritten requests to the queue, where failPending fails them.
func (c *conn) requeue(taken []outgoing) {
	c.mu.Lock()
	c.queue = append(c.queue, taken...)
	c.mu.Unlock()
}

func (c *conn) read(frames *wire.FrameReader) error {
	for {
		raw, buf, err := nextFrame(frames)
		if err != nil {
			return err
		}
		c.markReceived(now())
		frame, err := wire.ParseFrame(raw)
		if err != nil {
			return err
		}
		c.mu.Lock()
		asked, ok := c.pending[frame.Correlation]
		delete(c.pending, frame.Correlation)
		if ok {
			c.sent--
		}
		waiting := len(c.queue) > 0
		c.mu.Unlock()
		if waiting {
			signal(c.wake)
		}
		switch {
		case ok:
			asked.done(frame, nil)
		case frame.Correlation == 0 && frame.Kind == wire.KindPing: // a ping from the broker: it is alive, but reads no requests at present
		case frame.Kind == wire.KindFailed:
			return parseAnswer(frame, wire.KindPing, &wire.Empty{}) // the reason why the broker is closing the connection
		default:
			return fmt.Errorf("%w: an answer to request %d, which is not open", wire.ErrMalformed, frame.Correlation)
		}
		buf.Release()
	}
}

// fail closes the connection. The reader then fails the pending requests.
func (c *conn) fail(err error) {
	c.mu.Lock()
	if c.err == nil {
		// The cause is not wrapped. Otherwise callers would take its error code for the answer to their own request.
		c.err = fmt.Errorf("%w: %s: %s", errConnection, c.addr, err.Error())
		c.end()
	}
	c.mu.Unlock()
	_ = c.net.Close()
}

// failPending fails every request that waits for an answer, oldest first. Then it fails the queued requests of
// sendOnly.
func (c *conn) failPending() {
	c.mu.Lock()
	pending, queue, err := c.pending, c.queue, c.err
	c.pending, c.queue = nil, nil
	c.mu.Unlock()
	for _, correlation := range slices.Sorted(maps.Keys(pending)) {
		pending[correlation].done(wire.Frame{}, err)
	}
	for i := range queue {
		if queue[i].written != nil {
			queue[i].written(wire.Frame{}, err)
		}
	}
}

// live reports whether the connection is open.
func (c *conn) live() bool {
	select {
	case <-c.life.Done():
		return false
	default:
		return true
	}
}
