package kafka

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire/rights"
)

// api is one supported API.
type api struct {
	name     string
	key      int16
	min, max int16 // lowest and highest supported version
	shape    *shape
	action   *rights.Action      // permissions that the client needs
	serve    func(c *conn) error // answers c.request; an error closes the connection
	index    int                 // position in apis
	listsAll bool                // a request without topics is for all topics
}

// The keys of APIs that have special cases in this package.
const (
	keyProduce            = int16(kmsg.Produce)
	keyFetch              = int16(kmsg.Fetch)
	keyListOffsets        = int16(kmsg.ListOffsets)
	keyMetadata           = int16(kmsg.Metadata)
	keySASLHandshake      = int16(kmsg.SASLHandshake)
	keySASLAuthenticate   = int16(kmsg.SASLAuthenticate)
	keyAPIVersions        = int16(kmsg.ApiVersions)
	keyDeleteTopics       = int16(kmsg.DeleteTopics)
	keyInitProducerID     = int16(kmsg.InitProducerID)
	keyAddPartitionsToTxn = int16(kmsg.AddPartitionsToTxn)
	keyAddOffsetsToTxn    = int16(kmsg.AddOffsetsToTxn)
	keyEndTxn             = int16(kmsg.EndTxn)
	keyWriteTxnMarkers    = int16(kmsg.WriteTxnMarkers)
	keyTxnOffsetCommit    = int16(kmsg.TxnOffsetCommit)
	keyDescribeConfigs    = int16(kmsg.DescribeConfigs)
)

