package wire

import "time"

// Figures has the values of the metrics that a broker exports to Prometheus. Its counters begin at the start of the process.
// Brokers do not send Figures to each other: for that, there is BrokerReport.
type Figures struct {
	Broker     BrokerID
	Controller bool // whether this broker is the controller
	Brokers    []Broker
	Quorum     Quorum
	// Partitions has the partitions that this broker leads. At the controller, the list also has the partitions without a leader.
	Partitions []PartitionFigures
	Replicas   int // number of replicas on this broker
	Topics     []TopicFigures
	Cluster    []TopicLeaders // all topics, sorted by name; only at the controller
	Offline    int            // partitions of the cluster that clients cannot use; only at the controller
	// UncleanElections is the number of unclean elections since the start of the process; only at the controller. In an unclean election, a
	// partition gets a leader that may lack committed records.
	UncleanElections int64
	MovingFrom       int // replicas on this broker that a reassignment removes
	MovingTo         int // replicas that a reassignment adds on this broker

	Groups        []GroupFigures // groups that this broker coordinates; up to five seconds old
	GroupsLeftOut int            // groups that are missing because there are more than group.lag.max.groups
	Disks         []Disk
	Tiers         *TierFigures // nil if this broker has no remote.storage.url
}

// PartitionFigures describes a partition.
type PartitionFigures struct {
	Topic     string
	Partition int32
	Leader    BrokerID
	Preferred bool // the preferred replica leads
	Replicas  int
	InSync    int  // replicas in the ISR whose broker works
	MinISR    int  // number of replicas in sync that a produce request with acks=all needs
	Lacking   bool // the partition is under-replicated

	// Known is false if the partition has no leader, or if the leader cannot use its log. Then the fields below are 0.
	Known                                    bool
	Start, HighWatermark, LastStable, LogEnd Offset
	Bytes                                    int64 // size of the log

	Tier *TierStatus // nil unless the topic is tiered
}

// TopicFigures counts the traffic of a topic on this broker, since the start of its process.
type TopicFigures struct {
	Topic    string
	Clients  Traffic // records that clients and coordinators have produced or consumed
	Appended Traffic // only RecordsIn and BytesIn: all records that this broker has appended, as leader or as follower
	Produced int64   // batches appended as leader
	Refused  int64   // batches refused as leader
	Fetched  int64   // fetch responses with records
	Leads    bool    // whether this broker leads a partition of the topic
}

// TopicLeaders describes a topic for the whole cluster.
type TopicLeaders struct {
	Topic      string
	Partitions int
	Replicas   int   // number of replicas of partition 0
	Elections  int64 // how often the partitions have got a leader
}

// GroupFigures describes a consumer group.
type GroupFigures struct {
	Group   GroupID
	Members int
	// Offsets has the committed offsets. It is nil if the groups of the coordinator have too many committed offsets.
	Offsets []CommittedFigures
	Shared  []SharedPartition // sorted by topic; only of share groups
}

// CommittedFigures says how far a group is behind in a partition.
type CommittedFigures struct {
	Topic     string
	Partition int32
	Committed Offset
	Lag       int64         // records that the group has not committed; -1 if the leader of the partition has not answered
	Behind    time.Duration // age of the oldest of these records, or 0
}
