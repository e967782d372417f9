package wire

import (
	"slices"
	"time"
)

// Broker has the properties of a broker that clients can see.
type Broker struct {
	ID     BrokerID
	Host   string // advertised to clients
	Port   int32
	Rack   string // "" if the broker has none
	Fenced bool

	// Endpoints has the address for clients of each listener, sorted by the listener's name. Host and Port are one of these addresses.
	// If Endpoints is empty, the broker has only the listener DefaultListener, at Host and Port.
	Endpoints []Endpoint
}

// DefaultListener is the name of the listener for clients if the configuration gives it no other name.
const DefaultListener = "PLAINTEXT"

// Endpoint is the address that a broker advertises to the clients of one listener.
type Endpoint struct {
	Listener string
	Protocol SecurityProtocol
	Host     string
	Port     int32
}

// SecurityProtocol says whether a listener encrypts its connections, and how clients authenticate.
type SecurityProtocol string

// The protocols of listeners, with Kafka's names.
const (
	ProtocolPlaintext     SecurityProtocol = "PLAINTEXT"
	ProtocolSSL           SecurityProtocol = "SSL" // TLS, also with client certificates
	ProtocolSASLPlaintext SecurityProtocol = "SASL_PLAINTEXT"
	ProtocolSASLSSL       SecurityProtocol = "SASL_SSL"
)

// Endpoint returns the address that the broker advertises to the clients of a listener, or false if it has no such listener.
func (b *Broker) Endpoint(listener string) (Endpoint, bool) {
	if len(b.Endpoints) == 0 && listener == DefaultListener {
		return Endpoint{Listener: DefaultListener, Protocol: ProtocolPlaintext, Host: b.Host, Port: b.Port}, true
	}
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return Endpoint{}, false
}

// BrokersAt returns the cluster as the clients of one listener see it. The first result has the brokers with this listener. Their Host
// and Port are the address of the listener. The second result has the ids of the other brokers, to which these clients cannot connect.
func BrokersAt(listener string, brokers []Broker) (reachable []Broker, hidden []BrokerID) {
	reachable = make([]Broker, 0, len(brokers))
	for _, b := range brokers {
		e, ok := b.Endpoint(listener)
		if !ok {
			hidden = append(hidden, b.ID)
			continue
		}
		b.Host, b.Port = e.Host, e.Port
		reachable = append(reachable, b)
	}
	return reachable, hidden
}

// Topic has the properties of a topic that listeners need. It is a snapshot that does not change.
type Topic struct {
	Name       string
	ID         TopicID
	Partitions int32
	Internal   bool
	Limits     *RecordLimits // limits on produced records; never nil
}

// IsInternalTopic reports whether a topic stores the state of coordinators: groups, committed offsets, transactions or the progress
// of share groups.
func IsInternalTopic(name string) bool {
	return name == OffsetsTopic || name == TransactionsTopic || name == ShareStateTopic
}

// LargestBatchBytes is the size of the largest record batch that a broker accepts, even if max.message.bytes is higher. A link
// between brokers carries frames of at most 64 MiB, and a leader must not append a batch that it cannot replicate.
//
// Kafka: has no upper bound.
const LargestBatchBytes = 60 << 20

// RecordLimits are a topic's limits on produced records. Listeners check them before they send a batch to a replica.
type RecordLimits struct {
	MaxBatchBytes int // max.message.bytes: largest record batch, with its header
	// MaxDecompressedBytes is the largest decompressed size of a batch that the broker has to decompress
	// (max.decompressed.message.bytes). 0 means the limit that the broker has for all topics.
	MaxDecompressedBytes int
	LogAppendTime        bool          // message.timestamp.type: the broker sets the timestamps
	TimestampBefore      time.Duration // message.timestamp.before.max.ms: greatest age of a timestamp; <0: no limit
	TimestampAfter       time.Duration // message.timestamp.after.max.ms: how far a timestamp may be in the future; <0: no limit
	Compression          string        // compression.type: "producer" keeps the compression that the producer chose
	CompressionLevel     int           // level of Compression; 0: the codec's default
	Compacted            bool          // every record needs a key
	CheckCompressed      bool          // message.decompression.check.enable: validate the records of every compressed batch
	KeySchema            bool          // confluent.key.schema.validation: a producer's keys need the id of a registered schema
	ValueSchema          bool          // confluent.value.schema.validation: likewise for values
}

// Partition is the state of a partition in the metadata image.
type Partition struct {
	Leader         BrokerID // NoBroker if the partition has no leader
	LeaderEpoch    LeaderEpoch
	PartitionEpoch PartitionEpoch
	Replicas       []BrokerID // the first is the preferred leader
	ISR            []BrokerID
	ELR            []BrokerID // eligible leader replicas (KIP-966)
	LastKnownELR   []BrokerID
	Offline        []BrokerID // replicas whose broker is fenced or unreachable, or whose log directory is offline
	Adding         []BrokerID // replicas that a reassignment adds
	Removing       []BrokerID // replicas that the reassignment removes once the added ones are in sync
}

// Unavailable reports whether clients cannot use the partition: it has no leader, or a replica in the ISR is offline.
//
// The ISR has an offline replica only while the cluster has no controller, because the controller removes offline replicas from
// the ISR. Without a controller, a leader answers clients only while every follower in the ISR confirms its leadership.
// So one offline follower is enough to stop the leader.
func (p *Partition) Unavailable() bool {
	return p.Leader == NoBroker || slices.ContainsFunc(p.ISR, p.isOffline)
}

// InSync returns the number of replicas in the ISR that are not offline.
func (p *Partition) InSync() int {
	working := 0
	for _, id := range p.ISR {
		if !p.isOffline(id) {
			working++
		}
	}
	return working
}

