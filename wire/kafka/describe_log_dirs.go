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
		d.IsCordoned = dir.Cordoned
		d.Topics = describedLogs(&dir, func(p *wire.LogDirPartition) bool {
			return q.Topics == nil || slices.Contains(asked[p.Topic], p.Partition)
		})
		a.Dirs = append(a.Dirs, d)
	}
	return a
}

// describedLogs returns the current and the future replicas for which wanted returns true, grouped by topic. It keeps the order
// of the partitions, and the order in which the topics first appear.
func describedLogs(dir *wire.LogDir, wanted func(*wire.LogDirPartition) bool) []kmsg.DescribeLogDirsResponseDirTopic {
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	positions := map[string]int{}
	add := func(p *wire.LogDirPartition, future bool, lag int64) {
		if !wanted(p) {
			return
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
		described.Partition, described.Size, described.IsFuture, described.OffsetLag = p.Partition, p.Bytes, future, lag
		topics[at].Partitions = append(topics[at].Partitions, described)
	}
	for i := range dir.Partitions {
		add(&dir.Partitions[i], false, 0)
	}
	for i := range dir.Future {
		add(&dir.Future[i].LogDirPartition, true, dir.Future[i].OffsetLag)
	}
	return topics
}
