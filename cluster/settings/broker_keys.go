package settings

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// ValidateBrokerConfig checks one configuration that a broker is started with. The error is an INVALID_CONFIG. For an
// unknown key, the error suggests the key that the user probably meant. A key without effect can have any value, so that
// existing configuration files stay valid.
//
// The rules are in the table below and, for keys without a rule there, in kafka_keys.tsv.
func ValidateBrokerConfig(key, value string) error {
	k, known := LookupBrokerKey(key)
	switch {
	case !known:
		return UnknownBrokerKey(key)
	case k.Effect == NoEffect, slices.Contains(LenientKeys(), key):
		return nil
	}
	return k.Validate(value)
}

// LenientKeys returns the keys with an effect for which ValidateBrokerConfig accepts any value, because released versions
// start with any value. An invalid value counts as the default. A broker reports such a value when it starts.
func LenientKeys() []string {
	return []string{
		KeyAutoRebalance, KeyFollowerRate, KeyDirMoveRate, KeyTierSystem, "broker.session.timeout.ms", "sasl.server.max.receive.size",
		"log.local.retention.bytes", "log.local.retention.ms", "log.remote.copy.lag.bytes", "log.remote.copy.lag.ms",
		"remote.list.offsets.request.timeout.ms", "remote.log.manager.copier.thread.pool.size", "remote.log.manager.task.interval.ms",
		"remote.log.manager.copy.max.bytes.per.second", "remote.log.manager.fetch.max.bytes.per.second", "remote.log.reader.threads",
	}
}

// LookupBrokerKey returns the broker key of that name.
func LookupBrokerKey(name string) (*Key, bool) { return findKey(brokerKeys, name) }

// BrokerKeys returns all broker keys, sorted by name. The caller must not change them.
func BrokerKeys() []Key { return brokerKeys }

// The broker keys of the controller and of replication.
const (
	KeySessionTimeout           = "broker.session.timeout.ms"
	KeyVoters                   = "metadata.voters"
	KeyAutoRebalance            = "auto.leader.rebalance.enable"
	KeyDefaultReplicationFactor = "default.replication.factor"
	KeyMinISR                   = "min.insync.replicas"
	KeyLeaderRate               = "leader.replication.throttled.rate"
	KeyFollowerRate             = "follower.replication.throttled.rate"
)

// RackAwareSelector is the replica.selector.class that sends consumers to a replica in their rack.
const RackAwareSelector = "RackAwareReplicaSelector"

// SelectorPackage is the Java package of Kafka's replica selectors, with a dot at its end.
const SelectorPackage = "org.apache.kafka.common.replica."

var selectors = []string{"LeaderSelector", RackAwareSelector, SelectorPackage + "LeaderSelector", SelectorPackage + RackAwareSelector}

