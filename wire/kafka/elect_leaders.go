package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var electLeadersShape = shape{
	flexible: 2,
	fields: []field{
		bytesOf(1).from(1),              // election type
		list(str(), listOf(bytesOf(4))), // partitions
		bytesOf(4),                      // timeout
	},
}

// The election types of a request (KIP-460).
const (
	preferredElection = 0
	uncleanElection   = 1
)

func (c *conn) electLeaders(q *kmsg.ElectLeadersRequest) kmsg.Response {
	a := kmsg.NewPtrElectLeadersResponse()
	if q.ElectionType != preferredElection && q.ElectionType != uncleanElection {
		a.ErrorCode = c.code(wire.Errorf(wire.InvalidRequest, "election type %d is not known", q.ElectionType))
		return a
	}
	asked := wire.ElectLeaders{Unclean: q.ElectionType == uncleanElection}
	all := q.Topics == nil
	if !all {
		asked.Partitions = []wire.TopicNamePartition{}
	}
	twice := duplicates{} // a partition has one election, however often the request names it
	for i := range q.Topics {
		name := q.Topics[i].Topic
		for _, partition := range q.Topics[i].Partitions {
			twice.add(name, partition)
			if !twice.has(name, partition) {
				asked.Partitions = append(asked.Partitions, wire.TopicNamePartition{Topic: name, Partition: partition})
			}
		}
	}
	ctx, cancel := c.context(q.TimeoutMillis)
	defer cancel()
	var outcomes []wire.PartitionOutcome
	err := c.client().CheckCluster()
	if err == nil {
		outcomes, err = c.server.backend.ElectLeaders(ctx, asked)
	}
	if err != nil {
		a.ErrorCode = c.code(err)
		if q.Version > 0 {
			return a
		}
		// The response of version 0 has no error for the whole request, so each partition gets the error.
		outcomes = make([]wire.PartitionOutcome, 0, len(asked.Partitions))
		for _, p := range asked.Partitions {
			outcomes = append(outcomes, wire.PartitionOutcome{Topic: p.Topic, Partition: p.Partition, Err: err})
		}
	}
	for _, outcome := range outcomes {
		// As in Kafka, the answer to a request for all partitions leaves out the partitions that need no election.
		if all && errors.Is(outcome.Err, wire.ElectionNotNeeded) {
			continue
		}
		p := kmsg.NewElectLeadersResponseTopicPartition()
		p.Partition = outcome.Partition
		p.ErrorCode, p.ErrorMessage = c.codeAndMessage(outcome.Err)
		n := len(a.Topics)
		if n == 0 || a.Topics[n-1].Topic != outcome.Topic {
			t := kmsg.NewElectLeadersResponseTopic()
			t.Topic = outcome.Topic
			a.Topics, n = append(a.Topics, t), n+1
		}
		a.Topics[n-1].Partitions = append(a.Topics[n-1].Partitions, p)
	}
	return a
}
