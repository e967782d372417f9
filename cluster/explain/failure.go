package explain

import (
	"fmt"
	"iter"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Failure predicts what happens if a broker fails now. The caller passes what the controller would decide, such as the next
// leader. Failure only says what these decisions mean for clients.
type Failure struct {
	Of wire.BrokerID // the broker that fails
	// Controller says whether the cluster still has a controller after the failure: see KeepsController.
	Controller bool
}

// FailedPartition is a partition before and after the failure of a broker.
type FailedPartition struct {
	Topic   string
	Number  int32
	MinISR  int  // number of in-sync replicas that producers with acks=all need
	Unclean bool // whether the topic allows the election of a replica that lacks committed records
	Before  wire.Partition
	After   wire.Partition // valid only if the cluster still has a controller
}

// KeepsController reports whether a majority of the voters of the metadata log still runs after a broker has failed. Without
// this majority, there is no controller, and no broker takes over a partition.
func KeepsController(cluster *wire.ClusterDescription, lost wire.BrokerID) bool {
	running := 0
	for _, v := range cluster.Quorum.Voters {
		away := slices.ContainsFunc(cluster.Brokers, func(b wire.ClusterBroker) bool {
			return b.ID == v.Broker && !b.Standing.Serves()
		})
		if v.Answers() && v.Broker != lost && !away {
			running++
		}
	}
	return running > len(cluster.Quorum.Voters)/2
}

// Partition says what the failure of the broker means for the clients of a partition.
func (f *Failure) Partition(p *FailedPartition) wire.Outlook {
	o := wire.Outlook{Topic: p.Topic, Partition: p.Number, Broker: f.Of, Leader: p.After.Leader, State: wire.StateFine}
	name, after := partitionName(p.Topic, p.Number), &p.After
	offline := func(format string, args ...any) wire.Outlook {
		o.Leader, o.State, o.Text = wire.NoBroker, wire.StateProblem, fmt.Sprintf(format, args...)
		return o
	}
	switch {
	case p.Before.Unavailable():
		return offline("Clients already cannot use %s.", name)
	case !f.Controller && slices.Contains(p.Before.ISR, f.Of):
		return offline("Clients cannot use %s until broker %d runs again: too few voters of the metadata log remain, "+
			"so there is no controller that can elect another leader or shrink the ISR.", name, f.Of)
	case !f.Controller:
		after = &p.Before // the broker's replica is not in the ISR, so no controller is needed
		o.Leader = after.Leader
	case p.After.Leader == wire.NoBroker && p.Unclean:
		return offline("Clients cannot use %s until another replica is elected. That replica can lack records, which are then lost.", name)
	case p.After.Leader == wire.NoBroker:
		return offline("Clients cannot use %s until broker %d runs again: no other replica has all records.", name, f.Of)
	}
	o.Text = fmt.Sprintf("Broker %d leads next", o.Leader)
	if o.Leader == p.Before.Leader {
		o.Text = fmt.Sprintf("Broker %d remains the leader", o.Leader)
	}
	if left := after.InSync(); left < p.MinISR {
		o.State = wire.StateWarning
		o.Text += fmt.Sprintf(", but producers with acks=all cannot write: they need %s in sync, and only %d would be.",
			count(int64(p.MinISR), "replica"), left)
		return o
	}
	o.Text += ", and producers with acks=all can continue."
	return o
}

// Broker sums up what the failure means for all partitions of the broker. The result names only topics for which sees returns
// true.
func (f *Failure) Broker(partitions iter.Seq[wire.Outlook], sees func(topic string) bool) wire.BrokerOutlook {
	var (
		o                = wire.BrokerOutlook{State: wire.StateFine}
		offline, blocked int
		worst            []wire.Outlook // partitions that clients could not use
		others           []wire.Outlook // partitions to which producers with acks=all could not write
	)
	for p := range partitions {
		switch p.State {
		case wire.StateProblem:
			if offline++; len(worst) < wire.MaxOutlooks && sees(p.Topic) {
				worst = append(worst, p)
			}
		case wire.StateWarning:
			if blocked++; len(others) < wire.MaxOutlooks && sees(p.Topic) {
				others = append(others, p)
			}
		case wire.StateFine:
		}
	}
	o.Affected = slices.Concat(worst, others)
	o.Affected = o.Affected[:min(len(o.Affected), wire.MaxOutlooks)]
	o.More = offline + blocked - len(o.Affected)
	switch {
	case offline > 0:
		o.State, o.Summary = wire.StateProblem, fmt.Sprintf("Clients cannot use %s.", count(int64(offline), "partition"))
		if blocked > 0 {
			o.Summary += fmt.Sprintf(" Producers with acks=all cannot write to %s more.", grouped(int64(blocked)))
		}
	case blocked > 0:
		o.State = wire.StateWarning
		o.Summary = fmt.Sprintf("Consumers can continue, but producers with acks=all cannot write to %s.", count(int64(blocked), "partition"))
	case !f.Controller:
		o.Summary = "Clients can continue to use its partitions."
	default:
		o.Summary = "Other brokers take over its partitions, and all clients can continue."
	}
	if !f.Controller {
		o.State = wire.StateProblem
		o.Summary += " The cluster has no controller until the broker runs again: too few voters of the metadata log remain."
	}
	return o
}
