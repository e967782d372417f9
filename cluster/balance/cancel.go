package balance

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Times after which a move without progress is reported, and canceled.
const (
	stallTime   = 10 * time.Minute
	abandonTime = time.Hour
)

// progress is the best state that a running move has reached.
type progress struct {
	bytesLeft int64 // negative if no report has had the move
	at        time.Time
}

// trackRunning notes the progress of the running moves, and renews the rests of their replicas.
func (m *model) trackRunning() {
	p := m.planner
	if p.rounds == 1 { // a new controller continues the work of the last one
		for _, run := range m.running {
			p.begun.shares[m.class(run.ref)] = p.begun.shares[m.class(run.ref)] || run.Goal == Shares
		}
	}
	tracked := make(map[wire.TopicPartition]progress, len(m.running))
	for i := range m.running {
		run := &m.running[i]
		best, ok := p.progress[run.TopicPartition]
		if !ok || run.BytesLeft >= 0 && (best.bytesLeft < 0 || run.BytesLeft < best.bytesLeft) {
			best = progress{run.BytesLeft, m.now}
		}
		tracked[run.TopicPartition] = best
		p.noteCopy(replicaID{run.TopicPartition, run.to.ID}, m.partition(run.ref).Bytes, m.now.Add(m.Settings.RestTime()))
		if run.stalled = m.now.Sub(best.at) >= stallTime; run.stalled {
			m.obstacles.note(cause{BlockedByStall, 0, run.to}, run.ref)
		} else {
			m.copying[m.class(run.ref)] = true
		}
	}
	p.progress = tracked
}

// cancelUseless cancels the planner's moves that cannot end, or are no longer wanted. Their slots are free in the next round.
func (m *model) cancelUseless() {
	for i := range m.running {
		if reason := m.whyCancel(&m.running[i]); reason != "" {
			m.cancel(&m.running[i], reason)
		}
	}
}

// whyCancel returns the reason to cancel a move, or "".
func (m *model) whyCancel(run *runningMove) string {
	p := m.partition(run.ref)
	from, to := p.first(p.Removing), p.first(p.Adding)
	limit := int64(fullPercent)
	if run.Goal <= Drain {
		limit = brimPercent
	}
	target := run.to.disk(p.directory(to))
	switch {
	case run.to.Draining || run.to.lost(p.directory(to)):
		return leavingReason(run.to)
	case has(p.ISR, to) || from < 0: // the copy is complete, or has no old replica to return to
		return ""
	case !m.Settings.Mode.allows(run.Goal):
		return "balance.mode is " + m.Settings.Mode.String()
	case run.Goal == Drain && !run.from.Draining && !run.from.lost(p.directory(from)):
		return fmt.Sprintf("broker %d stays in the cluster", run.from.ID)
	case run.Goal == Repair && has(p.ISR, from) && !run.from.Draining && !run.from.lost(p.directory(from)):
		return fmt.Sprintf("the replica on broker %d is in sync again", run.from.ID)
	case target != nil && target.after > percent(target.size, limit):
		return fmt.Sprintf("the disk of broker %d no longer has room", run.to.ID)
	case run.Goal > Room && m.hasLost(p):
		return "another replica of the partition needs a repair first"
	case run.stalled && run.BytesLeft >= 0 && m.now.Sub(m.planner.progress[run.TopicPartition].at) >= abandonTime:
		return "the copy has made no progress for an hour"
	case m.fasterFromStart(run):
		return "the copy ends sooner if it begins again at a higher rate"
	}
	return ""
}

// allows reports whether the planner works on a goal in this mode.
func (m Mode) allows(g Goal) bool {
	return g == Drain || m == ModeFull || m == ModeRepair && g == Repair
}

// fasterFromStart reports whether a move would need less than half of its remaining time if it began again with a whole slot.
// That happens if the partition was small in the last report before the move, or if an operator has raised the rate.
func (m *model) fasterFromStart(run *runningMove) bool {
	const worthwhile = 5 * time.Minute // longer than any move of a small partition at the default rate
	bytes := m.partition(run.ref).Bytes
	remaining := float64(run.BytesLeft) / float64(max(run.BytesPerSecond, 1))
	again := float64(max(bytes, run.BytesLeft)) / float64(m.budget(run.Goal, run.from)/Slots)
	return bytes >= smallBytes && run.BytesPerSecond > 0 && remaining > worthwhile.Seconds() && again < remaining/2
}

// cancelForRepairs frees a slot in each pool for which a repair waits, if a move for racks or shares has one. Such a move can
// take hours.
func (m *model) cancelForRepairs() {
	for i := range m.running {
		run := &m.running[i]
		blocks := run.Goal > Room && slices.ContainsFunc(run.pools, func(p *pool) bool { return p.urgent })
		if blocks && m.partition(run.ref).Bytes >= smallBytes && m.cancel(run, "a repair needs its slot") {
			for _, p := range run.pools {
				p.urgent = false
			}
		}
	}
}

// cancel cancels a move, unless the new replica is in sync, or may be the only one with all records. It reports whether the move ends.
func (m *model) cancel(run *runningMove, reason string) bool {
	p := m.partition(run.ref)
	if p.Leader == wire.NoBroker || p.ISR&p.Adding != 0 {
		return false
	}
	if !m.planned[run.ref] {
		m.planned[run.ref] = true
		m.cancels = append(m.cancels, Cancel{TopicPartition: run.TopicPartition, Name: m.Topics[run.topic].Name, Epoch: p.Epoch, Reason: reason})
	}
	return true
}