// apiTable has all supported APIs. The lowest version of each API is that of Kafka 4.0, and the highest version is that
// of Kafka 4.4. A client uses a feature if the broker lists the API for it. So an API must not be in this table before
// it works.
var apiTable = []api{
	// librdkafka before 2.8.1 compresses only if version 0 of Produce is supported. So versions 0 to 2 are listed, as in
	// Kafka (KAFKA-18659), but answered with UNSUPPORTED_VERSION.
	{
		name: "Produce", key: keyProduce, min: 0, max: 13, action: rights.Produce,
		shape: &produceShape, serve: (*conn).serveProduce,
	},
	{
		name: "Fetch", key: keyFetch, min: 4, max: 18, action: rights.Fetch,
		shape: &fetchShape, serve: (*conn).serveFetch,
	},
	{
		name: "ListOffsets", key: keyListOffsets, min: 1, max: 11, action: rights.ListOffsets,
		shape: &listOffsetsShape, serve: kmsgAPI((*conn).listOffsets),
	},
	{
		name: "Metadata", key: keyMetadata, min: 0, max: 13, action: rights.Metadata,
		shape: &metadataShape, listsAll: true, serve: kmsgAPI((*conn).metadata),
	},
	{
		name: "OffsetCommit", key: 8, min: 2, max: 10, action: rights.OffsetCommit,
		shape: &offsetCommitShape, serve: kmsgAPI((*conn).offsetCommit),
	},
	{
		name: "OffsetFetch", key: 9, min: 1, max: 10, action: rights.OffsetFetch,
		shape: &offsetFetchShape, serve: kmsgAPI((*conn).offsetFetch),
	},
	{
		name: "FindCoordinator", key: 10, min: 0, max: 6, action: rights.FindCoordinator,
		shape: &findCoordinatorShape, serve: kmsgAPI((*conn).findCoordinator),
	},
	{
		name: "JoinGroup", key: 11, min: 0, max: 9, action: rights.JoinGroup,
		shape: &joinGroupShape, serve: kmsgAPI((*conn).joinGroup),
	},
	{
		name: "Heartbeat", key: 12, min: 0, max: 4, action: rights.Heartbeat,
		shape: &heartbeatShape, serve: kmsgAPI((*conn).heartbeat),
	},
	{
		name: "LeaveGroup", key: 13, min: 0, max: 5, action: rights.LeaveGroup,
		shape: &leaveGroupShape, serve: kmsgAPI((*conn).leaveGroup),
	},
	{
		name: "SyncGroup", key: 14, min: 0, max: 5, action: rights.SyncGroup,
		shape: &syncGroupShape, serve: kmsgAPI((*conn).syncGroup),
	},
	{
		name: "DescribeGroups", key: 15, min: 0, max: 6, action: rights.DescribeGroups,
		shape: &describeGroupsShape, serve: kmsgAPI((*conn).describeGroups),
	},
	{
		name: "ListGroups", key: 16, min: 0, max: 5, action: rights.ListGroups,
		shape: &listGroupsShape, serve: kmsgAPI((*conn).listGroups),
	},
	{
		name: "SaslHandshake", key: keySASLHandshake, min: 0, max: 1, action: rights.Free,
		shape: &saslHandshakeShape, serve: (*conn).serveSASLHandshake,
	},
	{
		name: "ApiVersions", key: keyAPIVersions, min: 0, max: 5, action: rights.Free,
		shape: &apiVersionsShape, serve: (*conn).serveAPIVersions,
	},
	{
		name: "CreateTopics", key: 19, min: 2, max: 7, action: rights.CreateTopics,
		shape: &createTopicsShape, serve: kmsgAPI((*conn).createTopics),
	},
	{
		name: "DeleteTopics", key: keyDeleteTopics, min: 1, max: 6, action: rights.DeleteTopics,
		shape: &deleteTopicsShape, serve: kmsgAPI((*conn).deleteTopics),
	},
	{
		name: "DeleteRecords", key: 21, min: 0, max: 2, action: rights.DeleteRecords,
		shape: &deleteRecordsShape, serve: kmsgAPI((*conn).deleteRecords),
	},
	{
		name: "InitProducerId", key: keyInitProducerID, min: 0, max: 5, action: rights.InitProducerID,
		shape: &initProducerIDShape, serve: kmsgAPI((*conn).initProducerID),
	},
	{
		name: "OffsetForLeaderEpoch", key: 23, min: 2, max: 4, action: rights.OffsetForLeaderEpoch,
		shape: &offsetForLeaderEpochShape, serve: kmsgAPI((*conn).offsetForLeaderEpoch),
	},
	{
		name: "AddPartitionsToTxn", key: keyAddPartitionsToTxn, min: 0, max: 5, action: rights.AddPartitionsToTxn,
		shape: &addPartitionsToTxnShape, serve: kmsgAPI((*conn).addPartitionsToTxn),
	},
	{
		name: "AddOffsetsToTxn", key: keyAddOffsetsToTxn, min: 0, max: 4, action: rights.AddOffsetsToTxn,
		shape: &addOffsetsToTxnShape, serve: kmsgAPI((*conn).addOffsetsToTxn),
	},
	{
		name: "EndTxn", key: keyEndTxn, min: 0, max: 5, action: rights.EndTxn,
		shape: &endTxnShape, serve: kmsgAPI((*conn).endTxn),
	},
	{
		name: "WriteTxnMarkers", key: keyWriteTxnMarkers, min: 1, max: 2, action: rights.WriteTxnMarkers,
		shape: &writeTxnMarkersShape, serve: kmsgAPI((*conn).writeTxnMarkers),
	},
	{
		name: "TxnOffsetCommit", key: keyTxnOffsetCommit, min: 0, max: 6, action: rights.TxnOffsetCommit,
		shape: &txnOffsetCommitShape, serve: kmsgAPI((*conn).txnOffsetCommit),
	},
	{
		name: "DescribeAcls", key: 29, min: 1, max: 3, action: rights.DescribeACLs,
		shape: &describeAclsShape, serve: kmsgAPI((*conn).describeAcls),
	},
	{
		name: "CreateAcls", key: 30, min: 1, max: 3, action: rights.CreateACLs,
		shape: &createAclsShape, serve: kmsgAPI((*conn).createAcls),
	},
	{
		name: "DeleteAcls", key: 31, min: 1, max: 3, action: rights.DeleteACLs,
		shape: &deleteAclsShape, serve: kmsgAPI((*conn).deleteAcls),
	},
	{
		name: "DescribeConfigs", key: keyDescribeConfigs, min: 1, max: 4, action: rights.DescribeConfigs,
		shape: &describeConfigsShape, serve: kmsgAPI((*conn).describeConfigs),
	},
	{
		name: "AlterConfigs", key: 33, min: 0, max: 2, action: rights.AlterConfigs,
		shape: &alterConfigsShape, serve: kmsgAPI((*conn).alterConfigs),
	},
	{
		name: "AlterReplicaLogDirs", key: 34, min: 1, max: 2, action: rights.MoveToLogDir,
		shape: &alterReplicaLogDirsShape, serve: kmsgAPI((*conn).alterReplicaLogDirs),
	},
	{
		name: "DescribeLogDirs", key: 35, min: 1, max: 5, action: rights.DescribeLogDirs,
		shape: &describeLogDirsShape, listsAll: true, serve: kmsgAPI((*conn).describeLogDirs),
	},
	{
		name: "SaslAuthenticate", key: keySASLAuthenticate, min: 0, max: 2, action: rights.Free,
		shape: &saslAuthenticateShape, serve: (*conn).serveSASLAuthenticate,
	},
	{
		name: "CreatePartitions", key: 37, min: 0, max: 3, action: rights.CreatePartitions,
		shape: &createPartitionsShape, serve: kmsgAPI((*conn).createPartitions),
	},
	{
		name: "CreateDelegationToken", key: 38, min: 1, max: 3, action: rights.Free,
		shape: &createDelegationTokenShape, serve: kmsgAPI((*conn).createDelegationToken),
	},
	{
		name: "RenewDelegationToken", key: 39, min: 1, max: 2, action: rights.Free,
		shape: &renewDelegationTokenShape, serve: kmsgAPI((*conn).renewDelegationToken),
	},
	{
		name: "ExpireDelegationToken", key: 40, min: 1, max: 2, action: rights.Free,
		shape: &expireDelegationTokenShape, serve: kmsgAPI((*conn).expireDelegationToken),
	},
	{
		name: "DescribeDelegationToken", key: 41, min: 1, max: 3, action: rights.Free,
		shape: &describeDelegationTokenShape, serve: kmsgAPI((*conn).describeDelegationToken),
	},
	{
		name: "DeleteGroups", key: 42, min: 0, max: 3, action: rights.DeleteGroups,
		shape: &deleteGroupsShape, serve: kmsgAPI((*conn).deleteGroups),
	},
	{
		name: "ElectLeaders", key: 43, min: 0, max: 2, action: rights.ElectLeaders,
		shape: &electLeadersShape, serve: kmsgAPI((*conn).electLeaders),
	},
	{
		name: "IncrementalAlterConfigs", key: 44, min: 0, max: 1, action: rights.AlterConfigs,
		shape: &incrementalAlterConfigsShape, serve: kmsgAPI((*conn).incrementalAlterConfigs),
	},
	{
		name: "AlterPartitionReassignments", key: 45, min: 0, max: 1, action: rights.Reassign,
		shape: &alterPartitionReassignmentsShape, serve: kmsgAPI((*conn).alterPartitionReassignments),
	},
	{
		name: "ListPartitionReassignments", key: 46, min: 0, max: 0, action: rights.ListReassignments,
		shape: &listPartitionReassignmentsShape, serve: kmsgAPI((*conn).listPartitionReassignments),
	},
	{
		name: "OffsetDelete", key: 47, min: 0, max: 0, action: rights.OffsetDelete,
		shape: &offsetDeleteShape, serve: kmsgAPI((*conn).offsetDelete),
	},
	{
		name: "DescribeClientQuotas", key: 48, min: 0, max: 1, action: rights.DescribeClientQuotas,
		shape: &describeClientQuotasShape, serve: kmsgAPI((*conn).describeClientQuotas),
	},
	{
		name: "AlterClientQuotas", key: 49, min: 0, max: 1, action: rights.AlterClientQuotas,
		shape: &alterClientQuotasShape, serve: kmsgAPI((*conn).alterClientQuotas),
	},
	{
		name: "DescribeUserScramCredentials", key: 50, min: 0, max: 0, action: rights.DescribeCredentials,
		shape: &describeUserScramCredentialsShape, serve: kmsgAPI((*conn).describeUserScramCredentials),
	},
	{
		name: "AlterUserScramCredentials", key: 51, min: 0, max: 0, action: rights.AlterCredentials,
		shape: &alterUserScramCredentialsShape, serve: kmsgAPI((*conn).alterUserScramCredentials),
	},
	{
		name: "DescribeQuorum", key: 55, min: 0, max: 2, action: rights.DescribeQuorum,
		shape: &describeQuorumShape, serve: kmsgAPI((*conn).describeQuorum),
	},
	{
		name: "UpdateFeatures", key: 57, min: 0, max: 2, action: rights.UpdateFeatures,
		shape: &updateFeaturesShape, serve: kmsgAPI((*conn).updateFeatures),
	},
	{
		name: "DescribeCluster", key: 60, min: 0, max: 2, action: rights.DescribeCluster,
		shape: &describeClusterShape, serve: kmsgAPI((*conn).describeCluster),
	},
	{
		name: "DescribeProducers", key: 61, min: 0, max: 0, action: rights.DescribeProducers,
		shape: &describeProducersShape, serve: kmsgAPI((*conn).describeProducers),
	},
	{
		name: "UnregisterBroker", key: 64, min: 0, max: 0, action: rights.RemoveBroker,
		shape: &unregisterBrokerShape, serve: kmsgAPI((*conn).unregisterBroker),
	},
	{
		name: "DescribeTransactions", key: 65, min: 0, max: 0, action: rights.DescribeTransactions,
		shape: &describeTransactionsShape, serve: kmsgAPI((*conn).describeTransactions),
	},
	{
		name: "ListTransactions", key: 66, min: 0, max: 2, action: rights.ListTransactions,
		shape: &listTransactionsShape, serve: kmsgAPI((*conn).listTransactions),
	},
	{
		name: "ConsumerGroupHeartbeat", key: 68, min: 0, max: 1, action: rights.ConsumerGroupHeartbeat,
		shape: &consumerGroupHeartbeatShape, serve: kmsgAPI((*conn).consumerGroupHeartbeat),
	},
	{
		name: "ConsumerGroupDescribe", key: 69, min: 0, max: 1, action: rights.ConsumerGroupDescribe,
		shape: &consumerGroupDescribeShape, serve: kmsgAPI((*conn).consumerGroupDescribe),
	},
	{
		name: "ShareGroupHeartbeat", key: 76, min: 1, max: 1, action: rights.ShareGroupHeartbeat,
		shape: &shareGroupHeartbeatShape, serve: kmsgAPI((*conn).shareGroupHeartbeat),
	},
	{
		name: "ShareGroupDescribe", key: 77, min: 1, max: 1, action: rights.ShareGroupDescribe,
		shape: &shareGroupDescribeShape, serve: kmsgAPI((*conn).shareGroupDescribe),
	},
	{
		name: "ShareFetch", key: 78, min: 1, max: 2, action: rights.ShareFetch,
		shape: &shareFetchShape, serve: (*conn).serveShareFetch,
	},
	{
		name: "ShareAcknowledge", key: 79, min: 1, max: 2, action: rights.ShareAcknowledge,
		shape: &shareAcknowledgeShape, serve: kmsgAPI((*conn).shareAcknowledge),
	},
	{
		name: "StreamsGroupHeartbeat", key: 88, min: 0, max: 1, action: rights.StreamsGroupHeartbeat,
		shape: &streamsGroupHeartbeatShape, serve: kmsgAPI((*conn).streamsGroupHeartbeat),
	},
	{
		name: "StreamsGroupDescribe", key: 89, min: 0, max: 1, action: rights.StreamsGroupDescribe,
		shape: &streamsGroupDescribeShape, serve: kmsgAPI((*conn).streamsGroupDescribe),
	},
	{
		name: "DescribeShareGroupOffsets", key: 90, min: 0, max: 1, action: rights.DescribeShareGroupOffsets,
		shape: &describeShareGroupOffsetsShape, serve: kmsgAPI((*conn).describeShareGroupOffsets),
	},
	{
		name: "AlterShareGroupOffsets", key: 91, min: 0, max: 0, action: rights.AlterShareGroupOffsets,
		shape: &alterShareGroupOffsetsShape, serve: kmsgAPI((*conn).alterShareGroupOffsets),
	},
	{
		name: "DeleteShareGroupOffsets", key: 92, min: 0, max: 0, action: rights.DeleteShareGroupOffsets,
		shape: &deleteShareGroupOffsetsShape, serve: kmsgAPI((*conn).deleteShareGroupOffsets),
	},
	{
		name: "ListConfigResources", key: 74, min: 0, max: 1, action: rights.ListConfigResources,
		shape: &listConfigResourcesShape, serve: kmsgAPI((*conn).listConfigResources),
	},
	{
		name: "DescribeTopicPartitions", key: 75, min: 0, max: 0, action: rights.DescribeTopics,
		shape: &describeTopicPartitionsShape, serve: kmsgAPI((*conn).describeTopicPartitions),
	},
}

