package native

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// conn is the connection of one client. The reader goroutine runs serve, and the writer goroutine runs write.
// A request that waits for the controller, a replica or a coordinator is named a call. Each call has its own goroutine, and so has each
// fetch that waits for records. The number of these goroutines is limited.
type conn struct {
	s      *Server
	net    net.Conn
	caller wire.Caller
	login  *sasl.Session     // nil if the listener has no SASL
	used   rights.Used       // topics that the client has used in the present minute, for the audit log
	about  rights.Connection // who the client is, and which resources it has used; for operators
	log    *slog.Logger

	out       outbox
	admission admission
	slots     struct{ fetches, calls chan struct{} }
	tasks     sync.WaitGroup // goroutines of the calls and of the waiting fetches

	ctx      context.Context // ends with the connection
	cancel   context.CancelFunc
	stopping atomic.Bool
	reading  atomic.Bool   // the reader waits for bytes from the client, and not for admission, memory or the Backend
	frames   atomic.Uint64 // number of frames that the reader has begun to read
	drain    chan struct{} // closed by stop; waiting fetches are then answered at once

	moved atomic.Int64 // bytes read and written
	// arriving is true while a frame of more than wire.UnclaimedBytes arrives. Smaller frames do not count towards the limit
	// of memory. If a large frame stops arriving while other clients wait for memory, pulse closes the connection.
	arriving atomic.Bool

	// Only the reader uses the following fields.
	buffer   *wire.Buffer        // bytes of the present frame
	claim    wire.Claim          // memory of the present frame
	work     wire.Claim          // memory for the answer to the present request
	listing  wire.Claim          // held while the reader builds an answer that lists every partition
	request  wire.ProduceRequest // the present produce request; reused for the next one
	schemas  record.SchemaCheck
	quota    throttle.Client
	shares   map[shareHold]struct{}
	clientID []byte // name of the client's software, which quotas use as the client id
}

