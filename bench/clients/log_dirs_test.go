package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

func TestKafkaReassignPartitionsMovesReplicaBetweenDisks(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	javaCommand(t, configCommand) // skips the test early if Java is not installed
	const topic, reassignCommand = "disks", "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"
	home := t.TempDir()
	from, to := filepath.Join(home, "a"), filepath.Join(home, "b")
	broker, err := testbed.StartProcess(t.Context(), binary, testbed.BrokerArgs(from, "--data", to)...)
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Kill()
	at, client := []string{"--bootstrap-server", broker.Kafka()}, franz{broker.Kafka()}
	run := func(want, class string, args ...string) {
		t.Helper()
		if out, _ := tryTool(t, "", class, slices.Concat(at, args)...); !strings.Contains(out, want) {
			t.Fatalf("output of %s %v, want %q in it:\n%s", class, args, want, out)
		}
	}
	plan := func(dir string) string {
		file := filepath.Join(home, "plan.json")
		document := fmt.Sprintf(`{"version": 1, "partitions": [{"topic": %q, "partition": 0, "replicas": [1], "log_dirs": [%q]}]}`, topic, dir)
		if err := os.WriteFile(file, []byte(document), 0o600); err != nil {
			t.Fatal(err)
		}
		return "--reassignment-json-file=" + file
	}
	must(t, client, request{Op: "create", Topic: topic, Partitions: 1})
	records := someRecords(kinds[0], 0, 100)
	for i := range records {
		records[i].Offset = int64(i)
	}
	w := &written{by: kinds[0], since: time.Now()}
	produce(t, client, request{Topic: topic, Codec: "none", Acks: "all", Records: records})
	if _, err := os.Stat(filepath.Join(from, topic+"-0")); err != nil {
		from, to = to, from
	}

	// At one byte per second, the move does not end.
	run("Successfully started moving log directory", reassignCommand, plan(to), "--execute", "--replica-alter-log-dirs-throttle", "1")
	run(`"isFuture":true`, "org.apache.kafka.tools.LogDirsCommand", "--describe", "--topic-list", topic)
	run("is still in progress", reassignCommand, plan(to), "--verify")
	run("Successfully", reassignCommand, plan(to), "--execute", "--additional", "--replica-alter-log-dirs-throttle", "10000000")
	for deadline, out := time.Now().Add(settleLimit), ""; !strings.Contains(out, "Clearing broker-level throttles"); {
		if time.Now().After(deadline) {
			t.Fatalf("move after %s, want it completed:\n%s", settleLimit, out)
		}
		out = tool(t, "", reassignCommand, append(at, plan(to), "--verify")...)
	}
	logs, err := filepath.Glob(filepath.Join(home, "?", topic+"-0"))
	if want := filepath.Join(to, topic+"-0"); err != nil || !slices.Equal(logs, []string{want}) {
		t.Errorf("logs after the move = %v, %v; want only %s", logs, err, want)
	}
	got, err := client.do(t.Context(), request{Op: "consume", Topic: topic, From: "beginning", Count: len(records)})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "moved log", w, kinds[0], records, got.Records)

	run("Completed updating config", configCommand, "--entity-type", "brokers", "--entity-name", "1", "--alter", "--add-config", "cordoned.log.dirs="+from)
	run("InvalidReplicaAssignmentException", reassignCommand, plan(from), "--execute")
}
