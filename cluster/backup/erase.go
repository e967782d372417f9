package backup

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Each backup reuses objects of the one before, so an object could keep deleted records for ever. Therefore a backup reuses
// an aged object only if the cluster still has all of its records. The last backup with a deleted record then begins at most
// one retention after the deletion, and expires after another one.

// Aged reports whether an object is older than backup.retention.ms when a backup begins. An object of a tier has the zero
// time and never ages, since it has only one partition and no compaction.
func Aged(copied, began time.Time, retention time.Duration) bool {
	return retention > 0 && !copied.IsZero() && began.Sub(copied) > retention
}

// WithoutErased returns the pieces of an earlier backup, or none if an aged one can have values that compaction has
// removed. The backup then copies the whole log again.
func WithoutErased(pieces []wire.BackupPiece, end wire.CutEnd, compacted bool, aged func(wire.BackupPiece) bool) []wire.BackupPiece {
	erased := func(p wire.BackupPiece) bool {
		wasCompacted := max(p.From, end.Start) < end.Purged
		return (compacted || wasCompacted) && aged(p)
	}
	if slices.ContainsFunc(pieces, erased) {
		return nil
	}
	return pieces
}
