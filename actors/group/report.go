package group

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// reportedOffsets returns the largest number of committed offsets in a report that may have the given number of groups.
func reportedOffsets(groups int) int64 { return min(max(100*int64(groups), 200_000), 500_000) }

// reportGroup asks a coordinator for a report about its group.
type reportGroup struct{ reports *groupReports }

// reportAsleep asks a groupShard for reports about its groups that have no actor.
type reportAsleep struct {
	reports *groupReports
	groups  int // number of groups that have no actor, as far as the sender knows
}

// groupReports collects the reports of all groups on this broker.
type groupReports struct {
	offsets atomic.Int64 // number of committed offsets that the reports may still include
	reply   chan []wire.GroupReport
}

// of returns the report about a group.
func (r *groupReports) of(g *group.Group) wire.GroupReport {
	return g.Report(r.offsets.Add(-int64(g.CommittedOffsets())) >= 0)
}

// Reports describes the groups that this broker coordinates, up to group.lag.max.groups. It also returns the number of groups
// that it has left out. If ctx ends before some groups have answered, these groups are left out, too.
func (g *Groups) Reports(ctx context.Context) (reports []wire.GroupReport, leftOut int) {
	var awake []*groupRun
	collected := &groupReports{}
	limit := int(g.sys.Image.Load().Number("group.lag.max.groups"))
	collected.offsets.Store(reportedOffsets(limit))
	type sleeping struct {
		shard  *groupShard
		groups int // number of its groups that have no actor
	}
	var asleep []sleeping // in the order of partitions: if there are too many groups, repeated reports then include the same shards
	for _, shard := range g.shards.All() {
		if shard == nil || !shard.Loaded() {
			continue
		}
		state, groups := shard.State.(*groupShard), 0
		state.table.each(func(run *groupRun) {
			switch {
			case run.listed.Load().State == wire.GroupDead:
			case run.state == groupAwake:
				awake = append(awake, run)
			case run.state == groupAsleep:
				groups++
			}
		})
		if groups > 0 {
			asleep = append(asleep, sleeping{state, groups})
		}
	}
	if over := len(awake) - limit; over > 0 {
		slices.SortFunc(awake, func(a, b *groupRun) int { return cmp.Compare(a.id, b.id) }) // so that repeated reports include the same groups
		awake, leftOut = awake[:limit], over
	}
	room, answers := limit-len(awake), len(awake)
	collected.reply = make(chan []wire.GroupReport, len(awake)+len(asleep))
	for _, run := range awake {
		g.sys.Send(run.pid, &reportGroup{collected})
	}
	expected := len(awake)
	for _, s := range asleep {
		if s.groups > room { // leave out all its groups without an actor: if the shard chose some, each report would have different groups
			leftOut += s.groups
			continue
		}
		room, answers, expected = room-s.groups, answers+1, expected+s.groups
		g.sys.Send(s.shard.runtime.Shard.PID, &reportAsleep{collected, s.groups})
	}
	if over := leftOut > 0; !g.tooMany.Swap(over) && over {
		g.sys.Logger.Warn("lag of some groups is not measured: raise group.lag.max.groups", "groups", leftOut, "limit", limit)
	}
	for range answers {
		select {
		case some := <-collected.reply:
			reports = append(reports, some...)
		case <-ctx.Done():
			return reports, leftOut + max(expected-len(reports), 0)
		}
	}
	return reports, leftOut
}

// onReportAsleep describes the groups without an actor.
func (s *groupShard) onReportAsleep(msg *reportAsleep) {
	some := make([]wire.GroupReport, 0, msg.groups)
	for _, sleeping := range s.asleep {
		if len(some) == msg.groups {
			break
		}
		some = append(some, msg.reports.of(sleeping.group))
	}
	msg.reports.reply <- some
}
