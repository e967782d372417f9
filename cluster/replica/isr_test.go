package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/troupe-mq/troupe/wire"
)

func TestFollowerJoinsISROnceItHasFlushedCommittedRecords(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	l.Appended(8, t0)
	own = log(3, 5, 7, 3)
	l.Positioned(position(3, 3, 4), own, t0)
	if effects := l.Acknowledged(ack(3, 8, 4), t0); effects.Propose != nil {
		t.Fatalf("proposal with flushed offset 4 and high watermark 5 = %+v, want none", effects.Propose)
	}
	effects := l.Acknowledged(ack(3, 8, 5), t0)
	want := &Proposal{
		LeaderEpoch: 7, PartitionEpoch: 20,
		ISR: []Member{{1, 11}, {2, 12}, {3, 13}}, Joining: []wire.BrokerID{3},
	}
	if diff := cmp.Diff(want, effects.Propose); diff != "" {
		t.Fatalf("proposal with flushed offset 5 (-want +got):\n%s", diff)
	}
}

func TestFollowerJoinsISRWithUnflushedRecordsUnderDurabilityReplicated(t *testing.T) {
	leadership := three(1, 2)
	leadership.Fsync = false
	l := leading(leadership, log(3, 5), 2)
	m := position(3, 3, 5)
	m.FlushedOffset = 0
	if effects := l.Positioned(m, log(3, 5), t0); effects.Propose == nil {
		t.Fatal("proposal for a follower with the whole log = none, want one")
	}
}

// As in Kafka's isFollowerInSync: the high watermark of a new leader may be out of date, so a follower must also have
// reached the offset at which the epoch began.
func TestFollowerDoesNotJoinISRBelowStartOfEpoch(t *testing.T) {
	own := log(3, 9)
	l, _ := NewLeader(three(1, 2), LogState{End: 9, Flushed: 9, HighWatermark: 4}, t0)
	if effects := l.Positioned(position(3, 3, 8), own, t0); effects.Propose != nil {
		t.Fatalf("proposal for a follower at offset 8 in an epoch that starts at offset 9 = %+v, want none", effects.Propose)
	}
	if effects := l.Acknowledged(ack(3, 9, 9), t0); effects.Propose == nil {
		t.Fatal("proposal for a follower that has reached the start of the epoch = none, want one")
	}
}

// KIP-841 (KAFKA-13916): a fenced or stopping broker does not join the ISR.
func TestLeaderProposesOnlyEligibleReplicas(t *testing.T) {
	leadership := three(1, 2)
	leadership.Eligible = []bool{true, true, false}
	l := leading(leadership, log(3, 5), 2, 3)
	if p := l.Pending(); p != nil {
		t.Fatalf("proposal for a fenced broker = %+v, want none", p)
	}
	// The partition epoch stays the same when a broker is unfenced.
	if effects := l.Changed(three(1, 2), t0); effects.Propose == nil {
		t.Fatal("proposal after the broker was unfenced = none, want one")
	}
}

func TestStoppingLeaderProposesReplicaThatCanTakeOver(t *testing.T) {
	leadership := three(1)
	leadership.Eligible = []bool{false, true, true}
	l := leading(leadership, log(3, 5), 2)
	if l.Pending() == nil {
		t.Fatal("proposal of a stopping leader = none, want one, since the leader needs another replica in the ISR to take over")
	}
}

// The controller would reject the proposal, because the proposed ISR has a fenced replica.
func TestLeaderProposesNothingWhileReplicaInISRIsFenced(t *testing.T) {
	leadership := three(1, 2)
	leadership.Eligible = []bool{true, false, true}
	l := leading(leadership, log(3, 5), 2, 3)
	if p := l.Pending(); p != nil {
		t.Fatalf("proposal with a fenced replica in the ISR = %+v, want none", p)
	}
}

