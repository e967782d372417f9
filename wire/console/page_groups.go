package console

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// groupsPage lists the consumer groups.
type groupsPage struct {
	frame
	Filter  string
	Sort    string // key of a column, or "" for the lag
	Columns []column[wire.GroupReport]
	Groups  []groupRow
	Pager   pager
	Shares  []*wire.GroupReport // share groups
	Sharing pager               // for the list Shares
	All     int                 // all groups that the visitor may see
	LeftOut int                 // groups that are missing because there are too many
	// DeadLetters has the dead letter topics of share groups, as far as the visitor may see them.
	DeadLetters map[wire.GroupID]string
}

// Found returns the number of groups on all pages of both lists.
func (p *groupsPage) Found() int { return p.Pager.All + p.Sharing.All }

// groupRow is a group with its lag.
type groupRow struct {
	*wire.GroupReport
	Class string // CSS class of the lag
}

var groupColumns = []column[wire.GroupReport]{
	{Key: "name", Name: "Name"},
	{Key: "lag", Name: "Lag", Note: "records that the group has not committed", value: func(g *wire.GroupReport) int64 { return g.Lag }},
	{
		Key: "behind", Name: "Behind", Note: "age of the oldest record that the group has not committed",
		value: func(g *wire.GroupReport) int64 { return int64(g.LagTime) },
	},
	{Name: "State"},
	{Key: "members", Name: "Members", value: func(g *wire.GroupReport) int64 { return int64(g.Members) }},
}

// groups serves the page with all groups.
func (c *Console) groups(w http.ResponseWriter, r *http.Request) {
	page := groupsPage{frame: c.frame(r, "Groups · Troupe"), Filter: r.URL.Query().Get("filter"), Sort: r.URL.Query().Get("sort")}
	var groups []*wire.GroupReport
	if report := c.source.Observe(r.Context()); report != nil {
		page.LeftOut = report.GroupsLeftOut
		client, filter := c.client(r, rights.ListGroups), strings.ToLower(page.Filter)
		topics := c.client(r, rights.DescribeTopics)
		page.DeadLetters = make(map[wire.GroupID]string)
		for i := range report.Groups {
			g := &report.Groups[i]
			if !client.SeesGroup(g.Group) {
				continue
			}
			page.All++
			if strings.Contains(strings.ToLower(string(g.Group)), filter) {
				if dead := c.source.DeadLetterTopic(g.Group); g.Share != nil && dead != "" && topics.SeesTopic(dead) {
					page.DeadLetters[g.Group] = dead
				}
				if g.Share != nil {
					page.Shares = append(page.Shares, g)
				} else {
					groups = append(groups, g)
				}
			}
		}
	}
	by := cmp.Or(page.Sort, "lag")
	sortRows(groups, groupColumns, by)
	page.Columns = linkColumns(groupColumns, "/groups", page.Filter, by)
	page.Pager = newPager(r, len(groups))
	for _, g := range groups[page.Pager.from:page.Pager.To] {
		page.Groups = append(page.Groups, groupRow{g, lagClass(g)})
	}
	page.Sharing = pagerAt(r, "shares", len(page.Shares))
	page.Shares = page.Shares[page.Sharing.from:page.Sharing.To]
	c.render(w, http.StatusOK, "groups.html", &page)
}

func lagClass(g *wire.GroupReport) string {
	switch {
	case g.LagTime < wire.ShortLag:
		return ""
	case g.Members == 0:
		return "bad"
	}
	return "warn"
}

// groupPage shows a group.
type groupPage struct {
	frame
	Name       string
	Problem    string // why the page shows no group, or ""
	Group      *wire.GroupProgress
	Lag        int64         // of all partitions
	Behind     time.Duration // age of the oldest record that the group has not committed
	Partitions []groupPartitionRow
	Members    []groupMemberRow
	Rebalances []rebalanceRow
	Trend      trend
	Pager      pager // for the list Partitions
}

// groupPartitionRow is a partition that the group reads.
type groupPartitionRow struct {
	wire.PartitionProgress
	Client string // client id and host of the owner
	Class  string // CSS class of the cause
}

