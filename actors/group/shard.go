package group

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// groupShard has the groups whose records are in one partition of the offsets topic. Each group that clients use has
// a coordinator, which is a child actor of the shard.
//
//	coordinator --groupEmitted--> groupShard --Emit--> Runtime: one batch for all groups
//	                                                          |
//	waiting clients <-- answers <---- groupEmitted.Release <--'
//
// If a coordinator panics, the other groups continue. The records that the shard has already received from this
// coordinator are still appended. Later changes are lost, but no client has seen them. Once the records are committed,
// the shard reads the group from the log again.
type groupShard struct {
	table groupTable

	groups  *Groups
	runtime *coordinator.Runtime
	metrics *Metrics

	children     map[string]*groupRun // by actor id
	asleep       map[wire.GroupID]loadedGroup
	transactions groupsOfTransactions
	folds        []*groupRun // groups to read from the log again, once their last records are committed
	pauses       map[*groupRun]*time.Timer
	sweep        *time.Timer
}

// loadedGroup is a group that was loaded from the log and has no actor yet.
type loadedGroup struct {
	group   *group.Group
	effects group.Effects // effects of loading the group
}

// end ends a transaction in the group.
func (s *loadedGroup) end(ended *transactionEnded, now time.Time) {
	effects := s.group.EndTransaction(ended.producer, ended.commit, now)
	s.effects.Deadline, s.effects.Gone = effects.Deadline, effects.Gone
}

// openGroup asks for the coordinator of a group.
type openGroup struct {
	id    wire.GroupID
	reply chan<- openedGroup // of capacity 1
}

type openedGroup struct {
	run *groupRun
	err error
}

// sweepTick makes the shard start actors for unused groups that have work to do, for example to expire offsets.
type sweepTick struct{}

const (
	// maxGroups is the largest number of groups in a shard, so that clients cannot fill the memory with new groups.
	maxGroups = 500_000
	// sweepInterval is the time between two checks of the groups without an actor. Each check starts actors for the
	// groups with a deadline in the next two intervals, so no deadline is missed.
	sweepInterval = time.Minute
)

// topicsChanged reports a change of topics, partitions or ACLs that may concern groups; see changedTopics.
type topicsChanged struct{ topics group.TopicFilter }

// groupsConfigured reports that the configuration of groups has changed.
type groupsConfigured struct {
	only []wire.GroupID // nil: all groups
}

// groupEmitted is the result of one event in a group: the records to append, and the answers that wait for these
// records or for earlier ones.
type groupEmitted struct {
	run     *groupRun
	number  uint64 // how many messages with records the coordinator has sent, including this message
	records []group.Record
	pending *group.PendingCommit // offsets of a transaction, which are appended instead of records; or nil
	answers []heldAnswer
	states  []group.StateRequests // requests for the share coordinators; like the answers, these requests wait for the records
	gone    bool                  // the group is gone once the records are committed
}

// heldAnswer is an answer that must wait until records are committed.
type heldAnswer struct {
	to     chan<- wire.GroupReply // of capacity 1, and empty
	answer wire.GroupReply
}

func newGroupShard(g *Groups, r *coordinator.Runtime, metrics *Metrics) *groupShard {
	return &groupShard{
		table: groupTable{groups: make(map[wire.GroupID]*groupRun)}, groups: g, runtime: r, metrics: metrics,
		children: make(map[string]*groupRun), asleep: make(map[wire.GroupID]loadedGroup),
		transactions: make(groupsOfTransactions), pauses: make(map[*groupRun]*time.Timer),
	}
}

// Receive implements coordinator.State.
func (s *groupShard) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *groupEmitted:
		s.onEmitted(ctx, msg)
	case *openGroup:
		s.onOpen(ctx, msg)
	case *writeMarker:
		s.runtime.EmitMarker(ctx, msg.marker, &markerEmitted{msg, s})
	case *actor.Terminated:
		s.onTerminated(ctx, msg.Who)
	case *refoldTick:
		delete(s.pauses, msg.run)
		s.refold(ctx, msg.run)
	case *groupRefolded:
		s.onRefolded(ctx, msg)
	case *topicsChanged:
		s.onTopicsChanged(ctx, msg)
	case *groupsConfigured:
		s.onConfigured(ctx, msg)
	case *sweepTick:
		s.wake(ctx)
	case *reportAsleep:
		s.onReportAsleep(msg)
	default:
		s.runtime.Sys.UnknownMessage(s.runtime.Logger, msg)
	}
}

// Fold implements coordinator.State.
func (s *groupShard) Fold() coordinator.Fold { return newGroupsFold(s, "") }

