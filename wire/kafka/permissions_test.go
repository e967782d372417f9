package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// A developer who adds an API must decide which permissions its clients need. The field api.action has these permissions.
func TestEveryAPINamesItsPermissions(t *testing.T) {
	for i := range apis {
		if action := apis[i].action; action == nil || action != rights.Free && action.String() == "" {
			t.Errorf("action of %s = %+v, want one that names the permissions that a client needs, or rights.Free", apis[i].name, action)
		}
	}
}

// permit changes the ACLs of the cluster.
func (b *fakeBackend) permit(p wire.Access) {
	b.change(func() {
		next := *b.view
		next.access = p
		b.view = &next
	})
}

// state describes everything that requests can change, and counts the requests to coordinators and the fetches.
func (b *fakeBackend) state() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	bytes := 0
	for _, l := range b.logs {
		bytes += len(l.bytes)
	}
	return fmt.Sprintf("topics %v, %d bytes, %d fetches, %d configurations, %d elections, %d moves, %d and %d requests, %d calls, metadata %d",
		len(b.view.topics), bytes, b.fetches, len(b.altered), len(b.elections), len(b.moves), len(b.groups.asked), len(b.transactions.asked), b.calls, b.view.security.Index())
}

// Each request must succeed if the client has the rights that the request needs, and no others. If one of these rights is missing,
// the request must fail with Kafka's error and change nothing, even if the client has all other rights.
func TestEveryAPINeedsExactlyItsPermissions(t *testing.T) {
	tested := map[string]bool{}
	eachVersion(func(a *api, version int16) {
		if a.key == keyProduce && version < produceTransactions || a.name == "DescribeLogDirs" && version < 3 {
			return // the version is not served, or its answer cannot have an error
		}
		backend, topic := fakeBroker()
		client := start(t, backend).dial(t)
		for _, q := range permissionRequests(a.key, topic) {
			q.SetVersion(version)
			name, need, listed := rightstest.KafkaNeed(q)
			if !listed {
				t.Errorf("rights for %s are missing in the table rightstest.Kafka, want those that Apache Kafka asks for", name)
			}
			tested[name] = true
			if a.key == keyAddPartitionsToTxn && version >= addPartitionsToTxnByBroker {
				need.Rights = append(need.Rights, rightstest.Parse("ClusterAction cluster")...)
			}
			permit := func(rights []rightstest.Right) {
				if a.name == "ShareAcknowledge" {
					backend.permit(nil)
					openShareSession(client, topic)
				}
				backend.permit(rightstest.Only(rights...))
			}
			for missing, others := range need.Insufficient() {
				permit(others)
				before := backend.state()
				codes := rightstest.Refusals(client.ask(q))
				if want := rightstest.Refusal(missing.On); !slices.Contains(codes, want) {
					t.Errorf("%s version %d without %s returned the refusals %v, want %v", name, version, missing, codes, want)
				}
				// For these APIs, the broker asks the coordinator before it checks all topics. So the result of state changes: it counts this request.
				if after := backend.state(); after != before && !slices.Contains([]string{"OffsetFetch", "ConsumerGroupDescribe", "ShareGroupDescribe", "StreamsGroupDescribe"}, a.name) {
					t.Errorf("%s version %d without %s changed the broker from %s to %s, want no change", name, version, missing, before, after)
				}
			}
			for of, rights := range need.Sufficient() {
				permit(rights)
				if codes := rightstest.Refusals(client.ask(q)); codes != nil {
					t.Errorf("%s version %d of a client with %s returned %v, want no refusal", name, version, of, codes)
				}
			}
		}
	})
	for name := range rightstest.Kafka {
		if !tested[name] {
			t.Errorf("the table rightstest.Kafka has rights for %s, but no request tests them", name)
		}
	}
}

// permissionRequests returns the requests with which an API is tested. If the permissions depend on the type of the resource, it returns a
// request for each type.
func permissionRequests(key int16, topic wire.Topic) (all []kmsg.Request) {
	names := map[kmsg.ConfigResourceType]string{
		kmsg.ConfigResourceTypeTopic: topic.Name, kmsg.ConfigResourceTypeGroupConfig: "billing", kmsg.ConfigResourceTypeBroker: "",
		kmsg.ConfigResourceTypeBrokerLogger: "77", kmsg.ConfigResourceTypeClientMetrics: "all",
	}
	switch q := permissionRequest(key, topic); q.(type) {
	case *kmsg.AlterConfigsRequest:
		for of, name := range names {
			all = append(all, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: of, ResourceName: name}}})
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for of, name := range names {
			all = append(all, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: of, ResourceName: name}}})
		}
	default:
		all = []kmsg.Request{q}
	}
	return all
}

// permissionRequest returns the request of requestFor, but with elements in the lists that requestFor leaves empty.
func permissionRequest(key int16, topic wire.Topic) kmsg.Request {
	q := requestFor(key, topic)
	switch q := q.(type) {
	case *kmsg.DeleteTopicsRequest:
		q.TopicNames, q.Topics = []string{topic.Name}, []kmsg.DeleteTopicsRequestTopic{{Topic: &topic.Name}}
	case *kmsg.DescribeTopicPartitionsRequest:
		q.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic.Name}}
	case *kmsg.DescribeConfigsRequest:
		q.Resources = append(q.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "billing"})
	case *kmsg.StreamsGroupHeartbeatRequest:
		return streamsJoin()
	case *kmsg.StreamsGroupDescribeRequest:
		q.Groups = []string{"streams"}
	case *kmsg.CreateACLsRequest:
		q.Creations = []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic.Name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}
	case *kmsg.DeleteACLsRequest:
		q.Filters = make([]kmsg.DeleteACLsRequestFilter, 1)
	case *kmsg.AlterClientQuotasRequest:
		q.Entries = []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}},
		}}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		q.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: "alice", Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32),
		}}
	}
	return q
}
