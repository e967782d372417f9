// Package storage keeps the logs of partitions on disks, and recovers them after a crash. Each replica of a partition has
// an append-only log of record batches, with retention and compaction. The cluster's metadata has another kind of log, in
// package wal. The rules of replication are in the packages of the directory cluster.
//
//	log directory (Dir: one lock, one disk; the first failed write takes it offline)
//	  meta.json  .lock  journal  journal-checkpoint  recovery-point-offset-checkpoint ...
//	  orders-3/ (Log)
//	    00000000000000000000.log  .index  .timeindex        sealed segment; .txnindex if it has transactions
//	    00000000000000004711.log                            active segment: the only one that grows
//	    00000000000000004711.snapshot                       state of the producers at that offset
//	    leader-epoch-checkpoint  leader-epoch-checksum  partition.metadata
//
// These goroutines work on logs. Each directory has one of each, except for the appenders and readers:
//
//	appender   the replica actor: it appends batches to the page cache or a tail, and requests syncs and truncations
//	syncer     fsyncs logs, and reports the result to LogConfig.Synced
//	committer  makes small appends durable in the journal that the logs share, and also reports to LogConfig.Synced
//	trimmer    creates the journal, and frees room in it
//	tailWriter writes the small appends that have waited in memory for almost a second
//	truncator  truncates and resets logs, and reports the result to LogConfig.Truncated
//	keeper     writes indexes and checkpoints, removes files, checks the free space
//	cleaner    compacts logs, at a limited rate
//	scrubber   slowly verifies the checksums of all batches, to find damage on the disk
//	readers    any goroutine: Read returns a part of a file, not a copy
//
// Five offsets describe a log. The last four are exclusive ends:
//
//	StartOffset       the first offset that the log keeps
//	recovery point    end of the records that recovery need not verify: they were fsynced before the last checkpoint
//	synced offset     end of the records that are fsynced in the segments
//	FlushedOffset     end of the records that are fsynced in the segments or in the journal
//	EndOffset         end of the appended records: the offset that the next record gets
//
//	recovery point <= synced offset <= FlushedOffset <= EndOffset         StartOffset <= EndOffset
//
// Invariants:
//   - Records below an offset that was reported in Synced are on the disk. They are removed only by retention,
//     compaction, delete-records, the deletion of the partition, or a truncation to match the leader's log.
//   - If damage prevents recovery, OpenLog returns an error. With LogConfig.Salvage, OpenLog instead moves the damaged
//     end of the log to other files, and opens the rest (salvage.go). Recovery reads only the end of a log. Readers and
//     the scrubber find damage in other parts.
//   - OpenLog truncates a torn tail, which is an unfinished write above the recovery point (cluster/decisions/0002).
//   - RequestTruncate first lowers the checkpoints, then removes bytes. The next append begins a new segment file, and
//     does not overwrite bytes that a reader may still use (truncate.go).
//   - The flushed offset moves into a new segment only after the previous segment and the directory are synced.
//   - A failed write or sync takes the directory offline, and is never retried. A full disk is not a failure: appends
//     are refused until space is free, and everything else continues.
//   - There may be gaps between the offsets of batches, but batches never overlap. Leader epochs never fall from one
//     batch to the next. The checksum of a batch does not cover its epoch. So readers and the scrubber compare the epoch with
//     the log's list of epochs, and correct a damaged epoch in the file (epoch_repair.go).
//   - Compaction removes a record only for one of four reasons: a later record of its key stays, the record has no key,
//     it is an expired tombstone, or its transaction was aborted. Compaction replaces old segments with a new one in a
//     single step, so a reader finds either the old segments or the new one (compact.go).
//   - A read_committed consumer gets a complete list of the aborted transactions among its records, or an error. This
//     is true even if the index file could not be written (transactions.go).
//   - Indexes, snapshots and checkpoints are caches. If one of them is missing or damaged, recovery or a lookup takes
//     longer, but no record is lost. The journal and its checkpoint are no caches: their loss makes all logs short.
//   - Read does not copy records but lends them: it returns a part of a file. The file stays open until the caller
//     releases this part. Before Read lends bytes, it verifies their checksums, unless this process wrote or verified them
//     less than an hour ago. After damage was found in a file, Read verifies each part of the file again (trust.go).
//   - A log has no goroutine and no timer of its own. The logs of a directory share one limit for the number of open
//     files (filecache.go).
//
// The files have Apache Kafka's format, so Kafka's tools read them. FORMAT.md describes every byte.
//
// Begin with log.go, append.go and roll.go, which begins new segments; then read.go, syncer.go, recover.go and keeper.go.
// journal.go and tail.go explain how small appends share their disk writes. inspect_journal.go reads the journal for Dump and Verify.
// journal_rescue.go finds the records of a damaged journal. checkpoint_offsets.go has the checksums and changes of checkpoints.
// Followers use replicate.go, truncate.go, salvage.go and refill.go. find_by_time.go finds records by their timestamps.
// transactions.go has the index of aborted transactions. compact.go is for topics that keep the last record of each key.
// move.go moves a log to another directory. anchor.go keeps records for a backup. tiered.go serves tiered storage.
// give_way.go slows moves, backups and compaction while they delay producers.
// Three parts of a Log's state have types of their own: see epoch_list.go, compact_progress.go and damage_state.go.
// Package disk is the interface to the file system. For tests, package crashfs simulates power cuts, and package faultfs
// makes calls fail.
package storage
