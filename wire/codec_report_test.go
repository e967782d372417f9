package wire

import (
	"testing"
	"time"
)

func reportSamples() map[string]Message {
	traffic := Traffic{RecordsIn: 100, BytesIn: 1 << 20, RecordsOut: 200, BytesOut: 1 << 21}
	sample := Sample{Interval: 360_000_000, Traffic: traffic, Typical: 2 * time.Millisecond, Slow: time.Second, Connections: 7}
	rebalance := Event{Kind: EventRebalance, Time: time.UnixMilli(1_790_000_000_123), Last: time.UnixMilli(1_790_000_001_123), Group: "g", Why: "member-joined"}
	broker := BrokerReport{
		Broker: 2, Started: time.UnixMilli(1_790_000_000_123), History: []Sample{sample},
		Disks:  []Disk{{Path: "/data", Total: 1 << 40, Free: 1 << 39, Logs: 1 << 38, Growth: DiskGrowth{1 << 30, time.Hour}, FileSystem: "ext4", Sync: time.Millisecond}, {Path: "/lost", Err: KafkaStorageError, Total: -1, Free: -1}},
		Topics: []TopicReport{{Name: "a", Partitions: 3, Records: 1000, Bytes: 1 << 33, Traffic: traffic, Ends: []PartitionOffset{{Partition: 1, Offset: 1 << 40}}}}, TopicsLeftOut: 4,
		Groups: []GroupReport{{Group: "g", State: GroupStable, Members: 2, Committed: []CommittedTopic{{Topic: "a", Offsets: []PartitionOffset{{Partition: 1, Offset: 900}}}}, Rebalances: []Event{rebalance}}, {Group: "s", Share: &ShareTotals{Lag: 9, InFlight: 1, Waiting: 2, Again: 3, Dead: 4, Oldest: time.Minute}}}, GroupsLeftOut: 5,
		Sizes: []int64{1 << 30, -1}, Held: []HeldPartition{{Topic: "a", Partition: 2, For: time.Minute}}, Others: []BrokerHistory{{Broker: 3, History: []Sample{sample}}},
		Host:   HostReport{Files: 1 << 20, Memory: 1 << 33, Limited: true, Clock: ClockRight, Now: time.UnixMilli(1_790_000_000_123), Ahead: time.Second},
		Strays: []Stray{{Path: "/data/a-0.01-stray", Bytes: 1 << 33}},
	}
	lost := Event{
		Kind: EventBrokerLost, Time: time.UnixMilli(1_790_000_000_123), Last: time.UnixMilli(1_790_000_001_123), Broker: 3, Why: "its process has ended",
		Partitions: 100, Elected: 30, Offline: 2, Unclean: 1, Topic: "a", Partition: 4, What: "Broker 3 was lost.",
	}
	return map[string]Message{
		"report request":     &ReportRequest{Moving: []TopicPartition{{TopicID{7}, 1}}, OnlyHistory: true, Since: 360_000_000},
		"actor list request": &ListActors{Broker: NoBroker, Filter: "replica/orders/", Skip: 100, Limit: 50},
		"actor list": &ActorList{Brokers: []BrokerActors{{Broker: 2, Chaos: true, Matching: 7, Actors: []ListedActor{
			{Name: "topic/orders", Depth: 1, Does: "supervises 3 replicas", Running: true, LeftOut: 2},
			{Name: "replica/orders/3", Depth: 2, Does: "follows broker 1", Messages: 12, Restarts: 3, Error: "killed on request", FailedAt: time.UnixMilli(1_790_000_000_123), Killable: true},
		}}}, Missing: []MissingReport{{Broker: 3, Reason: "it is fenced"}}},
		"actor to kill":     &KillActor{Name: "replica/orders/3"},
		"relay":             &Relay{Broker: 3, Incarnation: 1 << 40, Request: KindWriteMarkers, Body: []byte{0x90}},
		"image to wait for": &AwaitImage{Index: 1 << 40},
		"broker report":     &broker,
		"log to move":       &LogMove{TopicPartition: TopicPartition{TopicID{7}, 1}, To: "b", Rate: 1 << 20},
		"size report": &SizeReport{Index: 1 << 40, Dirs: []DirSizes{{
			ID: "a", Path: "/data", Disk: 1, Size: 1 << 40, Free: 1 << 39, Cordoned: true, Logs: []LogSize{{TopicPartition{TopicID{7}, 1}, 1 << 33}},
		}}, Moves: []LogMove{{TopicPartition: TopicPartition{TopicID{7}, 1}, To: "b", Rate: 1 << 20, Copied: 1 << 30}}},
		"cluster report request": &ClusterReportRequest{Topics: 50, Groups: 20, Events: 10, Probe: true},
		"cluster report": &ClusterReport{
			Cluster: ClusterDescription{ClusterID: "c", Brokers: []ClusterBroker{}, Quorum: Quorum{Leader: 1}},
			Health:  ClusterHealth{Healthy: true, Advice: "wait"}, Brokers: []BrokerReport{broker}, Missing: []MissingReport{{Broker: 3, Reason: "it is fenced"}},
			History: []Sample{sample}, Topics: []TopicReport{{Name: "a", Partitions: 3, Offline: 1, UnderReplicated: 2}}, TopicsLeftOut: 4,
			Groups: []GroupReport{{Group: "g", State: GroupStable, Members: 2, Lag: 100, LagTime: time.Minute}}, GroupsLeftOut: 5,
			Moves: []Move{{Topic: "a", Partition: 1, Adding: []BrokerID{3}, Removing: []BrokerID{1}, Copied: 1 << 20, Size: 1 << 30}}, MovesLeftOut: 6,
			Held: []HeldPartition{{Topic: "a", Partition: 2, For: time.Minute}}, Troubled: []TroubledPartition{{Topic: "a", Partition: 1, Offline: true}}, TroubledLeftOut: 7,
			Events: []Event{lost}, Probes: []StoreProbe{{Broker: 2, URL: "s3://old", Failed: ProbeDelete, Problem: "refused", Sees: []BrokerID{1, 2}}},
		},
	}
}

func TestQuantileIsAtMost25PercentTooHigh(t *testing.T) {
	var l Latencies
	if counts := l.Counts(); counts.Quantile(0.5) != 0 {
		t.Errorf("median without latencies = %v, want 0", counts.Quantile(0.5))
	}
	earlier := l.Counts()
	for n := range 100 {
		l.Count(time.Duration(n+1) * time.Millisecond)
	}
	counts := l.Counts().Since(&earlier)
	for share, exact := range map[float64]time.Duration{0.01: time.Millisecond, 0.5: 50 * time.Millisecond, 0.99: 99 * time.Millisecond, 1: 100 * time.Millisecond} {
		if got := counts.Quantile(share); got < exact || got > exact*5/4+time.Microsecond {
			t.Errorf("quantile %v of 1 to 100 ms = %v, want %v or up to 25 %% more", share, got, exact)
		}
	}
	now := l.Counts()
	l.Count(-time.Second)
	l.Count(1000 * time.Hour)
	extremes := l.Counts().Since(&now)
	if low, high := extremes.Quantile(0.5), extremes.Quantile(1); low > 10*time.Microsecond || high < time.Hour {
		t.Errorf("quantiles of a negative and a very long duration = %v and %v, want nearly 0 and more than an hour", low, high)
	}
}