// KIP-903 (KAFKA-14139): only the incarnation that has acknowledged the records may join the ISR. After a restart, the broker may
// have lost some of these records.
func TestProposalHasIncarnationThatAcknowledgedRecords(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	m := position(3, 3, 5)
	m.Incarnation = 77
	if effects := l.Positioned(m, own, t0); effects.Propose != nil {
		t.Fatalf("proposal for an incarnation that the image does not have = %+v, want none", effects.Propose)
	}
	registered := next(three(1, 2), 1, 2)
	registered.Incarnations = []wire.Incarnation{11, 12, 77}
	effects := l.Changed(registered, t0)
	if effects.Propose == nil || effects.Propose.ISR[2] != (Member{3, 77}) {
		t.Fatalf("proposal after the registration = %+v, want broker 3 in incarnation 77", effects.Propose)
	}
	// The broker restarts before the controller has decided.
	registered.Incarnations = []wire.Incarnation{11, 12, 78}
	l.Changed(registered, t0)
	if effects := l.Tick(t0.Add(retryInterval)); effects.Propose == nil || effects.Propose.ISR[2] != (Member{3, 77}) {
		t.Fatalf("repeated proposal = %+v, want broker 3 still in incarnation 77", effects.Propose)
	}
}

func TestLeaderRepeatsProbeOfFollowerWithUnregisteredIncarnation(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	stream(l, 5)
	late := position(3, 3, 5)
	late.Incarnation = 9
	l.Positioned(late, own, t0)
	if effects := l.Tick(t0.Add(retryInterval)); len(effects.Send) != 1 || effects.Send[0].To != 3 {
		t.Fatalf("messages after the retry interval = %+v, want a Probe for broker 3", effects.Send)
	}
	l.Positioned(position(3, 3, 5), own, t0)
	if l.Pending() == nil {
		t.Fatal("proposal after the registered incarnation has answered = none, want one")
	}
}

func TestFollowerWithoutLinkDoesNotJoinISR(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	l.LinkDown(3)
	if effects := l.Positioned(position(3, 3, 5), own, t0); effects.Propose != nil {
		t.Fatalf("proposal for a follower without a link = %+v, want none", effects.Propose)
	}
}

// Suppose that a replica was removed and added again, and its broker has applied neither change yet. When the broker
// applies the removal, it deletes the replica's log. So the replica must not join the ISR before its broker has applied the removal.
func TestFollowerJoinsISROnlyAfterItsImageHasReachedEpoch(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1, 2), own, 2)
	early := position(3, 3, 5)
	early.Confirmed = false
	if effects := l.Positioned(early, own, t0); effects.Propose != nil {
		t.Fatalf("proposal with an older image = %+v, want none", effects.Propose)
	}
	if effects := l.Positioned(position(3, 3, 5), own, t0); effects.Propose == nil {
		t.Fatal("proposal after a Position message that confirms the image = none, want one")
	}

	l = leading(three(1, 2), own, 2)
	l.Positioned(early, own, t0)
	if effects := l.Acknowledged(ack(3, 5, 5), t0); effects.Propose == nil {
		t.Fatal("proposal after an Appended message that confirms the image but no new records = none, want one")
	}

	l = leading(three(1, 2), own, 2)
	l.Positioned(early, own, t0)
	effects := l.Tick(l.NextTick())
	if len(effects.Send) != 1 || effects.Send[0].To != 3 {
		t.Fatalf("messages at the next tick = %+v, want a Probe for broker 3, which has not reported that its image has reached the epoch", effects.Send)
	}
}

func TestLeaderRepeatsProposalUntilPartitionEpochChanges(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2, 3)
	p := l.Pending()
	if effects := l.Tick(t0.Add(retryInterval - 1)); effects.Propose != nil {
		t.Fatalf("proposal before the retry interval = %+v, want none", effects.Propose)
	}
	if effects := l.Tick(t0.Add(retryInterval)); effects.Propose != p {
		t.Fatalf("proposal after the retry interval = %+v, want the same one: %+v", effects.Propose, p)
	}
	if effects := l.Changed(three(1, 2), t0); effects.Propose != nil || l.Pending() != p {
		t.Fatalf("pending proposal after a state of the same partition epoch = %+v, want the same one: %+v", l.Pending(), p)
	}
	if l.Changed(next(three(1, 2), 1, 2, 3), t0); l.Pending() != nil {
		t.Fatalf("pending proposal after the next partition epoch = %+v, want none", l.Pending())
	}
}

