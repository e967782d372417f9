package replica

import (
	"math"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// refills returns whether the effects tell a follower to copy the log again.
func refills(effects Effects) bool {
	for _, sent := range effects.Send {
		if m, ok := sent.Message.(*wire.Truncate); ok {
			return m.Refill && m.Reset && m.Unclean && m.To == 0
		}
	}
	return false
}

func TestLeaderRefillsFollowerThatEndsBelowPurgedOffset(t *testing.T) {
	for _, c := range []struct {
		name      string
		lastEpoch wire.LeaderEpoch
		end       wire.Offset
		want      bool
	}{
		{"below", 3, 49, true},
		{"at the purged offset", 3, 50, false},
		{"empty", wire.NoEpoch, 0, false},
	} {
		own := log(3, 100)
		l := leading(three(1, 3), own, 3)
		l.SetPurged(50)
		if got := refills(l.Positioned(position(2, c.lastEpoch, c.end), own, t0)); got != c.want {
			t.Errorf("%s: follower is refilled = %t, want %t", c.name, got, c.want)
		}
	}
}

func TestRefillContinuesInTheSameRunOnly(t *testing.T) {
	own := log(3, 100)
	l := leading(three(1, 3), own, 3)
	l.SetPurged(50)
	l.Positioned(position(2, wire.NoEpoch, 0), own, t0)
	l.LinkUp(2, t0)
	if refills(l.Positioned(position(2, 3, 20), own, t0)) {
		t.Error("follower is refilled again after a new link, want it to continue")
	}
	other := position(2, 3, 20)
	other.Run = 2
	if !refills(l.Positioned(other, own, t0)) {
		t.Error("another run of the follower continues below the purged offset, want it refilled")
	}
	if refills(l.Positioned(position(2, 3, 30), own, t0)) {
		t.Error("follower is refilled again after a late Position of another run, want it to continue")
	}
}

func TestLeaderKeepsDeletionsForMatchedFollowers(t *testing.T) {
	own := log(3, 100)
	l := leading(three(1), own)
	if got := l.Needed(); got != math.MaxInt64 {
		t.Errorf("needed offset without a matched follower = %d, want none", got)
	}
	l.Positioned(position(3, 3, 100), own, t0)
	l.Positioned(position(2, 3, 20), own, t0)
	l.LinkDown(2)
	if got := l.Needed(); got != 20 {
		t.Errorf("needed offset with an unreachable follower at 20 = %d, want 20", got)
	}
	l.Acknowledged(ack(2, 70, 70), t0)
	if got := l.Needed(); got != 70 {
		t.Errorf("needed offset after an acknowledgement of 70 = %d, want 70", got)
	}
}

func TestRefillLosesNoCommittedRecords(t *testing.T) {
	own := log(3, 20)
	m := reset(0)
	m.Unclean, m.Refill = true, true
	checkTruncation(t, following(20, own, 20).Truncate(m, own).Truncation, &Truncation{Reset: true, Refill: true, Below: wire.NoOffset})
}

func TestMirrorRefillsOnlyFollowerThatIsNotInSync(t *testing.T) {
	own, leadership := log(3, 100), three(1, 3)
	leadership.Mirrored = true
	l, _ := NewLeader(leadership, LogState{End: 100, Flushed: 100, HighWatermark: 40}, t0)
	l.SetPurged(100)
	for follower, want := range map[wire.BrokerID]bool{2: true, 3: false} {
		if got := refills(l.Positioned(position(follower, 3, 40), own, t0)); got != want {
			t.Errorf("follower %d at the high watermark is refilled = %t, want %t", follower, got, want)
		}
	}
}

func TestRestartedMirrorResetsEmptyFollowerAboveItsStart(t *testing.T) {
	leadership, empty := three(1), position(2, wire.NoEpoch, 60)
	leadership.Restartable, empty.LogStartOffset = true, 60
	l, _ := NewLeader(leadership, LogState{End: 100, Flushed: 100}, t0)
	if m := l.compare(empty, log(3, 100)); m == nil || !m.Reset || m.To != 0 {
		t.Errorf("truncation = %+v, want a reset to the leader's start", m)
	}
}
