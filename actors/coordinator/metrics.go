package coordinator

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/actors/system"
)

// Metrics are the counters of a topic's shards, which coordinate one partition each. A nil Metrics counts nothing.
type Metrics struct {
	loads    prometheus.Histogram
	failures prometheus.Counter
}

// NewMetrics registers the metrics of the shards of a topic. The parameter "kind", such as "group", is part of the names of the metrics.
func NewMetrics(reg prometheus.Registerer, kind, topic string) *Metrics {
	m := &Metrics{
		loads: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "troupe_" + kind + "_load_duration_seconds", Help: "How long coordinators took to load a partition of the " + topic + " topic.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 8),
		}),
		failures: system.NewCounter(reg, "troupe_"+kind+"_partition_failures_total",
			"Partitions of the "+topic+" topic that were loaded again after a failed read or append."),
	}
	reg.MustRegister(m.loads)
	return m
}

func (m *Metrics) loaded(took time.Duration) {
	if m != nil {
		m.loads.Observe(took.Seconds())
	}
}

func (m *Metrics) failed() {
	if m != nil {
		m.failures.Inc()
	}
}
