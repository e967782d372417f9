//go:build !mutants

// Package planted has the switches of deliberate bugs, which troupe chaos must find: otherwise its verdict "valid" would prove
// little. A normal build has none of these bugs, because each switch is the constant false. In a build with the tag mutants, the
// environment variable TROUPE_MUTANT turns on the bug that it names: see bugs_mutants.go. "go run ./bench/load mutants" runs
// troupe chaos against each bug.
package planted

// Pause does nothing in a normal build. While a bug is on, it sleeps, so that a fault can hit a broker between two steps.
func Pause() {}

// The bugs. Each comment says what goes wrong while the bug is on.
const (
	// Replication.

	AckBeforeISR      = false // the leader answers acks=all as soon as it has appended the batch
	AckBeforeFsync    = false // records count as committed before they are fsynced
	ReadPastWatermark = false // consumers get records that are not committed yet
	FetchOffByOne     = false // a fetch begins one record too late
	LeaseNotChecked   = false // a broker answers clients although another broker may have replaced it
	TruncateByOffset  = false // a leader compares a follower's log end offset with its own, and ignores the leader epochs (KIP-101)

	// Idempotent producers.

	DuplicateAppended       = false // a repeated batch is appended again
	DuplicateOffsetOffByOne = false // the answer to a repeated batch has the offset after the right one
	ProducersNotRecovered   = false // a restarted replica does not know its producers
	ProducersNotReplicated  = false // a follower does not know the producers when it becomes the leader
	ProducerIDsReused       = false // each broker allocates the same producer ids

	// Transactions.

	StableOffsetIgnoresOpen     = false // the last stable offset is the high watermark, also if a transaction is open
	StableOffsetOffByOne        = false // read_committed consumers get the first record of an open transaction
	AbortNotIndexed             = false // consumers do not learn of aborted transactions
	SnapshotWithoutOpen         = false // a snapshot of the producers has no open transactions
	PartitionNotAdded           = false // a leader appends the first batch of a transaction without asking the coordinator (KIP-890)
	RepeatedMarkerRefused       = false // the leader refuses a repeated marker, as if its epoch were too old (KAFKA-19999)
	MarkerEpochNotChecked       = false // a late marker of a former coordinator ends the producer's next transaction
	MarkerBeforeDecision        = false // partitions get markers before the decision to commit or abort is in the log
	DecisionAnsweredEarly       = false // a producer gets the answer to its commit before the decision is in the log
	PreparedNotLoaded           = false // a new coordinator sends no markers for decided transactions
	CompletedWithMissingMarkers = false // a marker that a partition refuses is not repeated

	// Consumer groups.

	PendingOffsetsVisible = false // clients can read the offsets of a transaction that is still open
	LastOffsetsNotLoaded  = false // a new coordinator does not read the last batch of its log, so the last commits are lost
	OffsetsAnsweredEarly  = false // a group gets the answer to a commit before the offsets are in the log

	// Tiered storage. The virtual cluster must find these bugs (bench/testbed/virtual/tiering_test.go), not troupe chaos.

	HeadBeforeObjects = false // a leader commits a head before the store has its manifest
	SweepDuringBackup = false // a leader deletes objects of its tier while a backup runs
)
