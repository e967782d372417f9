package group

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// describe adds the details of a Streams group to its description.
func (c *streamsGroup) describe(t *turn, d *wire.GroupDescription) {
	// replan fails if the topics no longer fit the topology, for example if new partitions lead to more than maxTasks tasks. Then
	// the description uses the last plan. A new coordinator has no plan yet, and describes the group as not ready.
	_ = c.replan(t.view)
	d.Epoch, d.AssignmentEpoch, d.Protocol = c.epoch, c.assignmentEpoch, streamsAssignor
	d.Streams = &wire.StreamsDescription{Topology: *c.topology, Ready: c.plan.ready()}
	if c.plan.ready() {
		d.Streams.Topology.Subtopologies = c.plannedSubtopologies()
	}
	for _, m := range c.members {
		d.Members = append(d.Members, wire.DescribedMember{
			Member: m.id, Instance: m.metadata.instance, ClientID: m.metadata.clientID, ClientHost: m.metadata.clientHost,
			Epoch: m.epoch, Rack: m.metadata.rack, Assigned: c.sources(t.view, m.assigned.active), Target: c.sources(t.view, m.target.active),
			Silent: c.isSilent(t, m),
		})
		d.Streams.Members = append(d.Streams.Members, wire.DescribedStreamsMember{
			TopologyEpoch: m.metadata.topologyEpoch, Process: m.metadata.process, Endpoint: m.metadata.endpoint, Tags: m.metadata.tags,
			Assigned: m.assigned.wire(), Target: m.target.wire(),
		})
	}
}

// Kafka's names of the assignor and of the protocol type.
const (
	streamsAssignor     = "sticky"
	streamsProtocolType = "streams"
)

// plannedSubtopologies returns the subtopologies with the partition counts of their internal topics.
func (c *streamsGroup) plannedSubtopologies() []wire.Subtopology {
	planned := slices.Clone(c.topology.Subtopologies)
	for i := range planned {
		for _, list := range []*[]wire.InternalTopic{&planned[i].Changelogs, &planned[i].Repartitions} {
			*list = slices.Clone(*list)
			for j := range *list {
				(*list)[j].Partitions = c.plan.partitions[(*list)[j].Name]
			}
		}
	}
	return planned
}

// subscribed returns the topics that the application reads.
func (c *streamsGroup) subscribed() topicSet {
	topics := topicSet{names: map[string]bool{}}
	if c.empty() {
		return topics
	}
	for i := range c.topology.Subtopologies {
		for _, name := range c.sourceTopics(c.topology.Subtopologies[i].ID) {
			topics.names[name] = true
		}
	}
	return topics
}
