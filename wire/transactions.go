package wire

import "time"

// TransactionalID identifies a transactional producer. A program keeps the id when it restarts, so that its new producer
// fences the old one.
type TransactionalID string

// TransactionsTopic is the topic in which coordinators store transactions. The hash of a transactional id selects a partition
// of this topic, and the leader of that partition coordinates the producer's transactions.
const TransactionsTopic = "__transaction_state"

// Partition returns the partition of the transactions topic whose leader coordinates the transactions of this id. The
// parameter partitions is the number of partitions of that topic.
func (id TransactionalID) Partition(partitions int32) int32 { return GroupID(id).Partition(partitions) }

// TransactionVersion is the protocol that a client uses for a transaction. The numbers are the levels of Kafka's feature
// transaction.version.
type TransactionVersion int8

// The versions of the protocol. There is none for level 0 of transaction.version, because level 0 differs from level 1 only in
// the format of the coordinator's records.
const (
	// TransactionV1 has one epoch for all transactions of a producer. The client adds partitions to the transaction before
	// it produces to them.
	TransactionV1 TransactionVersion = 1
	// TransactionV2 gives each transaction a new epoch. The leader of a partition adds the partition to the transaction
	// (KIP-890, part 2).
	TransactionV2 TransactionVersion = 2
)

// ErrTransactionsNeedUpgrade refuses a transactional producer in a cluster whose metadata version is too low. It has the code
// of a missing authorization, because clients do not retry after that code.
var ErrTransactionsNeedUpgrade = Errorf(TransactionalIDAuthorizationFailed,
	"the cluster does not support transactions yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")

// TransactionState is the state of a producer's last transaction, with Kafka's name.
type TransactionState string

// The states of a transaction. See package txn for the transitions.
const (
	TransactionEmpty          TransactionState = "Empty" // the producer has not begun a transaction
	TransactionOngoing        TransactionState = "Ongoing"
	TransactionPrepareCommit  TransactionState = "PrepareCommit" // the commit is decided, but some partitions may not have the marker yet
	TransactionPrepareAbort   TransactionState = "PrepareAbort"
	TransactionCompleteCommit TransactionState = "CompleteCommit"
	TransactionCompleteAbort  TransactionState = "CompleteAbort"
)

// Open reports whether read_committed consumers wait for a transaction in this state.
func (s TransactionState) Open() bool {
	return s == TransactionOngoing || s == TransactionPrepareCommit || s == TransactionPrepareAbort
}

// TransactionRequest is a request that only the coordinator of a transactional id can answer. The comment of each request
// names the type of its reply. InitProducerID is such a request if it has a transactional id; its reply is a
// TransactionProducer.
type TransactionRequest interface {
	// Transaction returns the transactional id that the request concerns.
	Transaction() TransactionalID
}

// TransactionReply answers a TransactionRequest.
type TransactionReply interface {
	// Failure returns the error of the request as a whole, or nil.
	Failure() error
}

// TransactionProducer answers InitProducerID and EndTransaction, with the id and epoch for the producer's next transaction.
type TransactionProducer struct {
	Err  error
	Next ProducerIdentity
}

// AddPartitions adds partitions to the producer's open transaction, and begins a transaction if none is open. The reply is
// AddedPartitions. Either all of Partitions are added, or none.
type AddPartitions struct {
	ID         TransactionalID
	Identity   ProducerIdentity
	Partitions []TopicNamePartition
	// VerifyOnly means that the coordinator adds nothing, and returns an error for each partition that is not in the
	// transaction.
	VerifyOnly bool
	Version    TransactionVersion
	// Also may have all partitions of a produce request. In TransactionV2, the leader of each of these
	// partitions sends AddPartitions. The first AddPartitions adds all partitions in this field, so the coordinator appends only one
	// record to its log. The coordinator ignores partitions in this field that do not exist. The reply has no results for this field.
	Also []TopicNamePartition
}

// AddedPartitions answers AddPartitions, with one result for each partition in the same order.
type AddedPartitions struct {
	Err              error
	Errs             []error
	CoordinatorEpoch int32 // leader epoch of the coordinator's partition, as in the markers
}

// AddGroupOffsets announces that a transaction will commit offsets of a group. It adds the group's partition of the offsets
// topic to the transaction. The reply is AddedPartitions. Only clients of TransactionV1 send it.
type AddGroupOffsets struct {
	ID       TransactionalID
	Identity ProducerIdentity
	Group    GroupID
}

// EndTransaction commits or aborts a transaction. The coordinator answers with TransactionProducer once the record with the
// decision is committed in its log. At that time, some partitions may not have the marker yet.
type EndTransaction struct {
	ID       TransactionalID
	Identity ProducerIdentity
	Commit   bool
	Version  TransactionVersion
}

// DescribeTransaction asks for the state of a transactional id. The reply is TransactionDescription.
type DescribeTransaction struct{ ID TransactionalID }

// TransactionDescription answers DescribeTransaction.
type TransactionDescription struct {
	Err         error
	ID          TransactionalID
	Coordinator BrokerID
	State       TransactionState
	Identity    ProducerIdentity
	Timeout     time.Duration
	Started     time.Time // zero if no transaction is open
	Partitions  []TopicNamePartition
	ClientID    string // client id of the client that last initialized the producer; "" if unknown
	ClientHost  string
}

