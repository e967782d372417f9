package replica

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func (r *replicaActor) leading(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *produceMsg:
		r.onProduce(msg)
	case *wire.Appended:
		r.onAppended(msg)
	case *logSynced:
		r.onLogSynced(msg)
	case *wire.Position:
		r.onPosition(msg)
	case *room:
		r.onRoom(msg)
	case *catchUpRead:
		r.onCatchUpRead(msg)
	case *resetPrepared:
		r.onResetPrepared(msg)
	case *grant:
		r.onGrant(msg)
	case *announceTick:
		r.onAnnounceTick(msg)
	case *leaderTick:
		r.onLeaderTick(msg)
	case *system.LinkUp:
		r.onLinkUp(msg)
	case *system.LinkDown:
		r.onLinkDown(msg)
	case *system.LinkRoom:
		r.onLinkRoom(msg)
	case *deadlineTick:
		r.onDeadline()
	case *partitionsAdded:
		r.onPartitionsAdded(msg)
	case *askAgainTick:
		r.onAskAgainTick(msg)
	case *stopServing:
		r.failParked(errUnconfirmed, wire.NoHint)
	case *applyRetention:
		r.onApplyRetention()
	case *mirrorStart:
		r.onMirrorStart(msg)
	case *orphansTick:
		r.abortOrphans()
	case *deleteRecords:
		r.onDeleteRecords(msg)
	default:
		if !r.shares.receive(msg) {
			r.waiting(ctx)
		}
	}
}

// onBecomeLeader begins a leader epoch, or applies changes within the present one. No other function makes this
// replica a leader.
func (r *replicaActor) onBecomeLeader(ctx actor.Context, msg *becomeLeader) {
	r.clearLoss(msg.leadership.ISR)
	epoch := msg.leadership.LeaderEpoch
	if r.leader != nil && epoch == r.epoch {
		r.mirror = msg.mirror
		r.acceptStart()
		begun := r.streams.follow(msg, r.partitions.linkRoom)
		r.perform(r.leader.Changed(msg.leadership, r.sys.Now()))
		r.log.KeepDeletions(r.leader.Needed())
		r.followTier(msg.tier)
		r.publish() // the replicas that could be elected instead of this one may have changed
		r.reportLinked(begun)
		return
	}
	if epoch <= r.epoch {
		return
	}
	r.leave(wire.NoHint)
	if r.yieldsToRestart(msg) || r.yieldsToTier(msg) {
		return
	}
	r.epoch, r.mirror = epoch, msg.mirror
	r.acceptStart()
	var effects replica.Effects
	r.leader, effects = newLeader(r.sys.Recordings, msg.leadership, replica.LogState{
		Start: r.log.StartOffset(), End: r.log.EndOffset(), Flushed: r.log.FlushedOffset(),
		HighWatermark: r.log.CheckpointedHighWatermark(),
	}, r.sys.Now())
	r.guards = replica.NewGuards[*produceMsg](r.producers, int(r.partitions.BytesInFlight/guardedShare))
	r.shares.lead(epoch)
	r.behavior.Become(r.leading)
	r.streams.tick = system.Alarm{Sys: r.sys, Actor: r.self, Message: &leaderTick{epoch}, MinPause: minTickPause}
	r.streams.announce = system.Alarm{Sys: r.sys, Actor: r.self, Message: &announceTick{epoch}}
	_ = r.streams.follow(msg, r.partitions.linkRoom) // without reportLinked: perform sends Probes, and so notices which followers have no link
	r.publish()
	r.perform(effects)
	r.abortOrphans()
	r.followTier(msg.tier)
	r.logger.Info("became leader", "leader_epoch", epoch, "leo", r.log.EndOffset(), "hw", r.leader.HighWatermark(), "isr", msg.leadership.ISR)
	ctx.Send(r.owner, &replicaReady{partition: r.partition.TP.Partition, run: r.run, epoch: epoch})
}

// publish updates the view that readers see, and wakes the fetches that can read more records.
func (r *replicaActor) publish() {
	start, highWatermark := r.logStart(), r.leader.HighWatermark()
	r.partition.Show(&LeaderView{
		Log: r.log, LeaderEpoch: r.leader.LeaderEpoch(), OpenTransactions: int32(r.producers.OpenTransactions()),
		Start: start, HighWatermark: highWatermark, LastStable: r.lastStable(start, highWatermark), CaughtUp: r.leader.CaughtUp(),
		Lacking: r.leader.Lacking(), successors: r.leader.Successors(), mirror: r.mirror,
	})
	r.shares.offsetsMoved()
}

