package settings

// Reasons and remedies that several rows share.
const (
	noJava       = "Troupe cannot run Java classes"
	removeClass  = "remove it; Troupe then does not do what the class did"
	kafkaPackage = "org.apache.kafka."
	ofSecurity   = kafkaPackage + "common.security."
)

// ignoredKeys has the decision for every key of Kafka that Troupe does not act on, also for keys of older versions and of
// Confluent's brokers. A key is harmless if a cluster is as safe without it, and keeps the same records. A key that enables a
// feature that Troupe lacks is tolerated. A key is refused only if an operator would rely on a protection that does not exist.
//
// A full name takes precedence over a name with *. Among names with *, the first row counts.
var ignoredKeys = []IgnoredKeys{
	// Harmless with every value.
	{
		Reason: "these keys tune Kafka's threads, buffers and timers",
		Brokers: `add.partitions.to.txn.retry.backoff.* alter.log.dirs.replication.quota.window.* background.threads
			delete.records.purgatory.purge.interval.requests early.start.listeners fetch.purgatory.purge.interval.requests
			log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size log.cleaner.threads log.dir.failure.timeout.ms
			log.initial.task.delay.ms max.request.partition.size.limit num.io.threads num.network.threads
			num.recovery.threads.per.data.dir num.replica.alter.log.dirs.threads producer.id.expiration.check.interval.ms
			producer.purgatory.purge.interval.requests queued.max.requests
			request.timeout.ms server.max.startup.time.ms share.fetch.purgatory.purge.interval.requests
			socket.connection.setup.timeout.* socket.listen.backlog.size socket.receive.buffer.bytes socket.send.buffer.bytes`,
	},
	{
		Reason: "these keys tune how Kafka's coordinators compute and store their state",
		Brokers: `group.*.assignment.interval.ms group.*.assignor.offload.enable group.consumer.regex.refresh.interval.ms
			group.coordinator.append.linger.ms group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes
			group.coordinator.threads group.share.initialize.retry.interval.ms group.share.max.groups offsets.commit.required.acks
			offsets.commit.timeout.ms offsets.load.buffer.size offsets.topic.compression.codec share.coordinator.append.linger.ms
			share.coordinator.cached.buffer.max.bytes share.coordinator.cold.partition.snapshot.interval.ms
			share.coordinator.load.buffer.size share.coordinator.snapshot.update.records.per.snapshot
			share.coordinator.state.topic.compression.codec share.coordinator.state.topic.prune.interval.ms share.coordinator.threads
			share.coordinator.write.timeout.ms transaction.remove.expired.transaction.cleanup.interval.ms
			transaction.state.log.load.buffer.size`,
		Groups: `*.assignment.interval.ms *.assignor.offload.enable`,
	},
	{
		Reason: "streams groups have no warm-up tasks",
		Brokers: `group.streams.acceptable.recovery.lag group.streams.max.warmup.replicas group.streams.min.task.offset.interval.ms
			group.streams.num.warmup.replicas group.streams.task.offset.interval.ms`,
		Groups: `streams.acceptable.recovery.lag streams.num.warmup.replicas streams.task.offset.interval.ms`,
	},
	{
		Reason: "every broker can be the controller, and keeps the metadata log in its first log directory",
		Brokers: `broker.heartbeat.interval.ms control.plane.listener.name controller.performance.* controller.quorum.append.linger.ms
			controller.quorum.auto.join.enable controller.quorum.election.* controller.quorum.fetch.* controller.quorum.request.timeout.ms
			controller.quorum.retry.backoff.ms controller.socket.timeout.ms initial.broker.registration.timeout.ms internal.metadata.*
			leader.imbalance.per.broker.percentage metadata.log.dir metadata.log.max.* metadata.log.segment.* metadata.max.* process.roles
			unclean.leader.election.interval.ms`,
	},
	{
		Reason:  "Troupe needs no ZooKeeper",
		Brokers: `broker.id.generation.enable password.encoder.* reserved.broker.max.id zookeeper.*`,
	},
	{
		Reason: "leaders send to their followers, which do not fetch",
		Brokers: `num.replica.fetchers replica.fetch.* replica.high.watermark.checkpoint.interval.ms replica.socket.*
			replication.quota.window.*`,
	},
	{
		Reason: "what these keys switch is always on",
		Brokers: `controlled.shutdown.* eligible.leader.replicas.enable group.coordinator.new.enable group.coordinator.rebalance.protocols
			group.share.enable transaction.partition.verification.enable`,
	},
	{
		Reason: "Troupe has one format of records, and its own versions of metadata",
		Brokers: `inter.broker.protocol.version log.message.downconversion.enable log.message.format.version unstable.api.versions.enable
			unstable.feature.versions.enable`,
	},
	{
		Reason:  "the configuration durability determines when records are synced to disk",
		Brokers: `log.flush.*`, Topics: `flush.messages flush.ms`,
	},
	{
		Reason:  "indexes and segments grow as they are written",
		Brokers: `log.index.size.max.bytes log.preallocate`, Topics: `preallocate segment.index.bytes`,
	},
	{
		Reason:  "the file of a deleted segment is removed when its last reader has finished",
		Brokers: `log.segment.delete.delay.ms`, Topics: `file.delete.delay.ms`,
	},
	{
		Reason:  "with auto.leader.rebalance.enable, the controller checks the leaders every five seconds",
		Brokers: `leader.imbalance.check.interval.seconds`,
	},
	{
		Reason:  "tiered storage needs no plugins, and keeps both the records and their lists at remote.storage.url",
		Brokers: `remote.log.metadata.* remote.log.storage.manager.*`,
	},
	{
		Reason: "these keys tune the threads, retries and index files of Kafka's tiered storage",
		Brokers: `remote.log.index.* remote.log.manager.*.quota.window.* remote.log.manager.expiration.thread.pool.size
			remote.log.manager.follower.thread.pool.size remote.log.manager.task.retry.* remote.log.manager.thread.pool.size
			remote.log.reader.max.pending.tasks`,
	},
	{
		Reason:  "a fetch of uploaded records waits as long as the consumer asks for, and the download continues after the fetch",
		Brokers: `remote.fetch.max.wait.ms`,
	},
	{
		Reason:  "a new replica of a tiered partition always copies only the records that are not uploaded",
		Brokers: `follower.fetch.last.tiered.offset.enable`,
	},
	{
		Reason: "the admin port serves the metrics, for Prometheus",
		Brokers: `auto.include.jmx.reporter kafka.metrics.polling.interval.secs kafka.metrics.reporters metric.reporters metrics.num.samples
			metrics.recording.level metrics.sample.window.ms telemetry.max.bytes`,
	},
	{
		Reason: "brokers authenticate to each other only with the certificates of cluster.tls.cert",
		Brokers: `sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.refresh.* sasl.login.retry.*
			sasl.mechanism.controller.protocol sasl.mechanism.inter.broker.protocol sasl.oauthbearer.assertion.*
			sasl.oauthbearer.client.credentials.* sasl.oauthbearer.scope sasl.oauthbearer.token.endpoint.url
			security.inter.broker.protocol ssl.allow.dn.changes ssl.allow.san.changes ssl.endpoint.identification.algorithm`,
	},
	{
		Reason:  "these are keys of clients, which Kafka's brokers ignore, too",
		Brokers: `sasl.mechanism sasl.oauthbearer.header.urlencode security.protocol`,
	},
	{
		Reason:  "Troupe has neither Kerberos nor delegation tokens",
		Brokers: `delegation.token.expiry.* delegation.token.max.lifetime.ms sasl.kerberos.*`,
	},
	{
		Reason: "Troupe always checks the issuer and the audience of OAuth tokens, uses no scopes, and has its own pauses between retries",
		Brokers: `sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer
			sasl.oauthbearer.jwks.endpoint.retry.* sasl.oauthbearer.scope.claim.name`,
	},
	{
		Reason:  "Troupe recognizes a store by its content, uses the system's random numbers, and takes its TLS versions from ssl.enabled.protocols",
		Brokers: `ssl.keystore.type ssl.protocol ssl.secure.random.implementation ssl.truststore.type`,
	},
	{
		Reason: "these keys configure additions of Confluent that enforce nothing, or the topics of such additions",
		Brokers: `confluent.*.min.isr confluent.*.replicas confluent.*.replication.factor confluent.balancer.* confluent.basic.auth.*
			confluent.cluster.link.* confluent.consumer.lag.* confluent.http.server.* confluent.license* confluent.metrics.*
			confluent.reporters.* confluent.schema.registry.* confluent.ssl.* confluent.support.* confluent.telemetry.*`,
	},

	// Accepted with a warning, unless the value is empty or harmless.
	{
		Tolerated: true,
		Reason:    noJava, Remedy: "remove it; brokers authenticate to each other with the certificates of cluster.tls.cert",
		Brokers:  `sasl.client.callback.handler.class sasl.login.callback.handler.class sasl.login.class sasl.oauthbearer.jwt.retriever.class`,
		Harmless: []string{ofSecurity + "*"},
	},
	{
		Tolerated: true,
		Reason:    noJava, Remedy: removeClass, Brokers: `group.share.dlq.manager.class.name group.share.persister.class.name`,
		Harmless: []string{kafkaPackage + "server.share.dlq.DefaultShareGroupDLQManager", kafkaPackage + "server.share.persister.DefaultStatePersister"},
	},
	{
		Tolerated: true,
		Reason:    noJava, Remedy: removeClass, Brokers: `group.share.assignors group.streams.assignors`, Groups: `streams.assignor.name`,
		Harmless: []string{"simple", "sticky", kafkaPackage + "coordinator.group.*"},
	},
	{
		Tolerated: true,
		Reason:    "Troupe does not place standby tasks by tags", Remedy: "remove it, and use group.protocol=classic in applications that need this",
		Brokers: `group.streams.rack.aware.assignment.tags`, Groups: `streams.rack.aware.assignment.tags`,
	},
	{
		Tolerated: true,
		Reason:    "Troupe has no delegation tokens", Remedy: "remove it, and let the clients log in with SCRAM or OAUTHBEARER",
		Brokers: `delegation.token.master.key delegation.token.secret.key`,
	},
	{
		Tolerated: true,
		Reason:    "Troupe has no two-phase commit with other systems", Remedy: "remove it",
		Brokers: `transaction.two.phase.commit.enable`, Harmless: []string{"false"},
	},
	{Tolerated: true, Reason: noJava, Remedy: removeClass, Brokers: `group.streams.topology.description.plugin.class`},

	// Refused, unless the value is empty or harmless.
	{
		Reason: noJava, Remedy: removeClass,
		Brokers: `alter.config.policy.class.name client.quota.callback.class create.topic.policy.class.name security.providers`,
	},
	{
		Reason: noJava, Remedy: "remove it, and set ssl.principal.mapping.rules to derive users from certificates",
		Brokers: `principal.builder.class`, Harmless: []string{ofSecurity + "authenticator.DefaultKafkaPrincipalBuilder"},
	},
	{
		Reason: noJava, Remedy: `remove it, and add users with "troupe user add", or set sasl.oauthbearer.jwks.endpoint.url for tokens`,
		Brokers: `sasl.server.callback.handler.class`,
		Harmless: []string{
			ofSecurity + "authenticator.SaslServerCallbackHandler", ofSecurity + "plain.internals.PlainServerCallbackHandler",
			ofSecurity + "scram.internals.ScramServerCallbackHandler", ofSecurity + "oauthbearer.OAuthBearerValidatorCallbackHandler",
			ofSecurity + "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
		},
	},
	{
		Reason: noJava, Remedy: removeClass, Brokers: `sasl.oauthbearer.jwt.validator.class`,
		Harmless: []string{ofSecurity + "oauthbearer.DefaultJwtValidator", ofSecurity + "oauthbearer.BrokerJwtValidator"},
	},
	{
		Reason: noJava, Remedy: removeClass, Brokers: `ssl.engine.factory.class`,
		Harmless: []string{ofSecurity + "ssl.DefaultSslEngineFactory", ofSecurity + "ssl.CommonNameLoggingSslEngineFactory"},
	},
	{
		Reason: "Troupe has only Go's implementation of TLS", Remedy: "remove it",
		Brokers:  `ssl.keymanager.algorithm ssl.provider ssl.trustmanager.algorithm`,
		Harmless: []string{"PKIX", "SunX509", "NewSunX509", "IbmPKIX", "IbmX509", "SunJSSE"},
	},
	{
		Reason: "Troupe always compacts the topics with cleanup.policy=compact", Remedy: "remove it, and change cleanup.policy of such topics instead",
		Brokers: `log.cleaner.enable`, Harmless: []string{"true"},
	},
	{
		Reason:  "Troupe has only the newer limits for timestamps",
		Remedy:  "set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms instead",
		Brokers: `log.message.timestamp.difference.max.ms`, Harmless: []string{maxLong},
	},
	{
		Reason: "Troupe keeps quotas only in the cluster", Remedy: `remove it, and use "troupe quota set"`,
		Brokers: `quota.consumer.default quota.producer.default`, Harmless: []string{maxLong},
	},
	{
		Reason: "Troupe cannot take over the metadata in ZooKeeper", Remedy: "remove it, and copy the topics with a mirror or MirrorMaker",
		Brokers: `zookeeper.metadata.migration.enable`, Harmless: []string{"false"},
	},
	{
		Reason: "Troupe lacks Confluent's authorizers, audit log, placement rules and other additions, and schema validation is a setting of each topic",
		Remedy: "remove it; Troupe then does not do what the key asks for", Brokers: `confluent.*`, Harmless: []string{"false"},
	},
}
