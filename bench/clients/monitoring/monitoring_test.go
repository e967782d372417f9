package monitoring

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/certs"
)

const (
	sources = "../../../cmd/exposition/" // directory of the configuration, the alert rules and the dashboard
	limit   = 90 * time.Second           // time within which an alert must fire, or a query must have a result
)

var binary string // path of the broker's program

func TestMain(m *testing.M) {
	if os.Getenv("TROUPE_CLIENTS") == "" {
		fmt.Println("monitoring: all tests skipped; run \".ci/run clients\", or set TROUPE_CLIENTS=installed")
		return
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "monitoring-")
	if err == nil {
		defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
		binary, err = testbed.Build(context.Background(), dir, "cmd/troupe")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "monitoring:", err)
		return 1
	}
	return m.Run()
}

// bed has a cluster of four brokers, and a Prometheus that scrapes them. Tests cause faults in the fourth broker.
type bed struct {
	*testing.T

	cluster    *testbed.Cluster
	ports      []string // client address, cluster address and admin address of the fourth broker; then the address of Prometheus
	dir        string
	fourth     *testbed.Process
	prometheus *Prometheus
	client     *kgo.Client
	admin      *kadm.Client
}

func newBed(t *testing.T) *bed {
	t.Helper()
	if _, err := exec.LookPath("prometheus"); err != nil {
		if os.Getenv("TROUPE_CLIENTS") == "require" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	b := &bed{T: t, dir: t.TempDir()}
	var err error
	b.cluster, err = testbed.StartCluster(t.Context(), testbed.ClusterConfig{Binary: binary, Dir: b.dir, Brokers: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.cluster.Close)
	if err := b.cluster.AwaitVoters(t.Context()); err != nil {
		t.Fatal(err)
	}
	if b.ports, err = testbed.FreeAddresses(4); err != nil {
		t.Fatal(err)
	}
	b.startFourth(b.ports[0])
	t.Cleanup(func() { b.fourth.Kill() })
	if b.client, err = kgo.NewClient(kgo.SeedBrokers(b.cluster.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(time.Second)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.client.Close)
	b.admin = kadm.NewClient(b.client)
	b.startPrometheus()
	return b
}

// startFourth starts the fourth broker, which has two log directories.
func (b *bed) startFourth(listen string, flags ...string) {
	b.Helper()
	args := append([]string{
		"broker", "--data", filepath.Join(b.dir, "fourth"), "--data", filepath.Join(b.dir, "second"), "--listen", listen, "--cluster", b.ports[1], "--admin", b.ports[2],
		"--join", b.cluster.Members[0].Gossip(),
	}, flags...)
	var err error
	if b.fourth, err = testbed.StartProcess(b.Context(), binary, args...); err != nil {
		b.Fatal(err)
	}
}

// startPrometheus starts Prometheus with the configuration and the alert rules in cmd/exposition. Only the addresses and the times are
// different.
func (b *bed) startPrometheus() {
	b.Helper()
	targets := []string{b.ports[2]}
	for _, m := range b.cluster.Members {
		targets = append(targets, m.Admin())
	}
	config := b.change("prometheus.yml", map[string]string{
		`host1:9644, host2:9644, host3:9644\]`: strings.Join(targets, ", ") + "]\n        labels: {namespace: kafka, strimzi_io_cluster: troupe, " +
			"strimzi_io_name: troupe-kafka, kubernetes_pod_name: troupe-0, container: kafka}",
		`scrape_interval: 15s`: "scrape_interval: 2s\n  evaluation_interval: 1s",
	})
	b.change("alerts.yml", map[string]string{
		`for: \d+m`: "for: 0s", `lag_seconds\) > 600`: "lag_seconds) > 20", `oldest_seconds\) > 600`: "oldest_seconds) > 20",
		`open_seconds\) > 1800`: "open_seconds) > 3",
	})
	var err error
	if b.prometheus, err = Start(b.Context(), config, b.ports[3]); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(b.prometheus.Stop)
}

// change copies a file of cmd/exposition to the directory of the test, and returns the path of the copy. The
// parameter texts maps regular expressions to the texts that replace their matches in the copy.
func (b *bed) change(name string, texts map[string]string) string {
	b.Helper()
	content, err := os.ReadFile(sources + name)
	if err != nil {
		b.Fatal(err)
	}
	for before, after := range texts {
		pattern := regexp.MustCompile(before)
		if !pattern.Match(content) {
			b.Fatalf("%s has no match for %q, want a text that the test can replace", name, before)
		}
		content = pattern.ReplaceAllLiteral(content, []byte(after))
	}
	path := filepath.Join(b.dir, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		b.Fatal(err)
	}
	return path
}

// await repeats a check until it finds no problem. After the time limit, it fails the test with the last problem.
func (b *bed) await(what string, check func() (problem string)) {
	b.Helper()
	for deadline := time.Now().Add(limit); ; {
		problem := check()
		if problem == "" {
			return
		}
		if time.Now().After(deadline) {
			b.Fatalf("%s after %s: %s", what, limit, problem)
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-b.Context().Done():
			b.Fatal(b.Context().Err())
		}
	}
}

// expectAlerts waits until exactly these alerts fire.
func (b *bed) expectAlerts(fault string, want ...string) {
	b.Helper()
	slices.Sort(want)
	b.await("alerts "+fault, func() string {
		if firing, err := b.prometheus.Firing(b.Context()); err != nil || !slices.Equal(firing, want) {
			return fmt.Sprintf("firing = %q, %v; want %q", firing, err, want)
		}
		return ""
	})
	b.Logf("%s, exactly these alerts fire: %q", fault, want)
}

// create creates a topic with one partition on the given brokers.
func (b *bed) create(topic string, minISR string, replicas ...int32) {
	b.Helper()
	created, err := b.admin.CreateTopic(b.Context(), 1, int16(len(replicas)), map[string]*string{"min.insync.replicas": &minISR}, topic)
	if err == nil {
		err = created.Err
	}
	if err != nil {
		b.Fatal(err)
	}
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, replicas)
	if moved, err := b.admin.AlterPartitionAssignments(b.Context(), move); err != nil || moved.Error() != nil {
		b.Fatal(err, moved.Error())
	}
	b.await("replicas of "+topic, func() string {
		topics, err := b.admin.ListTopics(b.Context(), topic)
		if p := topics[topic].Partitions[0]; err != nil || !slices.Equal(p.Replicas, replicas) || len(p.ISR) != len(replicas) {
			return fmt.Sprintf("replicas = %v, ISR = %v, %v; want %v for both", p.Replicas, p.ISR, err, replicas)
		}
		return ""
	})
}

func (b *bed) produce(topic string, within time.Duration) error {
	ctx, cancel := context.WithTimeout(b.Context(), within)
	defer cancel()
	return b.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("a record")}).FirstErr()
}