// brokerKeys holds every broker key, sorted by name: the keys below, those of other tables such as brokerGroupKeys, and
// all other keys of Kafka, from kafka_keys.tsv. A key without a validate function accepts the values that Kafka accepts,
// which are also in kafka_keys.tsv.
var brokerKeys = sortedByName(withOwnSynonyms(withKafkaKeys(scopeBroker, append([]Key{
	// Identity and addresses.
	{
		Name: "node.id", Type: wire.TypeInt, Default: "-1", validate: atLeast(-1),
		Doc: "The id that a new broker requests; -1 lets the cluster choose the id. " +
			"A broker does not start if its log directories already belong to another id.",
	},
	{
		Name: "broker.id", Type: wire.TypeInt, Default: "-1", validate: atLeast(-1), Synonyms: []Synonym{{Name: "broker.id"}, {Name: "node.id"}},
		Doc: "Another name of node.id.",
	},
	{
		Name: "listeners", Type: wire.TypeList, Default: "PLAINTEXT://127.0.0.1:9092", validate: validateNotEmpty,
		Doc: "The addresses that the broker listens on for clients, as NAME://host:port. An empty host means all interfaces, port 0 any free port.",
	},
	{
		Name: "advertised.listeners", Type: wire.TypeList, Unset: true,
		Doc: "The addresses that clients connect to, if they differ from listeners.",
	},
	{
		Name: "listener.security.protocol.map", Type: wire.TypeString,
		Default: "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
		Doc:     "The protocol of each listener, as NAME:PROTOCOL. Without an entry, the name of a listener must begin with its protocol.",
	},
	{
		Name: "log.dirs", Type: wire.TypeList, Default: "./troupe-data", Synonyms: []Synonym{{Name: "log.dirs"}, {Name: "log.dir"}},
		Doc: "The directories that partitions are spread over. The first one also has the metadata.",
	},
	{Name: "log.dir", Type: wire.TypeList, Unset: true, Doc: "The only directory for partitions, if log.dirs is not set."},
	{Name: "broker.rack", Type: wire.TypeString, Unset: true, Doc: "The broker's rack. The replicas of a partition are spread over racks."},

	// The cluster.
	{
		Name: KeySessionTimeout, Type: wire.TypeInt, Default: "3000",
		// Kafka: the default is 9000, and the value of the controller applies to all brokers.
		Doc: "How long this broker can send no heartbeat before the controller fences it, in milliseconds. A value below 1000 counts as 1000. " +
			"A broker whose process has ended is fenced at once.",
	},
	{
		Name: KeyVoters, Type: wire.TypeInt, Unset: true, validate: oneOf("3", "5"), Update: ClusterWide, ClusterOnly: true,
		// Kafka: has no such key; the operator lists the voters.
		Doc: "How many brokers vote on the metadata, if the cluster has that many: 3 or 5. If it is not set: three, or five from seven brokers on. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: KeyAutoRebalance, Type: wire.TypeBoolean, Default: "true",
		Doc: "Whether the controller makes the preferred replicas leaders again. The value of the broker that is the controller " +
			"applies, so give all brokers the same value.",
	},

	// New topics.
	{
		Name: "num.partitions", Type: wire.TypeInt, Default: "1",
		Doc: "The number of partitions of a new topic, if the request does not give one.",
	},
	{
		Name: KeyDefaultReplicationFactor, Type: wire.TypeInt, Unset: true, validate: between(1, MaxReplicas),
		// Kafka: the default is 1, whatever the size of the cluster.
		Doc: "The replication factor of a new topic, if the request does not give one. If it is not set: three, or the number of brokers if there are fewer. " +
			"A broker that is down counts, unless it is gone (balance.gone.ms). Brokers that are cordoned or being removed do not count.",
	},
	{
		Name: "auto.create.topics.enable", Type: wire.TypeBoolean, Default: "true",
		Doc: "Whether a topic that does not exist is created when a client asks for it by name.",
	},
	{
		Name: "delete.topic.enable", Type: wire.TypeBoolean, Default: "true",
		Doc: "Whether topics can be deleted.",
	},

	// Defaults of topics. The documentation of the corresponding topic keys has the details (topic_keys.go).
	{
		Name: "log.retention.hours", Type: wire.TypeInt, Default: "168", validate: validateRetention,
		Doc: "How long records are kept, in hours. log.retention.ms, log.retention.minutes and a topic's own retention.ms override it.",
	},
	{Name: "log.retention.minutes", Type: wire.TypeInt, Unset: true, validate: validateRetention, Doc: "How long records are kept, in minutes."},
	{
		Name: "log.retention.ms", Type: wire.TypeLong, Unset: true, validate: validateRetention, Update: PerBroker, Synonyms: retentionSynonyms,
		Doc: "How long records are kept, in milliseconds; -1 for ever.",
	},
	{
		Name: "log.retention.bytes", Type: wire.TypeLong, Default: "-1", Update: PerBroker,
		Doc: "The largest size of each partition, in bytes; -1 for no limit. It does not limit the broker as a whole.",
	},
	{
		Name: "log.retention.check.interval.ms", Type: wire.TypeLong, Default: "30000",
		// Kafka: the default is 300000. Troupe checks more often, because its check is cheap.
		Doc: "How often the broker looks for segments to delete, in milliseconds.",
	},
	{
		Name: "log.cleanup.policy", Type: wire.TypeList, Default: "delete", Update: PerBroker,
		Doc: "How records are removed: delete removes segments by age and by the size of the partition, " +
			"compact keeps only the last record of each key. Both can be set together.",
	},
	{
		Name: "log.cleaner.delete.retention.ms", Type: wire.TypeLong, Default: "86400000", Update: PerBroker,
		Doc: "How long compaction keeps the tombstone of a deleted key, in milliseconds.",
	},
	{
		Name: "log.cleaner.min.compaction.lag.ms", Type: wire.TypeLong, Default: "0", Update: PerBroker,
		Doc: "The age that a record must have before compaction can remove it, in milliseconds.",
	},
	{
		Name: "log.cleaner.max.compaction.lag.ms", Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		Doc: "The age at which a record is compacted at the latest, in milliseconds.",
	},
	{
		Name: "log.cleaner.min.cleanable.ratio", Type: wire.TypeDouble, Default: "0.5", Update: PerBroker,
		Doc: "How much of a log must be new since its last compaction before the log is compacted again, as a fraction between 0 and 1.",
	},
	{
		Name: "log.segment.bytes", Type: wire.TypeInt, Default: "1073741824", Update: PerBroker,
		Doc: "The size of a segment at which the next one begins, in bytes.",
	},
	{
		Name: "log.roll.ms", Type: wire.TypeLong, Unset: true, Update: PerBroker, Synonyms: rollSynonyms,
		Doc: "The age of a segment at which the next one begins, in milliseconds.",
	},
	{Name: "log.roll.hours", Type: wire.TypeInt, Default: "168", Doc: "The age of a segment at which the next one begins, in hours."},
	{
		Name: "log.roll.jitter.ms", Type: wire.TypeLong, Unset: true, Update: PerBroker, Synonyms: jitterSynonyms,
		Doc: "The largest random time by which log.roll.ms is shortened, in milliseconds.",
	},
	{Name: "log.roll.jitter.hours", Type: wire.TypeInt, Default: "0", Doc: "The largest random time by which log.roll.ms is shortened, in hours."},
	{
		Name: "log.index.interval.bytes", Type: wire.TypeInt, Default: "4096", Update: PerBroker,
		Doc: "The number of bytes of records between two entries of the offset index.",
	},
	{
		Name: "log.message.timestamp.type", Type: wire.TypeString, Default: "CreateTime", Update: PerBroker,
		Doc: "Where the timestamps of records come from: CreateTime (the producer) or LogAppendTime (the broker).",
	},
	{
		Name: "log.message.timestamp.before.max.ms", Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		Doc: "How far a record's timestamp may be behind the broker's clock, in milliseconds.",
	},
	{
		Name: "log.message.timestamp.after.max.ms", Type: wire.TypeLong, Default: "3600000", Update: PerBroker,
		Doc: "How far a record's timestamp may be ahead of the broker's clock, in milliseconds.",
	},
	{
		Name: "log.durability", Type: wire.TypeString, Default: "fsync", validate: validateDurability,
		Doc: "The durability of a new topic, if the request does not give one: fsync or replicated.",
	},
	{
		Name: "message.max.bytes", Type: wire.TypeInt, Default: "1048588", Update: PerBroker,
		Doc: "The largest record batch that is accepted, in bytes. Even with a higher value, the limit is 60 MiB.",
	},
	{
		Name: "max.decompressed.message.bytes", Type: wire.TypeInt, Default: "2147483639", Update: PerBroker,
		Doc: "The largest size of a compressed record batch after decompression, in bytes, if the broker has to decompress it.",
	},
	{
		Name: "compression.type", Type: wire.TypeString, Default: "producer", Update: PerBroker,
		Doc: "The compression of stored record batches. With the value producer, they are stored as the producer sent them.",
	},
	{Name: "compression.gzip.level", Type: wire.TypeInt, Default: "-1", Update: PerBroker, Doc: "The compression level of gzip."},
	{Name: "compression.lz4.level", Type: wire.TypeInt, Default: "9", Update: PerBroker, Doc: "The compression level of lz4."},
	{Name: "compression.zstd.level", Type: wire.TypeInt, Default: "3", Update: PerBroker, Doc: "The compression level of zstd."},
	{
		Name: KeyMinISR, Type: wire.TypeInt, Default: "1", Update: ClusterWide, ClusterOnly: true,
		// Kafka: before KIP-966, each broker could have its own value. Troupe has one value for the cluster.
		Doc: "How many replicas must be in sync for acks=all. All brokers share one value: the cluster takes it from " +
			"the configuration of its first broker, and ignores the configuration of later brokers. " +
			"If the cluster has no value, topics with three replicas or more have 2.",
	},
	{
		Name: "unclean.leader.election.enable", Type: wire.TypeBoolean, Default: "false", Update: ClusterWide, ClusterOnly: true,
		Doc: "Whether a replica that may lack committed records can become leader when no other replica can. " +
			"All brokers share one value, as for min.insync.replicas.",
	},

	// Disks, connections, limits.
	{
		Name: "log.dir.reserve.bytes", Type: wire.TypeLong, Default: "268435456", validate: atLeast(0),
		// Kafka: has no such key; a full disk takes its directory offline. Troupe refuses records before the disk is full.
		Doc: "How much of each disk is kept free, in bytes. While less is free, producers get a retriable error.",
	},
	{
		Name: "log.journal.bytes", Type: wire.TypeLong, Default: "134217728", validate: journalSize,
		// Kafka: has no such key, and no journal.
		Doc: "Size of the journal in each log directory, with which the small appends of many partitions share one fsync. " +
			"The file is created when the load needs it. 0 turns the journal off.",
	},
	{
		Name: "log.cleaner.backoff.ms", Type: wire.TypeLong, Default: "15000", Update: PerBroker,
		Doc: "How often the broker looks for logs to compact, in milliseconds.",
	},
	{
		Name: "log.cleaner.dedupe.buffer.size", Type: wire.TypeLong, Default: "134217728", validate: atLeast(1 << 20), Update: PerBroker,
		Doc: "The most memory that compaction uses for all log directories together, in bytes. " +
			"Compaction needs about 12 bytes for each key in the part of a log that is not compacted yet.",
	},
	{
		Name: "log.cleaner.io.max.bytes.per.second", Type: wire.TypeDouble, Default: "67108864", validate: atLeastOneByte, Update: PerBroker,
		// Kafka: the default is no limit. Troupe's default is 64 MiB/s.
		Doc: "The largest number of bytes per second that compaction reads and writes in each log directory. " +
			"The limit keeps compaction from slowing down producers.",
	},
	{
		Name: "socket.request.max.bytes", Type: wire.TypeInt, Default: "104857600",
		Doc: "The largest request that the broker reads, in bytes. If a client announces a larger request, the broker closes the connection.",
	},
	{
		Name: "connections.max.idle.ms", Type: wire.TypeLong, Default: "600000",
		Doc: "How long a client connection can be idle before the broker closes it, in milliseconds. With a negative value, the broker never closes it.",
	},
	{
		Name: "fetch.max.bytes", Type: wire.TypeInt, Default: "57671680",
		Doc: "The largest size of a fetch response, in bytes. A single batch that is larger is still returned.",
	},
	{
		Name: "max.incremental.fetch.session.cache.slots", Type: wire.TypeInt, Default: "1000",
		Doc: "How many fetch sessions (KIP-227) the broker keeps. A client without a session names all its partitions in each fetch request.",
	},
	{
		Name: "replica.selector.class", Type: wire.TypeString, Unset: true, validate: oneOf(append([]string{""}, selectors...)...),
		// Kafka: accepts any Java class. Troupe accepts only its two built-in selectors.
		Doc: "Which replica consumers read from. With LeaderSelector, the default, they read from the leader. " +
			"With RackAwareReplicaSelector, they read from an in-sync replica in the rack that their client.rack " +
			"names (KIP-392). Names with Kafka's Java package are accepted, too.",
	},
	{
		Name: "queued.max.request.bytes", Type: wire.TypeLong, Default: "268435456",
		// Kafka: the default is -1, which means no limit. Troupe's default is 256 MiB.
		Doc: "How many bytes of requests, of all connections together, can wait for a response before the broker stops reading; -1 for no limit.",
	},
	{
		Name: "quota.window.num", Type: wire.TypeInt, Default: "11",
		Doc: "The number of samples over which the rates of clients with quotas are measured. A sample lasts " +
			"quota.window.size.seconds. A client may use at once what its quota allows in quota.window.num - 1 samples.",
	},
	{
		Name: "quota.window.size.seconds", Type: wire.TypeInt, Default: "1",
		Doc: "The length of a sample for the quotas of clients, in seconds. A client that exceeds its request_percentage pauses for one sample at most.",
	},
	{
		Name: "controller.quota.window.num", Type: wire.TypeInt, Default: "11",
		Doc: "The number of samples for controller_mutation_rate, the quota for partitions that clients create and delete. " +
			"A client may use at once what this quota allows in all these samples.",
	},
	{
		Name: "controller.quota.window.size.seconds", Type: wire.TypeInt, Default: "1",
		Doc: "The length of a sample for controller_mutation_rate, in seconds.",
	},
	{
		Name: "replica.lag.time.max.ms", Type: wire.TypeLong, Default: "10000", validate: atLeast(1),
		// Kafka: the default is 30000.
		Doc: "How long a follower can lag behind before it leaves the ISR, in milliseconds.",
	},
	{
		Name: KeyLeaderRate, Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		// Kafka: throttles only the replicas that are listed in a topic's leader.replication.throttled.replicas.
		Doc: "The largest number of bytes per second that a broker sends, in total, to replicas that are not in sync. It applies to the " +
			"replicas that reassignments are adding, and to the partitions in leader.replication.throttled.replicas. " +
			"What producers write meanwhile is sent in addition.",
	},
	{
		Name: KeyFollowerRate, Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		Doc: "The largest number of bytes per second that a broker receives from all leaders together, for its replicas that are in " +
			"follower.replication.throttled.replicas and not in sync. What producers write meanwhile is received in addition. " +
			"The leaders enforce the rate, in equal shares. " +
			"So if you set it in the configuration file, give all brokers the same value.",
	},
	{
		Name: "producer.id.expiration.ms", Type: wire.TypeInt, Default: "86400000", Update: PerBroker,
		Doc: "How long a partition keeps the state of an idempotent producer after its last batch, in milliseconds.",
	},
}, slices.Concat(
	brokerBackupKeys, brokerBalanceKeys, brokerDirKeys, brokerGroupKeys, brokerShareKeys, brokerTransactionKeys, brokerAccessKeys,
	brokerListenerKeys, brokerTierKeys, limitKeys, formerKeys,
)...))))

