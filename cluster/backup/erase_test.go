package backup

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestLogIsCopiedAgainOnlyIfAgedPieceCanHaveErasedValues(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	old := now.Add(-2 * time.Hour)
	for _, c := range []struct {
		name      string
		copied    time.Time
		retention time.Duration
		compacted bool
		purged    wire.Offset
		kept      int
	}{
		{"compacted", old, time.Hour, true, 0, 0},
		{"young", old, 2 * time.Hour, true, 0, 1},
		{"no retention", old, 0, true, 0, 1},
		{"never compacted", old, time.Hour, false, 0, 1},
		{"formerly compacted", old, time.Hour, false, 6, 0},
		{"formerly compacted below the start", old, time.Hour, false, 5, 1},
		{"in a tier", time.Time{}, time.Hour, false, 6, 1},
	} {
		aged := func(wire.BackupPiece) bool { return Aged(c.copied, now, c.retention) }
		if kept := WithoutErased([]wire.BackupPiece{{To: 10}}, wire.CutEnd{Start: 5, Purged: c.purged}, c.compacted, aged); len(kept) != c.kept {
			t.Errorf("%s: %d pieces are kept, want %d", c.name, len(kept), c.kept)
		}
	}
}
