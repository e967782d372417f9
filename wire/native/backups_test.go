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

func TestAuditLogHasChangesOfBackupsWithTheirArguments(t *testing.T) {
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
		ask(wire.KindDeleteBackup, &wire.BackupRef{ID: strings.Repeat("x", 5000)})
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
		"DeleteBackup backup=" + strings.Repeat("x", 300),
	}
	if !slices.Equal(got, want) {
		t.Errorf("audit log = %q, want %q", got, want)
	}
}
