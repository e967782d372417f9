package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// mutateCommand changes a command before the controller decides it, if the world's mutant (a planted bug) requires that.
func (c *controller) mutateCommand(cmd metadata.Command) metadata.Command {
	if a, ok := cmd.(metadata.AlterPartitions); ok && c.w.mutant == OlderPartitionEpoch {
		p := a.Proposals[0]
		state, _ := c.speculative.Partition(p.Topic, p.Partition)
		p.PartitionEpoch = state.PartitionEpoch
		a.Proposals = []metadata.ISRProposal{p}
		return a
	}
	return cmd
}

// mutateDecision changes a decision before the controller writes it to the metadata log, if the world's mutant requires that.
func (c *controller) mutateDecision(cmd metadata.Command, d *metadata.Decision) {
	switch c.w.mutant {
	case RejectionClearsPending:
		if _, ok := cmd.(metadata.AlterPartitions); ok && d.Reply.([]error)[0] != nil {
			d.Records = nil
		}
	case EpochOnlyForChanges:
		c.dropUnchanged(d)
	case RestartEmptiesELR:
		if cmd, ok := cmd.(metadata.RegisterBroker); ok {
			c.removeFromELR(cmd.ID, d.Records)
		}
	case EligibleBesideLeader:
		if cmd, ok := cmd.(metadata.RegisterBroker); ok {
			c.keepInELR(cmd.ID, d.Records)
		}
	case TakeoverKeepsMove, CancelIsForgotten:
		if cmd, ok := cmd.(metadata.AlterReassignments); ok {
			c.mutateTakeover(cmd, d)
		}
	case LeaderlessEmptiesELR:
		eachChange(d.Records, func(p *metadata.PartitionChange) {
			if p.Leader == wire.NoBroker && p.ISR != 0 {
				p.ELR = 0
			}
		})
	default:
	}
}

// dropUnchanged removes from a decision the partitions in which only the partition epoch changes.
func (c *controller) dropUnchanged(d *metadata.Decision) {
	d.Records = slices.DeleteFunc(d.Records, func(rec metadata.Record) bool {
		changed, ok := rec.(*metadata.PartitionsChanged)
		if !ok {
			return false
		}
		changed.Changes = slices.DeleteFunc(changed.Changes, func(p metadata.PartitionChange) bool {
			is, _ := c.speculative.Partition(c.w.topic, p.Partition)
			same := func(set metadata.ReplicaSet, brokers []wire.BrokerID) bool {
				for i, b := range is.Replicas {
					if set&(1<<i) != 0 != contains(brokers, b) {
						return false
					}
				}
				return true
			}
			return p.LeaderEpoch == is.LeaderEpoch && p.Leader == is.Leader && same(p.ISR, is.ISR) && same(p.ELR, is.ELR)
		})
		return len(changed.Changes) == 0
	})
}

func (c *controller) removeFromELR(id wire.BrokerID, records []metadata.Record) {
	eachChange(records, func(p *metadata.PartitionChange) {
		state, _ := c.speculative.Partition(c.w.topic, p.Partition)
		p.ELR &^= 1 << slices.Index(state.Replicas, id)
	})
}

// keepInELR adds a broker to the ELR of each partition in which the broker leaves the ISR.
func (c *controller) keepInELR(id wire.BrokerID, records []metadata.Record) {
	eachChange(records, func(p *metadata.PartitionChange) {
		state, _ := c.speculative.Partition(c.w.topic, p.Partition)
		if member := metadata.ReplicaSet(1) << slices.Index(state.Replicas, id); contains(state.ISR, id) && p.ISR&member == 0 {
			p.ELR |= member
		}
	})
}

// eachChange calls f with the new state of each partition that the records change.
func eachChange(records []metadata.Record, f func(p *metadata.PartitionChange)) {
	for _, rec := range records {
		if changed, ok := rec.(*metadata.PartitionsChanged); ok {
			for i := range changed.Changes {
				f(&changed.Changes[i])
			}
		}
	}
}

// fenceLate decides now how the fencing of a broker changes the partitions. It writes these changes up to two seconds later, with
// the epochs that are valid at that time. It returns false if fencing changes nothing.
func (c *controller) fenceLate(cmd metadata.Command) bool {
	if c.fencingLate {
		return true
	}
	d := cmd.Decide(c.speculative, c.env())
	if len(d.Records) == 0 {
		return false
	}
	c.fencingLate = true
	term := c.term
	c.w.At(c.w.Between(0, 2*time.Second), nil, func() {
		c.fencingLate = false
		if !c.up || c.term != term {
			return
		}
		eachChange(d.Records, func(p *metadata.PartitionChange) {
			state, _ := c.speculative.Partition(c.w.topic, p.Partition)
			p.PartitionEpoch, p.LeaderEpoch = state.PartitionEpoch+1, state.LeaderEpoch+1
		})
		c.write(d.Records, func() {})
	})
	return true
}
