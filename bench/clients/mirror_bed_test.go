package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os/exec"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/cluster/mirror"
)

const (
	kafkaNodes  = 3
	mirrorLimit = 3 * time.Minute // ends a wait that hangs
)

// mirrorBed has a cluster of Apache Kafka, and one of Troupe that follows it with the mirror "old".
type mirrorBed struct {
	t             *testing.T
	kafka, troupe *testbed.Cluster
	nodes         []*testbed.Process // of Kafka
}

func startMirrorBed(t *testing.T) *mirrorBed {
	jarsOf(t, "java")
	nodes, err := startKafkaNodes(t.Context(), t.TempDir(), kafkaNodes, "min.insync.replicas=2", "auto.create.topics.enable=false",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
		"log.cleaner.backoff.ms=500", "log.cleaner.dedupe.buffer.size=4194304",
		"log.initial.task.delay.ms=500", "log.flush.start.offset.checkpoint.interval.ms=500", // or a kill undoes DeleteRecords
		"message.max.bytes=1500000") // a default that Troupe does not have
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, node := range nodes {
			node.Kill()
		}
	})
	b := &mirrorBed{t: t, nodes: nodes, troupe: startThree(t)}
	if b.kafka, err = testbed.FindCluster(t.Context(), []string{nodes[0].Kafka()}, kafkaNodes); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.kafka.Close)
	t.Cleanup(func() {
		if t.Failed() {
			status, err := exec.Command(binary, "mirror", "status", "--bootstrap", b.troupe.Kafka()).CombinedOutput()
			t.Logf("status (%v):\n%s", err, status)
			for _, m := range b.troupe.Members {
				t.Logf("last log lines of broker %d:\n%s", m.ID(), m.Process().Log())
			}
		}
	})
	return b
}

// await polls slowly, since a poll may start a process.
func (b *mirrorBed) await(what string, holds func() bool) {
	b.t.Helper()
	for deadline := time.Now().Add(mirrorLimit); !holds(); time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("condition not reached within %s: %s", mirrorLimit, what)
		}
	}
}

// run runs "troupe mirror", and returns its standard output.
func (b *mirrorBed) run(args ...string) ([]byte, error) {
	out, err := exec.CommandContext(b.t.Context(), binary, append([]string{"mirror", "--bootstrap", b.troupe.Kafka()}, args...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("troupe mirror %s: %w\n%s%s", args[0], err, out, exit.Stderr)
	}
	return out, err
}

func (b *mirrorBed) mustRun(args ...string) {
	out, err := b.run(args...)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Logf("troupe mirror %s:\n%s", args[0], out)
}

type groupStatus struct{ Group, State string }

type mirrorStatus struct {
	Waiting string
	Groups  []groupStatus
}

// status is empty while the cluster does not answer.
func (b *mirrorBed) status() mirrorStatus {
	out, err := b.run("status", "old", "--json")
	var all []mirrorStatus
	if json.Unmarshal(out, &all) != nil || len(all) != 1 {
		b.t.Logf("no status: %v", err)
		return mirrorStatus{}
	}
	return all[0]
}

// admin returns a new client, which has cached nothing.
func (b *mirrorBed) admin(c *testbed.Cluster) *kadm.Client {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(c.Addresses()...), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(admin.Close)
	return admin
}

func (b *mirrorBed) createTopic(name string, partitions int32, configs map[string]*string) {
	if _, err := b.admin(b.kafka).CreateTopic(b.t.Context(), partitions, kafkaNodes, configs, name); err != nil {
		b.t.Fatal(err)
	}
	b.awaitInSync(b.kafka, name)
}

func (b *mirrorBed) awaitInSync(c *testbed.Cluster, topics ...string) {
	for _, m := range c.Members {
		for _, topic := range topics {
			b.await("all replicas of "+topic+" are in sync", func() bool {
				view, err := m.View(b.t.Context(), topic)
				return err == nil && view.Whole(len(c.Members))
			})
		}
	}
}

// whileKilled kills a broker of each cluster, calls down, and repeats load until Kafka's broker is back.
func (b *mirrorBed) whileKilled(broker int, load, down func()) {
	b.nodes[broker].Kill()
	b.troupe.Members[broker].Process().Kill()
	var restarted *testbed.Process
	back := make(chan error, 1)
	go func() {
		var err error
		restarted, err = b.nodes[broker].StartAgain(b.t.Context()) // waits until Kafka has fenced the old process
		back <- err
	}()
	down()
	b.await("the broker of Kafka starts again", func() bool { load(); return len(back) > 0 })
	if err := <-back; err != nil {
		b.t.Fatal(err)
	}
	b.nodes[broker] = restarted
	b.restartTroupe()
	b.awaitInSync(b.kafka, ledgerTopic, "__consumer_offsets", "__transaction_state")
}

func (b *mirrorBed) killController() {
	b.await("Troupe has a controller", func() bool {
		view, err := b.troupe.Members[0].View(b.t.Context(), ledgerTopic)
		if err != nil || view.Controller < 0 {
			return false
		}
		b.troupe.Member(view.Controller).Process().Kill()
		return true
	})
}

func (b *mirrorBed) restartTroupe() {
	if err := testbed.StartAll(b.t.Context(), b.troupe.Members...); err != nil {
		b.t.Fatal(err)
	}
	b.awaitInSync(b.troupe, ledgerTopic)
}

// takeOverAddresses ends Kafka, and forwards its addresses to Troupe, as a change of DNS would.
func (b *mirrorBed) takeOverAddresses() {
	for _, node := range b.nodes {
		node.Kill()
	}
	for i, node := range b.nodes {
		listener, err := net.Listen("tcp", node.Kafka())
		if err != nil {
			b.t.Fatal(err)
		}
		b.t.Cleanup(func() { listener.Close() })
		go func() {
			for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
				go forwardConnection(in, b.troupe.Members[i].Kafka())
			}
		}()
	}
}

