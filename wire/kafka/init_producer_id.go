package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var initProducerIDShape = shape{
	flexible: 2,
	fields: []field{
		nullableStr(),
		bytesOf(4),             // transaction timeout
		bytesOf(8 + 2).from(3), // producer id and epoch
	},
}

func (c *conn) initProducerID(q *kmsg.InitProducerIDRequest) kmsg.Response {
	a := kmsg.NewPtrInitProducerIDResponse()
	identity, err := c.producerIdentity(q)
	a.ErrorCode = c.code(err)
	a.ProducerID, a.ProducerEpoch = int64(wire.NoProducer), -1
	if err == nil {
		a.ProducerID, a.ProducerEpoch = int64(identity.Producer), int16(identity.Epoch)
	}
	return a
}

func (c *conn) producerIdentity(q *kmsg.InitProducerIDRequest) (wire.ProducerIdentity, error) {
	asked := wire.InitProducerID{
		TransactionalID: q.TransactionalID, TimeoutMillis: q.TransactionTimeoutMillis, Producer: wire.NoProducer, Epoch: -1,
		ClientID: string(c.request.clientID), ClientHost: wire.ClientHost(c.net.RemoteAddr()),
	}
	if q.Version >= 3 {
		asked.Producer, asked.Epoch = wire.ProducerID(q.ProducerID), wire.ProducerEpoch(q.ProducerEpoch)
	}
	if asked.Producer < wire.NoProducer || (asked.Producer == wire.NoProducer) != (asked.Epoch == -1) {
		return wire.ProducerIdentity{}, wire.Errorf(wire.InvalidRequest,
			"the request has producer id %d and epoch %d: send both, or -1 for both", asked.Producer, asked.Epoch)
	}
	ctx, cancel := c.context(transactionMillis)
	defer cancel()
	if q.TransactionalID == nil {
		if err := c.client().CheckIdempotent(); err != nil {
			return wire.ProducerIdentity{}, err
		}
		return c.server.backend.InitProducerID(ctx, asked)
	}
	producer, err := askTransaction[wire.TransactionProducer](ctx, c, &asked)
	return producer.Next, err
}
