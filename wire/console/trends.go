package console

import (
	"net/http"
	"slices"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// trend has the charts of a topic or a group.
type trend struct {
	Charts  []chart
	Missing []wire.MissingReport
}

// topicTrend returns the charts of a topic's traffic.
func (c *Console) topicTrend(r *http.Request, name string) trend {
	t := c.source.Trend(r.Context(), &wire.TrendRequest{Topic: name})
	return trend{trafficCharts(t.History), t.Missing}
}

// groupTrend returns the chart of a group's lag. The line ends with the present lag, which the page shows beside it. There is
// no chart if the group reads a topic that the page hides from the visitor.
func (c *Console) groupTrend(r *http.Request, page *groupPage) trend {
	id := wire.GroupID(page.Name)
	if c.readsHiddenTopic(r, id) {
		return trend{}
	}
	t := c.source.Trend(r.Context(), &wire.TrendRequest{Group: id})
	now := c.config.Now().UnixNano() / int64(wire.SampleTime)
	lag := curve{name: "now", now: now}
	for _, s := range t.Lags {
		lag.points = append(lag.points, point{s.Interval, s.Lag})
	}
	lag.points = slices.DeleteFunc(lag.points, func(p point) bool { return p.at >= now || p.at <= now-int64(wire.MaxSamples) })
	if page.Group.LeftOut == 0 && !slices.ContainsFunc(page.Group.Partitions, func(p wire.PartitionProgress) bool { return p.Err != nil }) {
		lag.points = append(lag.points, point{now, page.Lag})
	}
	return trend{[]chart{drawChart("Lag in records", "records that the group has not committed", inNumbers, lag)}, t.Missing}
}

// readsHiddenTopic reports whether a group has committed offsets in a topic that the visitor may not see.
func (c *Console) readsHiddenTopic(r *http.Request, id wire.GroupID) bool {
	report, visitor := c.source.Observe(r.Context()), c.client(r, rights.Explain)
	return report != nil && slices.ContainsFunc(report.Groups, func(g wire.GroupReport) bool {
		return g.Group == id && slices.ContainsFunc(g.Topics, func(t wire.GroupTopic) bool { return !visitor.SeesTopic(t.Topic) })
	})
}
