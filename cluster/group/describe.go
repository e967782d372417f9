package group

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Listed returns the group's entry in a list of groups. It must be cheap, because the coordinator calls it after every
// event.
func (g *Group) Listed() wire.ListedGroup {
	l := wire.ListedGroup{Group: g.id, State: g.state(), Type: g.groupType()}
	switch {
	case g.classic != nil:
		l.ProtocolType = g.classic.protocolType
	case g.consumer != nil:
		l.ProtocolType = consumerProtocolType
	case g.streams != nil:
		l.ProtocolType = streamsProtocolType
	case g.shares != nil:
		l.ProtocolType = shareProtocolType
	}
	return l
}

// describe handles DescribeGroups. The actor adds the coordinator's broker id.
func (g *Group) describe(t *turn) *wire.GroupDescription {
	if g.gone() {
		return &wire.GroupDescription{
			Err:   wire.Errorf(wire.GroupIDNotFound, "group %q does not exist", g.id),
			Group: g.id, State: wire.GroupDead, Coordinator: wire.NoBroker,
		}
	}
	d := &wire.GroupDescription{Group: g.id, Type: g.groupType(), State: g.state(), Coordinator: wire.NoBroker}
	d.Pending = g.offsets.describePending(t.view)
	if p := g.protocol(); p != nil {
		p.describe(t, d)
	}
	return d
}

// describe adds the details of a classic group to its description. As in Kafka, the chosen protocol and the members'
// metadata for this protocol are included only while the group is stable. Assignments are always included, because members
// may still use their last assignments.
func (c *classicGroup) describe(t *turn, d *wire.GroupDescription) {
	d.ProtocolType = c.protocolType
	d.Generation = c.generation
	stable := c.state == wire.GroupStable
	if stable {
		d.Protocol = c.protocol
	}
	for _, m := range c.members {
		dm := wire.DescribedMember{
			Member:     m.id,
			Instance:   m.instance,
			ClientID:   m.clientID,
			ClientHost: m.clientHost,
			Classic:    true,
			Epoch:      wire.ClassicMemberEpochs,
			Assignment: m.assignment,
			Silent:     !m.awaitsReply() && isSilent(m.sessionEnd, m.sessionTimeout, t.now),
		}
		if stable {
			dm.Metadata, _ = m.metadata(c.protocol)
		}
		c.describeEmbedded(t, &dm)
		d.Members = append(d.Members, dm)
	}
	slices.SortFunc(d.Members, func(a, b wire.DescribedMember) int { return strings.Compare(string(a.Member), string(b.Member)) })
}

// isSilent reports whether half of the session timeout has passed since a member's last request. Members usually send several heartbeats
// in this time.
func isSilent(sessionEnd time.Time, timeout time.Duration, now time.Time) bool {
	return now.After(sessionEnd.Add(-timeout / 2))
}

// describeEmbedded adds subscription, rack and assignment from the metadata that consumers exchange
// (embedded.go).
func (c *classicGroup) describeEmbedded(t *turn, dm *wire.DescribedMember) {
	if c.protocolType != consumerProtocolType {
		return
	}
	if s, err := readSubscription(dm.Metadata); err == nil {
		dm.SubscribedTopics = slices.Sorted(slices.Values(s.topics))
		dm.Rack = s.rack
	}
	if a, err := readAssignment(dm.Assignment); err == nil {
		dm.Assigned = namedInOrder(t.view, a.partitions)
	}
}
