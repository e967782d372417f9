package replica

import (
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func (r *replicaActor) following(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *logSynced:
		r.onFollowerSynced(msg)
	case *wire.Truncate:
		r.onTruncate(ctx, msg)
	default:
		r.waiting(ctx)
	}
}

// truncating handles the messages to this replica while another goroutine truncates its log. During that time the replica
// cannot append, and the leader's messages still refer to the old end of the log.
func (r *replicaActor) truncating(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *logTruncated:
		r.onLogTruncated(ctx, msg)
	case *producersRecovered:
		r.onProducersRecovered(ctx, msg)
	case *becomeLeader, *becomeFollower:
		r.next = msg
	case *wire.Probe:
		r.onProbeWhileTruncating(ctx, msg)
	default:
		r.handleCommon(ctx)
	}
}

// onProbeWhileTruncating stores the sender of a Probe, if the sender leads in a higher epoch. The replica follows that
// leader as soon as the log is truncated, and need not wait for the leader's next Probe.
func (r *replicaActor) onProbeWhileTruncating(ctx actor.Context, m *wire.Probe) {
	if !replica.Outranks(max(r.epoch, epochOf(r.next)), m.LeaderEpoch) {
		return
	}
	r.next = &becomeFollower{
		leadership: replica.Leadership{LeaderEpoch: m.LeaderEpoch, Fsync: r.log.Config().Fsync},
		leader:     m.Sender, pid: ctx.Sender(), unconfirmed: true,
	}
}

// epochOf returns the leader epoch of a becomeLeader or becomeFollower, or NoEpoch.
func epochOf(role any) wire.LeaderEpoch {
	switch m := role.(type) {
	case *becomeLeader:
		return m.leadership.LeaderEpoch
	case *becomeFollower:
		return m.leadership.LeaderEpoch
	}
	return wire.NoEpoch
}

// onBecomeFollower makes the replica follow the leader that msg names. It ignores msg if the replica is in a higher
// leader epoch than msg, or leads in the same epoch.
func (r *replicaActor) onBecomeFollower(msg *becomeFollower) {
	r.clearLoss(msg.leadership.ISR)
	r.intake.yields = slices.Contains(msg.yielding, r.sys.Self)
	epoch := msg.leadership.LeaderEpoch
	switch {
	case epoch < r.epoch, epoch == r.epoch && r.leader != nil:
	case epoch == r.epoch && r.follower != nil && r.follower.Leader() == msg.leader:
		if !msg.unconfirmed {
			r.performFollower(r.follower.Confirm())
		}
	default:
		r.follow(epoch, msg.leader, msg.pid, msg.leadership.Fsync, !msg.unconfirmed)
	}
}

// follow makes this replica a follower. No other function does so.
func (r *replicaActor) follow(epoch wire.LeaderEpoch, leader wire.BrokerID, pid *actor.PID, fsync, confirmed bool) {
	next := wire.NoHint
	if leader != wire.NoBroker {
		next = wire.LeaderHint{Broker: leader, LeaderEpoch: epoch}
	}
	r.leave(next)
	r.epoch, r.upstream = epoch, pid
	self := replica.Self{
		Topic: r.partition.TP.Topic, Partition: r.partition.TP.Partition,
		Broker: r.sys.Self, Incarnation: r.sys.Incarnation, Run: r.identity,
	}
	var effects replica.FollowerEffects
	r.follower, effects = newFollower(r.sys.Recordings, self, leader, epoch, r.followerLog(), fsync, confirmed, r.sys.Now())
	r.behavior.Become(r.following)
	r.logger.Info("became follower", "leader_epoch", epoch, "peer", leader, "leo", r.log.EndOffset(), "hw", r.follower.HighWatermark())
	r.performFollower(effects)
}

// publishCommitted lets consumers in this broker's rack read the records that are known to be committed, and wakes the
// fetches that wait for them. That is safe, because records below the high watermark are truncated only after an
// unclean election.
func (r *replicaActor) publishCommitted() {
	view := FollowerView{
		Log: r.log, Leader: wire.LeaderHint{Broker: r.follower.Leader(), LeaderEpoch: r.follower.LeaderEpoch()},
		Start: r.follower.LogStartOffset(), HighWatermark: r.follower.HighWatermark(), Gone: r.follower.Gone(),
	}
	view.LastStable = r.lastStable(view.Start, view.HighWatermark)
	if shown := r.partition.followed.Load(); shown != nil && *shown == view {
		return
	}
	r.partition.followed.Store(&view)
	r.partition.wake(view.HighWatermark, view.LastStable)
}

