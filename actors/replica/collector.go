package replica

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

var (
	partitionsDesc = prometheus.NewDesc("troupe_partitions", "Partitions on this broker.", nil, nil)
	offlineDesc    = prometheus.NewDesc("troupe_partitions_offline",
		"Partitions on this broker that clients cannot use. They have no leader, or this broker should lead them but cannot use its log, "+
			"or an unreachable replica is in the ISR and there is no controller to remove it.", nil, nil)
	openTransactionsDesc  = prometheus.NewDesc("troupe_transactions_open", "Open transactions in the partitions that this broker leads.", nil, nil)
	oldestTransactionDesc = prometheus.NewDesc("troupe_transactions_oldest_open_seconds",
		"Age of the oldest open transaction in the partitions that this broker leads, or 0. "+
			"Consumers with read_committed only get the records before this transaction.", nil, nil)
	heldFetchesDesc = prometheus.NewDesc("troupe_transactions_waiting_fetches",
		"Fetches of read_committed consumers that wait only because a transaction is open.", nil, nil)
)

// Describe implements prometheus.Collector.
func (ps *Partitions) Describe(descs chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		partitionsDesc, offlineDesc, openTransactionsDesc, oldestTransactionDesc, heldFetchesDesc,
	} {
		descs <- d
	}
}

// Collect implements prometheus.Collector. It reads the state of all partitions at each call, so partitions keep no
// metrics of their own. The metrics of single topics and partitions come from wire.Figures, because a Prometheus registry would take
// too long to collect so many metrics.
func (ps *Partitions) Collect(metrics chan<- prometheus.Metric) {
	image := ps.Sys.Image.Load()
	partitions, offline := 0, 0
	var transactions heldBack
	ps.Each(func(p *Partition) bool {
		partitions++
		if p.offline(image) {
			offline++
		}
		transactions.add(p, ps.Sys.Now())
		return true
	})
	metrics <- prometheus.MustNewConstMetric(partitionsDesc, prometheus.GaugeValue, float64(partitions))
	metrics <- prometheus.MustNewConstMetric(offlineDesc, prometheus.GaugeValue, float64(offline))
	metrics <- prometheus.MustNewConstMetric(openTransactionsDesc, prometheus.GaugeValue, float64(transactions.open))
	metrics <- prometheus.MustNewConstMetric(oldestTransactionDesc, prometheus.GaugeValue, transactions.oldest.Seconds())
	metrics <- prometheus.MustNewConstMetric(heldFetchesDesc, prometheus.GaugeValue, float64(transactions.fetches))
}

// heldBack counts open transactions, and the fetches of read_committed consumers that wait for the end of a
// transaction.
type heldBack struct {
	open    int
	oldest  time.Duration
	fetches int
}

func (h *heldBack) add(p *Partition, now time.Time) {
	view := p.view.Load()
	if view == nil {
		return
	}
	h.open += int(view.OpenTransactions)
	if view.LastStable == view.HighWatermark {
		return
	}
	h.fetches += p.stable.Len()
	if began, known := view.Log.AppendedAt(view.LastStable); known {
		h.oldest = max(h.oldest, now.Sub(began))
	}
}

// offline returns whether clients cannot use the partition, or this broker should lead it and does not.
func (p *Partition) offline(image *metadata.Local) bool {
	state, ok := image.Partition(p.TP.Topic, p.TP.Partition)
	switch {
	case !ok:
		return false // the topic is deleted
	case state.Unavailable():
		return true
	default:
		return state.Leader == image.Self && p.view.Load() == nil
	}
}
