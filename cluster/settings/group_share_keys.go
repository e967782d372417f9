package settings

import (
	"errors"
	"strings"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// The configuration keys of share groups.
const (
	KeyShareSessionTimeout    = "share.session.timeout.ms"
	KeyShareHeartbeatInterval = "share.heartbeat.interval.ms"
	KeyShareLockDuration      = "share.record.lock.duration.ms"
	KeyShareDeliveryLimit     = "share.delivery.count.limit"
	KeyShareMaxLocks          = "share.partition.max.record.locks"
	KeyShareOffsetReset       = "share.auto.offset.reset"
	KeyShareIsolation         = "share.isolation.level"
	KeyShareRenew             = "share.renew.acknowledge.enable"
	KeyDeadLetterTopic        = "errors.deadletterqueue.topic.name"
	KeyCopyDeadLetters        = "errors.deadletterqueue.copy.record.enable"

	// The next keys are Troupe's own.

	KeySharePause    = "share.delivery.pause.ms"
	KeyShareMaxPause = "share.delivery.max.pause.ms"
	KeyShareDelay    = "share.delivery.time.header"
)

// maxSharePause is the longest pause between two deliveries, in milliseconds: 30 days.
const maxSharePause = 30 * 24 * 3_600_000

var groupShareKeys = []Key{
	likeBrokerKey(KeyShareSessionTimeout, "group.share.session.timeout.ms"),
	{
		Name: KeyShareHeartbeatInterval, Type: wire.TypeInt, Default: "5000", Synonyms: synonym("group.share.heartbeat.interval.ms"),
		Doc: "How often members of a share group send heartbeats, in milliseconds.",
	},
	likeBrokerKey(KeyShareLockDuration, "group.share.record.lock.duration.ms"),
	likeBrokerKey(KeyShareDeliveryLimit, "group.share.delivery.count.limit"),
	likeBrokerKey(KeyShareMaxLocks, "group.share.partition.max.record.locks"),
	{
		Name: KeyShareOffsetReset, Type: wire.TypeString, Default: "latest",
		validate: func(value string) error { _, err := share.ParseReset(value); return err },
		Doc: "Where a share group starts to read a partition: " +
			"earliest, latest, or by_duration:PnDTnHnMn.nS for records that are younger than this duration.",
	},
	{
		Name: KeyShareIsolation, Type: wire.TypeString, Default: "read_uncommitted",
		Doc: "Whether a share group also gets the records of aborted transactions: read_uncommitted or read_committed.",
	},
	{
		Name: KeyShareRenew, Type: wire.TypeBoolean, Default: "true",
		Doc: "Whether members of a share group can ask for more time to process a record.",
	},
	{
		Name: KeyDeadLetterTopic, Type: wire.TypeString, Default: "", validate: validateDeadLetterTopic,
		Doc: "The topic that gets a dead letter for each record that the share group has rejected, or could not process within share.delivery.count.limit. " +
			"The topic needs errors.deadletterqueue.group.enable=true. If the key is empty, the group has no dead letter topic.",
	},
	{
		Name: KeyCopyDeadLetters, Type: wire.TypeBoolean, Default: "false",
		Doc: "Whether a dead letter has the key, the value and the headers of the record. " +
			"Otherwise its headers only say where the record is, and why it is dead.",
	},
	{
		Name: KeySharePause, Type: wire.TypeLong, Default: "0", validate: between(0, maxSharePause),
		Doc: "How long a share group waits after the first failed delivery of a record before it gets the record again, in milliseconds. " +
			"The pause doubles with each further delivery. Kafka does not have this key.",
	},
	{
		Name: KeyShareMaxPause, Type: wire.TypeLong, Default: "3600000", validate: between(0, maxSharePause),
		Doc: "The longest pause between two deliveries of a record, in milliseconds. Kafka does not have this key.",
	},
	{
		Name: KeyShareDelay, Type: wire.TypeString, Default: "",
		Doc: "The name of a record header with the time before which a share group does not get the record, in milliseconds since 1970. " +
			"If the key is empty, the group gets all records at once. Kafka does not have this key.",
	},
}

// validateDeadLetterTopic does not check whether the topic exists. The topic can be created later.
func validateDeadLetterTopic(name string) error {
	if strings.HasPrefix(name, "__") {
		return errors.New("it must not begin with __, because such a topic is internal")
	}
	return nil
}
