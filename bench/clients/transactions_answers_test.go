package clients

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/wire"
	batches "github.com/troupe-mq/troupe/wire/record"
)

// Apache Kafka 4.4 gives the same answers, except where the field "kafka" is set.
func TestTransactionRequestsGetKafkaAnswers(t *testing.T) {
	t.Parallel()
	onTroupeAndKafka(t, func(t *testing.T, b testedBroker) {
		b.newRawClient(t).awaitTransactionCoordinators()
		for _, c := range transactionRequests {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				a := b.newRawClient(t)
				a.limitVersions(c.versions)
				x := &transactor{rawClient: a, name: a.topic}
				if got, want := c.ask(x), b.expects(c.want, c.kafka); got != want {
					t.Errorf("answer = %s, want %s", got, want)
				}
				if x.refused {
					x.wantOnlyAccepted()
				}
			})
		}
	})
}

// awaitTransactionCoordinators waits until the broker has loaded all 50 partitions of the topic for transactions. Until then,
// ListTransactions fails.
func (a *rawClient) awaitTransactionCoordinators() {
	a.t.Helper()
	for i := range 50 {
		x := &transactor{rawClient: a, name: string(rune('A' + i))} // consecutive letters belong to consecutive partitions
		if got := x.init(nil); got != "NONE" {
			a.t.Fatalf("error of InitProducerId for %s = %s, want none", x.name, got)
		}
	}
}

// versions has the highest version of each API that a client uses.
type versions map[kmsg.Key]int16

// beforeV2 has the highest versions of clients that do not support version 2 of the transaction protocol (KIP-890).
var beforeV2 = versions{kmsg.Produce: 11, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4}

// asBroker allows version 5 of AddPartitionsToTxn. Only brokers use the versions 4 and 5.
var asBroker = versions{kmsg.AddPartitionsToTxn: 5}

func (a *rawClient) limitVersions(limits versions) {
	a.t.Helper()
	most := kversion.V4_4_0()
	most.SetMaxKeyVersion(kmsg.AddPartitionsToTxn.Int16(), 3)
	for key, version := range limits {
		most.SetMaxKeyVersion(key.Int16(), version)
	}
	a.client = connect(a.t, a.address, kgo.MaxVersions(most))
}

// transactor is a transactional producer that sends single requests.
type transactor struct {
	*rawClient
	name     string // transactional id
	producer int64
	epoch    int16
	sequence int32
	accepted int  // number of produced records
	refused  bool // whether the leader has refused a record
}

// wantOnlyAccepted fails the test if the partition has a record that the leader has refused.
func (x *transactor) wantOnlyAccepted() {
	x.t.Helper()
	reader := franz{x.address}
	produce(x.t, reader, request{Topic: x.topic, Codec: "none", Acks: "all", Records: textRecords("end")}) // a refused record would come before this one
	wantTexts(x.t, reader, request{Topic: x.topic}, append(slices.Repeat([]string{"value"}, x.accepted), "end")...)
}

// The list "temporary" has the errors after which a client repeats its request.
var temporary = []*kerr.Error{
	kerr.ConcurrentTransactions, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.NotEnoughReplicas,
	kerr.NotLeaderForPartition,
}

// afterTemporaryErrors repeats a request while the answer is a temporary error. Brokers return such errors, for
// example, while the previous transaction is being completed.
func afterTemporaryErrors(x *transactor, do func() string) string {
	x.t.Helper()
	var got string
	for deadline := time.Now().Add(settleLimit); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		got = do()
		if !slices.ContainsFunc(temporary, func(code *kerr.Error) bool { return got == code.Message }) {
			return got
		}
	}
	return got
}

// init gets the next epoch of the producer.
func (x *transactor) init(change func(*kmsg.InitProducerIDRequest)) string {
	x.t.Helper()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = 1, []string{x.name}
	afterTemporaryErrors(x, func() string {
		return named(ask[*kmsg.FindCoordinatorResponse](x.rawClient, find).Coordinators[0].ErrorCode)
	})
	q := kmsg.NewPtrInitProducerIDRequest()
	q.TransactionalID, q.TransactionTimeoutMillis = &x.name, 60_000
	if change != nil {
		change(q)
	}
	return afterTemporaryErrors(x, func() string {
		a := ask[*kmsg.InitProducerIDResponse](x.rawClient, q)
		if a.ErrorCode == 0 {
			x.producer, x.epoch, x.sequence = a.ProducerID, a.ProducerEpoch, 0
		}
		return named(a.ErrorCode)
	})
}

