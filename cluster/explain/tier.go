package explain

import (
	"fmt"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

const (
	storeAdvice = "Repair the store, or the broker's access to it. The broker retries by itself, but needs a restart " +
		"after a change of the store's address or keys. Test the store from every broker:"
	tieredDiskAdvice = "A shorter local.retention.ms frees the uploaded records of a tiered topic. " +
		"A shorter retention.ms also deletes them in the store."
)

// tier returns what the leader reports about tiered storage, or the zero status.
func (p *Partition) tier() *wire.TierStatus {
	if s := p.state(p.Leader); s != nil && s.Tier != nil {
		return s.Tier
	}
	return new(wire.TierStatus)
}

// checkTier adds the findings about downloads and uploads. If one of them is a fault, checkTier returns a summary.
func (p *Partition) checkTier(add func(wire.ExplainedState, wire.Finding)) (summary string) {
	name, s := partitionName(p.Topic, p.Number), p.tier()
	switch {
	case s.Stalled():
		summary = "Clients can use " + name + ", but its upload stands still."
		add(wire.StateWarning, p.upload(s))
	case s.Stall != wire.TierRuns:
		add(wire.StateFine, p.upload(s))
	}
	if s.FetchProblem != "" {
		summary = strings.TrimSpace(summary + " Reading old records of " + name + " has failed.")
		add(wire.StateWarning, wire.Finding{
			Chain: []string{
				fmt.Sprintf("The records below offset %s are only in the store. Consumers retry until they get them.", grouped(int64(s.LocalStart))),
				fmt.Sprintf("A download of broker %d has just failed: %s.", p.Leader, s.FetchProblem),
			},
			Advice:  "If an object is missing or damaged, put back a copy of it. Otherwise, test the store from every broker:",
			Command: "troupe doctor",
		})
	}
	return summary
}

// upload explains why the leader does not upload.
func (p *Partition) upload(s *wire.TierStatus) wire.Finding {
	waiting := fmt.Sprintf("The records from offset %s on are not uploaded, so local retention leaves them on the disks.", grouped(int64(s.End)))
	if s.Lag > 0 {
		waiting += fmt.Sprintf(" The upload is %s behind.", long(s.Lag))
	}
	return p.stall(s, waiting)
}

// doubted explains why the leader serves no clients after a recovery of the cluster.
func (p *Partition) doubted() wire.Finding {
	return p.stall(p.tier(), fmt.Sprintf("The cluster was recovered, so the store may have records of %s that the metadata lacks. "+
		"Broker %d serves clients once it has looked for them.", partitionName(p.Topic, p.Number), p.Leader))
}

// stall returns a finding that leads from an effect to the reason for a stall.
func (p *Partition) stall(s *wire.TierStatus, effect string) wire.Finding {
	f := wire.Finding{Chain: []string{effect}}
	because := func(format string, args ...any) { f.Chain = append(f.Chain, fmt.Sprintf(format, args...)) }
	switch s.Stall {
	case wire.TierCopyDisabled:
		because("The topic has remote.log.copy.disable=true.")
		f.Advice = "If this is not intended, turn the upload on again:"
		f.Command = "troupe topic alter " + ShellWord(p.Topic) + " --config remote.log.copy.disable=false"
	case wire.TierTransaction:
		because("A transaction is open. The leader uploads only the records before it.")
		f.Advice = "Look for the producer of the transaction. If this producer no longer runs, abort the transaction."
		f.Command = "troupe topic describe " + ShellWord(p.Topic)
	case wire.TierThrottled:
		const key = "remote.log.manager.copy.max.bytes.per.second"
		because("Broker %d uploads as fast as %s allows.", p.Leader, key)
		f.Advice = "If the lag grows, raise this limit above the rate of the producers."
		f.Command = fmt.Sprintf("troupe cluster config describe %s --broker %d", key, p.Leader)
	case wire.TierStore:
		because("The store is slow, or broker %d cannot use it.", p.Leader)
		if s.LocalStart > s.Start {
			because("Consumers also need the store for the records below offset %s.", grouped(int64(s.LocalStart)))
		}
		f.Advice, f.Command = storeAdvice, "troupe doctor"
	case wire.TierController:
		because("The controller has to record each change in the store, and has not accepted the last one of broker %d.", p.Leader)
		f.Advice, f.Command = "Check that most voters of the metadata log run, and that the leader reaches them.", "troupe cluster health"
	case wire.TierLog:
		because("The disk of broker %d is slow, or cannot return these records.", p.Leader)
		f.Advice = fmt.Sprintf("Check the disk of broker %d. A damaged replica is repaired only if other replicas are in sync.", p.Leader)
		f.Command = "troupe cluster health"
	default:
		f.Advice, f.Command = "Wait. If this lasts, test the store from every broker:", "troupe doctor"
	}
	if s.Problem != "" {
		because("The broker reports: %s.", s.Problem)
	}
	return f
}