// groupMemberRow is a member of the group.
type groupMemberRow struct {
	*wire.DescribedMember
	Host  string
	Away  bool // a static member that has stopped
	Owned int  // number of partitions
	Lag   int64

	Cause   wire.LagCause // why the member is behind, or wire.NoLag
	Class   string        // CSS class of the cause
	Reads   float64       // records that the member reads per second
	Arrives float64       // records that producers write per second to the partitions of the member, as far as known
}

// rebalanceRow is a past rebalance.
type rebalanceRow struct {
	wire.Rebalance
	Ago     time.Duration
	Longest *wire.PartitionPause // nil if every partition always had an owner
}

// group serves the page of a group. The name of the group is a parameter of the URL and not a part of the path, because the
// name can have any characters.
func (c *Console) group(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Query().Get("group")
	page := groupPage{frame: c.frame(r, name+" · Troupe"), Name: name}
	progress, err := c.progress(r, wire.GroupID(name), c.source.WatchGroup)
	if err != nil {
		page.Problem = problem(err)
		c.render(w, statusOf(err), "group.html", page)
		return
	}
	page.fill(r, progress, c.config.Now())
	page.Trend = c.groupTrend(r, &page)
	c.render(w, http.StatusOK, "group.html", page)
}

// progress returns the progress of a group, without the topics that the visitor may not see. It gets the progress from
// the function read, which is Source.GroupProgress or Source.WatchGroup.
func (c *Console) progress(
	r *http.Request, id wire.GroupID, read func(context.Context, wire.GroupID, func(wire.Resource) bool) (*wire.GroupProgress, error),
) (*wire.GroupProgress, error) {
	if c.source.View() == nil {
		return nil, errStarting
	}
	client := c.client(r, rights.Explain)
	if err := client.CheckGroup(id); err != nil {
		return nil, err
	}
	return read(r.Context(), id, client.Sees)
}

func (page *groupPage) fill(r *http.Request, g *wire.GroupProgress, now time.Time) {
	page.Group = g
	members := make(map[wire.MemberID]*groupMemberRow, len(g.Group.Members))
	page.Members = make([]groupMemberRow, len(g.Group.Members))
	for i := range g.Group.Members {
		m := &g.Group.Members[i]
		page.Members[i] = groupMemberRow{DescribedMember: m, Host: strings.TrimPrefix(m.ClientHost, "/"), Away: m.Epoch == wire.StaticMemberPauses}
		members[m.Member] = &page.Members[i]
	}
	for i := range g.Partitions {
		row := groupPartitionRow{PartitionProgress: g.Partitions[i], Class: causeClass(g.Partitions[i].Cause)}
		page.Lag += max(row.Lag, 0)
		page.Behind = max(page.Behind, row.Behind)
		if m := members[row.Member]; m != nil {
			m.Owned++
			m.Lag += max(row.Lag, 0)
			m.Reads, m.Arrives = m.Reads+row.Reads, m.Arrives+max(row.Arrives, 0)
			if m.Cause == wire.NoLag {
				m.Cause, m.Class = row.Cause, row.Class
			}
			row.Client = cmp.Or(m.ClientID, string(m.Member))
		}
		page.Partitions = append(page.Partitions, row)
	}
	page.Pager = newPager(r, len(page.Partitions))
	page.Partitions = page.Partitions[page.Pager.from:page.Pager.To]
	for _, one := range g.Rebalances {
		row := rebalanceRow{Rebalance: one, Ago: max(now.Sub(one.Began), 0)}
		if len(one.Pauses) > 0 {
			row.Longest = &one.Pauses[0]
		}
		page.Rebalances = append(page.Rebalances, row)
	}
}

// causeClass returns the CSS class for the cause of a group's lag. The class is "bad" if no member reads the
// partition, except during a rebalance.
func causeClass(cause wire.LagCause) string {
	switch cause {
	case wire.NoLag:
		return "good"
	case wire.LagSlow, wire.LagCatchingUp, wire.LagBusyPartition, wire.LagRebalancing, wire.LagNeverCommitted, wire.LagNotYetCommitted, wire.LagRareCommits:
		return "warn"
	default:
		return "bad"
	}
}
