package explainer

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/wire"
)

// Broker explains whether a broker and its disks work.
func (e *Explainer) Broker(ctx context.Context, id wire.BrokerID) (wire.Diagnosis, error) {
	report := e.Observer.Cluster(ctx)
	at := slices.IndexFunc(report.Cluster.Brokers, func(b wire.ClusterBroker) bool { return b.ID == id })
	if at < 0 {
		return wire.Diagnosis{}, wire.Errorf(wire.BrokerIDNotRegistered, "there is no broker %d", id)
	}
	rules := explain.Broker{ClusterBroker: report.Cluster.Brokers[at], NoController: report.Cluster.Quorum.Leader == wire.NoBroker}
	if !rules.Standing.Serves() {
		rules.Unremovable = e.Sys.Image.Load().ValidateRemoval(id)
	}
	rules.Tiered = slices.ContainsFunc(report.Topics, func(t wire.TopicReport) bool { return t.Tier != nil })
	if missing := slices.IndexFunc(report.Missing, func(m wire.MissingReport) bool { return m.Broker == id }); missing >= 0 {
		rules.Missing = report.Missing[missing].Reason
	}
	if reported := slices.IndexFunc(report.Brokers, func(r wire.BrokerReport) bool { return r.Broker == id }); reported >= 0 {
		rules.Report = &report.Brokers[reported]
	}
	return rules.Diagnose(), nil
}