// Loaded implements coordinator.State. A group without members usually gets no actor until a client uses it or its
// offsets expire.
func (s *groupShard) Loaded(ctx actor.Context, fold coordinator.Fold) {
	f := fold.(*groupsFold)
	s.table.mu.Lock()
	for id, found := range f.loaded {
		s.asleep[id] = found
		s.table.groups[id] = newGroupRun(id, groupAsleep, found.group.Listed())
	}
	s.table.mu.Unlock()
	s.transactions = f.transactions
	s.wake(ctx)
	s.runtime.Logger.Log(context.Background(), f.Level(), "groups loaded", "groups", len(f.loaded), "records", f.Records, "skipped", f.Skipped)
}

// Committed implements coordinator.State. If a coordinator has failed, its group can be read again once all its records
// are committed.
func (s *groupShard) Committed(ctx actor.Context) { s.refoldAppended(ctx) }

// Stopping implements coordinator.State.
func (s *groupShard) Stopping() {
	s.table.each(func(run *groupRun) { run.End(wire.NotCoordinator) })
	for _, pause := range s.pauses {
		pause.Stop()
	}
	if s.sweep != nil {
		s.sweep.Stop()
	}
}

// onEmitted appends records. Answers without records are sent once the group's earlier records are committed.
func (s *groupShard) onEmitted(ctx actor.Context, msg *groupEmitted) {
	if s.children[msg.run.pid.Id] != msg.run || s.runtime.Shard.Over() {
		return // the coordinator has ended, and its clients have got an error
	}
	if msg.pending != nil {
		msg.run.lastBatch = coordinator.EmitTransactional(ctx, s.runtime, msg.pending.Records, &msg.pending.Of, &pendingEmitted{msg, s})
		s.metrics.emitted(msg.pending.Records)
		return
	}
	if len(msg.records) == 0 {
		s.runtime.After(ctx, msg.run.lastBatch, msg)
		return
	}
	msg.run.lastBatch = coordinator.Emit(ctx, s.runtime, msg.records, msg)
	s.metrics.emitted(msg.records)
	msg.records = nil
}

// Release implements coordinator.Effect. All records that the group has emitted up to this message are committed now.
func (e *groupEmitted) Release(ctx actor.Context) {
	e.run.committed.Store(e.number)
	if e.gone && !e.run.Over() {
		ctx.Send(e.run.pid, &groupSettled{})
	}
	for _, held := range e.answers {
		held.to <- held.answer
	}
	if len(e.states) > 0 && !e.run.Over() {
		ctx.Send(e.run.pid, &statesDue{requests: e.states})
	}
}

// wake starts an actor for each group that has records to append, or a deadline in the next two sweep intervals. If other
// groups still have no actor, wake schedules the next check.
func (s *groupShard) wake(ctx actor.Context) {
	soon := s.runtime.Sys.Now().Add(2 * sweepInterval)
	for id, sleeping := range s.asleep {
		due := sleeping.effects.Deadline
		if len(sleeping.effects.Records) > 0 || !due.IsZero() && due.Before(soon) {
			s.spawn(ctx, id, sleeping, 0)
		}
	}
	if len(s.asleep) > 0 {
		s.sweep = s.runtime.Sys.SendAfter(sweepInterval, ctx.Self(), &sweepTick{})
	}
}

// onOpen replies with the coordinator of a group, and starts one if there is none.
func (s *groupShard) onOpen(ctx actor.Context, msg *openGroup) {
	run := s.table.find(msg.id)
	switch {
	case !s.runtime.Shard.Loaded(), run != nil && run.state == groupRefolding:
		msg.reply <- openedGroup{err: wire.CoordinatorLoadInProgress}
	case run == nil && len(s.table.groups) >= maxGroups:
		msg.reply <- openedGroup{err: wire.Errorf(wire.CoordinatorNotAvailable, "the coordinator has %d groups already, and accepts no new ones", maxGroups)}
	case run == nil:
		msg.reply <- openedGroup{run: s.spawn(ctx, msg.id, loadedGroup{group: group.New(msg.id, s.groups.configOf(msg.id))}, 0)}
	case run.state == groupAsleep:
		msg.reply <- openedGroup{run: s.spawn(ctx, msg.id, s.asleep[msg.id], 0)}
	default:
		msg.reply <- openedGroup{run: run}
	}
}