func (x *transactor) add(change func(*kmsg.AddPartitionsToTxnRequest)) string {
	x.t.Helper()
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch = x.name, x.producer, x.epoch
	q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: x.topic, Partitions: []int32{0}}}
	if change != nil {
		change(q)
	}
	return afterTemporaryErrors(x, func() string {
		var codes []string
		for _, t := range ask[*kmsg.AddPartitionsToTxnResponse](x.rawClient, q).Topics {
			for _, p := range t.Partitions {
				codes = append(codes, named(p.ErrorCode))
			}
		}
		slices.Sort(codes) // Kafka may return the partitions in another order
		return strings.Join(codes, " ")
	})
}

// addAsBroker sends the form of AddPartitionsToTxn that brokers use. It adds or verifies the partitions twice:
// for the transactional id of x, and for an unknown one. It returns the error code of the whole answer, and then the codes
// of all partitions.
func (x *transactor) addAsBroker(verifyOnly bool, partitions ...int32) string {
	x.t.Helper()
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	for _, id := range []string{x.name, x.name + "-not"} {
		q.Transactions = append(q.Transactions, kmsg.AddPartitionsToTxnRequestTransaction{
			TransactionalID: id, ProducerID: x.producer, ProducerEpoch: x.epoch, VerifyOnly: verifyOnly,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: x.topic, Partitions: partitions}},
		})
	}
	a := ask[*kmsg.AddPartitionsToTxnResponse](x.rawClient, q)
	slices.SortFunc(a.Transactions, func(p, q kmsg.AddPartitionsToTxnResponseTransaction) int {
		return cmp.Compare(p.TransactionalID, q.TransactionalID)
	})
	codes := []string{named(a.ErrorCode)}
	for _, added := range a.Transactions {
		results := added.Topics[0].Partitions
		slices.SortFunc(results, func(p, q kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int {
			return cmp.Compare(p.Partition, q.Partition)
		})
		for _, p := range results {
			codes = append(codes, named(p.ErrorCode))
		}
	}
	return strings.Join(codes, " ")
}

func (x *transactor) addOffsets(change func(*kmsg.AddOffsetsToTxnRequest)) string {
	x.t.Helper()
	q := kmsg.NewPtrAddOffsetsToTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Group = x.name, x.producer, x.epoch, x.name
	if change != nil {
		change(q)
	}
	return afterTemporaryErrors(x, func() string { return named(ask[*kmsg.AddOffsetsToTxnResponse](x.rawClient, q).ErrorCode) })
}

// batch describes a produced batch of one record.
type batch struct {
	producer wire.ProducerID
	epoch    wire.ProducerEpoch
	sequence wire.Sequence
	ahead    time.Duration // by how much the timestamp is ahead of the clock
	plain    bool          // whether the batch lacks the transactional flag
	unnamed  bool          // whether the request lacks the transactional id
}

func (x *transactor) produce(change func(*batch)) string {
	x.t.Helper()
	b := batch{producer: wire.ProducerID(x.producer), epoch: wire.ProducerEpoch(x.epoch), sequence: wire.Sequence(x.sequence)}
	if change != nil {
		change(&b)
	}
	var builder batches.Builder
	builder.Reset(batches.None, 0, !b.plain)
	builder.Append(time.Now().Add(b.ahead).UnixMilli(), nil, []byte("value"), nil)
	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 10_000
	if !b.unnamed {
		q.TransactionID = &x.name
	}
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: x.topic, TopicID: x.id, Partitions: []kmsg.ProduceRequestTopicPartition{
		{Records: builder.Finish(b.producer, b.epoch, b.sequence)},
	}}}
	return afterTemporaryErrors(x, func() string {
		p := ask[*kmsg.ProduceResponse](x.rawClient, q).Topics[0].Partitions[0]
		if p.ErrorCode == 0 {
			x.sequence++
			x.accepted++
		} else {
			x.refused = true
		}
		return named(p.ErrorCode)
	})
}

