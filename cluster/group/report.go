package group

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// maxReported is the maximum number of rebalances of a group in a report about all groups.
const maxReported = 3

// CommittedOffsets returns the number of the group's committed offsets.
func (g *Group) CommittedOffsets() (n int) {
	for _, topic := range g.offsets.topics {
		n += len(topic.partitions)
	}
	return n
}

// Report describes the group for an overview of all groups. The committed offsets are optional, since a group can have many.
func (g *Group) Report(withOffsets bool) wire.GroupReport {
	r := wire.GroupReport{Group: g.id, State: g.state(), Members: g.memberCount(), Rebalances: g.history.latest(g.id)}
	if g.shares != nil {
		r.Share = &wire.ShareTotals{} // package actors/observer fills in the totals, which the leaders of the partitions know
	}
	if !withOffsets {
		return r
	}
	r.Committed = make([]wire.CommittedTopic, 0, len(g.offsets.topics))
	for _, topic := range g.offsets.topics {
		committed := wire.CommittedTopic{Topic: topic.name, Offsets: make([]wire.PartitionOffset, 0, len(topic.partitions))}
		for partition, c := range topic.partitions {
			committed.Offsets = append(committed.Offsets, wire.PartitionOffset{Partition: partition, Offset: wire.Offset(c.offset)})
		}
		r.Committed = append(r.Committed, committed)
	}
	return r
}

// latest returns the latest rebalances of the group, newest first. It decodes only the first fields of their records.
func (h *history) latest(group wire.GroupID) (events []wire.Event) {
	for _, p := range slices.Backward(h.past[max(len(h.past)-maxReported, 0):]) {
		var r wire.Rebalance
		in := newReader(p.value, true)
		in.version(0)
		readHistoryHead(&in, &r)
		events = append(events, wire.Event{
			Kind: wire.EventRebalance, Time: r.Began, Last: r.Began.Add(r.Took),
			Broker: wire.NoBroker, Group: group, Why: string(r.Trigger),
		})
	}
	return events
}
