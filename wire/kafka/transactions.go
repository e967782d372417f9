package kafka

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// transactionMillis is how long the coordinator of a transaction may take to answer, in milliseconds. Kafka's requests to this coordinator
// have no field for such a limit. InitProducerId may take long, since the coordinator first aborts the open transaction of an earlier
// producer with the same transactional id.
const transactionMillis = 10_000

// For each API, the first version that uses version 2 of the transaction protocol (KIP-890). In version 2 of the protocol, the broker adds
// partitions and groups to the transaction, and EndTxn returns a new epoch. Clients use version 2 if ApiVersions returns level 2 of the
// feature transaction.version.
const (
	produceTransactionsV2      = 12
	txnOffsetCommitV2          = 5
	endTxnV2                   = 5
	addPartitionsToTxnByBroker = 4 // only Kafka's brokers send versions 4 and later
)

// versionOf returns the version of the transaction protocol that a request uses. The parameter "version" is the API version
// of the request. sinceV2 is the first API version that uses version 2 of the protocol.
func versionOf(version, sinceV2 int16) wire.TransactionVersion {
	if version >= sinceV2 {
		return wire.TransactionV2
	}
	return wire.TransactionV1
}

func identityOf(producer int64, epoch int16) wire.ProducerIdentity {
	return wire.ProducerIdentity{Producer: wire.ProducerID(producer), Epoch: wire.ProducerEpoch(epoch)}
}

var errNoTransactionalID = wire.Errorf(wire.InvalidRequest, "the transactional id is empty")

// askTransaction sends q to the coordinator of its transactional id, if the client has the permissions for this request. It returns the
// reply, which is never nil.
func askTransaction[T any, P interface {
	*T
	wire.TransactionReply
}](ctx context.Context, c *conn, q wire.TransactionRequest,
) (P, error) {
	reply, err := c.client().AskTransaction(ctx, q, c.askTransactionCoordinator)
	return replyOf[T, P](q, reply, err)
}

// askTransactionCoordinator sends q to the coordinator of its transactional id. The caller has checked the permissions of the client.
func (c *conn) askTransactionCoordinator(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	if err := c.checkTransaction(q.Transaction()); err != nil {
		return nil, err
	}
	return c.server.backend.AskTransaction(ctx, q)
}

// checkTransaction returns the error of checkTransactions, or an error if the transactional id is empty.
func (c *conn) checkTransaction(id wire.TransactionalID) error {
	if err := c.checkTransactions(); err != nil {
		return err
	}
	if id == "" {
		c.refuse(badTransactional, errNoTransactionalID)
		return errNoTransactionalID
	}
	return nil
}

// checkTransactions returns an error until the operator has finished the cluster's upgrade from a version without transactions.
func (c *conn) checkTransactions() error {
	if c.server.backend.View().TransactionVersion() != 0 {
		return nil
	}
	c.refuse(badTransactional, wire.ErrTransactionsNeedUpgrade)
	return wire.ErrTransactionsNeedUpgrade
}

// For each API, the first version in which clients know the code PRODUCER_FENCED (KIP-588) or TRANSACTION_ABORTABLE (KIP-890). An API that is
// not in knowsFenced never returns PRODUCER_FENCED. An API that is not in knowsAbortable returns TRANSACTION_ABORTABLE in every version.
var (
	knowsFenced    = map[int16]int16{keyInitProducerID: 4, keyAddPartitionsToTxn: 2, keyAddOffsetsToTxn: 2, keyEndTxn: 2}
	knowsAbortable = map[int16]int16{keyProduce: 11, keyTxnOffsetCommit: 4}
)

// transactionCode replaces a code that clients do not expect in this version of the API. The new code must make the
// client retry after a temporary error, but not after a permanent one.
func transactionCode(key, version int16, code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case wire.ProducerFenced:
		if since, known := knowsFenced[key]; !known || version < since {
			return wire.InvalidProducerEpoch
		}
	case wire.TransactionAbortable:
		if version < knowsAbortable[key] {
			return wire.InvalidTxnState
		}
	default:
	}
	switch key {
	case keyProduce:
		return codeForProducer(version, code)
	case keyTxnOffsetCommit:
		return codeForTxnOffsetCommit(version, code)
	case keyWriteTxnMarkers:
		if isCoordinatorMoving(code) { // the marker is for a partition of __consumer_offsets, and the group coordinator is loading or has moved
			return wire.NotLeaderOrFollower
		}
	}
	return code
}

// codeForProducer returns NOT_ENOUGH_REPLICAS for the temporary errors of a coordinator. Producers retry after this code without a refresh
// of their metadata.
func codeForProducer(version int16, code wire.ErrorCode) wire.ErrorCode {
	if isCoordinatorMoving(code) || code == wire.NetworkException || code == wire.ConcurrentTransactions && version < produceTransactionsV2 {
		return wire.NotEnoughReplicas
	}
	return code
}

func codeForTxnOffsetCommit(version int16, code wire.ErrorCode) wire.ErrorCode {
	if code == wire.NetworkException {
		code = wire.CoordinatorLoadInProgress
	}
	switch {
	case code == wire.CoordinatorLoadInProgress && version < 2: // old producers fail after COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296)
		return wire.CoordinatorNotAvailable
	case (code == wire.GroupIDNotFound || code == wire.StaleMemberEpoch) && version < txnOffsetCommitTopicIDs:
		return wire.IllegalGeneration // old producers do not expect these codes (KIP-1319)
	}
	return code
}

func isCoordinatorMoving(code wire.ErrorCode) bool {
	return code == wire.CoordinatorLoadInProgress || code == wire.CoordinatorNotAvailable || code == wire.NotCoordinator
}
