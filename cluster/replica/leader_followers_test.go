package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/troupe-mq/troupe/wire"
)

// epochs is a log without its records: where each epoch begins, and the log end offset.
type epochs struct {
	begins []wire.EpochEnd // in this list, EndOffset is the first offset of the epoch, not its end
	end    wire.Offset
}

func (e epochs) EpochEnd(epoch wire.LeaderEpoch) wire.EpochEnd {
	found := wire.EpochEnd{LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset}
	for i, b := range e.begins {
		if b.LeaderEpoch > epoch {
			break
		}
		found = wire.EpochEnd{LeaderEpoch: b.LeaderEpoch, EndOffset: e.end}
		if i+1 < len(e.begins) {
			found.EndOffset = e.begins[i+1].EndOffset
		}
	}
	return found
}

// log builds a log from pairs of an epoch and its number of records.
func log(pairs ...int) (e epochs) {
	for i := 0; i < len(pairs); i += 2 {
		e.begins = append(e.begins, wire.EpochEnd{LeaderEpoch: wire.LeaderEpoch(pairs[i]), EndOffset: e.end})
		e.end += wire.Offset(pairs[i+1])
	}
	return e
}

func (e epochs) last() wire.LeaderEpoch {
	if len(e.begins) == 0 {
		return wire.NoEpoch
	}
	return e.begins[len(e.begins)-1].LeaderEpoch
}

// three returns a partition on brokers 1, 2 and 3 with the given ISR. Broker 1 leads in epoch 7.
func three(isr ...wire.BrokerID) Leadership {
	return Leadership{
		Self: 1, LeaderEpoch: 7, PartitionEpoch: 20,
		Replicas:     []wire.BrokerID{1, 2, 3},
		Incarnations: []wire.Incarnation{11, 12, 13},
		Eligible:     []bool{true, true, true},
		ISR:          isr, MinISR: 2, Fsync: true, MaxLag: 10 * time.Second,
	}
}

// next returns the state in the next partition epoch, with the given ISR.
func next(l Leadership, isr ...wire.BrokerID) Leadership {
	l.PartitionEpoch++
	l.ISR = isr
	return l
}

// position is the Position of a broker whose whole log is flushed.
func position(b wire.BrokerID, lastEpoch wire.LeaderEpoch, end wire.Offset) *wire.Position {
	return &wire.Position{
		Sender: b, LeaderEpoch: 7, Incarnation: wire.Incarnation(10 + b), Run: 1,
		LastEpoch: lastEpoch, LogEndOffset: end, FlushedOffset: end, Confirmed: true,
	}
}

func ack(b wire.BrokerID, end, flushed wire.Offset) *wire.Appended {
	return &wire.Appended{
		Sender: b, LeaderEpoch: 7, Incarnation: wire.Incarnation(10 + b), Run: 1, LogEndOffset: end, FlushedOffset: flushed,
		Confirmed: true,
	}
}

// leading returns a leader whose log is flushed. The brokers in the parameter "matched" have reported the same log to this leader.
func leading(leadership Leadership, own epochs, matched ...wire.BrokerID) *Leader {
	l, _ := NewLeader(leadership, LogState{End: own.end, Flushed: own.end}, t0)
	for _, b := range matched {
		l.Positioned(position(b, own.last(), own.end), own, t0)
	}
	return l
}

// stream sends broker 2 an Append with all records up to an offset, and returns this Append.
func stream(l *Leader, upTo wire.Offset) *wire.Append {
	var m wire.Append
	l.Header(2, &m)
	l.Sent(2, upTo, l.LeaderEpoch())
	return &m
}

// An unclean election can lose committed records. Truncate.Unclean allows a follower to remove these records, if the follower's
// last record is older than the election.
func TestTruncateIsUncleanIfFollowersLogEndsBeforeUncleanElection(t *testing.T) {
	own := log(3, 5, 6, 7)
	for _, c := range []struct{ uncleanEpoch, last wire.LeaderEpoch }{{0, 4}, {0, wire.NoEpoch}, {5, 4}, {5, 5}, {6, 5}, {5, wire.NoEpoch}, {7, 6}} {
		leadership := three(1, 2, 3)
		leadership.UncleanEpoch = c.uncleanEpoch
		effects := leading(leadership, own).Positioned(position(2, c.last, 99), own, t0)
		if len(effects.Send) != 1 {
			t.Fatalf("unclean epoch %d, last epoch %d: sent %+v, want one Truncate", c.uncleanEpoch, c.last, effects.Send)
		}
		want := c.uncleanEpoch > 0 && c.last < c.uncleanEpoch
		if got := effects.Send[0].Message.(*wire.Truncate).Unclean; got != want {
			t.Errorf("unclean epoch %d, last epoch %d: Truncate.Unclean = %v, want %v", c.uncleanEpoch, c.last, got, want)
		}
	}
}

