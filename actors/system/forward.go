package system

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// A native client may send any request to any broker. A broker that cannot answer the request forwards it to the
// broker that can. This file has the code of the forwarding broker, and forward_serving.go has that of the answering broker:
//
//	this broker                                         other broker
//
//	Forwards.Ask --> table of requests --Forward----->  actor "forward" --> Handler
//	                        ^                                                 |
//	                        '--- actor "forward" <---------Forwarded----------'
//
// Each request leaves the table exactly once: with its answer, or with an error, for example when the link to the other
// broker goes down. A request is forwarded only once, except by relay.go. If the receiving broker does not lead the partition, its
// answer names the leader that it knows.

// forwardName is the name of the actor that receives the messages Forward and Forwarded. Every broker has one.
const forwardName = "forward"

// Forwards is the table of requests that wait for other brokers, and the handlers of the requests that other brokers
// send.
type Forwards struct {
	sys      *System
	handlers map[wire.Kind]Handler
	ordered  map[wire.Kind]func(Request) // handlers of requests whose order matters

	mu      sync.Mutex
	room    sync.Cond
	last    uint64
	pending map[uint64]*forwarded
	bytes   map[Peer]int   // bytes of record batches that wait for an answer
	lanes   map[Peer]*lane // queues of requests whose order matters, by sender
	serving int            // requests of other brokers that are being handled, except those in lanes
	closed  bool
}

// Peer is one incarnation of another broker.
type Peer struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// Peer returns the registered incarnation of another broker. It returns false if the broker is not registered.
func (s *System) Peer(id wire.BrokerID) (Peer, bool) {
	r, ok := s.Image.Load().Registration(id)
	return Peer{Broker: id, Incarnation: r.Incarnation}, ok
}

// forwarded is a request that has no answer yet.
type forwarded struct {
	to       Peer
	bytes    int
	deadline time.Time
	done     func(answer *wire.Forwarded, err error) // called once; it owns the answer's buffer, and must not block
}

const (
	// maxForwardedBytes bounds the bytes of batches that wait for an answer from one broker. It is half of the queue of
	// the bulk link to that broker. The other half is for replication.
	maxForwardedBytes = 8 << 20
	// forwardGrace is the time that an answer may take beyond the timeout of its request.
	forwardGrace = 5 * time.Second
	// forwardSweep is the time between two searches for overdue requests.
	forwardSweep = time.Second
	// CallTimeout is the time limit of a request that has no limit of its own.
	CallTimeout = 10 * time.Second
)

func newForwards(sys *System) *Forwards {
	f := &Forwards{
		sys: sys, handlers: make(map[wire.Kind]Handler), ordered: make(map[wire.Kind]func(Request)),
		pending: make(map[uint64]*forwarded), bytes: make(map[Peer]int), lanes: make(map[Peer]*lane),
	}
	f.room.L = &f.mu
	f.Handle(wire.KindRelay, f.relay)
	return f
}

// Start begins to answer other brokers. All handlers must be registered before Start is called.
func (f *Forwards) Start() error {
	_, err := f.sys.SpawnVital(forwardName, func() actor.Actor { return forwardActor{f} })
	if err != nil {
		return err
	}
	f.sys.InformOfLinks(forwardName)
	f.sys.Go(func() { f.sys.Every(forwardSweep, f.failOverdue) })
	return nil
}

// Ask sends a request to another broker, and takes ownership of buffer. The parameter "wait" is the timeout of the
// request. A request with record batches waits in Ask while too many bytes of batches have no answer (maxForwardedBytes). Other
// requests are sent at once. done is called exactly once, perhaps before Ask returns.
func (f *Forwards) Ask(to Peer, kind wire.Kind, body wire.Message, batches []byte, buffer *wire.Buffer,
	wait time.Duration, done func(*wire.Forwarded, error),
) {
	f.send(to, &wire.Forward{Request: kind, Body: wire.AppendMessage(nil, body), Payload: batches, Buffer: buffer}, wait, done)
}

// send is Ask for an encoded request, to which it adds the id.
func (f *Forwards) send(to Peer, m *wire.Forward, wait time.Duration, done func(*wire.Forwarded, error)) {
	size := len(m.Payload)
	f.mu.Lock()
	for !f.closed && size > 0 && f.bytes[to] > 0 && f.bytes[to]+size > maxForwardedBytes {
		f.room.Wait()
	}
	if f.closed {
		f.mu.Unlock()
		m.Buffer.Release()
		done(nil, wire.NotLeaderOrFollower)
		return
	}
	f.last++
	id := f.last
	f.pending[id] = &forwarded{to: to, bytes: size, deadline: f.sys.Now().Add(wait + forwardGrace), done: done}
	f.bytes[to] += size
	f.mu.Unlock()
	m.ID = id
	err := f.sys.Remotes.Post(f.sys.RemotePID(to.Broker, to.Incarnation, forwardName), forwardName, m)
	switch {
	case errors.Is(err, peer.ErrFull):
		err = wire.Errorf(wire.ThrottlingQuotaExceeded, "the link from broker %d to broker %d is full: try again", f.sys.Self, to.Broker)
	case err != nil:
		err = wire.Errorf(wire.LeaderNotAvailable,
			"broker %d cannot be reached from broker %d, which has to forward the request: try again",
			to.Broker, f.sys.Self)
	}
	if err != nil {
		f.settle(id, nil, err)
	}
}

