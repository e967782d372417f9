package clients

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// rawClient sends single requests, also invalid ones.
type rawClient struct {
	testedBroker

	t        *testing.T
	client   *kgo.Client
	topic    string
	id       [16]byte
	assignor string // in JoinGroup requests

	timeoutMillis int32 // session timeout and rebalance timeout of its members; 0 for 30 s
}

func (a *rawClient) timeout() int32 { return cmp.Or(a.timeoutMillis, 30_000) }

// connect returns a client that sends each request only once.
func connect(t *testing.T, bootstrap string, more ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.RequestRetries(0), kgo.ClientID("rawClient")}, more...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func newRawClient(t *testing.T) *rawClient {
	t.Helper()
	return newRawClientOf(t, bootstrap)
}

func newRawClientOf(t *testing.T, bootstrap string) *rawClient {
	t.Helper()
	a := &rawClient{t: t, client: connect(t, bootstrap), topic: uniqueName(), assignor: "range"}
	a.address = bootstrap
	must(t, franz{bootstrap}, request{Op: "create", Topic: a.topic, Partitions: 2})
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &a.topic}}
	coordinator := kmsg.NewPtrFindCoordinatorRequest()
	coordinator.CoordinatorKeys = []string{"any"}
	for deadline := time.Now().Add(settleLimit); ; time.Sleep(20 * time.Millisecond) {
		topic := ask[*kmsg.MetadataResponse](a, q).Topics[0]
		found := ask[*kmsg.FindCoordinatorResponse](a, coordinator).Coordinators[0]
		listed := ask[*kmsg.ListGroupsResponse](a, kmsg.NewPtrListGroupsRequest())
		if topic.ErrorCode == 0 && found.ErrorCode == 0 && listed.ErrorCode == 0 { // ListGroups fails while a coordinator loads its groups
			a.id = topic.TopicID
			return a
		}
		if time.Now().After(deadline) {
			t.Fatalf("error codes of the topic = %s, of the coordinator = %s, of the list of groups = %s, want NONE", named(topic.ErrorCode), named(found.ErrorCode), named(listed.ErrorCode))
		}
	}
}

// limitVersion sets the highest version of an API that the client may use.
func (a *rawClient) limitVersion(key kmsg.Key, version int16) {
	a.t.Helper()
	versions := kversion.V4_3_0()
	versions.SetMaxKeyVersion(key.Int16(), version)
	a.client = connect(a.t, a.address, kgo.MaxVersions(versions))
}

// inVersion returns a function that calls ask after it has limited the version of an API.
func inVersion(key kmsg.Key, version int16, ask func(*rawClient) string) func(*rawClient) string {
	return func(a *rawClient) string {
		a.limitVersion(key, version)
		return ask(a)
	}
}

func ask[A kmsg.Response](a *rawClient, q kmsg.Request) A {
	a.t.Helper()
	answer, err := a.client.SeedBrokers()[0].Request(a.t.Context(), q)
	if err != nil {
		a.t.Fatalf("answer to %T: error %v, want none", q, err)
	}
	return answer.(A)
}

func named(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

func (a *rawClient) group() string { return uniqueName() }

func uniqueName() string { return fmt.Sprintf("asked-%08x", rand.Uint32()) }

func (a *rawClient) joinRequest(group string) *kmsg.JoinGroupRequest {
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group, q.SessionTimeoutMillis, q.RebalanceTimeoutMillis, q.ProtocolType = group, a.timeout(), a.timeout(), "consumer"
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: a.assignor, Metadata: a.subscription()}}
	return q
}

func (a *rawClient) subscription() []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = []string{a.topic}
	return m.AppendTo(nil)
}

// joined forms a group with one member, and returns the member's id and the generation.
func (a *rawClient) joined(group string, instance *string) (member string, generation int32) {
	a.t.Helper()
	q := a.joinRequest(group)
	q.InstanceID = instance
	j := ask[*kmsg.JoinGroupResponse](a, q)
	if j.ErrorCode == kerr.MemberIDRequired.Code {
		q.MemberID = j.MemberID
		j = ask[*kmsg.JoinGroupResponse](a, q)
	}
	if j.ErrorCode != 0 {
		a.t.Fatalf("error of JoinGroup = %s, want none", named(j.ErrorCode))
	}
	s := a.syncRequest(group, j.MemberID, j.Generation)
	s.InstanceID = instance
	if code := ask[*kmsg.SyncGroupResponse](a, s).ErrorCode; code != 0 {
		a.t.Fatalf("error of SyncGroup = %s, want none", named(code))
	}
	return j.MemberID, j.Generation
}

func (a *rawClient) syncRequest(group, member string, generation int32) *kmsg.SyncGroupRequest {
	q := kmsg.NewPtrSyncGroupRequest()
	q.Group, q.MemberID, q.Generation = group, member, generation
	q.ProtocolType, q.Protocol = kmsg.StringPtr("consumer"), &a.assignor
	assignment := kmsg.NewConsumerMemberAssignment()
	assignment.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: a.topic, Partitions: []int32{0, 1}}}
	q.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member, MemberAssignment: assignment.AppendTo(nil)}}
	return q
}

func (a *rawClient) commitRequest(group, member string, generation int32) *kmsg.OffsetCommitRequest {
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Group, q.MemberID, q.Generation = group, member, generation
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset, p.Metadata = 5, kmsg.StringPtr("noted")
	q.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: a.topic, TopicID: a.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	return q
}

func (a *rawClient) commit(q *kmsg.OffsetCommitRequest) string {
	a.t.Helper()
	var codes []string
	for _, t := range ask[*kmsg.OffsetCommitResponse](a, q).Topics {
		for _, p := range t.Partitions {
			codes = append(codes, named(p.ErrorCode))
		}
	}
	return strings.Join(codes, " ")
}

