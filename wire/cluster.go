package wire

import "slices"

// This file has the requests of operators and the replies. They identify topics by name and not by id, because people type and
// read the names.

// PartitionOutcome is the result that a request has for one of its partitions.
type PartitionOutcome struct {
	Topic     string
	Partition int32
	Err       error
}

// ElectLeaders makes the preferred replica of each partition its leader. The preferred replica is the first in the list of
// replicas. An unclean election is different: it makes any live replica the leader of a partition that has no leader.
// Records that this replica does not have are then lost.
type ElectLeaders struct {
	Unclean    bool
	Partitions []TopicNamePartition // nil: all partitions
}

// AlterReassignments starts and cancels reassignments.
type AlterReassignments struct {
	SameFactor bool // refuse reassignments that change the number of replicas of a partition
	Partitions []Reassignment
}

// RemoveBroker permanently removes a broker from the cluster. If Automatic is set in the answer, the controller moves the
// broker's replicas and removes the broker by itself. Otherwise each request starts to move some more replicas. In both
// cases the client may repeat the request until Done is set. BalanceRequest has the dry run.
type RemoveBroker struct {
	Broker BrokerID
	Cancel bool // keep the broker; the planner then cancels its moves away from the broker
	// Rate limits the bytes per second that all moves of this removal copy together. 0 keeps the limit of an earlier
	// request, or else the pace of the planner. The limit has no effect unless Automatic is set in the answer.
	Rate int64
}

// RemovedBroker is the progress of removing a broker.
type RemovedBroker struct {
	Left   int // partitions that still have a replica on the broker
	Moving int // partitions whose replica on the broker is moving to another broker now
	Done   bool
	// Automatic is true if the controller finishes the removal without further requests. It is false while the metadata
	// version is too old for that.
	Automatic bool
}

// FinishUpgrade asks to raise the cluster's metadata version to the highest that every broker supports. Brokers of older
// versions cannot join afterwards.
type FinishUpgrade struct {
	DryRun bool // only report the versions, and raise nothing
}

// UpgradeProgress answers a FinishUpgrade.
type UpgradeProgress struct {
	From, To int        // metadata versions; equal if there is nothing to raise
	Behind   []BrokerID // brokers whose highest supported version is lower than that of another broker
}

// BrokerStanding is the state of a broker.
type BrokerStanding string

// The states of a broker.
const (
	BrokerOnline BrokerStanding = "online"
	// BrokerFenced means that the broker leads no partition, because it is not running, cannot be reached, is still starting, or
	// has a disk that does not respond.
	BrokerFenced       BrokerStanding = "fenced"
	BrokerShuttingDown BrokerStanding = "shutting down" // other brokers are taking over its leaderships
	BrokerDraining     BrokerStanding = "draining"      // its replicas are moving to other brokers, before it is removed
	// BrokerUnreachable means that the answering broker has no link to the described broker. This state occurs only
	// while the cluster has no controller, because a controller would fence the described broker.
	BrokerUnreachable BrokerStanding = "unreachable"
)

// Serves reports whether a broker in this state serves clients.
func (s BrokerStanding) Serves() bool { return s != BrokerFenced && s != BrokerUnreachable }

// ClusterBroker describes a broker for operators.
type ClusterBroker struct {
	Broker

	ClusterAddress string // host:port for connections from other brokers
	Epoch          uint64 // epoch of its registration
	Incarnation    Incarnation
	Standing       BrokerStanding
	Troubles       []string // problems of the broker, in sentences, such as a full disk
	Warnings       []string // what an operator should change although the broker works, in sentences, such as open ports
	// Concerns has the troubles and the warnings with their kinds and remedies. Programs should use it instead of the sentences.
	Concerns Concerns
}

// ClusterDescription describes a cluster for operators.
type ClusterDescription struct {
	ClusterID string
	Brokers   []ClusterBroker // sorted by id
	Quorum    Quorum
	// Blockers says why replicas that have to move cannot move, if an operator has to act. Only the controller knows that.
	Blockers []string
}

// ClusterHealth is the state of a cluster, and the number of failures that it survives.
type ClusterHealth struct {
	Healthy         bool
	Offline         int // partitions that clients cannot use, such as those without a leader
	UnderReplicated int // partitions with a replica that is out of sync or offline
	// MayLose is the number of brokers that can fail, whichever they are, while all partitions and the metadata log still accept
	// writes.
	MayLose int
	Reasons []string // at most ten sentences: first why the cluster is not healthy or why MayLose is 0, and after that the warnings
	Advice  string   // what to do about the first reason; "" if that is clear, or if the answering broker has an older version
	// Warnings lists what an operator should look at, although it changes neither Healthy nor MayLose. Reasons ends with
	// the same sentences as far as it has room, because older clients show only Reasons.
	Warnings []string
	// MayLoseRack is true if the brokers are in several racks, and all partitions and the metadata log still accept writes
	// after the loss of any one rack. If there are several racks and it is false, a warning says why.
	MayLoseRack bool
}

// Problems returns the reasons without the warnings.
func (m *ClusterHealth) Problems() []string {
	return slices.DeleteFunc(slices.Clone(m.Reasons), func(r string) bool { return slices.Contains(m.Warnings, r) })
}
