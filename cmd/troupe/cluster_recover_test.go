package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

// kill ends a broker with SIGKILL.
func (b *runningBroker) kill(t *testing.T) {
	t.Helper()
	if err := b.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = b.cmd.Wait() // returns an error for a killed process
}

func TestRecoverMakesOneBrokerTheOnlyVoter(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	must(t, "", "topic", "create", "orders", "--partitions=3", "--replication-factor=3", bootstrap)
	must(t, strings.Repeat("an order\n", 100), "produce", "orders", bootstrap)
	first, survivor := brokers[0].ready["data"], brokers[2].ready["data"]

	got := inProcess(t, "", "cluster", "recover", "--data", survivor, "--yes")
	if got.code != exitFailed || !strings.Contains(got.err, "a broker runs on "+survivor+": stop it first") {
		t.Errorf("recover of a running broker: exit code = %d, output = %s%s, want a failure", got.code, got.out, got.err)
	}
	brokers[2].stop(t, syscall.SIGTERM)
	got = inProcess(t, "", "cluster", "recover", "--data", survivor, "--yes")
	if got.code != exitFailed || !strings.Contains(got.err, "2 of its 3 voters answer") {
		t.Errorf("recover while two voters run: exit code = %d, output = %s%s, want a failure", got.code, got.out, got.err)
	}
	brokers[0].kill(t)
	brokers[1].kill(t)

	found := fromJSON[recoveryJSON](t, must(t, "", "cluster", "recover", "--data", survivor, "--dry-run", "--json"))
	slices.Sort(found.Voters)
	if found.ClusterID != brokers[0].ready["cluster_id"] || found.BrokerID != 3 || !slices.Equal(found.Voters, []int32{1, 2, 3}) ||
		found.LastTerm == 0 || found.LastIndex == 0 || found.Topics != 1 || found.Partitions != 3 || len(found.Brokers) != 3 || found.Recovered {
		t.Errorf("recover --dry-run --json = %+v, want the metadata of broker 3", found)
	}
	text := must(t, "", "cluster", "recover", "--data", survivor, "--dry-run")
	for _, want := range []string{found.ClusterID, "1, 2, 3", "1, with 3 partitions", "Nothing was done", "highest term"} {
		if !strings.Contains(text, want) {
			t.Errorf("recover --dry-run =\n%s, want %q in it", text, want)
		}
	}
	got = inProcess(t, "", "cluster", "recover", "--data", survivor)
	if got.code != exitUsage || !strings.Contains(got.err, "may be lost") || !strings.Contains(got.err, "--yes") {
		t.Errorf("recover without --yes: exit code = %d, stderr = %s, want a usage error with a warning", got.code, got.err)
	}

	done := fromJSON[recoveryJSON](t, must(t, "", "cluster", "recover", "--data", survivor, "--yes", "--json"))
	if !done.Recovered || done.RecoveryEpoch != 1 || !slices.Equal(done.Voters, []int32{3}) || done.LastTerm <= found.LastTerm || done.LastIndex <= found.LastIndex {
		t.Errorf("recover --yes --json = %+v, want a recovery of %+v", done, found)
	}
	if entries, err := os.ReadDir(done.KeptAs); err != nil || len(entries) == 0 || filepath.Dir(done.KeptAs) != survivor {
		t.Errorf("old metadata in %s: %v, want a directory", done.KeptAs, err)
	}
	got = inProcess(t, "", "cluster", "recover", "--data", survivor, "--yes")
	if got.code != exitFailed || !strings.Contains(got.err, "broker 3 is the only voter of its cluster") {
		t.Errorf("second recover: exit code = %d, output = %s%s, want a failure", got.code, got.out, got.err)
	}

	alone := startBroker(t, survivor)
	bootstrap = "--bootstrap=" + alone.ready["kafka"]
	must(t, "", "topic", "elect-leaders", "--unclean", "--yes", bootstrap)
	if read := must(t, "", "consume", "orders", "--from-beginning", "--exit-at-end", bootstrap); strings.Count(read, "an order\n") != 100 {
		t.Errorf("records after the recovery = %d, want 100:\n%s", strings.Count(read, "an order\n"), read)
	}

	// One broker with the old metadata, and one with an empty directory.
	old := startBroker(t, first, "--join", alone.ready["cluster"])
	blank := startBroker(t, t.TempDir(), "--join", alone.ready["cluster"], "--node-id=2")
	if old.ready["broker_id"] != "1" || blank.ready["broker_id"] != "2" {
		t.Errorf("ids of the returned brokers = %s and %s, want 1 and 2", old.ready["broker_id"], blank.ready["broker_id"])
	}
	must(t, "", "cluster", "health", "--wait", bootstrap)
	if topic := describe(t, "orders", bootstrap); topic.State != "healthy" || topic.Records != 100 {
		t.Errorf("topic with all 3 brokers running: state = %q with %d records, want healthy with 100", topic.State, topic.Records)
	}
	if aside, _ := filepath.Glob(filepath.Join(first, "__cluster_metadata-*-set-aside")); len(aside) != 1 {
		t.Errorf("old metadata that was set aside = %v, want 1 directory", aside)
	}
}

