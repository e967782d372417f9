package explain

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// patience is for members that usually commit often. They count as stalled after this time without a commit.
	patience = time.Minute
	// longBatch is for members whose usual pace is unknown. They count as stalled after this time without a commit. Kafka's
	// clients may work this long on one batch of records, because max.poll.interval.ms has this default.
	longBatch = 5 * time.Minute
	// maxPatience is for all members. Each counts as stalled after this time without a commit.
	maxPatience = 15 * time.Minute
	// enoughHistory is the minimum time from the first to the last of a member's recent commits (Pace.Time). If this time is
	// shorter, the member's pace counts as unknown.
	enoughHistory = 30 * time.Second
)

// reader is a member that owns partitions. Its partitions share one verdict. A slow client often reads one
// partition after the other, so a single partition can look idle while the client is busy.
type reader struct {
	behind  []*wire.PartitionProgress // partitions that the member does not read fast enough
	verdict wire.LagCause             // why the member is behind; NoLag if it is not
}

// judge returns why a member is behind in the given partitions.
func (g *Group) judge(behind []*wire.PartitionProgress) wire.LagCause {
	last := slices.MaxFunc(behind, func(a, b *wire.PartitionProgress) int { return a.Committed.Compare(b.Committed) })
	silence, enough := g.silence(behind), patienceWith(last, behind)
	reads, arrives := rates(behind)
	switch {
	case g.hadReadAll(behind, enough):
		if last.Pace.Interval() > wire.ShortLag {
			return wire.LagRareCommits
		}
		return wire.LagNotYetCommitted
	case silence > enough:
		return wire.LagStalled
	case reads == 0, last.Pace.Time < enoughHistory, g.Now.Sub(g.began) < patience:
		return wire.LagNotYetCommitted
	case reads > 1.05*arrives:
		return wire.LagCatchingUp
	case len(behind) == 1 && arrives > busier*g.usual[last.Topic]:
		return wire.LagBusyPartition
	}
	return wire.LagSlow
}

// patienceWith returns how long a member may go without a commit before it counts as stalled. The caller passes the
// partition with the member's newest commit, and the partitions in which the member is behind.
func patienceWith(newest *wire.PartitionProgress, behind []*wire.PartitionProgress) time.Duration {
	if newest.Pace.Time < enoughHistory {
		return longBatch
	}
	return min(max(patience, 3*usualPause(newest, behind)), maxPatience)
}

// usualPause returns the longest recent time between two successive commits of the member, whichever partitions they
// are for. The time between two commits for the same partition can be much longer.
func usualPause(last *wire.PartitionProgress, behind []*wire.PartitionProgress) (pause time.Duration) {
	before := last.Committed.Add(-last.Pace.Interval())
	commits := []time.Time{last.Committed}
	for _, p := range behind {
		if p.Committed.After(before) {
			commits = append(commits, p.Committed)
		}
	}
	slices.SortFunc(commits, time.Time.Compare)
	for _, at := range commits {
		pause, before = max(pause, at.Sub(before)), at
	}
	return pause
}

// silence returns the time since the last commit for any of the partitions, or since the group started if that was later.
func (g *Group) silence(partitions []*wire.PartitionProgress) time.Duration {
	last := g.began
	for _, p := range partitions {
		if p.Committed.After(last) {
			last = p.Committed
		}
	}
	return g.Now.Sub(last)
}

// hadReadAll reports whether the group had read all records of each partition at the time of its last commit. It also
// returns false if an unread record is older than the parameter "limit".
func (g *Group) hadReadAll(partitions []*wire.PartitionProgress, limit time.Duration) bool {
	return !slices.ContainsFunc(partitions, func(p *wire.PartitionProgress) bool {
		return p.Behind > limit || !g.Now.Add(-p.Behind).After(p.Committed.Add(-time.Second))
	})
}

// measurePace sets how many records per second the group reads from a partition at present. If the next commit is late, the group
// has become slower. If it is very late, the group reads nothing.
func (g *Group) measurePace(p *wire.PartitionProgress) {
	// Pace.Commits does not count the first commit, so 1 means two commits. The group may have had no members during a part
	// of the time between these commits, and that part must not make the group look slower.
	if p.Pace.Commits == 1 {
		p.Pace.Time = min(p.Pace.Time, max(p.Committed.Sub(g.began), time.Second))
	}
	now, interval, silence := p.Pace, p.Pace.Interval(), g.Now.Sub(p.Committed)
	if p.Reads = 0; now.Commits > 0 && silence <= max(patience, 3*interval) {
		now.Time += max(silence-interval, 0)
		p.Reads = now.Rate()
	}
}

// started returns when the group got its first member after a time without members. The result is zero if that was before
// the oldest known rebalance.
func (g *Group) started() (began time.Time) {
	for i := range g.Rebalances {
		r := &g.Rebalances[i]
		if r.Members == 0 {
			return began
		}
		if began = r.Began; r.Number == 1 {
			return began
		}
	}
	return time.Time{}
}
