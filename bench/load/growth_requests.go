package main

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// grown is one of the two clusters of the scenario "growth", with a connection to its first broker, which leads all partitions. It uses no client
// library, because the library's own requests would count as a cost of the event.
type grown struct {
	cluster   *testbed.Cluster
	size      int                       // N or 10 N
	duration  time.Duration             // how long an event is repeated
	measured  []*testbed.Member         // the brokers whose cost counts
	emptyHeap map[*testbed.Member]int64 // live bytes before the cluster was filled

	conn    net.Conn
	kept    []net.Conn // all connections that close must close
	topics  []string   // of fillPartitions
	session int32      // id of the fetch session
	epoch   int32      // of the member that sends heartbeats
}

const (
	eventTopic     = "events" // has one partition, and exists in each cluster
	patienceMillis = 120_000
)

func newGrown(c *testbed.Cluster, size int, duration time.Duration) *grown {
	return &grown{cluster: c, size: size, duration: duration, measured: c.Members, emptyHeap: make(map[*testbed.Member]int64)}
}

func (g *grown) address() string { return g.cluster.Members[0].Kafka() }

// open connects to the cluster, and creates the topic eventTopic.
func (g *grown) open(ctx context.Context) (err error) {
	if g.conn, err = g.keepConnection(ctx); err != nil {
		return err
	}
	return g.createTopics(1, eventTopic)
}

func (g *grown) close() {
	for _, conn := range g.kept {
		_ = conn.Close() // the cluster is about to be killed
	}
}

// inParallel calls do with the numbers below a count. Each of its goroutines has a copy of g with a connection of its own.
func (g *grown) inParallel(count int, do func(g *grown, n int) error) error {
	const connections = 16
	var all errgroup.Group
	for first := range min(connections, count) {
		all.Go(func() (err error) {
			own := *g
			if own.conn, err = connect(context.Background(), g.address()); err != nil {
				return err
			}
			defer own.conn.Close() //nolint:errcheck // all answers have arrived
			for n := first; n < count && err == nil; n += connections {
				err = do(&own, n)
			}
			return err
		})
	}
	return all.Wait()
}

// ask sends a request, and repeats it while the answer has a retriable error.
func (g *grown) ask(q kmsg.Request) (kmsg.Response, error) {
	if err := g.conn.SetDeadline(time.Now().Add(patienceMillis * time.Millisecond)); err != nil {
		return nil, err
	}
	for {
		answer, err := ask(g.conn, q)
		if err == nil {
			err = errorIn(reflect.ValueOf(answer).Elem())
		}
		if err == nil {
			return answer, nil
		}
		if !kerr.IsRetriable(err) {
			return nil, fmt.Errorf("%s: %w", kmsg.NameForKey(q.Key()), err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// call is like ask, for a caller that needs no answer.
func (g *grown) call(q kmsg.Request) error {
	_, err := g.ask(q)
	return err
}

// errorIn returns the error of the first field "ErrorCode" in an answer that is not 0.
func errorIn(v reflect.Value) error {
	if v.Kind() != reflect.Struct {
		return nil
	}
	if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return kerr.ErrorForCode(int16(code.Int()))
	}
	for _, field := range v.Fields() {
		if field.Kind() != reflect.Slice {
			continue
		}
		for i := range field.Len() {
			if err := errorIn(field.Index(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

// brokerIDs returns the ids of the brokers, that of the leader first.
func (g *grown) brokerIDs() (ids []int32) {
	for _, m := range g.cluster.Members {
		ids = append(ids, m.ID())
	}
	return ids
}

// createTopics creates topics with a replica on each broker.
func (g *grown) createTopics(partitions int32, names ...string) error {
	var assignment []kmsg.CreateTopicsRequestTopicReplicaAssignment
	for n := range partitions {
		assignment = append(assignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: n, Replicas: g.brokerIDs()})
	}
	for some := range slices.Chunk(names, 100) {
		q := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: patienceMillis}
		for _, name := range some {
			q.Topics = append(q.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: assignment})
		}
		if err := g.call(q); err != nil {
			return err
		}
	}
	return nil
}

func (g *grown) configure(kind kmsg.ConfigResourceType, name, key, value string) error {
	return g.call(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}})
}

// removeFollower reassigns the n-th partition of the last topic of fillPartitions to its leader alone.
func (g *grown) removeFollower(n int) error {
	partition := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(n % topicPartitions), Replicas: g.brokerIDs()[:1]}
	return g.call(&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: patienceMillis, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: g.topics[len(g.topics)-1], Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{partition},
	}}})
}