func TestNewLeaderProbesEveryFollower(t *testing.T) {
	_, effects := NewLeader(three(1, 2, 3), LogState{}, t0)
	want := []Directed{
		{2, &wire.Probe{LeaderEpoch: 7}},
		{3, &wire.Probe{LeaderEpoch: 7}},
	}
	if diff := cmp.Diff(want, effects.Send); diff != "" {
		t.Fatalf("messages of a new leader (-want +got):\n%s", diff)
	}
}

// KIP-101, KIP-279 (KAFKA-6361): logs are compared by their epochs.
func TestLeaderMatchesOrTruncatesFollower(t *testing.T) {
	for _, c := range []struct {
		name  string
		start wire.Offset // the leader's log start offset
		own   epochs
		last  wire.LeaderEpoch // the follower's last epoch
		from  wire.Offset      // the follower's log start offset
		end   wire.Offset      // the follower's log end offset
		want  *wire.Truncate   // nil if the logs match
	}{
		{"an empty log matches", 0, log(3, 5), wire.NoEpoch, 0, 0, nil},
		{"an equal log matches", 0, log(3, 5), 3, 0, 5, nil},
		{"a prefix matches", 0, log(3, 5, 4, 5), 3, 0, 4, nil},
		{
			"records that only the follower has in a common epoch are truncated", 0, log(3, 5, 4, 5), 3, 0, 7,
			&wire.Truncate{To: 5, LastEpoch: 3},
		},
		{"an epoch that only the follower has is truncated", 0, log(3, 5, 5, 5), 4, 0, 8, &wire.Truncate{To: 5, LastEpoch: 3}},
		// The leader's epoch 1 ends at offset 10, but the follower's log ends at 6.
		{
			"Truncate.To is at most the follower's log end offset", 0, log(1, 10, 3, 2), 2, 0, 6,
			&wire.Truncate{To: 6, LastEpoch: 1},
		},
		{"a log without a common epoch is reset", 0, log(5, 5), 4, 0, 3, &wire.Truncate{To: 0, LastEpoch: wire.NoEpoch, Reset: true}},
		{"a log that ends below the leader's log start is reset", 4, log(3, 9), 3, 0, 3, &wire.Truncate{To: 4, LastEpoch: wire.NoEpoch, Reset: true}},
		{"an empty log that starts above the leader's log start matches", 2, log(3, 9), wire.NoEpoch, 6, 6, nil},
		{"an empty log that starts beyond the leader's log end is reset", 0, log(3, 5), wire.NoEpoch, 8, 8, &wire.Truncate{To: 5, LastEpoch: wire.NoEpoch, Reset: true}},
		{"a log that starts after the end of the last common epoch is reset", 0, log(1, 3, 5, 9), 4, 5, 8, &wire.Truncate{To: 3, LastEpoch: wire.NoEpoch, Reset: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, _ := NewLeader(three(1), LogState{Start: c.start, End: c.own.end, Flushed: c.own.end}, t0)
			m := position(2, c.last, c.end)
			m.LogStartOffset = c.from
			effects := l.Positioned(m, c.own, t0)
			_, _, matched := l.acknowledgedByBroker2()
			if c.want == nil {
				if len(effects.Send) != 0 || !matched {
					t.Fatalf("matched = %v, sent = %+v; want a match without a message", matched, effects.Send)
				}
				return
			}
			c.want.LeaderEpoch, c.want.Incarnation, c.want.Run = 7, 12, 1
			if diff := cmp.Diff([]Directed{{2, c.want}}, effects.Send); diff != "" || matched {
				t.Fatalf("matched = %v, want false; messages (-want +got):\n%s", matched, diff)
			}
		})
	}
}

