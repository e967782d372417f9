package clients

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Each client writes or reads 3 MB. A quota allows a first burst with as many bytes as its rate gives in ten seconds. This burst is half of
// the 3 MB. The client needs ten seconds for the other half.
const (
	limitedRate    = 150_000 // bytes per second
	limitedRecords = 300     // of 10,000 bytes
)

func TestOnlyClientAboveItsQuotaSlowsDown(t *testing.T) {
	t.Parallel()
	javaCommand(t, configCommand) // skips the test early if Java is not installed
	path, err := exec.LookPath("kcat")
	if err != nil {
		missing(t, "kcat is not installed")
	}
	topic := newTopic(t, 1)
	for _, tc := range []struct {
		name, quota string
		run         func(clientID string) (took time.Duration, err error)
	}{
		{"the Java client produces", "producer_byte_rate", func(id string) (time.Duration, error) {
			out, err := tryTool(t, "", "org.apache.kafka.tools.ProducerPerformance", "--topic", topic, "--num-records", strconv.Itoa(limitedRecords),
				"--record-size", "10000", "--throughput", "-1", "--producer-props", "bootstrap.servers="+bootstrap, "client.id="+id)
			last := recordsPerSecond.FindAllStringSubmatch(out, -1)
			if err != nil || len(last) == 0 {
				return 0, fmt.Errorf("%w\n%s", err, out)
			}
			rate, err := strconv.ParseFloat(last[len(last)-1][1], 64) // the tool measures this rate, so the startup time of Java does not count
			return time.Duration(limitedRecords / rate * float64(time.Second)), err
		}},
		{"librdkafka consumes", "consumer_byte_rate", func(id string) (time.Duration, error) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			out, err := exec.CommandContext(ctx, path, "-C", "-b", bootstrap, "-t", topic, "-o", "beginning", "-c", strconv.Itoa(limitedRecords), "-q",
				"-X", "client.id="+id, "-X", "fetch.message.max.bytes=100000").Output()
			if n := bytes.Count(out, []byte("\n")); err == nil && n < limitedRecords {
				err = errors.New("kcat has read only " + strconv.Itoa(n) + " lines")
			}
			return time.Since(began), err
		}},
		{"a share consumer of franz-go consumes", "consumer_byte_rate", func(id string) (time.Duration, error) { return shareAll(t, topic, id) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			slow, fast := topicName(t)+"-slow", topicName(t)+"-fast"
			tool(t, "", configCommand, "--bootstrap-server", bootstrap, "--alter", "--entity-type", "clients", "--entity-name", slow,
				"--add-config", fmt.Sprintf("%s=%d", tc.quota, limitedRate))
			type result struct {
				took time.Duration
				err  error
			}
			limited := make(chan result, 1)
			go func() {
				took, err := tc.run(slow)
				limited <- result{took, err}
			}()
			free, err := tc.run(fast)
			slowed := <-limited
			if err := errors.Join(err, slowed.err); err != nil {
				t.Fatal(err)
			}
			t.Logf("time for 3 MB with a limit of 150 kB/s = %v, without = %v", slowed.took, free)
			if slowed.took < 8*time.Second || free >= slowed.took {
				t.Errorf("time with a limit = %v, without = %v; want about 10s with the limit, and less without", slowed.took, free)
			}
		})
	}
}

// shareAll reads limitedRecords records as the only member of a new share group, and returns the time that this took. The group has the name of
// the client.
func shareAll(t *testing.T, topic, id string) (time.Duration, error) {
	t.Helper()
	if out, err := tryTool(t, "", configCommand, "--bootstrap-server", bootstrap, "--alter", "--entity-type", "groups", "--entity-name", id,
		"--add-config", "share.auto.offset.reset=earliest"); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, out)
	}
	out, err := tryTool(t, "", configCommand, "--bootstrap-server", bootstrap, "--describe", "--entity-type", "groups", "--entity-name", id)
	if err != nil {
		return 0, fmt.Errorf("%w\n%s", err, out)
	}
	if !strings.Contains(out, "share.auto.offset.reset=earliest") {
		return 0, fmt.Errorf("settings of the group = %s, want share.auto.offset.reset=earliest", out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	member := connect(t, bootstrap, kgo.ClientID(id), kgo.ShareGroup(id), kgo.ConsumeTopics(topic), kgo.FetchMaxBytes(100_000))
	for read := 0; read < limitedRecords; {
		fetches := member.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("after %d records: %w", read, err)
		}
		read += fetches.NumRecords()
	}
	return time.Since(began), nil
}

