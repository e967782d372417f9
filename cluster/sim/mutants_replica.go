package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// mutation is the state that a mutant keeps during one leader epoch. A mutant is a deliberate bug (mutants.go).
type mutation struct {
	shift   wire.PartitionEpoch                // partition epoch that replica.Leader received, minus the one in the metadata image
	last    replica.Leadership                 // newest state in the metadata image
	matched map[wire.BrokerID]wire.Incarnation // by follower: incarnation that sent the newest wire.Position
}

// mutateLeadership changes the state of the partition before replica.Leader receives it.
func (r *replicaActor) mutateLeadership(l replica.Leadership) replica.Leadership {
	switch r.w.mutant {
	case SmallISRCommits:
		l.MinISR = 1
	case RejectionClearsPending:
		r.mutated.last = l
		l.PartitionEpoch += r.mutated.shift
		l.Eligible = slices.Repeat([]bool{true}, len(l.Replicas))
	case IgnorePendingISR:
		r.mutated.last = l
		l.PartitionEpoch += r.mutated.shift
	case StaleISRProposal:
		l.Incarnations = slices.Clone(l.Incarnations)
		for i, b := range l.Replicas {
			if known, ok := r.mutated.matched[b]; ok {
				l.Incarnations[i] = known
			}
		}
		r.mutated.last = l
	default:
	}
	return l
}

// clearPending gives replica.Leader a higher partition epoch, so that it drops its pending proposal of a new ISR.
func (r *replicaActor) clearPending() {
	r.mutated.shift++
	l := r.mutated.last
	l.PartitionEpoch += r.mutated.shift
	if r.w.mutant == IgnorePendingISR {
		// Until the next image, no replica may join the ISR. Otherwise replica.Leader would repeat the proposal at once.
		l.Eligible = make([]bool, len(l.Replicas))
	}
	r.perform(r.leader.Changed(l, r.machine().clock()))
}

// mutateProposal changes a proposal before the controller receives it.
func (r *replicaActor) mutateProposal(p *replica.Proposal, m *metadata.ISRProposal) {
	switch r.w.mutant {
	case CountPendingISR:
		r.perform(r.leader.Configure(r.w.profile.MinISR - len(p.Joining)))
	case RejectionClearsPending:
		m.PartitionEpoch -= r.mutated.shift
	case IgnorePendingISR:
		m.PartitionEpoch -= r.mutated.shift
		r.w.At(time.Microsecond, &r.process.Process, func() {
			if r.leader != nil && r.leader.Pending() == p {
				r.clearPending()
			}
		})
	case StaleISRProposal:
		for i := range m.ISR {
			if reg, ok := r.process.image.Registration(m.ISR[i].Broker); ok {
				m.ISR[i].Incarnation = reg.Incarnation
			}
		}
	default:
	}
}

func (r *replicaActor) mutateRejection(p *replica.Proposal) {
	if r.w.mutant == RejectionClearsPending && r.leader != nil && r.leader.Pending() == p {
		r.clearPending()
	}
}

// mutateAppended runs after the leader has appended a batch.
func (r *replicaActor) mutateAppended() {
	if r.w.mutant == CommitUnflushedLeader && r.leader != nil {
		r.perform(r.leader.Synced(r.log.cache.end))
	}
}

// mutatePosition changes a follower's Position before the leader receives it.
func (r *replicaActor) mutatePosition(m *wire.Position) *wire.Position {
	changed := *m
	switch r.w.mutant {
	case AcknowledgeOwnEnd:
		// The changed Position says that the follower's log ends where the two logs begin to differ. So the leader sends no Truncate.
		theirs := &r.w.machines[m.Sender-1].disks[r.partition].cache
		own := &r.log.cache
		end := commonEnd(own, theirs)
		if end < own.start || end < m.LogStartOffset {
			return m
		}
		changed.LogEndOffset, changed.FlushedOffset = end, min(end, m.FlushedOffset)
		changed.LastEpoch = wire.NoEpoch
		if i := own.index(end); i > 0 && end > own.start {
			changed.LastEpoch = own.batches[i-1].epoch
		}
	case JoinByLogEnd:
		if !contains(r.leader.ISR(), m.Sender) {
			changed.FlushedOffset = m.LogEndOffset
		}
	case StaleISRProposal:
		if r.mutated.matched == nil {
			r.mutated.matched = make(map[wire.BrokerID]wire.Incarnation)
		}
		r.mutated.matched[m.Sender] = m.Incarnation
		for i, b := range r.mutated.last.Replicas {
			if b == m.Sender && r.mutated.last.Incarnations[i] != m.Incarnation {
				r.perform(r.leader.Changed(r.mutateLeadership(r.mutated.last), r.machine().clock()))
			}
		}
	default:
		return m
	}
	return &changed
}

func (r *replicaActor) mutateAcknowledgement(m *wire.Appended) *wire.Appended {
	if r.w.mutant == JoinByLogEnd && !contains(r.leader.ISR(), m.Sender) {
		changed := *m
		changed.FlushedOffset = m.LogEndOffset
		return &changed
	}
	return m
}

