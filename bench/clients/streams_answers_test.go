package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Troupe answers invalid requests of Kafka Streams applications as Kafka does, except where the table has another answer
// for Kafka.
func TestInvalidStreamsGroupRequestsGetKafkaErrors(t *testing.T) {
	t.Parallel()
	onTroupeAndKafka(t, func(t *testing.T, b testedBroker) {
		for _, c := range badStreamsInput {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				if got, want := c.ask(b.newRawClient(t)), b.expects(c.want, c.kafka); got != want {
					t.Errorf("answer = %s, want %s", got, want)
				}
			})
		}
	})
}

type (
	streamsBeat = kmsg.StreamsGroupHeartbeatRequest
	subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
)

var badStreamsInput = []struct {
	name  string
	ask   func(*rawClient) string
	want  string // error code in the answer, and the codes of the statuses
	kafka string // Kafka's answer if it differs, or ""
}{
	{"a valid join", streamsJoins(func(*rawClient, *streamsBeat) {}), "NONE 5", ""}, // 5: the group waits for more members
	{"a group without a name", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.Group = "" }), "INVALID_REQUEST", ""},
	{"a member without an id", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.MemberID = "" }), "INVALID_REQUEST", ""},
	{"an empty instance id", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.InstanceID = new(string) }), "INVALID_REQUEST", ""},
	{"an empty rack", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.RackID = new(string) }), "INVALID_REQUEST", ""},
	{"no rebalance timeout", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.RebalanceTimeoutMillis = -1 }), "INVALID_REQUEST", ""},
	{"no topology", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.Topology = nil }), "INVALID_REQUEST", ""},
	{"a new member with tasks", streamsJoins(func(_ *rawClient, q *streamsBeat) {
		q.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{0}}}
	}), "INVALID_REQUEST", ""},
	{"no list of warm-up tasks", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.WarmupTasks = nil }), "INVALID_REQUEST", ""},
	{"an invalid epoch", streamsJoins(func(_ *rawClient, q *streamsBeat) { q.MemberEpoch = -3 }), "INVALID_REQUEST", ""},
	{"a temporary leave without an instance id", streamsLater(func(q *streamsBeat) { q.MemberEpoch = -2 }), "INVALID_REQUEST", ""},
	{"a pattern for topics", changedTopology(func(_ *rawClient, s *subtopology) { s.SourceTopicRegex = []string{".*"} }), "INVALID_REQUEST", ""},
	{"a topic without a valid name", changedTopology(func(_ *rawClient, s *subtopology) { s.SourceTopics = []string{"a b"} }), "STREAMS_INVALID_TOPOLOGY", ""},
	{"__consumer_offsets as a source topic", changedTopology(func(_ *rawClient, s *subtopology) { s.SourceTopics = []string{"__consumer_offsets"} }), "STREAMS_INVALID_TOPOLOGY", ""},
	{"a missing source topic", changedTopology(func(_ *rawClient, s *subtopology) { s.SourceTopics = []string{"nowhere"} }), "NONE 1 5", ""},
	{"a changelog with another partition count", changedTopology(func(a *rawClient, s *subtopology) {
		s.StateChangelogTopics = []kmsg.TopicInfo{{Topic: a.another(7)}}
	}), "NONE 2 5", ""},
	{"joined topics with different partition counts", changedTopology(func(a *rawClient, s *subtopology) {
		s.SourceTopics = append(s.SourceTopics, a.another(7))
		s.CopartitionGroups = []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0, 1}}}
	}), "NONE 2 5", ""},
	{"a repartition topic that no subtopology writes", changedTopology(func(a *rawClient, s *subtopology) {
		s.RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: a.topic + "-repartition"}}
	}), "STREAMS_INVALID_TOPOLOGY", ""},
	{"a repartition topic whose partition count depends on itself", changedTopology(func(a *rawClient, s *subtopology) {
		s.SourceTopics, s.RepartitionSinkTopics = nil, []string{a.topic + "-repartition"}
		s.RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: a.topic + "-repartition"}}
	}), "STREAMS_INVALID_TOPOLOGY", ""},
	{"a member of a group that does not exist", streamsLater(func(q *streamsBeat) { q.Group += "-not" }), "UNKNOWN_MEMBER_ID", "GROUP_ID_NOT_FOUND"},
	{"an unknown member", streamsLater(func(q *streamsBeat) { q.MemberID = "nobody" }), "UNKNOWN_MEMBER_ID", ""},
	{"an unknown member leaves", streamsLater(func(q *streamsBeat) { q.MemberID, q.MemberEpoch = "nobody", -1 }), "UNKNOWN_MEMBER_ID", ""},
	{"a future epoch", streamsLater(func(q *streamsBeat) { q.MemberEpoch += 7 }), "FENCED_MEMBER_EPOCH", ""},
	{"an unknown instance id", streamsLater(func(q *streamsBeat) { q.InstanceID = kmsg.StringPtr("two") }), "UNKNOWN_MEMBER_ID", ""},
	{"the instance id of another member", streamsLater(func(q *streamsBeat) { q.MemberID, q.InstanceID = "nobody", kmsg.StringPtr("one") }), "FENCED_INSTANCE_ID", ""},
	{"a topology in a heartbeat after the join", streamsLater(func(q *streamsBeat) { q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{} }), "INVALID_REQUEST", ""},
	{"a new member with the instance id of an active one", func(a *rawClient) string {
		first := a.streamsJoin()
		second := *first
		second.MemberID = "another"
		return a.streamsBeat(first) + ", " + a.streamsBeat(&second)
	}, "NONE 5, UNRELEASED_INSTANCE_ID", ""},
	{"a new member with another topology", func(a *rawClient) string {
		first := a.streamsJoin()
		second := *first
		second.MemberID, second.InstanceID = "another", nil
		second.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []subtopology{{SubtopologyID: "1", SourceTopics: []string{a.topic}}}}
		return a.streamsBeat(first) + ", " + a.streamsBeat(&second)
	}, "NONE 5, INVALID_REQUEST", ""},
	{"a new member of a classic group", func(a *rawClient) string {
		q := a.streamsJoin()
		a.joined(q.Group, nil)
		return a.streamsBeat(q)
	}, "GROUP_ID_NOT_FOUND", ""},
	{"a classic member of a streams group", func(a *rawClient) string {
		q := a.streamsJoin()
		first := a.streamsBeat(q)
		return first + ", " + named(ask[*kmsg.JoinGroupResponse](a, a.joinRequest(q.Group)).ErrorCode)
	}, "NONE 5, INCONSISTENT_GROUP_PROTOCOL", ""},
	{"a consumer in a streams group", func(a *rawClient) string {
		q := a.streamsJoin()
		return a.streamsBeat(q) + ", " + a.beat(a.heartbeatRequest(q.Group, 0))
	}, "NONE 5, GROUP_ID_NOT_FOUND", ""},
	{"describe: a streams group, a classic group, an unknown group, and a group without a name", func(a *rawClient) string {
		q := a.streamsJoin()
		a.streamsBeat(q)
		classic := a.group()
		a.joined(classic, nil)
		describe := kmsg.NewPtrStreamsGroupDescribeRequest()
		describe.Groups = []string{q.Group, classic, a.group(), ""}
		by := map[string]string{}
		for _, g := range ask[*kmsg.StreamsGroupDescribeResponse](a, describe).Groups {
			by[g.Group] = fmt.Sprintf("%s:%d", named(g.ErrorCode), len(g.Members))
		}
		return strings.Join([]string{by[q.Group], by[classic], by[describe.Groups[2]], by[""]}, " ")
	}, "NONE:1 GROUP_ID_NOT_FOUND:0 GROUP_ID_NOT_FOUND:0 INVALID_GROUP_ID:0", ""},
	{"list: groups of the type streams", func(a *rawClient) string {
		q := a.streamsJoin()
		a.streamsBeat(q)
		list := kmsg.NewPtrListGroupsRequest()
		list.TypesFilter = []string{"streams"}
		for _, g := range ask[*kmsg.ListGroupsResponse](a, list).Groups {
			if g.Group == q.Group {
				return fmt.Sprintf("%s %s", g.GroupType, g.ProtocolType)
			}
		}
		return "missing"
	}, "streams streams", ""},
}

