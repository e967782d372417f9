package native

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

//go:generate go test -run TestKindNamesAreGeneratedFromTable . -update-names

// request is one kind of request.
type request struct {
	kind   wire.Kind
	name   string         // for logs and metrics
	action *rights.Action // permissions that the client needs
	serve  handler
}

// handler serves a request. It runs on the reader, and queues exactly one answer, now or later. It must not keep the
// frame. The parameter "admitted" is the number of bytes that admission control counts for the request.
//
// If the action of the request needs permissions only on the cluster, conn.handle has checked them. Otherwise the
// handler checks each name in the request with a rights.Client.
type handler func(c *conn, f wire.Frame, admitted int)

// requests has all kinds of requests from clients. A new feature gets a request only if the command line or the Go
// client needs it. To add a request:
//
//  1. Add its constant to wire/kinds.go.
//  2. Add its row here, and write its handler. Most handlers are methods of call, which may wait.
//  3. Run "go generate ./wire/native". It copies the name to wire.Kind.String, since wire cannot import this table.
//
// Tests fail until the request also has a line in wire/PROTOCOL.md and a case in permissions_test.go.
var requests = []request{
	{wire.KindFailed, "failed", rights.Free, (*conn).refuseKind},     // only in answers
	{wire.KindGreeting, "greeting", rights.Free, (*conn).refuseKind}, // only as the first frame, which greet reads

	{wire.KindPing, "ping", rights.Free, (*conn).ping},
	{wire.KindProduce, "produce", rights.Produce, (*conn).produce},
	{wire.KindFetch, "fetch", rights.Fetch, (*conn).fetch},
	{wire.KindListOffsets, "list_offsets", rights.ListOffsets, (*conn).listOffsets},
	{wire.KindOffsetForEpoch, "offset_for_epoch", rights.OffsetForLeaderEpoch, (*conn).offsetForEpoch},
	{wire.KindDeleteRecords, "delete_records", rights.DeleteRecords, asCall((*call).deleteRecords)},
	{wire.KindMetadata, "metadata", rights.Metadata, (*conn).metadata},
	{wire.KindCreateTopics, "create_topics", rights.CreateTopics, asCall((*call).createTopics)},
	{wire.KindDeleteTopics, "delete_topics", rights.DeleteTopics, asCall((*call).deleteTopics)},
	{wire.KindCreatePartitions, "create_partitions", rights.CreatePartitions, asCall((*call).createPartitions)},
	{wire.KindDescribeConfigs, "describe_configs", rights.DescribeConfigs, (*conn).describeConfigs},
	{wire.KindAlterConfigs, "alter_configs", rights.AlterConfigs, asCall((*call).alterConfigs)},
	{wire.KindInitProducerID, "init_producer_id", rights.InitProducerID, asCall((*call).initProducerID)},
	{wire.KindDescribeLogDirs, "describe_log_dirs", rights.DescribeLogDirs, (*conn).describeLogDirs},

	{wire.KindDescribeCluster, "describe_cluster", rights.DescribeQuorum, bareCall((*call).describeCluster)},
	{wire.KindClusterHealth, "cluster_health", rights.ClusterHealth, bareCall((*call).clusterHealth)},
	{wire.KindElectLeaders, "elect_leaders", rights.ElectLeaders, asCall((*call).electLeaders)},
	{wire.KindAlterReassignments, "alter_reassignments", rights.Reassign, asCall((*call).alterReassignments)},
	{wire.KindRemoveBroker, "remove_broker", rights.RemoveBroker, asCall((*call).removeBroker)},
	{wire.KindGossipKeys, "gossip_keys", rights.GossipKeys, bareCall((*call).gossipKeys)},
	{wire.KindRotateGossipKey, "rotate_gossip_key", rights.RotateGossipKey, asCall((*call).rotateGossipKey)},

	{wire.KindConsumerHeartbeat, "consumer_heartbeat", rights.ConsumerGroupHeartbeat, (*conn).askGroup},
	{wire.KindCommitOffsets, "commit_offsets", rights.OffsetCommit, (*conn).askGroup},
	{wire.KindFetchOffsets, "fetch_offsets", rights.OffsetFetch, (*conn).askGroup},
	{wire.KindDeleteOffsets, "delete_offsets", rights.OffsetDelete, (*conn).askGroup},
	{wire.KindListGroups, "list_groups", rights.ListGroups, asCall((*call).listGroups)},
	{wire.KindDescribeGroup, "describe_group", rights.ConsumerGroupDescribe, (*conn).askGroup},
	{wire.KindDeleteGroup, "delete_group", rights.DeleteGroups, (*conn).askGroup},
	{wire.KindGroupHistory, "group_history", rights.GroupHistory, (*conn).askGroup},
	{wire.KindAppendTimes, "append_times", rights.ListOffsets, asCall((*call).appendTimes)},
	{wire.KindLeaveGroup, "leave_group", rights.LeaveGroup, (*conn).askGroup},

	{wire.KindFinishUpgrade, "finish_upgrade", rights.UpdateFeatures, asCall((*call).finishUpgrade)},

	{wire.KindInitTransactions, "init_transactions", rights.InitProducerID, (*conn).askTransaction},
	{wire.KindAddPartitions, "add_partitions", rights.AddPartitionsToTxn, (*conn).askTransaction},
	{wire.KindAddGroupOffsets, "add_group_offsets", rights.AddOffsetsToTxn, (*conn).askTransaction},
	{wire.KindEndTransaction, "end_transaction", rights.EndTxn, (*conn).askTransaction},
	{wire.KindDescribeTransaction, "describe_transaction", rights.DescribeTransactions, (*conn).askTransaction},
	{wire.KindListTransactions, "list_transactions", rights.ListTransactions, asCall((*call).listTransactions)},
	{wire.KindWriteMarkers, "write_markers", rights.WriteTxnMarkers, checkedCall(checkMarkers, (*call).writeMarkers)},
	{wire.KindDescribeProducers, "describe_producers", rights.DescribeProducers, asCall((*call).describeProducers)},

	{wire.KindDescribeUsers, "describe_users", rights.DescribeCredentials, asCall((*call).describeUsers)},
	{wire.KindAlterUsers, "alter_users", rights.AlterCredentials, checkedCall(checkCredentials, (*call).alterUsers)},
	{wire.KindDescribeACLs, "describe_acls", rights.DescribeACLs, asCall((*call).describeACLs)},
	{wire.KindCreateACLs, "create_acls", rights.CreateACLs, asCall((*call).createACLs)},
	{wire.KindDeleteACLs, "delete_acls", rights.DeleteACLs, asCall((*call).deleteACLs)},
	{wire.KindCheckAccess, "check_access", rights.DescribeACLs, asCall((*call).checkAccess)},
	{wire.KindDescribeQuotas, "describe_quotas", rights.DescribeClientQuotas, asCall((*call).describeQuotas)},
	{wire.KindAlterQuotas, "alter_quotas", rights.AlterClientQuotas, asCall((*call).alterQuotas)},

	{wire.KindAuthenticate, "authenticate", rights.Free, (*conn).renewLogin},
	{wire.KindListClients, "list_clients", rights.ListClients, asCall((*call).listClients)},
	{wire.KindClusterReport, "cluster_report", rights.ClusterReport, asCall((*call).clusterReport)},
	{wire.KindExplain, "explain", rights.Explain, asCall((*call).explain)},
	{wire.KindListActors, "list_actors", rights.ListActors, asCall((*call).listActors)},

	{wire.KindDescribeShareOffsets, "describe_share_offsets", rights.DescribeShareGroupOffsets, (*conn).askGroup},
	{wire.KindAlterShareOffsets, "alter_share_offsets", rights.AlterShareGroupOffsets, (*conn).askGroup},
	{wire.KindDeleteShareOffsets, "delete_share_offsets", rights.DeleteShareGroupOffsets, (*conn).askGroup},
	{wire.KindShareProgress, "share_progress", rights.DescribeShareGroupOffsets, asCall((*call).shareProgress)},
	{wire.KindShareHeartbeat, "share_heartbeat", rights.ShareGroupHeartbeat, (*conn).askGroup},
	{wire.KindShareFetch, "share_fetch", rights.ShareFetch, (*conn).shareFetch},
	{wire.KindShareAcknowledge, "share_acknowledge", rights.ShareAcknowledge, asCall((*call).shareAcknowledge)},

	{wire.KindBalance, "balance", rights.Balance, asCall((*call).balance)},
	{wire.KindReleaseTopics, "release_topics", rights.ReleaseTopics, asCall((*call).releaseTopics)},

	{wire.KindBackupStatus, "backup_status", rights.DescribeBackups, bareCall((*call).backupStatus)},
	{wire.KindCreateBackup, "create_backup", rights.CreateBackup, asCall((*call).createBackup)},
	{wire.KindListBackups, "list_backups", rights.DescribeBackups, bareCall((*call).listBackups)},
	{wire.KindVerifyBackup, "verify_backup", rights.VerifyBackup, asCall((*call).verifyBackup)},
	{wire.KindDeleteBackup, "delete_backup", rights.DeleteBackup, asCall((*call).deleteBackup)},
	{wire.KindRestoreBackup, "restore_backup", rights.RestoreBackup, asCall((*call).restoreBackup)},

	{wire.KindDescribeMirrors, "describe_mirrors", rights.DescribeMirrors, asCall((*call).describeMirrors)},
	{wire.KindCreateMirror, "create_mirror", rights.CreateMirror, asCall((*call).createMirror)},
	{wire.KindChangeMirror, "change_mirror", rights.ChangeMirror, asCall((*call).changeMirror)},
	{wire.KindResumeDeletions, "resume_deletions", rights.ResumeDeletions, bareCall((*call).resumeDeletions)},
	{wire.KindEndHolds, "end_holds", rights.EndHolds, bareCall((*call).endHolds)},

	{wire.KindSchemaRegistry, "schema_registry", rights.Free, asCall((*call).schemaRegistry)}, // each call has its own action
}

