package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Every broker forwards requests to the coordinator of a group or of a transactional id. If the client knows the coordinator, it
// sends the requests there directly, and otherwise to any broker. It never sends a request to two brokers at the same time: a
// late copy of an old commit could overwrite a newer one.

// askGroup sends a request to the coordinator of its group and returns the answer. If the coordinator refuses the request, the
// answer contains the error code. askGroup returns an error only if there is no answer.
func (cl *Client) askGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupMessage, error) {
	kind, body, ok := wire.GroupKind(q)
	if !ok {
		return nil, fmt.Errorf("%w: %T is not for native clients", wire.InvalidRequest, q)
	}
	reply := wire.NewGroupReply(kind)
	if err := cl.askInTurn(ctx, cl.coordinatorFirst(wire.OffsetsTopic, q.Of().Partition), kind, body, reply); err != nil {
		return nil, err
	}
	return reply, nil
}

// askTransaction is like askGroup, but for the coordinator of a transactional id.
func (cl *Client) askTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	kind, body := wire.TransactionKind(q)
	_, reply := wire.NewTransactionMessages(kind)
	if err := cl.askInTurn(ctx, cl.coordinatorFirst(wire.TransactionsTopic, q.Transaction().Partition), kind, body, reply); err != nil {
		return nil, err
	}
	return reply, nil
}

// coordinatorFirst returns the addresses of all brokers. The list begins with the coordinator, unless the coordinator is unknown
// or may be down. The coordinator is the leader of one partition of an internal topic. The first argument is the name of this topic.
// partitionOf returns the number of this partition, given the number of partitions of the topic.
func (cl *Client) coordinatorFirst(name string, partitionOf func(partitions int32) int32) []string {
	connected, known, doubtful := cl.ranked()
	addrs := slices.Concat(connected, known)
	m := cl.meta.Load()
	if t := m.topics[name]; t != nil && t.err == nil && len(t.partitions) > 0 {
		addr, _ := m.leader(name, t.id, partitionOf(int32(len(t.partitions))))
		if i := slices.Index(addrs, addr); i > 0 {
			addrs = slices.Insert(slices.Delete(addrs, i, i+1), 0, addr)
		}
	}
	return append(addrs, doubtful...)
}

// askInTurn sends a request to one address after the other until a broker answers.
func (cl *Client) askInTurn(ctx context.Context, addrs []string, kind wire.Kind, req, reply wire.Message) error {
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	var last error
	for _, addr := range addrs {
		c, err := cl.waitConn(ctx, addr)
		if err == nil {
			err = c.ask(ctx, kind, req, reply)
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil && errors.Is(err, ctx.Err()):
			return withLastError(ctx.Err(), last)
		case !errors.Is(err, errConnection) && !errors.Is(err, ErrNotTroupe):
			return err
		}
		last = err
	}
	return unreachable(addrs, last)
}

// groupAnswer sends a request to the coordinator of its group and returns the answer. It retries after temporary errors, until
// ctx ends or RequestTimeout has passed. If the coordinator refuses the request, groupAnswer returns the error.
func groupAnswer[R wire.GroupMessage](ctx context.Context, cl *Client, q wire.GroupRequest) (R, error) {
	var answer R
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	err := cl.retry(ctx, func() error {
		reply, err := cl.askGroup(ctx, q)
		if err == nil {
			err = reply.Failure()
		}
		if err == nil {
			answer = reply.(R)
		}
		return err
	})
	return answer, err
}
