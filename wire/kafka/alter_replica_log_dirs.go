package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var alterReplicaLogDirsShape = shape{
	flexible: 2,
	fields: []field{
		list(
			str(),                           // path
			list(str(), listOf(bytesOf(4))), // topic, partitions
		),
	},
}

// alterReplicaLogDirs begins to move replicas between the log directories of this broker (KIP-113). If a request names a partition
// twice, the last directory counts, as in Kafka.
func (c *conn) alterReplicaLogDirs(q *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	a := kmsg.NewPtrAlterReplicaLogDirsResponse()
	refusal := c.client().CheckCluster()
	view := c.server.backend.View()
	positions := map[string]int{}
	for i := range q.Dirs {
		dir := &q.Dirs[i]
		for j := range dir.Topics {
			name := dir.Topics[j].Topic
			at, seen := positions[name]
			if !seen {
				at = len(a.Topics)
				positions[name] = at
				t := kmsg.NewAlterReplicaLogDirsResponseTopic()
				t.Topic = name
				a.Topics = append(a.Topics, t)
			}
			topic, exists := view.Topic(name)
			for _, number := range dir.Topics[j].Partitions {
				err := refusal
				switch {
				case err != nil:
				case !exists:
					err = wire.UnknownTopicOrPartition
				default:
					err = c.server.backend.MoveToLogDir(wire.TopicPartition{Topic: topic.ID, Partition: number}, dir.Dir)
				}
				p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				p.Partition, p.ErrorCode = number, c.code(err)
				a.Topics[at].Partitions = append(a.Topics[at].Partitions, p)
			}
		}
	}
	return a
}
