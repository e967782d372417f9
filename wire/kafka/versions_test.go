package kafka

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/wire"
)

// TestSupportedVersionsMatchKafka compares the highest version of each API with franz-go's table of Kafka 4.4.
func TestSupportedVersionsMatchKafka(t *testing.T) {
	newest := kversion.V4_4_0()
	for i := range apis {
		a := &apis[i]
		if most, ok := newest.LookupMaxKeyVersion(a.key); !ok || most != a.max {
			t.Errorf("highest version of %s = %d, want %d as in Kafka 4.4", a.name, a.max, most)
		}
		if name := kmsg.NameForKey(a.key); !strings.EqualFold(name, a.name) && name != "AlterPartitionAssignments" {
			t.Errorf("name of API key %d = %s, want %s as in kmsg", a.key, a.name, name)
		}
	}
	for _, absent := range []kmsg.Key{
		kmsg.ReadShareGroupState, kmsg.StreamsGroupTopologyDescriptionUpdate, kmsg.GetTelemetrySubscriptions,
	} {
		if apiOf(int16(absent)) != nil {
			t.Errorf("%s is advertised, want it left out, because Troupe does not support it", absent.Name())
		}
	}
}

// requestFor returns a valid request for the fake backend.
func requestFor(key int16, topic wire.Topic) kmsg.Request {
	name := topic.Name
	switch key {
	case 0:
		return produceOf(0, topic, 1, batchOf(3, 20))
	case 1:
		return fetchOf(0, topic, 0, 2)
	}
	q := kmsg.RequestForKey(key)
	switch q := q.(type) {
	case *kmsg.AlterReplicaLogDirsRequest:
		q.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: name, Partitions: []int32{0}}}}}
	case *kmsg.ListOffsetsRequest:
		q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: 0, Timestamp: -1}, {Partition: 1, Timestamp: -2}, {Partition: 9, Timestamp: -1},
		}}}
	case *kmsg.MetadataRequest:
		q.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}, {Topic: kmsg.StringPtr("not here")}}
	case *kmsg.ApiVersionsRequest:
		q.ClientSoftwareName, q.ClientSoftwareVersion = "test", "1.0"
	case *kmsg.CreateTopicsRequest:
		q.Topics = []kmsg.CreateTopicsRequestTopic{
			{Topic: "fresh", NumPartitions: 2, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: kmsg.StringPtr("1")}}},
			{Topic: name, NumPartitions: 1, ReplicationFactor: 1},
		}
	case *kmsg.DeleteTopicsRequest:
		q.TopicNames = []string{"nowhere"}
		q.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("nowhere")}, {TopicID: [16]byte{1}}}
	case *kmsg.DeleteRecordsRequest:
		q.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0, Offset: -1}, {Partition: 1, Offset: 99}}}}
	case *kmsg.OffsetForLeaderEpochRequest:
		q.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: 0, LeaderEpoch: 2}, {Partition: 7}}}}
	case *kmsg.DescribeConfigsRequest:
		q.IncludeSynonyms, q.IncludeDocumentation = true, true
		q.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}, {ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "77"}}
	case *kmsg.AlterConfigsRequest:
		q.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: kmsg.StringPtr("5")}}}}
	case *kmsg.IncrementalAlterConfigsRequest:
		q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Op: kmsg.IncrementalAlterConfigOpSet, Value: kmsg.StringPtr("5")}}}}
	case *kmsg.CreatePartitionsRequest:
		q.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 9}, {Topic: "nowhere", Count: 2}}
	case *kmsg.ElectLeadersRequest:
		q.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0, 9}}, {Topic: "nowhere", Partitions: []int32{0}}}
	case *kmsg.AlterPartitionAssignmentsRequest:
		q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 0, Replicas: []int32{1}}, {Partition: 1}}}}
	case *kmsg.DescribeQuorumRequest:
		q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: metadataLogName, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	case *kmsg.DescribeProducersRequest:
		q.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: name, Partitions: []int32{0, 9}}}
	case *kmsg.DescribeClusterRequest:
		q.EndpointType = 1
	default:
		fillTransactionRequest(q, topic)
		fillShareRequest(q, topic)
	}
	return q
}

// fakeBroker returns a backend with the topic orders, which has two partitions and two configs.
func fakeBroker() (*fakeBackend, wire.Topic) {
	b := newFakeBackend()
	topic := b.create("orders", 2)
	value := "604800000"
	b.configs[wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}] = []wire.ConfigEntry{
		{
			Name: "retention.ms", Value: &value, Source: wire.SourceDefault, Type: wire.TypeLong, Doc: "How long records are kept.",
			Synonyms: []wire.ConfigSynonym{{Name: "log.retention.ms", Value: &value, Source: wire.SourceDefault}},
		},
		{
			Name: "secret", Value: &value, Sensitive: true, Source: wire.SourceDynamicTopic, Type: wire.TypePassword,
			Synonyms: []wire.ConfigSynonym{{Name: "secret", Value: &value, Source: wire.SourceDynamicTopic}},
		},
	}
	return b, topic
}

func TestEveryVersionOfEveryAPIIsAnswered(t *testing.T) {
	backend, topic := fakeBroker()
	h := start(t, backend)
	client := h.dial(t)
	eachVersion(func(a *api, version int16) {
		q := requestFor(a.key, topic)
		q.SetVersion(version)
		if a.name == "ShareAcknowledge" {
			openShareSession(client, topic)
		}
		answer := reflect.ValueOf(client.ask(q)).Elem()
		lists := []string{"Topics", "Resources", "ApiKeys", "Dirs"}
		if a.key == 9 && version >= offsetsBatched {
			lists = []string{"Groups"}
		}
		if a.key == keyAddPartitionsToTxn && version >= addPartitionsToTxnByBroker {
			lists = []string{"Transactions"}
		}
		for _, list := range lists {
			f := answer.FieldByName(list)
			if f.IsValid() && f.Len() == 0 && a.name != "ListPartitionReassignments" && a.name != "DescribeAcls" { // the answers of these two APIs have empty lists
				t.Errorf("response to %s version %d has an empty list %s, want at least one element", a.name, version, list)
			}
		}
	})
}

// The server must answer requests in every supported version, whatever values their fields have.
func TestEveryVersionAnswersRandomRequests(t *testing.T) {
	backend, _ := fakeBroker()
	backend.autoErr = wire.UnknownTopicOrPartition
	h := start(t, backend)
	r := randomSource()
	eachVersion(func(a *api, version int16) {
		if a.key == keyFetch || a.name == "ShareFetch" {
			return // a fetch with random fields may wait for a long time
		}
		for range 5 {
			client := h.dial(t)
			q := kmsg.RequestForKey(a.key)
			q.SetVersion(version)
			fill(reflect.ValueOf(q).Elem(), r)
			if p, ok := q.(*kmsg.ProduceRequest); ok {
				p.Acks = -1
			}
			client.ask(q)
		}
	})
}

// The code of InitProducerId, for example, is in init_producer_id.go.
func TestEachAPIHasFileOfItsName(t *testing.T) {
	for i := range apis {
		var file strings.Builder
		for at, letter := range apis[i].name {
			if at > 0 && unicode.IsUpper(letter) {
				file.WriteByte('_')
			}
			file.WriteRune(unicode.ToLower(letter))
		}
		if _, err := os.Stat(file.String() + ".go"); err != nil {
			t.Errorf("file for API %s: %v, want %s.go", apis[i].name, err, file.String())
		}
	}
}