func TestCopiesOfTwoBrokersBecomeNewCluster(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	first := startBroker(t, t.TempDir())
	second := startBroker(t, t.TempDir(), "--join", first.ready["cluster"])
	second.stop(t, syscall.SIGTERM)
	first.stop(t, syscall.SIGTERM)

	done := fromJSON[recoveryJSON](t, must(t, "", "cluster", "recover", "--data", first.ready["data"], "--new-cluster", "--yes", "--json"))
	if got := inProcess(t, "", "cluster", "yield", "--data", second.ready["data"], "--to-cluster", done.ClusterID); got.code != exitUsage {
		t.Errorf("yield without --yes: exit code = %d, stderr = %s, want a usage error", got.code, got.err)
	}
	must(t, "", "cluster", "yield", "--data", second.ready["data"], "--to-cluster", done.ClusterID, "--yes")
	founder := startBroker(t, first.ready["data"])
	joined := startBroker(t, second.ready["data"], "--join", founder.ready["cluster"])
	if id := joined.ready["cluster_id"]; id != done.ClusterID || id == first.ready["cluster_id"] || joined.ready["broker_id"] != "2" {
		t.Errorf("second broker = %v, want broker 2 of the new cluster %s", joined.ready, done.ClusterID)
	}
	must(t, "", "cluster", "describe", "--bootstrap="+joined.ready["kafka"])
}

func TestErrorsOfRecoverCommandSayWhatToDoNext(t *testing.T) {
	checkCommands(t, "", []commandCase{
		{"cluster recover", exitUsage, "--data is missing"},
		{"cluster recover --data /nonexistent --bootstrap 127.0.0.1:1", exitUsage, "leave --bootstrap out"},
		{"cluster recover --data /nonexistent", exitFailed, "/nonexistent is no log directory of a broker"},
		{"cluster yield", exitUsage, "--data is missing"},
		{"cluster yield --data /nonexistent --to-cluster x", exitFailed, "is no cluster id"},
		{"cluster recover extra", exitUsage, "one argument too many"},
	})
}

func TestNewClusterNamesTieredHistoryThatItLeavesBehind(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	b := startBroker(t, t.TempDir(), "--set", "remote.storage.url=file://"+t.TempDir())
	must(t, "", "topic", "create", "old", "--config=remote.storage.enable=true", "--bootstrap="+b.ready["kafka"])
	b.stop(t, syscall.SIGTERM)
	args := []string{"cluster", "recover", "--data", b.ready["data"], "--new-cluster"}
	expectOutput(t, exitDone, "the history of old in tiered storage", append(args, "--dry-run")...)
	if done := fromJSON[recoveryJSON](t, must(t, "", append(args, "--yes", "--json")...)); len(done.LeftBehind) != 1 {
		t.Errorf("left behind = %v, want the topic old", done.LeftBehind)
	}
}
