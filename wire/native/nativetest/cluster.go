package nativetest

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
)

// DescribeCluster describes every broker. All of them are voters.
func (b *Broker) DescribeCluster(context.Context) wire.ClusterDescription {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	described := wire.ClusterDescription{ClusterID: c.ClusterID(), Quorum: wire.Quorum{Leader: 1, Term: 1, Committed: 1}}
	for _, one := range c.brokers {
		standing := wire.BrokerOnline
		if one.Fenced {
			standing = wire.BrokerFenced
		}
		described.Brokers = append(described.Brokers, wire.ClusterBroker{
			Broker: one, ClusterAddress: fmt.Sprintf("%s:%d", one.Host, one.Port+1), Epoch: uint64(one.ID), Standing: standing,
		})
		described.Quorum.Voters = append(described.Quorum.Voters, wire.QuorumMember{Broker: one.ID, RaftID: uint64(one.ID), Match: 1})
	}
	return described
}

// SetFenced fences or unfences the broker.
func (b *Broker) SetFenced(fenced bool) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.brokers = slices.Clone(c.brokers)
	for i := range c.brokers {
		if c.brokers[i].ID == b.id {
			c.brokers[i].Fenced = fenced
		}
	}
}

// Observe reports the brokers and their health, and no traffic.
func (b *Broker) Observe(ctx context.Context) *wire.ClusterReport {
	return &wire.ClusterReport{Cluster: b.DescribeCluster(ctx), Health: b.ClusterHealth(ctx)}
}

// Events returns no events.
func (b *Broker) Events(context.Context) []wire.Event { return nil }

// ProbeStore tests nothing, since the broker has no tiered topics.
func (b *Broker) ProbeStore(context.Context) []wire.StoreProbe { return nil }

// ListActors lists no actors.
func (b *Broker) ListActors(context.Context, *wire.ListActors) *wire.ActorList {
	return new(wire.ActorList)
}

// ClusterHealth reports a healthy cluster unless a broker is fenced. MayLose is the number of brokers that are not fenced, minus one.
func (b *Broker) ClusterHealth(context.Context) wire.ClusterHealth {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	health := wire.ClusterHealth{Healthy: true, MayLose: -1}
	for _, one := range c.brokers {
		if one.Fenced {
			health.Healthy, health.UnderReplicated = false, health.UnderReplicated+1
			health.Reasons = append(health.Reasons, fmt.Sprintf("broker %d is fenced", one.ID))
		} else {
			health.MayLose++
		}
	}
	health.MayLose = max(health.MayLose, 0)
	return health
}

// ElectLeaders returns ElectionNotNeeded for every existing partition.
func (b *Broker) ElectLeaders(_ context.Context, req wire.ElectLeaders) ([]wire.PartitionOutcome, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var outcomes []wire.PartitionOutcome
	for _, p := range req.Partitions {
		err := error(wire.ElectionNotNeeded)
		if c.topics[p.Topic].at(p.Partition) == nil {
			err = wire.UnknownTopicOrPartition
		}
		outcomes = append(outcomes, wire.PartitionOutcome{Topic: p.Topic, Partition: p.Partition, Err: err})
	}
	return outcomes, nil
}

