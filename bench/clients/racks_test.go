package clients

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/inprocess"
	"github.com/troupe-mq/troupe/cmd/embedded"
)

// racks is a cluster of three brokers in two racks, with a topic of one partition. The leader is in rack a, and one follower is
// in rack b.
type racks struct {
	*inprocess.Bed
	t        *testing.T
	producer *kgo.Client
	near     *embedded.Broker // the follower in rack b
	produced int
}

const racksTopic, racksRecordBytes = "orders", 1000

func startRacks(t *testing.T) *racks {
	t.Helper()
	in := func(rack string) map[string]string {
		return map[string]string{"broker.rack": rack, "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}
	}
	r := &racks{t: t, Bed: inprocess.StartTuned(t, 3, map[int]map[string]string{1: in("a"), 2: in("b"), 3: in("a")})}
	r.near = r.Broker(2)
	r.producer = r.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	create := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = racksTopic, -1, -1
	assigned := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
	for _, b := range r.Brokers() {
		assigned.Replicas = append(assigned.Replicas, int32(b.ID()))
	}
	topic.ReplicaAssignment = append(topic.ReplicaAssignment, assigned)
	create.Topics = append(create.Topics, topic)
	created, err := create.RequestWith(t.Context(), r.producer)
	if err != nil || created.Topics[0].ErrorCode != 0 {
		t.Fatalf("creation of the topic = %+v, %v; want no error", created, err)
	}
	r.AwaitMetadata(r.Broker(1), "all replicas are in sync", func(m *kmsg.MetadataResponse) bool {
		return slices.ContainsFunc(m.Topics, func(described kmsg.MetadataResponseTopic) bool {
			return *described.Topic == racksTopic && len(described.Partitions) == 1 && len(described.Partitions[0].ISR) == 3
		})
	})
	return r
}

func (r *racks) client(opts ...kgo.Opt) *kgo.Client {
	r.t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.Addrs()...), kgo.MetadataMinAge(50 * time.Millisecond)}, opts...)...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(c.Close)
	return c
}

func (r *racks) produce(n int) {
	r.t.Helper()
	for range n {
		value := fmt.Appendf(nil, "%0*d", racksRecordBytes, r.produced)
		r.produced++
		if err := r.producer.ProduceSync(r.t.Context(), &kgo.Record{Topic: racksTopic, Value: value}).FirstErr(); err != nil {
			r.t.Fatal(err)
		}
	}
}

// consume reads all records from an offset on, and checks their order.
func (r *racks) consume(c *kgo.Client, from int) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), answerLimit)
	defer cancel()
	for from < r.produced {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			r.t.Fatalf("next offset to read after %v = %d, want %d", answerLimit, from, r.produced)
		}
		fetches.EachRecord(func(record *kgo.Record) {
			if want := fmt.Sprintf("%0*d", racksRecordBytes, from); string(record.Value) != want || record.Offset != int64(from) {
				r.t.Fatalf("next record = value %.20q at offset %d, want value and offset %d", strings.TrimLeft(string(record.Value), "0"), record.Offset, from)
			}
			from++
		})
	}
}

// served returns how many bytes a broker has sent to consumers from its follower replicas.
func (r *racks) served(b *embedded.Broker) float64 {
	r.t.Helper()
	found, err := testbed.ReadMetrics(r.t.Context(), b.AdminAddr(), "troupe_kafka_follower_fetched_bytes_total")
	if err != nil {
		r.t.Fatal(err)
	}
	return found[0]
}

// expectServed checks how many bytes the brokers have sent as followers. earlierBytes is an earlier result of served for
// the follower in rack b. Since then, this follower must have sent at least the bytes of the given number of records, and
// at most twice as many. The other brokers must have sent none.
func (r *racks) expectServed(earlierBytes float64, records int) {
	r.t.Helper()
	if got, want := r.served(r.near)-earlierBytes, float64(records*racksRecordBytes); got < want || got > 2*want {
		r.t.Errorf("bytes that the follower in rack b has sent = %v, want about %v", got, want)
	}
	for _, b := range []*embedded.Broker{r.Broker(1), r.Broker(3)} {
		if got := r.served(b); got != 0 {
			r.t.Errorf("bytes that broker %d has sent as a follower = %v, want 0", b.ID(), got)
		}
	}
}

// KIP-392: a consumer reads from the replica in its rack, or from the leader if that replica is down.
func TestFranzGoReadsFromReplicaInItsRack(t *testing.T) {
	t.Parallel()
	r := startRacks(t)
	r.produce(50)
	// By default, franz-go keeps trying a dead replica for half an hour.
	c := r.client(kgo.Rack("b"), kgo.RecheckPreferredReplicaInterval(time.Second), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{racksTopic: {0: kgo.NewOffset().AtStart()}}))
	r.consume(c, 0)
	r.produce(50)
	r.consume(c, 50)
	r.expectServed(0, 100)
	r.near.Kill()
	r.produce(50)
	r.consume(c, 100)
}

func TestKcatReadsFromReplicaInItsRack(t *testing.T) {
	t.Parallel()
	path, err := exec.LookPath("kcat")
	if err != nil {
		missing(t, "kcat is not installed")
	}
	r := startRacks(t)
	r.produce(100)
	ctx, cancel := context.WithTimeout(t.Context(), answerLimit)
	defer cancel()
	for _, c := range []struct {
		rack   string
		served int
	}{{"a", 0}, {"b", 100}, {"elsewhere", 0}} {
		before := r.served(r.near)
		out, err := exec.CommandContext(ctx, path, "-C", "-q", "-e", "-b", r.Bootstrap(), "-t", racksTopic, "-p", "0", "-o", "beginning",
			"-X", "client.rack="+c.rack, "-f", `%o\n`).Output()
		if n := bytes.Count(out, []byte("\n")); err != nil || n != 100 {
			t.Errorf("records read with rack %s = %d, %v; want 100", c.rack, n, err)
		}
		r.expectServed(before, c.served)
	}
}
