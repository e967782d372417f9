package replica

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/troupe-mq/troupe/wire"
)

var broker2 = Self{Broker: 2, Incarnation: 12, Run: 1}

// following returns a follower of broker 1 in epoch 7, under durability=fsync.
func following(flushed wire.Offset, own epochs, watermark wire.Offset) *Follower {
	f, _ := NewFollower(broker2, 1, 7, FollowerLog{End: own.end, Flushed: flushed, HighWatermark: watermark, LastEpoch: own.last()}, true, true)
	return f
}

// appendAt returns an Append whose batches follow the given log.
func appendAt(prev epochs, watermark wire.Offset, batches string) *wire.Append {
	return &wire.Append{
		Sender: 1, LeaderEpoch: 7, Incarnation: 12, Run: 1, PrevOffset: prev.end, PrevEpoch: prev.last(),
		HighWatermark: watermark, Batches: []byte(batches),
	}
}

func truncate(to wire.Offset, lastEpoch wire.LeaderEpoch) *wire.Truncate {
	return &wire.Truncate{Sender: 1, LeaderEpoch: 7, Incarnation: 12, Run: 1, To: to, LastEpoch: lastEpoch}
}

func reset(to wire.Offset) *wire.Truncate {
	m := truncate(to, wire.NoEpoch)
	m.Reset = true
	return m
}

func checkReply(t *testing.T, event string, got, want wire.PeerMessage) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("reply to %s (-want +got):\n%s", event, diff)
	}
}

func checkTruncation(t *testing.T, got, want *Truncation) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("truncation (-want +got):\n%s", diff)
	}
}

func TestNewFollowerReportsItsPosition(t *testing.T) {
	f, effects := NewFollower(broker2, 1, 7, FollowerLog{Start: 1, End: 5, Flushed: 3, LastEpoch: 4}, true, true)
	want := position(2, 4, 5)
	want.LogStartOffset, want.FlushedOffset = 1, 3
	checkReply(t, "a new epoch", effects.Reply, want)
	if !effects.Sync || f.HighWatermark() != 1 {
		t.Fatalf("effects of a new epoch = %+v, high watermark = %d; want a sync and high watermark 1", effects, f.HighWatermark())
	}
	checkReply(t, "a Probe", f.Probe(&wire.Probe{LeaderEpoch: 7}).Reply, want)
	checkReply(t, "a Probe of an older epoch", f.Probe(&wire.Probe{LeaderEpoch: 6}).Reply, nil)
}

func TestFollowerSendsOneReplyWhenItsImageReachesEpoch(t *testing.T) {
	f, effects := NewFollower(broker2, 1, 7, FollowerLog{End: 5, Flushed: 5, LastEpoch: 4}, true, false)
	want := position(2, 4, 5)
	want.Confirmed = false
	checkReply(t, "a new epoch", effects.Reply, want)
	want.Confirmed = true
	checkReply(t, "the first image of this epoch", f.Confirm().Reply, want)
	checkReply(t, "the next image", f.Confirm().Reply, nil)

	f, _ = NewFollower(broker2, 1, 7, FollowerLog{End: 5, Flushed: 5, LastEpoch: 3}, true, false)
	f.Append(appendAt(log(3, 5), 0, ""))
	checkReply(t, "the first image of this epoch, once the logs match", f.Confirm().Reply, ack(2, 5, 5))
}

func TestFollowerWithoutLeaderSendsNoReply(t *testing.T) {
	_, effects := NewFollower(broker2, wire.NoBroker, 7, FollowerLog{}, true, true)
	checkReply(t, "a new epoch", effects.Reply, nil)
}

func TestFollowerAcceptsBatchesOnlyAtLogEnd(t *testing.T) {
	own := log(3, 5)
	for name, prev := range map[string]epochs{
		"before the log end":                                   log(3, 4),
		"beyond the log end":                                   log(3, 6),
		"at the log end, after a record of another epoch":      log(2, 5),
		"at the log end, but the leader has no earlier record": {end: 5},
		"at the beginning of the log":                          log(),
	} {
		t.Run(name, func(t *testing.T) {
			f := following(5, own, 0)
			apply, effects := f.Append(appendAt(prev, 5, "batch"))
			if apply || effects.Advanced || f.matched {
				t.Fatalf("batches accepted = %v, matched = %v, effects = %+v; want false, false, and only a reply",
					apply, f.matched, effects)
			}
			checkReply(t, "the Append", effects.Reply, position(2, 3, 5))
		})
	}
	f := following(5, own, 0)
	if apply, _ := f.Append(appendAt(own, 5, "batch")); !apply {
		t.Fatal("batches at the log end accepted = false, want true")
	}
}

func TestFollowerAcknowledgesFlushedRecordsWithDurabilityFsync(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 0)
	m := appendAt(own, 5, "batch")
	f.Append(m)
	effects := f.Written(m, 6, 7)
	checkReply(t, "the first write, which shows that the logs match", effects.Reply, ack(2, 6, 5))
	if !effects.Sync || !effects.Advanced || effects.HighWatermark != 5 {
		t.Fatalf("effects of the first write = %+v, want a sync and high watermark 5", effects)
	}
	checkReply(t, "the second write", f.Written(appendAt(log(3, 5, 7, 1), 5, "batch"), 7, 7).Reply, nil)
	checkReply(t, "a flush", f.Synced(7).Reply, ack(2, 7, 7))
	checkReply(t, "a late flush", f.Synced(6).Reply, nil)
}

