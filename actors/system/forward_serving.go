package system

import (
	"bytes"
	"context"
	"errors"
	"math"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// Request is a request that another broker has forwarded. It is passed by value.
type Request struct {
	*wire.Forward

	forwards *Forwards
	from     *actor.PID
}

// Handler answers a forwarded request with Request.Answer or Request.AnswerRecords. It may block; ctx ends after
// CallTimeout. The handler owns the body of the request. The request has no record batches.
type Handler func(ctx context.Context, r Request)

// Handle registers the handler for a kind of request.
func (f *Forwards) Handle(kind wire.Kind, h Handler) { f.handlers[kind] = h }

// HandleEach registers a handler for all kinds of requests for which accepts returns true. The handler calls answer,
// and sends the result to the broker that has forwarded the request.
func (f *Forwards) HandleEach(accepts func(wire.Kind) bool, answer func(context.Context, Request) (wire.Message, error)) {
	for kind := range wire.Kind(math.MaxUint8) {
		if accepts(kind) {
			f.Handle(kind, func(ctx context.Context, r Request) { r.Answer(answer(ctx, r)) })
		}
	}
}

// HandleInOrder registers the handler for requests whose order matters. The handler gets the requests of each broker in
// order, one at a time, and owns their buffers.
func (f *Forwards) HandleInOrder(kind wire.Kind, h func(Request)) { f.ordered[kind] = h }

// Answering returns a handler that decodes the request, calls f, and answers with the result.
func Answering[Q any, M interface {
	*Q
	wire.Message
}](f func(ctx context.Context, q M) (wire.Message, error),
) Handler {
	return func(ctx context.Context, r Request) {
		q := M(new(Q))
		if err := wire.Parse(r.Body, q); err != nil {
			r.Answer(nil, err)
			return
		}
		r.Answer(f(ctx, q))
	}
}

// forwardActor receives the requests and answers of other brokers, and passes them on at once. Requests whose order
// matters may have to wait for admission control. So they wait in a queue for each sending broker, called a lane. Any
// other request gets a goroutine of its own. At most maxServing of these run at the same time.
type forwardActor struct{ forwards *Forwards }

// Receive implements actor.Actor.
func (a forwardActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *wire.Forward:
		a.forwards.serve(ctx.Sender(), m)
	case *wire.Forwarded:
		a.forwards.settle(m.ID, m, nil)
	case *LinkDown:
		a.forwards.lost(Peer{m.Broker, m.Incarnation})
	case *actor.Stopping:
		a.forwards.Close()
	}
}

// maxServing is the largest number of forwarded requests that are handled at the same time, not counting those in
// lanes.
const maxServing = 1024

// lane is a queue of requests whose order matters, from one incarnation of a broker.
type lane struct{ queue []Request }

// serve starts to handle a request of another broker, and returns at once.
func (f *Forwards) serve(from *actor.PID, m *wire.Forward) {
	if from == nil {
		m.Buffer.Release()
		return
	}
	r := Request{Forward: m, forwards: f, from: from}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.closed: // this broker is stopping: the asking broker sees the link go down, and fails the request
		m.Buffer.Release()
	case f.ordered[m.Request] != nil:
		id, incarnation, _ := parseAddress(from.Address)
		of := Peer{id, incarnation}
		l := f.lanes[of]
		if l == nil {
			l = new(lane)
			f.lanes[of] = l
			f.sys.Go(func() { f.walk(of, l) })
		}
		l.queue = append(l.queue, r)
	case f.serving >= maxServing:
		m.Buffer.Release()
		r.Answer(nil, wire.Errorf(wire.ThrottlingQuotaExceeded, "broker %d is answering %d forwarded requests already", f.sys.Self, maxServing))
	default:
		f.serving++
		f.sys.Go(func() {
			f.call(r)
			f.mu.Lock()
			f.serving--
			f.mu.Unlock()
		})
	}
}

// walk handles the requests of a lane one after the other, until the lane is empty.
func (f *Forwards) walk(of Peer, l *lane) {
	for {
		f.mu.Lock()
		if len(l.queue) == 0 {
			delete(f.lanes, of)
			f.mu.Unlock()
			return
		}
		next := l.queue[0]
		l.queue = l.queue[1:]
		f.mu.Unlock()
		f.ordered[next.Request](next)
	}
}

// call handles a request whose order does not matter. It may block.
func (f *Forwards) call(r Request) {
	body := bytes.Clone(r.Body)
	r.Buffer.Release()
	r.Body, r.Payload, r.Buffer = body, nil, nil
	handler := f.handlers[r.Request]
	if handler == nil {
		r.Answer(nil, wire.Errorf(wire.InvalidRequest, "broker %d does not accept a forwarded %s", f.sys.Self, r.Request))
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), CallTimeout)
	defer cancel()
	handler(ctx, r)
}

// Answer sends a reply without records, or err if it is not nil.
func (r Request) Answer(m wire.Message, err error) {
	if err != nil {
		r.answer(wire.KindFailed, &wire.Failure{Err: err})
		return
	}
	r.answer(r.Request, m)
}

// answer sends an answer without records. If the link does not accept the answer, the asking broker gets an error
// instead. If that error is lost too, the request fails at the time limit of the asking broker. The error must not say
// that the request was refused, since this broker may have carried it out.
func (r Request) answer(kind wire.Kind, m wire.Message) {
	self := r.forwards.sys.Self
	switch err := r.post(kind, m, nil, nil); {
	case errors.Is(err, peer.ErrTooLarge):
		_ = r.post(wire.KindFailed, &wire.Failure{Err: wire.Errorf(wire.UnknownServerError,
			"the answer of broker %d is too large to be forwarded: the request may have been carried out", self)}, nil, nil)
	case errors.Is(err, peer.ErrFull):
		_ = r.post(wire.KindFailed, &wire.Failure{Err: wire.Errorf(wire.RequestTimedOut,
			"the link from broker %d is full: the request may have been carried out", self)}, nil, nil)
	}
}

// AnswerRecords sends a reply with records, and takes ownership of their buffer. It returns an error if the link does
// not accept the reply.
func (r Request) AnswerRecords(m wire.Message, records []byte, buffer *wire.Buffer) error {
	return r.post(r.Request, m, records, buffer)
}

func (r Request) post(kind wire.Kind, m wire.Message, payload []byte, buffer *wire.Buffer) error {
	return r.forwards.sys.Remotes.Post(r.from, forwardName, &wire.Forwarded{
		ID: r.ID, Answer: kind, Body: wire.AppendMessage(nil, m), Payload: payload, Buffer: buffer,
	})
}
