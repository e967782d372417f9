package groups

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// coordinator passes the events of one group to a group.Group, as the group's actor does in a broker. It holds
// each answer back until all records that the group.Group has returned up to then are committed.
type coordinator struct {
	shard *shard
	id    wire.GroupID
	group *group.Group
	gone  bool // the group does not exist any more
	ended bool // the coordinator has stopped

	emitted     int // number of records that group.Group has returned
	committed   int // number of these records that are committed
	heldAnswers []heldAnswer
	calls       map[group.Call]*call
	order       []group.Call // sorted keys of coordinator.calls, so that a seed always gives the same run

	justLoaded bool // the group was loaded from the log, and has handled no request since then
	mutated    mutation

	timer     uint64 // number of the last timer; earlier timers are ignored
	deadline  time.Time
	idleTicks int // number of consecutive ticks that asked for the next tick at once
}

// heldAnswer is an answer that waits until the number of committed records reaches heldAnswer.after.
type heldAnswer struct {
	after  int
	call   *call
	answer group.Answer
}

func newCoordinator(s *shard, id wire.GroupID) *coordinator {
	return &coordinator{
		shard: s, id: id, group: group.New(id, s.broker.w.config), calls: make(map[group.Call]*call),
	}
}

func (c *coordinator) world() *World { return c.shard.broker.w }

func (c *coordinator) handle(arrived *call) {
	w := c.world()
	w.stats.Handled++
	request := c.streamsRequest(c.mutateRequest(arrived.request))
	arrived.coordinator = c
	w.calls++
	arrived.id = group.Call(w.calls)
	c.calls[arrived.id] = arrived
	c.order = append(c.order, arrived.id)
	c.justLoaded = false
	w.truth(c.id).onRequest(c, arrived)
	c.perform(c.group.Handle(request, arrived.id, c.shard.broker.image, c.shard.broker.clock()))
}

// cancel handles a call whose connection has ended.
func (c *coordinator) cancel(gone *call) {
	if c.ended || c.calls[gone.id] != gone {
		return
	}
	c.world().stats.Cancelled++
	c.removeCall(gone)
	delete(c.world().open, gone.id)
	c.world().cancelled[gone.id] = true
	c.perform(c.group.Cancel(gone.id, c.shard.broker.clock()))
}

func (c *coordinator) removeCall(done *call) {
	delete(c.calls, done.id)
	c.order = slices.DeleteFunc(c.order, func(h group.Call) bool { return h == done.id })
}

func (c *coordinator) perform(e group.Effects) {
	w := c.world()
	e = c.mutateEffects(e)
	if len(e.Records) > 0 {
		c.emitted += len(e.Records)
		w.truth(c.id).onRecords(c, e.Records)
		c.shard.queue = append(c.shard.queue, emission{c, e.Records})
	}
	for _, a := range e.Answers {
		answered := c.calls[a.Call]
		if answered == nil {
			if !w.cancelled[a.Call] {
				w.Violate("%s: the rules answer call %d, which does not exist or has an answer already: %s", c.id, a.Call, show(a.Reply))
			}
			continue
		}
		c.removeCall(answered)
		a.Reply = c.mutateReply(answered, c.streamsReply(a.Reply))
		w.truth(c.id).onDecision(c, answered, a.Reply)
		c.heldAnswers = append(c.heldAnswers, heldAnswer{c.emitted, answered, a})
	}
	w.truth(c.id).onTurnEnd(c)
	c.gone = e.Gone
	c.setTimer(e.Deadline)
	c.sendAnswers()
	c.shard.flush()
	c.shard.removeUnused()
}

// sendAnswers sends the answers whose records are committed.
func (c *coordinator) sendAnswers() {
	for len(c.heldAnswers) > 0 && !c.ended {
		next := c.heldAnswers[0]
		if next.after > c.committed && !c.mutantAnswersAtOnce() {
			return
		}
		c.heldAnswers = c.heldAnswers[1:]
		c.world().truth(c.id).onAnswer(c, next.call, next.answer.Reply)
		next.call.answer(c.shard.broker, next.answer.Reply)
	}
}

func (c *coordinator) idle() bool {
	return len(c.calls) == 0 && len(c.heldAnswers) == 0 && c.emitted == c.committed
}

// setTimer schedules the next call of Group.Tick.
func (c *coordinator) setTimer(at time.Time) {
	if at.Equal(c.deadline) && !at.IsZero() {
		return
	}
	c.deadline = at
	c.timer++
	if at.IsZero() || c.mutantDropsTimer() {
		return
	}
	mine, w := c.timer, c.world()
	// A timer can fire late, but never early.
	after := max(at.Sub(c.shard.broker.clock()), 0) + w.Between(0, 2*time.Millisecond)
	w.At(after, c.shard.broker.process, func() {
		if c.ended || c.timer != mine {
			return
		}
		c.deadline = time.Time{}
		c.tick()
	})
}

func (c *coordinator) tick() {
	w := c.world()
	w.stats.Ticks++
	now := c.shard.broker.clock()
	e := c.group.Tick(c.shard.broker.image, now)
	if e.Deadline.IsZero() || e.Deadline.After(now) {
		c.idleTicks = 0
	} else if c.idleTicks++; c.idleTicks > 3 && len(e.Records)+len(e.Answers) == 0 {
		w.Violate("%s: after several calls of Tick without an effect, the next one was due %s ago", c.id, now.Sub(e.Deadline))
	}
	c.perform(e)
}

// crash simulates a panic of the coordinator. The broker then loads all groups again, once all records in the log are
// committed.
func (c *coordinator) crash() {
	w := c.world()
	w.stats.Restarts++
	w.Note(c.shard.broker.name(), "%s: the coordinator is killed", c.id)
	c.end(wire.CoordinatorNotAvailable)
	c.shard.reload()
}

func (c *coordinator) stop() {
	c.ended = true
	c.timer++
}

// end answers all open calls with an error.
func (c *coordinator) end(err error) {
	if c.ended {
		return
	}
	c.stop()
	if c.world().mutant == ParkedForgotten && err != nil {
		return
	}
	for _, id := range c.order {
		c.calls[id].fail(c.shard.broker, err)
	}
	for _, h := range c.heldAnswers {
		h.call.fail(c.shard.broker, err)
	}
	c.calls, c.heldAnswers, c.order = nil, nil, nil
}
