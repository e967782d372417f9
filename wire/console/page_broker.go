package console

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// brokerPage explains the state of one broker, with its traffic, its disks, and the partitions that it leads.
type brokerPage struct {
	frame
	ID     string
	About  *brokerRow         // nil if no such broker is registered
	Why    wire.Diagnosis     // whether the broker and its disks work
	Fails  wire.BrokerOutlook // what happens if the broker fails now; empty if the broker does not run
	Charts []chart
	Led    []ledPartition
	Pager  pager
}

// ledPartition is a partition that the broker leads.
type ledPartition struct {
	Topic     string
	Partition int32
	State     wire.Partition
	Next      wire.Outlook // what happens if the broker fails now
}

// broker serves the page of one broker.
func (c *Console) broker(w http.ResponseWriter, r *http.Request) {
	page := brokerPage{ID: r.PathValue("id")}
	page.frame = c.frame(r, "Broker "+page.ID+" · Troupe")
	report, view := c.source.Observe(r.Context()), c.source.View()
	if report == nil || view == nil {
		c.render(w, http.StatusServiceUnavailable, "broker.html", page)
		return
	}
	rows := c.brokerRows(report)
	at := slices.IndexFunc(rows, func(b brokerRow) bool { return strconv.Itoa(int(b.ID)) == page.ID })
	if at < 0 {
		c.render(w, http.StatusNotFound, "broker.html", page)
		return
	}
	page.About = &rows[at]
	if page.About.Missing == "" {
		page.Charts = charts(page.About.history)
	}
	page.Why, _ = c.source.ExplainBroker(r.Context(), page.About.ID) // after an error, the page has no explanation
	page.Pager = newPager(r, page.About.Placed.Leads)
	page.Led = c.ledBy(r.Context(), view, page.About.ID, page.Pager.from, page.Pager.To)
	if page.About.Standing.Serves() {
		page.Fails = c.source.BrokerFailure(r.Context(), page.About.ID, c.client(r, rights.Explain).SeesTopic)
	}
	c.render(w, http.StatusOK, "broker.html", page)
}

// ledBy returns the part [from:to] of the list of partitions that a broker leads.
func (c *Console) ledBy(ctx context.Context, view wire.View, id wire.BrokerID, from, to int) []ledPartition {
	led, partitions := findLed(view, id, from, to)
	for i, next := range c.source.LeaderFailures(ctx, partitions) {
		led[i].Next = next
	}
	return led
}

func findLed(view wire.View, id wire.BrokerID, from, to int) (led []ledPartition, partitions []wire.TopicPartition) {
	at := 0
	for _, name := range view.TopicNames() {
		topic, _ := view.Topic(name)
		for number := range topic.Partitions {
			if at >= to {
				return led, partitions
			}
			p, _ := view.Partition(topic.ID, number)
			if p.Leader != id {
				continue
			}
			if at >= from {
				led = append(led, ledPartition{Topic: name, Partition: number, State: p})
				partitions = append(partitions, wire.TopicPartition{Topic: topic.ID, Partition: number})
			}
			at++
		}
	}
	return led, partitions
}
