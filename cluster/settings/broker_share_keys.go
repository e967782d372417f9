package settings

import "github.com/troupe-mq/troupe/wire"

// The broker keys of topics for dead letters.
const (
	KeyCreateDeadLetterTopics = "errors.deadletterqueue.auto.create.topics.enable"
	KeyDeadLetterPrefix       = "errors.deadletterqueue.topic.name.prefix"
)

// brokerShareKeys are the broker keys that concern share groups (KIP-932).
var brokerShareKeys = []Key{
	{
		Name: "group.share.session.timeout.ms", Type: wire.TypeInt, Default: "45000", Update: PerBroker,
		Doc: "How long a member of a share group can be without a heartbeat before it is fenced, in milliseconds.",
	},
	{
		Name: "group.share.heartbeat.interval.ms", Type: wire.TypeInt, Default: "5000", Update: PerBroker,
		Doc: "How often members of share groups send heartbeats, in milliseconds.",
	},
	{
		Name: "group.share.max.size", Type: wire.TypeInt, Default: "200", Update: PerBroker,
		Doc: "The largest number of members of a share group.",
	},
	{
		Name: "group.share.record.lock.duration.ms", Type: wire.TypeInt, Default: "30000", Update: PerBroker,
		Doc: "How long a member of a share group can process a record before another member gets it, in milliseconds.",
	},
	{
		Name: "group.share.delivery.count.limit", Type: wire.TypeInt, Default: "5", Update: PerBroker,
		Doc: "The largest number of times that a share group gets a record. If no member has accepted the record by then, it is archived.",
	},
	{
		Name: "group.share.partition.max.record.locks", Type: wire.TypeInt, Default: "2000", Update: PerBroker,
		Doc: "How many records of a partition the members of a share group can process at the same time.",
	},
	{
		Name: "group.share.max.share.sessions", Type: wire.TypeInt, Default: "2000",
		Doc: "The largest number of share consumers that can read from a broker at the same time.",
	},
	{
		Name: KeyCreateDeadLetterTopics, Type: wire.TypeBoolean, Default: "false", Update: PerBroker,
		Doc: "Whether brokers create the dead letter topic of a share group if it does not exist.",
	},
	{
		Name: KeyDeadLetterPrefix, Type: wire.TypeString, Default: "dlq.", Update: PerBroker,
		Doc: "How the names of dead letter topics must begin. If the key is empty, every name is allowed.",
	},
	groupLimit("group.share.min.session.timeout.ms", "45000", "The shortest share.session.timeout.ms that can be set for a group."),
	groupLimit("group.share.max.session.timeout.ms", "60000", "The longest share.session.timeout.ms that can be set for a group."),
	groupLimit("group.share.min.heartbeat.interval.ms", "5000", "The shortest share.heartbeat.interval.ms that can be set for a group."),
	groupLimit("group.share.max.heartbeat.interval.ms", "15000", "The longest share.heartbeat.interval.ms that can be set for a group."),
	groupLimit("group.share.min.record.lock.duration.ms", "15000", "The shortest share.record.lock.duration.ms that can be set for a group."),
	groupLimit("group.share.max.record.lock.duration.ms", "60000", "The longest share.record.lock.duration.ms that can be set for a group."),
	groupLimit("group.share.min.delivery.count.limit", "2", "The smallest share.delivery.count.limit that can be set for a group."),
	groupLimit("group.share.max.delivery.count.limit", "10", "The largest share.delivery.count.limit that can be set for a group."),
	groupLimit("group.share.min.partition.max.record.locks", "100", "The smallest share.partition.max.record.locks that can be set for a group."),
	groupLimit("group.share.max.partition.max.record.locks", "4000", "The largest share.partition.max.record.locks that can be set for a group."),
	{
		Name: "share.coordinator.state.topic.num.partitions", Type: wire.TypeInt, Default: "50", validate: between(1, MaxPartitionsPerRequest),
		Doc: "The number of partitions of __share_group_state when it is created. " +
			"It cannot change later, because it determines in which partition a share group has its state.",
	},
	{
		Name: "share.coordinator.state.topic.replication.factor", Type: wire.TypeShort, Default: "3", validate: between(1, MaxReplicas),
		// Kafka: does not create the topic while the cluster has fewer brokers than this number. Troupe creates it with fewer replicas.
		Doc: "The replication factor of __share_group_state. With fewer brokers than this number, " +
			"each broker has a replica, and more replicas are added as the cluster grows.",
	},
	{
		Name: "share.coordinator.state.topic.min.isr", Type: wire.TypeShort, Default: "2", validate: atLeast(1),
		Doc: "min.insync.replicas of __share_group_state, if the topic has three replicas or more. The value is limited " +
			"to one less than the number of replicas. With fewer than three replicas, the brokers' min.insync.replicas applies, " +
			"as for other topics.",
	},
	{
		Name: "share.coordinator.state.topic.segment.bytes", Type: wire.TypeInt, Default: "104857600", validate: atLeast(1),
		Doc: "The segment size of __share_group_state when it is created, in bytes.",
	},
}
