package wire

import (
	"cmp"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// This file has what brokers report about themselves, for the console and for troupe top:
//
//	each broker:                       counters --every SampleTime--> Sample --> history of the last hour
//	the broker that gets the request:  BrokerReports of all brokers --> ClusterReport
//
// Reports have a maximum size. If a report leaves out topics or groups, it says how many.

const (
	// SampleTime is the time that a Sample covers.
	SampleTime = 5 * time.Second
	// MaxSamples is the number of samples in a history: one hour.
	MaxSamples = int(time.Hour / SampleTime)
	// MaxReportedTopics is the largest number of topics in a BrokerReport. A broker leaves out the topics with the least traffic.
	MaxReportedTopics = 20_000
	// MaxReportedGroups is the default of group.lag.max.groups, the largest number of groups in a BrokerReport.
	MaxReportedGroups = 2_000
	// MaxReportedPartitions is the largest number of partitions in each list of partitions in a report.
	MaxReportedPartitions = 1_000
)

// Traffic counts the records of clients. It does not count replication.
type Traffic struct {
	RecordsIn, BytesIn   int64 // appended by producers
	RecordsOut, BytesOut int64 // sent to consumers; the number of records can be an estimate
}

// Add adds the counts of another Traffic.
func (t *Traffic) Add(other Traffic) {
	t.RecordsIn += other.RecordsIn
	t.BytesIn += other.BytesIn
	t.RecordsOut += other.RecordsOut
	t.BytesOut += other.BytesOut
}

// TrafficCounter counts the traffic of a topic.
type TrafficCounter struct {
	RecordsIn, BytesIn, RecordsOut, BytesOut atomic.Int64
	Fetched                                  atomic.Int64 // fetch responses with records
}

// Load returns the numbers counted so far.
func (c *TrafficCounter) Load() Traffic {
	return Traffic{RecordsIn: c.RecordsIn.Load(), BytesIn: c.BytesIn.Load(), RecordsOut: c.RecordsOut.Load(), BytesOut: c.BytesOut.Load()}
}

// PerSecond returns the rate for a number that was counted during SampleTime.
func PerSecond(n int64) float64 { return float64(n) / SampleTime.Seconds() }

// GroupDigits formats a number for people, with a separator between the thousands: 1,234,567.
func GroupDigits(n int64, separator string) string {
	digits := strconv.FormatInt(n, 10)
	var out strings.Builder
	for i, digit := range digits {
		if left := len(digits) - i; i > 0 && left%3 == 0 && digits[i-1] != '-' {
			out.WriteString(separator)
		}
		out.WriteRune(digit)
	}
	return out.String()
}

// Sample is what happened during one interval. Interval number n begins n*SampleTime after the start of 1970, so the samples of
// different brokers can be added up.
type Sample struct {
	Interval int64
	Traffic
	// Typical and Slow are the times from the arrival of a produce request to its answer: half of the requests were faster than
	// Typical, and 99 % were faster than Slow. Both are 0 without requests. In a ClusterReport, they are from the slowest broker.
	Typical, Slow time.Duration
	Connections   int // open connections of clients at the end of the interval
}

// Disk describes a log directory.
type Disk struct {
	Path  string
	Err   error // why the directory is offline, or nil
	Total int64 // size of the volume in bytes; -1 if unknown
	Free  int64 // free space of the volume in bytes; -1 if unknown
	Logs  int64 // bytes of the partitions in the directory

	Growth DiskGrowth

	FileSystem string        // type, such as ext4; "" if it is unknown
	Sync       time.Duration // mean time of the latest syncs; 0 if it is unknown
}

// Stray is the directory of a log that a broker has set aside. The broker never opens or deletes it.
type Stray struct {
	Path  string
	Bytes int64
}

// HostReport describes the machine of a broker, and the limits of its process. A broker with an older version sends none.
type HostReport struct {
	Files   int   // number of files that the process may open; 0 without a report
	Memory  int64 // bytes that the process may use
	Limited bool  // true if a setting limits Memory; false if Memory is the whole memory of the machine
	Clock   ClockState
	Now     time.Time // time of the report, by the clock of the machine

	// Ahead is how far this clock is ahead of the clock of the broker that collects the reports. The error is at most half a second.
	// Only a ClusterReport has Ahead.
	Ahead time.Duration
}

// ClockState says whether a time service keeps the clock of a machine right.
type ClockState string

// The states of a clock. An unknown state is "".
const (
	ClockRight ClockState = "right"
	ClockFree  ClockState = "free" // no time service corrects the clock
)

// TopicReport describes a topic. In a BrokerReport, it covers only the partitions that the broker leads.
type TopicReport struct {
	Name       string
	Partitions int
	Records    int64   // records that consumers can read: from the log start offset to the high watermark
	Bytes      int64   // size of the leaders' logs on disk
	Traffic    Traffic // during the last interval

	// Only a ClusterReport has these numbers of partitions.
	Offline, UnderReplicated int

	Ends []PartitionOffset // only in a BrokerReport: the high watermarks

	Tier *TierTotals // nil unless the topic is tiered
}

// BusiestFirst compares topics, to sort them by traffic and then by size, the largest first.
func BusiestFirst(a, b TopicReport) int {
	return cmp.Or(cmp.Compare(b.Traffic.BytesIn+b.Traffic.BytesOut, a.Traffic.BytesIn+a.Traffic.BytesOut), cmp.Compare(b.Bytes, a.Bytes))
}

// PartitionOffset is an offset in a partition.
type PartitionOffset struct {
	Partition int32
	Offset    Offset
}

// GroupReport describes a consumer group.
type GroupReport struct {
	Group     GroupID
	State     GroupState
	Members   int
	Committed []CommittedTopic // only in a BrokerReport; nil if there are too many offsets

	// Only a ClusterReport has the next two fields: the number of records that the group has not committed, and the age of the
	// oldest of them. If they are unknown, Lag is -1 and LagTime is 0.
	Lag     int64
	LagTime time.Duration
	Topics  []GroupTopic // topics in which the group has committed offsets; only in a ClusterReport, and not sent to clients

	Rebalances []Event // last rebalances of the group; only in a BrokerReport

	Share *ShareTotals // nil unless it is a share group
}

// GroupTopic is the lag of a group in a topic, in records.
type GroupTopic struct {
	Topic string
	Lag   int64
}

// CommittedTopic has the committed offsets of a group in a topic.
type CommittedTopic struct {
	Topic   string
	Offsets []PartitionOffset
}

// ReportRequest asks a broker for a BrokerReport.
type ReportRequest struct {
	Moving []TopicPartition // partitions for which the report should have BrokerReport.Sizes

	// Since is the first interval for which the sender needs samples. If it is 0, the report has all samples, and also
	// BrokerReport.Others.
	Since       int64
	OnlyHistory bool // the sender needs only the samples
}

// BrokerReport is what a broker reports about itself.
type BrokerReport struct {
	Broker  BrokerID
	Started time.Time
	History []Sample // of the last hour, oldest first
	Disks   []Disk
	Topics  []TopicReport // in no particular order

	TopicsLeftOut int // topics that are missing because there are more than MaxReportedTopics

	Groups        []GroupReport // groups that the broker coordinates, in no particular order
	GroupsLeftOut int

	Sizes  []int64         // sizes of the logs of ReportRequest.Moving, in bytes; -1 if this broker has no replica
	Held   []HeldPartition // partitions that the broker leads, where consumers wait for a transaction; longest wait first
	Others []BrokerHistory // samples of other brokers, even if they have died, and of earlier incarnations of this broker

	Host HostReport

	Strays []Stray // at most 200 of each log directory
}

// Last returns the newest sample. The sample is empty during the first seconds after the start of the broker.
func (r *BrokerReport) Last() Sample {
	last := lastSample(r.History)
	if last.Interval < r.Started.UnixNano()/int64(SampleTime) { // the sample is older than this incarnation of the broker
		return Sample{}
	}
	return last
}

func lastSample(history []Sample) Sample {
	if len(history) == 0 {
		return Sample{}
	}
	return history[len(history)-1]
}

// ClusterReportRequest asks for a ClusterReport with at most the given numbers of topics, groups and events.
type ClusterReportRequest struct {
	Topics, Groups, Events int
	Probe                  bool // every broker tests the store of tiered topics
}

// ClusterReport combines the reports of all brokers.
type ClusterReport struct {
	Cluster ClusterDescription
	Health  ClusterHealth
	Brokers []BrokerReport // without their topics, sorted by id
	Missing []MissingReport
	History []Sample      // sums over all brokers, oldest first
	Topics  []TopicReport // sorted by name

	TopicsLeftOut int

	Groups        []GroupReport // sorted by name
	GroupsLeftOut int

	Moves        []Move // sorted by topic and partition
	MovesLeftOut int
	Held         []HeldPartition // the longest wait first

	Troubled        []TroubledPartition // offline partitions first, under-replicated ones of internal topics last
	TroubledLeftOut int

	Placed []PlacedPartitions // sorted by broker; not sent to clients
	Events []Event            // the latest one first; at most MaxEvents
	Probes []StoreProbe       // sorted by broker; only for ClusterReportRequest.Probe
}

// Top returns a copy of the report with the topics that have the most traffic, and the groups that lag the most. It counts the others
// as left out.
func (r *ClusterReport) Top(topics, groups int) *ClusterReport {
	top := *r
	busiest := slices.SortedStableFunc(slices.Values(r.Topics), BusiestFirst)
	latest := slices.SortedStableFunc(slices.Values(r.Groups), func(a, b GroupReport) int {
		return cmp.Or(cmp.Compare(b.Lag, a.Lag), cmp.Compare(b.Members, a.Members))
	})
	top.Topics, top.Groups = busiest[:min(topics, len(busiest))], latest[:min(groups, len(latest))]
	top.TopicsLeftOut += len(r.Topics) - len(top.Topics)
	top.GroupsLeftOut += len(r.Groups) - len(top.Groups)
	return &top
}

// Last returns the newest sample of the whole cluster.
func (r *ClusterReport) Last() Sample { return lastSample(r.History) }

// PlacedPartitions counts the partitions of a broker.
type PlacedPartitions struct {
	Broker   BrokerID
	Leads    int // partitions that the broker leads
	Replicas int // replicas on the broker, including those of the partitions that it leads
}

// BrokerHistory has samples of a broker.
type BrokerHistory struct {
	Broker  BrokerID
	History []Sample // oldest first
}

// HeldPartition is a partition in which read_committed consumers wait for the end of a transaction.
type HeldPartition struct {
	Topic     string
	Partition int32
	For       time.Duration // age of the first record for which the consumers wait
}

// LongestFirst compares partitions, to sort them by the time for which read_committed consumers wait, the longest first.
func LongestFirst(a, b HeldPartition) int { return cmp.Compare(b.For, a.For) }

// Move is the reassignment of a partition, with its progress.
type Move struct {
	Topic            string
	Partition        int32
	Leader           BrokerID
	Adding, Removing []BrokerID
	Copied, Size     int64 // bytes on the added replicas, now and at the end; -1 if unknown
}

// TroubledPartition is a partition that is offline or under-replicated.
type TroubledPartition struct {
	Topic     string
	Partition int32
	Offline   bool
}

// MissingReport says why the report of a broker is missing.
type MissingReport struct {
	Broker BrokerID
	Reason string
}

// ClientActivity counts what the clients of a broker do. All listeners of the broker share it.
type ClientActivity struct {
	Connections func() int // returns the number of open connections; nil: unknown
	Produced    Latencies  // from the arrival of a produce request to its answer
}

// Latencies counts durations in ranges. The end of a range is at most 25 % above its start.
type Latencies struct{ counts [latencyRanges]atomic.Int64 }

const (
	latencySteps  = 4 // ranges for each power of two
	latencyRanges = 32 * latencySteps
)

// Count counts a duration. Durations above 4.7 hours count as 4.7 hours.
func (l *Latencies) Count(d time.Duration) {
	micros := uint64(max(d.Microseconds(), latencySteps))
	power := bits.Len64(micros) - 1 // at least 2
	step := micros >> (power - 2) & (latencySteps - 1)
	l.counts[min((power-2)*latencySteps+int(step), latencyRanges-1)].Add(1)
}

// LatencyCounts is a copy of Latencies.
type LatencyCounts [latencyRanges]int64

// Counts returns the numbers counted so far.
func (l *Latencies) Counts() (counts LatencyCounts) {
	for i := range l.counts {
		counts[i] = l.counts[i].Load()
	}
	return counts
}

// Since returns the numbers that were counted after an earlier copy.
func (c LatencyCounts) Since(earlier *LatencyCounts) LatencyCounts {
	for i := range c {
		c[i] -= earlier[i]
	}
	return c
}

// Quantile returns a percentile of the counted durations, rounded up to the end of its range. The argument is a fraction: 0.99
// selects the 99th percentile. Quantile returns 0 if no duration was counted.
func (c *LatencyCounts) Quantile(share float64) time.Duration {
	var all int64
	for _, n := range c {
		all += n
	}
	left := max(int64(float64(all)*share+0.5), 1)
	for i, n := range c {
		if left -= n; left <= 0 && all > 0 {
			power := i/latencySteps + 2
			return time.Duration(latencySteps+i%latencySteps+1) << (power - 2) * time.Microsecond // end of the range
		}
	}
	return 0
}
