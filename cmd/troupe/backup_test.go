package main

import (
	"context"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// scriptedBackups is a broker in memory that answers with one status after the other, and then repeats the last one. It
// refuses a backup while the next status shows that backup 1 runs. Otherwise the new backup has the number 2.
type scriptedBackups struct {
	*nativetest.Broker

	polled chan struct{} // has an element after a request for the status

	mu       sync.Mutex
	states   []wire.BackupStatus
	restored wire.RestoreBackup
}

func serveBackups(t *testing.T, states ...wire.BackupStatus) (*scriptedBackups, *securityBed) {
	t.Helper()
	s := &scriptedBackups{Broker: nativetest.New(), states: states, polled: make(chan struct{}, 1)}
	return s, &securityBed{t: t, bootstrap: "--bootstrap=" + serveInMemory(t, s)}
}

func (s *scriptedBackups) BackupStatus(context.Context) wire.BackupStatus {
	select {
	case s.polled <- struct{}{}:
	default:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.states[0]
	if len(s.states) > 1 {
		s.states = s.states[1:]
	}
	return state
}

func (s *scriptedBackups) CreateBackup(context.Context, wire.CreateBackup) (wire.BegunBackup, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.states[0].Running.Number == 1 {
		return wire.BegunBackup{}, wire.Errorf(wire.ConcurrentTransactions, "backup 1 runs")
	}
	return wire.BegunBackup{Number: 2}, nil
}

func (s *scriptedBackups) RestoreBackup(_ context.Context, q wire.RestoreBackup) (wire.BegunRestore, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restored = q
	return wire.BegunRestore{Number: 1, Notes: []string{"a note"}}, nil
}

// VerifyBackup has two parts, each with a problem.
func (*scriptedBackups) VerifyBackup(_ context.Context, q wire.VerifyBackup) (wire.VerifiedBackup, error) {
	if q.ID == "b" && q.After == "1" {
		return wire.VerifiedBackup{Backup: wire.Backup{ID: "b"}, Problems: []string{"2.data is damaged"}}, nil
	}
	return wire.VerifiedBackup{Backup: wire.Backup{ID: "b"}, Problems: []string{"1.data is missing"}, Next: "1"}, nil
}

func TestBackupCreateWaitsForOtherBackupAndThenForItsOwn(t *testing.T) {
	other := wire.BackupStatus{Running: wire.RunningBackup{Number: 1}}
	own := wire.BackupStatus{Running: wire.RunningBackup{Number: 2, Problem: "no leader"}, Failed: wire.FailedBackup{Number: 1}}
	done := wire.BackupStatus{LastNumber: 2, Last: wire.Backup{ID: "b", Topics: 2, ExcludedTopics: 1, Partitions: 1, Bytes: 2048, UsersLeftOut: 3}}
	_, b := serveBackups(t, other, other, own, own, own, done)
	b.expect(exitDone, "backup b is complete: 2 topics (1 excluded), 1 partition, 2.0 KiB (0 B new)\n",
		"waiting: another backup runs\nstill trying: no leader\ntroupe: the backup lacks 3 users, because the brokers have no backup.key", "", "backup", "create")
	b.expect(exitDone, `"users_left_out": 3`, "backup.key", "", "backup", "create", "--json")

	_, b = serveBackups(t, own, wire.BackupStatus{Failed: wire.FailedBackup{Number: 2, Why: "the store is full"}})
	b.expect(exitFailed, "", "the backup has failed: the store is full", "", "backup", "create")
}

func TestInterruptedBackupCreateSaysThatBackupGoesOn(t *testing.T) {
	s, b := serveBackups(t, wire.BackupStatus{Running: wire.RunningBackup{Number: 2}})
	var messages strings.Builder
	cmd := troupe(t, "backup", "create", b.bootstrap)
	cmd.Stderr = &messages
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-s.polled
	_ = cmd.Process.Signal(syscall.SIGINT)
	_ = cmd.Wait() // the exit code is checked below
	if code := cmd.ProcessState.ExitCode(); code != exitFailed || !strings.Contains(messages.String(), "interrupted; the backup goes on") {
		t.Errorf("after Ctrl-C: exit code = %d, messages = %q; want 1, and that the backup goes on", code, messages.String())
	}
}

func TestProgressWithoutTerminalIsOneLineEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var messages strings.Builder
		shown := startTransfer(streams{err: &messages, now: time.Now}, "beginning", pollSilence)
		time.Sleep(8 * time.Second)
		shown.set(copiedText(1<<30, 2<<30))
		time.Sleep(13 * time.Second)
		shown.end()
		if got, want := messages.String(), "copied 1.0 GiB of 2.0 GiB (50 %)\nwaiting: the cluster does not answer\n"; got != want {
			t.Errorf("progress = %q, want %q", got, want)
		}
	})
}

func TestBackupVerifyNamesProblemsOfAllParts(t *testing.T) {
	_, b := serveBackups(t, wire.BackupStatus{})
	b.expect(exitFailed, "1.data is missing\n2.data is damaged\n", "backup b has 2 problems", "", "backup", "verify")
	b.expect(exitFailed, "\"intact\": false,\n\"problems\": [\n\"1.data is missing\",", "2 problems", "", "backup", "verify", "--json")
}