func (r *replicaActor) followerLog() replica.FollowerLog {
	return replica.FollowerLog{
		Start: r.log.StartOffset(), End: r.log.EndOffset(), Flushed: r.log.FlushedOffset(),
		HighWatermark: r.log.CheckpointedHighWatermark(), LastEpoch: r.log.LastEpoch(), StartLost: r.log.StartLost(),
	}
}

// acceptsLeader returns whether this replica follows the sender of a leader's message. If the message has a higher
// epoch, the replica follows the sender at once, without waiting for the metadata image. It does so even if it is the leader.
func (r *replicaActor) acceptsLeader(ctx actor.Context, sender wire.BrokerID, epoch wire.LeaderEpoch) bool {
	if replica.Outranks(r.epoch, epoch) {
		r.follow(epoch, sender, ctx.Sender(), r.log.Config().Fsync, false)
	}
	if r.follower == nil || epoch != r.epoch || r.follower.Leader() != sender {
		return false
	}
	r.upstream = ctx.Sender()
	return true
}

func (r *replicaActor) onProbe(ctx actor.Context, m *wire.Probe) {
	if r.acceptsLeader(ctx, m.Sender, m.LeaderEpoch) {
		r.performFollower(r.follower.Probe(m))
	}
}

func (r *replicaActor) onTruncate(ctx actor.Context, m *wire.Truncate) {
	if r.acceptsLeader(ctx, m.Sender, m.LeaderEpoch) {
		r.followTruncate(m)
	}
}

// followTruncate passes a Truncate to the rules. A Reset that removes or skips uploaded records waits for a proof.
// A log that has lost its start needs none. But a Reset clears that loss, so it waits while the leader has a gap.
func (r *replicaActor) followTruncate(m *wire.Truncate) {
	lost := r.log.StartLost()
	if r.proof.reset = nil; m.Reset && (lost && r.leavesGap(m.To) || !lost && r.removable(m.To) < m.To) {
		r.proof.reset = m
		return
	}
	r.performFollower(r.follower.Truncate(m, r.log))
}

// followStart removes the records that the leader has removed. A tiered log keeps them until there is a proof.
func (r *replicaActor) followStart() {
	if start := r.removable(r.follower.LogStartOffset()); start > r.log.StartOffset() {
		if err := r.log.AdvanceStart(start); err != nil {
			r.logger.Error("log start cannot be advanced", "offset", start, "err", err)
		}
	}
}

// onAppend writes the leader's batches, if they begin exactly at the end of the log.
func (r *replicaActor) onAppend(ctx actor.Context, m *wire.Append) {
	if !r.acceptsLeader(ctx, m.Sender, m.LeaderEpoch) {
		m.Buffer.Release()
		return
	}
	defer m.Buffer.Release()
	applies, effects := r.follower.Append(m)
	if applies && len(m.Batches) > 0 {
		var written bool
		if effects, written = r.write(m); !written {
			return
		}
	}
	r.performFollower(effects)
}

// write appends batches unchanged. Batches that cannot be written are not acknowledged. The leader sends them again, and
// removes this replica from the ISR if it lags for too long. If the batches belong to several segments, the first batches
// may be written even if a later write fails.
func (r *replicaActor) write(m *wire.Append) (effects replica.FollowerEffects, written bool) {
	r.writing = m.Batches
	defer func() { r.writing = nil }()
	r.log.SetAwaited(m.PrevOffset >= m.HighWatermark)
	appendTo := r.log.AppendReplicated
	if m.MayWait {
		appendTo = r.log.AppendReplicatedToTail
	}
	_, err := appendTo(m.Batches)
	if err != nil {
		r.metrics.refuse(wire.Code(err))
		if !r.refuses { // log once, since the leader sends the batches again and again
			r.logger.Error("batches of the leader cannot be appended", "leader_epoch", r.epoch, "offset", m.PrevOffset, "err", err)
		}
	}
	r.refuses = err != nil
	end := r.log.EndOffset()
	if end == m.PrevOffset {
		return effects, false
	}
	r.accountWritten()
	r.giveWay(m)
	return r.follower.Written(m, end, r.log.LastEpoch()), true
}

// accountWritten adds the batches of r.writing that the log has by now to the state of the producers.
func (r *replicaActor) accountWritten() {
	end, now := r.log.EndOffset(), r.sys.Now().UnixMilli()
	for len(r.writing) > 0 {
		head, batch, after, err := record.Next(r.writing)
		if err != nil {
			panic("actors: a batch that was appended cannot be read: " + err.Error())
		}
		if head.BaseOffset >= end {
			break
		}
		if head.HasProducer() && !planted.ProducersNotReplicated {
			r.account(&head, batch, now)
		}
		r.partition.appended.replicated(&head, int64(head.LastOffsetDelta)+1, int64(len(batch)))
		r.writing = after
	}
	r.accounted = end
}

