package native_test

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/rights"
)

func TestAuditLogHasChangesOfBackupsAndMirrorsWithTheirArguments(t *testing.T) {
	var out bytes.Buffer
	audit := rights.NewLog(slog.New(slog.NewJSONHandler(&out, nil)))
	bubble(t, func(c *native.Config) { c.Audit = audit }, func(_ *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect().greet()
		ask := func(kind wire.Kind, req wire.Message) {
			p.send(kind, req)
			p.read()
		}
		ask(wire.KindCreateBackup, &wire.CreateBackup{Exclude: []string{"a*", "b"}, Full: true})
		ask(wire.KindBackupStatus, &wire.Empty{})
		ask(wire.KindListBackups, &wire.Empty{})
		ask(wire.KindVerifyBackup, &wire.VerifyBackup{})
		ask(wire.KindRestoreBackup, &wire.RestoreBackup{
			BackupRef: wire.BackupRef{URL: "file:///mnt/a@b", ID: "backup-1"}, Topic: "orders", As: "copy", Configs: []wire.ConfigValue{{Name: "retention.ms"}},
		})
		ask(wire.KindRestoreBackup, &wire.RestoreBackup{BackupRef: wire.BackupRef{URL: "s3://key:se/cret@bucket/prefix?token=secret"}})
		ask(wire.KindEndHolds, &wire.Empty{})
		ask(wire.KindResumeDeletions, &wire.Empty{})
		ask(wire.KindDeleteBackup, &wire.BackupRef{ID: strings.Repeat("x", 5000)})
		ask(wire.KindCreateMirror, &wire.CreateMirror{
			MirrorConfig: wire.MirrorConfig{Name: "old", Source: []string{"a:1", "b:2"}, Topics: []string{"t*"}, ExcludeGroups: []string{"g"}, ACLs: true},
			Login:        wire.MirrorLogin{Mechanism: "PLAIN", User: "alice", Password: wire.NewSecret("secret"), Key: wire.NewSecret("key")},
			Replace:      true,
		})
		ask(wire.KindCreateMirror, &wire.CreateMirror{MirrorConfig: wire.MirrorConfig{Source: []string{"alice:se", "cret@a:1"}}, DryRun: true})
		ask(wire.KindDescribeMirrors, &wire.DescribeMirrors{})
		ask(wire.KindChangeMirror, &wire.ChangeMirror{Name: "old", Action: wire.MirrorRestart, Topics: []string{"t"}, Partitions: []int32{0, 2}, Offset: 7})
		ask(wire.KindChangeMirror, &wire.ChangeMirror{Name: "old", Action: wire.MirrorDelete, DeleteTopics: true})
	})
	done, cancel := context.WithCancel(t.Context())
	cancel()
	audit.Run(done)
	var got []string
	for decoder := json.NewDecoder(&out); decoder.More(); {
		var line struct{ API, Arguments string }
		if err := decoder.Decode(&line); err != nil {
			t.Fatal(err)
		}
		got = append(got, line.API+" "+line.Arguments)
	}
	want := []string{
		"CreateBackup exclude=a*,b full=true",
		"RestoreBackup url=file:///mnt/a@b backup=backup-1 topic=orders as=copy configs=retention.ms",
		"RestoreBackup url=...@bucket/prefix",
		"EndHolds ",
		"ResumeDeletions ",
		"DeleteBackup backup=" + strings.Repeat("x", 300),
		"CreateMirror mirror=old source=a:1,b:2 topics=t* exclude-groups=g acls=true replace=true",
		"CreateMirror source=...@a:1 dry-run=true",
		"ChangeMirror mirror=old action=restart topics=t partitions=0,2 offset=7",
		"ChangeMirror mirror=old action=delete delete-topics=true",
	}
	if !slices.Equal(got, want) {
		t.Errorf("audit log = %q, want %q", got, want)
	}
}
