package actors

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/group"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/actors/transaction"
)

// Metrics has the metrics of the actors. Each field belongs to one package. If a field is nil, the actors of its package
// count nothing.
type Metrics struct {
	system  *system.Metrics
	replica *replica.Metrics
	groups  *group.Metrics

	transactions *transaction.Metrics
	shares       *coordinator.Metrics
	balancer     *controller.Metrics
}

// NewMetrics registers the actors' metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	return &Metrics{
		system: system.NewMetrics(reg), replica: replica.NewMetrics(reg), groups: group.NewMetrics(reg),
		transactions: transaction.NewMetrics(reg), shares: coordinator.NewMetrics(reg, "share_state", "share group state"),
		balancer: controller.NewMetrics(reg),
	}
}

// Collector returns the metrics of the partitions, groups and transactions on this broker.
func (b *Broker) Collector() prometheus.Collector { return collector{b} }

type collector struct{ broker *Broker }

// Describe implements prometheus.Collector.
func (c collector) Describe(descs chan<- *prometheus.Desc) {
	c.broker.partitions.Describe(descs)
	c.broker.groups.Describe(descs)
	c.broker.transactions.Describe(descs)
}

// Collect implements prometheus.Collector.
func (c collector) Collect(metrics chan<- prometheus.Metric) {
	c.broker.partitions.Collect(metrics)
	c.broker.groups.Collect(metrics)
	c.broker.transactions.Collect(metrics)
}
