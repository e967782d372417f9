// Package wal stores the metadata log in a write-ahead log (WAL). The metadata log is a Raft log: it has entries, a hard
// state (term, vote, commit index) and snapshots. The WAL does not decode any of them.
//
//	DIR/__cluster_metadata/
//	  00000000000000000007.wal           segments, numbered without gaps; Append writes to the last one
//	  00000000000000000008.wal
//	  00000000000000004711-0000000000000003.snapshot       index and term; the newest two are kept
//
// Each Append writes one frame with a checksum, and syncs it before the next frame is written. So a crash can leave
// only the last frame unfinished. If the last frame is invalid, Open treats it as an Append that was never
// acknowledged, and truncates the log before this frame. Any other invalid bytes are damage: Open returns an error and changes nothing.
//
// The first frame of a segment repeats the hard state and lists the valid snapshots, so a segment can be read without
// the earlier ones. After a snapshot is written, a new segment begins. The snapshot is valid once this segment lists
// it. A segment is removed once the older of the two snapshots covers all its entries. So if the newest snapshot is
// unreadable, Open can use the older one and the entries after it.
//
// The files of the package:
//
//	wal.go       Open, Append and snapshots; begin here
//	segment.go   writes segments and snapshots, and removes old ones
//	recover.go   reads the files when the log is opened
//	format.go    the bytes, which storage/FORMAT.md describes
//	private.go   keeps other users of the machine from reading the log
//	verify.go    Verify checks a log, also while a broker uses it
//	salvage.go   Salvage reads what is left of a damaged log
//	copy.go      Copy copies a log, damaged or not
package wal
