package console

import (
	"net/http"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// brokersPage lists the brokers, their disks, the reassignments in progress, and the open transactions.
type brokersPage struct {
	frame
	Problem      string // why a change has failed, or ""
	Brokers      []brokerRow
	Troubled     troubledList
	Moves        moveList
	Transactions transactionList
}

// brokerRow is a broker with its newest report.
type brokerRow struct {
	wire.ClusterBroker
	Voter   bool   // whether the broker votes on the metadata log
	Missing string // why there is no report, or ""
	Placed  wire.PlacedPartitions
	Running time.Duration
	Last    wire.Sample
	Disks   []diskRow
	history []wire.Sample
}

// brokers serves the page with all brokers.
func (c *Console) brokers(w http.ResponseWriter, r *http.Request) {
	c.renderBrokers(w, r, http.StatusOK, "")
}

func (c *Console) renderBrokers(w http.ResponseWriter, r *http.Request, status int, problem string) {
	page := brokersPage{frame: c.frame(r, "Brokers · Troupe"), Problem: problem}
	page.Still = r.Method != http.MethodGet // the answer to a POST is not updated, because console.js can only repeat a GET
	if report := c.source.Observe(r.Context()); report != nil && c.source.View() != nil {
		page.Brokers = c.brokerRows(report)
		page.Troubled, page.Moves = c.troubled(r, report), c.moves(r, report)
	}
	if transactions := c.source.Transactions(); transactions != nil {
		page.Transactions = c.openTransactions(r, transactions.OpenTransactions(r.Context(), false))
	}
	c.render(w, status, "brokers.html", page)
}

// changeCluster returns the handler for a form on the page with all brokers. If the change fails, the handler shows this page with the
// error.
func (c *Console) changeCluster(change func(*http.Request) error) http.Handler {
	return c.formHandler(func(r *http.Request) (string, error) {
		if c.source.View() == nil {
			return "", errStarting
		}
		return "/brokers", change(r)
	}, func(w http.ResponseWriter, r *http.Request, err error) {
		c.renderBrokers(w, r, statusOf(err), problem(err))
	})
}

func (c *Console) brokerRows(report *wire.ClusterReport) []brokerRow {
	rows := make([]brokerRow, len(report.Cluster.Brokers))
	byID := make(map[wire.BrokerID]*brokerRow, len(rows))
	for i := range rows {
		rows[i].ClusterBroker = report.Cluster.Brokers[i]
		byID[rows[i].ID] = &rows[i]
	}
	for _, voter := range report.Cluster.Quorum.Voters {
		if row := byID[voter.Broker]; row != nil {
			row.Voter = true
		}
	}
	for _, missing := range report.Missing {
		if row := byID[missing.Broker]; row != nil {
			row.Missing = missing.Reason
		}
	}
	for _, placed := range report.Placed {
		if row := byID[placed.Broker]; row != nil {
			row.Placed = placed
		}
	}
	for i := range report.Brokers {
		b := &report.Brokers[i]
		if row := byID[b.Broker]; row != nil {
			row.Last, row.history, row.Running = b.Last(), b.History, max(c.config.Now().Sub(b.Started), 0)
			for _, disk := range b.Disks {
				row.Disks = append(row.Disks, newDiskRow(b.Broker, disk))
			}
		}
	}
	findShared(rows)
	return rows
}

// troubledList has partitions that are offline or under-replicated.
type troubledList struct {
	Partitions []wire.TroubledPartition
	More       int // partitions that are not shown
}

// maxTroubled is the maximum number of partitions in a troubledList.
const maxTroubled = 12

// troubled returns the offline and under-replicated partitions of the topics that the visitor may see.
func (c *Console) troubled(r *http.Request, report *wire.ClusterReport) troubledList {
	list, client := troubledList{}, c.client(r, rights.Explain)
	for _, p := range report.Troubled {
		switch {
		case !client.SeesTopic(p.Topic):
		case len(list.Partitions) == maxTroubled:
			list.More++
		default:
			list.Partitions = append(list.Partitions, p)
		}
	}
	if report.TroubledLeftOut > 0 { // this number includes partitions that the visitor may not see, so count again without them
		list.More = max(countTroubled(c.source.View(), report, client.SeesTopic)-len(list.Partitions), 0)
	}
	return list
}

// countTroubled counts the offline and under-replicated partitions of the topics for which the function sees returns true.
func countTroubled(view wire.View, report *wire.ClusterReport, sees func(topic string) bool) (count int) {
	for i := range report.Topics {
		t := &report.Topics[i]
		if t.Offline+t.UnderReplicated == 0 || !sees(t.Name) {
			continue
		}
		topic, _ := view.Topic(t.Name)
		for number := range topic.Partitions {
			if p, ok := view.Partition(topic.ID, number); !ok || p.Unavailable() || p.UnderReplicated() {
				count++
			}
		}
	}
	return count
}
