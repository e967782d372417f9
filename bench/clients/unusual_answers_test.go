package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	batches "github.com/troupe-mq/troupe/wire/record"
)

// Troupe accepts the unusual requests that Kafka accepts, except where the table has another answer for Kafka.
func TestUnusualRequestsGetKafkaAnswers(t *testing.T) {
	t.Parallel()
	onTroupeAndKafka(t, func(t *testing.T, b testedBroker) {
		for _, c := range unusualRequests {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				if got, want := c.ask(b.newRawClient(t)), b.expects(c.want, c.kafka); got != want {
					t.Errorf("answer = %s, want %s", got, want)
				}
			})
		}
	})
}

var unusualRequests = []struct {
	name  string
	ask   func(*rawClient) string
	want  string
	kafka string // Kafka's answer if it differs, or ""
}{
	{"offsets: -2 is committed", fetchAfterCommitOf(-2), "-2 noted", ""},
	{"offsets: -1 is committed", fetchAfterCommitOf(-1), "-1 noted", ""},
	{"offsets: those of a share group", func(a *rawClient) string {
		group := a.group()
		a.joinShareGroup(group)
		return a.fetch(group, nil) + ", " + a.fetch(group, func(g *kmsg.OffsetFetchRequestGroup) { g.Topics = nil })
	}, "NONE 0:NONE:-1 9:NONE:-1, NONE", ""},
	{"delete group: after the topic of its offset", func(a *rawClient) string {
		group := a.groupWithOffset()
		a.limitVersion(kmsg.OffsetFetch, 9) // later versions hide the offsets of a deleted topic
		must(a.t, franz{a.address}, request{Op: "delete", Topic: a.topic})
		a.repeatUntil("the offset is deleted", 50*time.Millisecond, func() bool {
			return a.fetch(group, func(g *kmsg.OffsetFetchRequestGroup) { g.Topics = nil }) == "NONE"
		})
		return a.deleteGroups(group) + " " + a.deleteGroups(group)
	}, "NONE GROUP_ID_NOT_FOUND", ""},
	{"delete group: after its offset", func(a *rawClient) string {
		q := kmsg.NewPtrOffsetDeleteRequest()
		q.Group = a.groupWithOffset()
		q.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: a.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
		first := ask[*kmsg.OffsetDeleteResponse](a, q)
		second := ask[*kmsg.OffsetDeleteResponse](a, q)
		return named(first.ErrorCode) + " " + named(second.ErrorCode) + " " + a.deleteGroups(q.Group)
	}, "NONE NONE NONE", ""},
	{"delete offsets: a topic of a member that is joining", deleteOffsetDuringJoin, "GROUP_SUBSCRIBED_TO_TOPIC", "NONE"},

	{"zstd topic: Produce in version 3, and Fetch in version 4", func(a *rawClient) string {
		a.useNewTopic("compression.type", "zstd")
		return a.produceIn(3, batches.None) + " " + a.fetchCodecIn(4)
	}, "NONE NONE:zstd", ""},
	{"zstd batch: Produce in version 6, to a topic that recompresses it", func(a *rawClient) string {
		a.useNewTopic("compression.type", "gzip")
		return a.produceIn(7, batches.Zstd) + " " + a.produceIn(6, batches.Zstd)
	}, "NONE UNSUPPORTED_COMPRESSION_TYPE", ""},

	{"internal topic: creation of one that exists", func(a *rawClient) string {
		return named(a.createTopic(wire.OffsetsTopic).ErrorCode)
	}, "TOPIC_ALREADY_EXISTS", ""},
	{"client metrics: description and change", func(a *rawClient) string {
		describe := kmsg.NewPtrDescribeConfigsRequest()
		alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
		describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: a.topic}}
		alter.ValidateOnly = true
		alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: a.topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "interval.ms", Value: new("60000")}},
		}}
		described := ask[*kmsg.DescribeConfigsResponse](a, describe)
		altered := ask[*kmsg.IncrementalAlterConfigsResponse](a, alter)
		return named(described.Resources[0].ErrorCode) + " " + named(altered.Resources[0].ErrorCode)
	}, "NONE INVALID_REQUEST", "NONE NONE"},

	{"twice: a setting of a new topic", func(a *rawClient) string {
		created := a.createTopic(uniqueName(), "retention.ms", "1000", "retention.ms", "2000")
		for _, config := range created.Configs {
			if config.Name == "retention.ms" {
				return *config.Value
			}
		}
		return named(created.ErrorCode)
	}, "2000", ""},
	{"twice: a new topic", func(a *rawClient) string {
		q := kmsg.NewPtrCreateTopicsRequest()
		q.Topics = slices.Repeat([]kmsg.CreateTopicsRequestTopic{{Topic: uniqueName(), NumPartitions: 1, ReplicationFactor: 1}}, 2)
		return named(ask[*kmsg.CreateTopicsResponse](a, q).Topics[0].ErrorCode)
	}, "INVALID_REQUEST", ""},
	{"twice: a group to delete", func(a *rawClient) string {
		group := a.groupWithOffset()
		return a.deleteGroups(group, group)
	}, "NONE", ""},
	{"twice: a partition in an election", func(a *rawClient) string {
		q := kmsg.NewPtrElectLeadersRequest()
		q.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: a.topic, Partitions: []int32{0, 0}}}
		return distinct(ask[*kmsg.ElectLeadersResponse](a, q).Topics[0].Partitions, func(p kmsg.ElectLeadersResponseTopicPartition) int16 { return p.ErrorCode })
	}, "ELECTION_NOT_NEEDED", ""},
	{"twice: a partition in a reassignment", func(a *rawClient) string {
		q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		stay := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Replicas: []int32{1}}
		q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: a.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{stay, stay}}}
		partitions := ask[*kmsg.AlterPartitionAssignmentsResponse](a, q).Topics[0].Partitions
		return distinct(partitions, func(p kmsg.AlterPartitionAssignmentsResponseTopicPartition) int16 { return p.ErrorCode })
	}, "NONE", ""},
	{"twice: a member that leaves a KIP-848 group", func(a *rawClient) string {
		q := kmsg.NewPtrLeaveGroupRequest()
		q.Group = a.group()
		q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: aMember}, {MemberID: aMember}}
		a.joinedModern(q.Group, nil)
		return distinct(ask[*kmsg.LeaveGroupResponse](a, q).Members, func(m kmsg.LeaveGroupResponseMember) int16 { return m.ErrorCode })
	}, "NONE", ""},
	{"twice: a partition in a produce request", func(a *rawClient) string {
		return a.produceIn(9, batches.None, batches.None)
	}, "INVALID_REQUEST", "NONE"},
}

