package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkaconnect"
)

// migration runs the commands of cmd/manual/MIGRATING.md ("the page"). It changes nothing in them except the addresses,
// which it replaces with those of the test's brokers.
type migration struct {
	t         *testing.T
	page, dir string
	kafka     string // address of a node of Apache Kafka
	troupe    string // addresses of three brokers
}

// The pattern "refused" matches the errors that MirrorMaker logs if a broker refuses one of its requests.
var refused = regexp.MustCompile(`(UnsupportedVersion|InvalidConfiguration|InvalidRequest)Exception`)

// A group and the producers of a topic move from Apache Kafka to Troupe, and then new records and the position of the group return to Kafka.
func TestClientsMoveFromKafkaAndBack(t *testing.T) {
	t.Parallel()
	m := newMigration(t)
	const topic, group = "orders", "billing" // as in the page
	kafka, troupe := franz{m.kafka}, franz{m.troupe}
	write := func(to franz, topic string, texts ...string) {
		t.Helper()
		records := textRecords(texts...)
		for i := range records {
			records[i].Timestamp = time.Now().UnixMilli()
		}
		produce(t, to, request{Topic: topic, Codec: "none", Acks: "all", Records: records})
	}
	configs := map[string]string{"retention.ms": "-1", "max.message.bytes": "2000000"}
	must(t, kafka, request{Op: "create", Topic: topic, Partitions: 3, Configs: configs})
	m.await(m.kafka, topic, 0) // the brokers accept no records before they know the new topic
	old := numbered(20_000)
	write(kafka, topic, old...)
	aborted := openFranzMember(t, m.kafka)
	transact(t, aborted, request{ID: "aborted", Topic: topic, Records: textRecords("aborted"), End: "abort"})
	m.consume(m.kafka, group, old...)

	// MirrorMaker copies no record twice, even if it is killed and started again.
	m.write("mirror.properties", m.read("mirror.properties")+"sync.topic.configs.interval.seconds = 1\n") // instead of ten minutes
	mirror := m.block("mirror.properties")
	first := m.start(mirror)
	m.await(m.troupe, topic, 1)
	first.End(syscall.SIGKILL)
	second := m.start(mirror)
	m.await(m.troupe, topic, len(old))
	wantTexts(t, troupe, request{Topic: topic, Committed: true}, old...)
	for range 2 {
		eventuallyWithin(t, startLimit, fmt.Sprintf("the settings of the topic at Troupe are %v", configs), func() bool {
			got, err := troupe.do(t.Context(), request{Op: "describe", Topic: topic})
			return err == nil && got.Configs["retention.ms"] == configs["retention.ms"] && got.Configs["max.message.bytes"] == configs["max.message.bytes"]
		})
		configs["retention.ms"] = "7200000000"
		must(t, kafka, request{Op: "alter", Topic: topic, Configs: configs})
	}

	admin := kadm.NewClient(connect(t, strings.Split(m.troupe, ",")[0]))
	eventuallyWithin(t, startLimit, "Troupe has the position of the group", func() bool {
		committed, err := admin.FetchOffsets(t.Context(), group)
		position, ok := committed.Lookup(topic, 0)
		return err == nil && ok && position.At > int64(len(old)-100)
	})
	if out, err := m.run(m.block("group describe")); err != nil || !strings.Contains(out, topic) {
		t.Errorf("output of the command that describes the group = %s, %v; want the topic %s", out, err, topic)
	}
	late := []string{"late 1", "late 2"}
	write(kafka, topic, late...)
	// MirrorMaker maps offsets between the clusters only every 100 records (offset.lag.max). So the offset that it commits
	// for the group at Troupe can be up to 100 records too low.
	if repeated := m.consume(m.troupe, group, late...); repeated > 100 {
		t.Errorf("records that the group read again at Troupe = %d, want at most 100", repeated)
	}
	write(troupe, topic, "new 1")
	all := append(append(old, late...), "new 1")
	wantTexts(t, troupe, request{Topic: topic, Committed: true}, all...)

	// The page compares the last copied offset with the end of each partition.
	compare := m.block("get-offsets")
	last := len(old) + 2 + len(late) // with the aborted record and its marker
	copied := fmt.Sprintf(`"partition":0,"topic":"%s"}] {"offset":%d}`, topic, last-1)
	end := fmt.Sprintf("%s:0:%d\n", topic, last)
	if out, err := m.run(compare); err != nil || !strings.Contains(out, copied) || !strings.Contains(out, end) {
		t.Errorf("output of the commands that compare offsets, with error %v, lacks %s or %s:\n%s", err, copied, end, out)
	}
	second.End(syscall.SIGTERM)
	if refused.MatchString(second.Log()) {
		t.Errorf("the brokers refused requests of MirrorMaker, want none refused:\n%s", second.Log())
	}

	topics, err := admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var own []string
	for _, name := range topics.Names() {
		if strings.HasPrefix(name, "mm2-") || strings.HasSuffix(name, ".internal") { // as in the page
			own = append(own, name)
		}
	}
	if deleted, err := admin.DeleteTopics(t.Context(), own...); err != nil || deleted.Error() != nil || len(own) < 5 {
		t.Errorf("deletion of MirrorMaker's topics %q = %v, %v; want at least 5 topics and no error", own, deleted.Error(), err)
	}

	const fresh = "receipts" // with a setting that Kafka lacks
	must(t, troupe, request{Op: "create", Topic: fresh, Partitions: 1, Configs: map[string]string{"durability": "replicated"}})
	back := m.start(m.block("back.properties"))
	write(troupe, fresh, "new")
	write(troupe, topic, "new 2")
	m.await(m.kafka, topic, last+1)
	m.consume(m.kafka, group, "new 2")
	m.await(m.kafka, fresh, 1)
	back.End(syscall.SIGTERM)
}

