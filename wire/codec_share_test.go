package wire

import (
	"reflect"
	"testing"
	"time"
)

func shareSamples() map[string]Message {
	key := ShareKey{Group: "workers", TopicPartition: TopicPartition{Topic: someTopic, Partition: 3}}
	batches := []ShareStateBatch{{First: 5, Last: 1 << 40, State: ShareArchived, Deliveries: 5}}
	return map[string]Message{
		"read share state":       &ReadShareState{ShareKey: key, LeaderEpoch: 4, Ends: []EpochEnd{{LeaderEpoch: 3, EndOffset: 90}}},
		"write share state":      &WriteShareState{ShareKey: key, StateEpoch: 2, LeaderEpoch: 4, StartOffset: 1 << 41, CompleteCount: 7, Batches: batches},
		"initialize share state": &InitializeShareState{ShareKey: key, StateEpoch: 3, StartOffset: NoOffset, Keep: true},
		"delete share state":     &DeleteShareState{ShareKey: key, StateEpoch: 3},
		"summarize share state":  &SummarizeShareState{ShareKey: key},
		"share state":            &ShareState{Err: Errorf(FencedStateEpoch, "state epoch 1 is old"), StateEpoch: 2, LeaderEpoch: 4, StartOffset: 5, CompleteCount: 7, Batches: batches},

		"share fetch":            &ShareFetchRequest{Group: "workers", Member: "m", MaxWait: time.Second, Records: 5, MaxBytes: 6, Partitions: []TopicPartition{{Topic: someTopic, Partition: 7}}},
		"share fetched":          &ShareFetchReply{LockDuration: time.Minute, Partitions: []SharedRecords{{Index: 2, Leader: NoHint, Acquired: []AcquiredRecords{{First: 5, Last: 1 << 40, Deliveries: 3}}, Length: 900}, {Err: NotLeaderOrFollower, Leader: LeaderHint{Broker: 3, LeaderEpoch: 4}}}},
		"share progress request": &ShareProgressRequest{Group: "workers"},
		"share progress": &ShareProgress{Partitions: []SharedPartition{{
			Err: LeaderNotAvailable, Topic: "a", Partition: 7, StartOffset: 5, EndOffset: 1 << 40, Lag: 90, InFlight: 20, Again: 3, Dead: 4, Oldest: time.Minute,
		}}},
		"share figures request": &ShareFiguresRequest{Partitions: []ShareKey{key}},
		"share figures":         &ShareFiguresReply{Partitions: []ShareFigures{{Err: NotLeaderOrFollower, Open: true, StartOffset: 1 << 40, Complete: 6, InFlight: 7, Again: 8, Dead: 9, StateEpoch: 4}}},
	}
}

// shareGroupSamples has the messages of the members and the coordinators of share groups.
func shareGroupSamples() map[string]Message {
	key := ShareKey{Group: "workers", TopicPartition: TopicPartition{Topic: someTopic, Partition: 3}}
	return map[string]Message{
		"share acknowledge":      &ShareAcknowledge{ShareKey: key, Member: "m", List: []AcknowledgedRecords{{First: 5, Last: 1 << 40, Types: []AcknowledgeType{AcknowledgeReject}, Deliveries: 2}}, Release: true},
		"share heartbeat":        &ShareHeartbeat{Group: "workers", Member: "m", MemberEpoch: 3, Rack: "r", ClientID: "c", ClientHost: "/10.0.0.1", Subscribed: true, Topics: []string{"a"}},
		"short share heartbeat":  &ShareHeartbeat{Group: "workers", Member: "m", MemberEpoch: 3},
		"share heartbeat reply":  &ShareHeartbeatReply{Err: UnknownMemberID, Member: "m", MemberEpoch: 4, HeartbeatInterval: time.Second, Assigned: true, Assignment: []AssignedTopic{{Topic: someTopic, Partitions: []int32{7}}}},
		"describe share offsets": &DescribeShareOffsets{Group: "workers", All: true, Topics: []NamedPartitions{{Topic: "a", TopicID: someTopic, Partitions: []int32{7}}}},
		"share offsets":          &ShareOffsets{Err: NotCoordinator, Offsets: []ShareOffset{{Err: UnknownTopicOrPartition, Topic: "a", TopicID: someTopic, Partition: 7, StartOffset: 1 << 40, LeaderEpoch: 3, CompleteCount: 9, StateEpoch: 4}}},
		"alter share offsets":    &AlterShareOffsets{Group: "workers", Offsets: []ShareOffset{{Topic: "a", Partition: 7, StartOffset: 5}}},
		"delete share offsets":   &DeleteShareOffsets{Group: "workers", Topics: []string{"a", "b"}},
	}
}

func TestEveryShareStateRequestHasKind(t *testing.T) {
	for name, m := range shareSamples() {
		q, ok := m.(ShareStateRequest)
		if !ok {
			continue
		}
		kind, body := ShareStateKind(q)
		got := NewShareStateRequest(kind)
		if got == nil {
			t.Errorf("%s: NewShareStateRequest(%s) = nil, want a request", name, kind)
			continue
		}
		if err := Parse(AppendMessage(nil, body), got); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%s: decoded request = %+v, %v; want %+v", name, got, err, m)
		}
	}
}
