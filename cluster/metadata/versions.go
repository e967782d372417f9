package metadata

// This file has all metadata versions, in order. A feature gets a constant if an older broker could not read what the feature writes,
// or would misread it. The feature then waits for FinishUpgrade. A topic key names its version in settings.Key.Since.
//
// A released version gets no more features. Add the constant to the last version if that one is unreleased, or else raise
// LatestMetadataVersion. The table of versions in cmd/manual/OPERATING.md says which versions are released.

// MetadataVersion is the feature whose level says which records the log can have.
const MetadataVersion = "metadata.version"

// LatestMetadataVersion is the level of metadata.version in a new cluster.
const LatestMetadataVersion = 9

// registeredMetadataVersion is the metadata version that a broker supports if its registration does not contain one.
const registeredMetadataVersion = 2

// Version 2.
const (
	// versionReports is the first metadata version in which brokers report the log end offsets of their replicas for an unclean election.
	// In earlier versions, an unclean election takes the first usable replica.
	versionReports = 2
)

// Version 3.
const (
	// versionTransactions is the first metadata version with transactions. Older brokers would give consumers the records of an
	// aborted transaction as if they were committed.
	versionTransactions = 3
)

// Version 4.
const (
	// versionSecurity is the first metadata version with ACLs, quotas and credentials. Older brokers cannot read records that
	// contain them.
	versionSecurity = 4
)

// Version 5.
const (
	// versionShares is the first metadata version with share groups. Older brokers do not know the messages between the leaders of
	// partitions and the coordinators of __share_group_state.
	versionShares = 5
)

// Version 6.
const (
	// versionDeadLetters is the first metadata version with dead letter topics. Such a topic gets copies of the records that a
	// share group could not process. Older brokers make no such copies.
	versionDeadLetters = 6
)

// Version 7.
const (
	// versionBackups is the first metadata version with backups and restores.
	versionBackups = 7

	// versionBatchLimit is the first metadata version in which the log can have a max.message.bytes or message.max.bytes above
	// wire.LargestBatchBytes. Older brokers would apply such a value, and append batches that they cannot replicate.
	versionBatchLimit = 7

	// versionShortReplicas is the first metadata version in which the last known ELR can have all replicas, and in which the
	// ELR waits for reports. Older controllers would elect any replica of such a partition. Brokers that support this version also list
	// their starts in their log directories.
	versionShortReplicas = 7

	// versionBalance is the first metadata version with the planner's moves, pins and gone brokers, and with the keys balance.*.
	// Brokers that support this version also report their sizes.
	versionBalance = 7

	// versionHostRanges is the first metadata version in which the host of an ACL can be a range of addresses. An older broker would
	// ignore such an ACL, and so let in the clients that the ACL denies.
	versionHostRanges = 7

	// versionDirMoves is the first metadata version in which brokers move logs between their directories, and cordon directories.
	// An older broker would not find a log in the middle of a move, and would create an empty one.
	versionDirMoves = 7

	// versionLargePatterns is the first metadata version in which a member of a consumer group can subscribe with a large pattern.
	// An older broker that became the coordinator would assign no partitions for such a pattern.
	versionLargePatterns = 7

	// versionMirrors is the first metadata version with mirrors.
	versionMirrors = 7

	// versionListenerStores is the first metadata version in which the stores of a listener can change at run time. An older broker
	// would ignore the change, and so might trust an authority that an operator has removed.
	versionListenerStores = 7
)

// Version 8.
const (
	// versionBackupPlace is the first metadata version with Backups.Place, and with the mirrored topics of the last backup.
	versionBackupPlace = 8

	// versionDiskHistory is the first metadata version in which a registration has a DiskHistory. An older controller would drop
	// the history, and elect a replica on an older copy of its disk.
	versionDiskHistory = 8

	// versionJournals is the first metadata version in which log directories get a journal. An older broker would not replay it.
	versionJournals = 8

	// versionInheritedOffsets is the first metadata version in which a mirrored topic notes when it was taken over or promoted by
	// force, and which of its records were replaced.
	versionInheritedOffsets = 8

	// versionComparisons is the first metadata version with Unverified, Inherited and CopiedBelow in a mirror.Partition.
	versionComparisons = 8

	// versionRestores is the first metadata version with holds, and with uploads during a restore.
	versionRestores = 8

	// versionReplacements is the first metadata version in which backups and restores keep SavedTopic.Replaced.
	versionReplacements = 8

	// versionSchemas is the first metadata version with the built-in schema registry.
	versionSchemas = 8

	// versionClaims is the first metadata version in which a cluster claims its stores.
	versionClaims = 8

	// versionRelay is the metadata version from which every broker understands wire.Relay.
	versionRelay = 8
)

// Version 9.
const (
	// versionCheckpointChanges is the first metadata version in which large checkpoints of log directories get files of changes. An older
	// broker would ignore these files, and find outdated offsets after a crash.
	versionCheckpointChanges = 9

	// VersionTopicDefaults is the first metadata version in which a topic has Defaults. Older brokers would not apply them, so in
	// earlier versions a topic gets the values as its own settings.
	VersionTopicDefaults = 9

	// versionSchemaSettings is the first metadata version in which the registry takes validateNewSchemas, and removes single settings. An older
	// broker would ignore both.
	versionSchemaSettings = 9

	// versionStaleNames is the first metadata version with the record BrokerLocated, which older brokers cannot read.
	versionStaleNames = 9
)