func TestEachAlertFiresOnlyWithItsFault(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	var id int32 // of the fourth broker
	if _, err := fmt.Sscan(b.fourth.Ready("broker_id"), &id); err != nil {
		t.Fatal(err)
	}
	other := b.cluster.Members[0].ID()
	b.create("alone-1", "1", id)
	b.create("alone-2", "1", id)
	b.create("pair", "2", id, other)
	b.create("orders", "1", other, b.cluster.Members[1].ID(), b.cluster.Members[2].ID())
	for _, topic := range []string{"alone-1", "alone-2", "pair", "orders"} {
		if err := b.produce(topic, limit); err != nil {
			t.Fatal(err)
		}
	}
	b.await("metrics", func() string {
		if up, err := b.prometheus.Query(t.Context(), `(sum(up{job="troupe"}) == 4) and sum(troupe_controller) == 1 and sum(troupe_partitions_led) > 2`); err != nil || len(up) == 0 {
			return fmt.Sprintf("brokers are missing (%v)", err)
		}
		return ""
	})
	b.expectAlerts("without a fault")

	b.commit(0)
	b.expectAlerts("with a group that does not continue", "TroupeConsumerLag")
	b.commit(1)
	b.expectAlerts("after the group has committed all records")

	b.share("orders")
	b.expectAlerts("with a share group that does not process its records", "TroupeShareGroupLag")
	if _, err := b.admin.DeleteGroup(t.Context(), "workers"); err != nil {
		t.Fatal(err)
	}
	b.expectAlerts("after the share group was deleted")

	hanging, err := kgo.NewClient(kgo.SeedBrokers(b.cluster.Addresses()...), kgo.TransactionalID("hanging"), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	if err := hanging.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := hanging.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	b.expectAlerts("with an open transaction", "TroupeTransactionHangs")
	if err := hanging.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	b.commit(3) // after the aborted record and the marker of the transaction
	b.expectAlerts("after the end of the transaction")

	if err := b.fourth.Stop(); err != nil {
		t.Fatal(err)
	}
	b.startFourth("PLAINTEXT://"+b.ports[0]+",SSL://127.0.0.1:0", "--set", "log.dir.reserve.bytes=9000000000000000", "--set", "ssl.keystore.type=PEM", "--set", "ssl.keystore.location="+b.certificate())
	b.await("alerts with a full disk and an old certificate", func() string {
		_ = b.produce("alone-1", 5*time.Second) // the disk counts as full, and TroupeDiskFull fires once the broker has refused a record
		return b.missing("TroupeDiskFull", "TroupeCertificateExpires")
	})
	if err := b.fourth.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(b.dir, "second"), filepath.Join(b.dir, "unmounted")); err != nil {
		t.Fatal(err)
	}
	b.startFourth(b.ports[0])
	b.await("alerts with a missing disk", func() string { return b.missing("TroupeDiskOffline") })

	b.fourth.Kill()
	b.expectAlerts("after the failure of a broker with the only replica of a partition", "TroupeBrokerDown", "TroupeDiskFull", "TroupePartitionsOffline",
		"TroupePartitionsReadOnly", "TroupePartitionsUnderReplicated")

	testbed.KillAll(b.cluster.Members[1:]...)
	b.await("alerts without a majority of the voters", func() string { return b.missing("TroupeNoController") })
}

