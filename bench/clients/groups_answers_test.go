package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Troupe's error codes are the same as Kafka's, except where the table has another error code for Kafka.
func TestInvalidGroupRequestsGetKafkaErrors(t *testing.T) {
	t.Parallel()
	onTroupeAndKafka(t, func(t *testing.T, b testedBroker) {
		for _, c := range badInput {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				if got, want := c.ask(b.newRawClient(t)), b.expects(c.want, c.kafka); got != want {
					t.Errorf("error codes = %s, want %s", got, want)
				}
			})
		}
	})
}

var badInput = []struct {
	name  string
	ask   func(*rawClient) string
	want  string // error codes in the answer; a fetch also has each partition, as number:code:offset
	kafka string // Kafka's answer if it differs, or ""
}{
	{"join: a group without a name", changedJoin(func(q *kmsg.JoinGroupRequest) { q.Group = "" }), "INVALID_GROUP_ID", ""},
	{"join: a session timeout that is too short", changedJoin(func(q *kmsg.JoinGroupRequest) { q.SessionTimeoutMillis = 1 }), "INVALID_SESSION_TIMEOUT", ""},
	{"join: a session timeout that is too long", changedJoin(func(q *kmsg.JoinGroupRequest) { q.SessionTimeoutMillis = 1<<31 - 1 }), "INVALID_SESSION_TIMEOUT", ""},
	{"join: a negative session timeout", changedJoin(func(q *kmsg.JoinGroupRequest) { q.SessionTimeoutMillis = -1 }), "INVALID_SESSION_TIMEOUT", ""},
	{"join: an unknown member of an unknown group", changedJoin(func(q *kmsg.JoinGroupRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"join: a member without an id", changedJoin(func(*kmsg.JoinGroupRequest) {}), "MEMBER_ID_REQUIRED", ""},
	{"join: no protocol", changedJoin(func(q *kmsg.JoinGroupRequest) { q.Protocols = nil }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"join: no protocol type", changedJoin(func(q *kmsg.JoinGroupRequest) { q.ProtocolType = "" }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"join: a protocol type that differs from the group's", joinInto(func(q *kmsg.JoinGroupRequest) { q.ProtocolType = "connect" }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"join: no protocol that the group supports", joinInto(func(q *kmsg.JoinGroupRequest) { q.Protocols[0].Name = "other" }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"join: an unknown member", joinInto(func(q *kmsg.JoinGroupRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"join: an unknown member with an instance id", joinInto(func(q *kmsg.JoinGroupRequest) { q.MemberID, q.InstanceID = "nobody", kmsg.StringPtr("one") }), "UNKNOWN_MEMBER_ID", ""},
	{"sync: a group that does not exist", changedSync(func(q *kmsg.SyncGroupRequest) { q.Group += "-not" }), "UNKNOWN_MEMBER_ID", ""},
	{"sync: a group without a name", changedSync(func(q *kmsg.SyncGroupRequest) { q.Group = "" }), "INVALID_GROUP_ID", ""},
	{"sync: an unknown member", changedSync(func(q *kmsg.SyncGroupRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"sync: an old generation", changedSync(func(q *kmsg.SyncGroupRequest) { q.Generation-- }), "ILLEGAL_GENERATION", ""},
	{"sync: a protocol that differs from the group's", changedSync(func(q *kmsg.SyncGroupRequest) { q.Protocol = kmsg.StringPtr("other") }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"sync: a protocol type that differs from the group's", changedSync(func(q *kmsg.SyncGroupRequest) { q.ProtocolType = kmsg.StringPtr("connect") }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"sync: no protocol", changedSync(func(q *kmsg.SyncGroupRequest) { q.Protocol = nil }), "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"sync: an unknown instance id", changedSync(func(q *kmsg.SyncGroupRequest) { q.InstanceID = kmsg.StringPtr("two") }), "UNKNOWN_MEMBER_ID", ""},
	{"heartbeat: a group that does not exist", changedHeartbeat(func(q *kmsg.HeartbeatRequest) { q.Group += "-not" }), "UNKNOWN_MEMBER_ID", ""},
	{"heartbeat: a group without a name", changedHeartbeat(func(q *kmsg.HeartbeatRequest) { q.Group = "" }), "INVALID_GROUP_ID", ""},
	{"heartbeat: an unknown member", changedHeartbeat(func(q *kmsg.HeartbeatRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"heartbeat: a future generation", changedHeartbeat(func(q *kmsg.HeartbeatRequest) { q.Generation++ }), "ILLEGAL_GENERATION", ""},
	{"leave: a group that does not exist", changedLeave(func(q *kmsg.LeaveGroupRequest) { q.Group += "-not" }), "NONE UNKNOWN_MEMBER_ID", ""},
	{"leave: a group without a name", changedLeave(func(q *kmsg.LeaveGroupRequest) { q.Group = "" }), "INVALID_GROUP_ID", ""},
	{"leave: an unknown member", changedLeave(func(q *kmsg.LeaveGroupRequest) { q.Members[0].MemberID = "nobody" }), "NONE UNKNOWN_MEMBER_ID", ""},
	{"leave: an unknown instance id", changedLeave(func(q *kmsg.LeaveGroupRequest) {
		q.Members[0].MemberID, q.Members[0].InstanceID = "", kmsg.StringPtr("two")
	}), "NONE UNKNOWN_MEMBER_ID", ""},
	{"leave: the instance id of another member", changedLeave(func(q *kmsg.LeaveGroupRequest) {
		q.Members[0].MemberID, q.Members[0].InstanceID = "nobody", kmsg.StringPtr("one")
	}), "NONE FENCED_INSTANCE_ID", ""},
	{"leave: the same member twice", changedLeave(func(q *kmsg.LeaveGroupRequest) { q.Members = append(q.Members, q.Members[0]) }), "NONE NONE UNKNOWN_MEMBER_ID", ""},
	{"leave: no member", changedLeave(func(q *kmsg.LeaveGroupRequest) { q.Members = nil }), "NONE", ""},
	{"commit: an unknown topic", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Topics[0].TopicID = [16]byte{1} }), "UNKNOWN_TOPIC_ID", ""},
	{"commit: an unknown partition", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Topics[0].Partitions[0].Partition = 2 }), "UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"commit: a negative partition", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Topics[0].Partitions[0].Partition = -1 }), "UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"commit: a negative offset", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Topics[0].Partitions[0].Offset = -7 }), "NONE", ""},
	{"commit: an unknown member", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"commit: an old generation", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Generation-- }), "ILLEGAL_GENERATION", ""},
	{"commit: a future generation", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Generation++ }), "ILLEGAL_GENERATION", ""},
	{"commit: no member id, although the group has a member", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.MemberID, q.Generation = "", -1 }), "UNKNOWN_MEMBER_ID", ""},
	{"commit: no generation", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Generation = -1 }), "ILLEGAL_GENERATION", ""},
	{"commit: the instance id of another member", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.MemberID, q.InstanceID = "nobody", kmsg.StringPtr("one") }), "FENCED_INSTANCE_ID", ""},
	{"commit: an unknown instance id", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.InstanceID = kmsg.StringPtr("two") }), "UNKNOWN_MEMBER_ID", ""},
	{"commit: metadata that is too long", changedCommit(func(q *kmsg.OffsetCommitRequest) {
		q.Topics[0].Partitions[0].Metadata = kmsg.StringPtr(strings.Repeat("x", 4097))
	}), "OFFSET_METADATA_TOO_LARGE", ""},
	{"commit: the longest metadata that is allowed", changedCommit(func(q *kmsg.OffsetCommitRequest) {
		q.Topics[0].Partitions[0].Metadata = kmsg.StringPtr(strings.Repeat("x", 4096))
	}), "NONE", ""},
	{"commit: a group without a name", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Group = "" }), "ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND"},
	{"commit: a member of a group that does not exist", changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Group += "-not" }), "ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND"},
	{"commit: no member id, and a group that does not exist", changedCommit(func(q *kmsg.OffsetCommitRequest) {
		q.Group, q.MemberID, q.Generation = q.Group+"-not", "", -1
	}), "NONE", ""},
	{"fetch: a group that does not exist", func(a *rawClient) string { return a.fetch(a.group(), nil) }, "NONE 0:NONE:-1 9:NONE:-1", ""},
	{"fetch: a group without a name", func(a *rawClient) string { return a.fetch("", nil) }, "NONE 0:NONE:-1 9:NONE:-1", ""},
	{"fetch: an unknown topic", func(a *rawClient) string {
		return a.fetch(a.group(), func(g *kmsg.OffsetFetchRequestGroup) { g.Topics[0].TopicID = [16]byte{1} })
	}, "NONE 0:UNKNOWN_TOPIC_ID:-1 9:UNKNOWN_TOPIC_ID:-1", ""},
	{"fetch: a member of a group that does not exist", func(a *rawClient) string {
		return a.fetch(a.group(), func(g *kmsg.OffsetFetchRequestGroup) { g.MemberID, g.MemberEpoch = kmsg.StringPtr("nobody"), 3 })
	}, "NONE 0:NONE:-1 9:NONE:-1", ""},
	{"fetch: all offsets of a group that does not exist", func(a *rawClient) string {
		return a.fetch(a.group(), func(g *kmsg.OffsetFetchRequestGroup) { g.Topics = nil })
	}, "NONE", ""},
	{"delete offsets: a group that does not exist", func(a *rawClient) string {
		q := kmsg.NewPtrOffsetDeleteRequest()
		q.Group = a.group()
		q.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: a.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
		return named(ask[*kmsg.OffsetDeleteResponse](a, q).ErrorCode)
	}, "GROUP_ID_NOT_FOUND", ""},
	{"delete offsets: a subscribed topic, and an unknown topic", func(a *rawClient) string {
		q := kmsg.NewPtrOffsetDeleteRequest()
		q.Group = a.group()
		a.joined(q.Group, nil)
		q.Topics = []kmsg.OffsetDeleteRequestTopic{
			{Topic: a.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
			{Topic: "nowhere", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
		}
		got := ask[*kmsg.OffsetDeleteResponse](a, q)
		by := map[string]string{}
		for _, t := range got.Topics {
			by[t.Topic] = named(t.Partitions[0].ErrorCode)
		}
		return named(got.ErrorCode) + " " + by[a.topic] + " " + by["nowhere"]
	}, "NONE GROUP_SUBSCRIBED_TO_TOPIC UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"delete: a group with members, an unknown group, and a group without a name", func(a *rawClient) string {
		q := kmsg.NewPtrDeleteGroupsRequest()
		alive, gone := a.group(), a.group()
		a.joined(alive, nil)
		q.Groups = []string{alive, gone, ""}
		by := map[string]string{}
		for _, g := range ask[*kmsg.DeleteGroupsResponse](a, q).Groups {
			by[g.Group] = named(g.ErrorCode)
		}
		return by[alive] + " " + by[gone] + " " + by[""]
	}, "NON_EMPTY_GROUP GROUP_ID_NOT_FOUND GROUP_ID_NOT_FOUND", ""},
	{"describe: a group with members, an unknown group, and a group without a name", func(a *rawClient) string {
		q := kmsg.NewPtrDescribeGroupsRequest()
		alive, gone := a.group(), a.group()
		a.joined(alive, nil)
		q.Groups = []string{alive, gone, ""}
		by := map[string]string{}
		for _, g := range ask[*kmsg.DescribeGroupsResponse](a, q).Groups {
			by[g.Group] = named(g.ErrorCode) + ":" + g.State
		}
		return by[alive] + " " + by[gone] + " " + by[""]
	}, "NONE:Stable GROUP_ID_NOT_FOUND:Dead GROUP_ID_NOT_FOUND:Dead", ""},
	{"KIP-848 describe: a KIP-848 group, a classic group, an unknown group, and a group without a name", func(a *rawClient) string {
		q := kmsg.NewPtrConsumerGroupDescribeRequest()
		classic, alive, gone := a.group(), a.group(), a.group()
		a.joined(classic, nil)
		a.joinedModern(alive, nil)
		q.Groups = []string{alive, classic, gone, ""}
		by := map[string]string{}
		for _, g := range ask[*kmsg.ConsumerGroupDescribeResponse](a, q).Groups {
			by[g.Group] = named(g.ErrorCode) + ":" + g.State
		}
		return by[alive] + " " + by[classic] + " " + by[gone] + " " + by[""]
	}, "NONE:Stable GROUP_ID_NOT_FOUND: GROUP_ID_NOT_FOUND: INVALID_GROUP_ID:", ""},
	{"list: an unknown state and an unknown type", func(a *rawClient) string {
		q := kmsg.NewPtrListGroupsRequest()
		q.StatesFilter = []string{"Upset"}
		first := ask[*kmsg.ListGroupsResponse](a, q)
		q.StatesFilter, q.TypesFilter = nil, []string{"modern"}
		second := ask[*kmsg.ListGroupsResponse](a, q)
		return fmt.Sprintf("%s %d %s %d", named(first.ErrorCode), len(first.Groups), named(second.ErrorCode), len(second.Groups))
	}, "NONE 0 NONE 0", ""},
	{"KIP-848 heartbeat: a group without a name", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.Group = "" }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: a member without an id", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberID = "" }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: an empty instance id", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.InstanceID = new(string) }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: an empty rack", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.RackID = new(string) }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: no rebalance timeout", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.RebalanceTimeoutMillis = -1 }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: no subscription", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.SubscribedTopicNames = nil }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: an empty subscription", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.SubscribedTopicNames = []string{} }), "NONE", ""},
	{"KIP-848 heartbeat: no list of owned partitions", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.Topics = nil }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: a new member that owns partitions", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) {
		q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{Partitions: []int32{0}}}
	}), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: an invalid epoch", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberEpoch = -3 }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: a temporary leave without an instance id", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberEpoch = -2 }), "INVALID_REQUEST", ""},
	{"KIP-848 heartbeat: an unknown assignor", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.ServerAssignor = kmsg.StringPtr("best") }), "UNSUPPORTED_ASSIGNOR", ""},
	{"KIP-848 heartbeat: an empty assignor", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.ServerAssignor = new(string) }), "UNSUPPORTED_ASSIGNOR", ""},
	{"KIP-848 heartbeat: an invalid regular expression", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.SubscribedTopicRegex = kmsg.StringPtr("(a") }), "INVALID_REGULAR_EXPRESSION", ""},
	{"KIP-848 heartbeat: a topic that does not exist", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.SubscribedTopicNames = []string{"nowhere"} }), "NONE", ""},
	{"KIP-848 heartbeat: a member leaves a group that does not exist", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberEpoch = -1 }), "UNKNOWN_MEMBER_ID", "GROUP_ID_NOT_FOUND"},
	{"KIP-848 heartbeat: a member of a group that does not exist", changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberEpoch = 5 }), "UNKNOWN_MEMBER_ID", "GROUP_ID_NOT_FOUND"},
	{"KIP-848 heartbeat: an unknown member", laterBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"KIP-848 heartbeat: an unknown member leaves", laterBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberID, q.MemberEpoch = "nobody", -1 }), "UNKNOWN_MEMBER_ID", ""},
	{"KIP-848 heartbeat: a future epoch", laterBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.MemberEpoch += 7 }), "FENCED_MEMBER_EPOCH", ""},
	{"KIP-848 heartbeat: the instance id of another member", laterBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) {
		q.MemberID, q.InstanceID = "nobody", kmsg.StringPtr("one")
	}), "FENCED_INSTANCE_ID", ""},
	{"KIP-848 heartbeat: an unknown instance id", laterBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.InstanceID = kmsg.StringPtr("two") }), "UNKNOWN_MEMBER_ID", ""},
	{"KIP-848 heartbeat: a new member with the instance id of an active one", laterBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) {
		q.MemberID, q.MemberEpoch, q.InstanceID, q.RebalanceTimeoutMillis = "another", 0, kmsg.StringPtr("one"), 30_000
		q.SubscribedTopicNames, q.Topics = []string{"nowhere"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}), "UNRELEASED_INSTANCE_ID", ""},
	{"KIP-848 commit: an old epoch", modernCommit(func(q *kmsg.OffsetCommitRequest) { q.Generation-- }), "STALE_MEMBER_EPOCH", ""},
	{"KIP-848 commit: a future epoch", modernCommit(func(q *kmsg.OffsetCommitRequest) { q.Generation++ }), "STALE_MEMBER_EPOCH", ""},
	{"KIP-848 commit: an unknown member", modernCommit(func(q *kmsg.OffsetCommitRequest) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"KIP-848 commit: no member id, although the group has a member", modernCommit(func(q *kmsg.OffsetCommitRequest) { q.MemberID, q.Generation = "", -1 }), "UNKNOWN_MEMBER_ID", ""},
	{"KIP-848 fetch: an unknown member", modernFetch(func(g *kmsg.OffsetFetchRequestGroup) { g.MemberID = kmsg.StringPtr("nobody") }), "UNKNOWN_MEMBER_ID", ""},
	{"KIP-848 fetch: a future epoch", modernFetch(func(g *kmsg.OffsetFetchRequestGroup) { g.MemberEpoch++ }), "STALE_MEMBER_EPOCH", ""},
	{"KIP-848 fetch: no member id", modernFetch(func(g *kmsg.OffsetFetchRequestGroup) { g.MemberID, g.MemberEpoch = nil, -1 }), "NONE 0:NONE:-1 9:NONE:-1", ""},
	{"join: a KIP-848 group, with an invalid subscription", func(a *rawClient) string {
		group := a.group()
		a.joinedModern(group, nil)
		q := a.joinRequest(group)
		q.Protocols[0].Metadata = []byte("this is no subscription")
		got := ask[*kmsg.JoinGroupResponse](a, q)
		if got.ErrorCode == kerr.MemberIDRequired.Code {
			q.MemberID = got.MemberID
			got = ask[*kmsg.JoinGroupResponse](a, q)
		}
		return named(got.ErrorCode)
	}, "INCONSISTENT_GROUP_PROTOCOL", ""},
	{"KIP-848 heartbeat: a classic group with the protocol type connect", func(a *rawClient) string {
		group := a.group()
		q := a.joinRequest(group)
		q.ProtocolType = "connect"
		got := ask[*kmsg.JoinGroupResponse](a, q)
		q.MemberID = got.MemberID
		if got = ask[*kmsg.JoinGroupResponse](a, q); got.ErrorCode != 0 {
			return "join: " + named(got.ErrorCode)
		}
		return a.beat(a.heartbeatRequest(group, 0))
	}, "GROUP_ID_NOT_FOUND", ""},
	{"join in version 3: a member without an id", inVersion(kmsg.JoinGroup, 3, changedJoin(func(*kmsg.JoinGroupRequest) {})), "NONE", ""},
	{"join in version 0: a session timeout that is too short", inVersion(kmsg.JoinGroup, 0, changedJoin(func(q *kmsg.JoinGroupRequest) { q.SessionTimeoutMillis = 1 })), "INVALID_SESSION_TIMEOUT", ""},
	{"sync in version 0: an old generation", inVersion(kmsg.SyncGroup, 0, changedSync(func(q *kmsg.SyncGroupRequest) { q.Generation-- })), "ILLEGAL_GENERATION", ""},
	{"leave in version 2: an unknown member", inVersion(kmsg.LeaveGroup, 2, changedLeave(func(q *kmsg.LeaveGroupRequest) { q.MemberID = "nobody" })), "UNKNOWN_MEMBER_ID", ""},
	{"leave in version 0: a group that does not exist", inVersion(kmsg.LeaveGroup, 0, changedLeave(func(q *kmsg.LeaveGroupRequest) { q.Group += "-not" })), "UNKNOWN_MEMBER_ID", ""},
	{"commit in version 9: an unknown topic", inVersion(kmsg.OffsetCommit, 9, changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Topics[0].Topic = "nowhere" })), "UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"commit in version 9: a topic without a name", inVersion(kmsg.OffsetCommit, 9, changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Topics[0].Topic = "" })), "UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"commit in version 8: a member of a group that does not exist", inVersion(kmsg.OffsetCommit, 8, changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Group += "-not" })), "ILLEGAL_GENERATION", ""},
	{"commit in version 2: an old generation", inVersion(kmsg.OffsetCommit, 2, changedCommit(func(q *kmsg.OffsetCommitRequest) { q.Generation-- })), "ILLEGAL_GENERATION", ""},
	{"commit in version 5: the same partition twice", inVersion(kmsg.OffsetCommit, 5, changedCommit(func(q *kmsg.OffsetCommitRequest) {
		q.Topics = append(q.Topics, q.Topics[0])
	})), "NONE NONE", ""},
	{"describe in version 5: a group that does not exist", inVersion(kmsg.DescribeGroups, 5, func(a *rawClient) string {
		q := kmsg.NewPtrDescribeGroupsRequest()
		q.Groups = []string{a.group()}
		got := ask[*kmsg.DescribeGroupsResponse](a, q).Groups[0]
		return named(got.ErrorCode) + " " + got.State
	}), "NONE Dead", ""},
	{"describe in version 5: a KIP-848 group", inVersion(kmsg.DescribeGroups, 5, func(a *rawClient) string {
		q := kmsg.NewPtrDescribeGroupsRequest()
		q.Groups = []string{a.group()}
		a.joinedModern(q.Groups[0], nil)
		got := ask[*kmsg.DescribeGroupsResponse](a, q).Groups[0]
		return named(got.ErrorCode) + " " + got.State
	}), "NONE Dead", ""},
	{"fetch in version 1: a group that does not exist", inVersion(kmsg.OffsetFetch, 1, oldFetch), "NONE 0:NONE:-1 9:NONE:-1", ""},
	{"fetch in version 7: a group that does not exist", inVersion(kmsg.OffsetFetch, 7, oldFetch), "NONE 0:NONE:-1 9:NONE:-1", ""},
	{"commit in version 8: a member of a KIP-848 group", inVersion(kmsg.OffsetCommit, 8, modernCommit(func(*kmsg.OffsetCommitRequest) {})), "UNSUPPORTED_VERSION", ""},
	{"heartbeat: a member of a KIP-848 group", func(a *rawClient) string {
		q := kmsg.NewPtrHeartbeatRequest()
		q.Group, q.MemberID = a.group(), aMember
		q.Generation = a.joinedModern(q.Group, nil)
		return named(ask[*kmsg.HeartbeatResponse](a, q).ErrorCode)
	}, "UNKNOWN_MEMBER_ID", ""},
	{"sync: a member of a KIP-848 group", func(a *rawClient) string {
		group := a.group()
		return named(ask[*kmsg.SyncGroupResponse](a, a.syncRequest(group, aMember, a.joinedModern(group, nil))).ErrorCode)
	}, "UNKNOWN_MEMBER_ID", ""},
	{"leave: a member of a KIP-848 group", func(a *rawClient) string {
		q := kmsg.NewPtrLeaveGroupRequest()
		q.Group = a.group()
		a.joinedModern(q.Group, nil)
		q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: aMember}}
		got := ask[*kmsg.LeaveGroupResponse](a, q)
		return named(got.ErrorCode) + " " + named(got.Members[0].ErrorCode)
	}, "NONE NONE", ""},
	{"KIP-848 heartbeat: a new member of a classic group", func(a *rawClient) string {
		group := a.group()
		a.joined(group, nil)
		return a.beat(a.heartbeatRequest(group, 0))
	}, "NONE", ""},
	{"delete: a KIP-848 group with a member", func(a *rawClient) string {
		q := kmsg.NewPtrDeleteGroupsRequest()
		q.Groups = []string{a.group()}
		a.joinedModern(q.Groups[0], nil)
		return named(ask[*kmsg.DeleteGroupsResponse](a, q).Groups[0].ErrorCode)
	}, "NON_EMPTY_GROUP", ""},
}
