package clients

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed"
	native "github.com/troupe-mq/troupe/wire/client"
)

// All logs are compacted, and have empty batches. With TROUPE_CLIENTS_WRITER=PROGRAM, a released version writes
// and compacts them.
func TestEveryClientReadsEveryKindOfLog(t *testing.T) {
	skipWithBootstrap(t)
	source, logs := writeLogs(t)
	standby, err := testbed.StartProcess(t.Context(), binary,
		testbed.BrokerArgs(t.TempDir(), "--set", "fetch.max.bytes=1024", "--set", "group.initial.rebalance.delay.ms=0")...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(standby.Kill)
	operate(t, standby.Kafka(), "mirror", "create", "source", "--source", source)

	for place, address := range map[string]string{"source": source, "mirror with small fetches": standby.Kafka()} {
		t.Run(place, func(t *testing.T) {
			for topic, l := range logs {
				l.awaitAt(t, address, topic)
			}
			readAll := func(t *testing.T, k kind) {
				c := k.open(t, address)
				for _, topic := range slices.Sorted(maps.Keys(logs)) {
					t.Run(topic, func(t *testing.T) {
						want := logs[topic].offsets(!k.can(readsCommitted))
						if got := readOffsets(t, k, c, topic, len(want)); !slices.Equal(got, want) {
							t.Errorf("offsets = %v, want %v", got, want)
						}
					})
				}
			}
			eachClient(t, nil, readAll)
			t.Run("native", func(t *testing.T) { readAll(t, kind{open: openNative}) })
		})
	}
}

// writeLogs starts a cluster, and returns its address and its logs by topic.
func writeLogs(t *testing.T) (string, map[string]*keyedLog) {
	writer := os.Getenv("TROUPE_CLIENTS_WRITER")
	c, err := testbed.StartCluster(t.Context(), testbed.ClusterConfig{Binary: binary, First: writer, Dir: t.TempDir(), Brokers: 2, Flags: []string{
		"--set", "log.cleaner.backoff.ms=100", "--set", "log.retention.check.interval.ms=100", "--set", "group.initial.rebalance.delay.ms=0",
		"--set", "remote.storage.url=file://" + t.TempDir(), "--set", "remote.log.manager.task.interval.ms=100",
		"--set", "backup.url=file://" + t.TempDir(),
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	address, logs := c.Addresses()[0], make(map[string]*keyedLog)
	for topic, step := range map[string]func(*keyedLog){
		"compacted":  func(l *keyedLog) { l.put(l.plain, replacedKey) },
		"elections":  (*keyedLog).putInTwoEpochs,
		"aborted":    (*keyedLog).putInTransactions,
		"idempotent": (*keyedLog).putByNewProducers,
		"trimmed":    (*keyedLog).putByNewProducers,
		"tiered":     (*keyedLog).putByNewProducers,
	} {
		logs[topic] = writeKeyedLog(t, c, topic, step)
	}
	for topic, l := range logs {
		l.awaitAt(t, address, topic)
	}

	// After a restart, the brokers know the logs only from their disks.
	testbed.KillAll(c.Members...)
	for _, m := range c.Members {
		m.UseBinary(binary)
	}
	if err := testbed.StartAll(t.Context(), c.Members...); err != nil {
		t.Fatal(err)
	}
	for topic, l := range logs {
		l.awaitAt(t, address, topic)
	}
	logs["trimmed"].trim(4)
	tiered := logs["tiered"]
	tiered.set("cleanup.policy", "delete")
	tiered.set("remote.storage.enable", "true")
	tiered.set("local.retention.bytes", "0")
	tiered.awaitOffset(tiered.admin.ListLocalLogStartOffsets, tiered.end-1)
	operate(t, address, "backup", "create")
	for _, topic := range []string{"aborted", "tiered"} {
		operate(t, address, "backup", "restore", "--topic", topic, "--as", topic+"-restored")
		logs[topic+"-restored"] = logs[topic]
	}
	return address, logs
}

// operate runs a command of troupe.
func operate(t *testing.T, address string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), binary, append(args, "--bootstrap", address)...).CombinedOutput(); err != nil {
		t.Fatalf("troupe %q = %v, want no error:\n%s", args, err, out)
	}
}

// readOffsets returns the offsets of the first committed records of a topic.
func readOffsets(t *testing.T, k kind, c client, topic string, count int) (offsets []int64) {
	t.Helper()
	r := request{Op: "consume", Topic: topic, From: "beginning", Count: count, Committed: true}
	if !k.can(consumes) {
		must(t, c, request{Op: "join", Topic: topic, Group: uniqueName()})
		defer must(t, c, request{Op: "leave"})
		r = request{Op: "poll", Count: count, Millis: int(answerLimit.Milliseconds() / 2)}
	}
	a, err := c.do(t.Context(), r)
	if err != nil {
		t.Error(err)
	}
	for _, one := range a.Records {
		offsets = append(offsets, one.Offset)
	}
	return offsets
}

// nativeReader is Troupe's own client. It only consumes from the beginning, and returns only offsets.
type nativeReader struct{ *native.Client }

func openNative(t *testing.T, bootstrap string) client {
	c, err := native.New(bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return nativeReader{c}
}

func (n nativeReader) do(ctx context.Context, r request) (a answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	consumer, err := n.NewConsumer(native.Topics(r.Topic))
	if err != nil {
		return a, err
	}
	defer func() { _ = consumer.Close() }()
	for len(a.Records) < r.Count {
		records, err := consumer.Poll(ctx)
		if err != nil {
			return a, err
		}
		for _, one := range records {
			a.Records = append(a.Records, record{Offset: int64(one.Offset)})
		}
	}
	return a, nil
}
