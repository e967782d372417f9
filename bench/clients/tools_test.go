package clients

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Command line tools that several tests use.
const (
	topicCommand  = "org.apache.kafka.tools.TopicCommand"
	configCommand = "org.apache.kafka.tools.ConfigCommand"
)

// tool runs one of Apache Kafka's command line tools and returns its output.
func tool(t *testing.T, input, class string, args ...string) string {
	t.Helper()
	out, err := tryTool(t, input, class, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", class, strings.Join(args, " "), err, out)
	}
	return out
}

// tryTool runs a tool like tool, but returns an error of the tool instead of failing the test.
func tryTool(t *testing.T, input, class string, args ...string) (string, error) {
	t.Helper()
	cmd := javaCommand(t, class, args...)
	cmd.Stdin = strings.NewReader(input)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	return out.String(), err
}

func TestKafkaToolsManageTopics(t *testing.T) {
	t.Parallel()
	topic := topicName(t)
	below := filepath.Join(t.TempDir(), "delete.json")
	document := fmt.Sprintf(`{"version": 1, "partitions": [{"topic": %q, "partition": 0, "offset": 2}]}`, topic)
	if err := os.WriteFile(below, []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	at := []string{"--bootstrap-server", bootstrap}
	for _, step := range []struct {
		name, input, class string
		args               []string
		want               []string
	}{
		{
			"create", "", topicCommand,
			[]string{"--create", "--topic", topic, "--partitions", "1", "--config", "retention.ms=3600000"},
			[]string{"Created topic " + topic},
		},
		{
			"describe", "", topicCommand,
			[]string{"--describe", "--topic", topic},
			[]string{"PartitionCount: 1", "ReplicationFactor: 1", "retention.ms=3600000", "Leader: "},
		},
		{
			"produce", "one\ntwo\nthree\n", "org.apache.kafka.tools.ConsoleProducer",
			[]string{"--topic", topic, "--sync"},
			nil,
		},
		{
			"consume", "", "org.apache.kafka.tools.consumer.ConsoleConsumer",
			[]string{"--topic", topic, "--partition", "0", "--offset", "earliest", "--max-messages", "3"},
			[]string{"one\ntwo\nthree\n"},
		},
		{
			"offsets", "", "org.apache.kafka.tools.GetOffsetShell",
			[]string{"--topic", topic},
			[]string{topic + ":0:3"},
		},
		{
			"delete records", "", "org.apache.kafka.tools.DeleteRecordsCommand",
			[]string{"--offset-json-file", below},
			[]string{"low_watermark: 2"},
		},
		{
			"earliest offset", "", "org.apache.kafka.tools.GetOffsetShell",
			[]string{"--topic", topic, "--time", "earliest"},
			[]string{topic + ":0:2"},
		},
		{
			"grow", "", topicCommand,
			[]string{"--alter", "--topic", topic, "--partitions", "4"},
			nil,
		},
		{
			"alter a topic's configuration", "", configCommand,
			[]string{"--entity-type", "topics", "--entity-name", topic, "--alter", "--add-config", "max.message.bytes=2000000"},
			[]string{"Completed updating config for topic"},
		},
		{
			"describe a topic's configuration", "", configCommand,
			[]string{"--entity-type", "topics", "--entity-name", topic, "--describe"},
			[]string{"max.message.bytes=2000000", "retention.ms=3600000"},
		},
		{
			"describe a broker's configuration", "", configCommand,
			[]string{"--entity-type", "brokers", "--entity-name", "1", "--describe", "--all"},
			[]string{"log.retention"},
		},
		{
			"produce as fast as possible", "", "org.apache.kafka.tools.ProducerPerformance",
			[]string{"--topic", topic, "--num-records", "50000", "--record-size", "100", "--throughput", "-1"},
			[]string{"50000 records sent"},
		},
		{
			"log directories", "", "org.apache.kafka.tools.LogDirsCommand",
			[]string{"--describe", "--topic-list", topic},
			[]string{topic + "-3"},
		},
		{
			"API versions", "", "org.apache.kafka.tools.BrokerApiVersionsCommand",
			nil,
			[]string{"Produce(0): 0 to 13", "Fetch(1): 4 to 18"},
		},
		{
			"cluster id", "", "org.apache.kafka.tools.ClusterTool",
			[]string{"cluster-id"},
			[]string{"Cluster ID: "},
		},
		{
			"delete", "", topicCommand,
			[]string{"--delete", "--topic", topic},
			nil,
		},
	} {
		args := append(append([]string{}, step.args...), at...)
		out := tool(t, step.input, step.class, args...)
		for _, want := range step.want {
			if !strings.Contains(out, want) {
				t.Fatalf("%s: the output of the tool does not contain %q:\n%s", step.name, want, out)
			}
		}
	}
	if out := tool(t, "", topicCommand, append([]string{"--list"}, at...)...); strings.Contains(out, topic) {
		t.Fatalf("topics after the deletion of %s, want a list without it:\n%s", topic, out)
	}
}

func TestKafkaDumpToolReadsSegments(t *testing.T) {
	t.Parallel()
	if process == nil {
		t.Skip("needs the broker's program, which the tests build only if TROUPE_CLIENTS_BOOTSTRAP is not set")
	}
	javaCommand(t, "kafka.tools.DumpLogSegments") // skips the test early if Java is not installed
	data := filepath.Join(t.TempDir(), "data")
	const records = 40_000
	fillSegments(t, data, records)

	segments, err := filepath.Glob(filepath.Join(data, "dumped-0", "*"))
	if err != nil {
		t.Fatal(err)
	}
	byKind := map[string][]string{}
	for _, path := range segments {
		byKind[filepath.Ext(path)] = append(byKind[filepath.Ext(path)], path)
	}
	if len(byKind[".log"]) < 2 || len(byKind[".snapshot"]) == 0 {
		t.Errorf("files of dumped-0 = %v, want at least 2 segments and a snapshot of producers", segments)
	}
	for _, kind := range []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot"} {
		out := tool(t, "", "org.apache.kafka.tools.DumpLogSegments", "--files", strings.Join(byKind[kind], ","), "--deep-iteration")
		if bad := complaint.FindString(out); bad != "" {
			t.Errorf("the dump tool reports %q for %s files, want no complaint:\n%s", bad, kind, excerpt(out, bad))
		}
		switch kind {
		case ".log":
			const transactional = 2
			markers := strings.Count(out, "endTxnMarker: ")
			if n := strings.Count(out, "| offset: ") - markers; n != records+transactional || !strings.Contains(out, "endTxnMarker: ABORT") {
				t.Errorf("the dump tool found %d records and %d markers, want %d records and an abort marker:\n%s", n, markers, records+transactional, excerpt(out, "baseOffset"))
			}
			if !strings.Contains(out, "compresscodec: zstd") || !strings.Contains(out, "producerId: ") {
				t.Errorf("output of the dump tool lacks the codec zstd or a producer id, want both:\n%s", excerpt(out, "baseOffset"))
			}
		case ".txnindex":
			if n := strings.Count(out, "producerId: "); n != 1 {
				t.Errorf("aborted transactions that the dump tool found = %d, want 1:\n%s", n, out)
			}
		case ".snapshot":
			if !strings.Contains(out, "producerId: ") {
				t.Errorf("producers that the dump tool found in the snapshots = 0, want at least 1:\n%s", out)
			}
		default:
			if !strings.Contains(out, "offset: ") {
				t.Errorf("the dump tool found no entry in %s files, want at least one:\n%s", kind, excerpt(out, "Dumping"))
			}
		}
	}
}