func TestLeaderIgnoresOlderPartitionEpoch(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.Changed(next(three(1, 2), 1, 2, 3), t0)
	if effects := l.Changed(three(1), t0); effects.Advanced || len(l.ISR()) != 3 {
		t.Fatalf("ISR after an older state = %v, want [1 2 3]", l.ISR())
	}
}

func TestLeaderProposesToRemoveLaggingFollower(t *testing.T) {
	l := leading(three(1, 2, 3), log(3, 5), 2, 3)
	l.Appended(6, t0)
	l.Synced(6)
	l.Acknowledged(ack(2, 6, 6), t0.Add(9*time.Second))
	if effects := l.Tick(t0.Add(10 * time.Second)); effects.Propose != nil {
		t.Fatalf("proposal after exactly replica.lag.time.max.ms (10 s) = %+v, want none", effects.Propose)
	}
	effects := l.Tick(t0.Add(10*time.Second + 1))
	want := &Proposal{LeaderEpoch: 7, PartitionEpoch: 20, ISR: []Member{{1, 11}, {2, 12}}, Leaving: []wire.BrokerID{3}}
	if diff := cmp.Diff(want, effects.Propose); diff != "" {
		t.Fatalf("proposal after more than 10s (-want +got):\n%s", diff)
	}
	if got := l.HighWatermark(); got != 5 {
		t.Fatalf("high watermark before the smaller ISR is committed = %d, want 5", got)
	}
	if effects := l.Changed(next(three(1, 2, 3), 1, 2), t0); effects.HighWatermark != 6 {
		t.Fatalf("high watermark with the smaller ISR = %d, want 6", effects.HighWatermark)
	}
}

// A follower without a link leaves the ISR after maxUnlinkedLag. Kafka: every follower leaves after replica.lag.time.max.ms.
func TestFollowerWithoutLinkLeavesISREarlierThanOthers(t *testing.T) {
	l := leading(three(1, 2, 3), log(3, 5), 2, 3)
	l.Appended(6, t0)
	l.LinkDown(3)
	l.Acknowledged(ack(2, 6, 6), t0)
	if effects := l.Tick(t0.Add(maxUnlinkedLag)); effects.Propose != nil {
		t.Fatalf("proposal after %v = %+v, want none, since the link may return", maxUnlinkedLag, effects.Propose)
	}
	if next := l.NextTick(); next.IsZero() || next.After(t0.Add(maxUnlinkedLag+1)) {
		t.Fatalf("next tick at %v, want one by %v", next, t0.Add(maxUnlinkedLag+1))
	}
	effects := l.Tick(t0.Add(maxUnlinkedLag + 1))
	if effects.Propose == nil || !slices.Equal(effects.Propose.Leaving, []wire.BrokerID{3}) {
		t.Fatalf("proposal after more than %v = %+v, want one without broker 3", maxUnlinkedLag, effects.Propose)
	}
}

func TestFollowerStaysInISRIfLinkReturnsInTime(t *testing.T) {
	l := leading(three(1, 2, 3), log(3, 5), 2, 3)
	l.Appended(6, t0)
	l.LinkDown(3)
	l.Acknowledged(ack(2, 6, 6), t0)
	l.LinkUp(3, t0.Add(maxUnlinkedLag/2))
	if effects := l.Tick(t0.Add(2 * maxUnlinkedLag)); effects.Propose != nil {
		t.Fatalf("proposal after the link returned = %+v, want none", effects.Propose)
	}
}

