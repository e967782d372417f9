package share

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/recording/recordingtest"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// This test records the calls to a shard's rules. From these calls it generates a test of package cluster/share, and runs
// the generated test. That test ends with a panic whose message is the state of a group. This state must be the same as
// the state after the original calls.
func TestReplayOfRecordedCallsGivesSameState(t *testing.T) {
	now := time.Date(2026, 3, 4, 5, 6, 7, 89, time.UTC)
	topic := wire.Topic{Name: "t", ID: wire.TopicID{5}, Partitions: 1}
	view := &recording.View{Topics: []wire.Topic{topic}, Partitions: []recording.Partition{{Topic: topic.ID}}}
	rules := recordRules(recording.NewBudget(time.Now), share.NewCoordinator(), now)
	key := func(group int) wire.ShareKey {
		return wire.ShareKey{Group: wire.GroupID(fmt.Sprint("g", group)), TopicPartition: wire.TopicPartition{Topic: topic.ID}}
	}
	for i := range 200 {
		now = now.Add(time.Second)
		if i < 5 {
			rules.Handle(&wire.InitializeShareState{ShareKey: key(i), StateEpoch: 1}, view, now)
		}
		start := wire.Offset(i)
		rules.Handle(&wire.WriteShareState{ShareKey: key(i % 5), StateEpoch: 1, LeaderEpoch: 3, StartOffset: start, Batches: []wire.ShareStateBatch{
			{First: start + 1, Last: start + 3, State: wire.ShareAcknowledged, Deliveries: 1},
		}}, view, now)
		if i%50 == 49 {
			rules.TopicsChanged(view, now)
		}
	}
	state := *rules.Coordinator.Handle(&wire.ReadShareState{ShareKey: key(4), LeaderEpoch: 3}, view, now).Answer
	if state.StartOffset != 199 || len(state.Batches) != 1 {
		t.Fatalf("state = %+v, want one batch after the start offset 199", state)
	}
	failure := recording.Failure{Actor: "shares/7", Broker: 1, At: now, Reason: wire.Errorf(wire.InvalidRequest, "%+v", state).Error()}
	failure.Rules, failure.Calls = rules.calls.Statements()
	failure.Calls = append(failure.Calls,
		`key := wire.ShareKey{Group: "g4", TopicPartition: wire.TopicPartition{Topic: wire.TopicID{5}}}`,
		`panic(wire.Errorf(wire.InvalidRequest, "%+v", *c.Handle(&wire.ReadShareState{ShareKey: key, LeaderEpoch: 3}, x1, at(0)).Answer))`)
	recordingtest.FailsAgain(t, "../..", &failure)
}