func TestFollowerAcknowledgesWrittenRecordsWithDurabilityReplicated(t *testing.T) {
	f, _ := NewFollower(broker2, 1, 7, FollowerLog{LastEpoch: wire.NoEpoch}, false, true)
	m := appendAt(log(), 0, "batch")
	f.Append(m)
	f.Written(m, 1, 7)
	effects := f.Written(appendAt(log(7, 1), 0, "batch"), 2, 7)
	checkReply(t, "the second write", effects.Reply, ack(2, 2, 0))
	if effects.Sync {
		t.Fatal("follower with durability=replicated requests a sync, want none")
	}
}

func TestFollowerAcknowledgesNothingBeforeMatching(t *testing.T) {
	f := following(3, log(3, 5), 0)
	checkReply(t, "a flush", f.Synced(5).Reply, nil)
}

// Until the logs match, the follower's log may end in records that the leader does not have.
func TestFollowerAppliesHighWatermarkOnlyAfterMatching(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 2)
	f.Probe(&wire.Probe{LeaderEpoch: 7})
	f.Append(appendAt(log(3, 9), 9, ""))
	if got := f.HighWatermark(); got != 2 {
		t.Fatalf("high watermark before matching = %d, want 2", got)
	}
	if apply, effects := f.Append(appendAt(own, 9, "")); !apply || !effects.Advanced || effects.HighWatermark != 5 {
		t.Fatalf("empty Append at the log end: accepted = %v, effects = %+v; want true and high watermark 5", apply, effects)
	}
}

func TestFollowerAcknowledgesOnlyFirstEmptyAppend(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 0)
	_, effects := f.Append(appendAt(own, 3, ""))
	checkReply(t, "the first Append", effects.Reply, ack(2, 5, 5))
	_, effects = f.Append(appendAt(own, 5, ""))
	checkReply(t, "the second Append", effects.Reply, nil)
	if effects.HighWatermark != 5 {
		t.Fatalf("high watermark after the second Append = %d, want 5", effects.HighWatermark)
	}
}

func TestFollowerReportsItsLogEndIfAppendLeavesGap(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 0)
	f.Append(appendAt(own, 3, ""))
	_, effects := f.Append(appendAt(log(3, 9), 9, "batch"))
	checkReply(t, "an Append beyond the log end", effects.Reply, ack(2, 5, 5))
}

// KIP-101 and KIP-279: a follower compares the epochs of both logs to decide which records it truncates. It does not simply
// truncate to its high watermark, as followers did before KIP-101.
func TestFollowerTruncatesByEpochs(t *testing.T) {
	for _, c := range []struct {
		name string
		own  epochs
		m    *wire.Truncate
		want *Truncation
	}{
		{"to an offset in the last common epoch", log(3, 9), truncate(5, 3), &Truncation{To: 5, Below: wire.NoOffset}},
		{"to the end of the last common epoch", log(1, 3, 2, 3), truncate(6, 1), &Truncation{To: 3, Below: wire.NoOffset}},
		{"nothing if the log ends at the offset", log(3, 5), truncate(5, 3), nil},
		{"everything if the logs have no common epoch", log(3, 5), truncate(5, 2), &Truncation{To: 0, Below: wire.NoOffset}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := following(c.own.end, c.own, 0)
			effects := f.Truncate(c.m, c.own)
			checkTruncation(t, effects.Truncation, c.want)
			if c.want == nil {
				checkReply(t, "the Truncate", effects.Reply, position(2, 3, 5))
			}
		})
	}
}

func TestFollowerIgnoresMessagesDuringTruncation(t *testing.T) {
	own := log(3, 9)
	f := following(9, own, 4)
	f.Truncate(truncate(5, 3), own)
	if apply, _ := f.Append(appendAt(own, 9, "batch")); apply {
		t.Error("batches accepted during the truncation = true, want false")
	}
	checkReply(t, "a Probe during the truncation", f.Probe(&wire.Probe{LeaderEpoch: 7}).Reply, nil)
	checkReply(t, "a flush during the truncation", f.Synced(9).Reply, nil)
	checkTruncation(t, f.Truncate(truncate(4, 3), own).Truncation, nil)

	effects := f.Truncated(FollowerLog{End: 5, Flushed: 5, LastEpoch: 3})
	checkReply(t, "the end of the truncation", effects.Reply, position(2, 3, 5))
	if effects.Sync || f.HighWatermark() != 4 {
		t.Fatalf("sync of a flushed log = %v, high watermark = %d; want false and 4", effects.Sync, f.HighWatermark())
	}
}

func TestFollowerFlushesLogAfterTruncation(t *testing.T) {
	own := log(3, 9)
	f := following(4, own, 4)
	f.Truncate(truncate(6, 3), own)
	if !f.Truncated(FollowerLog{End: 6, Flushed: 4, LastEpoch: 3}).Sync {
		t.Fatal("sync after a truncation to 6 with flushed offset 4 = false, want true")
	}
}

