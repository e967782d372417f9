package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// maxMarkers is the maximum number of markers in one request. A marker counts once for each of its partitions, since the broker appends
// it to each of them.
const maxMarkers = 10_000

// askTransaction passes a request to the coordinator of its transactional id. It serves the kinds that
// wire.NewTransactionMessages has.
func (c *conn) askTransaction(f wire.Frame, admitted int) {
	q, _ := wire.NewTransactionMessages(f.Kind)
	err := wire.Parse(f.Body, q)
	if init, ok := q.(*wire.InitProducerID); ok {
		init.ClientHost = wire.ClientHost(c.net.RemoteAddr())
	}
	if err == nil && q.Transaction() == "" {
		err = wire.Errorf(wire.InvalidRequest, "the request has no transactional id")
	}
	if err != nil {
		c.refuse(f, admitted, err)
		return
	}
	client := c.client(f.Kind)
	c.task(f, admitted, func(ctx context.Context) wire.Message {
		reply, err := client.AskTransaction(ctx, q, c.s.forwarder.AskTransaction)
		if err != nil {
			return &wire.Failure{Err: err}
		}
		return reply.(wire.Message) // cannot panic: the replies to all requests of NewTransactionMessages are Messages
	})
}

func (c *call) initProducerID(ctx context.Context, req *wire.InitProducerID) wire.Message {
	if err := c.client.CheckIdempotent(); err != nil {
		return &wire.Failure{Err: err}
	}
	identity, err := c.backend.InitProducerID(ctx, *req)
	return orFailure(&identity, err)
}

func (c *call) listTransactions(ctx context.Context, req *wire.ListTransactions) wire.Message {
	list := c.client.ListTransactions(c.forwarder.ListTransactions(ctx, req))
	return &list
}

func (c *call) describeProducers(ctx context.Context, req *wire.DescribeProducers) wire.Message {
	if err := c.client.CheckTopicID(req.Topic); err != nil {
		return &wire.Failure{Err: err}
	}
	producers, err := c.forwarder.Producers(ctx, req.Topic, req.Partition)
	return orFailure(&wire.DescribedProducers{Producers: producers}, err)
}

func (c *call) writeMarkers(ctx context.Context, req *wire.WriteMarkers) wire.Message {
	written := c.forwarder.WriteMarkers(ctx, req)
	return &written
}

// checkMarkers limits the number of markers. It also refuses markers that commit a transaction or have a coordinator epoch:
// an operator who aborts a hanging transaction needs neither.
func checkMarkers(req *wire.WriteMarkers) error {
	n := 0
	for i := range req.Markers {
		m := &req.Markers[i]
		if err := m.CheckClient(-1); err != nil {
			return err
		}
		n += max(len(m.Partitions), 1)
	}
	if n > maxMarkers {
		return wire.Errorf(wire.InvalidRequest, "the request has %d markers, at most %d are allowed", n, maxMarkers)
	}
	return nil
}
