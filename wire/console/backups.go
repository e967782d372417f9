package console

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// backupNote is what the overview says about backups.
type backupNote struct {
	wire.BackupStatus

	Age     time.Duration // of the last good backup
	Problem string        // sentence about a failed or overdue backup, or ""
}

// noteBackups does not miss the first backup of a cluster without topics, since the schedule waits for a topic.
func noteBackups(s wire.BackupStatus, topics int, now time.Time) backupNote {
	n := backupNote{BackupStatus: s, Age: max(now.Sub(s.Last.Time), 0)}
	switch {
	case s.Failed.Number != 0:
		n.Problem = "The last backup has failed: " + s.Failed.Why + "."
	case s.Interval == 0:
	case s.Last.ID == "" && s.Running.Number == 0 && topics > 0 && !s.Restore.Runs():
		n.Problem = "Backups are scheduled, but there is none."
	case s.Last.ID != "" && n.Age > 2*s.Interval+10*time.Minute: // as the alert TroupeBackupTooOld
		n.Problem = "The last good backup is " + lasting(n.Age) + " old, although one is due every " + lasting(s.Interval) + "."
	}
	return n
}
