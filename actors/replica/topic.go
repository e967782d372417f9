package replica

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// topicActor supervises the replicas of one topic on this broker. It spawns them and gives them their roles. When a
// replica actor stops, the topic actor answers the waiting producers, closes the log, and spawns the next replica
// actor. After several failures in a row, the topic actor pauses before it spawns each new replica actor.
//
// A replica actor never leads in a leader epoch in which an earlier replica actor has led. So the topic actor asks the
// controller for a new epoch, and does not send becomeLeader before the metadata image has that epoch.
type topicActor struct {
	topicConfig
	slots    map[int32]*slot
	running  map[string]*slot // the slots with a replica actor, by its name
	stopping bool
	deleting bool
}

// topicConfig lists what a topic actor needs.
type topicConfig struct {
	name       string
	id         wire.TopicID
	sys        *system.System
	broker     *actor.PID
	proposals  *actor.PID
	partitions *Partitions
	spawn      func(r replicaConfig, name string) (*actor.PID, error)
	background func(func()) // runs blocking work outside of all actors
	// newEpoch asks the controller for a leader epoch above the given one. Another goroutine then calls done. The new
	// epoch arrives with a new metadata image.
	newEpoch func(partition int32, after wire.LeaderEpoch, done func(error))
	metrics  *Metrics
	logger   *slog.Logger
}

// slot is one partition of the topic on this broker.
type slot struct {
	assignment   assignment
	run          uint64           // number of the last replica actor of this slot
	pid          *actor.PID       // nil while there is no replica actor
	leadEpoch    wire.LeaderEpoch // highest epoch in which a replica actor of this slot was made the leader
	earlierEpoch wire.LeaderEpoch // value of leadEpoch when the present replica actor was spawned
	roleEpoch    wire.LeaderEpoch // highest epoch in which a replica actor of this slot was made the leader or a follower
	refilling    bool             // the replica actor is being stopped because its log is damaged: see beginRefill
	restarts     int              // failures in a row
	since        time.Time        // start of the present replica actor
	offline      bool             // the directory or the log is unusable
	closing      bool             // the replica actor has ended, but its log is still in use
	gone         bool             // this broker no longer has a replica of the partition
	switching    *switchLog       // the move between log directories for which the replica is stopped, or nil
	next         *assignment      // assignment that gives the partition back to this broker; applied after the old log is deleted
}

// assignment is the state of one partition in the image, with all that its replica on this broker needs to know.
type assignment struct {
	partition  *Partition
	dir        *storage.Dir
	leadership replica.Leadership
	leader     wire.BrokerID
	leads      bool                          // this broker's replica must lead
	replicas   []*actor.PID                  // parallel to leadership.Replicas; nil for this broker and for unregistered brokers
	throttles  map[wire.BrokerID][]*throttle // limits for the followers that are throttled
	yielding   []wire.BrokerID               // see yieldingReplicas
	log        storage.LogConfig
	tier       *tier.Head                // nil unless the partition is tiered
	mirror     *mirror.Topic             // nil unless the topic is or was mirrored
	condition  metadata.ReplicaCondition // condition of this broker's replica, according to the image
	superseded bool                      // another replica leads, and this broker's replica is in neither the ISR nor the ELR
	fill       func(*Filling)            // fills the log from a backup before the replica uses it; nil unless the partition is being restored
	resumed    *switchLog                // a move between log directories that must end before the first replica actor starts, or nil
}

// awaitsTier reports whether the replica must not lead yet, because the end of the tier is unknown.
func (a *assignment) awaitsTier() bool { return a.tier != nil && a.tier.Doubted }

// leaderPID returns the leading replica actor if it is on another broker, or nil.
func (a *assignment) leaderPID() *actor.PID {
	for i, id := range a.leadership.Replicas {
		if id == a.leader {
			return a.replicas[i]
		}
	}
	return nil
}

// topicChanged has the partitions that are new or have changed, and the ones that this broker no longer has.
type topicChanged struct {
	assignments []assignment
	gone        []int32
}

// topicStop stops the replicas of the topic on this broker. If the field "delete" is set, their logs are deleted.
type topicStop struct{ delete bool }

// dirOffline reports that a log directory has failed. This broker can no longer use the partitions in it.
type dirOffline struct{ dir *storage.Dir }

// replicaRuns is the number of the newest replica actor in this process. A follower sends the number of its replica actor to the
// leader, and the leader's messages contain this number. So a follower can ignore the messages for an earlier replica actor.
var replicaRuns atomic.Uint64

// epochPause is how long to wait before the controller is asked again for a leader epoch.
const epochPause = 100 * time.Millisecond

