package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Produce requests count as slow if 1 % of them take slowProduce or longer.
const slowProduce = 500 * time.Millisecond

const rightDiskAdvice = "Start broker %d with the disk on which this replica was last in sync."

// Partition is what the rules of this package know about a partition.
type Partition struct {
	wire.Partition

	Topic     string
	Number    int32
	MinISR    int // number of in-sync replicas that producers with acks=all need
	Brokers   []wire.ClusterBroker
	Missing   []wire.MissingReport // brokers that do not answer
	Reports   []wire.BrokerReport
	States    []wire.ReplicaState // of the replicas whose brokers have answered
	Damaged   []wire.BrokerID     // replicas with damaged records
	WrongDisk []wire.BrokerID     // brokers for whose right disks the partition waits
	Refilling []wire.BrokerID     // replicas that lack records which they had confirmed, and copy the records from the leader again
	Restoring bool                // the replicas are filling their logs from a backup
	Tiered    bool
	Doubted   bool // the leader has to compare the metadata with the store before it serves clients
}

// Diagnose explains whether clients can use the partition, whether all replicas are in sync, and whether it is slow.
func (p *Partition) Diagnose() wire.Diagnosis {
	d := wire.Diagnosis{State: wire.StateFine}
	add := func(state wire.ExplainedState, f wire.Finding) {
		f.Topic, f.Partition = p.Topic, p.Number
		report(&d, state, f)
	}
	name := partitionName(p.Topic, p.Number)
	switch missing := p.outOfSync(); {
	case p.Unavailable():
		d.Summary = "Clients cannot use " + name + "."
		add(wire.StateProblem, p.unavailable())
	case p.Doubted:
		d.Summary = "Clients cannot use " + name + "."
		add(wire.StateProblem, p.doubted())
		return d
	case len(missing) > 0 && p.InSync() < p.MinISR:
		d.Summary = fmt.Sprintf("Producers with acks=all cannot write to %s.", name)
		for _, id := range missing {
			f := p.behind(id)
			tooFew := fmt.Sprintf("%d of %d replicas are in sync, and min.insync.replicas requires %d.",
				p.InSync(), len(p.Replicas), p.MinISR)
			f.Chain = append([]string{tooFew}, f.Chain...)
			add(wire.StateProblem, f)
		}
	case len(missing) > 0:
		d.Summary = fmt.Sprintf("Clients can use %s, but only %d of %d replicas are in sync.", name, p.InSync(), len(p.Replicas)-len(p.Adding))
		for _, id := range missing {
			add(wire.StateWarning, p.behind(id))
		}
	}
	if !p.Unavailable() {
		for _, id := range p.ISR {
			if f, ok := p.slow(id); ok {
				add(wire.StateWarning, f)
			}
		}
	}
	if d.Summary == "" && len(d.Findings) > 0 {
		d.Summary = "Consumers can read " + name + ", but producers have to wait, or get errors."
	}
	if !p.Unavailable() {
		summary := p.checkTier(add)
		d.Summary = cmp.Or(d.Summary, summary)
	}
	if d.Summary == "" {
		d.Summary = fmt.Sprintf("%s is fine: broker %d leads it, and %s in sync.", name, p.Leader, inSync(p.InSync()))
	}
	return d
}

func inSync(replicas int) string {
	if replicas == 1 {
		return "its only replica is"
	}
	return fmt.Sprintf("all %d replicas are", replicas)
}

