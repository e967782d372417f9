package clients

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// testedBroker is a broker of Troupe or of Apache Kafka that gets the requests of a table.
type testedBroker struct {
	address string
	isKafka bool
}

// onTroupeAndKafka runs a test with the shared broker of Troupe, and with that of Apache Kafka. So a table cannot claim an answer
// that Kafka does not give. With TROUPE_CLIENTS_BOOTSTRAP, only the broker at that address is tested.
func onTroupeAndKafka(t *testing.T, test func(*testing.T, testedBroker)) {
	t.Helper()
	run := func(t *testing.T, b testedBroker) {
		b.newRawClient(t).awaitCoordinators()
		test(t, b)
	}
	if process != nil {
		t.Run("Troupe", func(t *testing.T) {
			t.Parallel()
			run(t, testedBroker{address: bootstrap})
		})
	}
	t.Run("Kafka", func(t *testing.T) {
		t.Parallel()
		b := testedBroker{address: bootstrap, isKafka: true}
		if process != nil {
			b.address = apacheKafka(t)
		}
		run(t, b)
	})
}

// expects returns the answer that a row of a table expects from the broker. kafka is "" if Kafka answers like Troupe.
func (b testedBroker) expects(troupe, kafka string) string {
	if b.isKafka && kafka != "" {
		return kafka
	}
	return troupe
}

func (b testedBroker) newRawClient(t *testing.T) *rawClient {
	t.Helper()
	a := newRawClientOf(t, b.address)
	a.testedBroker = b
	a.awaitTopic(a.topic)
	return a
}

// awaitTopic waits until all parts of Kafka know a new topic. A coordinator learns of a topic later than a client does, but before
// the broker shows the next change.
func (a *rawClient) awaitTopic(name string) {
	a.t.Helper()
	if !a.isKafka {
		return
	}
	const key = "file.delete.delay.ms"
	q := kmsg.NewPtrDescribeConfigsRequest()
	q.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{key}}}
	described := func() []kmsg.DescribeConfigsResponseResourceConfig {
		return ask[*kmsg.DescribeConfigsResponse](a, q).Resources[0].Configs
	}
	a.repeatUntil("Kafka shows the topic", 20*time.Millisecond, func() bool { return len(described()) > 0 })
	setConfig(a, kmsg.ConfigResourceTypeTopic, name, key, "1000")
	a.repeatUntil("Kafka shows a changed setting", 20*time.Millisecond, func() bool { return *described()[0].Value == "1000" })
}

// apacheKafka returns the address of a node of Apache Kafka that all tests share.
func apacheKafka(t *testing.T) string {
	t.Helper()
	jarsOf(t, "java")
	node, err := sharedKafka()
	if err != nil {
		t.Fatal(err)
	}
	return node.Kafka()
}

// sharedKafka starts the node of Apache Kafka that all tests share. The node ends when the test process ends.
var sharedKafka = sync.OnceValues(func() (*testbed.Process, error) {
	dir := filepath.Join(work, "kafka")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	return startKafka(context.Background(), dir,
		"log.cleaner.dedupe.buffer.size=4194304",       // the default takes half of the heap, which the topics of the tables need
		"offsets.retention.check.interval.ms=86400000") // so that no check deletes the empty group of a test
})

// apacheKafkaWithAuthorizer starts a node of Apache Kafka for one test, with an authorizer and one more setting, and returns the
// address of the node.
func apacheKafkaWithAuthorizer(t *testing.T, setting string) string {
	t.Helper()
	return ownApacheKafka(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", setting)
}

// ownApacheKafka starts a node of Apache Kafka for one test, and returns its address.
func ownApacheKafka(t *testing.T, settings ...string) string {
	t.Helper()
	jarsOf(t, "java")
	node, err := startKafka(t.Context(), t.TempDir(), settings...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Kill)
	return node.Kafka()
}

// startKafka starts a node of Apache Kafka with data below dir.
func startKafka(ctx context.Context, dir string, settings ...string) (*testbed.Process, error) {
	nodes, err := startKafkaNodes(ctx, dir, 1, settings...)
	if err != nil {
		return nil, err
	}
	return nodes[0], nil
}

// startKafkaNodes starts a cluster of Apache Kafka with data below dir. The ids of the nodes begin at 1.
func startKafkaNodes(ctx context.Context, dir string, nodes int, settings ...string) ([]*testbed.Process, error) {
	java, err := filepath.Abs("java/target")
	if err != nil {
		return nil, err
	}
	kafka, err := testbed.KafkaIn(java, "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
	if err != nil {
		return nil, err
	}
	return kafka.Start(ctx, dir, nodes, settings...)
}