// distinct returns the different error codes of some results. Kafka has one result for some entries that a request repeats.
func distinct[T any](results []T, code func(T) int16) string {
	var names []string
	for _, r := range results {
		names = append(names, named(code(r)))
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

// fetchAfterCommitOf returns a function that commits an offset with metadata, and returns what OffsetFetch then has.
func fetchAfterCommitOf(offset int64) func(*rawClient) string {
	return func(a *rawClient) string {
		commit := a.commitRequest(a.group(), "", -1)
		commit.Topics[0].Partitions[0].Offset = offset
		a.commit(commit)
		q := kmsg.NewPtrOffsetFetchRequest()
		q.Groups = []kmsg.OffsetFetchRequestGroup{{
			Group: commit.Group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: a.id, Partitions: []int32{0}}},
		}}
		p := ask[*kmsg.OffsetFetchResponse](a, q).Groups[0].Topics[0].Partitions[0]
		return fmt.Sprint(p.Offset, " ", *p.Metadata)
	}
}

// deleteOffsetDuringJoin deletes an offset while the only member that subscribes to its topic waits for the end of the rebalance.
func deleteOffsetDuringJoin(a *rawClient) string {
	a.timeoutMillis = int32(settleLimit.Milliseconds())
	heartbeat := kmsg.NewPtrHeartbeatRequest()
	heartbeat.Group = a.group()
	heartbeat.MemberID, heartbeat.Generation = a.joined(heartbeat.Group, nil)
	other := a.newRawClient(a.t)
	join := other.joinRequest(heartbeat.Group)
	join.InstanceID = new("other")                                // a static member joins with its first request
	go other.client.SeedBrokers()[0].Request(a.t.Context(), join) //nolint:errcheck // no answer comes before the test ends
	a.repeatUntil("the group rebalances", 50*time.Millisecond, func() bool {
		return ask[*kmsg.HeartbeatResponse](a, heartbeat).ErrorCode == kerr.RebalanceInProgress.Code
	})
	q := kmsg.NewPtrOffsetDeleteRequest()
	q.Group = heartbeat.Group
	q.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: other.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	return named(ask[*kmsg.OffsetDeleteResponse](a, q).Topics[0].Partitions[0].ErrorCode)
}

