package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestBackupsNeedMendingOnlyIfScheduleOrRestoreFails(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	const url = "file:///backups"
	aged := func(age time.Duration) wire.Backup { return wire.Backup{ID: "b", Time: now.Add(-age)} }
	failed := wire.FailedBackup{Number: 2, Why: "the store is full"}
	for name, c := range map[string]struct {
		status wire.BackupStatus
		want   string // in the only finding; "" for no finding
		mend   bool
	}{
		"no place":               {wire.BackupStatus{}, "backup.url is not set", false},
		"schedule without place": {wire.BackupStatus{Interval: time.Hour}, "backup.url is not set", true},
		"no schedule":            {wire.BackupStatus{URL: url, Last: aged(100 * time.Hour)}, "is 100h0m0s old, and backup.interval.ms is not set", false},
		"failed by hand":         {wire.BackupStatus{URL: url, Failed: failed}, "no good backup, and the last attempt has failed: the store is full", false},
		"failed on schedule":     {wire.BackupStatus{URL: url, Interval: time.Hour, Last: aged(time.Hour), Failed: failed}, "the store is full", true},
		"first one runs":         {wire.BackupStatus{URL: url, Interval: time.Hour, Running: wire.RunningBackup{Number: 1}}, "first backup", false},
		"never begun":            {wire.BackupStatus{URL: url, Interval: time.Hour}, "there is no good backup, although", true},
		"late":                   {wire.BackupStatus{URL: url, Interval: time.Hour, Last: aged(130 * time.Minute)}, "", false},
		"too old":                {wire.BackupStatus{URL: url, Interval: time.Hour, Last: aged(131 * time.Minute)}, "2h11m0s old, although", true},
		"no key":                 {wire.BackupStatus{URL: url, Interval: time.Hour, Last: wire.Backup{ID: "b", Time: now, UsersLeftOut: 1}}, "backup.key", false},
		"restore runs": {
			wire.BackupStatus{URL: url, Interval: time.Hour, Last: aged(0), Restore: wire.Restore{Number: 1, Partitions: 3, PartitionsLeft: 2}}, "2 of 3", false,
		},
		"restore has stopped": {
			wire.BackupStatus{URL: url, Interval: time.Hour, Last: aged(0), Restore: wire.Restore{Number: 1, Stopped: true, Problems: []string{"x is missing"}}},
			"x is missing", true,
		},
	} {
		found := CheckCluster(&Cluster{Topics: make([]Topic, 1), Backups: &c.status, Now: now})
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) != 1 || !strings.Contains(found[0].Problem, c.want)) || NeedsMending(found) != c.mend {
			t.Errorf("%s: findings = %+v, want %q, needs mending: %t", name, found, c.want, c.mend)
		}
	}
	if found := CheckCluster(&Cluster{Backups: &wire.BackupStatus{URL: url, Interval: time.Hour}, Now: now}); len(found) > 0 {
		t.Errorf("findings for a schedule in a cluster without topics = %+v, want none", found)
	}
}