// UnderReplicated reports whether a replica is out of sync or offline. It ignores the replicas that a reassignment adds.
func (p *Partition) UnderReplicated() bool { return p.InSync() < len(p.Replicas)-len(p.Adding) }

func (p *Partition) isOffline(id BrokerID) bool { return slices.Contains(p.Offline, id) }

// View is the part of the cluster's metadata that listeners can read. A View never changes: new metadata gets a new View.
type View interface {
	ClusterID() string
	Controller() BrokerID
	Brokers() []Broker // sorted by id
	Topic(name string) (Topic, bool)
	TopicByID(id TopicID) (Topic, bool)
	TopicNames() []string // sorted; callers must not change the slice
	// Partition returns the state of one partition of a topic of this view.
	Partition(id TopicID, partition int32) (Partition, bool)
	// TransactionVersion returns the newest protocol of transactions that every broker speaks. It returns 0 if the cluster was
	// upgraded from a version without transactions, and the operator has not finished the upgrade. Brokers then refuse
	// transactional producers with ErrTransactionsNeedUpgrade.
	TransactionVersion() TransactionVersion
	// ShareVersion returns the level of Kafka's feature share.version, usually 2. After an upgrade from an older version of
	// Troupe, it stays 0 (no share groups) or 1 (no dead letter topics) until the operator finishes the upgrade.
	ShareVersion() int16
	// Access returns what clients of this broker may do. It is nil if the broker has no authorizer: then every client may do everything.
	Access() Access
	Credentials() Credentials
	Quotas() Quotas
}

// ConfigResourceType is the type of a resource that has a configuration, such as a topic. The numbers are Kafka's.
type ConfigResourceType int8

// The types of resources. A resource of type ConfigBroker with an empty name has the defaults of all brokers.
const (
	ConfigUnknown       ConfigResourceType = 0
	ConfigTopic         ConfigResourceType = 2
	ConfigBroker        ConfigResourceType = 4
	ConfigBrokerLogger  ConfigResourceType = 8
	ConfigClientMetrics ConfigResourceType = 16
	ConfigGroup         ConfigResourceType = 32
)

// ConfigResource identifies a resource that has a configuration.
type ConfigResource struct {
	Type ConfigResourceType
	Name string
}

// ConfigSource says where the value of a configuration key was set. The numbers are Kafka's.
type ConfigSource int8

// The sources of values. The first five are in order of precedence, highest first.
const (
	SourceDynamicTopic         ConfigSource = 1
	SourceDynamicBroker        ConfigSource = 2
	SourceDynamicDefaultBroker ConfigSource = 3
	SourceStaticBroker         ConfigSource = 4
	SourceDefault              ConfigSource = 5
	SourceDynamicBrokerLogger  ConfigSource = 6
	SourceDynamicGroup         ConfigSource = 8
)

// ConfigType is the type of a configuration value. The numbers are Kafka's.
type ConfigType int8

// The types of values.
const (
	TypeBoolean  ConfigType = 1
	TypeString   ConfigType = 2
	TypeInt      ConfigType = 3
	TypeShort    ConfigType = 4
	TypeLong     ConfigType = 5
	TypeDouble   ConfigType = 6
	TypeList     ConfigType = 7
	TypeClass    ConfigType = 8
	TypePassword ConfigType = 9
)

// ConfigEntry is a configuration key with its effective value and the source of that value.
type ConfigEntry struct {
	Name      string
	Value     *string // nil if the key is sensitive or has no value
	Source    ConfigSource
	Type      ConfigType
	ReadOnly  bool
	Sensitive bool
	Doc       string
	Synonyms  []ConfigSynonym // in order of precedence, the effective one first
}

// ConfigSynonym is a value that one source has for a configuration key.
type ConfigSynonym struct {
	Name   string
	Value  *string
	Source ConfigSource
}

// ConfigOp is the operation of an incremental change to a configuration key. The numbers are Kafka's.
type ConfigOp int8

// The operations of IncrementalAlterConfigs.
const (
	OpSet      ConfigOp = 0
	OpDelete   ConfigOp = 1
	OpAppend   ConfigOp = 2
	OpSubtract ConfigOp = 3
)

// ConfigChange changes one configuration key.
type ConfigChange struct {
	Name  string
	Op    ConfigOp
	Value *string
}

// AlterConfigs asks to change the configuration of one resource. With Replace, all other keys return to their defaults,
// as in Kafka's older AlterConfigs.
type AlterConfigs struct {
	Resource ConfigResource
	Replace  bool
	Changes  []ConfigChange
}

// NewTopic asks the controller to create a topic. A number of -1 means the cluster's default.
type NewTopic struct {
	Name              string
	Partitions        int32
	ReplicationFactor int16
	Assignment        [][]BrokerID // replicas of each partition; nil: the controller chooses them
	Configs           []ConfigValue
}

// ConfigValue is a configuration key of a new topic. A nil value is invalid, as in Kafka.
type ConfigValue struct {
	Name  string
	Value *string
}

// CreatedTopic answers a NewTopic.
type CreatedTopic struct {
	Name              string
	ID                TopicID
	Err               error
	Partitions        int32
	ReplicationFactor int16
	Configs           []ConfigEntry
}

// TopicRef identifies a topic by name or, if Name is "", by id.
type TopicRef struct {
	Name string
	ID   TopicID
}

// DeletedTopic answers the deletion of a topic.
type DeletedTopic struct {
	Name string
	ID   TopicID
	Err  error
}

// MorePartitions asks the controller to add partitions to a topic.
type MorePartitions struct {
	Topic      string
	Count      int32        // total number of partitions afterwards
	Assignment [][]BrokerID // replicas of each new partition; nil: the controller chooses them
}