func TestStoppedRestoreFailsAndSaysHowToGoOn(t *testing.T) {
	stopped := wire.BackupStatus{Restore: wire.Restore{
		Number: 1, Backup: "older", Topic: "t", As: "copy", Partitions: 3, PartitionsLeft: 1, Problems: []string{"1.data is missing"}, Stopped: true,
	}}
	var none wire.BackupStatus
	s, b := serveBackups(t, none, none, stopped, none, none, stopped) // each command asks twice before its restore begins
	b.expect(exitFailed, "", "troupe: a note\ntroupe: 1.data is missing\ntroupe: the restore has stopped;", "",
		"backup", "restore", "--topic=t", "--as=copy")
	b.expect(exitFailed, `"partitions_left": 1`, `"troupe topic delete copy"`, "", "backup", "restore", "--topic=t", "--as=copy", "--config=retention.ms=1d", "--json")
	s.mu.Lock()
	if q := s.restored; q.As != "copy" || len(q.Configs) != 1 || *q.Configs[0].Value != "86400000" {
		t.Errorf("request = %+v, want the new name, and retention.ms in milliseconds", q)
	}
	s.mu.Unlock()
	b.expect(exitDone, "restore stopped: topic t as copy from backup older, 2 of 3 partitions, copied 0 B\nproblem 1.data is missing\n", "", "", "backup", "status")

	_, b = serveBackups(t, stopped, stopped, stopped, wire.BackupStatus{Restore: wire.Restore{Number: 1, Backup: "older", Ended: time.Now()}})
	b.expect(exitDone, "restored", "a note", "", "backup", "restore") // the cause was mended, but the brokers had not tried again yet

	_, b = serveBackups(t, wire.BackupStatus{Restore: wire.Restore{Number: 1, Ended: time.Now(), Failure: "wrong key"}})
	b.expect(exitFailed, "", "the restore has failed: wrong key", "", "backup", "restore")
}

func TestBackupStatusShowsScheduleAndAge(t *testing.T) {
	_, b := serveBackups(t, wire.BackupStatus{
		URL: "s3://b/p", Interval: time.Hour, Retention: 7 * 24 * time.Hour, Last: wire.Backup{ID: "b", Time: time.Now().Add(-330 * time.Minute)},
		Running: wire.RunningBackup{Number: 3, Began: time.Now().Add(-3 * time.Hour), Copied: 1 << 20, Total: 4 << 20},
		Failed:  wire.FailedBackup{Number: 2, Time: time.Now().Add(-4 * time.Hour), Why: "the store is full"},
	})
	b.expect(exitDone, "place s3://b/p\nschedule every 1h\nretention 7d\nlast good backup b, 5h old: 0 topics, 0 partitions, 0 B (0 B new)\n"+
		"last failure 4h ago: the store is full\nrunning backup began 3h ago, copied 1.0 MiB of 4.0 MiB (25 %)\n", "", "", "backup", "status")
	b.expect(exitDone, "\"restore\": null", "", "", "backup", "status", "--json")
}

func TestWrongBackupCommandsAreRefusedBeforeAnyRequest(t *testing.T) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		t.Setenv(name, "")
	}
	_, b := serveBackups(t, wire.BackupStatus{})
	checkCommands(t, b.bootstrap, []commandCase{
		{"backup restore --as=copy", exitUsage, "--as needs --topic"},
		{"backup restore --topic=", exitUsage, "--topic is empty"},
		{"backup restore --url=s3://id:secret@bucket", exitUsage, "--url: the URL must not have a user or a password"},
		{"backup restore a b", exitUsage, `"b" is one argument too many`},
		{"backup delete", exitUsage, "ID is missing"},
		{"backup delete a", exitUsage, "give --yes"},
		{"backup delete a --yes --url=", exitUsage, "--url is empty"},
		{"backup list --url=backups", exitUsage, "no scheme"},
		{"backup list --url=s3://bucket", exitUsage, "has no credentials"},
		{"backup list --s3-region=eu-west-1", exitUsage, "need --url"},
		{"backup list --broker-config=" + writeFile(t, "num.partitions=2"), exitUsage, "has no backup.url"},
	})
}

func TestPlaceTakesFlagsBeforeFileOrVariables(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "aws-id", "AWS_SECRET_ACCESS_KEY": "aws-secret", "AWS_REGION": "aws-region", "AWS_ENDPOINT_URL_S3": "aws-endpoint",
	} {
		t.Setenv(name, value)
	}
	file := writeFile(t, "backup.url=s3://file\nbackup.s3.access.key.id=file-id\nbackup.s3.secret.access.key=file-secret\n")
	for want, p := range map[string]backupPlace{
		"s3://flag aws-endpoint aws-region static aws-id aws-secret": {url: "s3://flag"},
		"s3://file file-id file-secret":                              {file: file},
		"s3://flag e r file-id file-secret":                          {file: file, url: "s3://flag", endpoint: "e", region: "r"},
		"s3://flag aws-endpoint aws-region instance":                 {url: "s3://flag", instance: true},
	} {
		url, a, err := p.resolve()
		parts := strings.Join([]string{url, a.Endpoint, a.Region, a.Credentials, a.AccessKeyID, a.SecretAccessKey.Reveal()}, " ")
		if got := strings.Join(strings.Fields(parts), " "); got != want || err != nil {
			t.Errorf("place of %+v = %q, %v; want %q", p, got, err, want)
		}
	}
}
