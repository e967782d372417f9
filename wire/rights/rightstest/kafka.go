package rightstest

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// Kafka is a table with the rights that Apache Kafka 4.4 asks for, by API. The tests fail for an API without an entry. So an
// API that needs no rights has an empty entry. Where the rights depend on the type of the resource, each type has an entry.
// bench/clients compares the table with a real broker.
var Kafka = map[string]string{
	"Produce": "Write topic", "Fetch": "Read topic", "ListOffsets": "Describe topic", "Metadata": "Describe topic",
	"OffsetCommit": "Read group + Read topic", "OffsetFetch": "Describe group + Describe topic", "FindCoordinator": "Describe group",
	"JoinGroup": "Read group", "Heartbeat": "Read group", "LeaveGroup": "Read group", "SyncGroup": "Read group",
	"DescribeGroups": "Describe group", "CreateTopics": "Create topic | Create cluster", "DeleteTopics": "Delete topic | Delete cluster",
	"DeleteRecords": "Delete topic", "InitProducerId": "IdempotentWrite cluster | Write topic",
	"OffsetForLeaderEpoch": "Describe topic | ClusterAction cluster",
	"AddPartitionsToTxn":   "Write transactional id + Write topic", "AddOffsetsToTxn": "Write transactional id + Read group",
	"EndTxn": "Write transactional id", "WriteTxnMarkers": "Alter cluster | ClusterAction cluster",
	"TxnOffsetCommit":     "Write transactional id + Read group + Read topic",
	"DescribeConfigs":     "DescribeConfigs topic + DescribeConfigs group + DescribeConfigs cluster",
	"AlterReplicaLogDirs": "Alter cluster", "DescribeLogDirs": "Describe cluster",
	"CreatePartitions": "Alter topic", "DeleteGroups": "Delete group", "ElectLeaders": "Alter cluster",
	"AlterPartitionReassignments": "Alter cluster", "ListPartitionReassignments": "Describe cluster", "OffsetDelete": "Delete group + Read topic",
	"DescribeQuorum": "Describe cluster", "UpdateFeatures": "Alter cluster", "UnregisterBroker": "Alter cluster", "DescribeProducers": "Read topic",
	"DescribeTransactions": "Describe transactional id", "ConsumerGroupHeartbeat": "Read group + Describe topic",
	"StreamsGroupHeartbeat": "Read group + Describe topic", "StreamsGroupDescribe": "Describe group + Describe topic",
	"ShareGroupHeartbeat": "Read group + Describe topic", "ShareGroupDescribe": "Describe group + Describe topic",
	"ShareFetch": "Read group + Read topic", "ShareAcknowledge": "Read group + Read topic",
	"DescribeShareGroupOffsets": "Describe group + Describe topic", "AlterShareGroupOffsets": "Read group + Read topic",
	"DeleteShareGroupOffsets": "Delete group + Read topic",
	"ConsumerGroupDescribe":   "Describe group + Describe topic", "ListConfigResources": "DescribeConfigs cluster", "DescribeTopicPartitions": "Describe topic",
	"DescribeAcls": "Describe cluster", "CreateAcls": "Alter cluster", "DeleteAcls": "Alter cluster",
	"DescribeClientQuotas": "DescribeConfigs cluster", "AlterClientQuotas": "AlterConfigs cluster",
	"DescribeUserScramCredentials": "Describe cluster", "AlterUserScramCredentials": "Alter cluster",

	"AlterConfigs of TOPIC": "AlterConfigs topic", "IncrementalAlterConfigs of TOPIC": "AlterConfigs topic",
	"AlterConfigs of GROUP_CONFIG": "AlterConfigs group", "IncrementalAlterConfigs of GROUP_CONFIG": "AlterConfigs group",
	"AlterConfigs of BROKER": "AlterConfigs cluster", "IncrementalAlterConfigs of BROKER": "AlterConfigs cluster",
	"AlterConfigs of BROKER_LOGGER": "AlterConfigs cluster", "IncrementalAlterConfigs of BROKER_LOGGER": "AlterConfigs cluster",
	"AlterConfigs of CLIENT_METRICS": "AlterConfigs cluster", "IncrementalAlterConfigs of CLIENT_METRICS": "AlterConfigs cluster",

	"ApiVersions": "", "SaslHandshake": "", "SaslAuthenticate": "", "DescribeCluster": "",
	"ListGroups": "", "ListTransactions": "", // the answers leave out what the client may not see
	"CreateDelegationToken": "", "RenewDelegationToken": "", "ExpireDelegationToken": "", "DescribeDelegationToken": "", // Troupe has no delegation tokens
}

var refusals = map[wire.ResourceType]wire.ErrorCode{
	wire.ResourceTopic: wire.TopicAuthorizationFailed, wire.ResourceGroup: wire.GroupAuthorizationFailed,
	wire.ResourceCluster: wire.ClusterAuthorizationFailed, wire.ResourceTransactionalID: wire.TransactionalIDAuthorizationFailed,
}

// KafkaNeed returns the name of a request's entry in the table Kafka, and the rights there. It returns false if the table lacks the request.
func KafkaNeed(q kmsg.Request) (name string, need Need, ok bool) {
	// In package kmsg, some API names differ from Kafka's in upper and lower case. One name has another word.
	name = strings.Replace(kmsg.NameForKey(q.Key()), "PartitionAssignments", "PartitionReassignments", 1)
	switch q := q.(type) {
	case *kmsg.AlterConfigsRequest:
		name += " of " + q.Resources[0].ResourceType.String()
	case *kmsg.IncrementalAlterConfigsRequest:
		name += " of " + q.Resources[0].ResourceType.String()
	}
	for entry, rights := range Kafka {
		if strings.EqualFold(entry, name) {
			return entry, ParseNeed(rights), true
		}
	}
	return name, Need{}, false
}

// Refusal returns the error code for a missing right on resources of a type.
func Refusal(on wire.ResourceType) wire.ErrorCode { return refusals[on] }

// Refusals returns the error codes for missing rights in a response of package kmsg.
func Refusals(answer any) []wire.ErrorCode { return refusalsIn(reflect.ValueOf(answer)) }

func refusalsIn(v reflect.Value) (codes []wire.ErrorCode) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return refusalsIn(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = append(codes, refusalsIn(v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Name != "ErrorCode" {
				codes = append(codes, refusalsIn(v.Field(i))...)
			} else if code := wire.ErrorCode(v.Field(i).Int()); slices.Contains(slices.Collect(maps.Values(refusals)), code) {
				codes = append(codes, code)
			}
		}
	default:
	}
	return codes
}
