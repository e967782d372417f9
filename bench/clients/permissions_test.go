package clients

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// The tests in this file need a broker with an authorizer and allow.everyone.if.no.acl.found=true. If TROUPE_CLIENTS_BOOTSTRAP is set, they
// use the broker at that address, and this broker must be new. Without authentication, all clients have the same principal. So the ACLs tell
// clients apart by their host. Clients at 127.0.0.1, which include Kafka's own nodes, may do everything. checkPermissions changes
// only the ACLs for testedHost.
const testedHost = "127.0.0.5"

// guardedBroker returns the address of a broker on which clients at 127.0.0.1 may do everything, and other clients nothing.
func guardedBroker(t *testing.T) string {
	t.Helper()
	address := startWithAuthorizer(t, "allow.everyone.if.no.acl.found", "true")
	openToThisHost(t, address)
	return address
}

// openToThisHost allows everything to the clients at 127.0.0.1. Other clients lose access, because
// allow.everyone.if.no.acl.found is only for resources without an ACL.
func openToThisHost(t *testing.T, address string) {
	t.Helper()
	allow(&rawClient{t: t, client: clientFrom(t, address, "127.0.0.1")}, "127.0.0.1", rightstest.All)
}

// clientFrom returns a client that connects from an address of this machine.
func clientFrom(t *testing.T, bootstrap, host string) *kgo.Client {
	t.Helper()
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
	return connect(t, bootstrap, kgo.Dialer(from.DialContext))
}

// grant replaces the ACLs for a host, and waits until the broker applies them.
func grant(a *rawClient, host string, rights []rightstest.Right) {
	a.t.Helper()
	remove := kmsg.NewPtrDeleteACLsRequest()
	filter := kmsg.NewDeleteACLsRequestFilter()
	filter.ResourceType, filter.ResourcePatternType, filter.Host, filter.Operation, filter.PermissionType = 1, 1, &host, 1, 1
	remove.Filters = []kmsg.DeleteACLsRequestFilter{filter}
	ask[*kmsg.DeleteACLsResponse](a, remove)
	allow(a, host, rights)
}

// addACLs creates ACLs, and fails the test if the broker refuses one of them.
func addACLs(a *rawClient, acls ...kmsg.CreateACLsRequestCreation) {
	a.t.Helper()
	create := kmsg.NewPtrCreateACLsRequest()
	create.Creations = acls
	for _, created := range ask[*kmsg.CreateACLsResponse](a, create).Results {
		if created.ErrorCode != 0 {
			a.t.Fatalf("creation of an ACL = %s, want no error", named(created.ErrorCode))
		}
	}
}

