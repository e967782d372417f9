package sim

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// replicaActor takes the place of the real replica actor. It passes events to replica.Leader or replica.Follower, and carries out
// the effects that they return. A mutant (a deliberate bug) disables one of the rules by changing these events or effects.
type replicaActor struct {
	w         *World
	process   *process
	partition int
	run       uint64
	log       *log

	epoch     wire.LeaderEpoch // highest leader epoch in which the replica led or followed
	leaderID  wire.BrokerID
	watermark wire.Offset
	leader    *replica.Leader   // nil unless the replica leads
	follower  *replica.Follower // nil unless the replica follows
	ledBefore bool              // an earlier actor of this replica led in this epoch
	confirmed bool              // the broker's metadata image has reached this epoch

	inquiryConfirmed time.Time // start of the newest inquiry that has confirmed this leader (inquiry.go)

	imageChanged bool          // a new metadata image has arrived during a truncation, and must be applied after it
	nextTick     time.Duration // zero if no tick is scheduled
	announcing   time.Duration // delay of the scheduled call of announce, or 0

	producers *replica.Producers
	parked    replica.Parked[*request]
	mutated   mutation
}

func (r *replicaActor) machine() *machine { return r.process.machine }

func (r *replicaActor) note(format string, args ...any) {
	if r.w.Traced() {
		r.w.note(r.machine(), "p%d: "+format, append([]any{r.partition}, args...)...)
	}
}

// running reports whether the actor still runs. Late events of a stopped actor must be dropped.
func (r *replicaActor) running() bool {
	return !r.process.Dead && r.process.replicas[r.partition] == r
}

func (r *replicaActor) stop() {
	r.log.checkpoint = r.w.lateCheckpoint(r.log.checkpoint, r.watermark)
	r.leader, r.follower = nil, nil
}

// lead starts to lead in a new epoch.
func (r *replicaActor) lead(leadership replica.Leadership) {
	r.note("leads in epoch %d, ISR %v", leadership.LeaderEpoch, leadership.ISR)
	r.epoch, r.leaderID, r.ledBefore = leadership.LeaderEpoch, r.machine().id, false
	r.follower, r.mutated, r.log.startLost = nil, mutation{}, false
	r.w.truths[r.partition].addLeader(r)
	r.loadProducers()
	c := &r.log.cache
	state := replica.LogState{Start: c.start, End: c.end, Flushed: r.log.flushed, HighWatermark: r.watermark}
	var effects replica.Effects
	if r.w.mutant == NoEpochStartCheck {
		// This mutant hides the records above the high watermark from the new leader, and then adds them as if they
		// were new. So followers can join the ISR without them.
		committed := replica.LogState{Start: c.start, End: r.watermark, Flushed: min(r.log.flushed, r.watermark), HighWatermark: r.watermark}
		r.leader, effects = replica.NewLeader(r.mutateLeadership(leadership), committed, r.machine().clock())
		r.perform(effects)
		effects = r.leader.Appended(c.end, r.machine().clock())
		r.perform(r.leader.Synced(r.log.flushed))
	} else {
		r.leader, effects = replica.NewLeader(r.mutateLeadership(leadership), state, r.machine().clock())
	}
	r.watermark = r.leader.HighWatermark()
	for _, other := range r.w.machines {
		if other != r.machine() && r.process.linked[other.id] == 0 {
			r.leader.LinkDown(other.id)
		}
	}
	r.perform(effects)
}

// follow starts to follow a leader in a new epoch. The leader is wire.NoBroker if there is none.
func (r *replicaActor) follow(leader wire.BrokerID, epoch wire.LeaderEpoch, confirmed bool) {
	if leader == wire.NoBroker {
		r.note("follows no leader in epoch %d", epoch)
	} else {
		r.note("follows broker %d in epoch %d", leader, epoch)
	}
	r.failParked()
	r.epoch, r.leaderID, r.ledBefore, r.leader, r.confirmed = epoch, leader, false, nil, confirmed
	if r.w.mutant == TruncateToHighWatermark {
		r.log.truncateAtOnce(r.watermark)
	}
	r.newFollower()
}

// newFollower creates a replica.Follower. The new Follower does not know yet whether its log matches the leader's log.
func (r *replicaActor) newFollower() {
	var effects replica.FollowerEffects
	confirmed := r.confirmed || r.w.mutant == JoinBeforeImage
	r.follower, effects = replica.NewFollower(r.self(), r.leaderID, r.epoch, r.followerLog(), !r.w.profile.Replicated, confirmed)
	r.watermark = r.follower.HighWatermark()
	r.performFollowing(effects)
}

func (r *replicaActor) self() replica.Self {
	return replica.Self{
		Topic: r.w.topic, Partition: int32(r.partition),
		Broker: r.machine().id, Incarnation: r.process.incarnation, Run: r.run,
	}
}

func (r *replicaActor) followerLog() replica.FollowerLog {
	c := &r.log.cache
	return replica.FollowerLog{
		Start: c.start, End: c.end, Flushed: r.log.flushed, HighWatermark: r.watermark, LastEpoch: c.lastEpoch(),
		StartLost: r.log.startLost,
	}
}

// changed passes a newer state of the partition to the leader.
func (r *replicaActor) changed(leadership replica.Leadership) {
	r.perform(r.leader.Changed(r.mutateLeadership(leadership), r.machine().clock()))
}