// groupWithOffset returns a new group that has one offset, and has never had a member.
func (a *rawClient) groupWithOffset() string {
	a.t.Helper()
	group := a.group()
	if got := a.commit(a.commitRequest(group, "", -1)); got != "NONE" {
		a.t.Fatalf("error of OffsetCommit = %s, want none", got)
	}
	return group
}

func (a *rawClient) deleteGroups(groups ...string) string {
	q := kmsg.NewPtrDeleteGroupsRequest()
	q.Groups = groups
	return distinct(ask[*kmsg.DeleteGroupsResponse](a, q).Groups, func(g kmsg.DeleteGroupsResponseGroup) int16 { return g.ErrorCode })
}

func (a *rawClient) joinShareGroup(group string) {
	a.t.Helper()
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID = group
	q.MemberID = aMember
	q.SubscribedTopicNames = []string{a.topic}
	a.repeatUntil("the share group has a member", 50*time.Millisecond, func() bool {
		return ask[*kmsg.ShareGroupHeartbeatResponse](a, q).ErrorCode == 0
	})
}

// createTopic creates a topic with one partition. The settings are keys and values in turn.
func (a *rawClient) createTopic(name string, settings ...string) kmsg.CreateTopicsResponseTopic {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
	for pair := range slices.Chunk(settings, 2) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	return ask[*kmsg.CreateTopicsResponse](a, q).Topics[0]
}

// useNewTopic replaces the client's topic by a new one with a setting.
func (a *rawClient) useNewTopic(key, value string) {
	created := a.createTopic(uniqueName(), key, value)
	a.topic = created.Topic
	a.id = created.TopicID
	a.awaitTopic(a.topic)
}

// produceIn sends a request in the given version, with an entry for partition 0 for each codec.
func (a *rawClient) produceIn(version int16, codecs ...batches.Codec) string {
	a.t.Helper()
	a.limitVersion(kmsg.Produce, version)
	q := kmsg.NewPtrProduceRequest()
	q.Acks = -1
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: a.topic}}
	for _, codec := range codecs {
		var builder batches.Builder
		builder.Reset(codec, 0, false)
		builder.Append(time.Now().UnixMilli(), nil, make([]byte, 1000), nil)
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Records: builder.Finish(wire.NoProducer, -1, -1)})
	}
	return named(ask[*kmsg.ProduceResponse](a, q).Topics[0].Partitions[0].ErrorCode)
}

// fetchCodecIn fetches from partition 0 in the given version, and returns the error code and the codec of the first batch.
func (a *rawClient) fetchCodecIn(version int16) string {
	a.t.Helper()
	a.limitVersion(kmsg.Fetch, version)
	q := kmsg.NewPtrFetchRequest()
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.PartitionMaxBytes = 1 << 20
	q.Topics = []kmsg.FetchRequestTopic{{Topic: a.topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	p := ask[*kmsg.FetchResponse](a, q).Topics[0].Partitions[0]
	header, err := batches.ParseHeader(p.RecordBatches)
	if err != nil {
		return named(p.ErrorCode)
	}
	return fmt.Sprint(named(p.ErrorCode), ":", header.Codec())
}