// unknownRequest stands for all kinds without a row in requests.
var unknownRequest = request{name: "unknown", action: rights.Free, serve: (*conn).refuseKind}

// route is a row of requests, with the counter of one Server for this row.
type route struct {
	*request

	received prometheus.Counter
}

// routes has a route for every value of wire.Kind.
type routes [math.MaxUint8 + 1]route

// newRoutes indexes a table of requests by kind. The counters are labelled with the names in the table.
func newRoutes(table []request, received *prometheus.CounterVec) *routes {
	all := new(routes)
	unknown := route{&unknownRequest, received.WithLabelValues(unknownRequest.name)}
	for kind := range all {
		all[kind] = unknown
	}
	for i := range table {
		r := &table[i]
		all[r.kind] = route{r, received.WithLabelValues(r.name)}
	}
	return all
}

// refuseKind answers a request of a kind that this broker does not serve.
func (c *conn) refuseKind(f wire.Frame, admitted int) {
	err := wire.Errorf(wire.InvalidRequest, "requests of kind %d are not supported: update the broker", f.Kind)
	c.refuse(f, admitted, err)
}

// client returns a rights.Client for a request of the given kind. It has the present rights of the connection's client.
func (c *conn) client(k wire.Kind) rights.Client {
	client := rights.Client{
		View: c.s.backend.View(), Caller: &c.caller, Action: c.s.routes[k].action,
		Log: c.s.cfg.Audit, Used: &c.used, Connection: &c.about,
	}
	if client.Log != nil { // only the audit log needs the time
		client.Now = c.s.now()
	}
	return client
}
