package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/recording/recordingtest"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// This test causes a panic in the rules of a leader, and one in the rules of a follower. It turns the recorded calls into Go
// tests of package cluster/replica. Each Go test must panic with the same message as the rules did.
func TestReplayOfRecordedCallsPanicsAgain(t *testing.T) {
	for name, fail := range map[string]func(now time.Time) (*replicaActor, any){"leader": failingLeader, "follower": failingFollower} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now := time.Date(2026, 3, 4, 5, 6, 7, 89, time.UTC)
			actor, reason := fail(now)
			if reason == nil {
				t.Fatal("the rules did not panic")
			}
			failure := recording.Failure{Actor: "replica/t/0", Broker: 1, At: now, Reason: fmt.Sprint(reason)}
			failure.Rules, failure.Calls = actor.Recordings()[0].Statements()
			recordingtest.FailsAgain(t, "../..", &failure)
		})
	}
}

// failingLeader makes so many calls that the recording drops the first ones. The recording then begins with a copy of the
// leader's state instead. In the last call, the log end offset decreases, which causes a panic in the rules.
func failingLeader(now time.Time) (r *replicaActor, reason any) {
	defer func() { reason = recover() }()
	leadership := replica.Leadership{
		Self: 1, Topic: wire.TopicID{1, 2}, LeaderEpoch: 4, PartitionEpoch: 9, Replicas: []wire.BrokerID{1, 2, 3},
		Incarnations: []wire.Incarnation{11, 12, 13}, Eligible: []bool{true, true, true}, ISR: []wire.BrokerID{1, 2}, MinISR: 2,
		Fsync: true, MaxLag: time.Second,
	}
	r = new(replicaActor)
	r.leader, _ = newLeader(recording.NewBudget(time.Now), leadership, replica.LogState{End: 5, Flushed: 5, HighWatermark: 3}, now)
	r.leader.Positioned(&wire.Position{
		Sender: 2, LeaderEpoch: 4, Incarnation: 12, Run: 1, LastEpoch: 3, LogEndOffset: 5, FlushedOffset: 5, Confirmed: true,
	}, epochEnds{LeaderEpoch: 3, EndOffset: 5}, now)
	for end := wire.Offset(6); end < 1000; end++ {
		now = now.Add(time.Millisecond)
		r.leader.Appended(end, now)
		r.leader.Sent(2, end, 4)
		r.leader.Synced(end)
		r.leader.Acknowledged(&wire.Appended{Sender: 2, LeaderEpoch: 4, Incarnation: 12, Run: 1, LogEndOffset: end, FlushedOffset: end}, now)
		r.leader.Tick(now)
	}
	leadership.PartitionEpoch++
	r.leader.Changed(leadership, now)
	r.leader.LinkDown(3)
	r.leader.LinkUp(3, now)
	r.leader.Configure(1)
	r.leader.StartMoved(10)
	r.leader.Appended(998, now)
	return r, nil
}

// failingFollower follows for a while, until the end of its log decreases.
func failingFollower(now time.Time) (r *replicaActor, reason any) {
	defer func() { reason = recover() }()
	r = new(replicaActor)
	self := replica.Self{Topic: wire.TopicID{1, 2}, Broker: 2, Incarnation: 12, Run: 1}
	r.follower, _ = newFollower(recording.NewBudget(time.Now), self, 1, 4, replica.FollowerLog{LastEpoch: wire.NoEpoch}, true, false, now)
	r.follower.Confirm()
	for end := wire.Offset(1); end < 1000; end++ {
		m := &wire.Append{LeaderEpoch: 4, Incarnation: 12, Run: 1, PrevOffset: end - 1, PrevEpoch: 4, HighWatermark: end - 1, Batches: []byte("secret")}
		if end == 1 {
			m.PrevEpoch = wire.NoEpoch
		}
		r.follower.Append(m)
		r.follower.Written(m, end, 4)
		r.follower.Synced(end)
	}
	log := replica.FollowerLog{End: 999, Flushed: 999, HighWatermark: r.follower.HighWatermark(), LastEpoch: 4}
	r.follower, _ = newFollower(recording.NewBudget(time.Now), self, 3, 5, log, true, true, now)
	r.follower.Truncate(&wire.Truncate{LeaderEpoch: 5, Incarnation: 12, Run: 1, To: 7, LastEpoch: 4}, epochEnds{LeaderEpoch: 4, EndOffset: 999})
	r.follower.Written(&wire.Append{}, 7, 4)
	return r, nil
}

type epochEnds wire.EpochEnd

func (e epochEnds) EpochEnd(wire.LeaderEpoch) wire.EpochEnd { return wire.EpochEnd(e) }
