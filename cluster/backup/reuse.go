package backup

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Saved returns the end of the records in the pieces of an earlier backup, or 0 if there are none.
func Saved(pieces []wire.BackupPiece) wire.Offset {
	if len(pieces) == 0 {
		return 0
	}
	return pieces[len(pieces)-1].To
}

// Reuse returns the pieces of an earlier backup that the next backup of the partition keeps. That backup has the offsets from start
// on, and has to copy those from the last result up to end.End.
func Reuse(pieces []wire.BackupPiece, end wire.CutEnd) (kept []wire.BackupPiece, start, from wire.Offset) {
	saved := Saved(pieces)
	// After an unclean election, the log can have other records at the saved offsets. They then have another epoch.
	sameRecords := saved > end.Start && saved <= end.End && pieces[len(pieces)-1].LastEpoch == end.SavedEpoch
	// Without a tombstone that no backup has, the deleted value would return. Without such a marker, its transaction would be aborted.
	deletionsKept := end.Purged <= saved
	if !sameRecords || !deletionsKept {
		return nil, end.Start, end.Start
	}
	kept = pieces[slices.IndexFunc(pieces, func(p wire.BackupPiece) bool { return p.To > end.Start }):]
	start = max(end.Start, kept[0].From) // a new leader may not have learned of the last deletion of records
	if bytesOf(kept) > 2*end.Bytes+largePiece {
		return nil, start, start // compaction has removed most of these records
	}
	if saved < end.End {
		kept = withoutFragments(kept, end.Purged)
	}
	return slices.Clip(kept), start, max(start, Saved(kept))
}

const (
	// largePiece is the size from which a piece is never copied again to be merged.
	largePiece = 4 << 20
	// mergedPieces is the least number of pieces that are merged.
	mergedPieces = 16
)

// withoutFragments drops a long run of small pieces from the end, so that they are copied again as one piece. Otherwise each backup
// would add a piece for each active partition to all later manifests. The oldest piece of the run is at most as large as the rest, so
// each copy at least doubles the piece of its records, and a record is copied only a few times. A piece that begins below purged stays,
// because it may have a tombstone or marker that the log no longer has.
func withoutFragments(pieces []wire.BackupPiece, purged wire.Offset) []wire.BackupPiece {
	first, later := len(pieces), int64(0)
	for i, p := range slices.Backward(pieces) {
		if p.Bytes >= largePiece || p.From < purged {
			break
		}
		if p.Bytes <= later && len(pieces)-i >= mergedPieces {
			first = i
		}
		later += p.Bytes
	}
	return pieces[:first]
}

func bytesOf(pieces []wire.BackupPiece) (n int64) {
	for _, p := range pieces {
		n += p.Bytes
	}
	return n
}

// Estimate returns about how many bytes a log has from an offset up to its end at the cut.
func Estimate(end wire.CutEnd, from wire.Offset) int64 {
	if from >= end.End {
		return 0
	}
	return int64(float64(end.Bytes) * float64(end.End-from) / float64(end.End-end.Start))
}
