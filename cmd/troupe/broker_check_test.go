package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestBrokerCheckFailsOnlyIfBrokerOfClusterCannotRestart(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	missing := filepath.Join(t.TempDir(), "missing")
	for _, c := range []struct {
		settings []string
		code     int
		text     string
	}{
		{[]string{"log.retention.hours=24"}, exitDone, "accepts these settings"},
		{[]string{"log.retention.huors=24"}, exitUsage, "log.retention.huors"},
		{[]string{"num.partitions=many"}, exitUsage, "num.partitions"},
		{[]string{"log.cleaner.thraeds=2"}, exitDone, "key=log.cleaner.thraeds"},
		{[]string{"sasl.enabled.mechanism=PLAIN"}, exitDone, "stops_new_broker=true"},
		{[]string{"listeners=SSL://:9093", "ssl.keystore.location=" + missing}, exitUsage, "ssl.keystore.location"},
		{[]string{"ssl.keystore.location=" + missing}, exitDone, "accepts these settings"}, // no listener uses it
		{[]string{"cluster.key.file=" + missing}, exitUsage, "cluster.key.file"},
		{[]string{"chaos.token.file=" + missing}, exitUsage, "chaos.token.file"},
		{[]string{"first.user=admin", "first.user.password.file=" + missing}, exitDone, "accepts these settings"}, // only a new cluster reads it
	} {
		args := []string{"broker", "--check", "--data", data}
		for _, setting := range c.settings {
			args = append(args, "--set", setting)
		}
		expectOutput(t, c.code, c.text, args...)
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the check has created the data directory")
	}
}