// spawn starts the actor of a group. The actor owns the group from then on.
func (s *groupShard) spawn(ctx actor.Context, id wire.GroupID, what loadedGroup, failures int) *groupRun {
	delete(s.asleep, id)
	run := newGroupRun(id, groupAwake, what.group.Listed())
	run.since, run.failures = s.runtime.Sys.Now(), failures
	self := ctx.Self()
	pid, err := ctx.SpawnNamed(system.ChildProps(func() actor.Actor { return newGroupCoordinator(s, self, run, what) }), "group/"+string(id))
	if err != nil {
		panic("actors: a group has two coordinators: " + err.Error())
	}
	run.pid = pid
	s.children[pid.Id] = run
	s.table.put(id, run)
	return run
}

// onTerminated is called when a coordinator has ended. If the coordinator has failed, its group is read from the log
// again. Otherwise the group has no data left, and onTerminated removes it from the table.
func (s *groupShard) onTerminated(ctx actor.Context, who *actor.PID) {
	run := s.children[who.Id]
	delete(s.children, who.Id)
	switch {
	case run == nil || s.runtime.Shard.Over():
	case run.leaving.Load():
		s.table.put(run.id, nil)
		run.End(errCoordinatorEnded)
	default:
		s.runtime.Logger.Warn("group coordinator failed: the group is loaded again", "group", run.id)
		next := newGroupRun(run.id, groupRefolding, *run.listed.Load())
		next.lastBatch, next.failures = run.lastBatch, s.runtime.Sys.FailuresInRow(run.failures, run.since)
		s.table.put(run.id, next)
		run.End(wire.Errorf(wire.CoordinatorNotAvailable, "the coordinator of group %.300q has failed", run.id))
		s.folds = append(s.folds, next)
		s.refoldAppended(ctx)
	}
}

// refoldAppended reads the group of a failed coordinator from the log again, once all records of the group are committed.
// After several failures in a row, the group is read only after a growing pause.
func (s *groupShard) refoldAppended(ctx actor.Context) {
	waiting := s.folds[:0]
	for _, run := range s.folds {
		switch {
		case !s.runtime.IsCommitted(run.lastBatch):
			waiting = append(waiting, run)
		case run.failures == 1:
			s.refold(ctx, run)
		default:
			s.pauses[run] = s.runtime.Sys.SendAfter(system.RespawnPause(run.failures), ctx.Self(), &refoldTick{run: run})
		}
	}
	clear(s.folds[len(waiting):])
	s.folds = waiting
}

// refoldTick ends the pause before a group is read from the log again.
type refoldTick struct{ run *groupRun }

// groupRefolded is a group that was read from the log again.
type groupRefolded struct {
	run    *groupRun // represents the group while its records are read
	loaded loadedGroup
	err    error
}

func (s *groupShard) refold(ctx actor.Context, run *groupRun) {
	self, fold := ctx.Self(), newGroupsFold(s, run.id)
	run.ended = nil // the transaction markers that have arrived so far are in the log, from which the fold builds the group
	s.runtime.Reload(fold, func(err error) {
		refolded := &groupRefolded{run: run, err: err}
		if found, ok := fold.loaded[run.id]; ok {
			refolded.loaded = found
		} else {
			refolded.loaded.group = group.New(run.id, s.groups.configOf(run.id))
		}
		s.runtime.Sys.Send(self, refolded)
	})
}

func (s *groupShard) onRefolded(ctx actor.Context, msg *groupRefolded) {
	if msg.err != nil {
		s.runtime.Fail(ctx, fmt.Errorf("load group %s again: %w", msg.run.id, msg.err))
		return
	}
	for _, ended := range msg.run.ended {
		msg.loaded.end(ended, s.runtime.Sys.Now())
	}
	s.spawn(ctx, msg.run.id, msg.loaded, msg.run.failures)
	msg.run.End(errCoordinatorEnded)
}

// onTopicsChanged makes coordinators check the topics in the metadata, if the change may concern them. Groups without an
// actor check the topics when their actor starts.
func (s *groupShard) onTopicsChanged(ctx actor.Context, msg *topicsChanged) {
	for _, run := range s.children {
		if used := run.topics.Load(); used != nil && used.Overlaps(&msg.topics) {
			run.checkTopics(ctx, run.pid)
		}
	}
}

// onConfigured passes a change of the configuration to coordinators. Groups without an actor get their configuration when their
// actor starts.
func (s *groupShard) onConfigured(ctx actor.Context, msg *groupsConfigured) {
	if msg.only == nil {
		for _, run := range s.children {
			ctx.Send(run.pid, msg)
		}
	}
	for _, id := range msg.only {
		if run := s.table.find(id); run != nil && run.state == groupAwake {
			ctx.Send(run.pid, msg)
		}
	}
}
