package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var describeLogDirsShape = shape{
	flexible: 2,
	fields:   []field{list(str(), listOf(bytesOf(4)))},
}

func (c *conn) describeLogDirs(q *kmsg.DescribeLogDirsRequest) kmsg.Response {
	a := kmsg.NewPtrDescribeLogDirsResponse()
	if err := c.client().CheckCluster(); err != nil {
		a.ErrorCode = c.code(err)
		return a
	}
	asked := map[string][]int32{}
	for i := range q.Topics {
		asked[q.Topics[i].Topic] = append(asked[q.Topics[i].Topic], q.Topics[i].Partitions...)
	}
	for _, dir := range c.server.backend.LogDirs() {
		d := kmsg.NewDescribeLogDirsResponseDir()
		d.Dir, d.ErrorCode, d.TotalBytes, d.UsableBytes = dir.Path, c.code(dir.Err), dir.TotalBytes, dir.UsableBytes
		d.Topics = describedLogs(dir.Partitions, func(p *wire.LogDirPartition) bool {
			return q.Topics == nil || slices.Contains(asked[p.Topic], p.Partition)
		})
		a.Dirs = append(a.Dirs, d)
	}
	return a
}

// describedLogs returns the partitions for which wanted returns true, grouped by topic. It keeps the order of the partitions,
// and the order in which the topics first appear.
func describedLogs(partitions []wire.LogDirPartition, wanted func(*wire.LogDirPartition) bool) []kmsg.DescribeLogDirsResponseDirTopic {
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	positions := map[string]int{}
	for i := range partitions {
		p := &partitions[i]
		if !wanted(p) {
			continue
		}
		at, ok := positions[p.Topic]
		if !ok {
			at = len(topics)
			positions[p.Topic] = at
			topic := kmsg.NewDescribeLogDirsResponseDirTopic()
			topic.Topic = p.Topic
			topics = append(topics, topic)
		}
		described := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		described.Partition, described.Size = p.Partition, p.Bytes
		topics[at].Partitions = append(topics[at].Partitions, described)
	}
	return topics
}
