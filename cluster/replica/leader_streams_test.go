package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/troupe-mq/troupe/wire"
)

// With a Probe, a leader asks a follower for the end of its log. The follower answers with a Position. If this end matches
// the leader's log, the leader starts a stream: it sends all later records in Appends. Otherwise it first sends a Truncate.

func TestStreamStartsAtFollowersLogEnd(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own)
	if _, _, due := l.Due(2); due {
		t.Fatal("the leader has records to send to a follower whose log end it does not know, want none")
	}
	if effects := l.Positioned(position(2, 3, 4), own, t0); !effects.Stream {
		t.Fatalf("effects of a Position that matches the leader's log = %+v, want a stream", effects)
	}
	if from, prevEpoch, due := l.Due(2); from != 4 || prevEpoch != 3 || !due {
		t.Fatalf("records to send: %v, from offset %d on, after epoch %d; want records from offset 4 on, after epoch 3",
			due, from, prevEpoch)
	}
	want := &wire.Append{LeaderEpoch: 7, Incarnation: 12, Run: 1, PrevOffset: 4, PrevEpoch: 3, HighWatermark: 4}
	if diff := cmp.Diff(want, stream(l, 5)); diff != "" {
		t.Fatalf("first Append (-want +got):\n%s", diff)
	}
	if _, _, due := l.Due(2); due {
		t.Fatal("the leader has records to send after it has sent all, want none")
	}
	if effects := l.Appended(8, t0); !effects.Stream {
		t.Fatalf("effects of an append = %+v, want a stream", effects)
	}
	if m := stream(l, 8); m.PrevOffset != 5 || m.PrevEpoch != 7 {
		t.Fatalf("second Append starts at offset %d after a batch of epoch %d, want offset 5 and epoch 7", m.PrevOffset, m.PrevEpoch)
	}
	if from, upTo := l.Unacknowledged(2); from != 4 || upTo != 8 {
		t.Fatalf("unacknowledged offsets = [%d, %d), want [4, 8)", from, upTo)
	}
}

func TestStreamContinuesAtFollowersLogEndAfterNewLink(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	own = log(3, 5, 7, 4)
	l.Appended(9, t0)
	stream(l, 9)
	l.LinkDown(2)
	if _, _, due := l.Due(2); due || l.Announce(2) {
		t.Fatal("the leader has messages to send to a follower without a link, want none")
	}
	if effects := l.LinkUp(2, t0); len(effects.Send) != 1 {
		t.Fatalf("effects of a new link = %+v, want one Probe", effects)
	}
	if end, _, _ := l.acknowledgedByBroker2(); end != 5 {
		t.Fatalf("acknowledged offset after a new link = %d, want still 5", end)
	}
	l.Positioned(position(2, 7, 7), own, t0)
	if from, prevEpoch, due := l.Due(2); from != 7 || prevEpoch != 7 || !due {
		t.Fatalf("records to send: %v, from offset %d on, after epoch %d; want records from offset 7 on, after epoch 7",
			due, from, prevEpoch)
	}
}

// The late Position includes records that the follower has truncated since then. The Truncate does no harm: once a
// follower has accepted an Append of this leader epoch, it rejects every Truncate, and replies with its present Position.
func TestLeaderAnswersLatePositionOfMatchedFollowerWithTruncate(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.Appended(9, t0)
	l.LinkUp(2, t0)
	if effects := l.Positioned(position(2, 3, 8), log(3, 5, 7, 4), t0); effects.Stream || len(effects.Send) != 1 {
		t.Fatalf("effects of a late Position = %+v, want a Truncate and no stream", effects)
	}
	if end, _, _ := l.acknowledgedByBroker2(); end != 5 || l.HighWatermark() != 5 {
		t.Fatalf("acknowledged offset = %d, high watermark = %d; want 5 for both", end, l.HighWatermark())
	}
}