// The records that a matched follower has acknowledged may be committed. The leader never truncates them, so this
// Truncate must be a delayed message.
func TestMatchedFollowerRejectsTruncate(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 0)
	f.Append(appendAt(own, 0, ""))
	effects := f.Truncate(truncate(3, 3), own)
	checkTruncation(t, effects.Truncation, nil)
	checkReply(t, "the Truncate", effects.Reply, position(2, 3, 5))
}

func TestMatchedFollowerResetsOnlyAtOrBeyondLogEnd(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 0)
	f.Append(appendAt(own, 5, ""))
	checkTruncation(t, f.Truncate(reset(4), own).Truncation, nil)
	checkTruncation(t, f.Truncate(reset(8), own).Truncation, &Truncation{To: 8, Reset: true, Below: wire.NoOffset})

	f.Truncated(FollowerLog{Start: 8, End: 8, Flushed: 8, LastEpoch: wire.NoEpoch})
	if got := f.HighWatermark(); got != 8 {
		t.Fatalf("high watermark after a reset to 8 = %d, want 8, since everything below the leader's log start is committed", got)
	}
	checkTruncation(t, f.Truncate(reset(8), epochs{end: 8}).Truncation, nil) // a repeated message
	checkTruncation(t, f.Truncate(reset(6), epochs{end: 8}).Truncation, nil) // a late message
}

// An empty log whose records were deleted still has the epoch of its last record. If the leader does not know that epoch, the
// leader sends resets until the follower has cleared the epoch.
func TestFollowerResetsEmptyLogToClearItsLastEpoch(t *testing.T) {
	f, _ := NewFollower(broker2, 1, 7, FollowerLog{Start: 8, End: 8, Flushed: 8, LastEpoch: 4}, true, true)
	checkTruncation(t, f.Truncate(reset(8), epochs{end: 8}).Truncation, &Truncation{To: 8, Reset: true, Below: wire.NoOffset})
	f.Truncated(FollowerLog{Start: 8, End: 8, Flushed: 8, LastEpoch: wire.NoEpoch})
	checkTruncation(t, f.Truncate(reset(8), epochs{end: 8}).Truncation, nil)
}

func TestFollowerRefusesTruncateBelowHighWatermark(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 4)
	for _, m := range []*wire.Truncate{truncate(3, 3), reset(0)} {
		if effects := f.Truncate(m, own); !effects.Refused || effects.Truncation != nil || effects.Reply != nil {
			t.Fatalf("effects of %+v with high watermark 4 = %+v, want only a refusal", m, effects)
		}
	}
}

func TestFollowerReportsCommittedRecordsLostInUncleanElection(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 4)
	m := truncate(3, 3)
	m.Unclean = true
	checkTruncation(t, f.Truncate(m, own).Truncation, &Truncation{To: 3, Below: 4})
	f.Truncated(FollowerLog{End: 3, Flushed: 3, LastEpoch: 3})
	if got := f.HighWatermark(); got != 3 {
		t.Fatalf("high watermark after the truncation = %d, want 3", got)
	}
}

func TestFollowerIgnoresMessagesForEarlierIncarnationOrRun(t *testing.T) {
	own := log(3, 5)
	for name, self := range map[string]Self{
		"broker has restarted":        {Broker: 2, Incarnation: 13, Run: 1},
		"replica actor has restarted": {Broker: 2, Incarnation: 12, Run: 2},
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := NewFollower(self, 1, 7, FollowerLog{End: 5, Flushed: 5, LastEpoch: 3}, true, true)
			apply, effects := f.Append(appendAt(own, 5, "batch"))
			if apply {
				t.Error("batches accepted = true, want false")
			}
			checkReply(t, "the Append", effects.Reply, nil)
			checkTruncation(t, f.Truncate(truncate(2, 3), own).Truncation, nil)
		})
	}
}

func TestFollowerMovesLogStartAtMostToHighWatermark(t *testing.T) {
	own := log(3, 5)
	f := following(5, own, 0)
	m := appendAt(own, 3, "")
	m.LogStartOffset = 4
	if _, effects := f.Append(m); effects.LogStart != 3 {
		t.Fatalf("new log start with high watermark 3 and the leader's log start 4 = %d, want 3", effects.LogStart)
	}
	if _, effects := f.Append(m); effects.LogStart != wire.NoOffset {
		t.Fatalf("new log start after a repetition of the Append = %d, want none", effects.LogStart)
	}
}

func TestOutranksIsTrueOnlyIfMessageHasHigherEpochThanReplica(t *testing.T) {
	for _, c := range []struct {
		own, other wire.LeaderEpoch
		want       bool
	}{{wire.NoEpoch, 0, true}, {6, 7, true}, {7, 7, false}, {7, 6, false}} {
		if got := Outranks(c.own, c.other); got != c.want {
			t.Errorf("Outranks(%d, %d) = %v, want %v", c.own, c.other, got, c.want)
		}
	}
}
