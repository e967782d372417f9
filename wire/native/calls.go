package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// call is a request that waits for the controller, a replica or a coordinator. Its methods carry out the requests on
// the goroutine of the call, and return the answer: a *wire.Failure if the whole request has failed.
type call struct {
	conn      *conn // without the fields that only the reader may use
	backend   Backend
	forwarder Forwarder
	client    rights.Client   // the client's rights when the request arrived
	quota     throttle.Client // copy of conn.quota
}

// body is the type of a pointer to Q, the body of a request.
type body[Q any] interface {
	*Q
	wire.Message
}

// asCall returns a handler that decodes a request, and passes it to run on the goroutine of a new call.
func asCall[Q any, P body[Q]](run func(*call, context.Context, P) wire.Message) handler {
	return checkedCall(func(P) error { return nil }, run)
}

// checkedCall is like asCall, but the handler refuses the request without a call if check returns an error.
func checkedCall[Q any, P body[Q]](check func(P) error, run func(*call, context.Context, P) wire.Message) handler {
	return func(c *conn, f wire.Frame, admitted int) {
		req := P(new(Q))
		err := wire.Parse(f.Body, req)
		if err == nil {
			err = check(req)
		}
		if err != nil {
			c.refuse(f, admitted, err)
			return
		}
		started := c.newCall(f.Kind)
		c.task(f, admitted, func(ctx context.Context) wire.Message { return run(started, ctx, req) })
	}
}

// bareCall is like asCall, for a request without fields. The handler ignores the body.
func bareCall(run func(*call, context.Context) wire.Message) handler {
	return func(c *conn, f wire.Frame, admitted int) {
		started := c.newCall(f.Kind)
		c.task(f, admitted, func(ctx context.Context) wire.Message { return run(started, ctx) })
	}
}

// newCall returns a call for the present request. Only the reader may use newCall.
func (c *conn) newCall(kind wire.Kind) *call {
	return &call{conn: c, backend: c.s.backend, forwarder: c.s.forwarder, client: c.client(kind), quota: c.quota}
}

// task runs a request on a new goroutine and sends the result to the client. The result is a *wire.Failure if the whole
// request has failed. If MaxCalls tasks of the connection run already, task first waits until one of them ends. Meanwhile the
// connection reads no further requests.
func (c *conn) task(f wire.Frame, admitted int, run func(context.Context) wire.Message) {
	c.quota.Wait()
	select {
	case c.slots.calls <- struct{}{}:
	case <-c.ctx.Done():
		c.out.put(answer{admitted: admitted})
		return
	}
	correlation, kind := f.Correlation, f.Kind
	work := c.work.Move()
	c.tasks.Go(func() {
		defer func() { <-c.slots.calls }()
		defer work.Give()
		limit := context.WithTimeout
		if kind.TakesLong() {
			limit = wire.WithPatience
		}
		ctx, cancel := limit(c.ctx, c.s.cfg.CallTimeout)
		defer cancel()
		m := run(ctx)
		answerKind := kind
		if _, failed := m.(*wire.Failure); failed {
			answerKind = wire.KindFailed
		}
		c.clientErrors(kind, m)
		c.answer(correlation, admitted, answerKind, m)
	})
}

// clientErrors replaces the errors in an answer by those that the client gets: see clientError. It does not change answers whose
// errors always have a Kafka code, such as the replies of coordinators.
func (c *conn) clientErrors(kind wire.Kind, m wire.Message) {
	switch m := m.(type) {
	case *wire.Failure:
		m.Err = c.clientError(kind, m.Err)
	case *wire.CreateTopicsReply:
		for i := range m.Topics {
			m.Topics[i].Err = c.clientError(kind, m.Topics[i].Err)
		}
	case *wire.DeleteTopicsReply:
		for i := range m.Topics {
			m.Topics[i].Err = c.clientError(kind, m.Topics[i].Err)
		}
	case *wire.ListOffsetsReply:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.OffsetForEpochsReply:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.AppendTimesReply:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.PartitionOutcomes:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.GossipKeyList:
		for i := range m.Brokers {
			m.Brokers[i].Err = c.clientError(kind, m.Brokers[i].Err)
		}
	case *wire.GroupList:
		m.Err = c.clientError(kind, m.Err)
	case *wire.DeleteACLsReply:
		for i := range m.Results {
			m.Results[i].Err = c.clientError(kind, m.Results[i].Err)
		}
	case *wire.ErrorsReply:
		for i := range m.Errors {
			m.Errors[i] = c.clientError(kind, m.Errors[i])
		}
	}
}

// orFailure returns m, or a Failure if err is set.
func orFailure(m wire.Message, err error) wire.Message {
	if err != nil {
		return &wire.Failure{Err: err}
	}
	return m
}