func (r *replicaActor) onPosition(m *wire.Position) {
	// From here on, compaction keeps the deletions that this follower lacks, in case the leader matches its log.
	r.leader.SetPurged(r.log.KeepDeletions(min(r.leader.Needed(), m.LogEndOffset)))
	r.perform(r.leader.Positioned(m, epochsOf(r.log), r.sys.Now()))
	r.log.KeepDeletions(r.leader.Needed())
	if view := r.partition.view.Load(); !slices.Equal(view.Lacking, r.leader.Lacking()) {
		r.publish()
	}
}

// onProduce appends a batch, or answers with an error. settle decides when the producer gets its acknowledgement.
func (r *replicaActor) onProduce(m *produceMsg) {
	err := r.admit(m)
	if m.enlists != nil {
		r.onEnlist(m, err)
		return
	}
	if err == nil && r.mirror != nil && r.produceMirrored(m) {
		return
	}
	var head record.Header
	if err == nil {
		head, err = record.ParseHeader(m.Batches)
	}
	if err == nil && head.HasProducer() {
		var settled bool
		if settled, err = r.checkProducer(m, &head); settled {
			return
		}
	}
	var end wire.Offset
	if err == nil {
		m.base, end, err = r.append(m)
	}
	if err != nil {
		r.refuse(m, err)
		return
	}
	if head.HasProducer() {
		head.BaseOffset = m.base
		r.producerAppended(m, &head)
	}
	r.accounted = end
	r.partition.appended.led(&head, int64(end-m.base), m.bytes)
	effects := r.leader.Appended(end, r.sys.Now())
	r.pushTail(m, end)
	m.Buffer.Release()
	r.perform(effects)
	r.settle(m, end)
}

// append appends a batch to the log. The batch may wait in memory only if its answer waits for the fsync.
func (r *replicaActor) append(m *produceMsg) (base, end wire.Offset, err error) {
	if r.leader.AnswersAfterFlush(m.Acks) {
		return r.log.AppendToTail(m.Batches, r.leader.LeaderEpoch())
	}
	return r.log.Append(m.Batches, r.leader.LeaderEpoch())
}

// refuse answers a batch that was not appended.
func (r *replicaActor) refuse(m *produceMsg, why error) {
	m.Buffer.Release()
	r.metrics.refuse(wire.Code(why))
	r.partition.appended.refused.Add(1)
	m.answer(refused(why, wire.NoHint))
}

// checkProducer validates a batch of an idempotent or transactional producer. It returns true if the caller must not
// append m, for one of two reasons. Either m is a duplicate, which gets the same answer as the original batch. Or m
// would open a transaction, and first has to wait for the coordinator.
func (r *replicaActor) checkProducer(m *produceMsg, head *record.Header) (settled bool, err error) {
	if head.Control() {
		return false, r.checkMarker(m, head)
	}
	b := batchOf(head)
	if b.Transactional {
		b.Version = m.TransactionVersion
		if held, err := r.guard(m, b); held || err != nil {
			return held, err
		}
	}
	duplicate, isDuplicate, err := r.producers.Check(b)
	if isDuplicate && !r.leader.AnswersAfterFlush(m.Acks) {
		if err := r.log.WriteTail(); err != nil { // the original may have had other acks
			return false, err
		}
	}
	if isDuplicate && !planted.DuplicateAppended {
		m.Buffer.Release()
		r.metrics.duplicate()
		m.base = duplicate.LastOffset - wire.Offset(duplicate.OffsetDelta)
		if planted.DuplicateOffsetOffByOne {
			m.base++
		}
		r.settle(m, duplicate.LastOffset+1)
		return true, nil
	}
	return false, err
}

// admit returns an error if a batch must not be appended. A leader that may have been replaced rejects batches of
// clients. Such a leader still accepts batches of coordinators: it acknowledges them only after they are committed, and a replaced
// leader cannot commit them.
func (r *replicaActor) admit(m *produceMsg) error {
	if m.trusted && m.epoch != wire.NoEpoch && m.epoch != r.leader.LeaderEpoch() {
		return wire.Errorf(wire.FencedLeaderEpoch, "the batch is for leader epoch %d, but the present one is %d", m.epoch, r.leader.LeaderEpoch())
	}
	if !m.trusted && !r.serves() {
		return errUnconfirmed
	}
	if err := r.sys.Image.Load().CheckUnowned(r.partition.Topic); err != nil && !m.trusted {
		return err
	}
	return r.leader.Admit(m.Acks)
}

