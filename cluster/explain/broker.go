package explain

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// A disk needs attention if at least nearlyFull percent of its space is used.
	nearlyFull = 90
	// A disk needs attention if it will be full within soonFull.
	soonFull = 3 * 24 * time.Hour
	// If the logs of the partitions take less than fewLogs percent of the used space, other files fill the disk.
	fewLogs = 10
)

// Broker has the data from which Diagnose finds the problems of a broker.
type Broker struct {
	wire.ClusterBroker

	Missing string             // why the broker has sent no report, or ""
	Report  *wire.BrokerReport // latest report of the broker, or nil
	Tiered  bool               // the cluster has tiered topics

	NoController bool
	Unremovable  error // why the controller would refuse to remove the broker, or nil
}

// Diagnose explains whether a broker and its disks work.
func (b *Broker) Diagnose() wire.Diagnosis {
	d := wire.Diagnosis{State: wire.StateFine}
	add := func(state wire.ExplainedState, advice, command string, chain ...string) {
		report(&d, state, wire.Finding{Chain: chain, Advice: advice, Command: command})
	}
	switch {
	case b.HasHungDisk() && b.Standing.Serves():
		d.Summary = fmt.Sprintf("Broker %d has a disk that hangs.", b.ID)
	case b.HasHungDisk():
		d.Summary = fmt.Sprintf("Broker %d does not serve clients, because a disk hangs.", b.ID)
	case !b.Standing.Serves():
		d.Summary = fmt.Sprintf("Broker %d does not serve clients.", b.ID)
		advice, command := LostBroker(b.ID, !b.NoController, b.Unremovable)
		add(wire.StateProblem,
			fmt.Sprintf("Start broker %d again, or restore its network. The broker's log says why it stopped. "+
				"If the broker is lost permanently, %s:", b.ID, advice),
			command,
			fmt.Sprintf("The other brokers get no messages from broker %d (%s).", b.ID, b.ClusterAddress),
			fmt.Sprintf("Broker %d is not running, cannot be reached, is still starting, or has a disk that hangs.", b.ID))
	case b.Missing != "":
		d.Summary = fmt.Sprintf("Broker %d does not report its state.", b.ID)
		add(wire.StateWarning, fmt.Sprintf("Look at the process and the network of broker %d.", b.ID), "troupe cluster health",
			fmt.Sprintf("Broker %d (%s) has sent no report: %s.", b.ID, b.ClusterAddress, b.Missing))
	case b.Standing == wire.BrokerShuttingDown || b.Standing == wire.BrokerDraining:
		d.Summary = fmt.Sprintf("Broker %d is %s.", b.ID, b.Standing)
		add(wire.StateWarning, "", "", fmt.Sprintf("Other brokers take over the partitions that broker %d leads.", b.ID))
	}
	for _, c := range b.Concerns {
		if state, f := concernFinding(b.ID, c); state != wire.StateFine {
			report(&d, state, f)
		}
	}
	if b.Report != nil {
		b.checkDisks(add)
		if slow := b.Report.Last().Slow; slow >= slowProduce {
			add(wire.StateWarning,
				fmt.Sprintf("Compare the disks, the traffic and the network of broker %d with those of other brokers.", b.ID), "",
				fmt.Sprintf("1 %% of the produce requests to broker %d take longer than %s.", b.ID, slow.Round(10*time.Millisecond)))
		}
	}
	switch {
	case d.Summary != "":
	case d.State == wire.StateFine:
		d.Summary = fmt.Sprintf("Broker %d and its disks are fine.", b.ID)
	default:
		d.Summary = fmt.Sprintf("Broker %d is running, but needs attention.", b.ID)
	}
	return d
}

// report adds a finding to a diagnosis. The state of the diagnosis is that of its worst finding.
func report(d *wire.Diagnosis, state wire.ExplainedState, f wire.Finding) {
	if state == wire.StateProblem || d.State == wire.StateFine {
		d.State = state
	}
	if len(d.Findings) == wire.MaxFindings {
		d.More++
		return
	}
	d.Findings = append(d.Findings, f)
}

// checkDisks adds a finding for each disk that is nearly full, or will soon be full.
func (b *Broker) checkDisks(add func(state wire.ExplainedState, advice, command string, chain ...string)) {
	for i := range b.Report.Disks {
		disk := &b.Report.Disks[i]
		if disk.Err != nil || disk.Total <= 0 {
			continue
		}
		if len(b.Concerns.About(wire.ConcernReplayWaits, disk.Path)) > 0 {
			continue // the concern has its own finding, and retention does not reach the logs that wait
		}
		used := 100 * (disk.Total - disk.Free) / disk.Total
		left, growing := disk.FullIn()
		soon := growing && left < soonFull
		if used < nearlyFull && !soon {
			continue
		}
		chain := []string{fmt.Sprintf("The disk of log directory %s is %d %% full.", shown(disk.Path), used)}
		if soon {
			chain = append(chain,
				fmt.Sprintf("It will be full in %s if its used space continues to grow as in the last hour.", long(left)))
		}
		if share := 100 * disk.Logs / max(disk.Total-disk.Free, 1); share < fewLogs {
			chain = append(chain, fmt.Sprintf("Other files fill this disk: the logs of broker %d take less than %d %% of the used space.", b.ID, share+1))
			add(wire.StateWarning, "Remove other files from this disk, or give the log directory a disk of its own. "+
				"A shorter retention would hardly help.", "", chain...)
			continue
		}
		advice := "Free space on this disk, shorten the retention of large topics, or move partitions to other brokers."
		if b.Tiered {
			advice += " " + tieredDiskAdvice
		}
		add(wire.StateWarning, advice, "troupe topic list", chain...)
	}
}
