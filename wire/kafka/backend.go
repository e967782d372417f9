package kafka

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// Backend carries out the requests of clients; see wire.Backend.
type Backend interface {
	wire.Backend

	// Produce takes ownership of p, and calls p.Done exactly once. It blocks the caller while the partition has too many bytes in
	// flight. It may also append the batch before it returns.
	Produce(p *wire.Produce)
	// ParkAt makes a fetch wait until it can read the record at the given offset. It adds s, which stands for the fetch, to the
	// list of fetches that wait for the partition. The Backend wakes s once the fetch can read the record, or when this broker's
	// replica changes its role or stops serving consumers. ParkAt returns false if the fetch can already read this
	// record, or if this broker does not serve the fetch. ParkAt uses only the topic, partition, isolation level and
	// rack of f.
	ParkAt(s *wire.Spot, f *wire.Fetch, offset wire.Offset) bool

	// ListOffsetsElsewhere finds offsets of partitions, even if other brokers lead them. It returns a result for each query.
	ListOffsetsElsewhere(ctx context.Context, queries []wire.ListOffsets) []wire.ListedOffset
	DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error)
	Producers(ctx context.Context, topic wire.TopicID, partition int32) ([]wire.ProducerState, error)
	ConfiguredGroups() []string // names of the groups with settings of their own, sorted
	// UnregisterBroker permanently removes a broker without replicas from the cluster.
	UnregisterBroker(ctx context.Context, id wire.BrokerID) error
	// MoveToLogDir begins to move this broker's replica of a partition to the log directory with an absolute path.
	MoveToLogDir(tp wire.TopicPartition, path string) error

	// FindCoordinator returns the broker that coordinates the group.
	FindCoordinator(ctx context.Context, g wire.GroupID) (wire.BrokerID, error)
	// AskGroup sends q to the group's coordinator, which must be on this broker, and returns its reply. That may take as long as
	// a rebalance. If ctx ends before the reply, AskGroup returns an error.
	AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error)
	// ListGroups returns the groups that this broker coordinates.
	ListGroups(ctx context.Context, q *wire.ListGroups) wire.GroupList

	// FindTransactionCoordinator returns the broker that coordinates the transactions of a transactional id.
	FindTransactionCoordinator(ctx context.Context, id wire.TransactionalID) (wire.BrokerID, error)
	// AskTransaction sends q to the coordinator of its transactional id, which must be on this broker, and returns its reply. It
	// returns an error only if the coordinator did not reply. If the coordinator refuses the request, the reply has the error.
	AskTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error)
	// ListTransactions returns the transactional ids that this broker coordinates.
	ListTransactions(ctx context.Context, q *wire.ListTransactions) wire.TransactionList
	// WriteMarkers writes transaction markers to partitions that this broker leads. A marker ends a transaction in one partition.
	WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers
}