func newMigration(t *testing.T) *migration {
	t.Helper()
	skipWithBootstrap(t)
	m := &migration{t: t, dir: t.TempDir(), kafka: apacheKafka(t), troupe: startThree(t).Kafka()}
	m.page = m.read("MIGRATING.md")
	m.write("connect-mirror-maker.sh", script(jarsOf(t, "connect"), kafkaconnect.MirrorMaker))
	m.write("kafka-get-offsets.sh", script(jarsOf(t, "java"), "org.apache.kafka.tools.GetOffsetShell"))
	return m
}

// script returns a script like those in Kafka's directory bin.
func script(jars, class string) string {
	return fmt.Sprintf("#!/bin/sh\nexec '%s' \"$@\"\n", strings.Join(kafkaconnect.Java(jars, class).Args, "' '"))
}

// read returns a file of the manual, with the addresses of the test's brokers.
func (m *migration) read(name string) string {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join("../../cmd/manual", name))
	if err != nil {
		m.t.Fatal(err)
	}
	return strings.NewReplacer("kafka1:9092", m.kafka, "troupe1:9092", m.troupe).Replace(string(text))
}

func (m *migration) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o700); err != nil {
		m.t.Fatal(err)
	}
}

var codeBlocks = regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```$")

// block returns the page's first block of commands that contains the given words.
func (m *migration) block(words string) string {
	m.t.Helper()
	for _, found := range codeBlocks.FindAllStringSubmatch(m.page, -1) {
		if strings.Contains(found[1], words) {
			return found[1]
		}
	}
	m.t.Fatalf("cmd/manual/MIGRATING.md has no block of commands with %q, want one", words)
	return ""
}

func (m *migration) command(ctx context.Context, commands string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir = m.dir
	cmd.Env = append(os.Environ(), fmt.Sprintf("PATH=%s:%s:%s", m.dir, filepath.Dir(binary), os.Getenv("PATH")))
	return cmd
}

func (m *migration) run(commands string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), answerLimit)
	defer cancel()
	out, err := m.command(ctx, commands).CombinedOutput()
	return string(out), err
}

// start starts commands that run until the test ends them.
func (m *migration) start(commands string) *testbed.Program {
	m.t.Helper()
	p, err := testbed.StartProgram(m.command(context.Background(), commands))
	if err != nil {
		m.t.Fatal(err)
	}
	endWithTest(m.t, p)
	return p
}

func endWithTest(t *testing.T, p *testbed.Program) {
	t.Cleanup(func() {
		p.End(syscall.SIGKILL)
		if t.Failed() {
			t.Logf("output of process %d of Kafka Connect:\n%s", p.PID(), p.Log())
		}
	})
}

// startLimit is the longest time until MirrorMaker or Kafka Connect works. On a busy machine, they need minutes to start.
const startLimit = 5 * time.Minute

// await waits until a consumer can read the first partition of a topic up to the given offset.
func (m *migration) await(bootstrap, topic string, end int) {
	m.t.Helper()
	admin := kadm.NewClient(connect(m.t, strings.Split(bootstrap, ",")[0]))
	eventuallyWithin(m.t, startLimit, fmt.Sprintf("the end of %s/0 at %s is %d", topic, bootstrap, end), func() bool {
		ends, err := admin.ListCommittedOffsets(m.t.Context(), topic)
		found, ok := ends.Lookup(topic, 0)
		return err == nil && ok && found.Err == nil && found.Offset >= int64(end)
	})
}

// consume joins the group, and reads until it has the records with all texts. Then it commits its position, and leaves the group. It
// returns the number of other records that it has read.
func (m *migration) consume(bootstrap, group string, texts ...string) (others int) {
	m.t.Helper()
	member := openFranzMember(m.t, bootstrap)
	must(m.t, member, request{Op: "join", Group: group, Topic: "orders", Assignor: "range"})
	missing := map[string]bool{}
	for _, text := range texts {
		missing[text] = true
	}
	eventually(m.t, fmt.Sprintf("the group reads %d records", len(texts)), func() bool {
		a, err := member.do(m.t.Context(), request{Op: "poll", Count: 1000, Millis: 1000})
		if err != nil {
			m.t.Logf("the member of the group continues after the error: %v", err) // for example while its coordinator loads the group
		}
		for _, text := range textsOf(a.Records) {
			if !missing[text] {
				others++
			}
			delete(missing, text)
		}
		return len(missing) == 0
	})
	must(m.t, member, request{Op: "leave"})
	return others
}