// AlterReassignments begins or cancels reassignments. They never end.
func (b *Broker) AlterReassignments(_ context.Context, req wire.AlterReassignments) ([]wire.PartitionOutcome, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var outcomes []wire.PartitionOutcome
	for _, r := range req.Partitions {
		outcome := wire.PartitionOutcome{Topic: r.Topic, Partition: r.Partition}
		switch p := c.topics[r.Topic].at(r.Partition); {
		case p == nil:
			outcome.Err = wire.UnknownTopicOrPartition
		case r.Replicas == nil && p.target == nil:
			outcome.Err = wire.NoReassignmentInProgress
		default:
			p.target = slices.Clone(r.Replicas)
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes, nil
}

// RemoveBroker moves one partition of the broker to another broker with each call. If the broker has no partition left, RemoveBroker
// removes the broker.
func (b *Broker) RemoveBroker(_ context.Context, req wire.RemoveBroker) (wire.RemovedBroker, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.brokers, func(one wire.Broker) bool { return one.ID == req.Broker })
	var hosted []*partition
	for _, t := range c.topics {
		for _, p := range t.partitions {
			if slices.Contains(p.assigned(), req.Broker) {
				hosted = append(hosted, p)
			}
		}
	}
	switch {
	case i < 0:
		return wire.RemovedBroker{}, wire.Errorf(wire.BrokerIDNotRegistered, "broker %d is not registered", req.Broker)
	case len(c.brokers) == 1:
		return wire.RemovedBroker{}, wire.Errorf(wire.InvalidRequest, "broker %d is the last one", req.Broker)
	case req.Cancel:
		return wire.RemovedBroker{}, nil
	case len(hosted) > 0:
		to := c.brokers[(i+1)%len(c.brokers)].ID
		hosted[0].replicas, hosted[0].leader = []wire.BrokerID{to}, to
		hosted[0].epoch++
		return wire.RemovedBroker{Left: len(hosted), Moving: 1}, nil
	}
	c.brokers = slices.Delete(slices.Clone(c.brokers), i, i+1)
	return wire.RemovedBroker{Done: true}, nil
}

// Balance describes an even cluster in which the brokers have no replicas.
func (b *Broker) Balance(ctx context.Context, _ wire.BalanceRequest) (wire.Balance, error) {
	balance := wire.Balance{Mode: "full", ModeSet: true, Even: true}
	for _, one := range b.DescribeCluster(ctx).Brokers {
		balance.Brokers = append(balance.Brokers, wire.BrokerShare{Broker: one.ID, Rack: one.Rack, Standing: one.Standing})
	}
	return balance, nil
}

// ReleaseTopics releases no topic, since none is pinned. It fails if a named topic does not exist.
func (b *Broker) ReleaseTopics(_ context.Context, req wire.ReleaseTopics) (wire.ReleasedTopics, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range req.Topics {
		if c.topics[name] == nil {
			return wire.ReleasedTopics{}, wire.Errorf(wire.UnknownTopicOrPartition, "topic %q does not exist", name)
		}
	}
	return wire.ReleasedTopics{}, nil
}

// assigned returns the replicas of a partition.
func (p *partition) assigned() []wire.BrokerID {
	if p.replicas == nil {
		return []wire.BrokerID{p.leader}
	}
	return p.replicas
}

// state returns the partition as it is in the metadata.
func (p *partition) state() wire.Partition {
	s := wire.Partition{Leader: p.leader, LeaderEpoch: p.epoch, Replicas: p.assigned(), ISR: p.assigned()}
	for _, id := range p.target {
		if !slices.Contains(s.Replicas, id) {
			s.Adding = append(s.Adding, id)
		}
	}
	if p.target != nil {
		for _, id := range s.Replicas {
			if !slices.Contains(p.target, id) {
				s.Removing = append(s.Removing, id)
			}
		}
		s.Replicas = slices.Concat(s.Replicas, s.Adding)
	}
	return s
}

// FinishUpgrade changes nothing, since the cluster already has its highest metadata version.
func (b *Broker) FinishUpgrade(context.Context, wire.FinishUpgrade) (wire.UpgradeProgress, error) {
	return wire.UpgradeProgress{From: 2, To: 2}, nil
}

// DescribeGossipKeys returns one key for all brokers. The key's fingerprint is the number of rotations.
func (b *Broker) DescribeGossipKeys(context.Context) []wire.GossipKeys {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var rings []wire.GossipKeys
	for _, one := range c.brokers {
		rings = append(rings, wire.GossipKeys{Broker: one.ID, Fingerprints: []string{strconv.Itoa(c.rotations)}})
	}
	return rings
}

// RotateGossipKey changes the key. It fails if a broker is fenced, unless req.Without allows a rotation without that broker.
func (b *Broker) RotateGossipKey(ctx context.Context, req wire.RotateGossipKey) ([]wire.GossipKeys, error) {
	c := b.cluster
	c.mu.Lock()
	for _, one := range c.brokers {
		if one.Fenced && !req.Without {
			c.mu.Unlock()
			return nil, wire.Errorf(wire.BrokerNotAvailable, "broker %d is not online", one.ID)
		}
	}
	c.rotations++
	c.mu.Unlock()
	return b.DescribeGossipKeys(ctx), nil
}