// requestEpoch asks the controller for a new leader epoch, because the actor that led in the present epoch has stopped. It
// repeats the request until the epoch changes.
func (r *replicaActor) requestEpoch(ledIn wire.LeaderEpoch) {
	if !r.running() || r.epoch != ledIn {
		return
	}
	r.process.command(metadata.ReplicaRestarted{
		Topic: r.w.topic, Partition: int32(r.partition), Broker: r.machine().id,
		Incarnation: r.process.incarnation, LeaderEpoch: ledIn,
	}, func(any) {})
	r.w.At(300*time.Millisecond, &r.process.Process, func() { r.requestEpoch(ledIn) })
}

func (r *replicaActor) receive(m wire.PeerMessage, batches []batch) {
	now := r.machine().clock()
	switch m := m.(type) {
	case *wire.Position:
		if r.leader != nil {
			r.perform(r.leader.Positioned(r.mutatePosition(m), &r.log.cache, now))
		}
		return
	case *wire.Appended:
		if r.leader != nil {
			r.perform(r.leader.Acknowledged(r.mutateAcknowledgement(m), now))
		}
		return
	}
	m = r.mutateLeaderMessage(m)
	sender, epoch := senderOf(m)
	if replica.Outranks(r.epoch, epoch) {
		if r.log.truncating {
			return // the leader repeats the message
		}
		r.follow(sender, epoch, false)
	}
	if r.follower == nil {
		return
	}
	switch m := m.(type) {
	case *wire.Probe:
		r.performFollowing(r.follower.Probe(m))
	case *wire.Truncate:
		r.performFollowing(r.follower.Truncate(m, &r.log.cache))
	case *wire.Append:
		r.onAppend(m, batches)
	}
}

// senderOf returns the sender of a leader's message, and its epoch.
func senderOf(m wire.PeerMessage) (wire.BrokerID, wire.LeaderEpoch) {
	switch m := m.(type) {
	case *wire.Probe:
		return m.Sender, m.LeaderEpoch
	case *wire.Truncate:
		return m.Sender, m.LeaderEpoch
	case *wire.Append:
		return m.Sender, m.LeaderEpoch
	}
	return wire.NoBroker, wire.NoEpoch
}

func (r *replicaActor) onAppend(m *wire.Append, batches []batch) {
	if r.w.mutant == AcknowledgeOwnEnd && r.appendAsRaft(m, batches) {
		return
	}
	apply, effects := r.follower.Append(m)
	r.performFollowing(effects)
	if !apply || len(batches) == 0 {
		return
	}
	c := &r.log.cache
	for _, b := range batches {
		if b.base < c.end && len(c.batches) > 0 || b.next() <= c.end {
			r.w.Violate("p%d: broker %d appends %+v to a log that ends at %d", r.partition, r.machine().id, b, c.end)
			return
		}
		c.append(b)
	}
	r.performFollowing(r.follower.Written(m, c.end, c.lastEpoch()))
}

// onSynced handles the end of a sync. It ignores a sync that began before a truncation, because the log has changed since then.
func (r *replicaActor) onSynced(generation int, upTo wire.Offset) {
	if !r.running() || generation != r.log.generation && r.w.mutant != SyncWithoutGeneration {
		return
	}
	r.log.flushed = max(r.log.flushed, min(upTo, r.log.cache.end))
	switch {
	case r.leader != nil:
		r.perform(r.leader.Synced(upTo))
	case r.follower != nil:
		r.performFollowing(r.follower.Synced(upTo))
	}
}

// performFollowing carries out the effects that a method of replica.Follower has returned.
func (r *replicaActor) performFollowing(effects replica.FollowerEffects) {
	if effects.Sync {
		r.requestSync()
	}
	if t := effects.Truncation; t != nil {
		r.truncate(t)
	}
	if effects.Refused { // no simulated fault gets a leader elected that lacks committed records
		r.w.Violate("p%d: broker %d is told to truncate below its high watermark %d", r.partition, r.machine().id, r.watermark)
	}
	if effects.StartAccepted {
		r.log.startLost = false
	}
	if effects.Advanced {
		r.watermark = effects.HighWatermark
	}
	if effects.LogStart != wire.NoOffset {
		r.log.cache.advanceStart(effects.LogStart)
	}
	if effects.Reply != nil {
		r.process.send(r.leaderID, r.mutateReply(effects.Reply), nil)
	}
}

func (r *replicaActor) truncate(t *replica.Truncation) {
	switch {
	case t.Reset:
		r.note("resets its log to %d", t.To)
		r.w.stats.Resets++
	case t.Below != wire.NoOffset:
		r.note("truncates its log to %d, below its high watermark %d: committed records are lost", t.To, t.Below)
	default:
		r.note("truncates its log to %d", t.To)
	}
	follower := r.follower
	r.requestTruncation(t, func() {
		if r.follower == follower && r.running() {
			r.performFollowing(follower.Truncated(r.followerLog()))
			r.watermark = follower.HighWatermark()
		}
		if r.imageChanged && r.running() {
			r.imageChanged = false
			r.process.apply(r.partition)
		}
	})
}

// loadProducers rebuilds the state of the producers from the log.
func (r *replicaActor) loadProducers() {
	r.producers = replica.NewProducers()
	for _, b := range r.log.cache.batches {
		r.producers.Appended(producerBatch(b), b.base, 0)
	}
}

func producerBatch(b batch) replica.Batch {
	return replica.Batch{Producer: b.producer, Sequence: b.sequence, Count: b.count}
}

// lateCheckpoint returns the high watermark that a stopped process leaves in its checkpoint. The checkpoint may be older than the
// last high watermark.
func (w *World) lateCheckpoint(before, now wire.Offset) wire.Offset {
	if now <= before {
		return now
	}
	return before + wire.Offset(w.Random.Int64N(int64(now-before)+1))
}