// outOfSync returns the replicas that are not in sync, without those that a reassignment adds.
func (p *Partition) outOfSync() (ids []wire.BrokerID) {
	for _, id := range p.Replicas {
		if !slices.Contains(p.Adding, id) && (!slices.Contains(p.ISR, id) || slices.Contains(p.Offline, id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// unavailable explains why clients cannot use the partition.
func (p *Partition) unavailable() wire.Finding {
	var f wire.Finding
	because := func(format string, args ...any) { f.Chain = append(f.Chain, fmt.Sprintf(format, args...)) }
	if p.Restoring {
		because("%s is being restored from a backup. It gets a leader once its replicas have all records.", partitionName(p.Topic, p.Number))
		f.Advice, f.Command = "See how far the restore has come, and whether it needs you:", "troupe backup status"
		return f
	}
	var causes []wire.BrokerID // brokers because of which clients cannot use the partition
	switch {
	case p.Leader == wire.NoBroker:
		because("%s has no leader.", partitionName(p.Topic, p.Number))
		causes = p.eligible()
		for _, id := range p.Refilling {
			because("%s", lacksConfirmed(id))
		}
		if len(p.ISR)+len(p.ELR) == 0 && len(causes) > 1 {
			because("No replica is known to have all committed records. The most complete one leads once %s have reported their logs.", brokerNames(causes))
			causes = p.stoppedFirst(causes)
		} else if len(causes) == 1 {
			because("Only broker %d may lead: any other broker could lack committed records.", causes[0])
		} else if len(causes) > 1 {
			because("Only %s may lead: any other broker could lack committed records.", brokerNames(causes))
		}
	case slices.Contains(p.Offline, p.Leader):
		because("The leader of %s is broker %d, and there is no controller that can elect another leader.", partitionName(p.Topic, p.Number), p.Leader)
		causes = []wire.BrokerID{p.Leader}
	default:
		because("%s waits for a replica in its ISR, and there is no controller to remove that replica from the ISR.", partitionName(p.Topic, p.Number))
		for _, id := range p.ISR {
			if slices.Contains(p.Offline, id) {
				causes = append(causes, id)
			}
		}
	}
	for _, id := range causes {
		why := p.broker(id)
		f.Chain = append(f.Chain, why.Chain...)
		if f.Advice == "" {
			f.Advice, f.Command = why.Advice, why.Command
		}
	}
	if p.Leader != wire.NoBroker {
		return f
	}
	elect := fmt.Sprintf("troupe topic elect-leaders %s --partition %d --unclean", ShellWord(p.Topic), p.Number)
	if len(causes) == 0 {
		because("No replica may lead: each one could lack committed records.")
		f.Advice = "Start all brokers that have a replica. Then accept the loss of some records, and make the most complete replica the leader:"
		f.Command = elect
		return f
	}
	for _, id := range p.Offline {
		if !slices.Contains(causes, id) {
			because("The partition is also offline on broker %d. An unclean election ignores the records there.", id)
			f.Advice += fmt.Sprintf(" Before an unclean election, start broker %d.", id)
		}
	}
	f.Advice += " Only if the replicas that may lead are lost permanently, accept the loss of some records, and make another replica the leader: " + elect
	return f
}

// eligible returns the brokers that may lead the partition. These are the replicas in the ISR and the ELR, which have all
// committed records. If the ISR and the ELR are empty, only the last known leader may lead, although it may lack committed records.
func (p *Partition) eligible() []wire.BrokerID {
	ids := slices.Concat(p.ISR, p.ELR)
	if len(ids) == 0 {
		ids = slices.Clone(p.LastKnownELR)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// stoppedFirst sorts brokers so that those that do not serve clients come first.
func (p *Partition) stoppedFirst(ids []wire.BrokerID) []wire.BrokerID {
	var stopped, serving []wire.BrokerID
	for _, id := range ids {
		if slices.ContainsFunc(p.Brokers, func(b wire.ClusterBroker) bool { return b.ID == id && b.Standing.Serves() }) {
			serving = append(serving, id)
		} else {
			stopped = append(stopped, id)
		}
	}
	return append(stopped, serving...)
}

func lacksConfirmed(id wire.BrokerID) string {
	return fmt.Sprintf("Broker %d lacks records that it had confirmed: its files were damaged, missing or older.", id)
}

// behind explains why a replica is not in sync.
func (p *Partition) behind(id wire.BrokerID) wire.Finding {
	f := wire.Finding{Chain: []string{fmt.Sprintf("The replica on broker %d %s.", id, p.lacks(id))}}
	why := p.broker(id)
	f.Chain, f.Advice, f.Command = append(f.Chain, why.Chain...), why.Advice, why.Command
	return f
}

// broker explains what is wrong with the broker of a replica, or with its disk or link.
func (p *Partition) broker(id wire.BrokerID) (f wire.Finding) {
	f.Command = "troupe cluster health"
	at := slices.IndexFunc(p.Brokers, func(b wire.ClusterBroker) bool { return b.ID == id })
	if at < 0 {
		f.Chain = []string{fmt.Sprintf("Broker %d no longer belongs to the cluster.", id)}
		f.Advice = "Move the replica to another broker."
		f.Command = fmt.Sprintf("troupe topic reassign %s --help", ShellWord(p.Topic))
		return f
	}
	b := &p.Brokers[at]
	missing := slices.IndexFunc(p.Missing, func(m wire.MissingReport) bool { return m.Broker == id })
	disk, badDisk := p.disk(b)
	link, badLink := p.link(id)
	switch {
	case slices.Contains(p.WrongDisk, id):
		f.Chain = append(f.Chain, fmt.Sprintf("Broker %d has started with a former disk, or with an older copy of its disk.", id))
		f.Advice = fmt.Sprintf(rightDiskAdvice, id)
	case !b.Standing.Serves():
		f.Chain = append(f.Chain, fmt.Sprintf("Broker %d (%s) is not running, cannot be reached, or is still starting.", id, b.ClusterAddress))
		f.Advice = fmt.Sprintf("Start broker %d again, or restore its network. The broker's log says why it stopped.", id)
		if badDisk {
			f.Chain, f.Advice = append(f.Chain, disk.Chain...), disk.Advice
		} else if short, ok := firstFinding(id, b.Concerns.Of(wire.ConcernShortMetadata)); ok {
			f.Chain, f.Advice = append(f.Chain, short.Chain...), short.Advice
		}
	case badDisk:
		return disk
	case badLink:
		return link
	case missing >= 0 || len(p.States) > 0 && !p.reachable(id):
		reason := "it cannot be reached"
		if missing >= 0 {
			reason = p.Missing[missing].Reason
		}
		f.Chain = append(f.Chain, fmt.Sprintf("Broker %d (%s) does not answer the other brokers: %s.", id, b.ClusterAddress, reason))
		f.Advice = fmt.Sprintf("Look at the process of broker %d and at its network.", id)
	case p.Leader == wire.NoBroker && slices.Contains(p.Offline, id):
		f.Chain = append(f.Chain, fmt.Sprintf("Broker %d is running without the log of this replica, for example with an empty disk.", id))
		f.Advice = fmt.Sprintf(rightDiskAdvice, id)
	case p.Leader == wire.NoBroker:
		f.Chain = append(f.Chain, fmt.Sprintf("Broker %d is running. The controller compares its log with those of the other replicas.", id))
		f.Advice = "Start the brokers of the other replicas."
	case slices.Contains(p.Damaged, id):
		f.Chain = append(f.Chain, fmt.Sprintf("Some records on broker %d are damaged. The replica is repaired once enough other replicas are in sync.", id))
		f.Advice = "Check the disk: it has returned other bytes than those that were written."
	case slices.Contains(p.Refilling, id):
		f.Chain = append(f.Chain, lacksConfirmed(id)+" The broker copies them from the leader again.")
		f.Advice = fmt.Sprintf("Wait, and check the disk of broker %d.", id)
	default:
		f.Chain = append(f.Chain, fmt.Sprintf("Broker %d is running, and copies the missing records from the leader.", id))
		f.Advice = fmt.Sprintf("Wait. If this lasts, the network or the disk of broker %d is too slow for the producers.", id)
	}
	return f
}

// slow explains how a broker in the ISR delays requests for the partition. It returns false if the broker causes no delay.
// The leader answers producers with acks=all only once all replicas in the ISR have the records.
func (p *Partition) slow(id wire.BrokerID) (f wire.Finding, ok bool) {
	at := slices.IndexFunc(p.Brokers, func(b wire.ClusterBroker) bool { return b.ID == id })
	if at >= 0 {
		why, bad := p.disk(&p.Brokers[at])
		if !bad {
			why, bad = p.link(id)
		}
		if bad {
			role := "Producers with acks=all wait for broker %d, which is in sync."
			if id == p.Leader {
				role = "Broker %d is the leader."
			}
			why.Chain = append([]string{fmt.Sprintf(role, id)}, why.Chain...)
			return why, true
		}
	}
	reported := slices.IndexFunc(p.Reports, func(r wire.BrokerReport) bool { return r.Broker == id })
	if id != p.Leader || reported < 0 || p.Reports[reported].Last().Slow < slowProduce {
		return f, false
	}
	took := p.Reports[reported].Last().Slow
	return wire.Finding{
		Chain: []string{
			fmt.Sprintf("Broker %d is the leader. 1 %% of the produce requests there take longer than %s.", id, took.Round(10*time.Millisecond)),
			"No disk and no connection of a replica is known to be slow, so the processors or very large requests can be the cause.",
		},
		Advice:  "Compare the latency and the traffic of the brokers in the console.",
		Command: "troupe cluster describe",
	}, true
}

func brokerNames(ids []wire.BrokerID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.Itoa(int(id))
	}
	return "brokers " + list(names)
}
