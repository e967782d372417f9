package replica

import (
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

var t0 = time.Unix(1_700_000_000, 0)

// single is a partition with one replica.
func single(fsync bool) Leadership {
	return Leadership{Self: 1, LeaderEpoch: 7, Replicas: []wire.BrokerID{1}, ISR: []wire.BrokerID{1}, MinISR: 1, Fsync: fsync}
}

func TestHighWatermarkWaitsForFlushWithDurabilityFsync(t *testing.T) {
	l, _ := NewLeader(single(true), LogState{}, t0)
	if effects := l.Appended(3, t0); effects.Advanced || !effects.Sync {
		t.Fatalf("effects of the append = %+v, want a sync and no new high watermark", effects)
	}
	if effects := l.Synced(3); !effects.Advanced || effects.HighWatermark != 3 || l.HighWatermark() != 3 {
		t.Fatalf("effects of the flush = %+v, high watermark = %d, want 3", effects, l.HighWatermark())
	}
}

func TestHighWatermarkFollowsLogEndWithDurabilityReplicated(t *testing.T) {
	l, _ := NewLeader(single(false), LogState{}, t0)
	if effects := l.Appended(3, t0); !effects.Advanced || effects.HighWatermark != 3 || effects.Sync {
		t.Fatalf("effects of the append = %+v, want high watermark 3 and no sync", effects)
	}
}

func TestLeaderIgnoresLateFlushes(t *testing.T) {
	l, _ := NewLeader(single(true), LogState{}, t0)
	l.Appended(5, t0)
	l.Synced(5)
	if effects := l.Synced(3); effects.Advanced || l.HighWatermark() != 5 {
		t.Fatalf("effects of a late flush = %+v, high watermark = %d, want 5", effects, l.HighWatermark())
	}
	if effects := l.Synced(99); effects.Advanced {
		t.Fatalf("effects of a flush beyond the log end = %+v, want no new high watermark", effects)
	}
}

func TestNewLeaderCommitsFlushedRecordsAndFlushesTheRest(t *testing.T) {
	l, effects := NewLeader(single(true), LogState{Start: 2, End: 10, Flushed: 6, HighWatermark: 5}, t0)
	if !effects.Advanced || effects.HighWatermark != 6 || !effects.Sync {
		t.Fatalf("effects of a new epoch = %+v, want a sync, and a high watermark at the flushed offset 6", effects)
	}
	// KIP-207: a new leader knows the latest committed offset only once its high watermark has reached the offset at
	// which its epoch began.
	if l.CaughtUp() {
		t.Fatal("CaughtUp before the end of the log is flushed = true, want false")
	}
	l.Synced(10)
	if !l.CaughtUp() {
		t.Fatal("CaughtUp after the end of the log is flushed = false, want true")
	}
}

func TestNewLeaderLowersHighWatermarkToLogEnd(t *testing.T) {
	l, _ := NewLeader(single(true), LogState{Start: 0, End: 4, Flushed: 4, HighWatermark: 9}, t0)
	if got := l.HighWatermark(); got != 4 {
		t.Fatalf("high watermark of a log that ends at offset 4 = %d, want 4", got)
	}
}

func TestLeaderRejectsAcksAllBelowMinISR(t *testing.T) {
	leadership := single(true)
	leadership.Replicas, leadership.MinISR = []wire.BrokerID{1, 2, 3}, 2
	l, _ := NewLeader(leadership, LogState{}, t0)
	if err := l.Admit(wire.AcksAll); !errors.Is(err, wire.NotEnoughReplicas) {
		t.Fatalf("acks=all with 1 of 3 in sync: error = %v, want %v", err, wire.NotEnoughReplicas)
	}
	if err := l.Admit(wire.AcksLeader); err != nil {
		t.Fatalf("acks=1 with 1 of 3 in sync: error = %v, want none", err)
	}
	l.Appended(1, t0)
	if effects := l.Synced(1); effects.Advanced {
		t.Fatalf("effects of a flush below min.insync.replicas = %+v, want no new high watermark", effects)
	}
	if effects := l.Configure(1); !effects.Advanced || effects.HighWatermark != 1 {
		t.Fatalf("effects after min.insync.replicas was lowered to 1 = %+v, want high watermark 1", effects)
	}
}

func TestAcksLeaderAwaitsFlushOnlyIfLeaderCommitsAlone(t *testing.T) {
	one := []wire.BrokerID{1}
	two := []wire.BrokerID{1, 2}
	for name, c := range map[string]struct {
		replicas, isr []wire.BrokerID
		minISR        int
		fsync         bool
		acks          wire.Acks
		want          bool
	}{
		"one replica":                      {one, one, 1, true, wire.AcksLeader, true},
		"one replica, minimum of two":      {one, one, 2, true, wire.AcksLeader, true},
		"ISR has shrunk to the leader":     {two, one, 1, true, wire.AcksLeader, true},
		"ISR has shrunk below its minimum": {two, one, 2, true, wire.AcksLeader, false},
		"follower in sync":                 {two, two, 1, true, wire.AcksLeader, false},
		"durability=replicated":            {one, one, 1, false, wire.AcksLeader, false},
		"acks=0":                           {one, one, 1, true, wire.AcksNone, false},
	} {
		leadership := single(c.fsync)
		leadership.Replicas = c.replicas
		leadership.ISR = c.isr
		leadership.MinISR = c.minISR
		leadership.Incarnations = []wire.Incarnation{1, 1}
		leadership.Eligible = []bool{true, true}
		l, _ := NewLeader(leadership, LogState{}, t0)
		l.Appended(3, t0)
		if got := l.AwaitsFlush(c.acks, 3); got != c.want {
			t.Errorf("%s: AwaitsFlush after the append = %v, want %v", name, got, c.want)
		}
		l.Synced(3)
		if l.AwaitsFlush(c.acks, 3) {
			t.Errorf("%s: AwaitsFlush for a duplicate of a flushed batch = true, want false", name)
		}
	}
}

func TestOnlyAcksAllWithFsyncAnswersAfterFlush(t *testing.T) {
	for _, c := range []struct {
		fsync bool
		acks  wire.Acks
		want  bool
	}{
		{true, wire.AcksAll, true},
		{true, wire.AcksLeader, false},
		{true, wire.AcksNone, false},
		{false, wire.AcksAll, false},
		{false, wire.AcksLeader, false},
		{false, wire.AcksNone, false},
	} {
		l, _ := NewLeader(single(c.fsync), LogState{}, t0)
		if got := l.AnswersAfterFlush(c.acks); got != c.want {
			t.Errorf("AnswersAfterFlush(acks=%d) with fsync %t = %t, want %t", c.acks, c.fsync, got, c.want)
		}
	}
}

func TestMinISRIsAtMostReplicationFactor(t *testing.T) {
	leadership := single(true)
	leadership.MinISR = 2
	l, _ := NewLeader(leadership, LogState{}, t0)
	if err := l.Admit(wire.AcksAll); err != nil {
		t.Fatalf("error of a produce to one replica with min.insync.replicas 2 = %v, want none", err)
	}
}

func TestLeaderDeletesRecordsUpToHighWatermarkOnly(t *testing.T) {
	l, _ := NewLeader(single(true), LogState{Start: 2, End: 2, Flushed: 2}, t0)
	l.Appended(10, t0)
	l.Synced(8)
	for _, c := range []struct {
		offset, want wire.Offset
		err          error
	}{
		{offset: wire.NoOffset, want: 8},
		{offset: 8, want: 8},
		{offset: 1, want: 2},
		{offset: 9, err: wire.OffsetOutOfRange},
		{offset: -2, err: wire.OffsetOutOfRange},
	} {
		got, err := l.CheckDelete(c.offset)
		if !errors.Is(err, c.err) || err == nil && got != c.want {
			t.Errorf("log start offset after a DeleteRecords request for offset %d = %d, %v, want %d, %v", c.offset, got, err, c.want, c.err)
		}
	}
}

func TestNewLeaderDeletesNoRecordsBeforeItKnowsThatTheyAreCommitted(t *testing.T) {
	l, _ := NewLeader(three(1, 2), LogState{End: 10, Flushed: 10, HighWatermark: 4}, t0)
	for offset, want := range map[wire.Offset]error{
		4: nil, 5: wire.OffsetNotAvailable, 10: wire.OffsetNotAvailable, 11: wire.OffsetOutOfRange, wire.NoOffset: wire.OffsetNotAvailable,
	} {
		if _, err := l.CheckDelete(offset); !errors.Is(err, want) {
			t.Errorf("DeleteRecords request for offset %d: error = %v, want %v", offset, err, want)
		}
	}
}

func TestLeaderPanicsIfLogEndDecreases(t *testing.T) {
	l, _ := NewLeader(single(true), LogState{End: 5}, t0)
	defer func() {
		if recover() == nil {
			t.Fatal("Appended(4) returned although the log ended at 5 before, want a panic")
		}
	}()
	l.Appended(4, t0)
}

// Appended records are safe at once with durability=replicated, and after their flush with durability=fsync.
func TestHighWatermarkIsAlwaysEndOfSafeRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fsync := rapid.Bool().Draw(t, "fsync")
		l, _ := NewLeader(single(fsync), LogState{}, t0)
		var end, flushed, previous wire.Offset
		for range rapid.IntRange(1, 50).Draw(t, "steps") {
			switch rapid.IntRange(0, 1).Draw(t, "step") {
			case 0:
				end += wire.Offset(rapid.IntRange(1, 5).Draw(t, "records"))
				l.Appended(end, t0)
			case 1:
				upTo := wire.Offset(rapid.Int64Range(0, int64(end)).Draw(t, "flushed"))
				flushed = max(flushed, upTo)
				l.Synced(upTo)
			}
			safe := end
			if fsync {
				safe = flushed
			}
			if got := l.HighWatermark(); got != safe || got < previous {
				t.Fatalf("high watermark = %d, want %d; its previous value was %d", got, safe, previous)
			}
			previous = l.HighWatermark()
		}
	})
}
