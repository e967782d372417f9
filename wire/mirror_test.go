package wire

import (
	"testing"
	"time"
)

func mirrorSamples() map[string]Message {
	earlier, later := time.UnixMilli(1700000000000), time.UnixMilli(1700000005000)
	config := MirrorConfig{
		Name: "old", Source: []string{"kafka1:9092", "kafka2:9092"}, Topics: []string{"orders*"}, ExcludeTopics: []string{"orders-tmp"},
		Groups: []string{"billing*"}, ExcludeGroups: []string{"billing-test"}, ACLs: true, BytesPerSecond: 1 << 33, Reverse: true,
	}
	partition := MirroredPartition{Start: 1, End: 2, SourceEnd: 1 << 40, Behind: time.Minute, Stopped: true, Restartable: true, OpenTransactions: 3, Skipped: 4, Problem: "lost"}
	partition.Unverified = OffsetRange{5, 6}
	group := MirroredGroup{Group: "billing", Copied: 1, Pending: 2, Moved: 3, Problem: "refused"}
	return map[string]Message{
		"create mirror": &CreateMirror{MirrorConfig: config, DryRun: true, Login: MirrorLogin{
			TLS: true, Authorities: "authorities", Certificate: "chain", Key: NewSecret("key"), Mechanism: "PLAIN", User: "alice", Password: NewSecret("password"),
		}},
		"mirror plan": &MirrorPlan{
			ClusterID: "source", Topics: []PlannedTopic{{Name: "orders", Partitions: 6, Records: 1 << 40, Existing: true, Problem: "tiered"}},
			Groups: []string{"billing"}, ACLs: 1, Quotas: 2, Missing: []string{"Read on topic orders"}, Notes: []string{"note"},
		},
		"change mirror":    &ChangeMirror{Name: "old", Action: MirrorRestart, Topics: []string{"orders"}, Partitions: []int32{0, 2}, Offset: 1 << 40, DeleteTopics: true},
		"describe mirrors": &DescribeMirrors{Name: "old", Groups: true},
		"mirror list": &MirrorList{Mirrors: []MirrorStatus{{
			Hindered: true, Uncopied: []string{"g"},
			MirrorConfig: config, ClusterID: "source", Created: earlier, Paused: true, Problems: []string{"problem"}, Waiting: "waiting", OffsetsCopied: later,
			Mirrored: []MirroredTopic{{Name: "orders", State: MirrorHolding, Partitions: []MirroredPartition{partition}}, {Name: "orders-2", State: MirrorPromoted}},
			Offsets:  []MirroredGroup{group},
		}}},
		"ask mirror progress": &AskMirrorProgress{Mirror: 1<<64 - 1},
		"mirror progress": &MirrorProgress{Problems: []string{"problem"}, Waiting: "waiting", OffsetsCopied: later, Hindered: true, Uncopied: []string{"g"}, Partitions: []PulledPartition{{
			TopicPartition: TopicPartition{Topic: someTopic, Partition: 5}, MirroredPartition: partition, LeaderEpoch: 1006, LastStable: 7, Compared: 8,
		}}},
		"mirrored group": &group,
	}
}

func TestMirrorTotalsCountUnknownLagSeparately(t *testing.T) {
	topic := MirroredTopic{Partitions: []MirroredPartition{
		{Start: 10, End: 30, SourceEnd: 100, Behind: time.Minute, FirstCopy: true, Skipped: 10},
		{End: 50, SourceEnd: 40, Behind: time.Second, Stopped: true, OpenTransactions: 2}, // the source has lost records
		{End: 5, SourceEnd: NoOffset},
		{Start: NoOffset, End: NoOffset, SourceEnd: 9},
	}}
	want := MirrorTotals{Copied: 75, Lag: 70, Skipped: 10, Behind: time.Minute, OpenTransactions: 2, Unknown: 2, FirstCopy: 1, Stopped: 1}
	if got := topic.Totals(); got != want {
		t.Errorf("totals = %+v, want %+v", got, want)
	}
}
