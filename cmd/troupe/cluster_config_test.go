package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestSettingShowsDefaultInUnitOfItsKey(t *testing.T) {
	value := func(name, text string, source client.ConfigSource) wire.ConfigSynonym {
		return wire.ConfigSynonym{Name: name, Value: &text, Source: source}
	}
	for _, c := range []struct {
		entry client.ConfigEntry
		of    wire.ConfigResourceType
		want  string // default, origin, key that gives the value, effect
	}{
		{client.ConfigEntry{Name: "retention.ms", Source: wire.SourceDynamicTopic, Synonyms: []wire.ConfigSynonym{
			value("retention.ms", "1000", wire.SourceDynamicTopic), value("log.retention.hours", "168", wire.SourceDefault),
		}}, wire.ConfigTopic, "604800000 (7d), topic, retention.ms, at once"},
		{client.ConfigEntry{Name: "retention.ms", Source: wire.SourceStaticBroker, Synonyms: []wire.ConfigSynonym{
			value("log.retention.ms", "1000", wire.SourceStaticBroker),
		}}, wire.ConfigTopic, "-, start, log.retention.ms, at once"},
		{client.ConfigEntry{Name: "durability", Source: wire.SourceDefault, ReadOnly: true}, wire.ConfigTopic, "-, default, durability, fixed"},
		{client.ConfigEntry{Name: "node.id", Source: wire.SourceStaticBroker, ReadOnly: true}, wire.ConfigBroker, "-, start, node.id, after restart"},
		{client.ConfigEntry{Name: "flush.ms", Source: wire.SourceDefault, Doc: "No effect: x."}, wire.ConfigTopic, "-, default, flush.ms, none"},
	} {
		s := newSetting(&c.entry, c.of)
		if got := strings.Join([]string{showValue(s.Key, s.Default), s.Origin, s.SetBy, s.Effect}, ", "); got != c.want {
			t.Errorf("default, origin and effect of %s = %s, want %s", s.Key, got, c.want)
		}
	}
}

func TestValueInForceAfterChangeDependsOnPrecedence(t *testing.T) {
	own, all, start, preset := wire.ConfigSynonym{Name: "k", Value: new("own"), Source: wire.SourceDynamicBroker},
		wire.ConfigSynonym{Name: "k", Value: new("all"), Source: wire.SourceDynamicDefaultBroker},
		wire.ConfigSynonym{Name: "k", Value: new("start"), Source: wire.SourceStaticBroker},
		wire.ConfigSynonym{Name: "k", Value: new("default"), Source: wire.SourceDefault}
	group := wire.ConfigSynonym{Name: "k", Value: new("group"), Source: wire.SourceDynamicGroup}
	for _, c := range []struct {
		sources []wire.ConfigSynonym
		source  client.ConfigSource
		value   *string
		want    string
	}{
		{[]wire.ConfigSynonym{preset}, wire.SourceDynamicDefaultBroker, new("new"), "new"},
		{[]wire.ConfigSynonym{start, preset}, wire.SourceDynamicDefaultBroker, new("new"), "new"},
		{[]wire.ConfigSynonym{own, preset}, wire.SourceDynamicDefaultBroker, new("new"), "own"},
		{[]wire.ConfigSynonym{own, all, preset}, wire.SourceDynamicBroker, nil, "all"},
		{[]wire.ConfigSynonym{own, all, preset}, wire.SourceDynamicDefaultBroker, nil, "own"},
		{[]wire.ConfigSynonym{all, start}, wire.SourceDynamicDefaultBroker, nil, "start"},
		{[]wire.ConfigSynonym{group, start, preset}, wire.SourceDynamicGroup, nil, "start"},
		{[]wire.ConfigSynonym{group, preset}, wire.SourceDynamicGroup, new("new"), "new"},
		{nil, wire.SourceDynamicTopic, new("new"), "new"},
		{[]wire.ConfigSynonym{own}, wire.SourceDynamicBroker, nil, "-"},
	} {
		s := settingJSON{Key: "k", sources: c.sources}
		if got := showValue("k", s.after(c.source, c.value)); got != c.want {
			t.Errorf("with values %+v, after the value with origin %q has changed to %s: value in force = %s, want %s", c.sources, origins[c.source], showValue("k", c.value), got, c.want)
		}
	}
}

func TestConfigListMergesBrokersWithSameValue(t *testing.T) {
	set := func(key, value, origin string) settingJSON {
		return settingJSON{Key: key, Value: &value, Origin: origin, SetBy: key}
	}
	got := mergeBrokers([]brokerSettings{
		{1, []settingJSON{set("a", "1", "default"), set("b", "1", "start")}},
		{2, []settingJSON{set("a", "1", "default"), set("b", "2", "start")}},
		{3, []settingJSON{set("a", "1", "start")}},
	})
	var lines []string
	for _, s := range got {
		lines = append(lines, s.Key+"="+*s.Value+" "+s.Origin+" "+joinIDs(s.Brokers))
	}
	if want := []string{"a=1 default 1,2", "a=1 start 3", "b=1 start 1", "b=2 start 2"}; !slices.Equal(lines, want) {
		t.Errorf("merged settings = %q, want %q", lines, want)
	}
}