// Receive implements actor.Actor.
func (t *topicActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *topicChanged:
		for _, a := range msg.assignments {
			t.onAssignment(ctx, a)
		}
		for _, number := range msg.gone {
			t.onGone(ctx, number)
		}
	case *replicaReady:
		t.onReplicaReady(ctx, msg)
	case *conditionChanged:
		t.onConditionChanged(ctx, msg)
	case *truncationRefused:
		ctx.Send(t.broker, msg)
	case *actor.Terminated:
		t.onTerminated(ctx, msg.Who)
	case *logClosed:
		t.onLogClosed(ctx, msg)
	case *switchLog:
		t.onSwitchLog(ctx, msg)
	case *logSwitched:
		t.onLogSwitched(ctx, msg)
	case *respawnTick:
		t.onRespawnTick(ctx, msg)
	case *dirOffline:
		t.onDirOffline(ctx, msg.dir)
	case *epochAsked:
		t.onEpochAsked(ctx, msg)
	case *topicStop:
		t.onStop(ctx, msg)
	}
}

func (t *topicActor) onAssignment(ctx actor.Context, a assignment) {
	if t.stopping {
		return
	}
	number := a.partition.TP.Partition
	s := t.slots[number]
	if s != nil && s.gone {
		s.next = new(a)
		return
	}
	if s == nil {
		if t.slots == nil {
			t.slots, t.running = make(map[int32]*slot), make(map[string]*slot)
		}
		s = &slot{assignment: a, leadEpoch: wire.NoEpoch, earlierEpoch: wire.NoEpoch, roleEpoch: wire.NoEpoch, switching: a.resumed}
		t.slots[number] = s
		if s.switching != nil {
			t.runSwitch(ctx, s, nil)
		} else {
			t.spawnReplica(ctx, s)
		}
		return
	}
	a.dir = s.assignment.dir // the topic actor learns of a move before the Host
	s.assignment = a
	if !a.leads && !t.partitions.servesAsFollower(a.partition.TP.Topic, number) {
		a.partition.wakeAll() // wakes the waiting consumers, because a follower that is not in sync does not serve them
	}
	if s.pid != nil && !t.beginRefill(ctx, s) {
		t.examine(ctx, s)
		ctx.Send(s.pid, &configure{log: a.log, minISR: a.leadership.MinISR, tier: a.tier})
		t.giveRole(ctx, s)
	}
}

// giveRole makes a replica lead or follow, as the image says. If an earlier replica actor has led in the image's leader
// epoch, the replica does not lead before the image has a newer epoch.
func (t *topicActor) giveRole(ctx actor.Context, s *slot) {
	a := &s.assignment
	if s.pid != nil {
		s.roleEpoch = max(s.roleEpoch, a.leadership.LeaderEpoch)
	}
	switch {
	case s.pid == nil:
	case !a.leads:
		a.partition.depose(wire.LeaderHint{Broker: a.leader, LeaderEpoch: a.leadership.LeaderEpoch})
		ctx.Send(s.pid, &becomeFollower{leadership: a.leadership, leader: a.leader, pid: a.leaderPID(), yielding: a.yielding})
	case a.awaitsTier():
	case a.leadership.LeaderEpoch > s.earlierEpoch:
		s.leadEpoch = max(s.leadEpoch, a.leadership.LeaderEpoch)
		ctx.Send(s.pid, &becomeLeader{
			leadership: a.leadership, replicas: a.replicas, throttles: a.throttles, yielding: a.yielding, tier: a.tier, mirror: a.mirror,
		})
	}
}

func (t *topicActor) onRespawnTick(ctx actor.Context, msg *respawnTick) {
	s := t.slots[msg.partition]
	switch {
	case s == nil || s.run != msg.run || s.closing || s.gone || t.stopping:
	case s.pid == nil:
		t.spawnReplica(ctx, s)
	default:
		t.askEpoch(ctx, s)
	}
}