func TestLeaderResetsFollowerWhoseLastEpochTheLeaderHasDeleted(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.Appended(9, t0)
	l.StartMoved(5)
	l.LinkUp(2, t0)
	kept := epochs{begins: []wire.EpochEnd{{LeaderEpoch: 7, EndOffset: 5}}, end: 9}
	effects := l.Positioned(position(2, 3, 5), kept, t0)
	want := &wire.Truncate{LeaderEpoch: 7, Incarnation: 12, Run: 1, To: 5, LastEpoch: wire.NoEpoch, Reset: true}
	if diff := cmp.Diff([]Directed{{2, want}}, effects.Send); diff != "" {
		t.Fatalf("messages (-want +got):\n%s", diff)
	}
}

func TestLeaderResetsFollowerBelowNewLogStart(t *testing.T) {
	own := log(3, 9)
	l := leading(three(1), own)
	l.Configure(1)
	l.Positioned(position(2, 3, 2), own, t0)
	if effects := l.StartMoved(6); len(effects.Send) != 1 || effects.Stream {
		t.Fatalf("effects of log start 6 with a follower at offset 2 = %+v, want a Probe and no stream", effects)
	}
	effects := l.Positioned(position(2, 3, 2), own, t0)
	want := &wire.Truncate{LeaderEpoch: 7, Incarnation: 12, Run: 1, To: 6, LastEpoch: wire.NoEpoch, Reset: true}
	if diff := cmp.Diff([]Directed{{2, want}}, effects.Send); diff != "" {
		t.Fatalf("messages (-want +got):\n%s", diff)
	}
}

func TestLeaderRepeatsTruncateOnlyAfterRetryInterval(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own)
	m := position(2, 3, 9)
	if effects := l.Positioned(m, own, t0); len(effects.Send) != 1 {
		t.Fatalf("messages after the first Position = %+v, want a Truncate", effects.Send)
	}
	if effects := l.Positioned(m, own, t0.Add(retryInterval-1)); len(effects.Send) != 0 {
		t.Fatalf("messages before the retry interval = %+v, want none", effects.Send)
	}
	l.Tick(t0.Add(retryInterval)) // sends a Probe
	if effects := l.Positioned(m, own, t0.Add(retryInterval)); len(effects.Send) != 1 {
		t.Fatalf("messages after the retry interval = %+v, want a Truncate", effects.Send)
	}
}

func TestLeaderAnnouncesHighWatermarkAndLogStartWithoutRecords(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own)
	if effects := l.Positioned(position(2, 3, 5), own, t0); !effects.Announce || !l.Announce(2) {
		t.Fatalf("effects of a Position at the leader's log end = %+v, want an announcement", effects)
	}
	if m := stream(l, 5); m.HighWatermark != 5 || l.Announce(2) {
		t.Fatalf("announced high watermark = %d, another announcement = %v; want 5 and false", m.HighWatermark, l.Announce(2))
	}
	l.Appended(6, t0)
	stream(l, 6)
	l.Synced(6)
	if effects := l.Acknowledged(ack(2, 6, 6), t0); !effects.Advanced || !effects.Announce {
		t.Fatalf("effects of a new high watermark = %+v, want an announcement", effects)
	}
	stream(l, 6)
	if effects := l.StartMoved(3); !effects.Announce {
		t.Fatalf("effects of a new log start = %+v, want an announcement", effects)
	}
}

func TestAnnouncementWaitsLongUnlessFollowerNeedsIt(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2, 3), own)
	expect := func(when string, serves bool, want time.Duration) {
		t.Helper()
		if got := l.AnnounceDelay(2, serves); got != want {
			t.Errorf("delay %s = %v, want %v", when, got, want)
		}
	}
	l.Positioned(position(2, 3, 5), own, t0)
	expect("of the first Append", false, shortAnnounceDelay)
	stream(l, 5)
	l.Positioned(position(3, 3, 5), own, t0)
	expect("of a high watermark", false, longAnnounceDelay)
	expect("for a follower that serves consumers", true, shortAnnounceDelay)
	l.StartMoved(3)
	expect("of a log start", false, shortAnnounceDelay)
	stream(l, 5)
	l.Configure(3)
	expect("with no more than min.insync.replicas", false, shortAnnounceDelay)
}

