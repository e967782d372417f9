package console

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// overviewPage has the health and the traffic of the cluster.
type overviewPage struct {
	frame
	Health     healthNote
	Late       []lateGroupNote
	MoreLate   int                 // number of groups that are behind, but that Late does not have
	Waiting    []*wire.GroupReport // share groups whose records wait too long
	MoreWait   int                 // number of such groups that Waiting does not have
	Charts     []chart
	Brokers    []brokerRow
	Controller wire.BrokerID
	Topics     int
	Partitions partitionCounts
	Troubled   troubledList
	Events     []eventRow
	Fullest    *diskRow // disk with the largest used share; nil if the used share of every disk is unknown
	Backups    backupNote
}

// healthNote is the health of the cluster in one sentence, with the most important reason and what to do about it.
type healthNote struct {
	Class    string // CSS class: good or note for a healthy cluster, otherwise warn or bad
	Sentence string
	Reason   string // "" if there is none
	Advice   string
	More     []string // further reasons
	Warnings []string
	Alert    *alert // problem that does not make the cluster unhealthy yet, or nil
}

// alert is a problem that an operator should look at, with the address of a page that has more about the problem.
type alert struct{ Text, URL string }

// partitionCounts counts the partitions of all topics.
type partitionCounts struct{ All, Offline, UnderReplicated int }

// overview serves the page of the cluster.
func (c *Console) overview(w http.ResponseWriter, r *http.Request) {
	// In older versions, the list of topics was at this address. Old links to a filtered list still work.
	if filter := r.URL.Query().Get("filter"); filter != "" {
		http.Redirect(w, r, "/topics?"+url.Values{"filter": {filter}}.Encode(), http.StatusSeeOther)
		return
	}
	page := overviewPage{frame: c.frame(r, "Troupe"), Controller: wire.NoBroker}
	if report := c.source.Observe(r.Context()); report != nil {
		page.Health, page.Charts = noteHealth(&report.Health), charts(report.History)
		page.Late, page.MoreLate = c.lateGroups(r, report)
		page.Waiting, page.MoreWait = c.waitingShares(r, report)
		page.Brokers, page.Troubled = c.brokerRows(report), c.troubled(r, report)
		page.Health.Alert = diskAlert(page.Brokers)
		page.Backups = noteBackups(c.source.Backups(), len(report.Topics), c.config.Now())
		remarks := len(page.Late) + len(page.Waiting) + len(page.Health.Warnings)
		if page.Health.Class == "good" && (remarks > 0 || page.Health.Alert != nil || page.Backups.Problem != "") {
			page.Health.Class = "note"
		}
		page.Fullest, page.Events = fullestDisk(page.Brokers), c.eventRows(r, report, shownEvents)
		page.Controller, page.Topics = report.Cluster.Quorum.Leader, len(report.Topics)
		for i := range report.Topics {
			t := &report.Topics[i]
			page.Partitions.All += t.Partitions
			page.Partitions.Offline += t.Offline
			page.Partitions.UnderReplicated += t.UnderReplicated
		}
	}
	c.render(w, http.StatusOK, "overview.html", page)
}

func noteHealth(h *wire.ClusterHealth) healthNote {
	n := healthNote{Class: "good", Sentence: "The cluster is healthy."}
	switch {
	case !h.Healthy && h.Offline > 0:
		n.Class, n.Sentence = "bad", "The cluster is not healthy: clients cannot use some partitions."
	case !h.Healthy:
		n.Class, n.Sentence = "warn", "The cluster works, but it is not healthy."
	case h.MayLose == 0:
		n.Sentence = "The cluster is healthy, but not fault-tolerant." // the reason says what that means
	case h.MayLose == 1:
		n.Sentence = "The cluster is healthy, and survives the failure of any broker."
	default:
		n.Sentence = "The cluster is healthy, and survives the failure of any " + grouped(int64(h.MayLose)) + " brokers."
	}
	if h.MayLoseRack {
		n.Sentence += " It survives the loss of any one rack."
	}
	if problems := h.Problems(); len(problems) > 0 {
		n.Reason, n.More = sentence(problems[0]), problems[1:]
	}
	n.Advice, n.Warnings = sentence(h.Advice), h.Warnings
	return n
}

// sentence returns a text with a capital letter and a full stop.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

func trafficCharts(history []wire.Sample) []chart {
	return []chart{
		newChart("Records per second", "without replication between brokers", history, inNumbersPerSecond,
			series{"in", func(s *wire.Sample) int64 { return s.RecordsIn }}, series{"out", func(s *wire.Sample) int64 { return s.RecordsOut }}),
		newChart("Bytes per second", "of record batches, as producers have compressed them; without replication between brokers", history, inBytesPerSecond,
			series{"in", func(s *wire.Sample) int64 { return s.BytesIn }}, series{"out", func(s *wire.Sample) int64 { return s.BytesOut }}),
	}
}

func charts(history []wire.Sample) []chart {
	return append(trafficCharts(history),
		newChart("Produce latency", "from the arrival of a request to its answer, at the slowest broker", history, inNanoseconds,
			series{"median", func(s *wire.Sample) int64 { return int64(s.Typical) }}, series{"p99", func(s *wire.Sample) int64 { return int64(s.Slow) }}),
		newChart("Connections", "of clients, at all brokers", history, inNumbers,
			series{"open", func(s *wire.Sample) int64 { return int64(s.Connections) }}),
	)
}
