package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// state returns what a broker has reported about its replica, or nil.
func (p *Partition) state(id wire.BrokerID) *wire.ReplicaState {
	for i := range p.States {
		if p.States[i].Broker == id {
			return &p.States[i]
		}
	}
	return nil
}

// disk explains what is wrong with the disk of a replica. Problems with other disks of the broker do not matter. But if the
// disk of the replica is unknown, disk returns the problems of all disks.
func (p *Partition) disk(b *wire.ClusterBroker) (f wire.Finding, bad bool) {
	f.Command = "troupe cluster health"
	s := p.state(b.ID)
	if s == nil || s.Directory == "" {
		troubles := b.Concerns.Troubles()
		for _, trouble := range troubles {
			f.Chain = append(f.Chain, fmt.Sprintf("Broker %d: %s.", b.ID, trouble.Problem))
		}
		f.Advice = fmt.Sprintf("Look at this disk of broker %d. Free space if the disk is full, and replace it if it fails or stays slow.", b.ID)
		return f, len(troubles) > 0
	}
	if replay, waits := firstFinding(b.ID, b.Concerns.About(wire.ConcernReplayWaits, s.Directory)); waits && s.Disk != wire.DiskOffline {
		return replay, true
	}
	where := fmt.Sprintf("the disk of log directory %s on broker %d", shown(s.Directory), b.ID)
	switch s.Disk {
	case wire.DiskOffline:
		f.Chain = []string{fmt.Sprintf("The broker does not use %s any more: %s.", where, cmp.Or(wire.Sentence(s.Problem), "it is offline"))}
		f.Advice = fmt.Sprintf("Repair or mount this disk, and restart broker %d. If the disk is lost permanently, replace the log directory.", b.ID)
		f.Command = "troupe cluster replace-directory --help"
	case wire.DiskFull:
		f.Chain = []string{fmt.Sprintf("There is no free space on %s, so the replica takes no more records.", where)}
		f.Advice = "Free space on this disk, for example with a shorter retention.ms, or enlarge the disk."
		if p.Tiered {
			f.Advice = "Free space on this disk, or enlarge the disk. " + tieredDiskAdvice
		}
	case wire.DiskSlow:
		f.Chain = []string{fmt.Sprintf("A write takes %s on %s.", s.Sync.Round(10*time.Millisecond), where)}
		if s.Problem != nil {
			f.Chain = []string{fmt.Sprintf("An operation hangs on %s: %s.", where, wire.Sentence(s.Problem))}
		}
		f.Advice = "Find out whether this disk begins to fail, or whether another program uses it, too."
	case wire.DiskFine:
		return f, false
	}
	return f, true
}

// link explains what is wrong with the connection between the leader and another replica.
func (p *Partition) link(id wire.BrokerID) (f wire.Finding, bad bool) {
	if id == p.Leader || p.Leader == wire.NoBroker {
		return f, false
	}
	f.Command = "troupe cluster describe"
	f.Advice = fmt.Sprintf("Look at the network between the machines of brokers %d and %d.", p.Leader, id)
	leader, follower := p.state(p.Leader), p.state(id)
	silent := slices.IndexFunc(p.Missing, func(m wire.MissingReport) bool { return m.Broker == p.Leader })
	switch {
	case leader != nil && slices.Contains(leader.Unlinked, id) && p.reachable(id), follower != nil && slices.Contains(follower.Unlinked, p.Leader):
		f.Chain = []string{fmt.Sprintf("There is no connection between broker %d, which is the leader, and broker %d, "+
			"although both are running.", p.Leader, id)}
		f.Advice += " The logs of both brokers say why the connection has ended."
	case leader != nil && slices.Contains(leader.Congested, id):
		f.Chain = []string{fmt.Sprintf("The leader, broker %d, has more records for broker %d than the connection between them can take.", p.Leader, id)}
		f.Advice += " If it cannot become faster, let other brokers lead some of the partitions."
	case leader == nil && silent >= 0:
		f.Chain = []string{fmt.Sprintf("The leader, broker %d, does not answer: %s.", p.Leader, p.Missing[silent].Reason)}
	default:
		return f, false
	}
	return f, true
}

// reachable reports whether a broker has answered, or another broker has a connection to it.
func (p *Partition) reachable(id wire.BrokerID) bool {
	return slices.ContainsFunc(p.States, func(s wire.ReplicaState) bool { return s.Broker == id || !slices.Contains(s.Unlinked, id) })
}

// lacks returns the end of a sentence about a replica, such as "lacks 10 records".
func (p *Partition) lacks(id wire.BrokerID) string {
	leader, follower := p.state(p.Leader), p.state(id)
	switch {
	case leader == nil || follower == nil || follower.End == wire.NoOffset:
		return "does not have the newest records"
	case leader.End > follower.End:
		return "lacks " + count(int64(leader.End-follower.End), "record")
	}
	return "is not in sync"
}
