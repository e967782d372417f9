package replica

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// This file reports the log end offsets of this broker's replicas to the controller. The controller needs them after a
// recovery of the cluster, and before it elects a replica that is not in the ISR.

// reported is the outcome of a report to the controller.
type reported struct{ err error }

// reportTick makes the broker actor check again whether the controller waits for a report.
type reportTick struct{}

// recheckTick is like reportTick, but may arrive while a report has no answer yet.
type recheckTick struct{}

const (
	// maxReported is the largest number of replicas in one report, and so in one entry of the metadata log.
	maxReported      = 2_000
	reportAgainAfter = 500 * time.Millisecond
	recheckAfter     = 100 * time.Millisecond
)

// reportLogEnds sends the controller the log end offsets of some replicas of this broker. The metadata image says which partitions
// wait for such a report. These partitions have no leader, so the logs do not change.
func (h *Host) reportLogEnds(image *metadata.Local) {
	if h.reporting || !h.registered || h.stopping {
		return
	}
	h.unreported = false
	command := metadata.ReportReplicas{Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation}
	for tp := range image.AwaitingReportOf(h.Sys.Self) {
		part := h.Partitions.Find(tp.Topic, tp.Partition)
		if part == nil {
			h.unreported = true // a restored topic waits until an earlier topic with its name is removed
			continue
		}
		if tiers := h.Partitions.Tiers; part.view.Load() != nil || tiers != nil && tiers.Searching() {
			h.recheckSoon()
			continue
		}
		log := part.Log()
		h.unreported = h.unreported || log == nil
		if log != nil && len(command.Replicas) < maxReported {
			report := metadata.ReportedReplica{Topic: tp.Topic, Partition: tp.Partition, LastEpoch: log.LastEpoch(), End: log.EndOffset()}
			if head, tiered := image.Tier(tp); tiered && report.LastEpoch == wire.NoEpoch && report.End >= head.End && head.End > 0 {
				report.LastEpoch = head.LastEpoch // the log began at the tier end
			}
			if log.StartLost() {
				report.LostBelow = log.StartOffset()
			}
			command.Replicas = append(command.Replicas, report)
		}
	}
	if len(command.Replicas) == 0 {
		return
	}
	h.reporting = true
	h.Controller.RequestError(command, func(err error) { h.Sys.Send(h.self, &reported{err: err}) })
}

// recheckSoon makes the broker actor look again for a replica that cannot be reported yet: its actor has not learned that it no
// longer leads, or its tier may still be found. The partition has no leader until this report, so no further image may come.
func (h *Host) recheckSoon() {
	if !h.rechecking {
		h.rechecking = true
		h.Sys.SendAfter(recheckAfter, h.self, &recheckTick{})
	}
}

func (h *Host) onRecheckTick() {
	h.rechecking = false
	h.reportLogEnds(h.Sys.Image.Load())
}

// reportLogEndsSoon makes the broker actor report a replica whose log has just been opened. The reportTick goes to the end of
// the actor's mailbox, so one report covers all replicas whose partitionReady message is in the mailbox already.
func (h *Host) reportLogEndsSoon() {
	if h.unreported && !h.reporting {
		h.unreported, h.reporting = false, true
		h.Sys.Send(h.self, &reportTick{})
	}
}

// onReported sends the next report, with the replicas that the last one had no room for. If the last report failed,
// onReported first waits.
func (h *Host) onReported(msg *reported) {
	if msg.err == nil {
		h.reporting = false
		h.reportLogEnds(h.Sys.Image.Load())
		return
	}
	h.Sys.Logger.Warn("cannot report log end offsets to the controller", "err", msg.err)
	h.Sys.SendAfter(reportAgainAfter, h.self, &reportTick{})
}

func (h *Host) onReportTick() {
	h.reporting = false
	h.reportLogEnds(h.Sys.Image.Load())
}
