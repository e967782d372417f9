package wire

import "time"

func backupSamples() map[string]Message {
	at := time.UnixMilli(1798367400000)
	backup := Backup{
		ID: "20261227T103000.000Z-9f3a01c2", ClusterID: "c", Time: at, Topics: 2, Partitions: 3, ExcludedTopics: 1,
		Bytes: 1 << 33, CopiedBytes: 4, Users: 5, UsersLeftOut: 6, Problem: "damaged", MirroredTopics: 2, MirroredNames: "a,b",
	}
	ref := BackupRef{URL: "file:///backups", ID: backup.ID}
	running := RunningBackup{Number: 3, Began: at, Copied: 4, Total: 5, Problem: "no leader"}
	tp, value := TopicPartition{Topic: TopicID{1}, Partition: 2}, "-1"
	return map[string]Message{
		"backup status": &BackupStatus{
			URL: ref.URL, Interval: time.Hour, Retention: 2 * time.Hour, Running: running, Last: backup, LastNumber: 1,
			Failed: FailedBackup{Number: 2, Time: at, Why: "the store is full"},
			Restore: Restore{
				Number: 1, URL: ref.URL, Backup: backup.ID, Topic: "orders", As: "copy", Began: at, Failure: "f",
				Partitions: 2, PartitionsLeft: 1, Copied: 3, Total: 4, Problems: []string{"missing"}, Stopped: true,
			},
			Holds: []RestoreHold{{"copy", at}},
		},
		"create backup":       &CreateBackup{Exclude: []string{"logs-*"}, Full: true},
		"begun backup":        &BegunBackup{Number: 7},
		"backup ref":          &ref,
		"backup list":         &BackupList{URL: ref.URL, Backups: []Backup{backup}},
		"deleted backup":      &DeletedBackup{FreedBytes: 9, Postponed: "a backup runs"},
		"verify backup":       &VerifyBackup{BackupRef: ref, After: "a"},
		"verified backup":     &VerifiedBackup{Backup: backup, Checked: 8, Problems: []string{"missing"}, Next: "b"},
		"restore backup":      &RestoreBackup{BackupRef: ref, Topic: "orders", As: "copy", Configs: []ConfigValue{{"retention.ms", &value}}},
		"begun restore":       &BegunRestore{Number: 1, Backup: backup, Notes: []string{"users are left out"}},
		"halt transactions":   &HaltTransactions{Cut: 1 << 63, Shards: []int32{1, 2}, Release: true},
		"halted transactions": &HaltedTransactions{Errs: []error{nil, NotCoordinator}},
		"cut partitions":      &CutPartitions{Cut: 1, Partitions: []CutPartition{{tp, 3}}},
		"cut ends":            &CutEnds{Ends: []CutEnd{{Start: 1, End: 2, LeaderEpoch: 3, SavedEpoch: NoEpoch, Purged: 4, Bytes: 5}}},
		"copy records":        &CopyRecords{Cut: 1, ClusterID: "c", Backup: backup.ID, Ranges: []CopyRange{{tp, 3, 4}}, Seen: 5, Stop: true},
		"copied records": &CopiedRecords{
			Pieces: []CopiedPiece{{tp, BackupPiece{Object: "o", Position: 1, Bytes: 2, From: 3, To: 4, LastEpoch: 5}}}, Done: true, Err: KafkaStorageError,
		},
		"backup progress": &BackupProgress{Running: running, Copied: 1, Total: 2, Problems: []string{"slow"}, Stopped: true},
	}
}