// streamsJoin returns the first heartbeat of a static member whose application reads the client's topic.
func (a *rawClient) streamsJoin() *streamsBeat {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.InstanceID, q.ProcessID, q.RebalanceTimeoutMillis = a.group(), aMember, kmsg.StringPtr("one"), kmsg.StringPtr("p"), 30_000
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []subtopology{{SubtopologyID: "0", SourceTopics: []string{a.topic}}}}
	return q
}

// streamsBeat sends a heartbeat. It returns the error code, and the sorted codes of the statuses.
func (a *rawClient) streamsBeat(q *streamsBeat) string {
	a.t.Helper()
	got := ask[*kmsg.StreamsGroupHeartbeatResponse](a, q)
	for deadline := time.Now().Add(settleLimit); got.ErrorCode == kerr.NotCoordinator.Code && time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		got = ask[*kmsg.StreamsGroupHeartbeatResponse](a, q) // the partition of the group has no leader yet
	}
	answer := named(got.ErrorCode)
	for code := range int8(10) {
		for _, s := range got.Status {
			if s.StatusCode == code {
				answer += fmt.Sprintf(" %d", code)
			}
		}
	}
	return answer
}

// streamsJoins returns a function that sends the first heartbeat of a member. change modifies the heartbeat first.
func streamsJoins(change func(*rawClient, *streamsBeat)) func(*rawClient) string {
	return func(a *rawClient) string {
		q := a.streamsJoin()
		change(a, q)
		return a.streamsBeat(q)
	}
}

// changedTopology returns a function that sends the first heartbeat of a member. change modifies the topology in the heartbeat first.
func changedTopology(change func(*rawClient, *subtopology)) func(*rawClient) string {
	return streamsJoins(func(a *rawClient, q *streamsBeat) { change(a, &q.Topology.Subtopologies[0]) })
}

// streamsLater returns a function that sends the first two heartbeats of a member. change modifies the second heartbeat before it is sent.
func streamsLater(change func(*streamsBeat)) func(*rawClient) string {
	return func(a *rawClient) string {
		q := a.streamsJoin()
		joined := ask[*kmsg.StreamsGroupHeartbeatResponse](a, q)
		later := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		later.Group, later.MemberID, later.MemberEpoch = q.Group, q.MemberID, joined.MemberEpoch
		change(later)
		return a.streamsBeat(later)
	}
}

// another creates a topic, and returns its name.
func (a *rawClient) another(partitions int32) string {
	a.t.Helper()
	name := uniqueName()
	must(a.t, franz{a.address}, request{Op: "create", Topic: name, Partitions: partitions})
	a.awaitTopic(name)
	return name
}
