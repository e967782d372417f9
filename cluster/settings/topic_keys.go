package settings

import (
	"errors"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// ValidateTopicConfig checks one configuration of a topic. The error is an INVALID_CONFIG. For an unknown key, the error
// suggests the key that the user probably meant.
//
// The rules are in the table below and, for keys without a rule there, in kafka_keys.tsv.
func ValidateTopicConfig(key, value string) error {
	k, known := LookupTopicKey(key)
	if !known {
		return UnknownTopicKey(key)
	}
	return k.Validate(value)
}

// LookupTopicKey returns the topic key of that name.
func LookupTopicKey(name string) (*Key, bool) { return findKey(topicKeys, name) }

// TopicKeys returns all topic keys, sorted by name. The caller must not change them.
func TopicKeys() []Key { return topicKeys }

// The topic keys that say how records are checked and kept.
const (
	KeyDurability       = "durability" // cannot change after the topic is created
	KeyCleanupPolicy    = "cleanup.policy"
	KeyMinCompactionLag = "min.compaction.lag.ms"
	KeyMaxCompactionLag = "max.compaction.lag.ms"
	KeyDeadLetters      = "errors.deadletterqueue.group.enable"
	KeyCheckCompressed  = "message.decompression.check.enable"
)

// The topic keys that list the replicas with a limited rate of replication.
const (
	KeyLeaderReplicas   = "leader.replication.throttled.replicas"
	KeyFollowerReplicas = "follower.replication.throttled.replicas"
)

// The items of KeyCleanupPolicy.
const (
	PolicyDelete  = "delete"
	PolicyCompact = "compact"
)

const (
	maxLong = "9223372036854775807"
	maxInt  = "2147483647"
)

// Larger units of time, in milliseconds.
const (
	minuteMillis = 60 * 1000
	hourMillis   = 60 * minuteMillis
)

// synonym returns a list with one Synonym: a broker key whose values need no conversion to another unit.
func synonym(name string) []Synonym { return []Synonym{{Name: name}} }

var (
	retentionSynonyms = []Synonym{
		{Name: "log.retention.ms"}, {"log.retention.minutes", minuteMillis}, {"log.retention.hours", hourMillis},
	}
	rollSynonyms   = []Synonym{{Name: "log.roll.ms"}, {"log.roll.hours", hourMillis}}
	jitterSynonyms = []Synonym{{Name: "log.roll.jitter.ms"}, {"log.roll.jitter.hours", hourMillis}}
)

// topicKeys holds every topic key, sorted by name. A key without a validate function accepts the values that Kafka accepts
// (kafka_keys.tsv). Keys of Kafka that are not listed here also come from kafka_keys.tsv. The keys without effect
// get their documentation from ignored_keys.go.
var topicKeys = sortedByName(withKafkaKeys(scopeTopic, slices.Concat([]Key{
	{
		Name: KeyCleanupPolicy, Type: wire.TypeList, Default: "delete", Synonyms: synonym("log.cleanup.policy"),
		Travels: WithRecords,
		Doc: "How records are removed: delete removes the oldest segments once retention.ms or retention.bytes is " +
			"exceeded, compact keeps only the last record of each key. Both can be set together. " +
			"With an empty list, every record is kept.",
	},
	{
		Name: "retention.ms", Type: wire.TypeLong, Default: "604800000", Synonyms: retentionSynonyms, Travels: WithRecords,
		Doc: "How long records are kept, in milliseconds; -1 for ever. A segment is deleted when its newest record has this age.",
	},
	{
		Name: "retention.bytes", Type: wire.TypeLong, Default: "-1", Synonyms: synonym("log.retention.bytes"),
		Travels: WithRecords,
		Doc:     "The largest size of a partition, in bytes; -1 for no limit. The oldest segments are deleted first.",
	},
	{
		Name: "segment.bytes", Type: wire.TypeInt, Default: "1073741824", Synonyms: synonym("log.segment.bytes"),
		Travels: WithRecords,
		Doc:     "The size of a segment at which the next one begins, in bytes. Retention deletes whole segments.",
	},
	{
		Name: "internal.segment.bytes", Type: wire.TypeInt, Unset: true, validate: atLeast(14), Travels: OwnValueInRestores,
		Doc: "Overrides segment.bytes, without its lower limit. For tests.",
	},
	{
		Name: "segment.ms", Type: wire.TypeLong, Default: "604800000", Synonyms: rollSynonyms, Travels: WithRecords,
		Doc: "The age of a segment at which the next one begins, in milliseconds, even if the segment is not full. " +
			"Retention can then delete the finished segment.",
	},
	{
		Name: "segment.jitter.ms", Type: wire.TypeLong, Default: "0", Synonyms: jitterSynonyms, Travels: OwnValueInRestores,
		Doc: "The largest random time by which segment.ms is shortened, in milliseconds, so that partitions do not all begin new segments at the same time.",
	},
	{
		Name: "segment.index.bytes", Type: wire.TypeInt, Default: "10485760", Synonyms: synonym("log.index.size.max.bytes"), Effect: NoEffect,
	},
	{
		Name: "index.interval.bytes", Type: wire.TypeInt, Default: "4096", Synonyms: synonym("log.index.interval.bytes"),
		Travels: OwnValueInRestores,
		Doc:     "The number of bytes of records between two entries of the offset index.",
	},
	{
		Name: "max.message.bytes", Type: wire.TypeInt, Default: "1048588", Synonyms: synonym("message.max.bytes"),
		Travels: WithRecords,
		Doc: "The largest record batch that a producer can send, in bytes. For a compressed batch, the compressed size counts. " +
			"Even with a higher value, the limit is 60 MiB.",
	},
	{
		Name: "max.decompressed.message.bytes", Type: wire.TypeInt, Default: "2147483639", Synonyms: synonym("max.decompressed.message.bytes"),
		Travels: WithRecords,
		// Kafka: decompresses every batch. Troupe decompresses a produced batch only in the cases that Doc names.
		Doc: "The largest size of a compressed record batch after decompression, in bytes. It applies only if the " +
			"broker decompresses the batch, because the topic is compacted, validates schemas, has message.decompression.check.enable, " +
			"or its compression.type requires another compression. Even with a higher value, the limit is 64 MiB.",
	},
	{
		Name: KeyCheckCompressed, Type: wire.TypeBoolean, Default: "false", Travels: WithRecords,
		// Kafka: has no such key. Its topics behave as with the value true.
		Doc: "Whether the broker decompresses every produced batch and validates its records, as Kafka does. " +
			"This costs CPU time. With false, a faulty producer can store a compressed batch that consumers cannot read.",
	},
	{
		Name: KeyMinISR, Type: wire.TypeInt, Default: "1", ClusterOnly: true, Synonyms: synonym(KeyMinISR), Travels: InRestores,
		Doc: "How many replicas must be in sync for acks=all to be accepted. " +
			"If a partition has fewer replicas, all of them must be in sync. The default is 2 for a topic that has or had " +
			"three replicas or more.",
	},
	{
		Name: "unclean.leader.election.enable", Type: wire.TypeBoolean, Default: "false", ClusterOnly: true, Travels: InRestores,
		Synonyms: synonym("unclean.leader.election.enable"),
		Doc: "Whether a replica that may lack committed records can become leader when no other replica can. " +
			"With true, committed records can be lost. " +
			"With false, the partition has no leader until a replica with all committed records is available.",
	},
	{
		Name: KeyDurability, Type: wire.TypeString, Default: "fsync", Synonyms: synonym("log.durability"), validate: validateDurability,
		Travels: InRestores,
		// Kafka: has no such key. Its topics behave as with durability=replicated.
		Doc: "When a record is durable. fsync: once it is on the disk of every in-sync replica. " +
			"replicated: once every in-sync replica has it in memory. The value cannot change after the topic is created.",
	},
	{
		Name: "compression.type", Type: wire.TypeString, Default: "producer", Synonyms: synonym("compression.type"),
		Travels: WithRecords,
		Doc:     "The compression of stored record batches. With the value producer, they are stored as the producer sent them.",
	},
	{
		Name: "compression.gzip.level", Type: wire.TypeInt, Default: "-1", Synonyms: synonym("compression.gzip.level"),
		Travels: WithRecords,
		Doc:     "The compression level of gzip, 1 to 9, if compression.type is gzip; -1 for gzip's default.",
	},
	{
		Name: "compression.lz4.level", Type: wire.TypeInt, Default: "9", Synonyms: synonym("compression.lz4.level"),
		Travels: WithRecords,
		Doc:     "The compression level of lz4, 1 to 17, if compression.type is lz4.",
	},
	{
		Name: "compression.zstd.level", Type: wire.TypeInt, Default: "3", Synonyms: synonym("compression.zstd.level"),
		Travels: WithRecords,
		Doc:     "The compression level of zstd, -131072 to 22, if compression.type is zstd.",
	},
	{
		Name: "message.timestamp.type", Type: wire.TypeString, Default: "CreateTime", Synonyms: synonym("log.message.timestamp.type"),
		Travels: WithRecords,
		Doc:     "Where the timestamps of records come from: CreateTime keeps those of the producer, LogAppendTime takes the broker's clock.",
	},
	{
		Name: "message.timestamp.before.max.ms", Type: wire.TypeLong, Default: maxLong, Synonyms: synonym("log.message.timestamp.before.max.ms"),
		Travels: WithRecords,
		Doc:     "How far a record's timestamp may be behind the broker's clock, in milliseconds. Ignored with LogAppendTime.",
	},
	{
		Name: "message.timestamp.after.max.ms", Type: wire.TypeLong, Default: "3600000", Synonyms: synonym("log.message.timestamp.after.max.ms"),
		Travels: WithRecords,
		Doc: "How far a record's timestamp may be ahead of the broker's clock, in milliseconds. If the timestamp of " +
			"a record is one hour ahead, the record's segment is deleted one hour later. Ignored with LogAppendTime.",
	},
	{
		Name: "flush.messages", Type: wire.TypeLong, Default: maxLong, Synonyms: synonym("log.flush.interval.messages"), Effect: NoEffect,
	},
	{
		Name: "flush.ms", Type: wire.TypeLong, Default: maxLong, Synonyms: synonym("log.flush.interval.ms"), Effect: NoEffect,
	},
	{
		Name: "file.delete.delay.ms", Type: wire.TypeLong, Default: "60000", Synonyms: synonym("log.segment.delete.delay.ms"), Effect: NoEffect,
	},
	{
		Name: "preallocate", Type: wire.TypeBoolean, Default: "false", Synonyms: synonym("log.preallocate"), Effect: NoEffect,
	},
	{
		Name: "delete.retention.ms", Type: wire.TypeLong, Default: "86400000", Synonyms: synonym("log.cleaner.delete.retention.ms"),
		Travels: WithRecords,
		Doc: "How long the tombstone of a deleted key is kept after the first compaction that has found it, " +
			"in milliseconds. Consumers must read it within that time.",
	},
	{
		Name: KeyMinCompactionLag, Type: wire.TypeLong, Default: "0", Synonyms: synonym("log.cleaner.min.compaction.lag.ms"),
		Travels: WithRecords,
		Doc:     "The age that a record must have before compaction can remove it, in milliseconds.",
	},
	{
		Name: KeyMaxCompactionLag, Type: wire.TypeLong, Default: maxLong, Synonyms: synonym("log.cleaner.max.compaction.lag.ms"),
		Travels: WithRecords,
		Doc: "The age at which a record becomes due for compaction, in milliseconds, " +
			"even if min.cleanable.dirty.ratio is not reached. " +
			"A new segment begins at that age at the latest, because compaction skips the newest segment.",
	},
	{
		Name: "min.cleanable.dirty.ratio", Type: wire.TypeDouble, Default: "0.5", Synonyms: synonym("log.cleaner.min.cleanable.ratio"),
		Travels: WithRecords,
		Doc:     "How much of a log must be new since its last compaction before the log is compacted again, as a fraction between 0 and 1.",
	},
	{
		Name: KeyDeadLetters, Type: wire.TypeBoolean, Default: "false", Travels: WithRecords,
		Doc: "Whether share groups can copy the records that they could not process to this topic. See errors.deadletterqueue.topic.name.",
	},
	{
		Name: KeyLeaderReplicas, Type: wire.TypeList, Default: "", validate: validateThrottledReplicas,
		Travels: OwnValueInRestores,
		Doc: "The leaders to which leader.replication.throttled.rate applies: * or a list of partition:broker. " +
			"For replicas that reassignments are adding, the rate applies even without this list.",
	},
	{
		Name: KeyFollowerReplicas, Type: wire.TypeList, Default: "", validate: validateThrottledReplicas,
		Travels: OwnValueInRestores,
		Doc:     "The followers to which follower.replication.throttled.rate applies: * or a list of partition:broker.",
	},
}, topicTierKeys, topicSchemaKeys)))

var validateDurability = oneOf("fsync", "replicated")

// validateThrottledReplicas accepts * or a list of partition:broker.
func validateThrottledReplicas(value string) error {
	for _, item := range SplitList(value) {
		partition, broker, _ := strings.Cut(item, ":")
		if value != "*" && (validateInteger(partition, 32) != nil || validateInteger(broker, 32) != nil) {
			return errors.New("it must be * or a list of partition:broker, such as 0:1,0:2")
		}
	}
	return nil
}
