package metadata

import "github.com/troupe-mq/troupe/wire"

// Record is one change in the metadata log. It has the result of a decision, not the request. For example, it has the
// replicas of a partition, not the replication factor. So applying a record needs no rule that could differ between
// versions.
type Record interface {
	kind() Kind
	fields(f *codec) // writes or reads the fields of this kind of record
	apply(d *draft) error
}

// Kind identifies the type of a record. A number is never reused for another type.
type Kind uint8

// The kinds of records. Some numbers are reserved for later records: 34 to 39 for transactions, 41 to 47 for ACLs, 49 to 55 for
// quotas and client metrics, 58 to 63 for credentials, and 64 to 71 for voters.
const (
	KindClusterCreated       Kind = 1
	KindBrokerRegistered     Kind = 2
	KindBrokerChanged        Kind = 3
	KindBrokerRemoved        Kind = 4
	KindTopicCreated         Kind = 5
	KindPartitionsAdded      Kind = 6
	KindPartitionsChanged    Kind = 7
	KindTopicDeleted         Kind = 8
	KindConfigChanged        Kind = 9
	KindProducerIDsAllocated Kind = 10
	KindFeatureLevelChanged  Kind = 11
	KindDirectoriesFailed    Kind = 12
	KindReplicaMoved         Kind = 13
	KindReplicasFailed       Kind = 14
	KindClusterRecovered     Kind = 15
	KindReplicasReported     Kind = 16
	KindReplicaConditions    Kind = 17
	KindDisksSlow            Kind = 18
	KindEventsNoted          Kind = 19
	KindMovesChanged         Kind = 20
	KindPinsChanged          Kind = 21
	KindBrokerMarked         Kind = 22
	KindDrainThrottled       Kind = 23
	KindBackupsChanged       Kind = 24
	KindRestoreChanged       Kind = 25
	KindTierChanged          Kind = 26
	KindTiersForgotten       Kind = 27
	KindMirrorChanged        Kind = 28
	KindTopicMirrored        Kind = 29
	KindProducerIDsSkipped   Kind = 30
	KindClaimChanged         Kind = 31
	KindRegistryChanged      Kind = 32
	KindDefaultsChanged      Kind = 33

	KindACLsChanged             Kind = 40
	KindQuotasChanged           Kind = 48
	KindCredentialChanged       Kind = 56
	KindCredentialSecretCreated Kind = 57

	KindBrokerLocated Kind = 72
)

// DirectoryID identifies a log directory of a broker. It is stored in the directory's meta.json.
type DirectoryID string

// TopicNumber identifies a topic within the metadata in 4 bytes, instead of the 16 of its id. The first topic has
// number 1.
type TopicNumber uint32

// PartitionRef identifies a partition within the metadata.
type PartitionRef struct {
	Topic     TopicNumber
	Partition int32
}

// ReplicaSet is a subset of a partition's replicas: bit i is the i-th replica.
type ReplicaSet uint16

// Setting is a configuration key with its value.
type Setting struct{ Key, Value string }

// ClusterCreated is the first record of a cluster.
type ClusterCreated struct {
	ClusterID string
}

// BrokerRegistered registers a broker process that has started. The index of its log entry becomes part of the broker
// epoch. A PartitionsChanged in the same entry has the new states of the broker's partitions.
type BrokerRegistered struct {
	Broker         wire.BrokerID
	Incarnation    wire.Incarnation
	Directories    []DirectoryID // log directories that work
	Host           string        // as advertised to clients
	Port           int32
	ClusterAddress string // address for other brokers
	Rack           string
	BootID         string // changes when the machine boots, which loses the page cache
	Fenced         bool
	RaftID         uint64 // 0 in the records of older versions: formerRaftID then determines the id
	// MetadataVersion is the highest metadata version that the broker supports; 0 in the records of older versions.
	MetadataVersion uint16
	Endpoints       []wire.Endpoint // sorted by listener; empty in the records of older versions
	Disks           DiskHistory
}

// BrokerChanged changes whether a broker is fenced, shutting down, or being removed. It can also complete the broker's
// registration.
type BrokerChanged struct {
	Broker       wire.BrokerID
	Epoch        uint64 // broker epoch; the record applies only to this registration
	Fenced       bool
	ShuttingDown bool
	Draining     bool

	// MetadataVersion and Endpoints complete a registration that an older controller has stored. If MetadataVersion is 0, the
	// record changes neither of them.
	MetadataVersion uint16
	Endpoints       []wire.Endpoint
}

// BrokerRemoved removes a broker permanently. No broker can register with its directories again.
type BrokerRemoved struct {
	Broker wire.BrokerID
	Epoch  uint64
}

