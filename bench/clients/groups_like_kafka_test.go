package clients

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The test sends the same requests to Troupe and to Apache Kafka.
func TestGroupsAnswerLikeKafka(t *testing.T) {
	t.Parallel()
	onTroupeAndKafka(t, func(t *testing.T, b testedBroker) {
		for _, c := range groupScenarios {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				a := b.newRawClient(t)
				a.client = connect(t, b.address, kgo.RequestTimeoutOverhead(settleLimit)) // Kafka creates the topic for share groups during a request
				if got, want := c.ask(a), b.expects(c.want, c.kafka); got != want {
					t.Errorf("answers =\n%s\nwant\n%s", got, want)
				}
			})
		}
	})
}

var groupScenarios = []struct {
	name  string
	ask   func(a *rawClient) string
	want  string
	kafka string // Kafka's answers if they differ, or ""
}{
	{"consumer group: commits with an earlier epoch", commitsWithEarlierEpoch(consumerProtocol, 0), earlierEpochAnswers("STALE_MEMBER_EPOCH"), ""},
	{"consumer group: transactions with an earlier epoch", commitsWithEarlierEpoch(consumerProtocol, 5), earlierEpochAnswers("ILLEGAL_GENERATION"), ""},
	{
		"consumer group: transactions with an earlier epoch in version 6", commitsWithEarlierEpoch(consumerProtocol, 6),
		earlierEpochAnswers("STALE_MEMBER_EPOCH"), "",
	},
	{"streams group: commits with an earlier epoch", commitsWithEarlierEpoch(streamsProtocol, 0), earlierEpochAnswers("STALE_MEMBER_EPOCH"), ""},
	{"streams group: transactions with an earlier epoch", commitsWithEarlierEpoch(streamsProtocol, 5), earlierEpochAnswers("ILLEGAL_GENERATION"), ""},
	{"streams group: a second instance", tasksOfSecondInstance, "[0:2 1:2] [0:2 1:2]", ""},
	{"pattern: 40 names", subscribeToNames(40), "NONE 2", ""},
	{"pattern: 900 names", subscribeToNames(900), "NONE 2", ""},
	{"pattern: invalid", subscribeWith("(?!a)b"), "INVALID_REGULAR_EXPRESSION", ""},
	{"pattern: many repetitions", subscribeWith(strings.Repeat("[ab]{1000}", 9)), "INVALID_REQUEST", "NONE"},
	{"share offsets: an unknown group", func(a *rawClient) string { return a.shareOffsetAnswers(a.group()) }, "" +
		"all: NONE; named: NONE 0:NONE:-1:-1 0:NONE:-1:-1; delete: GROUP_ID_NOT_FOUND; " +
		"alter: NONE NONE UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_OR_PARTITION; " +
		"all: NONE 0:NONE:0:0; named: NONE 0:NONE:0:0 0:NONE:-1:-1; delete: NONE NONE UNKNOWN_TOPIC_OR_PARTITION", ""},
	{"share offsets: a consumer group", func(a *rawClient) string {
		group := a.group()
		a.joinedModern(group, nil)
		return a.shareOffsetAnswers(group)
	}, "" +
		"all: NONE; named: NONE 0:NONE:-1:-1 0:NONE:-1:-1; delete: GROUP_ID_NOT_FOUND; alter: GROUP_ID_NOT_FOUND; " +
		"all: NONE; named: NONE 0:NONE:-1:-1 0:NONE:-1:-1; delete: GROUP_ID_NOT_FOUND", ""},
	{"share offsets: a group without a name", func(a *rawClient) string {
		return a.describeShareOffsets("", true) + "; " + a.alterShareOffsets("") + "; " + a.deleteShareOffsets("")
	}, "all: INVALID_GROUP_ID; alter: INVALID_GROUP_ID; delete: INVALID_GROUP_ID", "all: NONE; alter: INVALID_GROUP_ID; delete: INVALID_GROUP_ID"},
}

// repeatUntil calls done until it returns true.
func (a *rawClient) repeatUntil(what string, pause time.Duration, done func() bool) {
	a.t.Helper()
	for deadline := time.Now().Add(settleLimit); !done(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			a.t.Fatalf("waited in vain until %s", what)
		}
	}
}

// awaitCoordinators waits until the broker has loaded all 50 partitions of the offsets topic.
func (a *rawClient) awaitCoordinators() {
	a.t.Helper()
	for i := range 50 {
		group := string(rune('A' + i)) // consecutive letters belong to consecutive partitions
		a.repeatUntil("group "+group+" has a coordinator", 50*time.Millisecond, func() bool { return strings.HasPrefix(a.fetch(group, nil), "NONE") })
	}
}

