package settings

import "github.com/troupe-mq/troupe/wire"

// brokerTransactionKeys are the broker keys that concern transactions.
var brokerTransactionKeys = []Key{
	{
		Name: "transaction.max.timeout.ms", Type: wire.TypeInt, Default: "900000", validate: atLeast(1), Update: PerBroker,
		Doc: "The longest transaction timeout that a producer can ask for, in milliseconds.",
	},
	{
		Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: wire.TypeInt, Default: "10000", validate: atLeast(1), Update: PerBroker,
		Doc: "How often the coordinator looks for transactions that have exceeded their timeout, and aborts them, in milliseconds.",
	},
	{
		Name: "transactional.id.expiration.ms", Type: wire.TypeInt, Default: "604800000", validate: atLeast(1), Update: PerBroker,
		Doc: "How long a transactional id can be unused before the coordinator deletes it, in milliseconds.",
	},
	{
		Name: "transaction.state.log.num.partitions", Type: wire.TypeInt, Default: "50", validate: between(1, MaxPartitionsPerRequest),
		Doc: "The number of partitions of __transaction_state when it is created. " +
			"It cannot change later, because it determines in which partition a transactional id has its state.",
	},
	{
		Name: "transaction.state.log.replication.factor", Type: wire.TypeShort, Default: "3", validate: between(1, MaxReplicas),
		// Kafka: does not create the topic while the cluster has fewer brokers than this number. Troupe creates it with fewer replicas.
		Doc: "The replication factor of __transaction_state. With fewer brokers than this number, " +
			"each broker has a replica, and more replicas are added as the cluster grows.",
	},
	{
		Name: "transaction.state.log.min.isr", Type: wire.TypeInt, Default: "2", validate: atLeast(1),
		// Kafka: applies this value to a topic with two replicas, too. Then no transaction can begin or end while one
		// of the two brokers is down. Troupe uses this value only with three replicas or more.
		Doc: "min.insync.replicas of __transaction_state, if the topic has three replicas or more. The value is limited " +
			"to one less than the number of replicas. With fewer than three replicas, the brokers' min.insync.replicas applies, " +
			"as for other topics.",
	},
	{
		Name: "transaction.state.log.segment.bytes", Type: wire.TypeInt, Default: "104857600", validate: atLeast(1),
		Doc: "The segment size of __transaction_state when it is created, in bytes. Small segments are compacted sooner and loaded faster.",
	},
}
