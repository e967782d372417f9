package metadata

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
)

// longestWait limits durations from settings, so that a time plus such a duration does not overflow.
const longestWait = 100 * 365 * 24 * time.Hour

// BackupSchedule returns backup.interval.ms and backup.retention.ms. Each is 0 if it is turned off.
func (l *Local) BackupSchedule() (interval, retention time.Duration) {
	of := func(key string) time.Duration { return min(durationOrMax(max(l.Number(key), 0)), longestWait) }
	return of(settings.KeyBackupInterval), of(settings.KeyBackupRetention)
}

// BackupExclusions returns the patterns in backup.exclude.topics.
func (l *Local) BackupExclusions() []string {
	value, _ := l.Value(settings.KeyBackupExclude)
	return settings.SplitList(value)
}

// BackupRate returns backup.bytes.per.second.
func (l *Local) BackupRate() int64 { return l.Number(settings.KeyBackupRate) }
