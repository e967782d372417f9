package main

import (
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func TestCommandInContainerFindsItsBroker(t *testing.T) {
	serve := func(topic string) string {
		address := serveInMemory(t, nativetest.New())
		must(t, "", "topic", "create", topic, "-b", address)
		return address
	}
	own := serve("of-own")
	other := serve("of-other")
	expect := func(want, broker string, flags ...string) {
		t.Helper()
		processes := fstest.MapFS{}
		for id, line := range map[string]string{"1": "/sbin/docker-init -- troupe broker", "2": "troupe broker --is-ready", "7": broker} {
			processes[id+"/cmdline"] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(line+" ", " ", "\x00"))}
		}
		var out strings.Builder
		run(append([]string{"topic", "list"}, flags...), streams{out: &out, err: &out, now: time.Now, processes: processes})
		if !strings.Contains(out.String(), want) {
			t.Errorf("topic list %q beside %q = %q, want %s", flags, broker, out.String(), want)
		}
	}
	t.Setenv(bootstrapVariable, "")
	t.Setenv("TROUPE_IMAGE_ROOT", "") // as in a pod
	expect("of-own", "/usr/bin/troupe broker --listen "+own)
	expect("of-own", "troupe broker --config "+writeFile(t, "listeners="+own))
	t.Setenv("KAFKA_LISTENERS", "PLAINTEXT://"+own)
	expect("of-own", "troupe broker")
	expect("of-other", "troupe broker", "--bootstrap", other)
	expect("of-other", "troupe broker", "--command-config", writeFile(t, "bootstrap.servers="+other))
	t.Setenv(bootstrapVariable, other)
	expect("of-other", "troupe broker")
}

func TestOnlySingleBrokerOfSameContainerChangesDefault(t *testing.T) {
	broker := &fstest.MapFile{Data: []byte("troupe\x00broker\x00")}
	own := &fstest.MapFile{Data: []byte("21 20 0:1 / /")}
	other := &fstest.MapFile{Data: []byte("31 30 0:2 / /")}
	for name, c := range map[string]struct {
		first, second *fstest.MapFile
		want          bool
	}{
		"both elsewhere": {other, other, false},
		"one elsewhere":  {other, own, true},
		"both here":      {own, own, false},
	} {
		processes := fstest.MapFS{"self/mountinfo": own, "1/cmdline": broker, "1/mountinfo": c.first, "2/cmdline": broker, "2/mountinfo": c.second}
		if _, found := containerBroker([]string{"TROUPE_IMAGE_ROOT="}, processes); found != c.want {
			t.Errorf("two brokers, %s: found = %t, want %t", name, found, c.want)
		}
	}
}

func TestBrokerOutsideOfImageChangesNoDefault(t *testing.T) {
	processes := fstest.MapFS{"1/cmdline": {Data: []byte("troupe\x00broker\x00")}}
	if _, found := containerBroker(nil, processes); found {
		t.Error("a broker counts without the variable of the image, want only the default address there")
	}
}
