package doctor

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const showBackups = "troupe backup status"

// checkBackups finds a cluster without backups, a schedule that does not deliver, and a restore that has not ended. A
// cluster without a schedule gets only advice about its backups, since its operator may not want any.
func checkBackups(s *wire.BackupStatus, topics int, now time.Time) (findings []Finding) {
	scheduled := s.Interval > 0
	add := func(problem, mend string, advice bool) {
		findings = append(findings, Finding{Subject: "backups", Problem: problem, Mend: mend, Advice: advice})
	}
	last, age := "there is no good backup", now.Sub(s.Last.Time)
	if s.Last.ID != "" {
		last = fmt.Sprintf("the last good backup is %s old", max(age, 0).Round(time.Second))
	}
	switch {
	case s.URL == "":
		findings = append(findings, Finding{
			Subject: "backups", Problem: "backup.url is not set, and replicas do not help against a deleted topic or a lost site",
			Mend: "backup.url=s3://BUCKET/PREFIX", Where: "configuration of each broker, then restart it", Advice: !scheduled,
		})
	case s.Failed.Number != 0:
		add(last+", and the last attempt has failed: "+s.Failed.Why, "troupe backup create", !scheduled)
	case !scheduled:
		add(last+", and backup.interval.ms is not set", "troupe cluster config set backup.interval.ms=1h", true)
	case s.Last.ID == "" && (topics == 0 || s.Restore.Runs()): // the schedule waits until there is something to save
	case s.Last.ID == "" && s.Running.Number != 0:
		add("the first backup is not complete yet", showBackups, true)
	case s.Last.ID == "" || age > 2*s.Interval+10*time.Minute: // as the alert TroupeBackupTooOld
		add(fmt.Sprintf("%s, although backup.interval.ms asks for one every %s", last, s.Interval), "troupe backup create", false)
	}
	if s.Last.UsersLeftOut > 0 {
		findings = append(findings, Finding{
			Subject: "backups", Problem: "the last backup has no users, because backup.key was not set",
			Mend: "backup.key=PASSPHRASE", Where: "configuration of each broker, then restart it", Advice: true,
		})
	}
	if r := &s.Restore; r.Runs() {
		problem := fmt.Sprintf("%d of %d partitions are not restored yet, and have no leader", r.PartitionsLeft, r.Partitions)
		if len(r.Problems) > 0 {
			problem += ": " + r.Problems[0]
		}
		findings = append(findings, Finding{Subject: "restore", Problem: problem, Mend: showBackups, Advice: !r.Stopped})
	}
	return findings
}
