package wire

import "time"

// ExplainRequest asks why a group is behind or, if Group is "", why a partition has a problem. Diagnosis answers it.
type ExplainRequest struct {
	Group     GroupID
	Topic     string
	Partition int32
}

// Diagnosis says whether a partition or a group has a problem, and why.
type Diagnosis struct {
	Err      error // set if the partition does not exist; the other fields are then empty
	State    ExplainedState
	Summary  string    // one sentence
	Findings []Finding // the most important one first; at most MaxFindings
	More     int       // findings that were left out

	// Outlooks says for each running broker with a replica what happens if that broker fails now. Outlooks is empty for a group,
	// and for a partition that clients cannot use.
	Outlooks []Outlook
}

// MaxFindings is the maximum number of findings in a Diagnosis.
const MaxFindings = 10

// ExplainedState is how bad a problem is.
type ExplainedState string

// The states of a partition or a group in a Diagnosis.
const (
	StateFine    ExplainedState = "fine"
	StateWarning ExplainedState = "warning" // clients can continue, but an operator should look at it
	StateProblem ExplainedState = "problem" // clients cannot continue, or wait for a long time
)

// Finding is a chain of causes.
type Finding struct {
	Chain   []string // sentences; the first says what clients notice, and the last names the cause: a disk, a link or a client
	Advice  string   // what to do, as a sentence; "" if there is nothing to do
	Command string   // command that helps or shows more; "" if there is none
	// Topic and Partition name a partition that the finding concerns. If Topic is "", the finding concerns no partition, or several.
	Topic     string
	Partition int32
}

// Outlook says what happens to a partition if a broker fails now.
type Outlook struct {
	Topic     string
	Partition int32
	Broker    BrokerID // broker whose failure is considered
	Leader    BrokerID // leader after the failure; NoBroker if clients cannot use the partition
	// State is StateFine if clients can continue, StateWarning if producers with acks=all cannot, and StateProblem if clients
	// cannot use the partition.
	State ExplainedState
	Text  string // one sentence
}

// BrokerOutlook says what happens to the cluster if a broker fails now.
type BrokerOutlook struct {
	State    ExplainedState // worst state of a partition after the failure
	Summary  string         // one or two sentences
	Affected []Outlook      // partitions that some clients cannot use afterwards; the offline ones first; at most MaxOutlooks
	More     int            // partitions that were left out of Affected
}

// MaxOutlooks is the maximum number of partitions in a BrokerOutlook.
const MaxOutlooks = 20

// ReplicaQuery asks a broker for the ReplicaState of its replica of a partition.
type ReplicaQuery struct {
	Topic     TopicID
	Partition int32
}

// ReplicaState describes a replica, its disk, and the connections of its broker to the brokers of the other replicas.
type ReplicaState struct {
	Broker    BrokerID
	End       Offset // log end offset; NoOffset if the log is not open
	Directory string // path of the log directory; "" if the broker does not know it
	Disk      DiskState
	Problem   error         // error of an offline disk, or nil
	Sync      time.Duration // mean time of an fsync
	Unlinked  []BrokerID    // brokers of other replicas to which this broker has no connection
	Congested []BrokerID    // brokers of other replicas for which the send queue of this broker is at least half full
	Tier      *TierStatus   // nil unless the topic is tiered, and this broker is its leader
}

// DiskState is the state of the disk of a log directory.
type DiskState string

// The states of a disk.
const (
	DiskFine    DiskState = ""
	DiskOffline DiskState = "offline" // it failed, or is not mounted
	DiskFull    DiskState = "full"
	DiskSlow    DiskState = "slow"
)

// GroupProgress describes a group, how far it has read each partition, and why it is behind.
type GroupProgress struct {
	Group      GroupDescription
	Partitions []PartitionProgress // sorted by topic and partition
	LeftOut    int                 // partitions that are missing because there are too many
	Rebalances []Rebalance         // newest first
	Diagnosis  Diagnosis
}

// PartitionProgress is the progress of a group in a partition that a member owns, or for which the group has committed an offset.
type PartitionProgress struct {
	Topic     string
	Partition int32
	Member    MemberID // owner of the partition, or ""

	Offset    Offset // committed offset; NoOffset without one
	Pending   bool   // an open transaction contains another offset, which replaces Offset if the transaction is committed
	Committed time.Time
	Pace      CommitPace

	Err      error  // why the numbers below are unknown, or nil
	LogStart Offset // NoOffset if unknown
	End      Offset // high watermark; NoOffset if unknown
	Stable   Offset // last stable offset; NoOffset if unknown
	Lag      int64  // End minus Offset, including deleted records, as in Kafka's tool; -1 if unknown
	Deleted  int64  // number of deleted records that Lag includes
	// Behind is the age of the oldest record that the group has not committed. It is 0 if there is none, and -1 if it is unknown.
	Behind time.Duration
	// Arrives is the rate at which producers append records, per second, or -1 if unknown. The rate is measured over the last
	// minute, or over Pace.Time if that is longer.
	Arrives float64
	Reads   float64 // records that the group reads per second at present, according to its commits

	StoreFails bool // the next record is only in the store of tiered topics, and the leader's downloads fail

	Cause LagCause
}

// ShortLag is the age of unread records at which a group counts as behind. Younger unread records are normal, because clients
// fetch and commit in batches.
const ShortLag = 10 * time.Second

// LagCause is the reason why a group is behind in a partition.
type LagCause string

// The causes of lag.
const (
	NoLag              LagCause = ""                   // no lag, or only a short one (ShortLag)
	LagUnavailable     LagCause = "partition offline"  // the partition cannot be read
	LagNoMember        LagCause = "no member"          // no consumer of the group runs
	LagMemberAway      LagCause = "member away"        // the owner has stopped, and its session has not ended
	LagRebalancing     LagCause = "rebalance"          // the members do not read while the group distributes the partitions
	LagNotAssigned     LagCause = "not assigned"       // the members have not subscribed to the topic
	LagOpenTransaction LagCause = "open transaction"   // read_committed consumers wait for the end of the transaction
	LagStore           LagCause = "store fails"        // the leader cannot download the records of a tiered topic
	LagStalled         LagCause = "stalled member"     // the owner has a session, but has not committed for a long time
	LagRareCommits     LagCause = "rare commits"       // the group reads everything, but rarely commits
	LagNeverCommitted  LagCause = "nothing committed"  // the group has never committed an offset for the partition
	LagNotYetCommitted LagCause = "not committed yet"  // it is too early to say whether the owner is slow or hangs
	LagBusyPartition   LagCause = "one busy partition" // producers write more to this partition than one consumer can read
	LagSlow            LagCause = "slow member"        // the owner reads fewer records than arrive
	LagCatchingUp      LagCause = "catching up"        // the owner reads more records than arrive
)