func TestHighWatermarkIsSmallestFlushedOffsetOfISR(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2, 3), own)
	l.Positioned(position(2, 3, 5), own, t0)
	if got := l.HighWatermark(); got != 0 {
		t.Fatalf("high watermark with 1 of 2 followers matched = %d, want 0", got)
	}
	if effects := l.Positioned(position(3, 3, 5), own, t0); !effects.Advanced || effects.HighWatermark != 5 {
		t.Fatalf("effects with all followers matched at offset 5 = %+v, want high watermark 5", effects)
	}
	l.Appended(9, t0)
	l.Synced(9)
	l.Acknowledged(ack(2, 9, 9), t0)
	if effects := l.Acknowledged(ack(3, 9, 7), t0); !effects.Advanced || effects.HighWatermark != 7 {
		t.Fatalf("effects with flushed offsets 9, 9 and 7 = %+v, want high watermark 7", effects)
	}
}

func TestHighWatermarkWithoutFsyncIsSmallestLogEndOfISR(t *testing.T) {
	leadership := three(1, 2)
	leadership.Fsync = false // as with durability=replicated
	l := leading(leadership, log(3, 5), 2)
	l.Appended(9, t0)
	if effects := l.Acknowledged(ack(2, 8, 5), t0); effects.HighWatermark != 8 {
		t.Fatalf("effects with log ends 9 and 8 = %+v, want high watermark 8", effects)
	}
}

func TestFollowerOutsideISRDoesNotHoldHighWatermarkBack(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	if got := l.HighWatermark(); got != 5 {
		t.Fatalf("high watermark without an answer from broker 3 = %d, want 5", got)
	}
}

// KIP-966: the high watermark stays where it is while the ISR is smaller than min.insync.replicas.
func TestLeaderCommitsNothingBelowMinISR(t *testing.T) {
	l := leading(three(1), log(3, 5), 2, 3)
	if got := l.HighWatermark(); got != 0 {
		t.Fatalf("high watermark with 1 of 2 needed in-sync replicas = %d, want 0", got)
	}
	if l.Pending() == nil {
		t.Fatal("leader proposes no ISR, want one with the matched followers")
	}
	if effects := l.Appended(6, t0); effects.Advanced {
		t.Fatalf("effects with a pending proposal = %+v, want no new high watermark", effects)
	}
	if effects := l.Changed(next(three(1), 1, 2), t0); !effects.Advanced || effects.HighWatermark != 5 {
		t.Fatalf("effects of an ISR with 2 members = %+v, want high watermark 5", effects)
	}
}

func TestReplicaInPendingProposalHoldsHighWatermarkBack(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2, 3)
	if p := l.Pending(); p == nil || !slices.Equal(p.Joining, []wire.BrokerID{3}) {
		t.Fatalf("pending proposal = %+v, want one with broker 3 joining", p)
	}
	l.Appended(9, t0)
	l.Synced(9)
	if effects := l.Acknowledged(ack(2, 9, 9), t0); effects.Advanced {
		t.Fatalf("effects while broker 3 may be in the ISR and has acknowledged only offset 5 = %+v, want no new high watermark", effects)
	}
	// The controller rejects a proposal by raising the partition epoch with the same ISR.
	rejected := next(three(1, 2), 1, 2)
	rejected.Eligible = []bool{true, true, false}
	if effects := l.Changed(rejected, t0); effects.HighWatermark != 9 || effects.Propose != nil {
		t.Fatalf("effects of the rejection = %+v, want high watermark 9 and no proposal", effects)
	}
}

func TestLeaderIgnoresInvalidAcknowledgements(t *testing.T) {
	for name, change := range map[string]func(m *wire.Appended){
		"older leader epoch": func(m *wire.Appended) { m.LeaderEpoch = 6 },
		"incarnation differs from that in the follower's Position": func(m *wire.Appended) { m.Incarnation = 99 },
		"replica actor (Run) differs from that in the Position":    func(m *wire.Appended) { m.Run = 2 },
		"log end beyond that of the leader":                        func(m *wire.Appended) { m.LogEndOffset = 10 },
		"flushed offset beyond the log end":                        func(m *wire.Appended) { m.LogEndOffset, m.FlushedOffset = 8, 9 },
		"sender without a replica":                                 func(m *wire.Appended) { m.Sender = 4 },
		"sender is the leader":                                     func(m *wire.Appended) { m.Sender = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			l := leading(three(1, 2), log(3, 5), 2)
			l.Appended(9, t0)
			l.Synced(9)
			m := ack(2, 9, 9)
			change(m)
			if effects := l.Acknowledged(m, t0); effects.Advanced || l.HighWatermark() != 5 {
				t.Fatalf("effects of an invalid acknowledgement = %+v, high watermark = %d, want no change and 5", effects, l.HighWatermark())
			}
		})
	}
}

