package group

import (
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// groupCoordinator is the actor of one consumer group. Only this actor changes the group, and it does so by the rules
// in package cluster/group. The actor is a child of the shard (groupShard), which has all groups in one partition of
// the offsets topic. The shard appends the records of the group. The answer to a client waits until all records that
// the group has emitted earlier are committed.
type groupCoordinator struct {
	sys     *system.System
	groups  *Groups
	run     *groupRun
	shard   *actor.PID
	metrics *Metrics
	logger  *slog.Logger // the logger of the shard

	group    *recordedGroup
	loaded   group.Effects // effects of loading the group from the log, which the actor carries out when it starts
	calls    map[group.Call]*groupAsk
	emitted  uint64 // number of messages with records that were sent to the shard
	gone     bool   // the group has no members and no offsets left, and no history of rebalances
	settling bool   // the actor has sent itself a groupSettled, which has not arrived yet

	deadline system.Alarm // sends a groupTick
}

// groupAsk is a request to the coordinator of a group.
type groupAsk struct {
	request wire.GroupRequest
	call    group.Call
	reply   chan wire.GroupReply // of capacity 1
}

// groupCancel reports that a client no longer waits for the answer to its request.
type groupCancel struct{ call group.Call }

// groupTick makes a coordinator check the deadlines of its group.
type groupTick struct{}

// checkTopics makes a coordinator compare its group with the topics in the metadata.
type checkTopics struct{}

// groupSettled stops a coordinator if its group is gone. The shard sends this message once the last records of the
// group are committed. When the group is gone, the coordinator also sends itself this message instead of stopping at once.
// The message goes to the end of the mailbox, so the coordinator first handles the requests that have arrived already.
type groupSettled struct{}

// firstRequestTimeout is how long the coordinator of a new group waits for the first request. If no request arrives in
// this time, the coordinator ends.
const firstRequestTimeout = time.Minute

func newGroupCoordinator(s *groupShard, shard *actor.PID, run *groupRun, what loadedGroup) *groupCoordinator {
	return &groupCoordinator{
		sys: s.runtime.Sys, groups: s.groups, run: run, shard: shard, metrics: s.metrics, logger: s.runtime.Logger,
		group:  recordGroup(s.runtime.Sys.Recordings, what.group, s.groups.configOf(run.id), s.runtime.Sys.Now()),
		loaded: what.effects, calls: make(map[group.Call]*groupAsk),
	}
}

// Receive implements actor.Actor.
func (c *groupCoordinator) Receive(ctx actor.Context) {
	image := c.sys.Image.Load()
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		c.onStarted(ctx)
	case *groupAsk:
		c.calls[msg.call] = msg
		c.perform(ctx, c.group.Handle(msg.request, msg.call, image, c.sys.Now()))
	case *groupCancel:
		if _, waits := c.calls[msg.call]; waits {
			delete(c.calls, msg.call)
			c.perform(ctx, c.group.Cancel(msg.call, c.sys.Now()))
		}
	case *groupTick:
		c.onTick(ctx)
	case *commitAppended:
		c.perform(ctx, c.group.CommitAppended(msg.commit, msg.err, c.sys.Now()))
	case *statesDue:
		c.groups.askStates(ctx.Self(), msg.requests)
	case *statesAnswered:
		c.perform(ctx, c.group.StatesAnswered(msg.number, msg.answers, image, c.sys.Now()))
	case *transactionEnded:
		c.perform(ctx, c.group.EndTransaction(msg.producer, msg.commit, c.sys.Now()))
	case *checkTopics:
		c.run.stale.Store(false) // a later change of the topics sends another checkTopics
		c.perform(ctx, c.group.TopicsChanged(c.sys.Image.Load(), c.sys.Now()))
	case *groupsConfigured:
		c.group.Configure(c.groups.configOf(c.run.id))
	case *reportGroup:
		msg.reports.reply <- []wire.GroupReport{msg.reports.of(c.group.Group)}
	case *groupSettled:
		c.settling = false
		c.leaveIfGone(ctx)
	case *actor.Stopping:
		c.deadline.Stop()
	case *actor.Stopped:
	default:
		c.sys.UnknownMessage(c.logger.With("group", c.run.id), msg)
	}
	c.publishTopics(ctx, image)
}