// end ends the transaction. It returns the error code, and by how much the producer epoch has risen.
func (x *transactor) end(commit bool, change func(*kmsg.EndTxnRequest)) string {
	x.t.Helper()
	q := kmsg.NewPtrEndTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Commit = x.name, x.producer, x.epoch, commit
	if change != nil {
		change(q)
	}
	return afterTemporaryErrors(x, func() string {
		a := ask[*kmsg.EndTxnResponse](x.rawClient, q)
		if a.ErrorCode != 0 || a.ProducerEpoch < 0 {
			return named(a.ErrorCode)
		}
		return fmt.Sprintf("NONE +%d", a.ProducerEpoch-x.epoch)
	})
}

func (x *transactor) commitOffset(change func(*kmsg.TxnOffsetCommitRequest)) string {
	x.t.Helper()
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Group = x.name, x.producer, x.epoch, x.name
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = 5
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: x.topic, TopicID: x.id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
	if change != nil {
		change(q)
	}
	return afterTemporaryErrors(x, func() string {
		return named(ask[*kmsg.TxnOffsetCommitResponse](x.rawClient, q).Topics[0].Partitions[0].ErrorCode)
	})
}

// latest returns the high watermark for isolation 0 (read_uncommitted), and the last stable offset for 1 (read_committed).
func (x *transactor) latest(isolation int8) int64 {
	x.t.Helper()
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID, q.IsolationLevel = -1, isolation
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = -1
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: x.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return ask[*kmsg.ListOffsetsResponse](x.rawClient, q).Topics[0].Partitions[0].Offset
}

// mark writes an abort marker, as the tool kafka-transactions does.
func (x *transactor) mark(change func(*kmsg.WriteTxnMarkersRequestMarker)) string {
	x.t.Helper()
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch = x.producer, x.epoch, -1
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: x.topic, Partitions: []int32{0}}}
	if change != nil {
		change(&m)
	}
	q := kmsg.NewPtrWriteTxnMarkersRequest()
	q.Markers = []kmsg.WriteTxnMarkersRequestMarker{m}
	return named(ask[*kmsg.WriteTxnMarkersResponse](x.rawClient, q).Markers[0].Topics[0].Partitions[0].ErrorCode)
}

// begun returns a function that initializes the producer, and then calls ask.
func begun(ask func(*transactor) string) func(*transactor) string {
	return func(x *transactor) string {
		if got := x.init(nil); got != "NONE" {
			return "init: " + got
		}
		return ask(x)
	}
}

// opened returns a function that begins a transaction, writes a record in it, and then calls ask.
func opened(ask func(*transactor) string) func(*transactor) string {
	return begun(func(x *transactor) string {
		if got := x.add(nil) + " " + x.produce(nil); got != "NONE NONE" {
			return "begin: " + got
		}
		return ask(x)
	})
}

