package wire

import "time"

// This file has the requests that the controller's broker sends to all brokers for a backup, each within a Forward.
// cluster/backup explains their order. They need metadata version 7.

// LongestHalt is how long a coordinator of transactions delays their ends for one HaltTransactions.
const LongestHalt = time.Second

// HaltTransactions makes coordinators of transactions stop deciding, or lets them go on. The answer is a HaltedTransactions.
type HaltTransactions struct {
	Cut     uint64  // random id of one attempt to take a cut
	Shards  []int32 // partitions of the transactions topic
	Release bool
}

// HaltedTransactions answers a HaltTransactions.
type HaltedTransactions struct {
	// Errs has a result for each shard. After a halt, nil means that each transaction of the shard has all its markers or
	// none. After a release, nil means that this was true without a break since the halt.
	Errs []error
}

// CutPartitions asks a leader for the ends of partitions. The broker keeps the records below these ends until they are
// copied, or until it hears no more of the cut. The answer is a CutEnds.
type CutPartitions struct {
	Cut        uint64
	Partitions []CutPartition
}

// CutPartition is a partition in a CutPartitions.
type CutPartition struct {
	TopicPartition

	Saved Offset // end of the records that an earlier backup has
}

// CutEnds answers a CutPartitions, in the order of the request.
type CutEnds struct{ Ends []CutEnd }

// CutEnd is the state of a partition at a cut.
type CutEnd struct {
	Err         error
	Start, End  Offset // log start offset and high watermark
	LeaderEpoch LeaderEpoch
	SavedEpoch  LeaderEpoch // epoch of the record before CutPartition.Saved; NoEpoch if the disk has no such record
	Purged      Offset      // compaction may have removed tombstones or markers below this offset
	Bytes       int64       // size of the log; records that are in both tiers count twice
}

// CopyRecords makes a broker copy the records of a cut to the store, and asks how far it has come. The broker waits a
// moment for news. The answer is a CopiedRecords.
type CopyRecords struct {
	Cut       uint64
	ClusterID string
	Backup    string      // id of the backup
	Ranges    []CopyRange // only in the first request; the broker releases the other partitions of the cut
	Seen      int         // number of pieces in earlier answers
	Stop      bool        // the cut is over: copy nothing more, and release all partitions
}

// CopyRange has the offsets of a partition that are to be copied.
type CopyRange struct {
	TopicPartition

	From, To Offset // To is exclusive
}

// CopiedRecords answers a CopyRecords.
type CopiedRecords struct {
	Pieces []CopiedPiece // after the first CopyRecords.Seen; those of a partition are in the order of their offsets
	Done   bool          // no more pieces follow
	Err    error         // why the copy has ended early
}

// CopiedPiece is a BackupPiece with its partition.
type CopiedPiece struct {
	TopicPartition
	BackupPiece
}

// BackupPiece is a part of an object in the store, with successive records of one partition.
type BackupPiece struct {
	Object          string // name within the cluster's data, or "tiers/" and a name within its tiers
	Position, Bytes int64  // in the object
	From, To        Offset // To is exclusive
	LastEpoch       LeaderEpoch
}

// BackupProgress is what one broker contributes to a BackupStatus. The request is an Empty.
type BackupProgress struct {
	Running       RunningBackup // only from the controller's broker
	Copied, Total int64         // bytes of the restore
	Problems      []string      // of the restore
	Stopped       bool
}