func TestLeaderIgnoresAcknowledgementsBeforeMatching(t *testing.T) {
	l := leading(three(1, 2), log(3, 5))
	if effects := l.Acknowledged(ack(2, 5, 5), t0); effects.Advanced {
		t.Fatalf("effects of an acknowledgement before the match = %+v, want no new high watermark", effects)
	}
}

func TestLeaderMatchesRestartedFollowerAgain(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	restarted := position(2, 3, 2)
	restarted.Run = 2
	if effects := l.Positioned(restarted, own, t0); !effects.Stream || effects.Advanced {
		t.Fatalf("effects of a Position from a restarted actor = %+v, want Stream set, and no new high watermark",
			effects)
	}
	if end, _, _ := l.acknowledgedByBroker2(); end != 2 || l.HighWatermark() != 5 {
		t.Fatalf("acknowledged offset = %d, high watermark = %d; want 2 and still 5", end, l.HighWatermark())
	}
	if m := stream(l, 5); m.PrevOffset != 2 || m.Run != 2 {
		t.Fatalf("next Append = %+v, want one for the restarted actor (Run 2) at offset 2", m)
	}
}

// Gone returns the offset below which both the follower and its leader have deleted all records.
func TestRecordsBelowBothLogStartOffsetsAreGone(t *testing.T) {
	own := FollowerLog{Start: 4, End: 9, Flushed: 9, HighWatermark: 9, LastEpoch: 4}
	f, _ := NewFollower(Self{}, 1, 5, own, true, true)
	if f.Gone() != wire.NoOffset || f.LogStartOffset() != 4 {
		t.Errorf("before the leader's log start offset is known: Gone = %d, follower's log start offset = %d; want %d and 4",
			f.Gone(), f.LogStartOffset(), wire.NoOffset)
	}
	// If the leader's log starts at 6, the follower deletes its records below 6, too.
	for leaderStart, want := range map[wire.Offset]wire.Offset{2: 2, 4: 4, 6: 6} {
		f, _ := NewFollower(Self{}, 1, 5, own, true, true)
		m := wire.Append{LeaderEpoch: 5, PrevOffset: 9, PrevEpoch: 4, HighWatermark: 9, LogStartOffset: leaderStart}
		if accepted, _ := f.Append(&m); !accepted {
			t.Fatal("follower rejected an Append that continues its log, want it accepted")
		}
		if got := f.Gone(); got != want {
			t.Errorf("Gone with a leader's log that starts at %d = %d, want %d", leaderStart, got, want)
		}
	}
}

func TestHighWatermarkWaitsForRegisteredIncarnation(t *testing.T) {
	leadership := three(1, 2)
	leadership.Fsync = false
	own := log(7, 5)
	l := leading(leadership, own, 2)
	l.Appended(9, t0)
	own.end = 9
	late := position(2, 7, 9)
	late.Incarnation-- // an earlier process, whose machine lost power
	if effects := l.Positioned(late, own, t0); effects.Advanced || l.HighWatermark() != 5 {
		t.Errorf("high watermark after a late Position = %d, want 5", l.HighWatermark())
	}
	if next := l.NextTick(); next.IsZero() || next.Sub(t0) > retryInterval {
		t.Errorf("next probe at %v, want within %v", next, retryInterval)
	}
	l.Positioned(position(2, 7, 5), own, t0)
	if effects := l.Acknowledged(ack(2, 9, 5), t0); !effects.Advanced || l.HighWatermark() != 9 {
		t.Errorf("high watermark after the registered process has acknowledged all records = %d, want 9", l.HighWatermark())
	}
}

// acknowledgedByBroker2 returns the offsets that broker 2 has acknowledged, and whether its log is matched.
func (l *Leader) acknowledgedByBroker2() (end, flushed wire.Offset, matched bool) {
	f := l.find(2)
	if f == nil || !f.matched {
		return wire.NoOffset, wire.NoOffset, false
	}
	return f.end, f.flushed, true
}
