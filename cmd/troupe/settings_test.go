package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/wire/client"
)

const (
	policySetting = "create.topic.policy.class.name=com.example.Policy"
	policyRefusal = "create.topic.policy.class.name: Troupe cannot run Java classes"
)

func TestNewBrokerWithRefusedSettingEndsAsWithWrongUsage(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	got := inProcess(t, "", "broker", "--data", data, "--listen=127.0.0.1:0", "--cluster=127.0.0.1:0", "--admin=off", "--set", policySetting)
	if got.code != exitUsage || !strings.HasPrefix(got.err, "troupe: "+policyRefusal) {
		t.Errorf("exit code = %d, messages = %q; want %d and %q", got.code, got.err, exitUsage, policyRefusal)
	}
	if _, err := os.Stat(data); !os.IsNotExist(err) {
		t.Errorf("Stat of the log directory = %v, want that it does not exist", err)
	}
}

func TestBrokerOfClusterReportsItsSettingsEverywhere(t *testing.T) {
	const differs = "min.insync.replicas: the configuration of the broker has 2, but the cluster has 1"
	data := t.TempDir()
	startBroker(t, data).stop(t, syscall.SIGTERM)
	broker := startBroker(t, data, "--set", policySetting, "--set=min.insync.replicas=2")
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + broker.ready["kafka"]}
	b.expect(exitFailed, "broker 1: setting "+policyRefusal, "", "", "doctor", "--only=cluster")
	b.expect(exitFailed, "advice: broker 1: setting "+differs, "", "", "doctor", "--only=cluster")
	b.expect(exitFailed, "server.properties: setting "+policyRefusal, "", "", "doctor", "--only=machine", "--data="+data, "--config="+writeFile(t, policySetting))

	check := must(t, "", "cluster", "upgrade", "--check", b.bootstrap, "--config="+writeFile(t, "ssl.client.auht=required\nunclean.leader.election.enable=true"))
	for _, want := range []string{
		"advice: broker 1: setting " + policyRefusal, "advice: broker 1: setting " + differs, "did you mean ssl.client.auth?",
		"server.properties: setting unclean.leader.election.enable: the configuration of the broker has true, but the cluster has false",
	} {
		if strings.Count(check, want) != 1 {
			t.Errorf("upgrade --check = %q, want %q once", check, want)
		}
	}

	must(t, "", "cluster", "config", "set", "min.insync.replicas=2", b.bootstrap)
	if got := inProcess(t, "", "doctor", "--only=cluster", b.bootstrap).out; strings.Contains(got, "min.insync.replicas") {
		t.Errorf("doctor after the cluster has got the value of the broker = %q, want nothing about min.insync.replicas", got)
	}
	broker.stop(t, syscall.SIGTERM)
	for _, key := range []string{"create.topic.policy.class.name", "min.insync.replicas"} {
		if want := `"setting should be changed" key=` + key; strings.Count(broker.stderr.String(), want) != 1 {
			t.Errorf("log = %s, want %s once", broker.stderr, want)
		}
	}
}

func TestChangeOfKeyWithoutEffectIsReported(t *testing.T) {
	broker := startBroker(t, t.TempDir(), "--set=controller.listener.names=CONTROLLER")
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + broker.ready["kafka"]}
	must(t, "", "topic", "create", "orders", "--config=flush.ms=1", "--config=retention.ms=1000", b.bootstrap)
	b.expect(exitDone, "16, without effect in Troupe\n", "", "", "cluster", "config", "set", "num.io.threads=16")
	b.expect(exitDone, "true, without effect in Troupe\n", "", "", "cluster", "config", "set", "preallocate=true", "--topic=orders")
	b.expect(exitDone, "without effect in Troupe\n", "", "", "cluster", "config", "set", "num.network.threads=16", "--dry-run")
	b.expect(exitFailed, "", "principal.builder.class: Troupe cannot run Java", "", "cluster", "config", "set", "principal.builder.class=com.example.B", "--broker=1")
	b.expect(exitDone, "controller.listener.names CONTROLLER - start after restart", "", "", "cluster", "config", "list", "controller.listener.names")
	broker.stop(t, syscall.SIGTERM)
	for key, want := range map[string]bool{
		"flush.ms": true, "num.io.threads": true, "preallocate": true, "retention.ms": false, "num.network.threads": false, "principal.builder.class": false,
	} {
		if got := strings.Contains(broker.stderr.String(), `without effect in troupe" key=`+key); got != want {
			t.Errorf("the log names %s = %t, want %t; log:\n%s", key, got, want, broker.stderr)
		}
	}
}

func TestChangeOfSecretShowsNoValue(t *testing.T) {
	const key = "listener.name.ssl.ssl.keystore.password"
	var flags configChange
	for _, listed := range [][]settingJSON{nil, {{Key: key}}} {
		lines, err := flags.describe(listed, []client.ConfigChange{client.Set(key, "hunter2")}, false)
		if err != nil || len(lines) != 1 || !strings.Contains(lines[0], key) || strings.Contains(lines[0], "hunter2") {
			t.Errorf("description of the change = %q, %v; want one line with the key and without the value", lines, err)
		}
	}
}
