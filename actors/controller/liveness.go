package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// overseer is what the controller knows about the health of the brokers. It is unused if the broker runs alone.
//
// A new controller may receive heartbeats and hints before it can decide commands. It stores them until then.
type overseer struct {
	liveness   *metadata.Liveness // sessions of the brokers; nil before this controller first led
	since      time.Time          // when this controller began to decide commands
	due        time.Time          // time of the next check
	fence      *propose           // last command that fences brokers, or nil
	earlyHints []*wire.Hint       // hints received before the controller could decide commands
	earlyBeats []*wire.Heartbeat  // heartbeats received before the controller could decide commands
}

const (
	// overseeInterval is how often the controller looks for expired sessions.
	overseeInterval = 100 * time.Millisecond
	maxEarlyHints   = 1000
	maxEarlyBeats   = 1000
)

// beginOverseeing starts a new session for every broker, as soon as this controller may decide commands. Then it handles
// the heartbeats and hints that have arrived earlier. These heartbeats were already answered with NOT_CONTROLLER, and now
// only extend the sessions of their brokers. A fenced broker has to send another heartbeat to be unfenced.
func (c *controller) beginOverseeing() {
	if c.cfg.peers == nil {
		return
	}
	now := c.cfg.now()
	c.overseer.since = now
	if c.overseer.liveness == nil {
		c.overseer.liveness = metadata.NewLiveness(now)
		c.overseer.liveness.Timeout = metadata.SessionTimeoutOf(c.image.Local(c.cfg.self, c.cfg.static))
	}
	c.overseer.liveness.Begin(c.image, now)
	for _, beat := range c.overseer.earlyBeats {
		c.overseer.liveness.Heartbeat(beat, c.image, now)
	}
	for _, hint := range c.overseer.earlyHints {
		c.overseer.liveness.Hint(hint)
	}
	c.overseer.earlyBeats, c.overseer.earlyHints, c.overseer.due = nil, nil, now
	c.cfg.reports.Store(nil)
	c.chores = chores{}
	c.quorum.rules, c.quorum.changing = metadata.Quorum{}, 0
	c.quorum.lastMessage = make(map[uint64]time.Time)
	c.node.WithProgress(func(id uint64, _ raft.ProgressType, _ tracker.Progress) { c.quorum.lastMessage[id] = now })
}

// onHeartbeat extends a broker's session and replies. It may also propose a change of the broker's state, for example
// to unfence the broker.
//
// The reply extends the broker's lease. So the reply waits until a majority of the voters has confirmed that this broker
// still leads. Then every later controller begins its sessions after the heartbeat was sent, and the lease ends first.
func (c *controller) onHeartbeat(ctx actor.Context, msg *wire.Heartbeat) {
	from := ctx.Sender()
	if from == nil {
		return
	}
	if !c.canDecide || c.overseer.liveness == nil {
		if c.leading && len(c.overseer.earlyBeats) < maxEarlyBeats {
			c.overseer.earlyBeats = append(c.overseer.earlyBeats, msg)
		}
		ctx.Send(from, &wire.HeartbeatReply{ID: msg.ID, Err: wire.NotController, Controller: c.controllerID})
		return
	}
	c.noteReport(msg)
	reply, change := c.overseer.liveness.Heartbeat(msg, c.image, c.cfg.now())
	reply.Controller, reply.Applied = c.cfg.self, c.image.Index()
	c.read(ctx, answer{member: from, reply: &reply})
	if change != nil {
		c.onPropose(ctx, &propose{command: change})
	}
}

// silent returns a function that reports whether a broker has sent no heartbeat for a while, and may be dead. If this
// broker runs alone, silent returns nil. Another goroutine may call the function.
func (c *controller) silent() func(wire.BrokerID) bool {
	live, now := c.overseer.liveness, c.cfg.now()
	if live == nil {
		return nil
	}
	heard := make(map[wire.BrokerID]bool)
	for _, b := range c.next.Brokers() {
		heard[b.ID] = !live.Silent(b.ID, now)
	}
	return func(id wire.BrokerID) bool { return !heard[id] }
}

// justStarted returns Env.JustStarted, or nil if this broker runs alone. Another goroutine may call the function.
func (c *controller) justStarted() func(wire.BrokerID) bool {
	live := c.overseer.liveness
	if live == nil {
		return nil
	}
	settled := make(map[wire.BrokerID]bool)
	for _, b := range c.next.Brokers() {
		settled[b.ID] = !live.JustStarted(b.ID)
	}
	return func(id wire.BrokerID) bool { return !settled[id] }
}

// brokersIn returns the brokers that a command changes.
func brokersIn(command metadata.Command) (ids []wire.BrokerID) {
	if change, ok := command.(metadata.ChangeBrokers); ok {
		for _, b := range change.Brokers {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// onHint records the hint that a broker is dead, and checks at once whether to fence that broker.
func (c *controller) onHint(ctx actor.Context, msg *wire.Hint) {
	if c.leading && !c.canDecide && len(c.overseer.earlyHints) < maxEarlyHints {
		c.overseer.earlyHints = append(c.overseer.earlyHints, msg)
	}
	if !c.canDecide || c.overseer.liveness == nil {
		return
	}
	c.overseer.liveness.Hint(msg)
	c.overseer.due = time.Time{}
	c.oversee(ctx)
}

// oversee does the regular work of the controller. It fences dead brokers, chooses the voters (quorum.go), and does
// chores such as the return of leaderships to preferred replicas (chores.go).
func (c *controller) oversee(ctx actor.Context) {
	now := c.cfg.now()
	if !c.canDecide || c.overseer.liveness == nil || now.Before(c.overseer.due) {
		return
	}
	c.overseer.due = now.Add(overseeInterval)
	for _, command := range c.overseer.liveness.Tick(c.next, now) {
		if c.undecided(c.overseer.fence) {
			break // Tick repeats the command until c.next has its effect
		}
		c.logger.Warn("fencing brokers", "brokers", brokersIn(command))
		c.overseer.fence = &propose{command: command}
		c.onPropose(ctx, c.overseer.fence)
	}
	c.chooseVoters(now)
	c.proposeIfIdle(now)
	c.doChores(ctx, now)
}

// firstConcerns returns the troubles and the warnings that a heartbeat carries, and that the controller keeps.
func firstConcerns(all wire.Concerns) wire.Concerns {
	troubles := all.Troubles()
	warnings := all.Warnings()
	return slices.Concat(troubles[:min(len(troubles), maxTroubles)], warnings[:min(len(warnings), maxTroubles)])
}

// noteReport publishes what a broker has reported. Other goroutines read the published map, so each change publishes a
// new one.
func (c *controller) noteReport(msg *wire.Heartbeat) {
	var known map[wire.BrokerID]wire.Concerns
	if last := c.cfg.reports.Load(); last != nil {
		known = *last
	}
	report := firstConcerns(msg.Concerns) // an older broker sends all its warnings
	if slices.Equal(known[msg.Sender], report) {
		return
	}
	next := maps.Clone(known)
	if next == nil {
		next = make(map[wire.BrokerID]wire.Concerns)
	}
	next[msg.Sender] = report
	c.cfg.reports.Store(&next)
}