func (t *topicActor) spawnReplica(ctx actor.Context, s *slot) {
	if t.stopping || s.offline || s.pid != nil {
		return
	}
	s.run++
	s.since, s.earlierEpoch, s.refilling = t.sys.Now(), s.leadEpoch, false
	a := s.assignment
	a.log.Refill = s.refills()
	a.partition.begin(s.run)
	a.partition.tier.Store(a.tier)
	self, send, run, number := ctx.Self(), t.sys.Send, s.run, a.partition.TP.Partition
	logger := t.logger.With("partition", number)
	pid, err := t.spawn(replicaConfig{
		partition: a.partition, run: s.run, sys: t.sys, owner: self,
		open: func(hooks logHooks, opened func(*logOpened)) {
			hooks.damaged = func() { send(self, &conditionChanged{number, run}) }
			openLog(t.sys, a, run, hooks, logger, opened, func(closed *logClosed) { send(self, closed) })
		},
		proposals: t.proposals, partitions: t.partitions,
		identity: replicaRuns.Add(1), metrics: t.metrics, logger: logger,
	}, NameOf(a.partition.TP))
	if err != nil {
		logger.Error("replica cannot be spawned", "err", err)
		a.partition.adopt(s.run, nil)
		a.partition.disown()
		t.failReplica(ctx, s, wire.Errorf(wire.KafkaStorageError, "the replica cannot be started"))
		return
	}
	s.pid, t.running[pid.Id] = pid, s
	a.partition.actor.Store(pid)
	ctx.Watch(pid)
	if a.fill != nil { // filling can take hours, and neither the start of the broker nor an answer waits for it
		ctx.Send(t.broker, &partitionReady{tp: a.partition.TP})
	}
	t.giveRole(ctx, s)
	t.askEpoch(ctx, s)
}

// askEpoch asks the controller for a leader epoch above that of earlier replica actors, unless the image has one.
func (t *topicActor) askEpoch(ctx actor.Context, s *slot) {
	if s.earlierEpoch == wire.NoEpoch || !s.assignment.leads || s.assignment.leadership.LeaderEpoch > s.earlierEpoch {
		return
	}
	self, send, asked := ctx.Self(), t.sys.Send, &epochAsked{partition: s.assignment.partition.TP.Partition, run: s.run}
	t.newEpoch(asked.partition, s.leadEpoch, func(err error) {
		asked.err = err
		send(self, asked)
	})
}

// onEpochAsked asks again after a pause, if the controller could not be reached. Any other error means that the
// controller has newer metadata of the partition or of this broker. This metadata arrives with a later image, so the
// topic actor does not ask again.
func (t *topicActor) onEpochAsked(ctx actor.Context, msg *epochAsked) {
	s := t.slots[msg.partition]
	if msg.err == nil || s == nil || s.run != msg.run || s.pid == nil || t.stopping {
		return
	}
	t.logger.Warn("controller has not granted a new leader epoch", "partition", msg.partition, "leader_epoch", s.leadEpoch, "err", msg.err)
	if !wire.Code(msg.err).Retriable() || errors.Is(msg.err, wire.FencedLeaderEpoch) {
		return
	}
	t.sys.SendAfter(epochPause, ctx.Self(), &respawnTick{partition: msg.partition, run: s.run})
}

func (t *topicActor) onReplicaReady(ctx actor.Context, msg *replicaReady) {
	s := t.slots[msg.partition]
	if s == nil || s.run != msg.run || s.pid == nil || s.offline || t.stopping {
		return // the replica actor has ended or is being stopped, so it must not get batches
	}
	if msg.err != nil {
		t.failReplica(ctx, s, wire.Errorf(wire.KafkaStorageError, "the log of the partition cannot be opened"))
		return
	}
	t.examine(ctx, s)
	if msg.lost {
		ctx.Send(t.broker, &tailLost{tp: s.assignment.partition.TP})
		return
	}
	if s.assignment.leads && !s.assignment.awaitsTier() {
		if msg.epoch < s.assignment.leadership.LeaderEpoch {
			return // the log is open, but the replica does not lead yet; it sends another replicaReady once it leads
		}
		s.assignment.partition.admission.open(s.pid)
	}
	ctx.Send(t.broker, &partitionReady{tp: s.assignment.partition.TP})
}

// failReplica takes this broker's replica of a partition offline, because it cannot be used. It informs the broker
// actor, which reports the failure to the controller.
func (t *topicActor) failReplica(ctx actor.Context, s *slot, why error) {
	t.takeOffline(ctx, s, why)
	ctx.Send(t.broker, &replicaLost{tp: s.assignment.partition.TP})
}

// takeOffline stops the replica of a partition. The replica stays offline until the broker restarts.
func (t *topicActor) takeOffline(ctx actor.Context, s *slot, why error) {
	s.offline = true
	t.sys.RecordFailure(NameOf(s.assignment.partition.TP), wire.Sentence(why))
	s.assignment.partition.admission.refuse(why, wire.NoHint)
	if s.pid != nil {
		ctx.Stop(s.pid)
	}
}

