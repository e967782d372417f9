package explain

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Uncounted returns a sentence about the records that the lag of a group leaves out, or "" if there are none. A partition
// without a committed offset has no lag, as in Kafka: only the consumer knows whether it begins at the start or at the end.
func Uncounted(partitions []wire.PartitionProgress) string {
	var (
		without []*wire.PartitionProgress
		records int64
	)
	for i := range partitions {
		if p := &partitions[i]; IsUncounted(p) {
			without, records = append(without, p), records+int64(p.End-p.LogStart)
		}
	}
	if records == 0 {
		return ""
	}
	return fmt.Sprintf("The lag does not count %s in %s, where the group has committed no offset.", count(records, "record"), places(without))
}

// IsUncounted reports whether a measured partition has records, but no committed offset.
func IsUncounted(p *wire.PartitionProgress) bool {
	return p.Offset == wire.NoOffset && p.End > p.LogStart
}

// Unlisted returns at most limit partitions that the result of Progress lacks, although it has others of the same topic.
// They have neither an owner nor an offset, as when a consumer has stopped before it reached them.
func Unlisted(listed []wire.PartitionProgress, partitionsOf func(topic string) int32, limit int) (others []wire.PartitionProgress) {
	known := make(map[wire.TopicNamePartition]bool, len(listed))
	for i := range listed {
		known[wire.TopicNamePartition{Topic: listed[i].Topic, Partition: listed[i].Partition}] = true
	}
	for i := range listed {
		topic := listed[i].Topic
		if i > 0 && topic == listed[i-1].Topic {
			continue
		}
		for n := range partitionsOf(topic) {
			if len(others) >= limit {
				return others
			}
			if !known[wire.TopicNamePartition{Topic: topic, Partition: n}] {
				others = append(others, *unmeasured(topic, n))
			}
		}
	}
	return others
}
