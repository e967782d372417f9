package txn

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// transaction is the state of one transactional id: its present transaction, or its last one.
type transaction struct {
	id wire.TransactionalID
	value

	emitted   uint64     // value of Coordinator.emitted just after the last record of this id was emitted
	marking   *marking   // progress of the markers; nil unless the state is prepareCommit or prepareAbort
	inherited bool       // a previous coordinator has begun the present transaction
	waiting   []*request // requests that wait for the end of the transaction or for a producer id, oldest first
	delayed   []*request // requests that wait for the end of a halt, oldest first
	needsID   bool       // this transactional id waits for a producer id
	earliest  time.Time  // no timeout aborts the transaction before this time; set when a producer id could not be allocated
	clientID  string     // of the client that sent the last successful InitProducerID; not persisted
	host      string

	alarm time.Time // when Tick checks this id; may be earlier than necessary
	place int       // index in the heap of alarms; -1 if there is no alarm
}

func newTransaction(id wire.TransactionalID) *transaction {
	none := wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}
	return &transaction{id: id, place: -1, value: value{
		identity: none, previous: wire.NoProducer, next: wire.NoProducer, state: unknown, started: -1,
	}}
}

// state is the state of a transaction, with Kafka's numbers.
type state int8

const (
	unknown state = iota - 1 // waits for its first producer id, and is not in the log
	empty
	ongoing
	prepareCommit
	prepareAbort
	completeCommit
	completeAbort
)

var stateNames = [...]wire.TransactionState{
	wire.TransactionEmpty, wire.TransactionOngoing, wire.TransactionPrepareCommit, wire.TransactionPrepareAbort,
	wire.TransactionCompleteCommit, wire.TransactionCompleteAbort,
}

func (s state) valid() bool                 { return s >= 0 && int(s) < len(stateNames) }
func (s state) name() wire.TransactionState { return stateNames[s] }

// prepared returns whether the transaction is decided, and some partitions may lack the marker.
func (s state) prepared() bool { return s == prepareCommit || s == prepareAbort }

// complete returns whether the transaction has ended, and the producer has not begun another one.
func (s state) complete() bool { return s == completeCommit || s == completeAbort }

// committed returns whether the decision is to commit.
func (s state) committed() bool { return s == prepareCommit || s == completeCommit }

// lastEpoch is the highest epoch that a producer gets. The epoch after lastEpoch is only for the marker that ends the
// last transaction of the producer id.
const lastEpoch wire.ProducerEpoch = math.MaxInt16 - 1

// following returns the identity for the producer's next transaction.
func (x *transaction) following() wire.ProducerIdentity {
	if x.next != wire.NoProducer {
		return wire.ProducerIdentity{Producer: x.next, Epoch: 0}
	}
	return x.identity
}

// before returns the previous identity of the present producer. If a request names this identity, the producer has not received
// the answer to its last request, and repeats the request.
func (x *transaction) before() (identity wire.ProducerIdentity, exists bool) {
	switch x.previous {
	case wire.NoProducer:
		return wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}, false
	case x.identity.Producer:
		return wire.ProducerIdentity{Producer: x.previous, Epoch: x.identity.Epoch - 1}, true
	}
	return wire.ProducerIdentity{Producer: x.previous, Epoch: lastEpoch}, true
}

// has returns whether a partition is in the transaction.
func (x *transaction) has(p wire.TopicNamePartition) bool {
	_, found := slices.BinarySearchFunc(x.partitions, p, comparePartitions)
	return found
}

func comparePartitions(a, b wire.TopicNamePartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func sortPartitions(list []wire.TopicNamePartition) { slices.SortFunc(list, comparePartitions) }