// allow adds ACLs for a host that has no others, and waits until the broker applies them.
func allow(a *rawClient, host string, rights []rightstest.Right) {
	a.t.Helper()
	var acls []kmsg.CreateACLsRequestCreation
	for _, r := range rights {
		name := "*"
		if r.On == wire.ResourceCluster {
			name = wire.ClusterResource.Name
		}
		acls = append(acls, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(r.On), ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:ANONYMOUS", Host: host, Operation: kmsg.ACLOperation(r.Operation), PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	addACLs(a, acls...)
	describe := kmsg.NewPtrDescribeACLsRequest()
	describe.ResourceType, describe.ResourcePatternType, describe.Host, describe.Operation, describe.PermissionType = 1, 1, &host, 1, 1
	for deadline := time.Now().Add(settleLimit); ; time.Sleep(10 * time.Millisecond) {
		// The number of ACLs is not enough: a broker of Apache Kafka may still list the same number of earlier ACLs.
		n, wanted := 0, 0
		for _, r := range ask[*kmsg.DescribeACLsResponse](a, describe).Resources {
			for _, acl := range r.ACLs {
				n++
				if slices.ContainsFunc(acls, func(c kmsg.CreateACLsRequestCreation) bool {
					return c.ResourceType == r.ResourceType && c.Operation == acl.Operation
				}) {
					wanted++
				}
			}
		}
		if n == len(rights) && wanted == n {
			return
		}
		if time.Now().After(deadline) {
			a.t.Fatalf("ACLs for %s = %d, of which %d are new; want only the %d new ones", host, n, wanted, len(rights))
		}
	}
}

// permissionRequests returns requests for the APIs that need a permission, except ShareAcknowledge, AlterShareGroupOffsets and
// DeleteShareGroupOffsets. The two topics and the group in the arguments must exist. DeleteTopics deletes the second topic, which no
// other request names. Many requests use the name "absent", for which the test creates nothing in advance.
func permissionRequests(topic string, id [16]byte, doomed, group string) []kmsg.Request {
	const none = "absent"
	name := &topic
	partitions := []int32{0}
	return []kmsg.Request{
		&kmsg.ProduceRequest{Acks: 1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: []byte{}}}}}},
		&kmsg.FetchRequest{ReplicaID: -1, ReplicaState: kmsg.FetchRequestReplicaState{ID: -1}, MaxBytes: 1, SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}}},
		&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}}},
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: name}}},
		&kmsg.OffsetCommitRequest{Group: none, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}},
		&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: id, Partitions: partitions}}}}},
		&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{none}},
		&kmsg.JoinGroupRequest{Group: none, SessionTimeoutMillis: 1}, &kmsg.HeartbeatRequest{Group: none},
		&kmsg.LeaveGroupRequest{Group: none}, &kmsg.SyncGroupRequest{Group: none, ProtocolType: name, Protocol: name},
		&kmsg.DescribeGroupsRequest{Groups: []string{none}},
		&kmsg.CreateTopicsRequest{TimeoutMillis: 1000, ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}},
		&kmsg.DeleteTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &doomed}}},
		&kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: none, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}}}},
		&kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1},
		&kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}},
		ofClient{&kmsg.AddPartitionsToTxnRequest{TransactionalID: none, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}}},
		&kmsg.AddOffsetsToTxnRequest{TransactionalID: none, Group: none}, &kmsg.EndTxnRequest{TransactionalID: none},
		&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 1, CoordinatorEpoch: -1, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: none, Partitions: partitions}}}}},
		&kmsg.TxnOffsetCommitRequest{TransactionalID: none, Group: none, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}},
		&kmsg.DescribeACLsRequest{ResourceType: 2, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
		&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: 2, ResourceName: none, ResourcePatternType: 3, Principal: "User:nobody", Host: "10.0.0.1", Operation: 3, PermissionType: 3,
		}}},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: 2, ResourceName: kmsg.StringPtr(none), ResourcePatternType: 3, Operation: 1, PermissionType: 1,
		}}},
		&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: 2, ResourceName: topic}, {ResourceType: 32, ResourceName: group}, {ResourceType: 4}}},
		// Type 8, a logger, is missing: Kafka refuses AlterConfigs for loggers even if the client has all permissions.
		alterConfigs(2, topic), alterConfigs(32, none), alterConfigs(4, "1"), alterConfigs(16, none),
		incrementalAlterConfigs(2, topic), incrementalAlterConfigs(32, none), incrementalAlterConfigs(4, "1"), incrementalAlterConfigs(8, "1"), incrementalAlterConfigs(16, none),
		&kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
			Dir: "/" + none, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: partitions}},
		}}},
		&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}},
		&kmsg.CreatePartitionsRequest{TimeoutMillis: 1000, ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 9}}},
		&kmsg.DeleteGroupsRequest{Groups: []string{none}},
		&kmsg.ElectLeadersRequest{TimeoutMillis: 1000, Topics: []kmsg.ElectLeadersRequestTopic{}},
		&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 1000}, &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 1000},
		&kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}},
		&kmsg.DescribeClientQuotasRequest{}, &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: none}}},
		&kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}}}},
		&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: none, Mechanism: 1}}},
		&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}},
		&kmsg.UpdateFeaturesRequest{TimeoutMillis: 1000, ValidateOnly: true}, &kmsg.DescribeClusterRequest{EndpointType: 1},
		&kmsg.UnregisterBrokerRequest{BrokerID: 77},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: partitions}}},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{none}}, &kmsg.ListTransactionsRequest{DurationFilterMillis: -1}, &kmsg.ListGroupsRequest{},
		&kmsg.ConsumerGroupHeartbeatRequest{Group: none, MemberID: aMember, RebalanceTimeoutMillis: 1, SubscribedTopicNames: []string{topic}, MemberEpoch: 7},
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{none}},
		&kmsg.StreamsGroupHeartbeatRequest{Group: none, MemberID: aMember, MemberEpoch: 7, Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{topic}}},
		}},
		&kmsg.StreamsGroupDescribeRequest{Groups: []string{none}},
		// ShareAcknowledge is missing: it needs a session, which only a client with all permissions can open.
		&kmsg.ShareGroupHeartbeatRequest{GroupID: none, MemberID: aMember, MemberEpoch: 7, SubscribedTopicNames: []string{topic}},
		&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{none}},
		&kmsg.ShareFetchRequest{GroupID: kmsg.StringPtr(none), MemberID: kmsg.StringPtr(aMember), MaxRecords: 1, MaxBytes: 1, Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)},
		}},
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: none, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{
			{Topic: topic, Partitions: partitions},
		}}}},
		&kmsg.ListConfigResourcesRequest{}, &kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}, ResponsePartitionLimit: 1},
	}
}

