package storage

import "time"

// pieceTime is how long the sync of one piece of a round should take. It is well below slowSync, so that background work in such
// pieces does not make a busy disk count as slow.
const pieceTime = slowSync / 2

// syncRate is what the syncer has learned about the speed of its disk. It keeps the work of each call short, however slow the disk is.
type syncRate struct {
	files int  // number of files that the disk syncs in pieceTime
	fast  bool // the last piece was synced at the rate fastFiles or above
}

// Numbers of files in pieceTime.
const (
	firstFiles = 64  // suits a volume with 300 operations in a second
	fastFiles  = 256 // a slower disk can need seconds for the small unsynced files that no round counts, such as those of append times
)

// after returns the rate after a piece. A few files show nothing, and a piece proves at most twice its size, because volumes in clouds
// allow short bursts above their rate.
func (r syncRate) after(files int, took time.Duration) syncRate {
	if files <= syncFilesMax {
		return r
	}
	measured := int(time.Duration(files) * pieceTime / max(took, time.Microsecond))
	return syncRate{files: min(measured, max(r.files, 2*files)), fast: measured >= fastFiles}
}

// piece returns the number of files in a piece.
func (r syncRate) piece() int { return max(r.files, syncConcurrency) }

// isQuick returns whether the disk syncs so many logs in about a second. Only then may one call sync the whole volume.
func (r syncRate) isQuick(logs int) bool { return r.fast && logs <= 4*r.files }
