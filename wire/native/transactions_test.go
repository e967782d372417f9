package native_test

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/record"
)

// initialize returns the identity for the first transaction of a producer.
func (p *rawClient) initialize(id string) wire.ProducerIdentity {
	p.t.Helper()
	var next wire.TransactionProducer
	p.ask(wire.KindInitTransactions, &wire.InitProducerID{TransactionalID: &id, TimeoutMillis: 1000, Producer: -1, Epoch: -1, ClientID: "app", ClientHost: "/a.lie"}, &next)
	if next.Err != nil {
		p.t.Fatalf("init transactions: %v", next.Err)
	}
	return next.Next
}

func transactionalBatch(of wire.ProducerIdentity, value string) []byte {
	var b record.Builder
	b.Reset(record.None, 0, true)
	b.Append(time.Now().UnixMilli(), nil, []byte(value), nil)
	return b.Finish(of.Producer, of.Epoch, 0)
}

func TestNativeClientCommitsTransaction(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		topic := b.CreateTopic("t", 1)
		p := connect().greet()
		identity := p.initialize("tx")
		var written wire.ProduceReply
		req := produceTo(topic)
		req.Transaction, req.TransactionVersion = "tx", wire.TransactionV2
		p.ask(wire.KindProduce, req, &written, transactionalBatch(identity, "a")...)
		if written.Err != nil {
			t.Fatal(written.Err)
		}

		var described wire.TransactionDescription
		p.ask(wire.KindDescribeTransaction, &wire.DescribeTransaction{ID: "tx"}, &described)
		if described.State != wire.TransactionOngoing || len(described.Partitions) != 1 || described.ClientID != "app" || described.ClientHost != "/pipe" {
			t.Errorf("described transaction = %+v, want state Ongoing, one partition, client id app and host /pipe", described)
		}
		var listed wire.TransactionList
		p.ask(wire.KindListTransactions, &wire.ListTransactions{States: []string{"ongoing"}}, &listed)
		if listed.Err != nil || len(listed.Transactions) != 1 || listed.Transactions[0].ID != "tx" {
			t.Errorf("listed transactions = %+v, want only the transactional id tx", listed)
		}
		var producers wire.DescribedProducers
		p.ask(wire.KindDescribeProducers, &wire.DescribeProducers{Topic: topic}, &producers)
		if len(producers.Producers) != 1 || producers.Producers[0].CurrentTxnStart != 0 {
			t.Errorf("producers = %+v, want one with a transaction that begins at offset 0", producers)
		}

		// A fetch of committed records waits for the end of the transaction.
		reader := connect().greet()
		fetch := fetchOf(topic, 0, time.Hour)
		fetch.Isolation = wire.ReadCommitted
		reader.send(wire.KindFetch, fetch)
		var next wire.TransactionProducer
		end := &wire.EndTransaction{ID: "tx", Identity: identity, Commit: true, Version: wire.TransactionV2}
		p.ask(wire.KindEndTransaction, end, &next)
		if next.Err != nil || next.Next.Epoch != identity.Epoch+1 {
			t.Errorf("end transaction = %+v, want the next epoch", next)
		}
		var fetched wire.FetchReply
		reader.parse(reader.read(), wire.KindFetch, &fetched)
		if got := fetched.Partitions[0]; got.Err != nil || got.Records.Length == 0 || got.LastStableOffset != 2 {
			t.Errorf("fetch of committed records = %+v, want the record and the marker", got)
		}
	})
}

func TestProduceRefusesBatchThatDoesNotMatchTransactionalID(t *testing.T) {
	bubble(t, nil, func(_ *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect().greet()
		plain := produceTo(b.CreateTopic("t", 1))
		transactional := *plain
		transactional.Transaction, transactional.TransactionVersion = "tx", wire.TransactionV2
		identity := p.initialize("tx")
		for _, c := range []struct {
			req   *wire.ProduceRequest
			batch []byte
			want  wire.ErrorCode
		}{
			{plain, transactionalBatch(identity, "a"), wire.TransactionalIDAuthorizationFailed},
			{&transactional, batch("a"), wire.InvalidTxnState},
		} {
			var reply wire.ProduceReply
			if p.ask(wire.KindProduce, c.req, &reply, c.batch...); wire.Code(reply.Err) != c.want {
				p.t.Errorf("produce with transactional id %q = %v, want %v", c.req.Transaction, reply.Err, c.want)
			}
		}
	})
}

func TestWriteMarkersAcceptsOnlyAbortMarkers(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		b.CreateTopic("t", 1)
		p := connect().greet()
		at := []wire.TopicNamePartition{{Topic: "t"}, {Topic: "t", Partition: 7}}
		p.refused(p.send(wire.KindWriteMarkers, &wire.WriteMarkers{Markers: []wire.TransactionMarker{{Commit: true, CoordinatorEpoch: -1, Partitions: at}}}), wire.InvalidRequest)
		p.refused(p.send(wire.KindWriteMarkers, &wire.WriteMarkers{Markers: []wire.TransactionMarker{{CoordinatorEpoch: 5, Partitions: at}}}), wire.InvalidRequest)
		p.refused(p.send(wire.KindEndTransaction, &wire.EndTransaction{}), wire.InvalidRequest)
		var written wire.WrittenMarkers
		p.ask(wire.KindWriteMarkers, &wire.WriteMarkers{Markers: []wire.TransactionMarker{{CoordinatorEpoch: -1, Partitions: at}}}, &written)
		if len(written.Markers) != 1 || len(written.Markers[0].Errs) != 2 || written.Markers[0].Errs[0] != nil || wire.Code(written.Markers[0].Errs[1]) != wire.UnknownTopicOrPartition {
			t.Errorf("written markers = %+v, want only UNKNOWN_TOPIC_OR_PARTITION for partition 7", written)
		}
	})
}