// rawMember is a member of a consumer group or a Streams group. It accepts each assignment at once.
type rawMember struct {
	group, id string
	epoch     int32
	owned     []kmsg.TaskIDs // in a consumer group, at most one entry, with the partitions of the client's topic
	heartbeat func(*rawMember) (code int16)
}

// consumerProtocol returns a member that subscribes to the client's topic.
func consumerProtocol(a *rawClient, group string) *rawMember {
	return &rawMember{group: group, id: uniqueName(), heartbeat: func(m *rawMember) int16 {
		q := a.heartbeatRequest(m.group, m.epoch)
		q.MemberID, q.Topics = m.id, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, o := range m.owned {
			q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: a.id, Partitions: o.Partitions})
		}
		got := ask[*kmsg.ConsumerGroupHeartbeatResponse](a, q)
		if got.ErrorCode == 0 {
			m.epoch = got.MemberEpoch
		}
		if got.Assignment != nil {
			m.owned = nil
			for _, t := range got.Assignment.Topics {
				m.owned = append(m.owned, kmsg.TaskIDs{Partitions: t.Partitions})
			}
		}
		return got.ErrorCode
	}}
}

// streamsProtocol returns a member whose application reads the client's topic.
func streamsProtocol(a *rawClient, group string) *rawMember { return a.streamsMember(group, a.topic) }

// streamsMember returns the only thread of an instance. The application has a subtopology for each topic.
func (a *rawClient) streamsMember(group string, topics ...string) *rawMember {
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{}
	for i, topic := range topics {
		topology.Subtopologies = append(topology.Subtopologies, subtopology{SubtopologyID: fmt.Sprint(i), SourceTopics: []string{topic}})
	}
	return &rawMember{group: group, id: uniqueName(), heartbeat: func(m *rawMember) int16 {
		q := a.streamsJoin()
		q.Group, q.MemberID, q.MemberEpoch, q.InstanceID, q.ProcessID, q.Topology = m.group, m.id, m.epoch, nil, &m.id, nil
		if q.ActiveTasks = append(q.ActiveTasks, m.owned...); m.epoch == 0 {
			q.Topology = topology
		}
		got := ask[*kmsg.StreamsGroupHeartbeatResponse](a, q)
		if got.ErrorCode == 0 {
			m.epoch = got.MemberEpoch
		}
		if got.ActiveTasks != nil {
			m.owned = got.ActiveTasks
		}
		return got.ErrorCode
	}}
}

// share sends heartbeats until the members are at the same epoch, and each of them has the given number of partitions or tasks.
func (a *rawClient) share(each int, members ...*rawMember) {
	a.t.Helper()
	a.repeatUntil(fmt.Sprintf("each member has %d partitions", each), 50*time.Millisecond, func() bool {
		done := true
		for _, m := range members {
			code, n := m.heartbeat(m), 0
			if code != 0 && !kerr.TypedErrorForCode(code).Retriable {
				a.t.Fatalf("error of a heartbeat = %s, want none", named(code))
			}
			for _, o := range m.owned {
				n += len(o.Partitions)
			}
			done = done && n == each && m.epoch == members[0].epoch
		}
		return done
	})
}

func earlierEpochAnswers(refusal string) string {
	return fmt.Sprintf("kept: NONE; lost: %[1]s; both: %[1]s %[1]s; future: %[1]s; still kept: NONE; regained: %[1]s; present: NONE NONE", refusal)
}

// commitsWithEarlierEpoch returns a scenario in which a member loses one of two partitions, and gets it back (KIP-1251). The member
// commits with the given version of TxnOffsetCommit, or with OffsetCommit if the version is 0.
func commitsWithEarlierEpoch(protocol func(*rawClient, string) *rawMember, version int16) func(*rawClient) string {
	return func(a *rawClient) string {
		versions := kversion.V4_4_0()
		versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), version)
		a.client = connect(a.t, a.address, kgo.MaxVersions(versions), kgo.RequestTimeoutOverhead(settleLimit))
		x := &transactor{rawClient: a, name: a.group()}
		if got := x.init(nil); got != "NONE" {
			return "init: " + got
		}
		m, other := protocol(a, x.name), protocol(a, x.name)
		var answers []string
		commit := func(what string, epoch int32, partitions ...int32) {
			answers = append(answers, what+": "+x.commitAs(m, epoch, version > 0, partitions))
		}
		a.share(2, m)
		first := m.epoch
		a.share(1, m, other)
		kept, lost := m.owned[0].Partitions[0], other.owned[0].Partitions[0]
		commit("kept", first, kept)
		commit("lost", first, lost)
		commit("both", first, kept, lost)
		commit("future", m.epoch+1, kept)
		other.epoch = -1
		other.heartbeat(other)
		a.share(2, m)
		commit("still kept", first, kept)
		commit("regained", first, lost)
		commit("present", m.epoch, kept, lost)
		return strings.Join(answers, "; ")
	}
}