// mutateLeaderMessage changes a message from the leader before the follower receives it.
func (r *replicaActor) mutateLeaderMessage(m wire.PeerMessage) wire.PeerMessage {
	switch r.w.mutant {
	case ObeyLowerEpoch:
		return r.readdress(m)
	case IgnoreRun:
		return r.readdress(m)
	case TruncateAfterMatching:
		if t, ok := m.(*wire.Truncate); ok && r.follower != nil && !r.log.truncating &&
			t.LeaderEpoch == r.epoch && t.Incarnation == r.process.incarnation && t.Run == r.run && !t.Reset {
			r.newFollower()
		}
	case TruncateByOffsetOnly:
		if t, ok := m.(*wire.Truncate); ok && !t.Reset {
			changed := *t
			changed.LastEpoch = 1 << 30
			return &changed
		}
	case WatermarkToOwnEnd:
		if p, ok := m.(*wire.Probe); ok && r.follower != nil && p.LeaderEpoch == r.epoch && !r.log.truncating {
			leader := r.w.machines[p.Sender-1].process
			if leader != nil && leader.replicas[r.partition] != nil {
				r.watermark = max(r.watermark, min(r.log.cache.end, leader.replicas[r.partition].watermark))
				r.newFollower()
			}
		}
	default:
	}
	return m
}

// readdress changes a message so that the follower accepts it. For the mutant ObeyLowerEpoch, the message gets the
// follower's leader epoch. For IgnoreRun, it gets the present run of the follower's actor.
func (r *replicaActor) readdress(m wire.PeerMessage) wire.PeerMessage {
	if r.follower == nil {
		return m
	}
	change := func(epoch *wire.LeaderEpoch, incarnation *wire.Incarnation, run *uint64) {
		if r.w.mutant == ObeyLowerEpoch {
			*epoch = max(*epoch, r.epoch)
		} else {
			*incarnation, *run = r.process.incarnation, r.run
		}
	}
	switch m := m.(type) {
	case *wire.Truncate:
		changed := *m
		change(&changed.LeaderEpoch, &changed.Incarnation, &changed.Run)
		return &changed
	case *wire.Append:
		changed := *m
		change(&changed.LeaderEpoch, &changed.Incarnation, &changed.Run)
		return &changed
	}
	return m
}

// mutateReply changes a follower's reply before it is sent.
func (r *replicaActor) mutateReply(m wire.PeerMessage) wire.PeerMessage {
	if r.w.mutant != AcknowledgeFromPageCache {
		return m
	}
	switch m := m.(type) {
	case *wire.Position:
		m.FlushedOffset = m.LogEndOffset
	case *wire.Appended:
		m.FlushedOffset = m.LogEndOffset
	}
	return m
}

// appendAsRaft handles an Append that begins before the end of the follower's log. Raft allows this, but replica.Follower
// does not. If the log already covers the Append, the follower acknowledges its whole log, and appendAsRaft returns
// true. Otherwise the follower truncates its log to the start of the Append, so that replica.Follower accepts the
// batches.
func (r *replicaActor) appendAsRaft(m *wire.Append, batches []batch) bool {
	c := &r.log.cache
	if r.log.truncating || m.LeaderEpoch != r.epoch || m.Incarnation != r.process.incarnation || m.Run != r.run ||
		m.PrevOffset >= c.end || m.PrevOffset < c.start {
		return false
	}
	if i := c.index(m.PrevOffset); i > 0 && m.PrevOffset > c.start && c.batches[i-1].epoch != m.PrevEpoch {
		return false
	}
	if len(batches) == 0 || batches[len(batches)-1].next() <= c.end {
		r.process.send(r.leaderID, &wire.Appended{
			Sender: r.machine().id, Topic: m.Topic, Partition: m.Partition, LeaderEpoch: m.LeaderEpoch,
			Incarnation: m.Incarnation, Run: m.Run, LogEndOffset: c.end, FlushedOffset: r.log.flushed,
		}, nil)
		return true
	}
	r.log.truncateAtOnce(m.PrevOffset)
	r.newFollower()
	return false
}

// truncateAtOnce truncates a log without delay, unlike requestTruncation.
func (l *log) truncateAtOnce(to wire.Offset) {
	if to >= l.cache.end {
		return
	}
	l.cache.truncate(to)
	l.generation++
	l.durable = l.cache
	l.flushed = min(l.flushed, l.cache.end)
}

// commonEnd returns the offset up to which two logs are equal.
func commonEnd(a, b *content) wire.Offset {
	from := max(a.start, b.start)
	i, j := a.index(from), b.index(from)
	for i < len(a.batches) && j < len(b.batches) && a.batches[i] == b.batches[j] {
		from = a.batches[i].next()
		i, j = i+1, j+1
	}
	return min(from, a.end, b.end)
}
