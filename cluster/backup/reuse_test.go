package backup

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestReuseKeepsOnlyPiecesThatMatchTheLog(t *testing.T) {
	pieces := []wire.BackupPiece{{From: 10, To: 20, Bytes: 8 << 20, LastEpoch: 1}, {From: 20, To: 30, Bytes: 8 << 20, LastEpoch: 2}}
	for _, c := range []struct {
		name        string
		change      func(*wire.CutEnd)
		kept        int
		start, from wire.Offset
	}{
		{"new records", func(*wire.CutEnd) {}, 2, 10, 30},
		{"idle", func(e *wire.CutEnd) { e.End = 30 }, 2, 10, 30},
		{"start inside a piece", func(e *wire.CutEnd) { e.Start = 25 }, 1, 25, 30},
		{"start at the saved end", func(e *wire.CutEnd) { e.Start = 30 }, 0, 30, 30},
		{"leader with an older start", func(e *wire.CutEnd) { e.Start = 5 }, 2, 10, 30},
		{"other records after an unclean election", func(e *wire.CutEnd) { e.SavedEpoch = 3 }, 0, 10, 10},
		{"shorter log", func(e *wire.CutEnd) { e.End = 29 }, 0, 10, 10},
		{"saved tombstone purged", func(e *wire.CutEnd) { e.Purged = 30 }, 2, 10, 30},
		{"unsaved tombstone purged", func(e *wire.CutEnd) { e.Purged = 31 }, 0, 10, 10},
		{"mostly compacted", func(e *wire.CutEnd) { e.Bytes = 1 << 20 }, 0, 10, 10},
	} {
		end := wire.CutEnd{Start: 10, End: 40, SavedEpoch: 2, Bytes: 24 << 20}
		c.change(&end)
		if kept, start, from := Reuse(pieces, end); len(kept) != c.kept || start != c.start || from != c.from {
			t.Errorf("%s: %d pieces kept, start %d, copy from %d; want %d, %d, %d", c.name, len(kept), start, from, c.kept, c.start, c.from)
		}
	}
	if kept, start, from := Reuse(nil, wire.CutEnd{Start: 3, End: 9}); kept != nil || start != 3 || from != 3 {
		t.Errorf("first backup: %v kept, start %d, copy from %d; want everything copied", kept, start, from)
	}
}

func TestFrequentBackupsLeaveFewPiecesAndCopyLittleAgain(t *testing.T) {
	const backups, bytesEach = 10_000, 1000
	var pieces []wire.BackupPiece
	copied, most := int64(0), 0
	for end := wire.Offset(1); end <= backups; end++ {
		kept, _, from := Reuse(pieces, wire.CutEnd{End: end, Bytes: int64(end) * bytesEach})
		if from != Saved(kept) {
			t.Fatalf("backup %d copies from %d, but keeps the records up to %d", end, from, Saved(kept))
		}
		piece := wire.BackupPiece{From: from, To: end, Bytes: int64(end-from) * bytesEach}
		pieces, copied, most = append(kept, piece), copied+piece.Bytes, max(most, len(kept)+1) //nolint:gocritic // kept replaces pieces
	}
	if times := copied / (backups * bytesEach); most > 40 || times > 12 {
		t.Errorf("a backup has up to %d pieces, and a record is copied %d times; want at most 40 and 12", most, times)
	}
}

func TestScheduleFollowsLastBackupAndRetriesSooner(t *testing.T) {
	now, never := time.Unix(1_800_000_000, 0), time.Time{}
	for _, c := range []struct {
		name         string
		interval     time.Duration
		last, failed time.Time
		want         time.Time
	}{
		{"no schedule", 0, now, never, never},
		{"first backup", time.Hour, never, never, now},
		{"next backup", time.Hour, now.Add(-time.Minute), never, now.Add(59 * time.Minute)},
		{"after a failure", time.Hour, now.Add(-2 * time.Hour), now, now.Add(retryAfter)},
		{"failure with a short interval", time.Minute, never, now, now.Add(time.Minute)},
		{"failure of an operator's backup", time.Hour, now, now, now.Add(time.Hour)},
		{"times of a wrong clock", time.Hour, now.AddDate(1, 0, 0), now.AddDate(1, 0, 0), now},
	} {
		if got := Due(c.interval, c.last, c.failed, now); !got.Equal(c.want) {
			t.Errorf("%s: due at %v, want %v", c.name, got, c.want)
		}
	}
}

func TestNewestBackupNeverExpires(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	times := []time.Time{now.Add(-3 * time.Hour), now.Add(-2 * time.Hour), now.Add(-time.Hour)}
	for retention, want := range map[time.Duration]int{0: 0, time.Minute: 2, 150 * time.Minute: 1, 4 * time.Hour: 0} {
		if got := Expired(times, retention, now); got != want {
			t.Errorf("expired backups with the retention %v = %d, want %d", retention, got, want)
		}
	}
}

func TestPatternsLeaveOutTopicsButNoInternalOne(t *testing.T) {
	patterns := []string{"logs-*", "a.b", "_*"}
	for topic, want := range map[string]bool{"logs-": true, "logs-1": true, "my-logs-1": false, "a.b": true, "axb": false, "_x": true, wire.OffsetsTopic: false} {
		if got := Excluded(patterns, topic); got != want {
			t.Errorf("topic %s is excluded = %t, want %t", topic, got, want)
		}
	}
	for _, pattern := range []string{"", "a b", "^logs", "logs-[0-9]", "a?"} {
		if ValidatePattern(pattern) == nil {
			t.Errorf("pattern %q is accepted, want an error", pattern)
		}
	}
}

func TestRestoredTopicLeavesRoomForOtherTopics(t *testing.T) {
	for _, c := range []struct {
		bytes, size, free int64
		want              bool
	}{{400, 1000, 500, true}, {401, 1000, 500, false}, {1, 10_000, 500, true}, {6, 10_000, 500, false}, {400, 0, 0, true}} {
		if got := MayFill(c.bytes, c.size, c.free); got != c.want {
			t.Errorf("%d bytes fit on a disk of %d with %d free = %t, want %t", c.bytes, c.size, c.free, got, c.want)
		}
	}
}

func TestCopyIsLimitedOnlyWhileProducersWrite(t *testing.T) {
	p, now := NewPace(100), time.Unix(1_800_000_000, 0)
	for i, c := range []struct {
		appended    int64
		after, want time.Duration
	}{
		{100, 0, 0},
		{300, 0, 800 * time.Millisecond},
		{300, time.Second, time.Second},
		{2000, time.Second, 0},
		{2000, activeFor, 0},
	} {
		if now = now.Add(c.after); p.Pause(1000, c.appended, 1000, now) != c.want {
			t.Errorf("pause %d, after %d bytes were appended in all, is not %v", i, c.appended, c.want)
		}
	}
}
