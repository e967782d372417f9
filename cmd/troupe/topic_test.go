package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// describe returns the output of topic describe --json for a topic.
func describe(t *testing.T, name, bootstrap string) topicJSON {
	t.Helper()
	var topics []topicJSON
	if err := json.Unmarshal([]byte(must(t, "", "topic", "describe", name, "--json", bootstrap)), &topics); err != nil || len(topics) != 1 {
		t.Fatalf("topic describe --json = %d topics, %v, want 1", len(topics), err)
	}
	return topics[0]
}

func TestTopicCommandsCreateAlterAndDelete(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "orders", "--partitions=3", "--replication-factor=1", "--config=retention.ms=3600000", bootstrap)
	must(t, "a\nb\n", "produce", "orders", "--partition=1", bootstrap)

	topic := describe(t, "orders", bootstrap)
	if topic.Name != "orders" || len(topic.TopicID) != 22 || topic.Configs["retention.ms"] != "3600000" || len(topic.Partitions) != 3 {
		t.Errorf("new topic = %+v, want orders with 3 partitions and its retention.ms", topic)
	}
	if topic.State != "healthy" || topic.Records != 2 {
		t.Errorf("state = %q with %d records, want healthy with 2", topic.State, topic.Records)
	}
	for i, want := range []int64{0, 2, 0} {
		p := topic.Partitions[i]
		if p.Partition != int32(i) || p.Leader < 0 || !slices.Equal(p.Replicas, []int32{p.Leader}) || !slices.Equal(p.ISR, p.Replicas) || p.LogStartOffset != 0 || p.HighWatermark != want {
			t.Errorf("partition %d = %+v, want a high watermark of %d", i, p, want)
		}
	}

	must(t, "", "topic", "alter", "orders", "--partitions=5", "--config=segment.bytes=2097152", "--delete-config=retention.ms", bootstrap)
	topic = describe(t, "orders", bootstrap)
	if _, set := topic.Configs["retention.ms"]; set || topic.Configs["segment.bytes"] != "2097152" || len(topic.Partitions) != 5 {
		t.Errorf("topic after alter = %+v, want 5 partitions, its segment.bytes, and no retention.ms", topic)
	}

	must(t, "", "topic", "create", "second", bootstrap)
	if list := must(t, "", "topic", "list", bootstrap); !strings.Contains(list, "orders") || !strings.Contains(list, "second") {
		t.Errorf("topic list =\n%s\nwant both topics", list)
	}
	must(t, "", "topic", "delete", "orders", "second", bootstrap)
	if list := must(t, "", "topic", "list", "--json", bootstrap); strings.TrimSpace(list) != "[]" {
		t.Errorf("topic list after delete = %s, want []", list)
	}
}

func TestHintForInvalidTopicNameDoesNotSuggestCreate(t *testing.T) {
	if got := hintFor(wire.UnknownTopicOrPartition, "good"); !strings.Contains(got, "troupe topic create good") {
		t.Errorf("hint for a valid name = %q, want the command to create the topic", got)
	}
	for _, name := range []string{"bad!", "", "a b", strings.Repeat("x", 250)} {
		if got := hintFor(wire.UnknownTopicOrPartition, name); strings.Contains(got, "create") || !strings.Contains(got, "troupe topic list") {
			t.Errorf("hint for %q = %q, want troupe topic list and no command to create the topic", name, got)
		}
	}
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	got := inProcess(t, "", "consume", "bad!", "--from-beginning", bootstrap)
	if got.code != exitFailed || strings.Contains(got.err, "create") {
		t.Errorf("consume: exit code = %d, stderr = %q, want a failure without a hint to create the topic", got.code, got.err)
	}
	must(t, "", "topic", "create", "there", bootstrap)
	if got := inProcess(t, "", "topic", "describe", "there", "gone", bootstrap); !strings.Contains(got.err, "troupe topic create gone") {
		t.Errorf("topic describe: stderr = %q, want the command to create the missing topic", got.err)
	}
	if got := inProcess(t, "", "topic", "list", "--internal", "--json", bootstrap); got.code != exitDone || !strings.Contains(got.out, `"there"`) {
		t.Errorf("topic list: exit code = %d, output = %s%s, want the topic", got.code, got.out, got.err)
	}
}

func TestErrorsOfTopicCommandsNameNextStep(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "there", bootstrap) // a topic with the name "there"
	checkCommands(t, bootstrap, []commandCase{
		{"topic create there", exitFailed, "--if-not-exists"},
		{"topic create there --if-not-exists", exitDone, ""},
		{"topic create a/b", exitFailed, "INVALID_TOPIC"},
		{"topic create new --config=retention.msx=1", exitFailed, "retention.ms"},
		{"topic create new --config=retention.ms=soon", exitFailed, "retention.ms"},
		{"topic create new --config=retention.ms", exitUsage, "key=value"},
		{"topic create new --partitions=0", exitUsage, "--partitions"},
		{"topic create new --replication-factor=3", exitFailed, "--replication-factor"},
		{"topic describe missing", exitFailed, "troupe topic list"},
		{"topic alter missing --partitions=2", exitFailed, "troupe topic list"},
		{"topic alter there", exitUsage, "--config"},
		{"topic alter there --partitions=1", exitFailed, "there"},
		{"topic delete missing", exitFailed, "--if-exists"},
		{"topic delete missing --if-exists", exitDone, ""},
	})
}

func TestCreationOfInternalTopicSaysThatItIgnoresFlags(t *testing.T) {
	started := startBroker(t, t.TempDir(), "--set=offsets.topic.num.partitions=1", "--set=transaction.state.log.num.partitions=1")
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + started.ready["kafka"]}
	b.expect(exitDone, "created", "the brokers' settings apply instead of --partitions", "", "topic", "create", "__consumer_offsets", "--partitions=2")
	b.expect(exitDone, "created", "", "", "topic", "create", "__transaction_state")
	b.expect(exitDone, "created", "", "", "topic", "create", "orders", "--partitions=2")
}