// commitAs commits offsets in the name of a member, and returns the error code of each partition.
func (x *transactor) commitAs(m *rawMember, epoch int32, inTransaction bool, partitions []int32) string {
	x.t.Helper()
	if !inTransaction {
		q := x.commitRequest(m.group, m.id, epoch)
		q.Topics[0].Partitions = slices.Repeat(q.Topics[0].Partitions, len(partitions))
		for i, p := range partitions {
			q.Topics[0].Partitions[i].Partition = p
		}
		return x.commit(q)
	}
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Group, q.MemberID, q.Generation = x.name, x.producer, x.epoch, m.group, m.id, epoch
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: x.topic, TopicID: x.id}}
	for _, p := range partitions {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p, Offset: 5, LeaderEpoch: -1})
	}
	return afterTemporaryErrors(x, func() string {
		var codes []string
		for _, p := range ask[*kmsg.TxnOffsetCommitResponse](x.rawClient, q).Topics[0].Partitions {
			codes = append(codes, named(p.ErrorCode))
		}
		return strings.Join(codes, " ")
	})
}

// tasksOfSecondInstance returns how many tasks of each subtopology two instances have, after the second one has joined.
func tasksOfSecondInstance(a *rawClient) string {
	group, topics := a.group(), []string{uniqueName(), uniqueName()}
	for _, topic := range topics {
		must(a.t, franz{a.address}, request{Op: "create", Topic: topic, Partitions: 4})
	}
	members := []*rawMember{a.streamsMember(group, topics...), a.streamsMember(group, topics...)}
	a.share(8, members[0])
	a.share(4, members...)
	counts := make([][]string, len(members))
	for i, m := range members {
		for _, o := range m.owned {
			counts[i] = append(counts[i], fmt.Sprintf("%s:%d", o.SubtopologyID, len(o.Partitions)))
		}
		slices.Sort(counts[i])
	}
	return fmt.Sprint(counts[0], counts[1])
}

// patternOfNames returns a pattern for one topic and for other names, n names in all.
func patternOfNames(topic string, n int) string {
	names := []string{topic}
	for len(names) < n {
		names = append(names, strings.TrimPrefix(uniqueName(), "asked-")+"-orders-of-the-region")
	}
	return "^(" + strings.Join(names, "|") + ")$"
}

// subscribeToNames returns a scenario in which a member subscribes with a pattern that lists n names. The scenario returns the
// error code, and the number of assigned partitions.
func subscribeToNames(n int) func(*rawClient) string {
	return func(a *rawClient) string {
		q := a.heartbeatRequest(a.group(), 0)
		q.SubscribedTopicNames, q.SubscribedTopicRegex = nil, new(patternOfNames(a.topic, n))
		var code int16
		partitions := 0
		a.repeatUntil("the member has partitions", 100*time.Millisecond, func() bool {
			got := ask[*kmsg.ConsumerGroupHeartbeatResponse](a, q)
			if code, q.MemberEpoch = got.ErrorCode, got.MemberEpoch; got.Assignment != nil && len(got.Assignment.Topics) > 0 {
				partitions = len(got.Assignment.Topics[0].Partitions)
			}
			return code != 0 || partitions > 0
		})
		return fmt.Sprint(named(code), " ", partitions)
	}
}

func subscribeWith(pattern string) func(*rawClient) string {
	return func(a *rawClient) string {
		return changedBeat(func(q *kmsg.ConsumerGroupHeartbeatRequest) { q.SubscribedTopicRegex = &pattern })(a)
	}
}

// shareOffsetAnswers describes and deletes the offsets of a share group, before and after it sets them. The requests name partition 0
// of the client's topic and an unknown topic. The request that sets the offsets also names partition 9, which does not exist.
func (a *rawClient) shareOffsetAnswers(group string) string {
	others := func() string {
		return a.describeShareOffsets(group, true) + "; " + a.describeShareOffsets(group, false) + "; " + a.deleteShareOffsets(group)
	}
	return others() + "; " + a.alterShareOffsets(group) + "; " + others()
}

