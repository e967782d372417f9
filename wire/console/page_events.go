package console

import (
	"fmt"
	"net/http"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// shownEvents is the maximum number of events on the overview. The page /events shows all events.
const shownEvents = 5

// eventsPage has the last events of the cluster.
type eventsPage struct {
	frame
	Events []eventRow
	Pager  pager
}

// eventRow is an event of the cluster. It names no topic that the visitor may not see.
type eventRow struct {
	wire.Event
	Ago   time.Duration
	Class string // CSS class
	Key   string // identifies the row when the page is updated
}

// events serves the page that says what happened lately.
func (c *Console) events(w http.ResponseWriter, r *http.Request) {
	page := eventsPage{frame: c.frame(r, "Events · Troupe")}
	page.Here = "/"
	if report := c.source.Observe(r.Context()); report != nil {
		page.Events = c.eventRows(r, report, len(report.Events))
	}
	page.Pager = newPager(r, len(page.Events))
	page.Events = page.Events[page.Pager.from:page.Pager.To]
	c.render(w, http.StatusOK, "events.html", page)
}

// eventRows returns the latest events, without events of groups that the visitor may not see. The parameter "limit" is the
// maximum number of events.
func (c *Console) eventRows(r *http.Request, report *wire.ClusterReport, limit int) (rows []eventRow) {
	groups, topics, now := c.client(r, rights.ListGroups), c.client(r, rights.Explain), c.config.Now()
	for i := range report.Events {
		e := report.Events[i]
		switch {
		case len(rows) == limit:
			return rows
		case e.Group != "" && !groups.SeesGroup(e.Group):
			continue
		case e.Topic != "" && !topics.SeesTopic(e.Topic):
			e.Topic = ""
		}
		key := fmt.Sprintf("%s %s %d %s %s/%d", e.Time.Format(time.RFC3339Nano), e.Kind, e.Broker, e.Group, e.Topic, e.Partition)
		rows = append(rows, eventRow{Event: e, Ago: max(now.Sub(e.Time), 0), Class: eventClass(&e), Key: key})
	}
	return rows
}

func eventClass(e *wire.Event) string {
	switch {
	case e.Kind == wire.EventBrokerLost, e.Kind == wire.EventDiskFailed, e.Kind == wire.EventDamage,
		e.Kind == wire.EventBrokerGone, e.Kind == wire.EventDiskGone, e.Offline+e.Unclean > 0:
		return "bad"
	case e.Kind == wire.EventOutOfSync, e.Kind == wire.EventDiskSlow, e.Kind == wire.EventBrokerStops, e.Kind == wire.EventBrokerStopped:
		return "warn"
	case e.Kind == wire.EventBrokerOnline, e.Kind == wire.EventInSync:
		return "good"
	}
	return ""
}
