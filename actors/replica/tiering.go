package replica

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the part of a replica in tiered storage. No replica actor ever waits for the store: package actors/tier
// uploads, and the replica learns each committed head from the image.

// Tiers is what replicas need of package actors/tier.
type Tiers interface {
	// URL returns remote.storage.url, or "".
	URL() string
	Status(wire.TopicPartition) (wire.TierStatus, bool)
	Reader(wire.TopicPartition, *tier.Head) remote.Reader
	// Prove returns an error unless this broker's store shows the uploaded records in [from, to).
	Prove(ctx context.Context, part *Partition, from, to wire.Offset) error
	// Searching reports whether the broker still looks for tiers that a recovery has lost.
	Searching() bool
	// Trim returns once the controller has decided the command.
	Trim(context.Context, metadata.TrimTier) error
}

// Tier returns the newest head that the replica has applied, or nil if the partition is not tiered. From the first
// result on, the replica removes no record above the tier end.
func (p *Partition) Tier() *tier.Head { return p.tier.Load() }

// tierEnd returns the end of the records in the tier, or 0.
func (p *Partition) tierEnd() wire.Offset {
	if head := p.tier.Load(); head != nil {
		return head.End
	}
	return 0
}

// mayBeTiered reports whether the leader may have records below its local start. A follower's image can be too old to
// show that.
func (ps *Partitions) mayBeTiered(part *Partition) bool {
	return part.Tier() != nil || ps.Tiers != nil && ps.Tiers.URL() != ""
}

// logStart returns the log start offset for a local start.
func (p *Partition) logStart(local wire.Offset) wire.Offset {
	if head := p.tier.Load(); head != nil {
		return head.LogStart(local)
	}
	return local
}

// logStart returns the log start offset of a leader. The head may already be that of the next leader.
func (r *replicaActor) logStart() wire.Offset {
	return min(r.partition.logStart(r.leader.LogStartOffset()), r.leader.HighWatermark())
}

// yieldsToTier replaces the log of a new leader if it does not continue the tier. The replica leads afterwards.
func (r *replicaActor) yieldsToTier(msg *becomeLeader) bool {
	if r.proof.role = nil; msg.tier == nil || msg.tier.ContinuedBy(r.log, msg.leadership.UncleanEpoch) {
		return false
	}
	if r.removable(msg.tier.End) < msg.tier.End {
		r.proof.role = msg
		r.behavior.Become(r.waiting)
		// The start of the broker must not wait for the store.
		r.sys.Send(r.owner, &replicaReady{partition: r.partition.TP.Partition, run: r.run, epoch: msg.leadership.LeaderEpoch})
		return true
	}
	r.logger.Warn("new leader lacks records that remote storage has, and continues after them",
		"leader_epoch", msg.leadership.LeaderEpoch, "leo", r.log.EndOffset(), "offset", msg.tier.End)
	r.next = msg
	r.truncate(&replica.Truncation{To: msg.tier.End, Reset: true, Below: wire.NoOffset})
	return true
}

// leavesGap reports whether records are missing between the tier and a local start. Until the head has settled that,
// the log must remember whether its disk has lost them; see tier.Head.Reach.
func (r *replicaActor) leavesGap(start wire.Offset) bool {
	head := r.partition.Tier()
	return head != nil && head.LeavesGap(start)
}

// acceptStart declares that no other replica will supply the records before a leader's log.
func (r *replicaActor) acceptStart() {
	if !r.leavesGap(r.log.StartOffset()) {
		r.log.AcceptStart()
	}
}

// followTier removes the local records that a new head has deleted, or that local retention can now remove.
func (r *replicaActor) followTier(head *tier.Head) {
	if head == nil {
		return
	}
	if err := r.log.AdvanceStart(head.Start); err != nil {
		r.logger.Error("log start cannot be advanced", "offset", head.Start, "err", err)
	}
	r.startMoved(r.log.StartOffset())
	if ps, part := r.partitions, r.partition; head.End > r.log.StartOffset() {
		r.sys.Background(func() { ps.expire(part, ps.Sys.Now()) })
	}
}

// trimOrder returns the command that deletes records of a tiered partition. checkDelete has accepted the offset.
func (r *replicaActor) trimOrder(before wire.Offset) *metadata.TrimTier {
	if before == wire.NoOffset {
		before = r.leader.HighWatermark()
	}
	return &metadata.TrimTier{
		TierLeader: metadata.TierLeader{TopicPartition: r.partition.TP, Broker: r.sys.Self, LeaderEpoch: r.epoch},
		Before:     before, LastEpoch: r.log.EpochAt(before - 1),
	}
}

// trim carries out a trimOrder. It returns the log start offset once readers see it.
func (ps *Partitions) trim(ctx context.Context, order *metadata.TrimTier) (wire.Offset, error) {
	if err := ps.Tiers.Trim(ctx, *order); err != nil {
		return wire.NoOffset, err
	}
	for {
		view := ps.View(order.Topic, order.Partition)
		switch {
		case view == nil:
			return order.Before, nil
		case view.Start >= order.Before:
			return view.Start, nil
		case !ps.Sys.Pause(ctx, time.Millisecond):
			return wire.NoOffset, wire.RequestTimedOut
		}
	}
}

// resetPrepared is a Reset for a follower, with the producers at its offset.
type resetPrepared struct {
	stream   *stream
	reset    wire.Truncate
	err      error
	outdated bool // retention has removed batches that the producers needed
}

// maxResetProducers limits the entries in a Reset, which has to fit into a link.
const maxResetProducers = 200_000

// prepareReset reads the producers for a follower that skips the records in the tier. Without them, the follower would
// append a repeated batch again once it leads. The rules repeat a Reset that is dropped here.
func (r *replicaActor) prepareReset(s *stream, reset *wire.Truncate) {
	if s.resetting {
		return
	}
	s.resetting = true
	prepared := &resetPrepared{stream: s, reset: *reset}
	log, self, sys, start := r.log, r.self, r.sys, r.log.StartOffset()
	remembered := r.producers.Freeze() // stands in for a snapshot that is lost, or not written yet
	sys.Background(func() {
		producers := replica.NewProducers()
		load, replay := restoring(producers)
		prepared.err = log.ProducersAt(prepared.reset.To, func(snapshot []wire.ProducerBatch) {
			if snapshot == nil {
				snapshot = remembered.Before(start)
				prepared.outdated = log.StartOffset() != start
			}
			load(snapshot)
		}, replay)
		prepared.reset.Producers = storage.EncodeProducers(producers.Newest(maxResetProducers))
		sys.Send(self, prepared)
	})
}

func (r *replicaActor) onResetPrepared(msg *resetPrepared) {
	s := msg.stream
	s.resetting = false
	switch {
	case r.streams.of(s.broker) != s, msg.outdated:
	case msg.err == nil:
		r.post(s, &msg.reset)
	case wire.Code(msg.err) == wire.CorruptMessage: // the follower is needed more than ever, and the tier has these records
		msg.reset.Producers = ""
		r.post(s, &msg.reset)
	case msg.reset.To >= r.log.StartOffset():
		r.logger.Warn("producers cannot be read for a follower", "peer", s.broker, "offset", msg.reset.To, "err", msg.err)
	}
}
