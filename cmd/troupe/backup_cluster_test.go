package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/embedded"
	"github.com/troupe-mq/troupe/wire/slow"
)

const testBackupKey = "sixteen-or-more-characters"

func embeddedBed(t *testing.T, brokers int, settings map[string]string) *securityBed {
	t.Helper()
	cluster := embedded.StartWith(t, embedded.Config{Brokers: brokers, Settings: settings})
	return &securityBed{t: t, bootstrap: "--bootstrap=" + cluster.Bootstrap()}
}

// must runs a command that must succeed, and returns its output.
func (b *securityBed) must(stdin string, args ...string) string {
	b.t.Helper()
	return must(b.t, stdin, append(args, b.bootstrap)...)
}

// backUp makes a backup, and returns its description.
func (b *securityBed) backUp(flags ...string) (made backupJSON) {
	b.t.Helper()
	if err := json.Unmarshal([]byte(b.must("", append([]string{"backup", "create", "--json"}, flags...)...)), &made); err != nil {
		b.t.Fatal(err)
	}
	return made
}

func (b *securityBed) wantRecords(topic, want string) {
	b.t.Helper()
	if got := b.must("", "consume", topic, "--from-beginning", "--exit-at-end"); got != want {
		b.t.Errorf("records of %s = %.100q (%d bytes), want %.100q (%d bytes)", topic, got, len(got), want, len(want))
	}
}

func numberedLines(from, to int) string {
	var lines strings.Builder
	for n := from; n < to; n++ {
		fmt.Fprintln(&lines, n)
	}
	return lines.String()
}

