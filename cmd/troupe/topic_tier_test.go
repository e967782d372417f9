package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// awaitOutput repeats a command until its output has a text.
func (b *securityBed) awaitOutput(want string, args ...string) {
	b.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		got := b.must("", args...)
		if strings.Contains(got, want) {
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("%s after a minute = %q, want %q", args, got, want)
		}
	}
}

func TestCommandsShowTiersAndWhyUploadStandsStill(t *testing.T) {
	slow.Test(t)
	dir := t.TempDir()
	b := embeddedBed(t, 1, map[string]string{"remote.storage.url": "file://" + dir, "remote.log.manager.task.interval.ms": "50"})
	b.must("", "topic", "create", "old")
	b.must("a\nb\n", "produce", "old")
	if got := b.must("", "topic", "describe") + b.must("", "topic", "describe", "--json"); strings.Contains(got, "tier") {
		t.Errorf("description without tiering = %q, want no tier", got)
	}
	b.must("", "topic", "alter", "old", "--config=remote.storage.enable=true", "--config=local.retention.ms=1")
	b.awaitOutput(`"local_start_offset": 2,`, "topic", "describe", "--json")
	b.expect(exitDone, " B 2 2 none ok\n", "", "", "topic", "describe")
	b.expect(exitDone, "old 1 1 2 healthy", "", "", "topic", "list")
	b.expect(exitDone, "can put, get, list and delete objects in file://"+dir, "", "", "doctor", "--only=cluster")

	if err := os.Rename(dir, filepath.Join(t.TempDir(), "away")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b.must("c\n", "produce", "old")
	b.awaitOutput("the upload of old/0 (waits for the store) stands still", "cluster", "health")
	b.expect(exitDone, "waits for the store\n\n\"troupe explain partition old 0\"", "", "", "topic", "describe")
	b.expect(exitDone, "old 1 1 3 1 not uploading", "", "", "topic", "list")
	b.awaitOutput(dir, "explain", "partition", "old", "0")
	b.expect(exitFailed, "tiered storage: the broker cannot put a test object", "", "", "doctor", "--only=cluster")
	b.expect(exitFailed, "on disk\ntroupe explain partition old 0\n", "", "", "doctor", "--only=cluster")

	c, err := connect(t.Context(), strings.TrimPrefix(b.bootstrap, "--bootstrap="))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	times, err := c.AppendTimes(t.Context(), client.GroupOffset{Topic: "old"})
	if err != nil || times[0].Tier == nil || times[0].Tier.Problem != "failed" {
		t.Errorf("append times = %+v, %v; want a status without the error, which names the store", times, err)
	}
}