// validateRetention refuses 0 as a default for all topics, since every record would be deleted within seconds. A single topic can
// have retention.ms=0, which is Kafka's way to empty a topic.
func validateRetention(value string) error {
	if n, _ := strconv.ParseInt(value, 10, 64); n == 0 {
		return errors.New("every record would be deleted within seconds. Set at least 1, or -1 to keep records for ever")
	}
	return nil
}

func validateNotEmpty(value string) error {
	if strings.TrimSpace(value) == "" {
		return errors.New("it must not be empty")
	}
	return nil
}

// atLeastOneByte is atLeast(1) for a key of TypeDouble.
func atLeastOneByte(value string) error {
	if f, _ := strconv.ParseFloat(value, 64); !(f >= 1) { // also refuses NaN
		return errors.New("it must be at least 1")
	}
	return nil
}

func journalSize(value string) error {
	if between(0, 0)(value) != nil && between(16<<10, 4<<30)(value) != nil {
		return errors.New("it must be 0, or between 16384 and 4294967296")
	}
	return nil
}

// formerKeys are keys of earlier Kafka versions, which are still in many server.properties files.
var formerKeys = withoutEffect(
	"controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms", "inter.broker.protocol.version",
	"leader.imbalance.per.broker.percentage", "log.message.downconversion.enable", "log.message.format.version",
	"log.message.timestamp.difference.max.ms", "reserved.broker.max.id",
	"zookeeper.connect", "zookeeper.connection.timeout.ms", "zookeeper.session.timeout.ms",
)

func withoutEffect(names ...string) []Key {
	keys := make([]Key, len(names))
	for i, name := range names {
		keys[i] = Key{Name: name, Type: wire.TypeString, Unset: true, Effect: NoEffect, Doc: docNoEffect}
	}
	return keys
}

// withOwnSynonyms gives each key without synonyms its own name as its only synonym.
func withOwnSynonyms(keys []Key) []Key {
	for i := range keys {
		if keys[i].Synonyms == nil {
			keys[i].Synonyms = synonym(keys[i].Name)
		}
	}
	return keys
}