// ofClient is an AddPartitionsToTxn request of a client. Clients send at most version 3. Brokers send later
// versions, and need the permission ClusterAction on the cluster.
type ofClient struct {
	*kmsg.AddPartitionsToTxnRequest
}

// MaxVersion implements kmsg.Request.
func (ofClient) MaxVersion() int16 { return 3 }

func alterConfigs(of kmsg.ConfigResourceType, name string) kmsg.Request {
	return &kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: of, ResourceName: name}}}
}

func incrementalAlterConfigs(of kmsg.ConfigResourceType, name string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: of, ResourceName: name}}}
}

func TestRequestsNeedPermissionsAsInKafka(t *testing.T) {
	t.Parallel()
	checkPermissions(t, guardedBroker(t))
}

// All tests of permissions compare Troupe with the table rightstest.Kafka. This test checks the table itself.
func TestTableOfPermissionsMatchesApacheKafka(t *testing.T) {
	t.Parallel()
	if process == nil {
		t.Skip("TROUPE_CLIENTS_BOOTSTRAP is set: TestRequestsNeedPermissionsAsInKafka runs the same checks against the broker at that address")
	}
	address := apacheKafkaWithAuthorizer(t, "allow.everyone.if.no.acl.found=true")
	openToThisHost(t, address)
	checkPermissions(t, address)
}

// checkPermissions checks that a broker of Troupe or Apache Kafka asks for exactly the rights in the table rightstest.Kafka.
func checkPermissions(t *testing.T, address string) {
	t.Helper()
	admin, doomed := newRawClientOf(t, address), newRawClientOf(t, address).topic
	group, tested := admin.group(), clientFrom(t, address, testedHost)
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Topics = group, []kmsg.OffsetCommitRequestTopic{{
		Topic: admin.topic, TopicID: admin.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
	}}
	if code := ask[*kmsg.OffsetCommitResponse](admin, commit).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Fatalf("commit = %s, want no error", named(code))
	}
	refusals := func(q kmsg.Request, rights []rightstest.Right) []wire.ErrorCode {
		grant(admin, testedHost, rights)
		ctx, cancel := context.WithTimeout(t.Context(), settleLimit)
		defer cancel()
		answer, err := tested.SeedBrokers()[0].Request(ctx, q)
		if err != nil {
			t.Errorf("answer to %s = error %v, want an answer", kmsg.NameForKey(q.Key()), err)
		}
		return rightstest.Refusals(answer)
	}
	for _, q := range permissionRequests(admin.topic, admin.id, doomed, group) {
		name, need, listed := rightstest.KafkaNeed(q)
		if !listed {
			t.Errorf("rights for %s are missing in the table rightstest.Kafka", name)
		}
		if name == "ConsumerGroupDescribe" || name == "StreamsGroupDescribe" || name == "ShareGroupDescribe" {
			need.Rights = rightstest.Parse("Describe group") // the group has no members, so the answer names no topics
		}
		for missing, others := range need.Insufficient() {
			if codes := refusals(q, others); !slices.Contains(codes, rightstest.Refusal(missing.On)) {
				t.Errorf("%s without %s returned the refusals %v, want %v", name, missing, codes, rightstest.Refusal(missing.On))
			}
		}
		for of, rights := range need.Sufficient() {
			if codes := refusals(q, rights); codes != nil {
				t.Errorf("%s with %s returned %v, want no refusal", name, of, codes)
			}
		}
	}
}