// describeShareOffsets returns the error code of the group, and the number, error code, start offset and lag of each partition.
func (a *rawClient) describeShareOffsets(group string, all bool) string {
	q, text := kmsg.NewPtrDescribeShareGroupOffsetsRequest(), "all: "
	q.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}
	if !all {
		text = "named: "
		q.Groups[0].Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: a.topic, Partitions: []int32{0}}, {Topic: "nowhere", Partitions: []int32{0}}}
	}
	got := ask[*kmsg.DescribeShareGroupOffsetsResponse](a, q).Groups[0]
	text += named(got.ErrorCode)
	for _, t := range got.Topics {
		slices.SortFunc(t.Partitions, func(p, q kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) int {
			return cmp.Compare(p.Partition, q.Partition)
		})
		for _, p := range t.Partitions {
			text += fmt.Sprintf(" %d:%s:%d:%d", p.Partition, named(p.ErrorCode), p.StartOffset, p.Lag)
		}
	}
	return text
}

func (a *rawClient) alterShareOffsets(group string) string {
	type partitions = []kmsg.AlterShareGroupOffsetsRequestTopicPartition
	q := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	q.GroupID = group
	q.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: a.topic, Partitions: partitions{{}, {Partition: 9}}}, {Topic: "nowhere", Partitions: partitions{{}}}}
	got := ask[*kmsg.AlterShareGroupOffsetsResponse](a, q)
	codes := []string{}
	for _, t := range got.Topics {
		for _, p := range t.Partitions {
			codes = append(codes, named(p.ErrorCode))
		}
	}
	slices.Sort(codes) // Kafka may return the topics in another order
	return "alter: " + strings.Join(slices.Insert(codes, 0, named(got.ErrorCode)), " ")
}

func (a *rawClient) deleteShareOffsets(group string) string {
	q := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	q.GroupID, q.Topics = group, []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: a.topic}, {Topic: "nowhere"}}
	got := ask[*kmsg.DeleteShareGroupOffsetsResponse](a, q)
	codes := []string{}
	for _, t := range got.Topics {
		codes = append(codes, named(t.ErrorCode))
	}
	slices.Sort(codes)
	return "delete: " + strings.Join(slices.Insert(codes, 0, named(got.ErrorCode)), " ")
}

func TestOffsetsOfUnknownShareGroupNeedPermissionForTopic(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	a := newRawClientOf(t, startWithAuthorizer(t, "allow.everyone.if.no.acl.found", "true"))
	createACL(func(*kmsg.CreateACLsRequestCreation) {})(a) // for another user
	if got, want := a.describeShareOffsets(a.group(), false), "named: NONE 0:TOPIC_AUTHORIZATION_FAILED:-1:-1 0:NONE:-1:-1"; got != want {
		t.Errorf("answer = %s, want %s", got, want)
	}
}

func TestKIP848MemberSubscribesWithLongListOfNames(t *testing.T) {
	t.Parallel()
	eachClient(t, needs{modernGroups}, func(t *testing.T, k kind) {
		c := newTestGroup(t, 2)
		c.produce(5)
		c.awaitCommitted(c.join(k, request{Assignor: "range", Protocol: modern, Pattern: true, Topic: patternOfNames(c.topic, 40)}))
	})
}

// An application must not wait for records forever if the coordinator refuses its pattern.
func TestRefusedPatternReachesApplication(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	eachClient(t, needs{modernGroups}, func(t *testing.T, k kind) {
		topic := newTopic(t, 1) // franz-go joins only after it has found a matching topic
		for name, pattern := range map[string]string{
			"too complex": "^" + topic + "|" + strings.Repeat("[ab]{200}", 20), "too long": patternOfNames(topic, 1200), "invalid": "^(?!a)b",
		} {
			if k.name == "java" && len(pattern) > math.MaxInt16 {
				continue // the Java client cannot encode such a long string, so the broker never receives the pattern
			}
			t.Run(name, func(t *testing.T) {
				c := k.member(t, bootstrap)
				_, err := c.do(t.Context(), request{Op: "join", Group: uniqueName(), Assignor: "range", Protocol: modern, Pattern: true, Topic: pattern})
				for deadline := time.Now().Add(settleLimit); err == nil && time.Now().Before(deadline); {
					_, err = c.do(t.Context(), request{Op: "poll", Millis: 200, Count: 1})
				}
				t.Logf("%.300v", err)
				if err == nil {
					t.Error("the member has no error, want one")
				}
			})
		}
	})
}
