package clients

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed/kafkaconnect"
)

// connectCluster is a cluster of Kafka Connect. Its source copies the lines of a file to a topic in transactions, and its sink copies them to another file.
type connectCluster struct {
	t            *testing.T
	bootstrap    string
	dir          string
	source, sink string // files
}

const (
	fileSource = "org.apache.kafka.connect.file.FileStreamSourceConnector"
	fileSink   = "org.apache.kafka.connect.file.FileStreamSinkConnector"
)

// asText has the settings of a worker that copies lines as they are.
var asText = []string{
	"key.converter=org.apache.kafka.connect.storage.StringConverter", "value.converter=org.apache.kafka.connect.storage.StringConverter",
}

// The test kills the worker that reads the file of the source.
func TestKafkaConnectCopiesExactlyOnceAfterKill(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	dir := t.TempDir()
	c := &connectCluster{t: t, bootstrap: startThree(t).Kafka(), dir: dir, source: filepath.Join(dir, "in"), sink: filepath.Join(dir, "out")}
	c.refusesWrongTopics()
	const topic = "lines"
	must(c.t, franz{c.bootstrap}, request{Op: "create", Topic: topic, Partitions: 1})
	lines := numbered(20_000)
	c.append(strings.Join(lines[:10_000], "\n"))

	first, second := c.start(), c.start()
	c.create(first, "source", map[string]string{"connector.class": fileSource, "file": c.source, "topic": topic, "exactly.once.support": "required"})
	c.create(first, "sink", map[string]string{"connector.class": fileSink, "file": c.sink, "topics": topic})
	eventuallyWithin(t, startLimit, "the sink has written half of the lines", func() bool { return len(c.copied()) >= 10_000 })

	victim, other := first, second
	if address, _, err := first.TaskWorker(t.Context(), "source"); err != nil {
		t.Fatal(err)
	} else if address == second.Address {
		victim, other = second, first
	}
	c.append(strings.Join(lines[10_000:], "\n"))
	victim.End(syscall.SIGKILL)
	eventuallyWithin(t, startLimit, "the sink has written all lines", func() bool { return len(c.copied()) == len(lines) })
	wantOnlyTexts(t, c.bootstrap, request{Topic: topic}, lines...)
	other.End(syscall.SIGKILL)
	c.copiesLargeRecord()
}

// refusesWrongTopics checks that workers refuse internal topics with wrong settings. As with Apache Kafka, a worker then ends
// with an error that names the topic.
func (c *connectCluster) refusesWrongTopics() {
	c.t.Helper()
	refused := func(reason string) {
		c.t.Helper()
		w := c.start()
		<-w.Ended()
		if !strings.Contains(w.Log(), reason) {
			c.t.Errorf("output of a worker whose internal topic is wrong lacks %q:\n%s", reason, w.Log())
		}
	}
	must(c.t, franz{c.bootstrap}, request{Op: "create", Topic: "connect-offsets", Partitions: 5, Configs: map[string]string{"cleanup.policy": "delete"}})
	must(c.t, franz{c.bootstrap}, request{Op: "create", Topic: "connect-configs", Partitions: 2, Configs: map[string]string{"cleanup.policy": "compact"}})
	refused("Topic 'connect-offsets' supplied via the 'offset.storage.topic' property is required to have 'cleanup.policy=compact'")
	must(c.t, franz{c.bootstrap}, request{Op: "alter", Topic: "connect-offsets", Configs: map[string]string{"cleanup.policy": "compact"}})
	refused("Topic 'connect-configs' supplied via the 'config.storage.topic' property is required to have a single partition")
	must(c.t, franz{c.bootstrap}, request{Op: "delete", Topic: "connect-configs"})
}

// copiesLargeRecord copies a line of 20 MB with a worker in the mode standalone. As with Apache Kafka, the task fails until the topic accepts records of
// this size.
func (c *connectCluster) copiesLargeRecord() {
	c.t.Helper()
	w, err := kafkaconnect.StartStandalone(jarsOf(c.t, "connect"), c.dir, c.bootstrap, asText...)
	if err != nil {
		c.t.Fatal(err)
	}
	endWithTest(c.t, w.Program)
	const topic, megabytes = "large", 20
	must(c.t, franz{c.bootstrap}, request{Op: "create", Topic: topic, Partitions: 1})
	file := filepath.Join(c.dir, "large")
	line := strings.Repeat("x", megabytes<<20)
	if err := os.WriteFile(file, []byte(line+"\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.create(w, topic, map[string]string{
		"connector.class": fileSource, "file": file, "topic": topic, "producer.override.max.request.size": "30000000",
	})
	failure := ""
	eventuallyWithin(c.t, startLimit, "the task fails", func() bool {
		_, failure, _ = w.TaskWorker(c.t.Context(), topic) // returns an error until the task exists
		return failure != ""
	})
	if !strings.Contains(failure, "RecordTooLargeException") {
		c.t.Errorf("error of a task with a record of %d MB = %s, want a RecordTooLargeException", megabytes, failure)
	}
	must(c.t, franz{c.bootstrap}, request{Op: "alter", Topic: topic, Configs: map[string]string{"max.message.bytes": "30000000"}})
	if err := w.Restart(c.t.Context(), topic); err != nil {
		c.t.Fatal(err)
	}
	wantOnlyTexts(c.t, c.bootstrap, request{Topic: topic}, line)
}

func (c *connectCluster) start() *kafkaconnect.Worker {
	c.t.Helper()
	w, err := kafkaconnect.StartWorker(jarsOf(c.t, "connect"), c.dir, c.bootstrap, append(asText, "consumer.isolation.level=read_committed")...)
	if err != nil {
		c.t.Fatal(err)
	}
	endWithTest(c.t, w.Program)
	return w
}

func (c *connectCluster) create(w *kafkaconnect.Worker, connector string, config map[string]string) {
	c.t.Helper()
	if err := w.Create(c.t.Context(), connector, config); err != nil {
		c.t.Fatal(err)
	}
}

// append adds text and a line feed to the file that the source reads.
func (c *connectCluster) append(text string) {
	c.t.Helper()
	f, err := os.OpenFile(c.source, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(text + "\n")
	}
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// copied returns the lines in the file of the sink, without duplicates: after a failure, a sink may write lines again.
func (c *connectCluster) copied() []string {
	text, err := os.ReadFile(c.sink)
	if err != nil {
		return nil // the sink has not started
	}
	lines := strings.Fields(string(text))
	slices.Sort(lines)
	return slices.Compact(lines)
}
