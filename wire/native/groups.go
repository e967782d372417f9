package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// maxNamedPartitions is the maximum number of partitions that one request for committed offsets may name. The answer
// repeats the name of the topic for each partition, so it can be much longer than the request.
const maxNamedPartitions = 100_000

// askGroup passes a request to the coordinator of its group. It serves the kinds that wire.ParseGroupRequest decodes.
func (c *conn) askGroup(f wire.Frame, admitted int) {
	q, err := wire.ParseGroupRequest(f.Kind, f.Body)
	if err == nil {
		err = c.checkGroupRequest(q)
	}
	if err != nil {
		c.refuse(f, admitted, err)
		return
	}
	client := c.client(f.Kind)
	c.task(f, admitted, func(ctx context.Context) wire.Message {
		reply, err := client.AskGroup(ctx, q, c.s.forwarder.AskGroup)
		if err != nil {
			return &wire.Failure{Err: err}
		}
		return reply.(wire.GroupMessage) // cannot panic: ParseGroupRequest returns only requests whose replies are GroupMessages
	})
}

// checkGroupRequest checks the size of a group request. It also sets the address of the client in the request.
func (c *conn) checkGroupRequest(q wire.GroupRequest) error {
	switch q := q.(type) {
	case *wire.ConsumerHeartbeat:
		q.ClientHost = wire.ClientHost(c.net.RemoteAddr())
	case *wire.ShareHeartbeat:
		q.ClientHost = wire.ClientHost(c.net.RemoteAddr())
	case *wire.FetchOffsets:
		n := 0
		for i := range q.Topics {
			n += len(q.Topics[i].Partitions)
		}
		if n > maxNamedPartitions {
			return wire.Errorf(wire.InvalidRequest, "the request names %d partitions, at most %d are allowed: ask for all offsets", n, maxNamedPartitions)
		}
	}
	return nil
}

func (c *call) listGroups(ctx context.Context, req *wire.ListGroups) wire.Message {
	list := c.client.ListGroups(c.forwarder.ListGroups(ctx, req))
	return &list
}
