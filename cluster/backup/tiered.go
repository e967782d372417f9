package backup

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Refer is Reuse for a partition whose tier is in the store of the backup. The backup begins with the given pieces in the objects
// of the tier. They replace what earlier backups have copied, so the store does not keep the history twice. The first of the
// other pieces can overlap them.
func Refer(tiered, earlier []wire.BackupPiece, end wire.CutEnd) (kept []wire.BackupPiece, start, from wire.Offset) {
	outside := func(p wire.BackupPiece) bool { return p.To <= end.Start || p.To > end.End }
	if tiered = slices.DeleteFunc(slices.Clone(tiered), outside); len(tiered) == 0 {
		return Reuse(earlier, end)
	}
	start, end.Start = max(end.Start, tiered[0].From), Saved(tiered)
	rest, restStart, from := Reuse(earlier, end)
	if restStart > end.Start { // the earlier backup lacks the records that follow the tier
		return tiered, start, end.Start
	}
	return append(tiered, rest...), start, from
}
