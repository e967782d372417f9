package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// fakeTransactions has the requests about transactions that a fakeBackend has received, and the error in its replies.
type fakeTransactions struct {
	asked []any // all requests
	err   error // error of every reply
}

// lastTransactionRequest returns the latest request of type Q about transactions.
func lastTransactionRequest[Q any](b *fakeBackend) Q {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, q := range slices.Backward(b.transactions.asked) {
		if asked, ok := q.(Q); ok {
			return asked
		}
	}
	var none Q
	return none
}

// change calls f, which changes the state of the backend. It holds the lock of the backend, since the server runs at the
// same time.
func (b *fakeBackend) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// transactionRequests returns the number of requests about transactions.
func (b *fakeBackend) transactionRequests() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.transactions.asked)
}

func (b *fakeBackend) note(q any) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.transactions.asked = append(b.transactions.asked, q)
	return b.transactions.err
}

func (b *fakeBackend) FindTransactionCoordinator(context.Context, wire.TransactionalID) (wire.BrokerID, error) {
	return 2, nil
}

func (b *fakeBackend) AskTransaction(_ context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	err := b.note(q)
	switch q := q.(type) {
	case *wire.InitProducerID:
		return &wire.TransactionProducer{Err: err, Next: wire.ProducerIdentity{Producer: 4000, Epoch: q.Epoch + 1}}, nil
	case *wire.EndTransaction:
		return &wire.TransactionProducer{Err: err, Next: wire.ProducerIdentity{Producer: q.Identity.Producer, Epoch: q.Identity.Epoch + 1}}, nil
	case *wire.AddPartitions:
		return &wire.AddedPartitions{Err: err, Errs: make([]error, len(q.Partitions))}, nil
	case *wire.AddGroupOffsets:
		return &wire.AddedPartitions{Err: err, Errs: make([]error, 1)}, nil
	case *wire.DescribeTransaction:
		return &wire.TransactionDescription{
			Err: err, ID: q.ID, Coordinator: 1, State: wire.TransactionOngoing, Identity: wire.ProducerIdentity{Producer: 7, Epoch: 1},
			Timeout: time.Minute, Started: time.UnixMilli(1_700_000_000_000),
			Partitions: []wire.TopicNamePartition{{Topic: "orders", Partition: 0}, {Topic: "orders", Partition: 1}, {Topic: "returns", Partition: 4}},
		}, nil
	}
	return nil, wire.UnknownServerError
}

func (b *fakeBackend) ListTransactions(_ context.Context, q *wire.ListTransactions) wire.TransactionList {
	err := b.note(q)
	return wire.TransactionList{Err: err, Transactions: []wire.ListedTransaction{
		{ID: "payments", Producer: 7, State: wire.TransactionOngoing, Coordinator: 1},
	}}
}

func (b *fakeBackend) WriteMarkers(_ context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	err := b.note(q)
	var written wire.WrittenMarkers
	for i := range q.Markers {
		written.Markers = append(written.Markers, wire.WrittenMarker{Errs: slices.Repeat([]error{err}, len(q.Markers[i].Partitions))})
	}
	return written
}

// fillTransactionRequest sets the fields of a request about transactions.
func fillTransactionRequest(q kmsg.Request, topic wire.Topic) {
	switch q := q.(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		q.TransactionalID, q.ProducerID, q.ProducerEpoch = "payments", 7, 1
		q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic.Name, Partitions: []int32{0, 1}}}
		q.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: "payments", ProducerID: 7, ProducerEpoch: 1,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic.Name, Partitions: []int32{0, 1}}},
		}}
	case *kmsg.AddOffsetsToTxnRequest:
		q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Group = "payments", 7, 1, "billing"
	case *kmsg.EndTxnRequest:
		q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Commit = "payments", 7, 1, true
	case *kmsg.TxnOffsetCommitRequest:
		q.TransactionalID, q.ProducerID, q.ProducerEpoch = "payments", 7, 1
		q.Group, q.Generation, q.MemberID = "billing", 4, "m-1"
		q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic.Name, TopicID: topic.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
			{Partition: 0, Offset: 42, LeaderEpoch: 3, Metadata: kmsg.StringPtr("noted")}, {Partition: 1, Offset: 43, LeaderEpoch: -1},
		}}}
	case *kmsg.WriteTxnMarkersRequest:
		q.Markers = []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: 7, ProducerEpoch: 1, CoordinatorEpoch: -1, TransactionVersion: 2,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic.Name, Partitions: []int32{0, 1}}},
		}}
	case *kmsg.DescribeTransactionsRequest:
		q.TransactionalIDs = []string{"payments"}
	default:
		fillGroupRequest(q, topic)
	}
}
