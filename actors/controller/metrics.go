package controller

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

// Metrics describes the last round of the balancer. All values are 0 on a broker that is not the controller. A nil Metrics
// shows nothing.
type Metrics struct {
	moves, bytesLeft, blockers, planTime prometheus.Gauge
}

// NewMetrics registers the metrics of the balancer.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help + "; 0 except at the controller."})
		reg.MustRegister(g)
		return g
	}
	return &Metrics{
		moves:     gauge("troupe_balance_moves", "Replicas that the controller is moving to repair or balance the cluster, or to drain a broker"),
		bytesLeft: gauge("troupe_balance_remaining_bytes", "Bytes that the running moves of the controller still have to copy"),
		blockers:  gauge("troupe_balance_blockers", "Reasons why replicas cannot move until an operator acts, which troupe cluster balance names"),
		planTime:  gauge("troupe_balance_plan_seconds", "Time that the last round of planning took"),
	}
}

// show sets the metrics to those of a round, or to 0 if the round is nil.
func (m *Metrics) show(round *metadata.Round, took time.Duration) {
	if m == nil {
		return
	}
	var moves, bytesLeft, blockers int64
	if round != nil {
		for _, move := range round.Cluster.Moves {
			moves, bytesLeft = moves+1, bytesLeft+max(move.BytesLeft, 0)
		}
		for _, blocker := range round.Plan.Blockers {
			if blocker.Kind.Alarming() {
				blockers++
			}
		}
	}
	m.moves.Set(float64(moves))
	m.bytesLeft.Set(float64(bytesLeft))
	m.blockers.Set(float64(blockers))
	m.planTime.Set(took.Seconds())
}
