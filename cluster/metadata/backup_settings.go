package metadata

import "time"

// The broker keys that say where backups are.
const (
	KeyBackupURL         = "backup.url"
	KeyBackupKey         = "backup.key"
	KeyBackupEndpoint    = "backup.s3.endpoint"
	KeyBackupRegion      = "backup.s3.region"
	KeyBackupCredentials = "backup.s3.credentials"
	KeyBackupAccessKeyID = "backup.s3.access.key.id"
	KeyBackupSecretKey   = "backup.s3.secret.access.key"
	KeyBackupToken       = "backup.s3.session.token"
	KeyBackupAddressing  = "backup.s3.addressing"
	KeyBackupKMSKeyID    = "backup.s3.sse.kms.key.id"
)

const (
	keyBackupInterval  = "backup.interval.ms"
	keyBackupRetention = "backup.retention.ms"
	keyBackupRate      = "backup.bytes.per.second"
	keyBackupExclude   = "backup.exclude.topics"
)

// longestWait limits durations from settings, so that a time plus such a duration does not overflow.
const longestWait = 100 * 365 * 24 * time.Hour

// BackupSchedule returns backup.interval.ms and backup.retention.ms. Each is 0 if it is turned off.
func (l *Local) BackupSchedule() (interval, retention time.Duration) {
	of := func(key string) time.Duration { return min(durationOrMax(max(l.Number(key), 0)), longestWait) }
	return of(keyBackupInterval), of(keyBackupRetention)
}

// BackupExclusions returns the patterns in backup.exclude.topics.
func (l *Local) BackupExclusions() []string {
	value, _ := l.Value(keyBackupExclude)
	return splitList(value)
}

// BackupRate returns backup.bytes.per.second.
func (l *Local) BackupRate() int64 { return l.Number(keyBackupRate) }