func TestSettingsOfBrokersTopicsAndGroupsAreShownAndChanged(t *testing.T) {
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + startBroker(t, t.TempDir(), "--set=num.partitions=3").ready["kafka"]}
	must(t, "", "topic", "create", "orders", b.bootstrap)
	config := func(code int, out, message string, args ...string) {
		t.Helper()
		b.expect(code, out, message, "", append([]string{"cluster", "config"}, args...)...)
	}
	config(exitDone, "KEY VALUE DEFAULT ORIGIN EFFECT BROKERS\nnum.partitions 3 1 start after restart 1\n", "", "list", "num.partitions")
	config(exitDone, "retention.ms of topic orders: 604800000 (7d) -> 3600000 (1h)\n", "", "set", "retention.ms=1h", "--topic=orders", "--dry-run")
	config(exitDone, "KEY VALUE DEFAULT ORIGIN EFFECT\n", "", "list", "--topic=orders")
	config(exitDone, "retention.ms of topic orders: 604800000 (7d) -> 3600000 (1h)\n", "", "set", "retention.ms=1h", "--topic=orders")
	config(exitDone, "EFFECT\nretention.ms 3600000 (1h) 604800000 (7d) topic at once\n", "", "list", "--topic=orders")
	config(exitDone, "ORIGIN KEY VALUE\ntopic retention.ms 3600000 (1h)\ndefault log.retention.hours 168 (7d)\n", "", "describe", "retention.ms", "--topic=orders")
	config(exitDone, "retention.ms of topic orders: 3600000 (1h) -> 604800000 (7d)\n", "", "remove", "retention.ms", "--topic=orders")
	config(exitFailed, "", `retention.ms is not set for topic orders; "troupe cluster config list --topic orders" shows what is set`, "remove", "retention.ms", "--topic=orders")

	config(exitDone, "log.cleaner.backoff.ms of broker 1: 15000 (15s) -> 20000 (20s)\n", "", "set", "log.cleaner.backoff.ms=20s", "--broker=1")
	config(exitDone, "log.cleaner.backoff.ms of broker 1 stays 20000 (20s), which was set for this broker\n", "", "set", "log.cleaner.backoff.ms=30s")
	config(exitDone, "log.cleaner.backoff.ms of broker 1: 20000 (20s) -> 30000 (30s)\n", "", "remove", "log.cleaner.backoff.ms", "--broker=1")
	config(exitDone, "consumer.session.timeout.ms of group billing: 45000 (45s) -> 50000 (50s)\n", "", "set", "consumer.session.timeout.ms=50s", "--group=billing")
	config(exitDone, `"origin": "group",`, "", "list", "--group=billing", "--json")

	config(exitFailed, "", "node.id cannot be changed while the broker runs", "set", "node.id=3")
	config(exitFailed, "", "did you mean retention.ms?", "set", "retention.m=3", "--topic=orders")
	config(exitFailed, "", "did you mean num.partitions?", "list", "num.partition")
	config(exitFailed, "", `"troupe cluster describe" shows the brokers`, "list", "--broker=7")
	config(exitUsage, "", "give only one of", "list", "--broker=1", "--topic=orders")
	config(exitUsage, "", "write KEY=VALUE", "set", "retention.ms")
	config(exitUsage, "", "give --yes. retention.ms of topic orders: 604800000 (7d) -> 1000 (1s).", "set", "retention.ms=1s", "--topic=orders", "--confirm")

	for _, c := range []struct{ args, want string }{
		{"set --topic=orders retention.m", "retention.ms=\n"},
		{"set --broker=1 node.", ""},
		{"remove --group=billing co", "consumer.session.timeout.ms\n"},
		{"list --broker ", "1\n"},
		{"list num.part", "num.partitions\n"},
	} {
		got := inProcess(t, "", append([]string{cobra.ShellCompNoDescRequestCmd, "cluster", "config", b.bootstrap}, strings.Split(c.args, " ")...)...)
		if completions, _, _ := strings.Cut(got.out, ":"); completions != c.want {
			t.Errorf("completions of cluster config %s = %q, want %q", c.args, completions, c.want)
		}
	}
}

func TestChangeOfMinISRForAllBrokersSaysWhatHappensToTopics(t *testing.T) {
	const (
		topics = "min.insync.replicas of topics with three replicas and no value of their own: "
		broker = "min.insync.replicas of broker 1"
	)
	bootstrap := brokerWithTopic(t)
	for _, c := range []struct{ args, want string }{
		{"set min.insync.replicas=1", topics + "2 -> 1\n"},
		{"set min.insync.replicas=1", broker + " stays 1\n"},
		{"remove min.insync.replicas", topics + "1 -> 2\n"},
		{"set min.insync.replicas=2 --dry-run", broker + ": 1 -> 2\n"},
		{"set min.insync.replicas=3 --dry-run", topics + "2 -> 3\n" + broker + ": 1 -> 3\n"},
		{"set min.insync.replicas=1 --topic=t", "min.insync.replicas of topic t stays 1\n"},
	} {
		if got := must(t, "", append(strings.Fields("cluster config "+c.args), bootstrap)...); got != c.want {
			t.Errorf("cluster config %s: output = %q, want %q", c.args, got, c.want)
		}
	}
}