// publishTopics shows the shard which topics the group uses. The group has seen the given image or a later one. The shard may have
// skipped the group for a newer image meanwhile, so the coordinator then checks the topics by itself.
func (c *groupCoordinator) publishTopics(ctx actor.Context, seen *metadata.Local) {
	topics := c.group.Topics()
	if published := c.run.topics.Load(); published != nil && *published == topics {
		return
	}
	c.run.topics.Store(new(topics))
	if c.sys.Image.Load() != seen {
		c.run.checkTopics(ctx, ctx.Self())
	}
}

// onStarted continues from the state that the shard has read from the log. The topics may have changed since then.
func (c *groupCoordinator) onStarted(ctx actor.Context) {
	c.deadline = system.Alarm{Sys: c.sys, Actor: ctx.Self(), Message: &groupTick{}}
	if c.run.listed.Load().State == wire.GroupDead {
		// This is a new group. Its first request follows, unless the client no longer waits.
		c.deadline.Set(c.sys.Now().Add(firstRequestTimeout))
		return
	}
	c.perform(ctx, c.loaded)
	c.loaded = group.Effects{}
	c.perform(ctx, c.group.TopicsChanged(c.sys.Image.Load(), c.sys.Now()))
}

func (c *groupCoordinator) onTick(ctx actor.Context) {
	c.deadline.Rang()
	effects := c.group.Tick(c.sys.Image.Load(), c.sys.Now())
	c.metrics.offsetsExpired(effects.Records)
	c.perform(ctx, effects)
}

// perform carries out the effects that a method of group.Group has returned: persist, answer, and set the timer of the
// next tick.
func (c *groupCoordinator) perform(ctx actor.Context, effects group.Effects) {
	// The list of groups changes first, since a client may ask for the list as soon as it has its answer.
	if listed := c.group.Listed(); listed != *c.run.listed.Load() {
		c.run.listed.Store(&listed)
	}
	if n := len(effects.Expired); n > 0 {
		c.logger.Info("removed members from a group after a timeout", "group", c.run.id, "members", n, "first", effects.Expired[0])
	}
	if effects.Pending != nil && len(effects.Records) > 0 { // the offsets of a transaction need a batch of their own
		c.emitted++
		ctx.Send(c.shard, &groupEmitted{run: c.run, number: c.emitted, records: effects.Records})
		effects.Records = nil
	}
	emits := len(effects.Records) > 0 || effects.Pending != nil
	if emits {
		c.emitted++
	}
	if emits || (len(effects.Answers)+len(effects.States) > 0 || effects.Gone) && c.emitted != c.run.committed.Load() {
		ctx.Send(c.shard, &groupEmitted{
			run: c.run, number: c.emitted, records: effects.Records, pending: effects.Pending,
			answers: c.held(effects.Answers), states: effects.States, gone: effects.Gone,
		})
	} else {
		c.groups.askStates(ctx.Self(), effects.States)
		for _, a := range effects.Answers {
			if ask := c.take(a.Call); ask != nil {
				ask.reply <- a.Reply
			}
		}
	}
	c.deadline.Set(effects.Deadline)
	if c.gone = effects.Gone; c.gone && !c.settling {
		c.settling = true
		ctx.Send(ctx.Self(), &groupSettled{})
	}
}

// take removes a request from the table of calls, so that the request gets no second answer.
func (c *groupCoordinator) take(call group.Call) *groupAsk {
	ask := c.calls[call]
	delete(c.calls, call)
	return ask
}

// held returns the answers that the shard has to hold back, with the channels of their clients.
func (c *groupCoordinator) held(answers []group.Answer) []heldAnswer {
	if len(answers) == 0 {
		return nil
	}
	list := make([]heldAnswer, 0, len(answers))
	for _, a := range answers {
		if ask := c.take(a.Call); ask != nil && planted.OffsetsAnsweredEarly {
			ask.reply <- a.Reply
			planted.Pause()
		} else if ask != nil {
			list = append(list, heldAnswer{to: ask.reply, answer: a.Reply})
		}
	}
	return list
}

// leaveIfGone stops the actor if the group is gone, and all records of the group are committed. Requests that are still
// in the mailbox are not lost: Groups.Ask sends them to a new coordinator of the group.
func (c *groupCoordinator) leaveIfGone(ctx actor.Context) {
	if c.gone && len(c.calls) == 0 && c.emitted == c.run.committed.Load() {
		c.run.leaving.Store(true)
		ctx.Stop(ctx.Self())
	}
}
