// Package backup has the rules of backups. They only compute; actors/backup carries them out, and storage/archive has the
// format in the store.
//
//	cut.go        finds the moment of a backup: an end offset for every partition
//	reuse.go      which records an earlier backup has already
//	erase.go      when deleted records leave the store
//	mirrored.go   in which topics transactions can be torn
//	tiered.go     which records the tier has in the same store
//	pace.go       how fast a broker copies
//	schedule.go   when the next backup begins, and which ones expire
//	exclude.go    which topics are left out
//	room.go       how much of a disk restored topics may take
//
// Invariants:
//
//   - A committed transaction has its markers below the ends of all its partitions, or below none. A restore aborts each
//     transaction that has no marker below an end. So a backup needs no state of the transaction coordinators.
//     This does not hold for the transactions that a mirror copies.
//   - No committed offset and no progress of a share group in a backup is above the end of its partition.
//   - The pieces of a partition cover its offsets without a gap, and give each key of a compacted topic its value at the cut.
//   - The newest backup never expires.
//
// DESIGN.md explains the design.
package backup
