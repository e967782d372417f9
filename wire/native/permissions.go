package native

import (
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// The table actions has the permissions that a client needs for each kind of request. The listener refuses all other kinds.
var actions = [wire.MaxClientKind + 1]*rights.Action{
	wire.KindPing:              rights.Free,
	wire.KindAuthenticate:      rights.Free,
	wire.KindProduce:           rights.Produce,
	wire.KindFetch:             rights.Fetch,
	wire.KindListOffsets:       rights.ListOffsets,
	wire.KindOffsetForEpoch:    rights.OffsetForLeaderEpoch,
	wire.KindAppendTimes:       rights.ListOffsets,
	wire.KindDeleteRecords:     rights.DeleteRecords,
	wire.KindDescribeProducers: rights.DescribeProducers,

	wire.KindMetadata:         rights.Metadata,
	wire.KindCreateTopics:     rights.CreateTopics,
	wire.KindDeleteTopics:     rights.DeleteTopics,
	wire.KindCreatePartitions: rights.CreatePartitions,
	wire.KindDescribeConfigs:  rights.DescribeConfigs,
	wire.KindAlterConfigs:     rights.AlterConfigs,

	wire.KindConsumerHeartbeat: rights.ConsumerGroupHeartbeat,
	wire.KindLeaveGroup:        rights.LeaveGroup,
	wire.KindCommitOffsets:     rights.OffsetCommit,
	wire.KindFetchOffsets:      rights.OffsetFetch,
	wire.KindDeleteOffsets:     rights.OffsetDelete,
	wire.KindListGroups:        rights.ListGroups,
	wire.KindDescribeGroup:     rights.ConsumerGroupDescribe,
	wire.KindGroupHistory:      rights.GroupHistory,
	wire.KindExplain:           rights.Explain,
	wire.KindDeleteGroup:       rights.DeleteGroups,

	wire.KindShareHeartbeat:       rights.ShareGroupHeartbeat,
	wire.KindShareFetch:           rights.ShareFetch,
	wire.KindShareAcknowledge:     rights.ShareAcknowledge,
	wire.KindDescribeShareOffsets: rights.DescribeShareGroupOffsets,
	wire.KindAlterShareOffsets:    rights.AlterShareGroupOffsets,
	wire.KindDeleteShareOffsets:   rights.DeleteShareGroupOffsets,
	wire.KindShareProgress:        rights.DescribeShareGroupOffsets,

	wire.KindInitProducerID:      rights.InitProducerID,
	wire.KindInitTransactions:    rights.InitProducerID,
	wire.KindAddPartitions:       rights.AddPartitionsToTxn,
	wire.KindAddGroupOffsets:     rights.AddOffsetsToTxn,
	wire.KindEndTransaction:      rights.EndTxn,
	wire.KindDescribeTransaction: rights.DescribeTransactions,
	wire.KindListTransactions:    rights.ListTransactions,
	wire.KindWriteMarkers:        rights.WriteTxnMarkers,

	wire.KindDescribeCluster:    rights.DescribeQuorum,
	wire.KindClusterHealth:      rights.ClusterHealth,
	wire.KindClusterReport:      rights.ClusterReport,
	wire.KindListClients:        rights.ListClients,
	wire.KindListActors:         rights.ListActors,
	wire.KindDescribeLogDirs:    rights.DescribeLogDirs,
	wire.KindElectLeaders:       rights.ElectLeaders,
	wire.KindAlterReassignments: rights.Reassign,
	wire.KindRemoveBroker:       rights.RemoveBroker,
	wire.KindFinishUpgrade:      rights.UpdateFeatures,
	wire.KindGossipKeys:         rights.GossipKeys,
	wire.KindRotateGossipKey:    rights.RotateGossipKey,

	wire.KindDescribeUsers:  rights.DescribeCredentials,
	wire.KindAlterUsers:     rights.AlterCredentials,
	wire.KindDescribeACLs:   rights.DescribeACLs,
	wire.KindCreateACLs:     rights.CreateACLs,
	wire.KindDeleteACLs:     rights.DeleteACLs,
	wire.KindCheckAccess:    rights.DescribeACLs,
	wire.KindDescribeQuotas: rights.DescribeClientQuotas,
	wire.KindAlterQuotas:    rights.AlterClientQuotas,
}

func actionOf(k wire.Kind) *rights.Action {
	if k > wire.MaxClientKind {
		return nil
	}
	return actions[k]
}

// client returns a rights.Client for a request of the given kind. It has the present rights of the connection's client.
func (c *conn) client(k wire.Kind) rights.Client {
	client := rights.Client{View: c.s.backend.View(), Caller: &c.caller, Action: actionOf(k), Log: c.s.cfg.Audit, Used: &c.used, Connection: &c.about}
	if client.Log != nil { // only the audit log needs the time
		client.Now = c.s.now()
	}
	return client
}