// smallBatch returns a batch with one record of 100 bytes. It is the first batch of its producer.
func smallBatch(producer wire.ProducerID) []byte {
	var b record.Builder
	b.Reset(record.None, 0, false)
	b.Append(time.Now().UnixMilli(), nil, make([]byte, 100), nil)
	if producer == wire.NoProducer {
		return b.Finish(producer, -1, -1)
	}
	return b.Finish(producer, 0, 0)
}

// produce appends a batch with acks=all, and returns its offset.
func (g *grown) produce(topic string, partition int32, batch []byte) (int64, error) {
	answer, err := g.ask(&kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: patienceMillis, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}})
	if err != nil {
		return 0, err
	}
	return answer.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset, nil
}

// produceAs appends the first batch of an idempotent producer to eventTopic.
func (g *grown) produceAs(producer int) error {
	_, err := g.produce(eventTopic, 0, smallBatch(wire.ProducerID(producer)))
	return err
}

// deleteRecords deletes the records of eventTopic up to an offset, inclusive.
func (g *grown) deleteRecords(last int) error {
	return g.call(&kmsg.DeleteRecordsRequest{TimeoutMillis: patienceMillis, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: eventTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: int64(min(last+1, g.size))}},
	}}})
}

// fetchOf returns a request that fetches the first partitions of each topic from the same offset, and begins a session.
func fetchOf(partitions int32, offset int64, topics ...string) *kmsg.FetchRequest {
	var each []kmsg.FetchRequestTopicPartition
	for n := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = n
		p.FetchOffset = offset
		p.PartitionMaxBytes = 1 << 20
		each = append(each, p)
	}
	q := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, MinBytes: 1, MaxBytes: 50 << 20}
	for _, topic := range topics {
		q.Topics = append(q.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: each})
	}
	return q
}

func (g *grown) initProducer(transactionalID *string) error {
	return g.call(&kmsg.InitProducerIDRequest{Version: 1, TransactionalID: transactionalID, TransactionTimeoutMillis: 60_000})
}

// commit commits an offset for the first partitions of groupTopic, in a group without members.
func (g *grown) commit(group int, partitions int32, offset int64) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: groupTopic}
	for n := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: n, Offset: offset, LeaderEpoch: -1})
	}
	return g.call(&kmsg.OffsetCommitRequest{Version: 7, Group: fmt.Sprint("group-", group), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}})
}

// join adds a member that subscribes to eventTopic to a group (KIP-848).
func (g *grown) join(group int) error { return g.call(joinOf(group)) }

func joinOf(group int) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: fmt.Sprint("group-", group), MemberID: "member", RebalanceTimeoutMillis: patienceMillis,
		SubscribedTopicNames: []string{eventTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

// heartbeat sends a heartbeat of the member of a group. The first call joins again, to learn the member's epoch.
func (g *grown) heartbeat(group int) error {
	q := joinOf(group)
	if g.epoch > 0 {
		q.MemberEpoch = g.epoch
		q.RebalanceTimeoutMillis = -1
		q.SubscribedTopicNames = nil
		q.Topics = nil
	}
	answer, err := g.ask(q)
	if err != nil {
		return err
	}
	g.epoch = answer.(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch
	return nil
}
