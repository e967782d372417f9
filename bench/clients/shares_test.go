package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/embedded"
)

// shareConsumer is a member of a share group, with the Java client.
type shareConsumer struct {
	*testing.T
	client
}

// openShare starts a member of a share group.
func openShare(t *testing.T, bootstrap, topic, group string) shareConsumer {
	t.Helper()
	c := openJava(t, bootstrap)
	must(t, c, request{Op: "share", Topic: topic, Group: group})
	return shareConsumer{t, c}
}

// take reads until the member has got the given number of records. It returns sorted texts: "3 x2" is the
// record at offset 3, delivered for the second time.
func (c shareConsumer) take(count int) []string {
	c.Helper()
	var got []string
	for deadline := time.Now().Add(settleLimit); len(got) < count; {
		a, err := c.do(c.Context(), request{Op: "take", Millis: 1000})
		if err != nil {
			c.Fatal(err)
		}
		for _, r := range a.Records {
			got = append(got, fmt.Sprintf("%d x%d", r.Offset, r.Deliveries))
		}
		if time.Now().After(deadline) {
			c.Fatalf("records after %v = %v, want %d records", settleLimit, got, count)
		}
	}
	slices.Sort(got)
	return got
}

// mark accepts, rejects or releases records, and waits for the outcome.
func (c shareConsumer) mark(as string, offsets ...int64) {
	c.Helper()
	if _, err := c.do(c.Context(), request{Op: "acknowledge", Mark: as, Offsets: offsets}); err != nil {
		c.Fatalf("%s of %v: %v, want no error", as, offsets, err)
	}
}

// configureShare changes the settings of a share group with Kafka's tool.
func configureShare(t *testing.T, c client, bootstrap, group, settings string) {
	t.Helper()
	must(t, c, request{Op: "tool", Class: configCommand, Args: []string{
		"--bootstrap-server", bootstrap, "--alter", "--entity-type", "groups", "--entity-name", group, "--add-config", settings,
	}})
}

func (c shareConsumer) want(what string, got []string, want ...string) {
	c.Helper()
	if !slices.Equal(got, want) {
		c.Errorf("%s = %v, want %v", what, got, want)
	}
}

// produceJobs writes a number of records to a topic.
func produceJobs(t *testing.T, c client, topic string, count int) {
	t.Helper()
	var records []record
	for i := range count {
		value := fmt.Appendf(nil, "record %d", i)
		records = append(records, record{Timestamp: time.Now().UnixMilli(), Value: &value}) // with an old timestamp, retention would delete it
	}
	must(t, c, request{Op: "produce", Topic: topic, Codec: "none", Acks: "all", Records: records})
}

func TestShareGroupDeliversReleasedRecordsAgain(t *testing.T) {
	topic, group := topicName(t), topicName(t)
	admin := openJava(t, bootstrap)
	must(t, admin, request{Op: "create", Topic: topic, Partitions: 1})
	configureShare(t, admin, bootstrap, group, "share.auto.offset.reset=earliest")
	produceJobs(t, admin, topic, 6)

	first := openShare(t, bootstrap, topic, group)
	first.want("records of the first member", first.take(6), "0 x1", "1 x1", "2 x1", "3 x1", "4 x1", "5 x1")
	first.mark("accept", 0, 2)
	first.mark("reject", 3)
	first.mark("release", 1, 5)
	second := openShare(t, bootstrap, topic, group)
	second.want("records of the second member", second.take(2), "1 x2", "5 x2")
	second.mark("accept", 1, 5)
	must(t, first, request{Op: "unshare"})
	second.want("records after the first member has left", second.take(1), "4 x2")
}

