package transactions

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// image is a metadata image of the cluster. Each broker receives it after a delay of its own.
type image struct {
	rightstest.Unsecured

	version int
	topics  []topic // sorted by name
}

type topic struct {
	wire.Topic
	leaders []*leader // by partition; nil while there is none
}

// create returns the next image, with a new topic.
func (i *image) create(name string, partitions int32) *image {
	next := &image{version: i.version + 1, topics: slices.Clone(i.topics)}
	var id wire.TopicID
	binary.BigEndian.PutUint64(id[8:], uint64(next.version))
	id[0] = 0x70
	next.topics = append(next.topics, topic{
		Topic:   wire.Topic{Name: name, ID: id, Partitions: partitions, Limits: &wire.RecordLimits{}},
		leaders: make([]*leader, partitions),
	})
	slices.SortFunc(next.topics, func(a, b topic) int { return strings.Compare(a.Name, b.Name) })
	return next
}

// remove returns the next image, which lacks the topic with this name.
func (i *image) remove(name string) *image {
	return &image{version: i.version + 1, topics: slices.DeleteFunc(slices.Clone(i.topics), func(t topic) bool { return t.Name == name })}
}

// lead returns the next image, with another leader of a partition.
func (i *image) lead(p *partition, l *leader) *image {
	next := &image{version: i.version + 1, topics: slices.Clone(i.topics)}
	t := next.find(p.topic)
	t.leaders = slices.Clone(t.leaders)
	t.leaders[p.Partition] = l
	return next
}

func (i *image) find(id wire.TopicID) *topic {
	for n := range i.topics {
		if i.topics[n].ID == id {
			return &i.topics[n]
		}
	}
	return nil
}

// leaderOf returns the leader of a partition, or nil if there is none.
func (i *image) leaderOf(p wire.TopicNamePartition) *leader {
	for _, t := range i.topics {
		if t.Name == p.Topic && int(p.Partition) < len(t.leaders) {
			return t.leaders[p.Partition]
		}
	}
	return nil
}

// coordinatorOf returns the leader of the partition that has the state of a transactional id, or nil if there is none.
func (i *image) coordinatorOf(id wire.TransactionalID) *leader {
	t, _ := i.Topic(wire.TransactionsTopic)
	return i.leaderOf(wire.TopicNamePartition{Topic: wire.TransactionsTopic, Partition: id.Partition(t.Partitions)})
}

// ClusterID implements wire.View.
func (i *image) ClusterID() string { return "transactions" }

// Controller implements wire.View.
func (i *image) Controller() wire.BrokerID { return 1 }

// Brokers implements wire.View.
func (i *image) Brokers() []wire.Broker { return []wire.Broker{{ID: 1}, {ID: 2}, {ID: 3}} }

// TransactionVersion implements wire.View.
func (i *image) TransactionVersion() wire.TransactionVersion { return wire.TransactionV2 }
func (i *image) ShareVersion() int16                         { return 1 }

// Topic implements wire.View.
func (i *image) Topic(name string) (wire.Topic, bool) {
	for _, t := range i.topics {
		if t.Name == name {
			return t.Topic, true
		}
	}
	return wire.Topic{}, false
}

// TopicByID implements wire.View.
func (i *image) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	if t := i.find(id); t != nil {
		return t.Topic, true
	}
	return wire.Topic{}, false
}

// TopicNames implements wire.View.
func (i *image) TopicNames() []string {
	names := make([]string, 0, len(i.topics))
	for _, t := range i.topics {
		names = append(names, t.Name)
	}
	return names
}

// Partition implements wire.View.
func (i *image) Partition(id wire.TopicID, partition int32) (wire.Partition, bool) {
	t := i.find(id)
	if t == nil || partition < 0 || partition >= t.Partitions {
		return wire.Partition{}, false
	}
	state := wire.Partition{Leader: wire.NoBroker, Replicas: []wire.BrokerID{1, 2, 3}, ISR: []wire.BrokerID{1, 2, 3}}
	if l := t.leaders[partition]; l != nil {
		state.Leader, state.LeaderEpoch = l.broker.id, l.epoch
	}
	return state, true
}