// serves returns whether this leader may answer clients.
func (r *replicaActor) serves() bool {
	return r.partitions.serves(r.partition, r.partition.view.Load())
}

// perform carries out the effects that a method of replica.Leader has returned. The order is fixed: persist, publish and
// answer, send, propose, and set the timers.
func (r *replicaActor) perform(effects replica.Effects) {
	if effects.Sync {
		r.log.RequestSync()
	}
	if effects.Advanced {
		r.advanced(effects.HighWatermark)
	}
	for _, m := range effects.Send {
		r.sendTo(m)
	}
	if effects.Stream {
		r.streamAll()
	}
	if effects.Propose != nil {
		r.propose(effects.Propose)
	}
	r.streams.arm(r, effects.Announce)
}

func (r *replicaActor) propose(p *replica.Proposal) {
	if p != r.proposed { // a new proposal, not a repetition of the last one
		r.proposed = p
		if alone := r.leader.AloneAt(); !alone.IsZero() {
			r.partition.confirm(&alone)
		}
		// The actor "inquiries" asks the replicas in the view whether this broker still leads. The controller may elect a new
		// member of the ISR as leader at once. So the view must name this member before the controller gets the proposal.
		r.publish()
		r.logger.Info("proposing ISR change", "leader_epoch", p.LeaderEpoch, "joining", p.Joining, "leaving", p.Leaving)
	}
	r.sys.Send(r.proposals, &proposeISR{tp: r.partition.TP, proposal: p})
}

// onLogSynced passes the new flushed offset to replica.Leader. If the fsync has failed, the log directory is offline, and
// all batches without an acknowledgement get an error.
func (r *replicaActor) onLogSynced(msg *logSynced) {
	if msg.generation != r.generation {
		return
	}
	if msg.lent && len(r.shares.windows) > 0 { // share groups may read the log when the high watermark advances
		r.sys.Send(r.self, &logSynced{generation: msg.generation, upTo: msg.upTo, err: msg.err})
		return
	}
	if msg.err != nil {
		r.failParked(wire.Errorf(wire.KafkaStorageError, "the log directory is offline"), wire.NoHint)
		return
	}
	r.perform(r.leader.Synced(msg.upTo))
	r.acknowledgeUpTo(&r.flushing, msg.upTo)
}

func (r *replicaActor) onApplyRetention() {
	now, below := r.sys.Now(), r.leader.HighWatermark()
	if r.partition.Tier() != nil {
		below = r.removable(r.log.RetentionEnd(now, below))
	}
	start, _, err := r.log.ApplyRetention(now, below)
	if err != nil {
		r.logger.Error("retention failed", "err", err)
		return
	}
	r.startMoved(start)
}

func (r *replicaActor) onDeleteRecords(msg *deleteRecords) {
	before, err := r.checkDelete(msg.before)
	if err == nil && r.partition.Tier() != nil {
		msg.reply <- deletedRecords{trim: r.trimOrder(msg.before)}
		return
	}
	if err == nil {
		err = r.log.AdvanceStart(before)
	}
	if err != nil {
		msg.reply <- deletedRecords{start: wire.NoOffset, err: err}
		return
	}
	r.startMoved(before)
	msg.reply <- deletedRecords{start: before}
}

// checkDelete returns the offset below which records are to be deleted, or an error if they must not be deleted.
func (r *replicaActor) checkDelete(before wire.Offset) (wire.Offset, error) {
	switch owned := r.sys.Image.Load().CheckUnowned(r.partition.Topic); {
	case !r.serves():
		return wire.NoOffset, errUnconfirmed
	case owned != nil:
		return wire.NoOffset, owned
	case r.mirror.ReadOnly():
		return wire.NoOffset, r.mirror.Refusal(r.partition.Topic)
	case !r.log.Config().Delete:
		return wire.NoOffset, wire.Errorf(wire.PolicyViolation,
			"topic %s is only compacted: write a record without a value for each key to delete, or add delete to its cleanup.policy", r.partition.Topic)
	}
	return r.leader.CheckDelete(before)
}

func (r *replicaActor) startMoved(start wire.Offset) {
	if start > r.leader.LogStartOffset() {
		r.perform(r.leader.StartMoved(start))
		r.publish()
	}
}