// TopicCreated creates a topic with all its partitions. The partitions begin in leader epoch 0 and partition epoch 0.
type TopicCreated struct {
	Topic      TopicNumber
	ID         wire.TopicID
	Name       string
	Replicated bool // whether the topic has durability=replicated instead of durability=fsync; this never changes
	Configs    []Setting
	Partitions []NewPartition
	Defaults   Defaults
}

// NewPartition is the first state of a partition.
type NewPartition struct {
	Replicas []wire.BrokerID // the preferred leader first
	Leader   wire.BrokerID
	ISR      ReplicaSet
	// Directories has the number of each replica's log directory. The directories of a broker are numbered from 1, in the order of their
	// first registration. 0 is an unknown directory. In an empty list, all directories are unknown.
	Directories []byte
}

// PartitionsAdded adds partitions to a topic, numbered from First on.
type PartitionsAdded struct {
	Topic      TopicNumber
	First      int32
	Partitions []NewPartition
}

// PartitionsChanged has the new states of several partitions, which can belong to different topics. Its changes are sorted by topic and
// partition.
type PartitionsChanged struct {
	Changes []PartitionChange
}

// PartitionChange is the new state of one partition. It applies only to a partition whose partition epoch is
// PartitionEpoch - 1.
type PartitionChange struct {
	Topic          TopicNumber
	Partition      int32
	PartitionEpoch wire.PartitionEpoch
	LeaderEpoch    wire.LeaderEpoch
	Leader         wire.BrokerID
	ISR            ReplicaSet
	ELR            ReplicaSet // eligible leader replicas (KIP-966)
	LastKnownELR   ReplicaSet
	Unclean        bool // the leader was elected uncleanly and may lack committed records

	// Replicas are the new replicas. The replica sets in this change name replicas by their positions in this list. If
	// Replicas is nil, the partition keeps its replicas, and Directories, Adding and Removing have no meaning.
	Replicas    []wire.BrokerID
	Directories []byte // as in a NewPartition
	Adding      ReplicaSet
	Removing    ReplicaSet

	// Awaiting means that the partition needs an unclean election, which waits until the replicas have reported their log ends.
	Awaiting bool
}

// TopicDeleted deletes a topic with all its partitions.
type TopicDeleted struct {
	Topic TopicNumber
}

// ConfigChanged sets and removes configurations of one resource.
type ConfigChanged struct {
	Resource wire.ConfigResource
	Set      []Setting
	Unset    []string
}

// ProducerIDsAllocated allocates Count producer ids to a broker, beginning with First.
type ProducerIDsAllocated struct {
	Broker wire.BrokerID
	First  wire.ProducerID
	Count  int32
}

// FeatureLevelChanged sets the level of a feature, such as metadata.version.
type FeatureLevelChanged struct {
	Feature string
	Level   uint16
}

// DirectoriesFailed marks log directories of a broker as failed. The directories can be used again once the broker
// names them in a new registration.
type DirectoriesFailed struct {
	Broker      wire.BrokerID
	Epoch       uint64
	Directories []DirectoryID
}

// ReplicaMoved changes the log directory in which a broker has a replica.
type ReplicaMoved struct {
	Topic     TopicNumber
	Partition int32
	Broker    wire.BrokerID
	Directory byte // number of the new directory, as in NewPartition.Directories
}

// ReplicasFailed marks replicas as failed, because their broker cannot use them. The mark ends when the broker registers again.
type ReplicasFailed struct {
	Broker   wire.BrokerID
	Epoch    uint64
	Replicas []PartitionRef // sorted by topic and partition
}

// ClusterRecovered continues the cluster with one voter, after an operator has found that the other voters are lost. The
// remaining metadata may lack committed entries that only the lost voters had. Therefore every broker is fenced until it
// registers again, every leader epoch grows by recoveredEpochs, and no partition has a leader before its replicas have
// reported their log ends.
type ClusterRecovered struct {
	RecoveryEpoch uint32
	RaftID        uint64 // of the remaining voter; all other raft ids become invalid
}

// ReplicasReported has the log ends of a broker's replicas.
type ReplicasReported struct {
	Broker  wire.BrokerID
	Epoch   uint64
	Reports []ReplicaReport
}

// ReplicaReport is the log end of a replica: the leader epoch of its last batch, and its log end offset.
type ReplicaReport struct {
	PartitionRef
	LastEpoch wire.LeaderEpoch
	End       wire.Offset
	LostBelow wire.Offset // see ReportedReplica
}

// ReplicaConditions says that the logs of some replicas of a broker are damaged, under repair, or whole again. Older
// versions of Troupe ignore this record. So the record itself changes no leader and no ISR: a PartitionsChanged in the same
// entry has these changes.
type ReplicaConditions struct {
	Broker    wire.BrokerID
	Epoch     uint64
	Condition ReplicaCondition
	Replicas  []PartitionRef // sorted by topic and partition
}