func newConn(s *Server, nc net.Conn, caller wire.Caller, logins *sasl.Server) *conn {
	c := &conn{
		s: s, net: nc, caller: caller, log: s.log.With("client", nc.RemoteAddr().String()),
		drain: make(chan struct{}), quota: s.cfg.Usage.NewClient(), schemas: record.SchemaCheck{Registry: s.cfg.Validation},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if logins != nil {
		c.login = logins.NewSession(caller.Host, s.now)
	}
	c.out.init(s.cfg.Memory.Work)
	c.admission.init(s.cfg.MaxInFlight, s.cfg.MaxInFlightBytes)
	c.slots.fetches = make(chan struct{}, s.cfg.MaxFetches)
	c.slots.calls = make(chan struct{}, s.cfg.MaxCalls)
	return c
}

// serve serves the connection until it ends, and returns the cause. It returns nil if stop has ended the connection.
func (c *conn) serve() error {
	frames, err := c.greet()
	if err != nil {
		_ = c.net.Close()
		c.cancel()
		return err
	}
	var writer sync.WaitGroup
	writer.Go(c.write)
	writer.Go(c.pulse)
	err = c.read(frames)
	if c.stopping.Load() {
		err = nil
		c.admission.drained() // returns early if the connection breaks
	}
	c.abort()
	c.tasks.Wait()
	c.releaseShares()
	writer.Wait()
	return err
}

// stop makes the reader accept no further requests. Requests in flight are still answered.
func (c *conn) stop() {
	if c.stopping.CompareAndSwap(false, true) {
		close(c.drain)
		_ = c.net.SetReadDeadline(time.Unix(1, 0))
	}
}

// abort closes the connection at once. Any goroutine may call it, also repeatedly.
func (c *conn) abort() {
	c.cancel()
	c.admission.close()
	c.out.close()
	_ = c.net.Close()
}

// greet reads the client's greeting and answers it. It runs before the writer starts.
func (c *conn) greet() (*wire.FrameReader, error) {
	_ = c.net.SetDeadline(time.Now().Add(c.s.cfg.GreetingTimeout)) //nolint:forbidigo // a socket deadline needs the real time
	in := buffered(counted{c.net, &c.moved})
	var magic [len(wire.Magic)]byte
	if _, err := io.ReadFull(in, magic[:]); err != nil {
		return nil, err
	}
	if magic != wire.Magic {
		return nil, fmt.Errorf("greeting: %w: the connection opens with % x", wire.ErrMalformed, magic)
	}
	frames := wire.NewFrameReader(in, c.s.cfg.MaxFrameBytes)
	buf, err := frames.Next()
	if err != nil {
		return nil, fmt.Errorf("greeting: %w", err)
	}
	defer buf.Release()
	frame, err := wire.ParseFrame(buf.Bytes)
	var greeting wire.Greeting
	if err == nil {
		err = wire.Parse(frame.Body, &greeting)
	}
	if err == nil && frame.Kind != wire.KindGreeting {
		err = fmt.Errorf("%w: the first frame is a %s", wire.ErrMalformed, frame.Kind)
	}
	if err != nil {
		return nil, fmt.Errorf("greeting: %w", err)
	}
	welcome, err := c.s.welcome(&greeting)
	if err == nil && c.login != nil {
		welcome.Mechanisms = c.login.Mechanisms()
	}
	var answer []byte
	if err != nil {
		answer = wire.AppendFrame(wire.Magic[:], frame.Correlation, wire.KindFailed, &wire.Failure{Err: err}, 0)
	} else {
		answer = wire.AppendFrame(wire.Magic[:], frame.Correlation, wire.KindGreeting, welcome, 0)
	}
	if _, writeErr := c.net.Write(answer); err == nil {
		err = writeErr
	}
	if err != nil {
		return nil, fmt.Errorf("greeting of %q %q: %w", greeting.Software, greeting.Version, err)
	}
	if c.login != nil {
		if err := c.logIn(frames); err != nil {
			return nil, err
		}
	}
	c.clientID = []byte(greeting.Software)
	c.about.Identify(&c.caller, c.clientID)
	c.about.SetSoftware(greeting.Software, greeting.Version)
	_ = c.net.SetDeadline(time.Time{})
	frames.Limit(c.s.cfg.MaxFrameBytes)
	return frames, nil
}

// read reads and handles requests until the connection ends, or until the client sends a malformed frame.
func (c *conn) read(frames *wire.FrameReader) error {
	for !c.stopping.Load() {
		_ = c.net.SetReadDeadline(time.Now().Add(c.s.cfg.IdleTimeout)) //nolint:forbidigo // a socket deadline needs the real time
		if c.stopping.Load() {                                         // the line above may have overwritten the deadline that stop has set
			return nil
		}
		c.reading.Store(true)
		n, err := frames.Length()
		c.reading.Store(false)
		c.frames.Add(1)
		if err != nil {
			return c.refuseFrame(err)
		}
		if !c.admission.enter(n) {
			return net.ErrClosed
		}
		if c.buffer, err = c.readFrame(frames, n); err != nil {
			c.admission.leave(n)
			return err
		}
		c.s.metrics.ReceivedBytes.Add(float64(n))
		frame, err := wire.ParseFrame(c.buffer.Bytes)
		if err != nil {
			c.done()
			c.admission.leave(n)
			return err
		}
		if !c.claimWork(&frame, n) {
			c.done()
			return net.ErrClosed
		}
		c.quota.Identify(c.s.backend.View().Quotas(), c.caller.Principal, c.clientID)
		c.quota.Work()
		c.handle(frame, n)
		c.quota.Wait()
		c.quota.CountWork()
		c.done()
		c.quota.Rest(c.drain, c.ctx.Done()) // meanwhile, the other goroutines of the connection continue
	}
	return nil
}

// done releases the memory of the present request, except the part that another goroutine has taken over.
func (c *conn) done() {
	c.buffer.Release()
	c.buffer = nil
	c.claim.Give()
	c.work.Give()
	c.listing.Give()
}

// readFrame waits until there is memory for a frame of n bytes, and reads it.
func (c *conn) readFrame(frames *wire.FrameReader, n int) (*wire.Buffer, error) {
	var ok bool
	if c.claim, ok = c.s.cfg.Memory.TakeRequest(n); !ok {
		return nil, net.ErrClosed
	}
	c.reading.Store(true)
	c.arriving.Store(n > wire.UnclaimedBytes)
	buf, err := frames.Read(n)
	c.arriving.Store(false)
	c.reading.Store(false)
	if err != nil {
		c.claim.Give()
	}
	return buf, err
}

// pulse sends a ping each second while the reader is blocked, for example because a slow follower delays a partition.
// Without pings, the client would assume that the broker is dead. pulse also closes the connection of a client that holds memory
// without making progress, but only while other clients wait for memory.
func (c *conn) pulse() {
	ticker := time.NewTicker(pulseInterval)
	defer ticker.Stop()
	before, moved, still := uint64(0), int64(0), time.Duration(0)
	for {
		select {
		case <-ticker.C:
		case <-c.ctx.Done():
			return
		}
		if now := c.moved.Load(); now != moved || !c.arriving.Load() && c.out.unread.Load() == 0 {
			moved, still = now, 0
		} else if still += pulseInterval; still >= wire.StallTimeout && c.s.cfg.Memory.Crowded() {
			if skipped, ok := c.s.logged.Allow("stalled", c.s.now()); ok {
				c.log.Info("native connection closed, client held memory without progress", "not_logged", skipped)
			}
			c.abort()
			return
		}
		begun := c.frames.Load()
		if begun == before && begun > 0 && !c.reading.Load() {
			c.answer(0, unasked, wire.KindPing, &wire.Empty{})
		}
		before = begun
	}
}

const pulseInterval = time.Second

// refuseFrame sends the client an error if its frame is too large. The caller must then close the connection, because
// the rest of this frame is still unread.
func (c *conn) refuseFrame(err error) error {
	if errors.Is(err, wire.ErrFrameTooLarge) {
		c.answer(0, unasked, wire.KindFailed, &wire.Failure{Err: wire.Errorf(wire.MessageTooLarge, "%v", err)})
		c.out.finish()
	}
	return err
}

// handle serves one request. It queues exactly one answer for each request, now or later. Once the writer has written
// this answer, the request is no longer in flight. The caller of handle releases the buffer of the frame.
// The parameter "admitted" is the number of bytes that admission control counts for the request.
func (c *conn) handle(f wire.Frame, admitted int) {
	r := &c.s.routes[f.Kind]
	r.received.Inc()
	if f.Kind != wire.KindProduce && admitted > c.s.cfg.MaxRequestBytes {
		c.refuse(f, admitted, wire.Errorf(wire.MessageTooLarge, "the %s request has %d bytes, at most %d are allowed",
			f.Kind, admitted, c.s.cfg.MaxRequestBytes))
		return
	}
	if f.Kind != wire.KindAuthenticate && c.login != nil && c.login.Expired() {
		c.refuse(f, admitted, wire.Errorf(wire.SASLAuthenticationFailed, "%v", sasl.ErrExpired))
		c.close()
		return
	}
	if r.action.OnlyCluster() {
		client := c.client(f.Kind)
		client.Arguments = arguments(f)
		if err := client.CheckCluster(); err != nil {
			c.refuse(f, admitted, err)
			return
		}
	}
	r.serve(c, f, admitted)
}

func (c *conn) ping(f wire.Frame, admitted int) {
	c.answer(f.Correlation, admitted, wire.KindPing, &wire.Empty{})
}

// answer encodes an answer and queues it. Admission control counts the bytes of the answer like those of the request. So the
// broker soon stops reading from a client that does not read its answers.
func (c *conn) answer(correlation uint32, admitted int, kind wire.Kind, m wire.Message) {
	frame := wire.AppendFrame(nil, correlation, kind, m, 0)
	if admitted != unasked {
		c.admission.grow(len(frame))
		admitted += len(frame)
	}
	c.out.put(answer{admitted: admitted, frame: frame, bytes: cap(frame)})
}

// refuse answers a request with one error for the whole request.
func (c *conn) refuse(f wire.Frame, admitted int, err error) {
	if errors.Is(err, wire.ErrMalformed) {
		err = wire.Errorf(wire.InvalidRequest, "%v", err)
	}
	c.refused(f.Kind, err)
	c.answer(f.Correlation, admitted, wire.KindFailed, &wire.Failure{Err: err})
}

// refused counts and logs a request that the listener has refused.
func (c *conn) refused(kind wire.Kind, err error) {
	c.s.metrics.Refused.WithLabelValues(wire.Code(err).Name()).Inc()
	c.log.Debug("native request refused", "api", kind.String(), "err", err)
}