// performFollower carries out the effects that a method of replica.Follower has returned: persist, truncate, advance the
// offsets, publish, reply.
func (r *replicaActor) performFollower(effects replica.FollowerEffects) {
	if effects.Sync {
		r.log.RequestSync()
	}
	if effects.Truncation != nil {
		r.truncate(effects.Truncation)
	}
	if effects.Refused {
		r.refuseTruncation()
	}
	if effects.StartAccepted {
		r.log.AcceptStart()
	}
	if effects.Advanced {
		r.log.SetHighWatermark(effects.HighWatermark)
	}
	if effects.LogStart != wire.NoOffset {
		r.followStart()
	}
	r.publishCommitted()
	if effects.Reply != nil && !r.intake.holdsBack(effects.Reply) {
		r.replyToLeader(effects.Reply)
	}
}

func (r *replicaActor) replyToLeader(m wire.PeerMessage) {
	if r.upstream != nil {
		_ = r.sys.Remotes.Post(r.upstream, r.self.Id, m) // if the reply is lost, the leader asks again when the link is up
	}
}

// refuseTruncation makes the broker report a leader that lacks committed records. The leader repeats its Truncate until it
// is replaced, and so the report is repeated, too.
func (r *replicaActor) refuseTruncation() {
	r.logger.Error("leader lacks committed records; this replica keeps them, and asks the controller for another leader",
		"leader_epoch", r.epoch, "peer", r.follower.Leader(), "hw", r.follower.HighWatermark())
	r.sys.Send(r.owner, &truncationRefused{tp: r.partition.TP, epoch: r.epoch})
}

func (r *replicaActor) onFollowerSynced(msg *logSynced) {
	if msg.generation == r.generation && msg.err == nil {
		r.performFollower(r.follower.Synced(msg.upTo))
	}
}

func (r *replicaActor) truncate(c *replica.Truncation) {
	from := r.log.EndOffset()
	if c.Below > c.To {
		r.logger.Error("records below the high watermark are lost by an unclean election",
			"leader_epoch", r.epoch, "offset", c.To, "hw", c.Below)
	}
	if c.Refill {
		r.logger.Warn("replica may have missed tombstones or transaction markers, and copies the whole log from the leader again",
			"leader_epoch", r.epoch, "leo", from)
	}
	r.logger.Info("truncating log", "leader_epoch", r.epoch, "offset", c.To, "leo", from, "reset", c.Reset)
	r.producers = nil
	r.behavior.Become(r.truncating)
	if c.Reset {
		r.log.RequestReset(c.To, c.Producers)
	} else {
		r.log.RequestTruncate(c.To, false)
	}
}

// onLogTruncated starts to read the state of the producers from the log that remains. If the disk was full, or no more
// files could be opened, nothing was truncated. The replica actor then stops, and the topic actor starts the next one.
// The leader compares its log with the log of the new replica actor, and requests the truncation again.
func (r *replicaActor) onLogTruncated(ctx actor.Context, msg *logTruncated) {
	switch {
	case msg.Err == nil:
	case errors.Is(msg.Err, wire.KafkaStorageError):
		r.logger.Warn("log cannot be truncated now", "err", msg.Err)
		ctx.Stop(ctx.Self())
		return
	default:
		r.logger.Error("log cannot be truncated", "err", msg.Err)
		ctx.Send(r.owner, &replicaReady{partition: r.partition.TP.Partition, run: r.run, err: msg.Err})
		return
	}
	r.generation = msg.Generation
	log := r.log
	self := r.self
	sys := r.sys
	recovered := &producersRecovered{generation: msg.Generation}
	r.sys.Background(func() {
		log.AwaitSnapshot()
		recovered.producers, recovered.err = recoverProducers(sys, log)
		sys.Send(self, recovered)
	})
}

func (r *replicaActor) onProducersRecovered(ctx actor.Context, msg *producersRecovered) {
	if msg.generation != r.generation {
		return
	}
	if msg.err != nil {
		r.logger.Error("producers cannot be read from the log", "err", msg.err)
		ctx.Send(r.owner, &replicaReady{partition: r.partition.TP.Partition, run: r.run, err: msg.err})
		return
	}
	r.takeProducers(msg.producers)
	if r.follower == nil { // see yieldsToRestart and yieldsToTier
		r.behavior.Become(r.waiting)
	} else {
		r.behavior.Become(r.following)
		r.performFollower(r.follower.Truncated(r.followerLog()))
	}
	r.takeRole(ctx)
}