// ListTransactions asks a broker for the transactional ids that it coordinates. In the native protocol, the reply also has the
// transactional ids that other brokers coordinate. The fields are filters. An empty filter selects all ids.
type ListTransactions struct {
	States    []string
	Producers []ProducerID
	OpenFor   time.Duration // select only transactions that have been open for longer than OpenFor; 0 selects all ids
	Pattern   string        // a regular expression for the whole transactional id (KIP-1152)
}

// TransactionList answers ListTransactions, sorted by id. If Err is set, some transactions are missing.
type TransactionList struct {
	Err          error
	Transactions []ListedTransaction
}

// ListedTransaction is an element of a TransactionList.
type ListedTransaction struct {
	ID          TransactionalID
	Producer    ProducerID
	State       TransactionState
	Coordinator BrokerID
	Started     time.Time // zero if no transaction is open
}

// OpenTransactions are the open transactions of the cluster, for the console.
type OpenTransactions struct {
	Err          error             // why transactions may be missing, or nil
	Transactions []OpenTransaction // oldest first
	LeftOut      int               // number of younger transactions that the list leaves out because it would be too long
}

// OpenTransaction describes a transaction that has not ended. read_committed consumers wait for its end.
type OpenTransaction struct {
	TransactionDescription

	// Hanging means that no coordinator will end the transaction: an operator must abort it. The description then has only
	// the producer, the partitions, and Started: the time when consumers began to wait.
	Hanging bool
}

// WriteMarkers asks the leaders of partitions to end transactions in their logs. Coordinators send it. Operators send it to
// abort a hanging transaction, which no coordinator will end. The reply is WrittenMarkers.
type WriteMarkers struct{ Markers []TransactionMarker }

// TransactionMarker is a control record that ends the transaction of a producer in several partitions.
type TransactionMarker struct {
	Identity         ProducerIdentity
	CoordinatorEpoch int32 // leader epoch of the coordinator's partition; may be -1 if an operator aborts the transaction
	Commit           bool
	Version          TransactionVersion
	Partitions       []TopicNamePartition
}

// CheckClient validates a marker that a client has sent. The parameter "latest" is the highest coordinator epoch that the marker may have.
//
//   - The marker must not commit, because a client cannot know whether the transaction is committed in all other partitions.
//   - The marker must not have a higher coordinator epoch than the producer's last marker in the partition. Otherwise the
//     leader would refuse the markers of the real coordinator, and read_committed consumers would wait forever.
func (m *TransactionMarker) CheckClient(latest int32) error {
	switch {
	case m.Commit:
		return Errorf(InvalidRequest, "clients may only write markers that abort")
	case m.CoordinatorEpoch > latest:
		return Errorf(InvalidRequest, "the marker has coordinator epoch %d, but a client's marker for producer %d may have at most %d",
			m.CoordinatorEpoch, m.Identity.Producer, latest)
	}
	return nil
}

// CheckClientEpoch refuses a client's marker that would fence the producer in this partition for a long time. If the
// producer now has epoch 7 there, the marker may have at most epoch 8, because markers of TransactionV2 have the next
// epoch. CheckClientEpoch accepts lower epochs, which the leader refuses later.
func CheckClientEpoch(marker ProducerIdentity, present ProducerEpoch) error {
	if int(marker.Epoch) > int(present)+1 {
		return Errorf(InvalidRequest, "the marker has producer epoch %d, but producer %d is in epoch %d", marker.Epoch, marker.Producer, present)
	}
	return nil
}

// WrittenMarkers answers WriteMarkers, with one element for each marker in the same order.
type WrittenMarkers struct{ Markers []WrittenMarker }

// WrittenMarker has the result of a marker for each of its partitions, in the same order. A result is nil once the marker is
// committed.
type WrittenMarker struct{ Errs []error }

// Result returns the result of the i-th marker in its j-th partition. If the answer has too few results, Result returns an error.
func (w *WrittenMarkers) Result(i, j int) error {
	if i >= len(w.Markers) || j >= len(w.Markers[i].Errs) {
		return Errorf(UnknownServerError, "the result of a marker is missing")
	}
	return w.Markers[i].Errs[j]
}

// DescribeProducers asks the leader of a partition for its idempotent and transactional producers. The reply is
// DescribedProducers.
type DescribeProducers struct {
	Topic     TopicID
	Partition int32
}

// DescribedProducers answers DescribeProducers, sorted by producer id.
type DescribedProducers struct{ Producers []ProducerState }

// TransactionalCommit identifies the transaction to which a commit of offsets belongs.
type TransactionalCommit struct {
	ID       TransactionalID
	Identity ProducerIdentity
	Version  TransactionVersion
}

// Transaction implements TransactionRequest. It returns "" for an idempotent producer without transactions.
func (q *InitProducerID) Transaction() TransactionalID {
	if q.TransactionalID == nil {
		return ""
	}
	return TransactionalID(*q.TransactionalID)
}

// Transaction implements TransactionRequest.
func (q *AddPartitions) Transaction() TransactionalID { return q.ID }

// Transaction implements TransactionRequest.
func (q *AddGroupOffsets) Transaction() TransactionalID { return q.ID }

// Transaction implements TransactionRequest.
func (q *EndTransaction) Transaction() TransactionalID { return q.ID }

// Transaction implements TransactionRequest.
func (q *DescribeTransaction) Transaction() TransactionalID { return q.ID }

// Failure implements TransactionReply.
func (r *TransactionProducer) Failure() error { return r.Err }

// Failure implements TransactionReply.
func (r *AddedPartitions) Failure() error { return r.Err }

// Failure implements TransactionReply.
func (r *TransactionDescription) Failure() error { return r.Err }