// DisksSlow lists all log directories of a broker that have a slow disk. Older versions ignore this record, like
// ReplicaConditions.
type DisksSlow struct {
	Broker      wire.BrokerID
	Epoch       uint64
	Directories []DirectoryID
}

// EventsNoted says when and why the other records of the same log entry have changed brokers, leaders and ISRs. Older versions
// ignore this record.
type EventsNoted struct{ Events []wire.Event }

// MovesChanged changes the table of the planner's moves. It follows the PartitionsChanged that begins their reassignments. A
// move that completes, or whose reassignment is canceled, leaves the table without such a record.
type MovesChanged struct {
	Set     []Move         // new moves, and running moves with other values
	Dropped []PartitionRef // moves that are no longer the planner's
}

// PinsChanged pins and releases topics, and begins or ends the planner's pause after a client's reassignment.
type PinsChanged struct {
	Pinned, Released []TopicNumber
	ClientMovedAt    int64 // new value, in milliseconds since 1970; 0: the planner does not pause
}

// BrokerMarked replaces the marks of a broker and of all its directories.
type BrokerMarked struct {
	Broker      wire.BrokerID
	Epoch       uint64
	Gone        bool
	Directories []DirectoryMarks // in the order of Registration.Directories
}

// DrainThrottled limits the bytes per second that the moves of a broker's removal copy together.
type DrainThrottled struct {
	Broker wire.BrokerID
	Epoch  uint64
	Rate   int64
}

// ACLsChanged adds and removes ACLs.
type ACLsChanged struct {
	Added   []wire.ACL
	Removed []wire.ACL
}

// QuotasChanged replaces the limits of an entity. Without values, the entity has no limits any more.
type QuotasChanged struct {
	Entity wire.QuotaEntity
	Values []wire.QuotaValue // sorted by key
}

// CredentialChanged sets or removes the credential of a user for one mechanism.
type CredentialChanged struct {
	User       string
	Mechanism  wire.ScramMechanism
	Removed    bool
	Credential wire.ScramCredential // if not Removed
}

// CredentialSecretCreated has random bytes from which brokers invent credentials for unknown users, so that clients cannot find
// out which users exist. This record comes before the first credential.
type CredentialSecretCreated struct {
	Secret wire.Secret
}

// ignored is a record of an unknown kind or version that its writer marked as ignorable.
type ignored struct{ of Kind }

func (*ClusterCreated) kind() Kind       { return KindClusterCreated }
func (*BrokerRegistered) kind() Kind     { return KindBrokerRegistered }
func (*BrokerChanged) kind() Kind        { return KindBrokerChanged }
func (*BrokerRemoved) kind() Kind        { return KindBrokerRemoved }
func (*TopicCreated) kind() Kind         { return KindTopicCreated }
func (*PartitionsAdded) kind() Kind      { return KindPartitionsAdded }
func (*PartitionsChanged) kind() Kind    { return KindPartitionsChanged }
func (*TopicDeleted) kind() Kind         { return KindTopicDeleted }
func (*ConfigChanged) kind() Kind        { return KindConfigChanged }
func (*ProducerIDsAllocated) kind() Kind { return KindProducerIDsAllocated }
func (*FeatureLevelChanged) kind() Kind  { return KindFeatureLevelChanged }
func (*DirectoriesFailed) kind() Kind    { return KindDirectoriesFailed }
func (*ReplicaMoved) kind() Kind         { return KindReplicaMoved }
func (*ReplicasFailed) kind() Kind       { return KindReplicasFailed }
func (*ClusterRecovered) kind() Kind     { return KindClusterRecovered }
func (*ReplicasReported) kind() Kind     { return KindReplicasReported }
func (*ReplicaConditions) kind() Kind    { return KindReplicaConditions }
func (*DisksSlow) kind() Kind            { return KindDisksSlow }
func (*EventsNoted) kind() Kind          { return KindEventsNoted }
func (*MovesChanged) kind() Kind         { return KindMovesChanged }
func (*PinsChanged) kind() Kind          { return KindPinsChanged }
func (*BrokerMarked) kind() Kind         { return KindBrokerMarked }
func (*DrainThrottled) kind() Kind       { return KindDrainThrottled }

func (*ACLsChanged) kind() Kind             { return KindACLsChanged }
func (*QuotasChanged) kind() Kind           { return KindQuotasChanged }
func (*CredentialChanged) kind() Kind       { return KindCredentialChanged }
func (*CredentialSecretCreated) kind() Kind { return KindCredentialSecretCreated }

func (r *ignored) kind() Kind { return r.of }
