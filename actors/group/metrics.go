package group

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// Metrics are the counters of the coordinators of groups. A nil Metrics counts nothing.
type Metrics struct {
	ofShards   *coordinator.Metrics
	commits    prometheus.Counter
	expired    prometheus.Counter
	rebalances *prometheus.CounterVec
	rebalance  prometheus.Histogram
	moved      prometheus.Counter
	pause      prometheus.Histogram
}

// NewMetrics registers the metrics of groups.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		ofShards: coordinator.NewMetrics(reg, "group", "offsets"),
		commits:  system.NewCounter(reg, "troupe_group_offset_commits_total", "Offsets that groups have committed."),
		expired:  system.NewCounter(reg, "troupe_group_offsets_expired_total", "Committed offsets that have expired."),
		rebalances: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "troupe_group_rebalances_total", Help: "Completed rebalances, by trigger.",
		}, []string{"trigger"}),
		rebalance: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "troupe_group_rebalance_duration_seconds", Help: "How long rebalances took.",
			Buckets: prometheus.ExponentialBuckets(0.01, 3, 10),
		}),
		moved: system.NewCounter(reg, "troupe_group_partitions_moved_total", "Partitions that rebalances have moved to another member."),
		pause: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "troupe_group_partition_pause_seconds",
			Help:    "How long partitions had no owner during rebalances; only the 1,000 longest pauses of each rebalance count.",
			Buckets: prometheus.ExponentialBuckets(0.01, 3, 10),
		}),
	}
	reg.MustRegister(m.rebalances, m.rebalance, m.pause)
	return m
}

func (m *Metrics) shards() *coordinator.Metrics {
	if m == nil {
		return nil
	}
	return m.ofShards
}

// emitted updates the counters for records that a group emits: offset commits and rebalances. The records are not
// committed yet.
func (m *Metrics) emitted(records []group.Record) {
	if m == nil {
		return
	}
	for _, r := range records {
		if r.Value != nil && group.IsOffset(r.Key) {
			m.commits.Inc()
		} else if rebalance, ok := group.DecodeRebalance(r); ok {
			m.rebalances.WithLabelValues(string(rebalance.Trigger)).Inc()
			m.rebalance.Observe(rebalance.Took.Seconds())
			m.moved.Add(float64(rebalance.Moved))
			for _, p := range rebalance.Pauses {
				m.pause.Observe(p.Pause.Seconds())
			}
		}
	}
}

// offsetsExpired counts expired offsets. It gets the records that a group appends when the group checks its deadlines (groupTick).
func (m *Metrics) offsetsExpired(records []group.Record) {
	if m == nil {
		return
	}
	for _, r := range records {
		if r.Value == nil && group.IsOffset(r.Key) {
			m.expired.Inc()
		}
	}
}

var groupsDesc = prometheus.NewDesc("troupe_groups", "Groups that this broker coordinates, by state.", []string{"state"}, nil)

// Describe is for prometheus.Collector.
func (g *Groups) Describe(descs chan<- *prometheus.Desc) { descs <- groupsDesc }

// Collect counts the groups by state, for prometheus.Collector.
func (g *Groups) Collect(metrics chan<- prometheus.Metric) {
	states := map[wire.GroupState]int{ // a state without groups is reported as 0
		wire.GroupEmpty: 0, wire.GroupStable: 0, wire.GroupPreparingRebalance: 0, wire.GroupCompletingRebalance: 0,
		wire.GroupAssigning: 0, wire.GroupReconciling: 0,
	}
	for _, shard := range g.shards.All() {
		if shard != nil {
			shard.State.(*groupShard).table.each(func(run *groupRun) {
				if state := run.listed.Load().State; state != wire.GroupDead {
					states[state]++
				}
			})
		}
	}
	for state, count := range states {
		metrics <- prometheus.MustNewConstMetric(groupsDesc, prometheus.GaugeValue, float64(count), string(state))
	}
}
