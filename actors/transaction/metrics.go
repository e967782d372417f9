package transaction

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// Metrics are the counters of the transaction coordinators. A nil Metrics counts nothing.
type Metrics struct {
	ofShards *coordinator.Metrics
	ends     *prometheus.HistogramVec
	timeouts prometheus.Counter
	repeated prometheus.Counter
}

// NewMetrics registers the metrics of transactions.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		ofShards: coordinator.NewMetrics(reg, "transaction", "transactions"),
		ends: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "troupe_transaction_end_duration_seconds",
			Help:    "Time from the decision to commit or abort a transaction until all its partitions have the marker, by result.",
			Buckets: prometheus.ExponentialBuckets(0.001, 3, 10),
		}, []string{"result"}),
		timeouts: system.NewCounter(reg, "troupe_transaction_timeouts_total", "Transactions that were aborted because they took longer than their timeout."),
		repeated: system.NewCounter(reg, "troupe_transaction_marker_retries_total",
			"Transaction markers that a partition did not accept at once, and that were sent again."),
	}
	reg.MustRegister(m.ends)
	return m
}

func (m *Metrics) shards() *coordinator.Metrics {
	if m == nil {
		return nil
	}
	return m.ofShards
}

// count updates the counters with the effects of one event.
func (m *Metrics) count(e *txn.Effects) {
	if m == nil {
		return
	}
	for _, ended := range e.Ended {
		result := "abort"
		if ended.Commit {
			result = "commit"
		}
		m.ends.WithLabelValues(result).Observe(ended.Took.Seconds())
	}
	m.timeouts.Add(float64(len(e.TimedOut)))
	m.repeated.Add(float64(e.Repeated))
}

var (
	idsDesc = prometheus.NewDesc("troupe_transactional_ids",
		"Transactional ids that this broker coordinates, by the state of their last transaction.", []string{"state"}, nil)
	oldestDesc = prometheus.NewDesc("troupe_transactional_id_oldest_open_seconds",
		"Age of the oldest open transaction that this broker coordinates; 0 if there is none.", nil, nil)
)

// collectTimeout is the time limit for reading the figures of all shards.
const collectTimeout = time.Second

// Describe is for prometheus.Collector.
func (t *Transactions) Describe(descs chan<- *prometheus.Desc) {
	descs <- idsDesc
	descs <- oldestDesc
}

// collectStats asks all shards for their figures, and adds them up.
func (t *Transactions) collectStats(ctx context.Context) txn.Stats {
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	all := txn.New(txn.DefaultConfig(), wire.NoEpoch).Stats() // figures of a coordinator without ids: 0 for each state
	for _, shard := range t.shards.All() {
		stats, err := read(ctx, t.Sys, shard, (*txn.Coordinator).Stats)
		if err != nil {
			continue // the partition is being loaded
		}
		for state, n := range stats.States {
			all.States[state] += n
		}
		if at := stats.OldestOpen; !at.IsZero() && (all.OldestOpen.IsZero() || at.Before(all.OldestOpen)) {
			all.OldestOpen = at
		}
	}
	return all
}

// Collect counts the ids by state, for prometheus.Collector. The numbers are up to five seconds old.
func (t *Transactions) Collect(metrics chan<- prometheus.Metric) {
	stats := t.stats.Get(context.Background())
	for state, n := range stats.States {
		metrics <- prometheus.MustNewConstMetric(idsDesc, prometheus.GaugeValue, float64(n), string(state))
	}
	age := 0.0
	if !stats.OldestOpen.IsZero() {
		age = t.Sys.Now().Sub(stats.OldestOpen).Seconds()
	}
	metrics <- prometheus.MustNewConstMetric(oldestDesc, prometheus.GaugeValue, age)
}