// Under load, every follower is always some records behind.
func TestFollowerThatIsAlwaysSlightlyBehindStaysInISR(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.LinkDown(3)
	end := wire.Offset(5)
	for second := range 60 {
		now := t0.Add(time.Duration(second) * time.Second)
		end++
		l.Appended(end, now)
		l.Acknowledged(ack(2, end-4, end-4), now)
		if effects := l.Tick(now); effects.Propose != nil {
			t.Fatalf("proposal after %d s with a follower 4 records behind = %+v, want none", second, effects.Propose)
		}
	}
}

// A follower joins the ISR once it has all committed records. While the ISR is too small to commit, the log end may be far
// ahead of the committed records. So a follower that has just joined needs time to reach the log end.
func TestFollowerThatHasJustJoinedISRMayLagAsLongAsOthers(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1), own, 2)
	l.LinkDown(3)
	now := t0
	for range 20 {
		now = now.Add(time.Second)
		l.Appended(l.end+1, now)
	}
	if effects := l.Changed(next(three(1), 1, 2), now); effects.Propose != nil {
		t.Fatalf("proposal when broker 2 joins = %+v, want none", effects.Propose)
	}
	if effects := l.Tick(now.Add(10 * time.Second)); effects.Propose != nil {
		t.Fatalf("proposal 10s after broker 2 joined = %+v, want none", effects.Propose)
	}
	if effects := l.Tick(now.Add(10*time.Second + 1)); effects.Propose == nil {
		t.Fatal("proposal to remove broker 2 more than 10s after it joined = none, want one")
	}
}

func TestLeaderNeedsNoTickWhenEverythingIsAcknowledged(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.LinkDown(2)
	l.LinkDown(3)
	if !l.Idle() {
		t.Fatalf("next tick at %v, want none", l.NextTick())
	}
	if effects := l.Tick(t0.Add(time.Hour)); effects.Propose != nil {
		t.Fatalf("proposal after an hour without new records = %+v, want none", effects.Propose)
	}
}

func TestFollowerThatNeverAnswersLeavesISR(t *testing.T) {
	l := leading(three(1, 2), log(3, 5))
	if effects := l.Tick(t0.Add(11 * time.Second)); effects.Propose == nil || effects.Propose.Leaving[0] != 2 {
		t.Fatalf("proposal after 11s without an answer = %+v, want one without broker 2", effects.Propose)
	}
}

func TestLeaderHasOnePendingProposalAtATime(t *testing.T) {
	own := log(3, 5)
	l := leading(three(1), own, 2)
	p := l.Pending()
	if effects := l.Positioned(position(3, 3, 5), own, t0); effects.Propose != nil || l.Pending() != p {
		t.Fatalf("second proposal = %+v, want none while the first is pending", effects.Propose)
	}
	effects := l.Changed(next(three(1), 1, 2), t0)
	if effects.Propose == nil || effects.Propose.PartitionEpoch != 21 || len(effects.Propose.ISR) != 3 {
		t.Fatalf("proposal after the first was accepted = %+v, want an ISR of all three replicas in partition epoch 21", effects.Propose)
	}
}

func TestReplicaCanBeAddedWithinLeaderEpoch(t *testing.T) {
	l := leading(three(1, 2), log(3, 5), 2)
	l.Appended(7, t0)
	grown := next(three(1, 2), 1, 2)
	grown.Replicas = append(grown.Replicas, 4)
	grown.Incarnations, grown.Eligible = append(grown.Incarnations, 14), append(grown.Eligible, true)
	if effects := l.Changed(grown, t0); len(effects.Send) != 1 || effects.Send[0].To != 4 {
		t.Fatalf("messages after broker 4 was added = %+v, want a Probe for it", effects.Send)
	}
	if _, _, due := l.Due(2); !due {
		t.Fatal("no records are due for broker 2, want the new ones, because its log matched the leader's before the change")
	}
}

