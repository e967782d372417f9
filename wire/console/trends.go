package console

import (
	"net/http"
	"slices"

	"github.com/troupe-mq/troupe/wire"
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

// groupTrend returns the chart of a group's lag. The line ends with the present lag, which the page shows beside it.
func (c *Console) groupTrend(r *http.Request, id wire.GroupID, present int64) trend {
	t := c.source.Trend(r.Context(), &wire.TrendRequest{Group: id})
	now := c.config.Now().UnixNano() / int64(wire.SampleTime)
	lag := curve{name: "now"}
	for _, s := range t.Lags {
		lag.points = append(lag.points, point{s.Interval, s.Lag})
	}
	lag.points = slices.DeleteFunc(lag.points, func(p point) bool { return p.at >= now || p.at <= now-int64(wire.MaxSamples) })
	lag.points = append(lag.points, point{now, present})
	return trend{[]chart{drawChart("Lag in records", "records that the group has not committed", grouped, wholeScale, lag)}, t.Missing}
}
