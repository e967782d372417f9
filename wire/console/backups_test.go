package console

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func (b *fakeBroker) Backups() wire.BackupStatus { return b.backups }

func TestOverviewShowsAgeOfLastBackup(t *testing.T) {
	const url = "file:///backups"
	last := wire.Backup{ID: "b-1", Time: time.Now().Add(-(5*time.Hour + time.Minute)), Bytes: 3 << 30}
	for name, c := range map[string]struct {
		status wire.BackupStatus
		want   string
		warns  bool
	}{
		"no place":  {wire.BackupStatus{}, "none: backup.url is not set", false},
		"in time":   {wire.BackupStatus{URL: url, Interval: 3 * time.Hour, Last: last}, "5\u00a0h old, 3.0\u00a0GiB", false},
		"overdue":   {wire.BackupStatus{URL: url, Interval: 2 * time.Hour, Last: last}, "is 5\u00a0h old, although one is due every 2\u00a0h.", true},
		"never":     {wire.BackupStatus{URL: url, Interval: time.Hour}, "Backups are scheduled, but there is none.", true},
		"first":     {wire.BackupStatus{URL: url, Interval: time.Hour, Running: wire.RunningBackup{Number: 1}}, "a backup is being made", false},
		"failed":    {wire.BackupStatus{URL: url, Last: last, Failed: wire.FailedBackup{Number: 2, Why: "<full>"}}, "has failed: &lt;full&gt;.", true},
		"restoring": {wire.BackupStatus{Restore: wire.Restore{Number: 1, Backup: "b-1"}}, "Backup b-1 is being restored.", false},
	} {
		t.Run(name, func(t *testing.T) {
			broker := newFakeBroker()
			broker.backups = c.status
			_, _, body := get(t, request(t, http.MethodGet, "http://"+serve(t, broker)+"/"))
			wantTexts(t, "/", body, c.want)
			if warns := strings.Contains(body, `<dt>Last good backup</dt><dd><span class="warn">`); warns != c.warns {
				t.Errorf("the overview warns of the backups: %t, want %t", warns, c.warns)
			}
		})
	}
}
