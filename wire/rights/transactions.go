package rights

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// askTransaction sends a request to the coordinator of its transactional id.
type askTransaction func(context.Context, wire.TransactionRequest) (wire.TransactionReply, error)

// AskTransaction checks that the client has the permissions for a request, and calls ask to send the request. If the
// reply describes a transaction, AskTransaction removes the partitions of topics that the client may not see.
func (c Client) AskTransaction(ctx context.Context, q wire.TransactionRequest, ask askTransaction) (wire.TransactionReply, error) {
	if err := c.CheckTransaction(q.Transaction()); err != nil {
		return nil, err
	}
	switch q := q.(type) {
	case *wire.AddGroupOffsets:
		if err := c.CheckGroup(q.Group); err != nil {
			return nil, err
		}
	case *wire.AddPartitions:
		for _, list := range [][]wire.TopicNamePartition{q.Partitions, q.Also} {
			if err := c.checkPartitions(list); err != nil {
				return nil, err
			}
		}
	}
	reply, err := ask(ctx, q)
	if described, ok := reply.(*wire.TransactionDescription); ok {
		seen := *described
		seen.Partitions = only(described.Partitions, func(p *wire.TopicNamePartition) bool { return c.SeesTopic(p.Topic) })
		return &seen, err
	}
	return reply, err
}

// checkPartitions returns the first error of CheckTopic for the topics of the partitions.
func (c Client) checkPartitions(list []wire.TopicNamePartition) error {
	for i, p := range list {
		if i > 0 && p.Topic == list[i-1].Topic {
			continue
		}
		if err := c.CheckTopic(p.Topic); err != nil {
			return err
		}
	}
	return nil
}

// ListTransactions returns a list without the transactional ids that the client may not see.
func (c Client) ListTransactions(l wire.TransactionList) wire.TransactionList {
	l.Transactions = only(l.Transactions, func(t *wire.ListedTransaction) bool {
		return c.Sees(wire.Resource{Type: wire.ResourceTransactionalID, Name: string(t.ID)})
	})
	return l
}

// CheckIdempotent returns an error unless the client may produce without a transactional id. That needs permission for IdempotentWrite on the
// cluster, or for Write on any topic.
func (c Client) CheckIdempotent() error {
	if access := c.View.Access(); access == nil || access.AllowsAny(c.Caller, wire.OperationWrite, wire.ResourceTopic) {
		c.Connection.add(c.Action, wire.ClusterResource)
		return nil
	}
	return c.CheckCluster()
}
