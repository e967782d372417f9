package settings

import (
	"errors"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/wire"
)

// The broker keys that say where backups are.
const (
	KeyBackupURL         = "backup.url"
	KeyBackupKey         = "backup.key"
	KeyBackupEndpoint    = "backup.s3.endpoint"
	KeyBackupRegion      = "backup.s3.region"
	KeyBackupCredentials = "backup.s3.credentials"
	KeyBackupAccessKeyID = "backup.s3.access.key.id"
	KeyBackupSecretKey   = "backup.s3.secret.access.key"
	KeyBackupToken       = "backup.s3.session.token"
	KeyBackupAddressing  = "backup.s3.addressing"
	KeyBackupKMSKeyID    = "backup.s3.sse.kms.key.id"
)

// The broker keys that say when and what the cluster backs up, and how long a restore holds its topics.
const (
	KeyBackupInterval  = "backup.interval.ms"
	KeyBackupRetention = "backup.retention.ms"
	KeyBackupRate      = "backup.bytes.per.second"
	KeyBackupExclude   = "backup.exclude.topics"
	KeyRestoreHold     = "backup.restore.hold.ms"
)

// IsBackupKey reports whether a broker key concerns backups.
func IsBackupKey(name string) bool { return hasKey(brokerBackupKeys, name) }

// brokerBackupKeys are the broker keys of backups. A client cannot change the place, since it could then make the brokers send all
// records to a store of its own.
//
// Kafka: has no such keys.
var brokerBackupKeys = []Key{
	{
		Name: KeyBackupURL, Type: wire.TypeString, Unset: true,
		Doc: "Where backups are stored: file:///DIRECTORY, which all brokers must share, or s3://BUCKET/PREFIX. All brokers need the same value.",
	},
	{
		Name: KeyBackupKey, Type: wire.TypePassword, Unset: true, Sensitive: true, validate: validateBackupKey,
		Doc: "The passphrase that encrypts the users in backups, with at least 16 characters. Without it, backups and restores leave users out.",
	},
	{
		Name: KeyBackupEndpoint, Type: wire.TypeString, Unset: true,
		Doc: "The URL of a store that is compatible with S3, such as https://s3.example.com:9000. Without it, the store is AWS.",
	},
	{Name: KeyBackupRegion, Type: wire.TypeString, Default: "us-east-1", Doc: "The region of the bucket with the backups."},
	{
		Name: KeyBackupCredentials, Type: wire.TypeString, Default: "static", validate: oneOf("static", "instance"),
		Doc: "Where the credentials for the bucket come from. With static, from backup.s3.access.key.id and backup.s3.secret.access.key. " +
			"With instance, from the role of the pod, container or machine; only then the broker asks the instance metadata service.",
	},
	{Name: KeyBackupAccessKeyID, Type: wire.TypeString, Unset: true, Doc: "The id of the access key for the bucket with the backups."},
	{
		Name: KeyBackupSecretKey, Type: wire.TypePassword, Unset: true, Sensitive: true,
		Doc: "The secret of the access key for the bucket with the backups.",
	},
	{
		Name: KeyBackupToken, Type: wire.TypePassword, Unset: true, Sensitive: true,
		Doc: "The session token of a temporary access key for the bucket with the backups.",
	},
	addressingKey(KeyBackupAddressing),
	encryptionKey(KeyBackupKMSKeyID),
	{
		Name: KeyBackupInterval, Type: wire.TypeLong, Default: "-1", validate: offOrAtLeastSecond, Update: ClusterWide,
		Doc: "The time between two scheduled backups, in milliseconds. With -1, only \"troupe backup create\" makes backups.",
	},
	{
		Name: KeyBackupRetention, Type: wire.TypeLong, Default: "-1", validate: offOrAtLeastSecond, Update: ClusterWide,
		Doc: "The age at which the cluster deletes its backups, in milliseconds, or -1 to keep them. The newest backup always stays.",
	},
	{
		Name: KeyBackupRate, Type: wire.TypeLong, Default: "50000000", validate: between(100_000, 1<<40), Update: ClusterWide,
		Doc: "How many bytes per second a broker copies for a backup while producers write to it, on top of what they write. " +
			"Without producers, there is no limit. A change also applies to a running backup.",
	},
	{
		Name: KeyBackupExclude, Type: wire.TypeList, validate: validatePatterns, Update: ClusterWide,
		Doc: "The topics whose records backups leave out, separated by commas. In a name, * stands for any characters.",
	},
	{
		Name: KeyRestoreHold, Type: wire.TypeLong, Default: "86400000", validate: atLeast(0), Update: ClusterWide,
		Doc: "How long after a restore the restored records, tombstones and offsets of groups do not expire by time, in milliseconds. " +
			"A change also applies to the holds in force. With 0, no restore gets a hold; troupe backup end-hold ends only the present ones.",
	},
}

func addressingKey(name string) Key {
	return Key{
		Name: name, Type: wire.TypeString, Default: "auto", validate: oneOf("auto", "path", "virtual"),
		Doc: "Where a request names the bucket. With path, after the host. With virtual, as the first part of the host. " +
			"With auto, virtual for AWS, Google and Alibaba, and path for other stores.",
	}
}

func encryptionKey(name string) Key {
	return Key{
		Name: name, Type: wire.TypeString, Unset: true,
		Doc: "The id, alias or ARN of the key with which the store encrypts new objects (SSE-KMS). Without it, the default of the bucket applies.",
	}
}

func validateBackupKey(value string) error {
	if utf8.RuneCountInString(value) < 16 {
		return errors.New("it must have at least 16 characters")
	}
	return nil
}

func offOrAtLeastSecond(value string) error {
	if value != "-1" && atLeast(1000)(value) != nil {
		return errors.New("it must be at least 1000, or -1 to turn it off")
	}
	return nil
}

func validatePatterns(value string) error {
	for _, pattern := range SplitList(value) {
		if err := backup.ValidatePattern(pattern); err != nil {
			return errors.New(wire.Sentence(err))
		}
	}
	return nil
}
