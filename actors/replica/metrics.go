package replica

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// Metrics are the counters of replicas. A nil Metrics counts nothing.
type Metrics struct {
	refused    *prometheus.CounterVec
	duplicates prometheus.Counter
	respawns   prometheus.Counter

	deadCopied, deadLost prometheus.Counter
}

// NewMetrics registers the metrics of replicas.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "troupe_produce_refused_total", Help: "Batches that a replica refused, by error code.",
		}, []string{"error"}),
		duplicates: system.NewCounter(reg, "troupe_produce_duplicates_total", "Batches of idempotent producers that were in the log already."),
		respawns:   system.NewCounter(reg, "troupe_replica_stops_total", "Replica actors that stopped and were spawned again."),
		deadCopied: system.NewCounter(reg, "troupe_share_dead_letters_total",
			"Records that share groups could not process, and that were copied to a dead letter topic."),
		deadLost: system.NewCounter(reg, "troupe_share_dead_letters_lost_total",
			"Records that have no copy in a dead letter topic, because the topic did not accept them for five minutes."),
	}
	reg.MustRegister(m.refused)
	return m
}

func (m *Metrics) refuse(code wire.ErrorCode) {
	if m != nil {
		m.refused.WithLabelValues(code.Name()).Inc()
	}
}

func (m *Metrics) duplicate() {
	if m != nil {
		m.duplicates.Inc()
	}
}

func (m *Metrics) replicaStopped() {
	if m != nil {
		m.respawns.Inc()
	}
}

func (m *Metrics) copyDead(records int) {
	if m != nil {
		m.deadCopied.Add(float64(records))
	}
}

func (m *Metrics) loseDead(records int) {
	if m != nil {
		m.deadLost.Add(float64(records))
	}
}
