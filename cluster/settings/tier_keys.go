package settings

import "github.com/troupe-mq/troupe/wire"

// The topic keys of tiered storage.
const (
	KeyTiered          = "remote.storage.enable"
	KeyLocalAge        = "local.retention.ms"
	KeyLocalBytes      = "local.retention.bytes"
	KeyCopyLagAge      = "remote.copy.lag.ms"
	KeyCopyLagBytes    = "remote.copy.lag.bytes"
	KeyCopyDisabled    = "remote.log.copy.disable"
	KeyDeleteOnDisable = "remote.log.delete.on.disable"
)

// The broker keys that say where tiered topics keep their old records.
const (
	KeyTierURL         = "remote.storage.url"
	KeyTierEndpoint    = "remote.storage.s3.endpoint"
	KeyTierRegion      = "remote.storage.s3.region"
	KeyTierCredentials = "remote.storage.s3.credentials"
	KeyTierAccessKeyID = "remote.storage.s3.access.key.id"
	KeyTierSecretKey   = "remote.storage.s3.secret.access.key"
	KeyTierToken       = "remote.storage.s3.session.token"
	KeyTierAddressing  = "remote.storage.s3.addressing"
	KeyTierKMSKeyID    = "remote.storage.s3.sse.kms.key.id"
	KeyTierSystem      = "remote.log.storage.system.enable"
)

// The broker keys that limit the work of tiered storage.
const (
	KeyTierInterval    = "remote.log.manager.task.interval.ms"
	KeyTierListTimeout = "remote.list.offsets.request.timeout.ms"
	KeyTierCopyRate    = "remote.log.manager.copy.max.bytes.per.second"
	KeyTierFetchRate   = "remote.log.manager.fetch.max.bytes.per.second"
	KeyTierCache       = "remote.storage.cache.bytes"
	KeyTierCopiers     = "remote.log.manager.copier.thread.pool.size"
	KeyTierReaders     = "remote.log.reader.threads"
)

// KeyDeleteDelay is the broker key that delays the deletion of objects in the stores.
const KeyDeleteDelay = "store.delete.delay.ms"

// topicTierKeys are the topic keys of tiered storage.
var topicTierKeys = []Key{
	{
		Name: KeyTiered, Type: wire.TypeBoolean, Default: "false", Travels: OwnValueInRestores,
		// It has no Since, because only the value true must wait for a metadata version.
		Doc: "Whether the topic is tiered: its leaders upload the records to remote.storage.url, and the disks keep only " +
			"the newest ones. retention.ms and retention.bytes then cover both tiers. A compacted topic cannot be tiered.",
	},
	{
		Name: KeyLocalAge, Type: wire.TypeLong, Default: "-2", Synonyms: synonym("log." + KeyLocalAge), Travels: InRestores,
		Doc: "How long a tiered topic keeps records on disk, in milliseconds; -1 for ever, -2 as long as retention.ms. " +
			"It removes only records that are uploaded.",
	},
	{
		Name: KeyLocalBytes, Type: wire.TypeLong, Default: "-2", Synonyms: synonym("log." + KeyLocalBytes), Travels: InRestores,
		Doc: "How many bytes a partition of a tiered topic keeps on disk; -1 for no limit, -2 as many as retention.bytes. " +
			"It removes only records that are uploaded.",
	},
	{
		Name: KeyCopyLagAge, Type: wire.TypeLong, Default: "0", Synonyms: synonym("log." + KeyCopyLagAge), Travels: InRestores,
		Doc: "The age at which a segment is uploaded, in milliseconds, unless remote.copy.lag.bytes is reached first; " +
			"0 for no delay, -1 for the value of local.retention.ms.",
	},
	{
		Name: KeyCopyLagBytes, Type: wire.TypeLong, Default: "-1", Synonyms: synonym("log." + KeyCopyLagBytes),
		Travels: InRestores,
		Doc: "How many bytes must follow a segment before it is uploaded, unless remote.copy.lag.ms is reached first; " +
			"0 for no delay, -1 for the value of local.retention.bytes.",
	},
	{
		Name: KeyCopyDisabled, Type: wire.TypeBoolean, Default: "false", Travels: OwnValueInRestores,
		Doc: "Whether the uploads of a tiered topic are stopped. Consumers can still read the uploaded records. " +
			"The local retention must then equal the total retention, or be -2.",
	},
	{
		Name: KeyDeleteOnDisable, Type: wire.TypeBoolean, Default: "false", Travels: OwnValueInRestores,
		Doc: "Must be true to turn remote.storage.enable off. That deletes the topic's objects, and so all records that are " +
			"no longer on disk.",
	},
}

