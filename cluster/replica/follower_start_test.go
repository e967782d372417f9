package replica

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// withLostStart returns a follower whose log has lost the records below offset 10, and its first Position.
func withLostStart(t *testing.T) (*Follower, *wire.Position) {
	t.Helper()
	own := FollowerLog{Start: 10, End: 30, Flushed: 30, HighWatermark: 30, LastEpoch: 4, StartLost: true}
	f, effects := NewFollower(broker2, 1, 7, own, true, true)
	first := effects.Reply.(*wire.Position)
	if first.LogEndOffset != 0 || first.LastEpoch != wire.NoEpoch {
		t.Fatalf("first Position = %+v, want that of an empty log", first)
	}
	return f, first
}

func TestFollowerReplacesLogIfLeaderHasItsLostRecords(t *testing.T) {
	f, first := withLostStart(t)
	m := appendAt(epochs{}, 30, "batches")
	m.Run = first.Run
	applies, effects := f.Append(m)
	if applies {
		t.Fatal("Append at offset 0 fits a log that starts at 10, want a reset first")
	}
	checkTruncation(t, effects.Truncation, &Truncation{To: 0, Reset: true, Below: wire.NoOffset})

	f, first = withLostStart(t)
	cut := reset(5)
	cut.Run = first.Run
	checkTruncation(t, f.Truncate(cut, log(4, 30)).Truncation, &Truncation{To: 5, Reset: true, Below: wire.NoOffset})
}

func TestFollowerKeepsLogIfLeaderLacksItsLostRecordsToo(t *testing.T) {
	f, first := withLostStart(t)
	m := reset(10)
	m.Run, m.Unclean = first.Run, true
	effects := f.Truncate(m, log(4, 30))
	if next, _ := effects.Reply.(*wire.Position); !effects.StartAccepted || effects.Truncation != nil || next == nil || next.LogEndOffset != 30 {
		t.Fatalf("effects of a reset to the follower's own start = %+v, want a Position of the whole log", effects)
	}
	// The leader may have counted the whole log by now.
	if effects = f.Truncate(m, log(4, 30)); effects.Truncation != nil || effects.Refused {
		t.Fatalf("effects of the repeated reset = %+v, want none", effects)
	}
}