func (t *topicActor) onTerminated(ctx actor.Context, who *actor.PID) {
	s := t.running[who.Id]
	if s == nil {
		return
	}
	delete(t.running, who.Id)
	number := s.assignment.partition.TP.Partition
	p, run := s.assignment.partition, s.run
	s.pid = nil
	p.actor.Store(nil)
	if !s.offline {
		p.admission.refuse(wire.NotLeaderOrFollower, wire.NoHint)
	}
	log, opening := p.disown()
	if s.switching != nil {
		t.runSwitch(ctx, s, log)
		return
	}
	if !t.stopping && !s.offline && !s.gone {
		t.metrics.replicaStopped()
		t.logger.Warn("replica stopped", "partition", number)
	}
	s.closing = true
	if opening {
		return // the goroutine that opens the log closes it
	}
	self, assigned := ctx.Self(), s.assignment
	t.background(func() {
		removed := log != nil && closeOrDelete(assigned, log, t.logger)
		t.sys.Send(self, &logClosed{partition: number, run: run, removed: removed})
	})
}

// closeOrDelete closes a log that no actor uses any more, or deletes it if its partition was deleted. It blocks, so it
// must not run in an actor.
func closeOrDelete(a assignment, log *storage.Log, logger *slog.Logger) (removed bool) {
	if !a.partition.deleted.Load() {
		closeLog(log, logger)
		return false
	}
	if err := a.dir.DeleteLog(log); err != nil {
		logger.Warn("log was not deleted", "err", err)
	}
	return true
}

func (t *topicActor) onLogClosed(ctx actor.Context, msg *logClosed) {
	s := t.slots[msg.partition]
	if s == nil || s.run != msg.run {
		return
	}
	s.closing = false
	if t.stopping || s.gone {
		t.endSlot(ctx, msg.partition, s, msg.removed)
		return
	}
	if s.offline {
		return
	}
	if s.restarts = t.sys.FailuresInRow(s.restarts, s.since); s.restarts == 1 {
		t.spawnReplica(ctx, s)
		return
	}
	t.sys.SendAfter(system.RespawnPause(s.restarts), ctx.Self(), &respawnTick{partition: msg.partition, run: s.run})
}

func (t *topicActor) onDirOffline(ctx actor.Context, dir *storage.Dir) {
	for _, s := range t.slots {
		if s.assignment.dir == dir && !s.offline {
			t.takeOffline(ctx, s, wire.Errorf(wire.KafkaStorageError, "the log directory %s is offline", dir.Path()))
			// The partition cannot be used any more, so the broker actor must not wait for it.
			ctx.Send(t.broker, &partitionReady{tp: s.assignment.partition.TP})
		}
	}
}

func (t *topicActor) onStop(ctx actor.Context, msg *topicStop) {
	t.stopping, t.deleting = true, msg.delete
	why := error(wire.NotLeaderOrFollower)
	if msg.delete {
		why = wire.UnknownTopicOrPartition
	}
	for number, s := range t.slots {
		t.stopSlot(ctx, number, s, why)
	}
	t.stopIfDone(ctx)
}

// onGone stops a partition that this broker no longer has a replica of, and deletes its log.
func (t *topicActor) onGone(ctx actor.Context, number int32) {
	s := t.slots[number]
	if s == nil || t.stopping {
		return
	}
	s.gone = true
	t.stopSlot(ctx, number, s, wire.NotLeaderOrFollower)
}

// stopSlot stops a partition, and answers the waiting producers with an error. It also drops slot.next, the assignment that
// waits until the old log is deleted.
func (t *topicActor) stopSlot(ctx actor.Context, number int32, s *slot, why error) {
	if s.next != nil {
		s.next.partition.admission.refuse(why, wire.NoHint)
		s.next = nil
	}
	s.assignment.partition.deleted.Store(t.deleting || s.gone)
	s.assignment.partition.admission.refuse(why, wire.NoHint)
	if s.pid != nil {
		ctx.Stop(s.pid)
	} else if !s.closing {
		t.endSlot(ctx, number, s, false) // the partition is offline, or waits for its next replica actor
	}
}

// endSlot removes a partition whose log is no longer used. If the partition was deleted, but its log is still on the
// disk, endSlot first deletes the log.
func (t *topicActor) endSlot(ctx actor.Context, number int32, s *slot, removed bool) {
	if !t.deleting && !s.gone || removed {
		delete(t.slots, number)
		if s.next != nil {
			t.onAssignment(ctx, *s.next)
		}
		t.stopIfDone(ctx)
		return
	}
	s.closing = true
	self, a, run := ctx.Self(), s.assignment, s.run
	t.background(func() {
		if err := a.dir.RemoveLog(a.ref()); err != nil {
			t.logger.Warn("log was not deleted", "partition", number, "err", err)
		}
		t.sys.Send(self, &logClosed{partition: number, run: run, removed: true})
	})
}

func (t *topicActor) stopIfDone(ctx actor.Context) {
	if len(t.slots) == 0 && t.stopping {
		ctx.Stop(ctx.Self())
	}
}