// brokerTierKeys are the broker keys of tiered storage. As with backups, a client cannot change the place.
//
// Kafka: leaves the store to a plugin, and has no broker keys that begin with remote.storage.
var brokerTierKeys = []Key{
	{
		Name: KeyTierURL, Type: wire.TypeString, Unset: true,
		Doc: "Where tiered topics keep their old records: file:///DIRECTORY, which all brokers must share, or " +
			"s3://BUCKET/PREFIX. All brokers need the same value.",
	},
	{
		Name: KeyTierSystem, Type: wire.TypeBoolean, Default: "false",
		Doc: "Whether topics can be tiered. You need not set it: it is true with a remote.storage.url, and false without one.",
	},
	{
		Name: KeyTierEndpoint, Type: wire.TypeString, Unset: true,
		Doc: "The URL of a store that is compatible with S3, such as https://s3.example.com:9000. Without it, the store is AWS.",
	},
	{Name: KeyTierRegion, Type: wire.TypeString, Default: "us-east-1", Doc: "The region of the bucket for tiered topics."},
	{
		Name: KeyTierCredentials, Type: wire.TypeString, Default: "static", validate: oneOf("static", "instance"),
		Doc: "Where the credentials for the bucket come from. With static, from remote.storage.s3.access.key.id and " +
			"remote.storage.s3.secret.access.key. With instance, from the role of the pod, container or machine; " +
			"only then the broker asks the instance metadata service.",
	},
	{
		Name: KeyTierAccessKeyID, Type: wire.TypeString, Unset: true,
		Doc: "The id of the access key for the bucket for tiered topics.",
	},
	{
		Name: KeyTierSecretKey, Type: wire.TypePassword, Unset: true, Sensitive: true,
		Doc: "The secret of the access key for the bucket for tiered topics.",
	},
	{
		Name: KeyTierToken, Type: wire.TypePassword, Unset: true, Sensitive: true,
		Doc: "The session token of a temporary access key for the bucket for tiered topics.",
	},
	addressingKey(KeyTierAddressing),
	encryptionKey(KeyTierKMSKeyID),
	{
		Name: KeyTierCache, Type: wire.TypeLong, Default: "268435456", validate: atLeast(16 << 20), Update: PerBroker,
		Doc: "How much memory a broker uses for downloaded records of tiered topics, in bytes.",
	},
	{
		Name: KeyTierInterval, Type: wire.TypeLong, Default: "30000",
		Doc: "How often a leader checks a tiered partition for records to upload and objects to delete, in milliseconds. " +
			"A partition that grows quickly is checked more often.",
	},
	{
		Name: KeyDeleteDelay, Type: wire.TypeLong, Default: "600000", validate: atLeast(0), Update: ClusterWide,
		Doc: "How long the deletion of tiered records and of expired backups waits, in milliseconds. In this time, a started " +
			"copy of the cluster and its original notice each other, and stop deleting. Expired backups wait at most " +
			"backup.retention.ms. Below 10000, a copy may delete objects that the original needs.",
	},
	{
		Name: KeyTierListTimeout, Type: wire.TypeLong, Default: "30000", Update: PerBroker,
		Doc: "How long a search for an offset in the uploaded records can take, in milliseconds.",
	},
	{
		Name: KeyTierCopyRate, Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		Doc: "The largest number of bytes per second that a broker uploads for all tiered topics together.",
	},
	{
		Name: KeyTierFetchRate, Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		Doc: "The largest number of bytes per second that a broker downloads for all tiered topics together.",
	},
	{
		Name: KeyTierCopiers, Type: wire.TypeInt, Default: "4", Update: PerBroker, // Kafka: 10
		Doc: "How many objects of tiered topics a broker uploads at the same time. Each takes up to 32 MiB of memory.",
	},
	{
		Name: KeyTierReaders, Type: wire.TypeInt, Default: "32", Update: PerBroker, // Kafka: 10
		Doc: "How many downloads for tiered topics a broker runs at the same time.",
	},
	{
		Name: "log." + KeyLocalAge, Type: wire.TypeLong, Default: "-2", Update: PerBroker,
		Doc: "The default of local.retention.ms.",
	},
	{
		Name: "log." + KeyLocalBytes, Type: wire.TypeLong, Default: "-2", Update: PerBroker,
		Doc: "The default of local.retention.bytes.",
	},
	{
		Name: "log." + KeyCopyLagAge, Type: wire.TypeLong, Default: "0", Update: PerBroker,
		Doc: "The default of remote.copy.lag.ms.",
	},
	{
		Name: "log." + KeyCopyLagBytes, Type: wire.TypeLong, Default: "-1", Update: PerBroker,
		Doc: "The default of remote.copy.lag.bytes.",
	},
}
