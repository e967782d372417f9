package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// Backend carries out the requests that every broker can answer itself; package actors implements it. Many connections call its methods
// concurrently.
type Backend interface {
	wire.Backend
	wire.FetchSource

	ClusterHealth(ctx context.Context) wire.ClusterHealth
	// Observe reports what all brokers do. Callers must not change the report.
	Observe(ctx context.Context) *wire.ClusterReport
	// Events returns the latest events of the cluster, newest first.
	Events(ctx context.Context) []wire.Event
	// ProbeStore makes every broker test the store of tiered topics.
	ProbeStore(ctx context.Context) []wire.StoreProbe
	ListActors(ctx context.Context, q *wire.ListActors) *wire.ActorList
	RemoveBroker(ctx context.Context, req wire.RemoveBroker) (wire.RemovedBroker, error)
	// Balance returns the shares of the brokers and the moves of the planner. Callers must not change the answer.
	Balance(ctx context.Context, req wire.BalanceRequest) (wire.Balance, error)
	ReleaseTopics(ctx context.Context, req wire.ReleaseTopics) (wire.ReleasedTopics, error)
	FinishUpgrade(ctx context.Context, req wire.FinishUpgrade) (wire.UpgradeProgress, error)
	DescribeGossipKeys(ctx context.Context) []wire.GossipKeys
	RotateGossipKey(ctx context.Context, req wire.RotateGossipKey) ([]wire.GossipKeys, error)
	CheckAccess(q *wire.CheckAccess) (wire.CheckedAccess, error)

	BackupStatus(ctx context.Context) wire.BackupStatus
	CreateBackup(ctx context.Context, req wire.CreateBackup) (wire.BegunBackup, error)
	ListBackups(ctx context.Context) (wire.BackupList, error)
	VerifyBackup(ctx context.Context, req wire.VerifyBackup) (wire.VerifiedBackup, error)
	DeleteBackup(ctx context.Context, ref wire.BackupRef) (wire.DeletedBackup, error)
	RestoreBackup(ctx context.Context, req wire.RestoreBackup) (wire.BegunRestore, error)
	EndHolds(ctx context.Context) error
	ResumeDeletions(ctx context.Context) error

	DescribeMirrors(ctx context.Context, req wire.DescribeMirrors) (wire.MirrorList, error)
	CreateMirror(ctx context.Context, req wire.CreateMirror) (wire.MirrorPlan, error)
	ChangeMirror(ctx context.Context, req wire.ChangeMirror) error
}

// Forwarder carries out the requests that only one broker can answer: the leader of a partition, or the coordinator of a group or of a
// transactional id. If that is another broker, the Forwarder sends the request there. Package actors implements it. Many connections call
// its methods concurrently.
type Forwarder interface {
	// Produce takes ownership of p and completes it exactly once through p.Done. It blocks while the partition has too many bytes
	// in flight. The connection then reads no further requests.
	Produce(p *wire.Produce)

	// Elsewhere reports whether another broker leads the partition. If so, the connection calls one of the next three methods on
	// a separate goroutine. Otherwise the Backend answers Fetch, ListOffsets and OffsetForEpoch without waiting for another
	// broker.
	Elsewhere(topic wire.TopicID, partition int32) bool
	// FetchElsewhere fetches from the leaders of all partitions, and waits for records as the request says. The caller releases
	// the records.
	FetchElsewhere(ctx context.Context, req *wire.FetchRequest) []wire.Fetched
	ListOffsetsElsewhere(ctx context.Context, queries []wire.ListOffsets) []wire.ListedOffset
	OffsetsForEpochsElsewhere(ctx context.Context, queries []wire.OffsetForEpoch) []wire.OffsetForEpochReply

	DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error)
	// Producers returns the idempotent and transactional producers of a partition.
	Producers(ctx context.Context, topic wire.TopicID, partition int32) ([]wire.ProducerState, error)
	// AppendTimes returns the time at which the leader appended the record of each query.
	AppendTimes(ctx context.Context, queries []wire.AppendTimeQuery) []wire.AppendTime

	// AskGroup sends a request to the coordinator of its group, and returns the reply. Each type of request has its own type of reply.
	// AskGroup returns an error only if the coordinator did not reply. If the coordinator refuses the request, the reply has the error.
	AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error)
	// ListGroups lists the groups of all brokers.
	ListGroups(ctx context.Context, q *wire.ListGroups) wire.GroupList
	// Explain says why a group is behind, or why a partition has a problem. For a group, the answer names only resources for
	// which sees returns true. For a partition, the caller must check the permissions before it calls Explain.
	Explain(ctx context.Context, q *wire.ExplainRequest, sees func(wire.Resource) bool) (wire.Diagnosis, error)
	// ShareProgress returns how far a share group has come in each partition that it reads.
	ShareProgress(ctx context.Context, group wire.GroupID) ([]wire.SharedPartition, error)
	// AskTransaction sends a request to the coordinator of its transactional id, and returns the reply. It returns an error only if the
	// coordinator did not reply.
	AskTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error)
	// ListTransactions lists the transactional ids of all brokers.
	ListTransactions(ctx context.Context, q *wire.ListTransactions) wire.TransactionList
	// WriteMarkers ends transactions in partitions.
	WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers
}
