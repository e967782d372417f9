package rights

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
)

// memberOf returns a client that sends requests of one API. It may use every group and transactional id, but only the topics
// whose names begin with ord.
func memberOf(action *Action) Client {
	acl := wire.ACL{
		Resource: wire.ResourceTopic, Name: "ord", Pattern: wire.PatternPrefixed, Principal: "User:alice", Host: "*",
		Operation: wire.OperationAll, Permission: wire.PermissionAllow,
	}
	group, id := acl, acl
	group.Resource, group.Name, group.Pattern = wire.ResourceGroup, "*", wire.PatternLiteral
	id.Resource, id.Name, id.Pattern = wire.ResourceTransactionalID, "*", wire.PatternLiteral
	return Client{View: &view{access: &access.Policy{Rules: new(access.Rules).With(acl, group, id)}}, Caller: alice, Action: action}
}

// codes returns the error codes of results.
func codes(errs []error) (list []wire.ErrorCode) {
	for _, err := range errs {
		list = append(list, wire.Code(err))
	}
	return list
}

func TestCommitReachesCoordinatorWithoutForbiddenTopics(t *testing.T) {
	q := &wire.CommitOffsets{Group: "g", Offsets: []wire.OffsetCommit{
		{Topic: "other"}, {Topic: "orders", Partition: 1}, {TopicID: wire.TopicID{9}}, {TopicID: wire.TopicID{1}, Partition: 2}, {Topic: "other", Partition: 3},
	}}
	reply, err := memberOf(OffsetCommit).AskGroup(t.Context(), q, func(_ context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
		if got := q.(*wire.CommitOffsets).Offsets; len(got) != 2 || got[0].Partition != 1 || got[1].Partition != 2 {
			t.Errorf("offsets that reach the coordinator = %+v, want those of partitions 1 and 2", got)
		}
		return &wire.CommittedOffsets{Errs: []error{wire.UnknownTopicOrPartition, nil}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []wire.ErrorCode{wire.TopicAuthorizationFailed, wire.UnknownTopicOrPartition, wire.UnknownTopicID, wire.None, wire.TopicAuthorizationFailed}
	if got := codes(reply.(*wire.CommittedOffsets).Errs); !reflect.DeepEqual(got, want) {
		t.Errorf("results of the commit = %v, want %v", got, want)
	}
}

// If the coordinator returns too few results, AskGroup must not fill in the missing ones. The client would take an added nil error
// for success.
func TestMissingResultIsNotSuccess(t *testing.T) {
	q := &wire.DeleteOffsets{Group: "g", Topics: []wire.NamedPartitions{{Topic: "other", Partitions: []int32{0}}, {Topic: "orders", Partitions: []int32{0, 1}}}}
	reply, err := memberOf(OffsetDelete).AskGroup(t.Context(), q, func(context.Context, wire.GroupRequest) (wire.GroupReply, error) {
		return &wire.CommittedOffsets{Errs: make([]error, 1)}, nil
	})
	if errs := reply.(*wire.CommittedOffsets).Errs; err != nil || len(errs) != 2 {
		t.Errorf("results = %v, %v; want only the refusal of one partition, and the only result of the coordinator", errs, err)
	}
}

func TestFetchedOffsetsKeepTheirOrder(t *testing.T) {
	q := &wire.FetchOffsets{Group: "g", Topics: []wire.NamedPartitions{
		{Topic: "orders", Partitions: []int32{0}}, {Topic: "other", Partitions: []int32{4, 5}}, {Topic: "orders2", Partitions: []int32{1}},
	}}
	reply, err := memberOf(OffsetFetch).AskGroup(t.Context(), q, func(context.Context, wire.GroupRequest) (wire.GroupReply, error) {
		return &wire.FetchedOffsets{Offsets: []wire.FetchedOffset{{Topic: "orders", Offset: 10}, {Topic: "orders2", Partition: 1, Offset: 11}}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	fetched := reply.(*wire.FetchedOffsets).Offsets
	if len(fetched) != 4 || fetched[0].Offset != 10 || fetched[3].Offset != 11 || fetched[2].Partition != 5 || fetched[2].Offset != wire.NoOffset ||
		!errors.Is(fetched[1].Err, wire.TopicAuthorizationFailed) {
		t.Errorf("fetched offsets = %+v, want 10, two refusals, 11", fetched)
	}
}

// The coordinator splits the list of all offsets into several replies. If one reply has only forbidden topics, the client must still get the
// offsets in the later replies.
func TestAllOffsetsLeaveOutForbiddenTopics(t *testing.T) {
	replies := []*wire.FetchedOffsets{
		{Offsets: []wire.FetchedOffset{{Topic: "a"}, {Topic: "b", Partition: 3}}, More: true},
		{Offsets: []wire.FetchedOffset{{Topic: "c"}, {Topic: "orders", Partition: 7}, {Topic: "p"}}, More: true},
	}
	reply, err := memberOf(OffsetFetch).AskGroup(t.Context(), &wire.FetchOffsets{Group: "g", All: true}, func(_ context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
		if after := q.(*wire.FetchOffsets).After; len(replies) == 1 && after != (wire.TopicNamePartition{Topic: "b", Partition: 3}) {
			t.Errorf("second request asks for offsets after %+v, want b/3", after)
		}
		next := replies[0]
		replies = replies[1:]
		return next, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	fetched := reply.(*wire.FetchedOffsets)
	if len(fetched.Offsets) != 1 || fetched.Offsets[0].Partition != 7 || !fetched.More {
		t.Errorf("offsets of all topics = %+v, want only those of orders, and more to come", fetched)
	}
}

func TestDescribeGroupNeedsPermissionForAllAssignedTopics(t *testing.T) {
	for topic, want := range map[string]wire.ErrorCode{"orders": wire.None, "other": wire.TopicAuthorizationFailed} {
		described := &wire.GroupDescription{Type: wire.ConsumerGroup, Members: []wire.DescribedMember{
			{Assigned: []wire.NamedPartitions{{Topic: "orders"}}}, {Target: []wire.NamedPartitions{{Topic: topic}}},
		}}
		answer := func(context.Context, wire.GroupRequest) (wire.GroupReply, error) { return described, nil }
		if _, err := memberOf(ConsumerGroupDescribe).AskGroup(t.Context(), &wire.DescribeGroup{Group: "g"}, answer); wire.Code(err) != want {
			t.Errorf("description of a group whose members get orders and %s = %v, want %v", topic, err, want)
		}
	}
}

func TestDescribeStreamsGroupNeedsPermissionForTopicsOfTopology(t *testing.T) {
	for topic, want := range map[string]wire.ErrorCode{"orders": wire.None, "other": wire.TopicAuthorizationFailed} {
		topology := wire.StreamsTopology{Subtopologies: []wire.Subtopology{{ID: "0", Sources: []string{topic}}}}
		described := &wire.GroupDescription{Type: wire.StreamsGroup, Streams: &wire.StreamsDescription{Topology: topology}}
		answer := func(context.Context, wire.GroupRequest) (wire.GroupReply, error) { return described, nil }
		if _, err := memberOf(StreamsGroupDescribe).AskGroup(t.Context(), &wire.DescribeGroup{Group: "g"}, answer); wire.Code(err) != want {
			t.Errorf("description of an application that reads %s = %v, want %v", topic, err, want)
		}
	}
}

func TestHistoryOfGroupLeavesOutForbiddenTopics(t *testing.T) {
	history := &wire.GroupRebalances{Rebalances: []wire.Rebalance{{
		Trigger: wire.TopicsChanged, Detail: "topic other is new",
		Pauses: []wire.PartitionPause{{Topic: "other", Pause: time.Second}, {Topic: "orders", Pause: time.Second}},
	}}}
	reply, err := memberOf(GroupHistory).AskGroup(t.Context(), &wire.GroupHistory{Group: "g"}, func(context.Context, wire.GroupRequest) (wire.GroupReply, error) {
		return history, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if r := reply.(*wire.GroupRebalances).Rebalances[0]; len(r.Pauses) != 1 || r.Pauses[0].Topic != "orders" || r.Detail != "" {
		t.Errorf("rebalance = %+v, want only the pause of orders, and no detail", r)
	}
	if len(history.Rebalances[0].Pauses) != 2 {
		t.Error("the reply of the coordinator was changed, want it unchanged, because the coordinator may still use it")
	}
}

// If a producer could add a forbidden topic to its transaction, the broker would write transaction markers to this topic.
func TestPartitionsOfTransactionNeedPermissions(t *testing.T) {
	one, forbidden := wire.TopicNamePartition{Topic: "orders"}, wire.TopicNamePartition{Topic: "other"}
	for _, q := range []*wire.AddPartitions{
		{ID: "t", Partitions: []wire.TopicNamePartition{one, forbidden}}, {ID: "t", Partitions: []wire.TopicNamePartition{one}, Also: []wire.TopicNamePartition{forbidden}},
	} {
		_, err := memberOf(AddPartitionsToTxn).AskTransaction(t.Context(), q, func(context.Context, wire.TransactionRequest) (wire.TransactionReply, error) {
			t.Errorf("%+v reached the coordinator, want it refused", q)
			return &wire.AddedPartitions{}, nil
		})
		if !errors.Is(err, wire.TopicAuthorizationFailed) {
			t.Errorf("result of %+v = %v, want TOPIC_AUTHORIZATION_FAILED", q, err)
		}
	}
}