// fetch asks for the committed offsets of partition 0, and of partition 9, which does not exist. It returns the error code of the group,
// and the number, error code and offset of each partition.
func (a *rawClient) fetch(group string, change func(*kmsg.OffsetFetchRequestGroup)) string {
	a.t.Helper()
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: a.topic, TopicID: a.id, Partitions: []int32{0, 9}}}
	if change != nil {
		change(&g)
	}
	q := kmsg.NewPtrOffsetFetchRequest()
	q.Groups = []kmsg.OffsetFetchRequestGroup{g}
	got := ask[*kmsg.OffsetFetchResponse](a, q).Groups[0]
	text := named(got.ErrorCode)
	for _, t := range got.Topics {
		for _, p := range t.Partitions {
			text += fmt.Sprintf(" %d:%s:%d", p.Partition, named(p.ErrorCode), p.Offset)
		}
	}
	return text
}

func (a *rawClient) heartbeatRequest(group string, epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = group, aMember, epoch
	if epoch == 0 {
		q.RebalanceTimeoutMillis, q.SubscribedTopicNames = a.timeout(), []string{a.topic}
		q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return q
}

func (a *rawClient) beat(q *kmsg.ConsumerGroupHeartbeatRequest) string {
	a.t.Helper()
	return named(ask[*kmsg.ConsumerGroupHeartbeatResponse](a, q).ErrorCode)
}

// aMember is a member id in the format that clients choose in the protocol of KIP-848.
const aMember = "kmM7mKKWQ2iSXnq8mAR2qA"

// joinedModern forms a KIP-848 group with one member, and returns the member's epoch.
func (a *rawClient) joinedModern(group string, instance *string) int32 {
	a.t.Helper()
	q := a.heartbeatRequest(group, 0)
	q.InstanceID = instance
	got := ask[*kmsg.ConsumerGroupHeartbeatResponse](a, q)
	if got.ErrorCode != 0 {
		a.t.Fatalf("error of the first ConsumerGroupHeartbeat = %s, want none", named(got.ErrorCode))
	}
	return got.MemberEpoch
}

func changedJoin(change func(*kmsg.JoinGroupRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		q := a.joinRequest(a.group())
		change(q)
		return named(ask[*kmsg.JoinGroupResponse](a, q).ErrorCode)
	}
}

// joinInto returns a function that changes a JoinGroup request, and sends it to a group that has a member.
func joinInto(change func(*kmsg.JoinGroupRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		a.joined(group, nil)
		q := a.joinRequest(group)
		change(q)
		return named(ask[*kmsg.JoinGroupResponse](a, q).ErrorCode)
	}
}

func changedSync(change func(*kmsg.SyncGroupRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		member, generation := a.joined(group, nil)
		q := a.syncRequest(group, member, generation)
		change(q)
		return named(ask[*kmsg.SyncGroupResponse](a, q).ErrorCode)
	}
}

func changedHeartbeat(change func(*kmsg.HeartbeatRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		q := kmsg.NewPtrHeartbeatRequest()
		q.Group = group
		q.MemberID, q.Generation = a.joined(group, nil)
		change(q)
		return named(ask[*kmsg.HeartbeatResponse](a, q).ErrorCode)
	}
}

func changedLeave(change func(*kmsg.LeaveGroupRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		q := kmsg.NewPtrLeaveGroupRequest()
		q.Group = group
		member, _ := a.joined(group, kmsg.StringPtr("one"))
		q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: member}}
		change(q)
		got := ask[*kmsg.LeaveGroupResponse](a, q)
		text := named(got.ErrorCode)
		for _, m := range got.Members {
			text += " " + named(m.ErrorCode)
		}
		return text
	}
}

func changedCommit(change func(*kmsg.OffsetCommitRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		member, generation := a.joined(group, kmsg.StringPtr("one"))
		q := a.commitRequest(group, member, generation)
		change(q)
		return a.commit(q)
	}
}

// changedBeat returns a function that changes the first heartbeat of a member, and sends it.
func changedBeat(change func(*kmsg.ConsumerGroupHeartbeatRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		q := a.heartbeatRequest(a.group(), 0)
		change(q)
		return a.beat(q)
	}
}

// laterBeat returns a function that changes the second heartbeat of a member, and sends it.
func laterBeat(change func(*kmsg.ConsumerGroupHeartbeatRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		q := a.heartbeatRequest(group, a.joinedModern(group, kmsg.StringPtr("one")))
		change(q)
		return a.beat(q)
	}
}

func modernCommit(change func(*kmsg.OffsetCommitRequest)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		q := a.commitRequest(group, aMember, a.joinedModern(group, nil))
		change(q)
		return a.commit(q)
	}
}

func modernFetch(change func(*kmsg.OffsetFetchRequestGroup)) func(*rawClient) string {
	return func(a *rawClient) string {
		group := a.group()
		epoch := a.joinedModern(group, nil)
		return a.fetch(group, func(g *kmsg.OffsetFetchRequestGroup) {
			g.MemberID, g.MemberEpoch = kmsg.StringPtr(aMember), epoch
			change(g)
		})
	}
}

// oldFetch is fetch for versions below 8, in which a request names a single group.
func oldFetch(a *rawClient) string {
	q := kmsg.NewPtrOffsetFetchRequest()
	q.Group, q.Topics = a.group(), []kmsg.OffsetFetchRequestTopic{{Topic: a.topic, Partitions: []int32{0, 9}}}
	got := ask[*kmsg.OffsetFetchResponse](a, q)
	text := named(got.ErrorCode)
	for _, p := range got.Topics[0].Partitions {
		text += fmt.Sprintf(" %d:%s:%d", p.Partition, named(p.ErrorCode), p.Offset)
	}
	return text
}