func TestFollowerOnSlowDiskLeavesISRAndDoesNotJoin(t *testing.T) {
	own := log(3, 5)
	slow := three(1, 2, 3)
	slow.TooSlow = []bool{false, false, true}
	want := []Member{{1, 11}, {2, 12}}

	l := leading(three(1, 2, 3), own, 2, 3)
	if effects := l.Changed(slow, t0); effects.Propose == nil || !slices.Equal(effects.Propose.ISR, want) {
		t.Errorf("proposal once the disk of broker 3 is slow = %+v, want ISR %v", effects.Propose, want)
	}
	out := next(slow, 1, 2)
	if effects := l.Changed(out, t0); effects.Propose != nil {
		t.Errorf("proposal while broker 3 is out of sync and its disk is slow = %+v, want none", effects.Propose)
	}
	out.TooSlow = nil
	if effects := l.Changed(out, t0); effects.Propose == nil || len(effects.Propose.ISR) != 3 {
		t.Errorf("proposal once the disk of broker 3 is fast again = %+v, want an ISR of all three replicas", effects.Propose)
	}

	l = leading(slow, own, 2, 3)
	if l.Pending() == nil || !slices.Equal(l.Pending().ISR, want) {
		t.Errorf("proposal of a new leader = %+v, want ISR %v", l.Pending(), want)
	}
}

// One follower lags, and the other has a slow disk. If both left the ISR, it could become too small.
func TestFollowerOnSlowDiskStaysInISRWhileAnotherLags(t *testing.T) {
	l := leading(three(1, 2, 3), log(3, 5), 2, 3)
	l.Appended(8, t0)
	l.Acknowledged(ack(3, 8, 8), t0)
	slow := three(1, 2, 3)
	slow.TooSlow = []bool{false, false, true}
	effects := l.Changed(slow, t0.Add(time.Minute))
	if want := []Member{{1, 11}, {3, 13}}; effects.Propose == nil || !slices.Equal(effects.Propose.ISR, want) {
		t.Errorf("proposal while broker 2 lags and broker 3 has a slow disk = %+v, want ISR %v", effects.Propose, want)
	}
}

func TestExcusedFollowerLeavesISRLaterAndOnlyOnce(t *testing.T) {
	leadership := three(1, 2, 3)
	l := leading(leadership, log(3, 5), 2, 3)
	l.Appended(6, t0)
	l.Excuse(4 * time.Second)
	l.Excuse(time.Second)
	limit := t0.Add(leadership.MaxLag + 8*time.Second)
	if p := l.Tick(limit).Propose; p != nil || l.Lag(3, limit) != limit.Sub(t0) {
		t.Fatalf("proposal at the excused limit = %+v with a lag of %v, want none, and a lag of %v", p, l.Lag(3, limit), limit.Sub(t0))
	}
	l.Appended(7, limit)
	l.Acknowledged(ack(2, 7, 7), limit)
	l.Acknowledged(ack(3, 6, 6), limit)
	if p := l.Tick(limit.Add(leadership.MaxLag + 1)).Propose; p == nil || !slices.Equal(p.Leaving, []wire.BrokerID{3}) {
		t.Errorf("proposal after the usual limit for the next record = %+v, want that broker 3 leaves", p)
	}
}

func TestFollowerThatHasWaitedForItsTurnIsNotProbed(t *testing.T) {
	l := leading(three(1), log(3, 5), 2, 3)
	l.Appended(6, t0)
	turn := t0.Add(2 * stallTimeout)
	l.Resumed(2, turn)
	l.Sent(2, 6, 7)
	if sent := l.Tick(turn.Add(stallTimeout - 1)).Send; len(sent) != 0 {
		t.Errorf("messages shortly after the piece = %+v, want none", sent)
	}
	l.Resumed(2, turn.Add(stallTimeout))
	if sent := l.Tick(turn.Add(stallTimeout)).Send; len(sent) != 1 {
		t.Errorf("messages while the first piece has no answer = %+v, want a Probe", sent)
	}
}
