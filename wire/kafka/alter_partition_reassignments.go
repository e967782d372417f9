package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var alterPartitionReassignmentsShape = shape{
	flexible: 0,
	fields: []field{
		bytesOf(4),         // timeout
		bytesOf(1).from(1), // whether the number of replicas may change
		list(
			str(),
			list(bytesOf(4), listOf(bytesOf(4))), // partition, replicas
		),
	},
}

// alterPartitionReassignments moves partitions to other brokers. Null instead of a list of replicas cancels the reassignment of a partition
// (KIP-455). If a request names a partition twice, the last entry counts, as in Kafka.
func (c *conn) alterPartitionReassignments(q *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	asked := wire.AlterReassignments{SameFactor: q.Version >= 1 && !q.AllowReplicationFactorChange}
	positions := map[namedPartition]int{} // in asked.Partitions
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			r := wire.Reassignment{Topic: t.Topic, Partition: t.Partitions[j].Partition}
			if t.Partitions[j].Replicas != nil {
				r.Replicas = replicas(t.Partitions[j].Replicas)
			}
			name := namedPartition{r.Topic, r.Partition}
			if at, twice := positions[name]; twice {
				asked.Partitions[at] = r
				continue
			}
			positions[name] = len(asked.Partitions)
			asked.Partitions = append(asked.Partitions, r)
		}
	}
	a := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	ctx, cancel := c.context(q.TimeoutMillis)
	defer cancel()
	var outcomes []wire.PartitionOutcome
	err := c.client().CheckCluster()
	if err == nil {
		outcomes, err = c.server.backend.AlterReassignments(ctx, asked)
	}
	if err == nil && len(outcomes) != len(asked.Partitions) {
		err = wire.UnknownServerError
	}
	if err != nil {
		a.ErrorCode, a.ErrorMessage = c.codeAndMessage(err)
		return a
	}
	for i := range q.Topics {
		t := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		t.Topic = q.Topics[i].Topic
		for j := range q.Topics[i].Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition = q.Topics[i].Partitions[j].Partition
			p.ErrorCode, p.ErrorMessage = c.codeAndMessage(outcomes[positions[namedPartition{t.Topic, p.Partition}]].Err)
			t.Partitions = append(t.Partitions, p)
		}
		a.Topics = append(a.Topics, t)
	}
	return a
}
