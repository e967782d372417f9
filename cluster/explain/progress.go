package explain

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Progress returns the partitions that members of a group own, or for which the group has a committed or pending offset. The log start,
// the log end and the lag of each partition are unknown until Measure sets them.
func Progress(group *wire.GroupDescription, committed []wire.FetchedOffset) []wire.PartitionProgress {
	found := make(map[wire.TopicNamePartition]*wire.PartitionProgress)
	at := func(topic string, partition int32) *wire.PartitionProgress {
		name := wire.TopicNamePartition{Topic: topic, Partition: partition}
		if found[name] == nil {
			found[name] = unmeasured(topic, partition)
		}
		return found[name]
	}
	for i := range group.Members {
		for _, t := range group.Members[i].Assigned {
			for _, p := range t.Partitions {
				at(t.Topic, p).Member = group.Members[i].Member
			}
		}
	}
	for _, t := range group.Pending {
		for _, p := range t.Partitions {
			at(t.Topic, p).Pending = true
		}
	}
	for i := range committed {
		if o := &committed[i]; o.Err == nil && o.Offset >= 0 {
			p := at(o.Topic, o.Partition)
			p.Offset, p.Committed, p.Pace = o.Offset, o.Committed, o.Pace
		}
	}
	partitions := make([]wire.PartitionProgress, 0, len(found))
	for _, p := range found {
		partitions = append(partitions, *p)
	}
	SortProgress(partitions)
	return partitions
}

func unmeasured(topic string, partition int32) *wire.PartitionProgress {
	return &wire.PartitionProgress{
		Topic: topic, Partition: partition, Offset: wire.NoOffset, LogStart: wire.NoOffset, End: wire.NoOffset, Stable: wire.NoOffset,
		Lag: -1, Behind: -1, Arrives: -1,
	}
}

// SortProgress sorts partitions by topic and number.
func SortProgress(partitions []wire.PartitionProgress) {
	slices.SortFunc(partitions, func(a, b wire.PartitionProgress) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// Measure sets the log start, the log end and the lag of a partition. The parameter "next" describes the first record that the group
// has not committed, or the first record of the partition if the group has committed nothing.
func Measure(p *wire.PartitionProgress, next *wire.AppendTime) {
	if p.Err = next.Err; p.Err != nil {
		return
	}
	p.LogStart, p.End = next.LogStartOffset, next.HighWatermark
	if p.Offset == wire.NoOffset {
		return
	}
	p.Lag = max(int64(p.End-p.Offset), 0)
	remote := next.Tier != nil && max(p.Offset, p.LogStart) < next.Tier.LocalStart
	p.StoreFails = remote && next.Tier.FetchProblem != ""
	p.Deleted = max(int64(p.LogStart-p.Offset), 0)
	switch {
	case p.Lag == 0:
		p.Behind = 0
	case remote && next.Age < wire.ShortLag: // the age is that of the first local record, so the lag may be long
		p.Behind = -1
	case !next.Appended.IsZero():
		p.Behind = next.Age
	}
}