// No step has to finish before a lock expires: locks last an hour, except for one that the member renews for a second.
func TestShareGroupReadsCommittedRecordsAndRenewedLockExpires(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	javaCommand(t, javaDriver) // skips the test early if Java is not installed
	address := embedded.StartWith(t, embedded.Config{Settings: map[string]string{
		"group.share.min.record.lock.duration.ms": "1000", "group.share.max.record.lock.duration.ms": "3600000",
	}}).Bootstrap()
	const longLocks, shortLocks = "share.record.lock.duration.ms=3600000", "share.record.lock.duration.ms=1000"
	topic, group := topicName(t), topicName(t)
	second := shareConsumer{t, openJava(t, address)} // joins the group later
	must(t, second, request{Op: "create", Topic: topic, Partitions: 1})
	configureShare(t, second, address, group, "share.auto.offset.reset=earliest,share.isolation.level=read_committed,"+longLocks)
	transact(t, second, request{ID: topic, Topic: topic, Records: textRecords("aborted"), End: "abort"}) // offset 0, and a marker
	transact(t, second, request{ID: topic, Topic: topic, Records: textRecords("a", "b"), End: "commit"}) // offsets 2 and 3, and a marker
	transact(t, second, request{ID: topic, Topic: topic, Records: textRecords("open")})                  // offset 5

	first := openShare(t, address, topic, group)
	first.want("records with read_committed", first.take(2), "2 x1", "3 x1")
	first.mark("renew", 2, 3)
	first.want("renewed records", first.take(2), "2 x1", "3 x1") // the Java client returns them again

	configureShare(t, second, address, group, shortLocks)
	first.mark("renew", 2)
	configureShare(t, second, address, group, longLocks)
	must(t, second, request{Op: "share", Topic: topic, Group: group})
	second.want("records after a lock has expired", second.take(1), "2 x2")
	first.mark("accept", 3)
	first.want("record whose renewed lock has expired", first.take(1), "2 x1")
	_, err := first.do(t.Context(), request{Op: "acknowledge", Mark: "accept", Offsets: []int64{2}})
	if err == nil || !strings.Contains(err.Error(), "InvalidRecordStateException") {
		t.Errorf("accept after the lock has expired: error = %v, want InvalidRecordStateException", err)
	}
	second.mark("accept", 2)

	must(t, second, request{Op: "unshare"})
	configureShare(t, second, address, "uncommitted", "share.auto.offset.reset=earliest,"+longLocks)
	must(t, second, request{Op: "share", Topic: topic, Group: "uncommitted"})
	second.want("records with the default, read_uncommitted", second.take(4), "0 x1", "2 x1", "3 x1", "5 x1")
}

// The tools run in one driver, which is a Java program, because the start of each JVM takes seconds.
func TestKafkaToolsManageShareGroups(t *testing.T) {
	topic, group := topicName(t), topicName(t)
	c := openJava(t, bootstrap)
	must(t, c, request{Op: "create", Topic: topic, Partitions: 1})
	configureShare(t, c, bootstrap, group, "share.auto.offset.reset=earliest")
	produceJobs(t, c, topic, 6)
	run := func(class string, args ...string) string {
		t.Helper()
		a, err := c.do(t.Context(), request{Op: "tool", Class: "org.apache.kafka.tools.consumer." + class, Args: append([]string{"--bootstrap-server", bootstrap}, args...)})
		if err != nil {
			t.Fatal(err)
		}
		return a.Output
	}
	// With --max-messages, the tool ends once it has printed six records.
	read := run("ConsoleShareConsumer", "--topic", topic, "--group", group, "--max-messages", "6", "--timeout-ms", "60000")
	if n := strings.Count(read, "record "); n != 6 {
		t.Errorf("kafka-console-share-consumer printed %d records, want 6:\n%s", n, read)
	}
	for _, step := range []struct {
		args []string
		want []string // words of one line, in this order, with any other words between them; the last word ends the line
	}{
		{[]string{"--list"}, []string{group}},
		{[]string{"--describe", "--group", group, "--state"}, []string{group, "Empty", "0"}},
		{[]string{"--describe", "--group", group}, []string{group, topic, "0", "0"}},
		{[]string{"--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--execute"}, []string{group, topic, "0", "0"}},
		{[]string{"--describe", "--group", group}, []string{group, topic, "0", "0", "6"}},
		{[]string{"--delete-offsets", "--group", group, "--topic", topic}, []string{topic, "Successful"}},
		{[]string{"--delete", "--group", group}, []string{"successful."}},
	} {
		out := run("group.ShareGroupCommand", step.args...)
		if !slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool {
			words := strings.Fields(line)
			return containsInOrder(words, step.want) && words[len(words)-1] == step.want[len(step.want)-1]
		}) {
			t.Errorf("kafka-share-groups %s: no line with %q, want one:\n%s", strings.Join(step.args, " "), step.want, out)
		}
	}
}
