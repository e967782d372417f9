package rights

import (
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Action describes a kind of request. For each type of resource, it has the operation that the client must be allowed to carry
// out. The operation is 0 if the request needs no permission on this type of resource.
type Action struct {
	Name string // Kafka's name of the request, for the audit log

	Topic         wire.Operation // on each topic that the request names
	Group         wire.Operation // on each group
	Transactional wire.Operation // on each transactional id
	Cluster       wire.Operation // on the cluster

	// Instead is an operation on the cluster. A client that may carry it out needs none of the operations above.
	Instead wire.Operation

	Logged logging
}

// OnlyCluster reports whether a client needs permissions only on the cluster. Then Client.CheckCluster decides about the whole request.
func (a *Action) OnlyCluster() bool { return a.Cluster != 0 && a.Topic|a.Group|a.Transactional == 0 }

// String returns the permissions that a client needs, such as "Read group, Read topic". It returns "" if the client needs none.
func (a *Action) String() string {
	var needs []string
	for _, on := range []wire.ResourceType{wire.ResourceTransactionalID, wire.ResourceGroup, wire.ResourceTopic, wire.ResourceCluster} {
		if o := a.on(on); o != 0 {
			needs = append(needs, o.String()+" "+on.String())
		}
	}
	text := strings.Join(needs, ", ")
	if a.Instead != 0 {
		text += " (or " + a.Instead.String() + " cluster)"
	}
	return text
}

// logging says which of the allowed requests are in the audit log. The audit log always has the refused requests.
type logging int8

const (
	never   logging = iota
	always          // changes that administrators make
	eachUse         // reads and writes of records: once per principal, topic and minute
)

// Free is the action of requests that every client may send.
var Free = &Action{Name: "Free"}

const (
	read            = wire.OperationRead
	write           = wire.OperationWrite
	create          = wire.OperationCreate
	remove          = wire.OperationDelete
	alter           = wire.OperationAlter
	describe        = wire.OperationDescribe
	describeConfigs = wire.OperationDescribeConfigs
	alterConfigs    = wire.OperationAlterConfigs
	clusterAction   = wire.OperationClusterAction
)

// The actions for records.
var (
	Produce              = &Action{Name: "Produce", Topic: write, Transactional: write, Logged: eachUse}
	Fetch                = &Action{Name: "Fetch", Topic: read, Logged: eachUse}
	ListOffsets          = &Action{Name: "ListOffsets", Topic: describe}
	OffsetForLeaderEpoch = &Action{Name: "OffsetForLeaderEpoch", Topic: describe, Instead: clusterAction}
	DeleteRecords        = &Action{Name: "DeleteRecords", Topic: remove, Logged: always}
	DescribeProducers    = &Action{Name: "DescribeProducers", Topic: read}
)

// The actions for topics and configurations. If a Metadata request creates missing topics, the client also needs the permissions
// of CreateTopics. A client without Describe on the cluster still gets an answer to Metadata. The answer then omits the
// operations that the client may carry out on the cluster.
var (
	Metadata            = &Action{Name: "Metadata", Topic: describe, Cluster: describe}
	DescribeTopics      = &Action{Name: "DescribeTopicPartitions", Topic: describe}
	CreateTopics        = &Action{Name: "CreateTopics", Topic: create, Instead: create, Logged: always}
	DeleteTopics        = &Action{Name: "DeleteTopics", Topic: remove, Instead: remove, Logged: always}
	CreatePartitions    = &Action{Name: "CreatePartitions", Topic: alter, Logged: always}
	DescribeConfigs     = &Action{Name: "DescribeConfigs", Topic: describeConfigs, Group: describeConfigs, Cluster: describeConfigs}
	AlterConfigs        = &Action{Name: "AlterConfigs", Topic: alterConfigs, Group: alterConfigs, Cluster: alterConfigs, Logged: always}
	ListConfigResources = &Action{Name: "ListConfigResources", Cluster: describeConfigs}
)

// The actions for groups.
var (
	FindCoordinator        = &Action{Name: "FindCoordinator", Group: describe, Transactional: describe}
	JoinGroup              = &Action{Name: "JoinGroup", Group: read}
	SyncGroup              = &Action{Name: "SyncGroup", Group: read}
	Heartbeat              = &Action{Name: "Heartbeat", Group: read}
	LeaveGroup             = &Action{Name: "LeaveGroup", Group: read}
	ConsumerGroupHeartbeat = &Action{Name: "ConsumerGroupHeartbeat", Group: read, Topic: describe}
	StreamsGroupHeartbeat  = &Action{Name: "StreamsGroupHeartbeat", Group: read, Topic: describe}
	OffsetCommit           = &Action{Name: "OffsetCommit", Group: read, Topic: read}
	OffsetFetch            = &Action{Name: "OffsetFetch", Group: describe, Topic: describe}
	OffsetDelete           = &Action{Name: "OffsetDelete", Group: remove, Topic: read, Logged: always}
	ListGroups             = &Action{Name: "ListGroups", Group: describe, Instead: describe}
	DescribeGroups         = &Action{Name: "DescribeGroups", Group: describe}
	ConsumerGroupDescribe  = &Action{Name: "ConsumerGroupDescribe", Group: describe, Topic: describe}
	StreamsGroupDescribe   = &Action{Name: "StreamsGroupDescribe", Group: describe, Topic: describe}
	ShareGroupHeartbeat    = &Action{Name: "ShareGroupHeartbeat", Group: read, Topic: describe}
	ShareGroupDescribe     = &Action{Name: "ShareGroupDescribe", Group: describe, Topic: describe}
	ShareFetch             = &Action{Name: "ShareFetch", Group: read, Topic: read, Logged: eachUse}
	ShareAcknowledge       = &Action{Name: "ShareAcknowledge", Group: read, Topic: read, Logged: eachUse}
	// The actions on the offsets of share groups.
	DescribeShareGroupOffsets = &Action{Name: "DescribeShareGroupOffsets", Group: describe, Topic: describe}
	AlterShareGroupOffsets    = &Action{Name: "AlterShareGroupOffsets", Group: read, Topic: read, Logged: always}
	DeleteShareGroupOffsets   = &Action{Name: "DeleteShareGroupOffsets", Group: remove, Topic: read, Logged: always}

	Explain      = &Action{Name: "Explain", Group: describe, Topic: describe, Cluster: describe}
	GroupHistory = &Action{Name: "GroupHistory", Group: describe, Topic: describe}
	DeleteGroups = &Action{Name: "DeleteGroups", Group: remove, Logged: always}
)

// The actions for producers and transactions.
var (
	// InitProducerID needs the operation on the cluster if it has no transactional id: see Client.CheckIdempotent.
	InitProducerID = &Action{Name: "InitProducerId", Transactional: write, Cluster: wire.OperationIdempotentWrite}
	// AddPartitionsToTxn needs the operation on the cluster only from version 4 on. In Kafka, brokers send these versions, not
	// clients.
	AddPartitionsToTxn   = &Action{Name: "AddPartitionsToTxn", Transactional: write, Topic: write, Cluster: clusterAction}
	AddOffsetsToTxn      = &Action{Name: "AddOffsetsToTxn", Transactional: write, Group: read}
	TxnOffsetCommit      = &Action{Name: "TxnOffsetCommit", Transactional: write, Group: read, Topic: read}
	EndTxn               = &Action{Name: "EndTxn", Transactional: write}
	DescribeTransactions = &Action{Name: "DescribeTransactions", Transactional: describe, Topic: describe}
	ListTransactions     = &Action{Name: "ListTransactions", Transactional: describe}
	WriteTxnMarkers      = &Action{Name: "WriteTxnMarkers", Cluster: alter, Instead: clusterAction, Logged: always}
)

// The actions for the cluster.
var (
	DescribeCluster   = &Action{Name: "DescribeCluster", Cluster: describe}
	DescribeQuorum    = &Action{Name: "DescribeQuorum", Cluster: describe}
	DescribeLogDirs   = &Action{Name: "DescribeLogDirs", Cluster: describe}
	ClusterHealth     = &Action{Name: "ClusterHealth", Cluster: describe}
	ClusterReport     = &Action{Name: "ClusterReport", Cluster: describe}
	ListClients       = &Action{Name: "ListClients", Cluster: describe}
	ListActors        = &Action{Name: "ListActors", Cluster: describe}
	KillActor         = &Action{Name: "KillActor", Cluster: alter, Logged: always}
	ListReassignments = &Action{Name: "ListPartitionReassignments", Cluster: describe}
	Reassign          = &Action{Name: "AlterPartitionReassignments", Cluster: alter, Logged: always}
	MoveToLogDir      = &Action{Name: "AlterReplicaLogDirs", Cluster: alter, Logged: always}
	ElectLeaders      = &Action{Name: "ElectLeaders", Cluster: alter, Logged: always}
	UpdateFeatures    = &Action{Name: "UpdateFeatures", Cluster: alter, Logged: always}
	RemoveBroker      = &Action{Name: "UnregisterBroker", Cluster: alter, Logged: always}
	Balance           = &Action{Name: "DescribeBalance", Cluster: describe}
	ReleaseTopics     = &Action{Name: "ReleaseTopics", Cluster: alter, Logged: always}
	GossipKeys        = &Action{Name: "GossipKeys", Cluster: describe}
	RotateGossipKey   = &Action{Name: "RotateGossipKey", Cluster: alter, Logged: always}
)

// The actions for backups. To verify a backup, a broker reads its records, but the client gets none of them. So a job that
// verifies each night needs no permission that could delete a backup.
var (
	DescribeBackups = &Action{Name: "DescribeBackups", Cluster: describe}
	VerifyBackup    = &Action{Name: "VerifyBackup", Cluster: describe}
	CreateBackup    = &Action{Name: "CreateBackup", Cluster: alter, Logged: always}
	ResumeDeletions = &Action{Name: "ResumeDeletions", Cluster: alter, Logged: always}
	EndHolds        = &Action{Name: "EndHolds", Cluster: alter, Logged: always}
	DeleteBackup    = &Action{Name: "DeleteBackup", Cluster: alter, Logged: always}
	RestoreBackup   = &Action{Name: "RestoreBackup", Cluster: alter, Logged: always}
)

// The actions for mirrors. They need no permission on topics or groups: Describe on the cluster also reveals their names
// through DescribeLogDirs and ListGroups, and a client with Alter on the cluster can give itself any ACL.
var (
	DescribeMirrors = &Action{Name: "DescribeMirrors", Cluster: describe}
	CreateMirror    = &Action{Name: "CreateMirror", Cluster: alter, Logged: always}
	ChangeMirror    = &Action{Name: "ChangeMirror", Cluster: alter, Logged: always}
)

// The actions at the schema registry: see Client.CheckSubject. The operations on the cluster are for the settings of all subjects.
var (
	ReadSchemas      = &Action{Name: "ReadSchemas", Topic: describe, Cluster: describe}
	RegisterSchema   = &Action{Name: "RegisterSchema", Topic: write, Logged: always}
	DeleteSchemas    = &Action{Name: "DeleteSchemas", Topic: remove, Logged: always}
	ConfigureSchemas = &Action{Name: "ConfigureSchemas", Topic: alterConfigs, Cluster: alterConfigs, Logged: always}
	ImportSchemas    = &Action{Name: "ImportSchemas", Cluster: alter, Logged: always} // all subjects share the ids
	OwnSchemas       = &Action{Name: "OwnSchemas", Cluster: alter, Logged: always}
)

// The actions for security.
var (
	DescribeACLs         = &Action{Name: "DescribeAcls", Cluster: describe}
	CreateACLs           = &Action{Name: "CreateAcls", Cluster: alter, Logged: always}
	DeleteACLs           = &Action{Name: "DeleteAcls", Cluster: alter, Logged: always}
	DescribeClientQuotas = &Action{Name: "DescribeClientQuotas", Cluster: describeConfigs}
	AlterClientQuotas    = &Action{Name: "AlterClientQuotas", Cluster: alterConfigs, Logged: always}
	DescribeCredentials  = &Action{Name: "DescribeUserScramCredentials", Cluster: describe}
	AlterCredentials     = &Action{Name: "AlterUserScramCredentials", Cluster: alter, Logged: always}
)

// The actions at the admin server.
var (
	SeeConsole = &Action{Name: "SeeConsole", Cluster: describe}
	Profile    = &Action{Name: "Profile", Cluster: alter, Logged: always} // profiles of memory can contain records and passwords
)