var recordsPerSecond = regexp.MustCompile(`records sent, ([0-9.]+) records/sec`)

// limited returns a client with one limit. If kafka26 is true, the client sends requests only in the versions that Kafka 2.6
// has.
func (b testedBroker) limited(t *testing.T, quota string, limit float64, kafka26 bool) *rawClient {
	t.Helper()
	id := uniqueName()
	options := []kgo.Opt{kgo.ClientID(id)}
	if kafka26 {
		options = append(options, kgo.MaxVersions(kversion.V2_6_0()))
	}
	q := kmsg.NewPtrAlterClientQuotasRequest()
	q.Entries = []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &id}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: quota, Value: limit}},
	}}
	a := &rawClient{t: t, client: connect(t, b.address, options...)}
	if code := ask[*kmsg.AlterClientQuotasResponse](a, q).Entries[0].ErrorCode; code != 0 {
		t.Fatalf("error of AlterClientQuotas = %s, want none", named(code))
	}
	if b.isKafka {
		time.Sleep(time.Second) // Kafka's brokers apply a change some time after they have answered it
	}
	return a
}

// A client above its quota gets the same answers from Troupe and from Apache Kafka 4.4.
func TestClientAboveItsQuotaGetsKafkaAnswers(t *testing.T) {
	t.Parallel()
	onTroupeAndKafka(t, askAboveQuota)
}

func askAboveQuota(t *testing.T, b testedBroker) {
	topic := b.newRawClient(t).topic
	must(t, franz{b.address}, request{Op: "produce", Topic: topic, Codec: "none", Acks: "all", Records: []record{{Value: new([]byte)}}})
	t.Run("Fetch", func(t *testing.T) {
		a := b.limited(t, "consumer_byte_rate", 20, false)
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		id := ask[*kmsg.MetadataResponse](a, metadata).Topics[0].TopicID
		fetch := kmsg.NewPtrFetchRequest()
		fetch.MaxBytes, fetch.MinBytes, fetch.SessionEpoch = 1<<20, 1, 0
		fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{{
			CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 1 << 20,
		}}}}
		for fetched := 0; ; fetched++ {
			got := ask[*kmsg.FetchResponse](a, fetch)
			if got.ThrottleMillis == 0 && len(got.Topics) == 1 && got.SessionID != 0 && fetched < 20 {
				continue
			}
			if got.ErrorCode != 0 || len(got.Topics) != 0 || got.SessionID != 0 || fetched == 0 || fetched == 20 {
				t.Errorf("after %d answers with records: error %s, %d topics, session %d; want 1 to 19 such answers, then an empty one without a session",
					fetched, named(got.ErrorCode), len(got.Topics), got.SessionID)
			}
			return
		}
	})
	for _, tc := range []struct {
		name string
		old  bool
		want string
	}{
		{"CreateTopics", false, "NONE, THROTTLING_QUOTA_EXCEEDED"},
		{"CreateTopics of an old client", true, "NONE, NONE"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a := b.limited(t, "controller_mutation_rate", 10, tc.old)
			create := kmsg.NewPtrCreateTopicsRequest()
			create.TimeoutMillis = 10_000
			for range 2 {
				create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: uniqueName(), NumPartitions: 115, ReplicationFactor: 1})
			}
			got := ask[*kmsg.CreateTopicsResponse](a, create)
			if codes := named(got.Topics[0].ErrorCode) + ", " + named(got.Topics[1].ErrorCode); codes != tc.want || !tc.old && got.ThrottleMillis <= 0 { // Kafka 4.4 lets old clients exceed the limit without a pause
				t.Errorf("errors = %s, throttle time = %d ms; want %s, and a throttle time above 0 unless the client is old", codes, got.ThrottleMillis, tc.want)
			}
		})
	}
}
