package exposition

import "github.com/troupe-mq/troupe/wire"

// backups writes the metrics of the cluster's backups. They exist also before the first backup, with the time 0, so that
// the rule for an old backup also covers a schedule that has never succeeded.
func (p *page) backups(s *wire.BackupStatus) {
	var last float64
	if s.Last.ID != "" {
		last = float64(s.Last.Time.Unix())
	}
	p.one("troupe_backup_last_success_timestamp_seconds", "Moment that the newest complete backup shows, or 0; only at the controller.", last)
	p.one("troupe_backup_size_bytes", "Bytes of the records in the newest complete backup; only at the controller.", float64(s.Last.Bytes))
	p.one("troupe_backup_interval_seconds", "Time between scheduled backups, or 0 without a schedule; only at the controller.", s.Interval.Seconds())
	p.one("troupe_backup_failed", "1 if a backup has failed since the newest complete one; only at the controller.", truth(s.Failed.Number != 0))
	p.one("troupe_backup_running", "1 while the cluster makes a backup; only at the controller.", truth(s.Running.Number != 0))
	p.one("troupe_restore_running", "1 while the cluster restores a backup; only at the controller.", truth(s.Restore.Runs()))
}