var transactionRequests = []struct {
	name     string
	versions versions
	ask      func(*transactor) string
	want     string
	kafka    string // Kafka's answer if it differs, or ""
}{
	{"init: no timeout", nil, func(x *transactor) string {
		return x.init(func(q *kmsg.InitProducerIDRequest) { q.TransactionTimeoutMillis = 0 })
	}, "INVALID_TRANSACTION_TIMEOUT", ""},
	{"init: a timeout that is too long", nil, func(x *transactor) string {
		return x.init(func(q *kmsg.InitProducerIDRequest) { q.TransactionTimeoutMillis = 15*60_000 + 1 })
	}, "INVALID_TRANSACTION_TIMEOUT", ""},
	{"init: an empty transactional id", nil, func(x *transactor) string {
		return x.init(func(q *kmsg.InitProducerIDRequest) { q.TransactionalID = new(string) })
	}, "INVALID_REQUEST", ""},
	{"init: a very long transactional id", nil, func(x *transactor) string {
		x.name = strings.Repeat("x", 30_000)
		return x.init(nil)
	}, "INVALID_REQUEST", "NONE"},
	{"init: an unknown transactional id with a producer id", nil, func(x *transactor) string {
		return x.init(func(q *kmsg.InitProducerIDRequest) { q.ProducerID, q.ProducerEpoch = 5, 2 })
	}, "NONE", ""},
	{"init: another producer id", nil, begun(func(x *transactor) string {
		return x.init(func(q *kmsg.InitProducerIDRequest) { q.ProducerID, q.ProducerEpoch = x.producer+1000, 0 })
	}), "PRODUCER_FENCED", ""},
	{"init: the same epoch twice, and once more after another producer has started", nil, begun(func(x *transactor) string {
		first := x.epoch
		var got []string
		for range 2 {
			got = append(got, x.init(func(q *kmsg.InitProducerIDRequest) { q.ProducerID, q.ProducerEpoch = x.producer, first }), fmt.Sprint(x.epoch-first))
		}
		got = append(got, x.init(nil), x.init(func(q *kmsg.InitProducerIDRequest) { q.ProducerID, q.ProducerEpoch = x.producer, first }))
		return strings.Join(got, " ")
	}), "NONE 1 NONE 1 NONE PRODUCER_FENCED", ""},
	{"init: an old epoch in an old version", versions{kmsg.InitProducerID: 3}, begun(func(x *transactor) string {
		first := x.epoch
		x.init(nil)
		x.init(nil)
		return x.init(func(q *kmsg.InitProducerIDRequest) { q.ProducerID, q.ProducerEpoch = x.producer, first })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"init: an open transaction is aborted", nil, opened(func(x *transactor) string {
		return fmt.Sprint(x.init(nil), " ", x.latest(1), x.latest(0))
	}), "NONE 2 2", ""},

	{"add: an unknown transactional id", nil, func(x *transactor) string { x.producer = 5; return x.add(nil) }, "INVALID_PRODUCER_ID_MAPPING", ""},
	{"add: an empty transactional id", nil, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.TransactionalID = "" })
	}), "INVALID_REQUEST", ""},
	{"add: another producer id", nil, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.ProducerID++ })
	}), "INVALID_PRODUCER_ID_MAPPING", ""},
	{"add: an older epoch", nil, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.ProducerEpoch-- })
	}), "PRODUCER_FENCED", ""},
	{"add: a future epoch", nil, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.ProducerEpoch++ })
	}), "PRODUCER_FENCED", ""},
	{"add: an older epoch in an old version", versions{kmsg.AddPartitionsToTxn: 1}, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.ProducerEpoch-- })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"add: an unknown partition", nil, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.Topics[0].Partitions = []int32{0, 7} })
	}), "OPERATION_NOT_ATTEMPTED UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"add: an internal topic", nil, begun(func(x *transactor) string {
		return x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.Topics[0].Topic = "__consumer_offsets" })
	}), "TOPIC_AUTHORIZATION_FAILED", ""},
	{"add: no partition, and a commit", beforeV2, begun(func(x *transactor) string {
		x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.Topics = nil })
		return x.end(true, nil)
	}), "INVALID_TXN_STATE", "NONE"},
	{"add as a broker: verify two partitions, of which one was added", asBroker, begun(func(x *transactor) string {
		return x.produce(nil) + ", " + x.addAsBroker(true, 0, 1)
	}), "NONE, NONE NONE TRANSACTION_ABORTABLE INVALID_PRODUCER_ID_MAPPING INVALID_PRODUCER_ID_MAPPING", ""},
	{"add as a broker: add two partitions, then verify them", asBroker, begun(func(x *transactor) string {
		return x.addAsBroker(false, 0, 1) + ", " + x.addAsBroker(true, 0, 1)
	}), "NONE NONE NONE INVALID_PRODUCER_ID_MAPPING INVALID_PRODUCER_ID_MAPPING, NONE NONE NONE INVALID_PRODUCER_ID_MAPPING INVALID_PRODUCER_ID_MAPPING", ""},
	{"add offsets: an unknown transactional id", nil, func(x *transactor) string { return x.addOffsets(nil) }, "INVALID_PRODUCER_ID_MAPPING", ""},
	{"add offsets: an older epoch", nil, begun(func(x *transactor) string {
		return x.addOffsets(func(q *kmsg.AddOffsetsToTxnRequest) { q.ProducerEpoch-- })
	}), "PRODUCER_FENCED", ""},
	{"add offsets: an older epoch in an old version", versions{kmsg.AddOffsetsToTxn: 1}, begun(func(x *transactor) string {
		return x.addOffsets(func(q *kmsg.AddOffsetsToTxnRequest) { q.ProducerEpoch-- })
	}), "INVALID_PRODUCER_EPOCH", ""},

	{"produce: the leader adds the partition to the transaction", nil, begun(func(x *transactor) string {
		return fmt.Sprint(x.produce(nil), " ", x.latest(1), x.latest(0), " ", x.end(true, nil))
	}), "NONE 0 1 NONE +1", ""},
	{"produce: a partition that was never added", beforeV2, begun(func(x *transactor) string { return x.produce(nil) }), "TRANSACTION_ABORTABLE", ""},
	{"produce: a partition that was never added, in an old version", versions{kmsg.Produce: 10}, begun(func(x *transactor) string { return x.produce(nil) }), "INVALID_TXN_STATE", ""},
	{"produce: an unknown transactional id", nil, func(x *transactor) string { x.producer = 5; return x.produce(nil) }, "INVALID_PRODUCER_ID_MAPPING", ""},
	{"produce: an older epoch", nil, begun(func(x *transactor) string {
		x.init(nil)
		return x.produce(func(b *batch) { b.epoch-- })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"produce: an older epoch, whose transaction was aborted", nil, opened(func(x *transactor) string {
		old := wire.ProducerEpoch(x.epoch)
		x.init(nil)
		return x.produce(func(b *batch) { b.epoch, b.sequence = old, 1 })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"produce: a future epoch", nil, begun(func(x *transactor) string { return x.produce(func(b *batch) { b.epoch++ }) }), "INVALID_PRODUCER_EPOCH", ""},
	{"produce: a first sequence above 0", nil, begun(func(x *transactor) string { return x.produce(func(b *batch) { b.sequence = 3 }) }), "OUT_OF_ORDER_SEQUENCE_NUMBER", ""},
	{"produce: no transactional id", nil, opened(func(x *transactor) string { return x.produce(func(b *batch) { b.unnamed = true }) }), "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", ""},
	{"produce: a batch without the transactional flag during a transaction", nil, opened(func(x *transactor) string { return x.produce(func(b *batch) { b.plain = true }) }), "INVALID_TXN_STATE", ""},
	{"produce: a partition of the previous transaction", beforeV2, opened(func(x *transactor) string {
		x.end(true, nil)
		x.add(func(q *kmsg.AddPartitionsToTxnRequest) { q.Topics[0].Partitions[0] = 1 })
		return x.produce(nil)
	}), "TRANSACTION_ABORTABLE", ""},

	{"end: an unknown transactional id", nil, func(x *transactor) string { return x.end(true, nil) }, "INVALID_PRODUCER_ID_MAPPING", ""},
	{"end: an empty transactional id", nil, begun(func(x *transactor) string { return x.end(true, func(q *kmsg.EndTxnRequest) { q.TransactionalID = "" }) }), "INVALID_REQUEST", ""},
	{"end: an older epoch", nil, opened(func(x *transactor) string { return x.end(true, func(q *kmsg.EndTxnRequest) { q.ProducerEpoch-- }) }), "PRODUCER_FENCED", ""},
	{"end: an older epoch in an old version", versions{kmsg.EndTxn: 1}, opened(func(x *transactor) string {
		return x.end(true, func(q *kmsg.EndTxnRequest) { q.ProducerEpoch-- })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"end: commit without a transaction", nil, begun(func(x *transactor) string { return x.end(true, nil) }), "INVALID_TXN_STATE", ""},
	{"end: commit after the only batch was refused", nil, begun(func(x *transactor) string {
		return x.produce(func(b *batch) { b.ahead = 48 * time.Hour }) + " " + x.end(true, nil)
	}), "INVALID_TIMESTAMP INVALID_TXN_STATE", "INVALID_TIMESTAMP NONE +1"},
	{"end: abort without a transaction", nil, begun(func(x *transactor) string { return x.end(false, nil) }), "NONE +1", ""},
	{"end: commit twice, then abort", nil, opened(func(x *transactor) string {
		return strings.Join([]string{x.end(true, nil), x.end(true, nil), x.end(false, nil)}, " ")
	}), "NONE +1 NONE +1 INVALID_TXN_STATE", ""},
	{"end: abort twice, then commit", nil, opened(func(x *transactor) string {
		return strings.Join([]string{x.end(false, nil), x.end(false, nil), x.end(true, nil)}, " ")
	}), "NONE +1 NONE +1 INVALID_TXN_STATE", ""},
	{"end: without a transaction, before version 2 of the protocol", beforeV2, begun(func(x *transactor) string { return x.end(true, nil) + " " + x.end(false, nil) }), "INVALID_TXN_STATE INVALID_TXN_STATE", ""},
	{"end: commit twice, then abort, before version 2 of the protocol", beforeV2, opened(func(x *transactor) string {
		return strings.Join([]string{x.end(true, nil), x.end(true, nil), x.end(false, nil)}, " ")
	}), "NONE NONE INVALID_TXN_STATE", ""},

	{"commit offsets: the coordinator adds the group to the transaction", nil, begun(func(x *transactor) string { return x.commitOffset(nil) + " " + x.end(true, nil) }), "NONE NONE +1", ""},
	{"commit offsets: a group that was never added", beforeV2, begun(func(x *transactor) string { return x.commitOffset(nil) }), "TRANSACTION_ABORTABLE", ""},
	{"commit offsets: a group that was never added, in an old version", versions{kmsg.TxnOffsetCommit: 3}, begun(func(x *transactor) string { return x.commitOffset(nil) }), "INVALID_TXN_STATE", ""},
	{"commit offsets: an unknown transactional id", nil, func(x *transactor) string { return x.commitOffset(nil) }, "INVALID_PRODUCER_ID_MAPPING", ""},
	{"commit offsets: an older epoch", nil, begun(func(x *transactor) string {
		x.init(nil)
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.ProducerEpoch-- })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"commit offsets: a member of a group that does not exist", nil, begun(func(x *transactor) string {
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.MemberID, q.Generation = "nobody", 3 })
	}), "ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND"},
	{"commit offsets: a member of a group that does not exist, in an old version", versions{kmsg.TxnOffsetCommit: 5}, begun(func(x *transactor) string {
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.MemberID, q.Generation = "nobody", 3 })
	}), "ILLEGAL_GENERATION", ""},
	{"commit offsets: an unknown member", nil, begun(func(x *transactor) string {
		_, generation := x.joined(x.name, nil)
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.MemberID, q.Generation = "nobody", generation })
	}), "UNKNOWN_MEMBER_ID", ""},
	{"commit offsets: an old generation", nil, begun(func(x *transactor) string {
		member, generation := x.joined(x.name, nil)
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.MemberID, q.Generation = member, generation-1 })
	}), "ILLEGAL_GENERATION", ""},
	{"commit offsets: a share group", nil, begun(func(x *transactor) string {
		x.joinShareGroup(x.name)
		return x.commitOffset(nil)
	}), "GROUP_ID_NOT_FOUND", ""},
	{"commit offsets: an unknown topic", nil, begun(func(x *transactor) string {
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.Topics[0].TopicID = [16]byte{1} })
	}), "UNKNOWN_TOPIC_ID", ""},
	{"commit offsets: an unknown topic in an old version", versions{kmsg.TxnOffsetCommit: 5}, begun(func(x *transactor) string {
		return x.commitOffset(func(q *kmsg.TxnOffsetCommitRequest) { q.Topics[0].Topic = "nowhere" })
	}), "UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"fetch offsets: before and after the commit of the transaction", nil, begun(func(x *transactor) string {
		x.commitOffset(nil)
		q := kmsg.NewPtrOffsetFetchRequest()
		q.Groups = []kmsg.OffsetFetchRequestGroup{kmsg.NewOffsetFetchRequestGroup()}
		q.Groups[0].Group = x.name
		q.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: x.topic, TopicID: x.id, Partitions: []int32{0}}}
		var got []string
		for _, q.RequireStable = range []bool{false, true} {
			p := ask[*kmsg.OffsetFetchResponse](x.rawClient, q).Groups[0].Topics[0].Partitions[0]
			got = append(got, fmt.Sprintf("%s:%d", named(p.ErrorCode), p.Offset))
		}
		x.end(true, nil)
		got = append(got, afterTemporaryErrors(x, func() string {
			p := ask[*kmsg.OffsetFetchResponse](x.rawClient, q).Groups[0].Topics[0].Partitions[0]
			if p.ErrorCode == kerr.UnstableOffsetCommit.Code {
				return kerr.ConcurrentTransactions.Message // so afterTemporaryErrors asks again until the marker is written
			}
			return fmt.Sprintf("%s:%d", named(p.ErrorCode), p.Offset)
		}))
		return strings.Join(got, " ")
	}), "NONE:-1 UNSTABLE_OFFSET_COMMIT:-1 NONE:5", ""},

	{"fetch offsets: all stable ones, while the first offset is pending", nil, begun(func(x *transactor) string {
		x.commitOffset(nil)
		q := kmsg.NewPtrOffsetFetchRequest()
		q.RequireStable = true
		q.Groups = []kmsg.OffsetFetchRequestGroup{{Group: x.name, MemberEpoch: -1}}
		for _, t := range ask[*kmsg.OffsetFetchResponse](x.rawClient, q).Groups[0].Topics {
			for _, p := range t.Partitions {
				return named(p.ErrorCode)
			}
		}
		return "no offsets"
	}), "UNSTABLE_OFFSET_COMMIT", "no offsets"},

	{"marker: an open transaction", nil, opened(func(x *transactor) string { return fmt.Sprint(x.mark(nil), " ", x.latest(1)) }), "NONE 2", ""},
	{"marker: an older epoch", nil, begun(func(x *transactor) string {
		x.init(nil)
		x.produce(nil)
		return x.mark(func(m *kmsg.WriteTxnMarkersRequestMarker) { m.ProducerEpoch-- })
	}), "INVALID_PRODUCER_EPOCH", ""},
	{"marker: the present epoch, although version 2 of the protocol requires a higher one", nil, opened(func(x *transactor) string {
		return x.mark(func(m *kmsg.WriteTxnMarkersRequestMarker) { m.TransactionVersion = 2 })
	}), "INVALID_PRODUCER_EPOCH", ""},
	// Troupe refuses the next two markers from clients. wire.TransactionMarker.CheckClient explains why.
	{"marker: a coordinator epoch that is too high", nil, opened(func(x *transactor) string {
		return fmt.Sprint(x.mark(func(m *kmsg.WriteTxnMarkersRequestMarker) { m.CoordinatorEpoch = 1 << 30 }), " ", x.latest(0))
	}), "INVALID_REQUEST 1", "NONE 2"},
	{"marker: commit", nil, opened(func(x *transactor) string {
		return fmt.Sprint(x.mark(func(m *kmsg.WriteTxnMarkersRequestMarker) { m.Committed = true }), " ", x.latest(0))
	}), "INVALID_REQUEST 1", "NONE 2"},
	{"marker: an unknown partition", nil, begun(func(x *transactor) string {
		return x.mark(func(m *kmsg.WriteTxnMarkersRequestMarker) { m.Topics[0].Partitions[0] = 7 })
	}), "UNKNOWN_TOPIC_OR_PARTITION", ""},

	{"describe: an open transaction, an unknown transactional id, and an empty one", nil, opened(func(x *transactor) string {
		q := kmsg.NewPtrDescribeTransactionsRequest()
		q.TransactionalIDs = []string{x.name, x.name + "-not", ""}
		var got []string
		for _, s := range ask[*kmsg.DescribeTransactionsResponse](x.rawClient, q).TransactionStates {
			got = append(got, fmt.Sprintf("%s:%s:%d:%d", named(s.ErrorCode), s.State, s.TimeoutMillis, len(s.Topics)))
		}
		return strings.Join(got, " ")
	}), "NONE:Ongoing:60000:1 TRANSACTIONAL_ID_NOT_FOUND::0:0 INVALID_REQUEST::0:0", ""},
	{"list: by state, producer, duration and pattern", nil, opened(func(x *transactor) string {
		q := kmsg.NewPtrListTransactionsRequest()
		list := func(change func()) string {
			*q = kmsg.NewListTransactionsRequest()
			q.TransactionalIDPattern = kmsg.StringPtr(x.name)
			change()
			a := ask[*kmsg.ListTransactionsResponse](x.rawClient, q)
			return fmt.Sprintf("%s:%d:%d", named(a.ErrorCode), len(a.TransactionStates), len(a.UnknownStateFilters))
		}
		return strings.Join([]string{
			list(func() {}),
			list(func() { q.StateFilters = []string{"Ongoing"} }),
			list(func() { q.StateFilters = []string{"Empty"} }),
			list(func() { q.StateFilters = []string{"Over"} }),
			list(func() { q.ProducerIDFilters = []int64{x.producer} }),
			list(func() { q.ProducerIDFilters = []int64{x.producer + 1_000_000} }),
			list(func() { q.DurationFilterMillis = 3_600_000 }),
			list(func() { q.TransactionalIDPattern = kmsg.StringPtr(x.name[1:]) }),
			list(func() { q.TransactionalIDPattern = kmsg.StringPtr("a(") }),
		}, " ")
	}), "NONE:1:0 NONE:1:0 NONE:0:0 NONE:0:1 NONE:1:0 NONE:0:0 NONE:0:0 NONE:0:0 INVALID_REGULAR_EXPRESSION:0:0", ""},
}
