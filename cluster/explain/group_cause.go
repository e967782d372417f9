package explain

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// A partition counts as busy if it gets more records than the median partition of its topic, by more than the factor busier. For
	// example, if the median is 10 records/s, a partition with more than 30 is busy.
	busier = 3
)

// Group is what the rules know about a consumer group.
type Group struct {
	*wire.GroupDescription

	Partitions []wire.PartitionProgress
	Rebalances []wire.Rebalance // newest first
	Now        time.Time
	// Partition explains why a partition cannot be read. It may be nil.
	Partition func(topic string, partition int32) wire.Diagnosis

	member  map[wire.MemberID]*wire.DescribedMember
	readers map[wire.MemberID]*reader // members that own partitions
	usual   map[string]float64        // median of the records per second that arrive in the partitions of each topic
	began   time.Time                 // when the group got its first member; zero if that was long ago
}

// findCauses sets the cause of the lag in each partition. If one member is behind in several partitions, they all get the same cause.
func (g *Group) findCauses() {
	g.index()
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if p.Cause = g.cause(p); p.Cause == lagOfReader {
			r := g.readers[p.Member]
			r.behind = append(r.behind, p)
		}
	}
	for _, r := range g.readers {
		if len(r.behind) > 0 {
			r.verdict = g.judge(r.behind)
		}
	}
	for i := range g.Partitions {
		p := &g.Partitions[i]
		r := g.readers[p.Member]
		// A partition without commits may belong to a member that is behind in other partitions. This member has probably not
		// begun to read the partition. So the partition gets the same cause as the member's other partitions, unless
		// that cause concerns a single partition.
		if p.Cause == lagOfReader || p.Cause == wire.LagNeverCommitted && r.verdict != wire.NoLag && r.verdict != wire.LagBusyPartition {
			p.Cause = r.verdict
		}
	}
}

// lagOfReader is the preliminary cause for partitions that a member reads, but not fast enough.
const lagOfReader wire.LagCause = "reader"

// cause returns why the group is behind in a partition. It first checks whether the partition can be read at all, and then
// whether a member reads it. If a member reads it, the result is lagOfReader, and judge finds the real cause.
func (g *Group) cause(p *wire.PartitionProgress) wire.LagCause {
	owner := g.member[p.Member]
	switch {
	case p.Err != nil:
		return wire.LagUnavailable
	case p.Offset == wire.NoOffset:
		if owner != nil && p.Arrives > 0 && p.End > p.LogStart && !g.rebalancing() {
			return wire.LagNeverCommitted
		}
		return wire.NoLag
	case p.Lag <= 0 || p.Behind >= 0 && p.Behind < wire.ShortLag:
		return wire.NoLag
	case len(g.Members) == 0:
		return wire.LagNoMember
	case owner != nil && owner.Epoch == wire.StaticMemberPauses:
		return wire.LagMemberAway
	case g.rebalancing() || owner == nil && g.assigning():
		return wire.LagRebalancing
	case owner == nil:
		return wire.LagNotAssigned
	case owner.Silent:
		return wire.LagMemberAway
	case p.Stable != wire.NoOffset && p.Offset >= p.Stable && p.Stable < p.End:
		return wire.LagOpenTransaction
	case p.StoreFails:
		return wire.LagStore
	}
	return lagOfReader
}

// index makes the maps from which the rules get members and topics. Searching the lists would take too long, because a group
// can have thousands of partitions and members.
func (g *Group) index() {
	g.member = make(map[wire.MemberID]*wire.DescribedMember, len(g.Members))
	for i := range g.Members {
		g.member[g.Members[i].Member] = &g.Members[i]
	}
	delete(g.member, "") // the member id of partitions without an owner
	g.readers = make(map[wire.MemberID]*reader)
	arrivals := make(map[string][]float64)
	g.began = g.started()
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if p.Arrives >= 0 {
			arrivals[p.Topic] = append(arrivals[p.Topic], p.Arrives)
		}
		g.measurePace(p)
		if g.member[p.Member] != nil && g.readers[p.Member] == nil {
			g.readers[p.Member] = new(reader)
		}
	}
	g.usual = make(map[string]float64, len(arrivals))
	for topic, rates := range arrivals {
		slices.Sort(rates)
		g.usual[topic] = rates[(len(rates)-1)/2]
	}
}

// rebalancing reports whether all members have stopped reading until the group has distributed the partitions.
func (g *Group) rebalancing() bool {
	return g.State == wire.GroupPreparingRebalance || g.State == wire.GroupCompletingRebalance
}

// assigning reports whether some partitions move to another member, while the members continue to read the other partitions.
func (g *Group) assigning() bool {
	return g.State == wire.GroupAssigning || g.State == wire.GroupReconciling
}
