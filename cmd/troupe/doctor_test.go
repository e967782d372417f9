package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestDoctorChecksRunningCluster(t *testing.T) {
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]}
	must(t, "", "topic", "create", "orders", b.bootstrap)
	b.expect(exitDone, "checked the cluster: nothing needs mending\n", "", "", "doctor", "--only=cluster")
	b.expect(exitDone, `"needs_mending": false`, "", "", "doctor", "--only=cluster", "--json")
	if got := inProcess(t, "", "doctor", b.bootstrap); !strings.Contains(got.out, "checked the machines and cluster: ") || got.err != "" {
		t.Errorf("doctor = %q, messages %q, want a check of the machines and the cluster", got.out, got.err)
	}
	b.expect(exitUsage, "", "write machine or cluster", "", "doctor", "--only=disk")
	b.expect(exitUsage, "", "num.partitions", "", "doctor", "--config="+writeFile(t, "num.partition=3"))
	b.expect(exitDone, "advice: cluster: clients have to wait while the only broker restarts\n", "", "", "cluster", "upgrade", "--check")
	b.expect(exitFailed, "did you mean num.partitions?", "", "", "cluster", "upgrade", "--check", "--config="+writeFile(t, "num.partition=3"))
	b.expect(exitUsage, "", "give --check", "", "cluster", "upgrade")
}

func TestDoctorChecksMachineWithoutCluster(t *testing.T) {
	got := inProcess(t, "", "doctor", "--only=machine", "--data="+t.TempDir())
	if !strings.Contains(got.out, "checked the machine: ") || got.err != "" {
		t.Errorf("doctor --only=machine = %q, messages %q, want a check of the machine", got.out, got.err)
	}
}

func TestDoctorNamesStrayDirectoriesWithTheirSize(t *testing.T) {
	data := t.TempDir()
	bootstrap := "--bootstrap=" + startBroker(t, data).ready["kafka"]
	stray := filepath.Join(data, "orders-0.0123-stray")
	if err := errors.Join(os.Mkdir(stray, 0o755), os.WriteFile(filepath.Join(stray, "0.log"), make([]byte, 4711), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"doctor", bootstrap}, {"doctor", "--only=machine", "--data=" + data}} {
		got := inProcess(t, "", args...)
		if want := stray + ": the broker has set this log of 4711 bytes aside"; !strings.Contains(got.out, want) {
			t.Errorf("%s = %q, want %q", args, got.out, want)
		}
	}
}

func TestDoctorNamesDirectoriesThatSystemCleans(t *testing.T) {
	const want = "/var/tmp/troupe-missing: the system cleans /var/tmp"
	file := writeFile(t, "backup.url=file:///var/tmp/troupe-missing")
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir(), "--config="+file).ready["kafka"]
	for _, args := range [][]string{{"doctor", bootstrap}, {"doctor", "--only=machine", "--data=" + t.TempDir(), "--config=" + file}} {
		if got := inProcess(t, "", args...); !strings.Contains(got.out, want) {
			t.Errorf("%s = %q, want %q", args, got.out, want)
		}
	}
}

func TestDoctorGivesPossibleAdviceAfterLossOfBrokers(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, _ := startThree(t)
	bootstrap := "--bootstrap=" + brokers[0].ready["kafka"]
	must(t, "", "topic", "create", "orders", "--replication-factor=3", bootstrap)
	expect := func(want string) {
		t.Helper()
		for _, args := range [][]string{{"doctor", bootstrap}, {"cluster", "upgrade", "--check", bootstrap}} {
			got := inProcess(t, "", args...)
			if got.code != exitFailed || !strings.Contains(got.out, want) {
				t.Errorf("%s = %+v, want a failure with %q", args, got, want)
			}
			for _, wrong := range []string{"remove-broker", "upgrade", "no answer"} {
				if strings.Contains(got.out+got.err, wrong) {
					t.Errorf("%s = %+v, want no %q", args, got, wrong)
				}
			}
		}
	}
	brokers[2].stop(t, syscall.SIGTERM)
	expect(`too few other brokers can take its replicas: "troupe broker --join ADDRESS --node-id 3"`)
	brokers[1].kill(t)
	expect("cluster: no controller can be reached; most of the voters")
}

// writeFile returns the name of a new configuration file.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