// apis is apiTable, once init has run. The code reads only apis. If serveAPIVersions read apiTable, which refers to it,
// the compiler would report an initialization cycle.
var apis []api

// byKey has the supported APIs by key; nil for all others.
var byKey [kmsg.MaxKey + 1]*api

func init() {
	apis = apiTable
	for i := range apis {
		apis[i].index = i
		byKey[apis[i].key] = &apis[i]
	}
}

func apiOf(key int16) *api {
	if key < 0 || int(key) >= len(byKey) {
		return nil
	}
	return byKey[key]
}

// Advertised is one supported API with its lowest and highest version.
type Advertised struct {
	Name     string
	Key      int16
	Min, Max int16
	Needs    string // permissions that the client needs
}

// APIs returns the supported APIs in the order of their keys. wire/KAFKA.md has the same list.
func APIs() []Advertised {
	list := make([]Advertised, 0, len(apis))
	for _, a := range apis {
		list = append(list, Advertised{Name: a.name, Key: a.key, Min: a.min, Max: a.max, Needs: a.action.String()})
	}
	slices.SortFunc(list, func(a, b Advertised) int { return cmp.Compare(a.Key, b.Key) })
	return list
}

// supports reports whether the API has the version.
func (a *api) supports(version int16) bool { return version >= a.min && version <= a.max }

// refuseVersion closes the connection of a client that uses an unsupported version, as Kafka does. Only ApiVersions is answered:
// serveAPIVersions returns the versions that the client may use.
func (c *conn) refuseVersion() error {
	r := &c.request
	if r.api.key == keyAPIVersions {
		return nil
	}
	c.refuse(badVersion, fmt.Errorf("version %d of %s is not supported", r.version, r.api.name))
	return errClose
}