// deny forbids an operation to all clients, also to those at 127.0.0.1.
func deny(t *testing.T, admin *kgo.Client, on wire.ResourceType, name string, o wire.Operation) {
	t.Helper()
	addACLs(&rawClient{t: t, client: admin}, kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceType(on), ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperation(o), PermissionType: kmsg.ACLPermissionTypeDeny,
	})
}

// A client without a permission must get an error, and not wait or retry for ever.
func TestEveryClientReportsMissingPermission(t *testing.T) {
	t.Parallel()
	address := guardedBroker(t)
	admin := clientFrom(t, address, "127.0.0.1")
	deny(t, admin, wire.ResourceTopic, "unwritable", wire.OperationWrite)
	deny(t, admin, wire.ResourceTopic, "unreadable", wire.OperationRead)
	for _, topic := range []string{"open", "unwritable", "unreadable"} {
		must(t, franz{address}, request{Op: "create", Topic: topic, Partitions: 1})
	}
	eachClient(t, nil, func(t *testing.T, k kind) {
		for _, step := range []struct {
			op, topic string
			allowed   bool
		}{
			{"produce", "open", true},
			{"produce", "unreadable", true},
			{"produce", "unwritable", false},
			{"consume", "open", true},
			{"consume", "unreadable", false},
		} {
			if step.op == "consume" && !k.can(consumes) {
				continue
			}
			c := k.open(t, address) // a new client, since some clients cannot be used after an error
			value := []byte("value")
			r := request{Op: step.op, Topic: step.topic, Codec: "none", Acks: "all", From: "beginning", Count: 1}
			if step.op == "produce" {
				r.Records = []record{{Timestamp: time.Now().UnixMilli(), Key: &value, Value: &value}}
			}
			_, err := c.do(t.Context(), r)
			if (err == nil) != step.allowed || err != nil && !mentionsPermission(err) {
				t.Errorf("%s of topic %s (allowed: %t): error = %v, want an authorization error unless it is allowed",
					step.op, step.topic, step.allowed, err)
			}
		}
	})
}

func mentionsPermission(err error) bool {
	text := strings.ToLower(fmt.Sprint(err))
	return strings.Contains(text, "authoriz") || strings.Contains(text, "not permitted")
}

// A member of a group gets none of the forbidden topics that match its regular expression. If it got them, each of its fetches would fail.
func TestPatternSelectsOnlyPermittedTopics(t *testing.T) {
	t.Parallel()
	const host = "127.0.0.6"
	address := guardedBroker(t)
	admin, hidden := newRawClientOf(t, address), newRawClientOf(t, address)
	deny(t, admin.client, wire.ResourceTopic, hidden.topic, wire.OperationDescribe)
	grant(admin, host, rightstest.Parse("Read group + Read topic"))
	member := &rawClient{t: t, client: clientFrom(t, address, host)}
	eventually(t, "the broker refuses to describe the hidden topic", func() bool {
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &hidden.topic}}
		return wire.ErrorCode(ask[*kmsg.MetadataResponse](member, metadata).Topics[0].ErrorCode) == wire.TopicAuthorizationFailed
	})
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group, q.MemberID, q.RebalanceTimeoutMillis = admin.group(), aMember, 30_000
	q.SubscribedTopicNames, q.Topics = []string{}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	q.SubscribedTopicRegex = kmsg.StringPtr(admin.topic + "|" + hidden.topic)
	var assigned []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic
	eventually(t, "the member has an assignment", func() bool {
		beat := ask[*kmsg.ConsumerGroupHeartbeatResponse](member, q)
		if beat.ErrorCode != 0 {
			t.Fatalf("heartbeat = %s, want no error", named(beat.ErrorCode))
		}
		next := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		next.Group, next.MemberID, next.MemberEpoch = q.Group, q.MemberID, beat.MemberEpoch
		if q = next; beat.Assignment != nil {
			assigned = beat.Assignment.Topics
		}
		return len(assigned) > 0
	})
	if len(assigned) != 1 || assigned[0].TopicID != admin.id {
		t.Errorf("topics that a member got for its regular expression = %v, want only %v", assigned, admin.id)
	}
}