func TestDefaultOfTopicIsShownIfBrokersHaveAnotherValue(t *testing.T) {
	slow.Test(t)
	_, bootstrap := startThree(t)
	b := &securityBed{t: t, bootstrap: bootstrap}
	expect := func(args, out string) {
		t.Helper()
		b.expect(exitDone, out, "", "", strings.Fields(args)...)
	}
	expect("topic create t", "created")
	expect("topic describe t", "\nmin.insync.replicas 2 (topic default)\n\n")
	expect("topic describe t --json", "\"configs\": {\n\"min.insync.replicas\": \"2\"\n}")
	expect("topic describe t --json", "\"defaults\": [\n\"min.insync.replicas\"\n]")
	expect("cluster config list --topic=t", "EFFECT\nmin.insync.replicas 2 2 topic default at once\n")
	expect("cluster config describe min.insync.replicas --topic=t", "topic default min.insync.replicas 2\ndefault min.insync.replicas 1\n")
}

func TestConfigSetShowsNoSecret(t *testing.T) {
	stores, err := filepath.Abs("../../wire/certs/testdata")
	if err != nil {
		t.Fatal(err)
	}
	const password = "listener.name.ssl.ssl.keystore.password="
	b := startBroker(t, t.TempDir(), "--listen=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"--set=ssl.keystore.location="+filepath.Join(stores, "broker.p12"), "--set="+password+"store-secret")
	for _, c := range []struct {
		args string
		code int
	}{
		{"set --dry-run " + password + "store-secret", exitDone},
		{"set --confirm " + password + "store-secret", exitUsage},
		{"set " + password + "store-secret", exitDone},
		{"set " + password + "wrong-secret", exitFailed},
		{"set " + password + " store-secret", exitUsage},
		{"set listener.name.ssl.ssl.keystore.pasword=store-secret", exitFailed},
		{"set listener.name.ssl.plain.sasl.jaas.config=store-secret", exitFailed},
		{"set delegation.token.secret.key=store-secret", exitFailed},
		{"list --json", exitDone},
		{"describe listener.name.ssl.ssl.keystore.password", exitDone},
		{"remove listener.name.ssl.ssl.keystore.password", exitDone},
	} {
		got := inProcess(t, "", append(strings.Fields("cluster config "+c.args), "--broker=1", "--bootstrap="+b.ready["kafka"])...)
		if got.code != c.code || strings.Contains(got.out+got.err, "-secret") {
			t.Errorf("cluster config %s: exit code = %d, output = %q; want %d, and no secret", c.args, got.code, got.out+got.err, c.code)
		}
	}
}

func TestLogLevelsAreShownAndChanged(t *testing.T) {
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]}
	levels := func(code int, out, message string, args ...string) {
		t.Helper()
		b.expect(code, out, message, "", slices.Concat([]string{"cluster", "config"}, args, []string{"--log-levels"})...)
	}
	levels(exitDone, "\nroot INFO - log at once 1\n", "", "list")
	levels(exitDone, "storage of broker 1: INFO -> DEBUG\n", "", "set", "storage=debug", "--dry-run")
	levels(exitDone, "\nstorage INFO - log, root at once 1\n", "", "list")
	levels(exitDone, "storage of broker 1: INFO -> DEBUG\n", "", "set", "storage=debug")
	levels(exitDone, "root of broker 1: INFO -> WARN\n", "", "set", "root=WARN", "--broker=1")
	levels(exitDone, "ORIGIN KEY VALUE\nlog storage DEBUG\nlog root WARN\n", "", "describe", "storage")
	levels(exitDone, "storage of broker 1: DEBUG -> WARN\n", "", "remove", "storage")

	levels(exitFailed, "", "invalid level LOUD of logger storage", "set", "root=error", "storage=loud")
	levels(exitDone, "\nstorage WARN - log, root at once 1\n", "", "list", "storage")
	levels(exitFailed, "", "there is no logger disks, only: root, ", "set", "disks=debug")
	levels(exitFailed, "", "set logger root to DEBUG, INFO, WARN or ERROR", "remove", "root")
	levels(exitFailed, "", `storage is not set for all brokers; "troupe cluster config list --log-levels" shows`, "remove", "storage")
	levels(exitFailed, "", `"troupe cluster config list --broker 1 --log-levels" shows`, "remove", "storage", "--broker=1")
	levels(exitFailed, "", `there is no logger disks; "troupe cluster config list --log-levels" shows`, "list", "disks")
	levels(exitUsage, "", "only brokers have log levels", "list", "--topic=orders")
}