// commit commits an offset of the group "billing".
func (b *bed) commit(offset int64) {
	b.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: offset, LeaderEpoch: -1})
	if err := b.admin.CommitAllOffsets(b.Context(), "billing", offsets); err != nil {
		b.Fatal(err)
	}
}

// share creates a share group with the name "workers", which has to process all records of a topic.
func (b *bed) share(topic string) {
	b.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: 0, LeaderEpoch: -1})
	b.await("share group", func() string { // its coordinator may still be starting
		altered, err := b.admin.AlterShareGroupOffsets(b.Context(), "workers", offsets)
		if err == nil {
			err = altered.Error()
		}
		if err != nil {
			return err.Error()
		}
		return ""
	})
}

// missing returns a text about the first of the given alerts that does not fire, or "" if all of them fire.
func (b *bed) missing(want ...string) string {
	firing, err := b.prometheus.Firing(b.Context())
	for _, alert := range want {
		if !slices.Contains(firing, alert) {
			return fmt.Sprintf("firing = %q, %v; want %s", firing, err, alert)
		}
	}
	return ""
}

// certificate creates a certificate that expires in a day, and returns the path of its file.
func (b *bed) certificate() string {
	b.Helper()
	authority, err := certs.NewAuthority("test", time.Now())
	if err != nil {
		b.Fatal(err)
	}
	issued, err := authority.Issue(certs.Request{Name: "broker", Hosts: []string{"localhost"}, Lifetime: 24 * time.Hour}, time.Now())
	if err != nil {
		b.Fatal(err)
	}
	path := filepath.Join(b.dir, "broker.pem")
	if err := os.WriteFile(path, slices.Concat(issued.Key, issued.Certificate), 0o600); err != nil {
		b.Fatal(err)
	}
	return path
}