// complaint matches what the dump tool reports about damaged files. It does not match "offset -1 is followed by", which the tool
// wrongly reports for every segment except the first.
var complaint = regexp.MustCompile(`isvalid: false|Mismatches in|\n +\d+ is followed by|Could not|Exception|corrupt`)

// excerpt returns some lines of an output, beginning with the first line that contains the word.
func excerpt(out, word string) string {
	from := max(strings.Index(out, word), 0)
	from = strings.LastIndex(out[:from], "\n") + 1
	return out[from:min(len(out), from+2000)]
}

// fillSegments starts a broker, writes the given number of records to dumped-0, calls abortOnce, and stops the broker. The log then has several segments.
func fillSegments(t *testing.T, data string, records int) {
	t.Helper()
	ctx := context.Background() // the broker is stopped below
	p, err := testbed.StartProcess(ctx, binary, testbed.BrokerArgs(data)...)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	configs := map[string]string{"segment.bytes": "1048576"}
	if _, err := (franz{p.Kafka()}).do(ctx, request{Op: "create", Topic: "dumped", Partitions: 1, Configs: configs}); err != nil {
		t.Fatal(err)
	}
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		c, err := kgo.NewClient(kgo.SeedBrokers(p.Kafka()), kgo.DefaultProduceTopic("dumped"),
			kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(16<<10))
		if err != nil {
			t.Fatal(err)
		}
		for i := range records / 2 {
			c.Produce(ctx, &kgo.Record{Key: fmt.Append(nil, i), Value: append(randomBytes(80), "the end"...)}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		if err := c.Flush(ctx); err != nil {
			t.Error(err)
		}
		c.Close()
	}
	abortOnce(t, p.Kafka())
	if err := p.Stop(); err != nil {
		t.Fatal(err)
	}
}

// abortOnce writes a record to dumped-0 in an aborted transaction, and another record in a committed one. The second
// transaction can begin only after the first one has its marker. So the log has the abort marker when the broker stops.
func abortOnce(t *testing.T, bootstrap string) {
	t.Helper()
	ctx := t.Context()
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic("dumped"), kgo.TransactionalID("dumped"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		err := c.BeginTransaction()
		if err == nil {
			err = c.ProduceSync(ctx, &kgo.Record{Value: []byte("the end")}).FirstErr()
		}
		if err == nil {
			err = c.EndTransaction(ctx, commit)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
