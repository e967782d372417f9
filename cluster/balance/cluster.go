package balance

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Cluster is the input of the planner. The planner does not change it and keeps no reference to it, so its slices may be part
// of a metadata image.
type Cluster struct {
	Settings Settings
	Brokers  []Broker // all registered brokers, sorted by id
	Topics   []Topic  // all topics, in the same order in every round
	// Moves has the reassignments that a planner has begun and that still run. All other reassignments belong to clients.
	Moves []Running
	// DiskMoves has the moves between the directories of a broker that the brokers have reported, also those of clients.
	DiskMoves []DiskMove
	// ClientMovedAt is the time at which a client last began or canceled a reassignment; zero if none has.
	ClientMovedAt time.Time
}

// Mode is the value of balance.mode. A broker that is being removed is drained in every mode.
type Mode uint8

// The modes.
const (
	ModeOff    Mode = iota // no goal
	ModeRepair             // only the goal Repair
	ModeFull               // all goals
)

// String returns the mode as it is written in the configuration.
func (m Mode) String() string { return [...]string{"off", "repair", "full"}[min(m, ModeFull)] }

// Settings has the values of the configuration keys that the planner reads.
type Settings struct {
	Mode           Mode
	Settle         time.Duration // balance.settle.ms
	BytesPerSecond int64         // balance.bytes.per.second: what one broker sends, or receives, in all its moves
}

// Broker is the state of a broker.
type Broker struct {
	ID          wire.BrokerID
	Rack        string
	Incarnation wire.Incarnation // another value than in the last round begins the settle time again
	Usable      bool             // not fenced, not shutting down, and with a directory that works
	Gone        bool             // not usable for balance.gone.ms
	GoneIn      time.Duration    // time until the broker or one of its directories is gone; 0 if no such time runs
	Draining    bool             // an operator is removing the broker
	// DrainBytesPerSecond limits the sum of the rates of the moves that drain the broker; 0: the limit of repairs.
	DrainBytesPerSecond int64
	// ReportedAt is the time at which the latest size report of this incarnation arrived; zero if there is none.
	ReportedAt  time.Time
	Directories []Directory // in the order of the registration; directory number n is Directories[n-1]
	Disks       []Disk      // from the latest size report
}

// Directory is a log directory of a broker.
type Directory struct {
	Disk     int // index in Broker.Disks; an index outside of that list, such as -1, stands for an unknown disk
	Offline  bool
	Gone     bool // offline for balance.gone.ms
	Slow     bool
	Cordoned bool
}

// Disk is a file system with log directories. All three values are from the same report.
type Disk struct {
	SizeBytes int64 // used and free bytes, as df counts them: without the blocks that the file system reserves
	FreeBytes int64
	// LogBytes is the sum of the logs on this disk whose sizes the report lists, including unfinished copies. The planner
	// replaces this sum with the sizes of the partitions that the disk has after all moves. All other used bytes stay.
	LogBytes int64
}

// Topic is a topic with its partitions.
type Topic struct {
	ID         wire.TopicID
	Name       string
	Pinned     bool        // a client has placed the topic, so it gets only repairs
	Internal   bool        // a coordinator keeps its state in the topic
	Partitions []Partition // by number
}

// Partition is the state of a partition. A set of replicas has bit i set for Replicas[i].
type Partition struct {
	Replicas    []wire.BrokerID // the preferred leader first; during a reassignment, the old and the new replicas
	Directories []uint8         // directory number of each replica; 0 or a missing item stands for an unknown directory
	Bytes       int64           // size of the largest reported log; 0 if none is reported
	Epoch       wire.PartitionEpoch
	Leader      wire.BrokerID // wire.NoBroker if there is none
	ISR         uint16
	Adding      uint16
	Removing    uint16
}

// Running is a reassignment that a planner has begun. A replica that is rebuilt in another directory of its broker is in the set
// Adding, and the set Removing is empty.
type Running struct {
	wire.TopicPartition
	Goal           Goal
	BytesPerSecond int64
	BytesLeft      int64 // from the latest report; negative if unknown
}