func TestLeaderRepeatsUnansweredProbesAtGrowingIntervals(t *testing.T) {
	l, _ := NewLeader(three(1, 2), LogState{}, t0)
	l.LinkDown(3)
	now := t0
	var intervals []time.Duration
	for range 7 {
		at := l.NextTick()
		intervals = append(intervals, at.Sub(now))
		if effects := l.Tick(at.Add(-1)); len(effects.Send) != 0 {
			t.Fatalf("messages before the next tick = %+v, want none", effects.Send)
		}
		now = at
		if effects := l.Tick(now); len(effects.Send) != 1 || effects.Send[0].To != 2 {
			t.Fatalf("messages at the next tick = %+v, want a Probe for broker 2", effects.Send)
		}
		l.leadership.MaxLag = time.Hour // otherwise NextTick would return the time to remove broker 2 from the ISR
	}
	half := 500 * time.Millisecond
	if want := []time.Duration{half, 2 * half, 4 * half, 8 * half, 16 * half, 16 * half, 16 * half}; !slices.Equal(intervals, want) {
		t.Fatalf("intervals between probes = %v, want %v", intervals, want)
	}
}

func TestLeaderProbesStalledFollower(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.LinkDown(3)
	stream(l, 5)
	if !l.Idle() {
		t.Fatalf("next tick at %v although everything is acknowledged, want none", l.NextTick())
	}
	l.Appended(6, t0)
	stream(l, 6)
	if effects := l.Tick(t0.Add(stallTimeout - 1)); len(effects.Send) != 0 {
		t.Fatalf("messages before the stall timeout = %+v, want none", effects.Send)
	}
	if effects := l.Tick(t0.Add(stallTimeout)); len(effects.Send) != 1 {
		t.Fatalf("messages after the stall timeout = %+v, want a Probe", effects.Send)
	}
	if _, _, due := l.Due(2); due {
		t.Fatal("the leader has records to send before the follower has answered the Probe, want none")
	}
}

func TestReplicationAllocatesNoMemory(t *testing.T) {
	l := leading(three(1, 2, 3), log(3, 5), 2, 3)
	end := wire.Offset(5)
	var m wire.Append
	acks := []*wire.Appended{ack(2, 0, 0), ack(3, 0, 0)}
	allocated := testing.AllocsPerRun(100, func() {
		end++
		l.Appended(end, t0)
		l.Synced(end)
		for _, a := range acks {
			l.Header(a.Sender, &m)
			l.Sent(a.Sender, end, 7)
			a.LogEndOffset, a.FlushedOffset = end, end
			l.Acknowledged(a, t0)
		}
	})
	if allocated != 0 || l.HighWatermark() != end {
		t.Fatalf("allocations for each append = %v, high watermark = %d; want 0 and %d", allocated, l.HighWatermark(), end)
	}
}

func TestLeaderMayThrottleOnlyFollowerThatHighWatermarkDoesNotWaitFor(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	if l.MayThrottle(2) || !l.MayThrottle(3) {
		t.Fatalf("MayThrottle = %t for a follower in the ISR, and %t for another one; want false and true", l.MayThrottle(2), l.MayThrottle(3))
	}
	if effects := l.Positioned(position(3, 3, 5), own, t0); effects.Propose == nil || l.MayThrottle(3) {
		t.Fatalf("after the follower has caught up: proposal = %+v, MayThrottle = %t; want a proposal and false", effects.Propose, l.MayThrottle(3))
	}
	l.Changed(next(three(1, 2), 1, 2), t0) // the proposal is obsolete, and the leader repeats it for the new partition epoch
	if l.MayThrottle(3) {
		t.Error("MayThrottle during the repeated proposal = true, want false")
	}
}