// dataObjects returns the files with records below a directory.
func dataObjects(t *testing.T, dir string) (files []string) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".data") {
			files = append(files, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return files
}

func TestBackupOfThreeBrokersIsRestoredOnOne(t *testing.T) {
	slow.Test(t)
	dir := t.TempDir()
	url := "--url=file://" + dir
	b := embeddedBed(t, 3, map[string]string{"backup.url": "file://" + dir, "backup.key": testBackupKey})
	b.must("", "topic", "create", "orders", "--partitions=1", "--replication-factor=3", "--config=max.message.bytes=4711000")
	b.must("", "cluster", "config", "set", "min.insync.replicas=2") // more than the restored cluster has brokers
	b.must(numberedLines(0, 1000), "produce", "orders")
	b.must("a\nb\n", "produce", "logs-1")
	b.must("secret\n", "user", "add", "alice")
	b.must("", "acl", "grant", "alice", "read", "--topic=orders")
	b.must("", "group", "reset", "billing", "--topic=orders", "--to-offset=700", "--yes")
	first := b.backUp()
	b.must(numberedLines(1000, 1010), "produce", "orders")
	second := b.backUp("--exclude=logs-*")
	if first.Topics != 2 || first.Users != 1 || second.ExcludedTopics != 1 || second.CopiedBytes == 0 || second.CopiedBytes > first.CopiedBytes/10 {
		t.Errorf("backups = %+v and %+v; want two topics and a user, and then only the new records", first, second)
	}
	b.must("late\n", "produce", "orders")
	b.expect(exitDone, first.ID+" "+first.ClusterID, "", "", "backup", "list")
	b.expect(exitDone, "backup "+second.ID+" is intact", "", "", "backup", "verify")
	b.expect(exitFailed, "", "this cluster has the topic", "", "backup", "restore", first.ID)

	b.expect(exitFailed, "", "another name", "", "backup", "restore", "--topic=orders")
	b.expect(exitFailed, "", "nothing", "", "backup", "restore", "--topic=nothing")
	b.expect(exitDone, "restored topic orders as old from backup "+first.ID, "restoring backup", "", "backup", "restore", "--topic=orders", "--as=old", first.ID)
	b.wantRecords("old", numberedLines(0, 1000))

	if out := must(t, "", "backup", "delete", first.ID, url, "--yes"); !strings.HasPrefix(out, "deleted backup "+first.ID) {
		t.Errorf("deletion without a cluster = %q, want a success", out)
	}
	if out := must(t, "", "backup", "list", url); strings.Contains(out, first.ID) || !strings.Contains(out, second.ID) {
		t.Errorf("list without a cluster =\n%s\nwant only %s", out, second.ID)
	}
	b.expect(exitFailed, "", `"troupe backup list" shows`, "", "backup", "delete", first.ID, "--yes")

	drill := embeddedBed(t, 1, map[string]string{"backup.key": testBackupKey})
	drill.expect(exitFailed, "", "backup.url", "", "backup", "create")
	drill.expect(exitFailed, "", "with --url", "", "backup", "restore")
	drill.expect(exitDone, "restored the cluster from backup "+second.ID, "restoring backup", "", "backup", "restore", url)
	drill.wantRecords("orders", numberedLines(0, 1010))
	drill.wantRecords("logs-1", "")
	drill.expect(exitDone, "4711000", "", "", "topic", "describe", "orders")
	drill.expect(exitDone, "alice", "", "", "user", "list")
	if acls := drill.must("", "acl", "list"); !strings.Contains(acls, "alice") {
		t.Errorf("restored ACLs = %q, want that of alice", acls)
	}
	if got := drill.must("", "consume", "orders", "--group=billing", "--exit-at-end"); got != numberedLines(700, 1010) {
		t.Errorf("records of the restored group = %.50q, want those from offset 700 on", got)
	}
}

func TestMissingOrDamagedObjectFailsVerifyAndStopsRestore(t *testing.T) {
	dir := t.TempDir()
	b := embeddedBed(t, 1, map[string]string{"backup.url": "file://" + dir})
	b.must("a\nb\n", "produce", "orders")
	b.backUp()
	object := dataObjects(t, dir)[0]
	name, restore := filepath.Base(object), []string{"backup", "restore", "--topic=orders", "--as=copy"}
	content, err := os.ReadFile(object)
	if err = errors.Join(err, os.Remove(object)); err != nil {
		t.Fatal(err)
	}
	b.expect(exitFailed, name, "1 problem", "", "backup", "verify")
	b.expect(exitFailed, "", name, "", restore...)

	damaged := slices.Clone(content)
	damaged[len(damaged)-1]++
	if err := os.WriteFile(object, damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	b.expect(exitFailed, name, "1 problem", "", "backup", "verify", "--url="+dir)
	b.expect(exitFailed, "", name, "", restore...)
	b.expect(exitFailed, name, "", "", "doctor", "--only=cluster")
	b.expect(exitDone, "is being restored", "", "", "explain", "partition", "copy", "0")
	b.expect(exitFailed, "copy/0 is being restored", "", "", "cluster", "health")
	b.must("", "topic", "delete", "copy")
	for !strings.Contains(b.must("", "backup", "status"), "failed") {
		time.Sleep(10 * time.Millisecond)
	}

	b.backUp("--full")
	b.expect(exitDone, "is intact", "", "", "backup", "verify")
	b.must("", restore...)
	b.wantRecords("copy", "a\nb\n")
}

func TestBrokerShowsAgeOfBackupAndNoSecret(t *testing.T) {
	slow.Test(t)
	const secret = "secret-of-the-bucket"
	dir := t.TempDir()
	broker := startBrokerWith(t, []string{"TROUPE_BACKUP_KEY=" + testBackupKey, "TROUPE_BACKUP_S3_SECRET_ACCESS_KEY=" + secret},
		t.TempDir(), "--set=backup.url="+dir, "--log-level=debug")
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + broker.ready["kafka"]}
	b.must("a\n", "produce", "orders")
	b.must("password\n", "user", "add", "alice")
	made := b.backUp()
	if made.Users != 1 {
		t.Errorf("backup = %+v, want a user", made)
	}
	b.expect(exitDone, "last good backup: "+made.ID, "", "", "doctor", "--only=cluster")
	_, metrics := broker.get(t, "/metrics")
	_, overview := broker.get(t, "/")
	if strings.Contains(metrics, "\ntroupe_backup_last_success_timestamp_seconds 0\n") || !strings.Contains(metrics, fmt.Sprintf("\ntroupe_backup_size_bytes %d\n", made.Bytes)) {
		t.Errorf("metrics lack the time or the size of backup %+v", made)
	}
	if !strings.Contains(overview, " old, ") {
		t.Errorf("overview =\n%s\nwant the age of the backup", overview)
	}
	_, page := broker.get(t, "/brokers/1")
	settings := b.must("", "cluster", "config", "list", "--broker=1", "--json")
	broker.stop(t, syscall.SIGTERM)
	for name, text := range map[string]string{"settings": settings, "page of the broker": page, "log": broker.stderr.String()} {
		if strings.Contains(text, testBackupKey) || strings.Contains(text, secret) {
			t.Errorf("%s = %s, want no secret", name, text)
		}
	}
	if !strings.Contains(settings, "backup.key") || !strings.Contains(broker.stderr.String(), "CreateBackup") {
		t.Errorf("settings = %s\nlog = %s\nwant backup.key without its value, and CreateBackup in the audit log", settings, broker.stderr)
	}
}
