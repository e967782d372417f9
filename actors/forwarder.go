package actors

import (
	"context"

	"github.com/troupe-mq/troupe/actors/explainer"
	"github.com/troupe-mq/troupe/actors/group"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/transaction"
	"github.com/troupe-mq/troupe/wire"
)

// Forwarder carries out requests that only one broker can answer: the leader of a partition, or the coordinator of a group
// or of a transactional id. Native clients and the console may ask any broker, which forwards the request. A Kafka client
// must send the request to the right broker itself.
type Forwarder struct {
	*replica.Forwarder // requests for partitions

	groups       *group.Groups
	transactions *transaction.Transactions
	explainer    *explainer.Explainer
}

// Forwarder returns the forwarder for native clients and the console.
func (b *Broker) Forwarder() Forwarder {
	return Forwarder{replica.NewForwarder(b.partitions), b.groups, b.transactions, b.explainer}
}

// AskGroup passes a request to the coordinator of a group, on whichever broker it is.
func (f Forwarder) AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	return f.groups.AskAnywhere(ctx, q)
}

// ListGroups lists the groups of all brokers. If the list has an error, groups are missing from it.
func (f Forwarder) ListGroups(ctx context.Context, q *wire.ListGroups) wire.GroupList {
	return f.groups.ListEverywhere(ctx, q)
}

// Explain says why a group is behind, or why a partition has a problem. For a group, the answer names only resources for which sees returns true.
// For a partition, the caller must have checked the permissions.
func (f Forwarder) Explain(ctx context.Context, q *wire.ExplainRequest, sees func(wire.Resource) bool) (wire.Diagnosis, error) {
	return f.explainer.Explain(ctx, q, sees)
}

// ShareProgress returns how far a share group has come in each partition that it reads, whichever brokers lead them.
func (f Forwarder) ShareProgress(ctx context.Context, group wire.GroupID) ([]wire.SharedPartition, error) {
	return f.explainer.Shares(ctx, group)
}

// AskTransaction passes a request to the coordinator of a transactional id, on whichever broker it is.
func (f Forwarder) AskTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	return f.transactions.AskAnywhere(ctx, q)
}

// ListTransactions lists the transactional ids of all brokers. If the list has an error, ids are missing from it.
func (f Forwarder) ListTransactions(ctx context.Context, q *wire.ListTransactions) wire.TransactionList {
	return f.transactions.ListEverywhere(ctx, q)
}

// OpenTransactions returns the open transactions of the cluster. The list can be two seconds old, because all
// browsers that show the console share one list. If the parameter "fresh" is true, OpenTransactions collects a new list.
func (f Forwarder) OpenTransactions(ctx context.Context, fresh bool) wire.OpenTransactions {
	return f.transactions.Open(ctx, f.explainer.Observer.Cluster(ctx).Held, fresh)
}

// WriteMarkers writes the markers that end transactions, whichever brokers lead the partitions.
func (f Forwarder) WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	return f.transactions.WriteMarkersAnywhere(ctx, q)
}
