package wire

import "time"

// This file has what operators see of backups and restores. backup_work.go has what the brokers tell each other.

// Backup describes a complete backup.
type Backup struct {
	ID        string    // such as "20261227T103000.000Z-9f3a01c2"; the ids of a cluster sort by time
	ClusterID string    // cluster that has made the backup
	Time      time.Time // moment that the backup shows

	Topics, Partitions int   // without internal topics
	ExcludedTopics     int   // number of those topics whose records were left out
	Bytes              int64 // record batches that a restore reads
	CopiedBytes        int64 // part of Bytes that no earlier backup had

	Users        int // SCRAM users in the backup
	UsersLeftOut int // SCRAM users that are missing, because the brokers had no backup.key

	// Problem says why the backup cannot be read, or is "". With a Problem, only ID, ClusterID and Time are set.
	Problem string

	// A mirror copies each partition at its own pace. So the backup can have only a part of a transaction in mirrored topics.
	MirroredTopics int
	MirroredNames  string // names of these topics, sorted and separated by commas; only the first few hundred
}

// BackupStatus describes the backups of a cluster, and its last restore.
type BackupStatus struct {
	URL       string        // backup.url of the answering broker; "" if it has none
	Interval  time.Duration // backup.interval.ms; 0: no schedule
	Retention time.Duration // backup.retention.ms; 0: backups do not expire

	// The cluster numbers the backups that it begins, from 1 on. Backup n has succeeded if LastNumber >= n. Otherwise it
	// runs if Running.Number == n, and has failed if not.
	Running    RunningBackup
	Last       Backup // newest complete backup; its ID is "" if there is none
	LastNumber int64
	Failed     FailedBackup // failure since the newest complete backup

	Restore Restore
	Holds   []RestoreHold // the oldest first
}

// RestoreHold keeps the records, tombstones and group offsets of one restore from expiring by time.
type RestoreHold struct {
	Topic string    // "" for the topics of a whole cluster
	Until time.Time // zero while the restore runs
}

// RunningBackup is the progress of a backup.
type RunningBackup struct {
	Number  int64 // 0 if no backup runs
	Began   time.Time
	Copied  int64  // bytes
	Total   int64  // estimate of the bytes to copy; 0 until it is known
	Problem string // why the last attempt has failed, while the backup is being tried again
}

// FailedBackup is a backup that was given up.
type FailedBackup struct {
	Number int64 // 0 if no backup has failed
	Time   time.Time
	Why    string
}

// Restore is the progress or the outcome of a restore.
type Restore struct {
	Number    int64 // counts the restores of the cluster; 0 if there was none
	URL       string
	Backup    string // id of the backup
	Topic, As string // "" if the whole cluster is restored
	Began     time.Time
	Ended     time.Time // zero while the restore runs
	Failure   string    // why the restore was given up; "" if it runs or has succeeded

	// The remaining fields are set only while the restore runs.

	Partitions, PartitionsLeft int   // including those of internal topics
	Copied, Total              int64 // bytes on all replicas; a broker that restarts counts from 0 again
	// Problems says what keeps brokers from going on. They keep trying. Stopped is true if an object is missing or damaged,
	// or if the store refuses the credentials. The restore then cannot end before an operator has mended that.
	Problems []string
	Stopped  bool
}

// Runs reports whether the restore has begun and has not ended.
func (r *Restore) Runs() bool { return r.Number != 0 && r.Ended.IsZero() }

// CreateBackup begins a backup. The answer is a BegunBackup. The request fails with CONCURRENT_TRANSACTIONS, Kafka's code
// for "try again after the present operation", while another backup runs.
type CreateBackup struct {
	// Exclude has patterns for the names of topics whose records are left out, besides those in backup.exclude.topics. In
	// a pattern, * stands for any characters.
	Exclude []string
	Full    bool // copy all records, also those that an earlier backup has
}

// BegunBackup answers a CreateBackup.
type BegunBackup struct {
	Number int64 // see BackupStatus
}

// BackupRef names a backup. As a request, it deletes the backup, and the answer is a DeletedBackup.
type BackupRef struct {
	URL string // "" for backup.url
	// ID names a backup. Only a request to delete needs an ID. Otherwise "" means the newest backup: that of this cluster if
	// URL is "" and it has one, or else that of the only cluster with backups at the URL.
	ID string
}

// BackupList has the backups at backup.url, of all clusters, the oldest first.
type BackupList struct {
	URL     string
	Backups []Backup
}

// DeletedBackup answers a request to delete a backup.
type DeletedBackup struct {
	FreedBytes int64  // size of the objects that no other backup needs
	Postponed  string // why some of these objects stay until a later backup or deletion removes them, or ""
}

// VerifyBackup reads a part of a backup, and checks it. The answer is a VerifiedBackup.
type VerifyBackup struct {
	BackupRef

	After string // VerifiedBackup.Next of the previous request; "" for the first part
}

// VerifiedBackup answers a VerifyBackup.
type VerifiedBackup struct {
	Backup   Backup
	Checked  int64    // bytes of Backup.Bytes that this request and the previous ones have covered
	Problems []string // one for each missing or damaged object in this part, with its name, and one for a wrong backup.key
	Next     string   // "" if this part is the last one
}

// RestoreBackup begins a restore. The answer is a BegunRestore. If the same restore runs already, the answer describes it.
type RestoreBackup struct {
	BackupRef

	Topic   string        // the only topic to restore; "" for the whole cluster, which must be empty
	As      string        // new name of Topic; "" for the same name
	Configs []ConfigValue // settings that replace those of the restored topics, except the internal ones
}

// BegunRestore answers a RestoreBackup.
type BegunRestore struct {
	Number int64 // see Restore
	Backup Backup
	// Notes has what the operator should know, such as that users are left out, or that retention will delete records at
	// once. Each note begins in lower case, and has no full stop at its end.
	Notes []string
}

// ErrBackupsNeedUpgrade refuses a backup or a restore while the metadata version is too low for it.
var ErrBackupsNeedUpgrade = Errorf(UnsupportedVersion,
	"the cluster cannot make or restore backups yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")