func forwardConnection(in net.Conn, address string) {
	defer in.Close()
	out, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer out.Close()
		_, _ = io.Copy(out, in)
	}()
	_, _ = io.Copy(in, out)
}

// storedRecord is a record or a marker, with all that a mirror keeps.
type storedRecord struct {
	record
	marker        bool
	codec         uint8
	producer      int64
	producerEpoch int16
}

func withoutMarkers(stored []storedRecord) (records []record) {
	for _, r := range stored {
		if !r.marker {
			records = append(records, r.record)
		}
	}
	return records
}

// read returns a whole topic by partition. No partition may be empty.
func (b *mirrorBed) read(c *testbed.Cluster, topic string, committed bool) [][]storedRecord {
	isolation := kgo.ReadUncommitted()
	if committed {
		isolation = kgo.ReadCommitted()
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.ConsumeTopics(topic), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(isolation), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		b.t.Fatal(err)
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), mirrorLimit)
	defer cancel()
	var ends kadm.ListedOffsets
	b.await("the ends of "+topic+" are known", func() bool {
		ends, err = kadm.NewClient(consumer).ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error()) == nil
	})
	partitions := make([][]storedRecord, len(ends[topic]))
	for unread := ends[topic]; len(unread) > 0; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			b.t.Fatalf("read %s up to %v at %s: %v", topic, unread, c.Kafka(), err)
		}
		for _, r := range fetches.Records() {
			partitions[r.Partition] = append(partitions[r.Partition], storedRecord{fromFranz(r), r.Attrs.IsControl(), r.Attrs.CompressionType(), r.ProducerID, r.ProducerEpoch})
			if r.Offset+1 >= unread[r.Partition].Offset {
				delete(unread, r.Partition)
			}
		}
	}
	return partitions
}

// compareClusters checks that Troupe has each topic of Kafka with its id, its settings, and each record at its offset.
func (b *mirrorBed) compareClusters() {
	want, err := b.admin(b.kafka).ListTopics(b.t.Context())
	got, otherErr := b.admin(b.troupe).ListTopics(b.t.Context())
	if err := errors.Join(err, otherErr); err != nil || len(got) != len(want) || !want.Has(ledgerTopic) {
		b.t.Fatalf("topics = %v, %v; want %v", got.Names(), err, want.Names())
	}
	for name, topic := range want {
		if got[name].ID != topic.ID || len(got[name].Partitions) != len(topic.Partitions) {
			b.t.Fatalf("topic = %+v, want the id and the partitions of %+v", got[name], topic)
		}
		if got, want := b.settings(b.troupe, name), b.settings(b.kafka, name); !maps.Equal(got, want) {
			b.t.Errorf("settings of %s = %v, want %v", name, got, want)
		}
		b.compareRecords(name, false)
		b.compareRecords(name, true)
	}
}

func (b *mirrorBed) settings(c *testbed.Cluster, topic string) map[string]string {
	described, err := franz{c.Kafka()}.do(b.t.Context(), request{Op: "describe", Topic: topic})
	if err != nil {
		b.t.Fatal(err)
	}
	settings := map[string]string{}
	for _, key := range mirror.CopiedKeys() {
		settings[key] = described.Configs[key]
	}
	delete(settings, "message.decompression.check.enable") // Kafka has no such key
	return settings
}

func (b *mirrorBed) compareRecords(topic string, committed bool) {
	copied := b.read(b.troupe, topic, committed)
	for p, want := range b.read(b.kafka, topic, committed) {
		got, where := copied[p], fmt.Sprintf("%s/%d (only committed records: %v)", topic, p, committed)
		for i := range min(len(got), len(want)) {
			if !reflect.DeepEqual(got[i], want[i]) {
				b.t.Fatalf("record of %s = %s in %+v, want %s in %+v", where, show(got[i].record), got[i], show(want[i].record), want[i])
			}
		}
		if len(got) != len(want) {
			b.t.Fatalf("%s has %d records and markers, want %d", where, len(got), len(want))
		}
	}
}
