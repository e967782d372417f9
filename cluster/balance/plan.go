package balance

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Goal is the reason for a move. A move improves its goal, and harms no goal with a lower number. The metadata log stores these
// numbers.
type Goal uint8

// The goals, the most important first.
const (
	Repair  Goal = iota + 1 // replace a replica on a broker or in a directory that is gone
	Drain                   // replace a replica on a broker that is being removed
	Room                    // relieve a disk that is nearly full
	Racks                   // spread a partition over more racks
	Shares                  // even the bytes and replicas of the brokers
	Leaders                 // even the preferred leaders
)

// String returns the name of the goal in lower case.
func (g Goal) String() string {
	if g < Repair || g > Leaders {
		return "unknown"
	}
	return [...]string{"repair", "drain", "room", "racks", "shares", "leaders"}[g-Repair]
}

// Plan is the result of a round. A partition has at most one item in Begin, Cancel, Faster and DiskMoves together.
type Plan struct {
	Begin     []Move     // reassignments to begin now
	Cancel    []Cancel   // reassignments of the planner to cancel now
	Faster    []Faster   // reassignments of the planner that get the rate which other moves have left
	DiskMoves []DiskMove // moves between the directories of a broker to begin now
	Next      []Move     // some of the moves that wait for a slot, or for the end of a blocker; in every mode
	Blockers  []Blocker  // the alarming ones first
	Shares    []Share    // by broker id
	// Even is true if all usable brokers have reported, no move of the planner runs, no blocker is alarming, and nothing would
	// move in ModeFull after all waiting times. It is false while a repair waits for balance.gone.ms.
	Even bool
}

// Move replaces one replica of a partition. With the goal Leaders, it only changes the order of the replicas. From and To are
// the same for a repair that rebuilds a replica in another directory of its broker, and for a DiskMove in Plan.Next.
type Move struct {
	wire.TopicPartition
	Name           string              // name of the topic
	Epoch          wire.PartitionEpoch // the controller must refuse the move in any other partition epoch
	Goal           Goal
	Target         []wire.BrokerID // replicas after the move, the preferred leader first
	From, To       wire.BrokerID   // broker that loses, and broker that gets, the replica or the preferred leadership
	Directory      uint8           // directory number of the new replica; 0 if the move has none, or if any directory will do
	Bytes          int64           // bytes to copy
	BytesPerSecond int64           // rate of the copy, on top of what producers write; 0 if nothing is copied
	Reason         string          // a clause in lower case, such as "broker 3 is gone"
}

// String describes the move for a log or a trace.
func (m Move) String() string {
	return fmt.Sprintf("%s of %s-%d from %d to %d, %d bytes at %d/s: %s", m.Goal, m.Name, m.Partition, m.From, m.To, m.Bytes, m.BytesPerSecond, m.Reason)
}

// Cancel ends a reassignment of the planner. The partition keeps its old replicas.
type Cancel struct {
	wire.TopicPartition
	Name   string
	Epoch  wire.PartitionEpoch
	Reason string
}

// String describes the cancellation for a log or a trace.
func (c Cancel) String() string { return fmt.Sprintf("%s-%d: %s", c.Name, c.Partition, c.Reason) }

// Faster raises the rate of a running move.
type Faster struct {
	wire.TopicPartition
	Epoch          wire.PartitionEpoch
	BytesPerSecond int64
}

// DiskMove moves a replica to another directory of its broker. In Cluster.DiskMoves, the planner reads only the partition,
// Broker and To.
type DiskMove struct {
	wire.TopicPartition
	Name           string
	Broker         wire.BrokerID
	From, To       uint8 // directory numbers
	Bytes          int64
	BytesPerSecond int64
	Reason         string
}

// Blocker says why moves wait, or why a move does not end.
type Blocker struct {
	Kind   BlockerKind
	Broker wire.BrokerID // the broker that the blocker is about, or wire.NoBroker
	Text   string        // one or two sentences without the last full stop, beginning in lower case
	Wait   time.Duration // time after which the blocker ends by itself; 0 if it does not, or if the time is unknown
}

// BlockerKind is the cause of a blocker, as a word for programs.
type BlockerKind string

// The kinds of blockers.
const (
	BlockedByMode   BlockerKind = "mode"       // balance.mode does not allow the goal
	BlockedByOutage BlockerKind = "outage"     // more than a third of the brokers are down
	BlockedByRoom   BlockerKind = "no-room"    // no disk has room for a replica that must move
	BlockedByTarget BlockerKind = "no-target"  // no broker can take a replica that must move
	BlockedByLeader BlockerKind = "no-leader"  // a partition with a replica that must move has no leader
	BlockedBySettle BlockerKind = "settle"     // the brokers have not been steady for balance.settle.ms
	BlockedByClient BlockerKind = "client"     // a client has reassigned partitions recently
	BlockedByPin    BlockerKind = "pinned"     // a client has placed the topic
	BlockedByRest   BlockerKind = "rest"       // the replicas have moved recently
	BlockedByStall  BlockerKind = "stalled"    // a running move makes no progress
	LosesRack       BlockerKind = "loses-rack" // only a warning of PreviewDrain: partitions would be in fewer racks
)

// Alarming reports whether an operator has to act. Other blockers end by themselves, or are the operator's choice.
func (k BlockerKind) Alarming() bool {
	return k == BlockedByOutage || k == BlockedByRoom || k == BlockedByTarget || k == BlockedByStall
}

// Share compares what a broker has with what it should have. Replicas that running moves add or remove count as before the
// move. The shares of a broker that is gone or being removed are 0. A cordoned broker keeps its bytes and replicas.
type Share struct {
	Broker                  wire.BrokerID
	Bytes, BytesShare       int64
	Replicas, ReplicasShare int
	Leaders, LeadersShare   int // preferred leaders
}