// AskNow is like Ask, for a request without record batches. It never blocks, so an actor may call it. Before it calls
// done(nil), it decodes the answer into reply.
func (f *Forwards) AskNow(to Peer, kind wire.Kind, body, reply wire.Message, done func(error)) {
	f.Ask(to, kind, body, nil, nil, 0, func(answer *wire.Forwarded, err error) {
		if err == nil {
			err = ReadAnswer(answer, kind, reply)
			answer.Buffer.Release()
		}
		done(err)
	})
}

// Call sends a request to another broker and waits for the reply.
func (f *Forwards) Call(ctx context.Context, to Peer, kind wire.Kind, req, reply wire.Message) error {
	wait := CallTimeout
	if deadline, ok := ctx.Deadline(); ok {
		wait = max(deadline.Sub(f.sys.Now()), 0)
	}
	answer, err := f.CallFor(ctx, to, kind, req, wait)
	if err != nil {
		return err
	}
	defer answer.Buffer.Release()
	return ReadAnswer(answer, kind, reply)
}

// CallFor does the same as Call, for a request with a timeout of its own. It returns the answer without decoding it. The
// caller owns the answer's buffer.
func (f *Forwards) CallFor(ctx context.Context, to Peer, kind wire.Kind, req wire.Message, timeout time.Duration) (*wire.Forwarded, error) {
	type outcome struct {
		answer *wire.Forwarded
		err    error
	}
	answered := make(chan outcome, 1)
	f.Ask(to, kind, req, nil, nil, timeout, func(a *wire.Forwarded, err error) { answered <- outcome{a, err} })
	select {
	case o := <-answered:
		return o.answer, o.err
	case <-ctx.Done():
		return nil, wire.RequestTimedOut
	}
}

// ReadAnswer decodes an answer into m, or returns the error that the other broker sent. The caller still owns the
// answer's buffer.
func ReadAnswer(a *wire.Forwarded, want wire.Kind, m wire.Message) error {
	if a.Answer == want {
		return wire.Parse(a.Body, m)
	}
	if a.Answer == wire.KindFailed {
		var failure wire.Failure
		if err := wire.Parse(a.Body, &failure); err != nil {
			return err
		}
		if failure.Err == nil {
			return wire.UnknownServerError
		}
		return failure.Err
	}
	return wire.Errorf(wire.UnknownServerError, "broker %d answered a %s with a %s", a.Sender, want, a.Answer)
}

// settle completes a request, unless it has been completed already.
func (f *Forwards) settle(id uint64, answer *wire.Forwarded, err error) {
	f.mu.Lock()
	p := f.pending[id]
	if p == nil || answer != nil && answer.Sender != p.to.Broker {
		f.mu.Unlock()
		if answer != nil {
			answer.Buffer.Release()
		}
		return
	}
	f.remove(id, p)
	f.mu.Unlock()
	p.done(answer, err)
}

// remove deletes a request from the table. The caller holds the mutex.
func (f *Forwards) remove(id uint64, p *forwarded) {
	delete(f.pending, id)
	if f.bytes[p.to] -= p.bytes; f.bytes[p.to] == 0 {
		delete(f.bytes, p.to)
	}
	f.room.Broadcast()
}

// fail completes some requests with the error err: each request p for which matches(p) is true.
func (f *Forwards) fail(matches func(*forwarded) bool, err error) {
	var failed []*forwarded
	f.mu.Lock()
	for id, p := range f.pending {
		if matches(p) {
			f.remove(id, p)
			failed = append(failed, p)
		}
	}
	f.mu.Unlock()
	for _, p := range failed {
		p.done(nil, err)
	}
}

// lost fails all requests to a broker whose link went down. It is unknown whether that broker has carried them out.
func (f *Forwards) lost(to Peer) {
	f.fail(func(p *forwarded) bool { return p.to == to },
		wire.Errorf(wire.RequestTimedOut, "the link to broker %d was lost before the broker answered: the request may have been carried out", to.Broker))
}

// failOverdue fails overdue requests.
func (f *Forwards) failOverdue() {
	now := f.sys.Now()
	f.fail(func(p *forwarded) bool { return now.After(p.deadline) },
		wire.Errorf(wire.RequestTimedOut, "the broker that got the forwarded request has not answered in time: the request may have been carried out"))
}

// Close fails all requests in the table. From then on no request is sent, and none is handled.
func (f *Forwards) Close() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.room.Broadcast()
	f.fail(func(*forwarded) bool { return true }, wire.NotLeaderOrFollower)
}
