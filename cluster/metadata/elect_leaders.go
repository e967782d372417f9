package metadata

import (
	"iter"
	"slices"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// ElectLeaders elects leaders at the request of an operator. It elects the preferred leader, which is the first replica.
// If Unclean is set, the command instead elects a leader for each partition that has none. This leader may lack committed
// records. The reply is a []wire.PartitionOutcome in the order of Partitions. If Partitions is nil, the command covers all
// partitions, and the reply has only those that needed an election.
type ElectLeaders wire.ElectLeaders

// Decide implements Command.
func (c ElectLeaders) Decide(img *Image, env Env) Decision {
	if c.Partitions == nil {
		return c.decideAll(img, env)
	}
	var e election
	seen := make(map[wire.TopicNamePartition]bool, len(c.Partitions))
	for _, m := range c.Partitions {
		t, p, err := img.partitionByName(m.Topic, m.Partition)
		switch {
		case err == nil && seen[m]:
			err = wire.Errorf(wire.InvalidRequest, "%s-%d is listed more than once", m.Topic, m.Partition)
		case err == nil && len(e.changes) >= settings.MaxPartitionsPerRequest:
			err = tooManyPartitions(len(c.Partitions))
		case err == nil:
			err = c.elect(img, env, t, &p)
		}
		seen[m] = true
		e.add(m, &p, err)
	}
	return Decision{Records: partitionsChanged(e.changes), Reply: e.outcomes}
}

// decideAll holds an election in every partition that needs one, but in at most MaxPartitionsPerRequest partitions.
func (c ElectLeaders) decideAll(img *Image, env Env) Decision {
	var e election
	for t, p := range img.allPartitions() {
		err := c.elect(img, env, t, &p)
		if wire.Code(err) == wire.ElectionNotNeeded {
			continue
		}
		if e.add(wire.TopicNamePartition{Topic: t.name, Partition: p.number}, &p, err); len(e.outcomes) >= settings.MaxPartitionsPerRequest {
			break
		}
	}
	return Decision{Records: partitionsChanged(e.changes), Reply: e.outcomes}
}

// allPartitions yields every partition.
func (img *Image) allPartitions() iter.Seq2[*topic, partition] {
	return func(yield func(*topic, partition) bool) {
		for t := range img.topics.all() {
			for p := range t.all {
				if !yield(t, p) {
					return
				}
			}
		}
	}
}

// election collects the results of one ElectLeaders.
type election struct {
	outcomes []wire.PartitionOutcome
	changes  []PartitionChange
}

func (e *election) add(m wire.TopicNamePartition, p *partition, err error) {
	e.outcomes = append(e.outcomes, wire.PartitionOutcome{Topic: m.Topic, Partition: m.Partition, Err: err})
	if err == nil {
		e.changes = append(e.changes, p.change())
	}
}

// elect elects the leader that the command asks for. It returns the same errors as Kafka.
func (c ElectLeaders) elect(img *Image, env Env, t *topic, p *partition) error {
	r := img.rulesOf(t, env, img.availability)
	switch {
	case c.Unclean && p.leader != noLeader, !c.Unclean && p.leader == 0:
		return wire.Errorf(wire.ElectionNotNeeded, "%s-%d is led by broker %d", t.name, p.number, p.leaderID())
	case c.Unclean && img.Unfilled(t.id, p.number):
		return wire.Errorf(wire.EligibleLeadersNotAvailable,
			"%s-%d is being restored, and gets a leader once its replicas have all records: \"troupe backup status\" shows the progress", t.name, p.number)
	case c.Unclean:
		r.unclean, r.waitsFor, p.awaiting = true, noReplicas, true
		if r.firstAtLeast(p, p.all(), silent) == noLeader {
			img.replaceLostDirectory(p)
		}
		r.elect(p)
		if p.leader == noLeader {
			return wire.Errorf(wire.EligibleLeadersNotAvailable,
				"no replica of %s-%d can lead now: start a broker that has one, "+
					"or retry in a few seconds if a broker has just failed", t.name, p.number)
		}
	case !r.electPreferred(p):
		return wire.Errorf(wire.PreferredLeaderNotAvailable,
			"broker %d cannot lead %s-%d: the broker is not available, or its replica is damaged or not in sync",
			p.replicas[0], t.name, p.number)
	}
	return nil
}

// replaceLostDirectory assigns a replica in an offline directory to an online directory of its broker, which then creates
// an empty log. The partition loses the records in the offline directory. So the caller uses this function only if an
// operator has requested an unclean election, and the partition has no usable replica.
func (img *Image) replaceLostDirectory(p *partition) {
	for i, id := range p.replicas {
		if b := img.broker(id); b.Usable() && b.offline(p.dirs[i]) {
			p.dirs, p.assigned = slices.Clone(p.dirs), true
			p.dirs[i] = b.nextDirectory(int(p.topic) + int(p.number))
			return
		}
	}
}
