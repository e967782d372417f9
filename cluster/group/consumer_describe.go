package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// describe adds the details of a consumer group to its description.
func (c *consumerGroup) describe(t *turn, d *wire.GroupDescription) {
	d.Epoch, d.AssignmentEpoch = c.epoch, c.assignmentEpoch
	d.Protocol = c.preferredAssignor()
	for _, m := range c.members {
		d.Members = append(d.Members, wire.DescribedMember{
			Member: m.id, Instance: m.metadata.instance, ClientID: m.metadata.clientID, ClientHost: m.metadata.clientHost,
			Classic: m.metadata.classic != nil, Epoch: m.epoch, Rack: m.metadata.rack,
			SubscribedTopics: m.metadata.topics, Pattern: strings.TrimPrefix(m.metadata.pattern, wire.IncludeInternalTopics),
			Assigned: namedTopics(t.view, m.assigned), Target: namedTopics(t.view, m.target),
			Silent: c.isSilent(t, m),
		})
	}
}

// namedTopics returns partitions by topic name. Partitions of deleted topics are omitted.
func namedTopics(view wire.View, a assignment) []wire.NamedPartitions {
	var all []wire.NamedPartitions
	for _, at := range a {
		if topic, ok := view.TopicByID(at.Topic); ok {
			all = append(all, wire.NamedPartitions{Topic: topic.Name, TopicID: at.Topic, Partitions: at.Partitions})
		}
	}
	slices.SortFunc(all, func(a, b wire.NamedPartitions) int { return cmp.Compare(a.Topic, b.Topic) })
	return all
}
