package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// decider is the actor that decides commands for its parent, the controller. On a busy machine, one decision can take
// seconds, for example if it creates thousands of topics or moves their leaders.
type decider struct {
	working *decideCommand // command whose decision has begun and not ended, for Recordings
}

// decideCommand asks the decider to decide a command. The controller sends one at a time.
type decideCommand struct {
	*propose
	image *metadata.Image // result of all entries that the controller has proposed
	index uint64          // index that the entry of this command gets
	env   metadata.Env
	since time.Time // when the controller began to decide commands
}

// commandDecided is the reply to a decideCommand.
type commandDecided struct {
	asked *decideCommand
	reply any
	data  []byte          // encoded records; nil if the command changes nothing
	next  *metadata.Image // image with these records; nil if they are too large for an entry
	err   error           // why the records do not fit the image, which is a bug
}

// Receive implements actor.Actor.
func (d *decider) Receive(ctx actor.Context) {
	if msg, ok := ctx.Message().(*decideCommand); ok {
		d.working = msg
		ctx.Send(ctx.Parent(), msg.decide())
		d.working = nil
	}
}

func (m *decideCommand) decide() *commandDecided {
	d := m.command.Decide(m.image, m.env)
	if noted := metadata.Note(m.image, m.command, d.Records, m.env, m.since); noted != nil {
		d.Records = append(d.Records, noted)
	}
	decided := &commandDecided{asked: m, reply: d.Reply}
	if len(d.Records) == 0 {
		return decided
	}
	if decided.data = metadata.EncodeRecords(d.Records); len(decided.data) <= maxEntryBytes {
		decided.next, _, decided.err = m.image.Apply(m.index, d.Records)
	}
	return decided
}

// decideHeld gives the oldest held command to the decider, unless the decider is busy or the uncommitted entries have
// reached maxPendingBytes.
func (c *controller) decideHeld(ctx actor.Context) {
	if !c.canDecide || c.ended || c.deciding != nil || len(c.held) == 0 || c.pendingBytes >= maxPendingBytes {
		return
	}
	msg := c.held[0]
	c.held[0] = nil
	if c.held = c.held[1:]; len(c.held) == 0 {
		c.held = nil
	}
	c.registerFenced(msg)
	env := metadata.Env{
		Now: c.cfg.now(), Self: c.cfg.self, NewTopicID: c.cfg.newTopicID, Static: c.cfg.static, Silent: c.silent(),
		JustStarted: c.justStarted(),
		Voters:      slices.Concat(c.confState.GetVoters(), c.confState.GetVotersOutgoing()),
	}
	c.deciding = &decideCommand{propose: msg, image: c.next, index: c.proposedUpTo + 1, env: env, since: c.overseer.since}
	ctx.Send(c.decider, c.deciding)
}

// undecided reports whether a command is held, or is being decided.
func (c *controller) undecided(p *propose) bool {
	return c.deciding != nil && c.deciding.propose == p || slices.Contains(c.held, p)
}

// onDecided carries out a decision, and passes the next command to the decider.
func (c *controller) onDecided(ctx actor.Context, msg *commandDecided) {
	if msg.asked != c.deciding {
		return // the controller has stopped leading meanwhile, and has answered the caller
	}
	c.deciding = nil
	asked := msg.asked.propose
	switch {
	case msg.data == nil:
		c.answerUnchanged(ctx, answer{propose: asked, reply: msg.reply})
	case msg.asked.index != c.proposedUpTo+1: // a change of the voters has taken the index, so the command is decided again
		c.held = slices.Insert(c.held, 0, asked)
	case len(msg.data) > maxEntryBytes:
		asked.refuse(ctx, wire.Errorf(wire.InvalidRequest,
			"the change takes %d bytes in the metadata log, more than the limit of %d: split it into smaller ones", len(msg.data), maxEntryBytes))
	case msg.err != nil:
		asked.refuse(ctx, wire.NotController)
		c.fail(ctx, fmt.Errorf("decide %T: %w", asked.command, msg.err))
	default:
		c.proposeRecords(ctx, msg)
	}
	c.decideHeld(ctx)
}

// answerUnchanged answers a command that has changed nothing. The reply describes the image in c.next, so it waits until
// all entries in that image are committed. If no entry is pending, this broker only has to confirm that it still leads.
func (c *controller) answerUnchanged(ctx actor.Context, a answer) {
	switch n := len(c.pending); {
	case a.propose.reply == nil && a.propose.remote == nil:
	case n > 0:
		c.pending[n-1].answers = append(c.pending[n-1].answers, a)
	default:
		c.read(ctx, a)
	}
}

// proposeRecords proposes the records of a decision to the raft node.
func (c *controller) proposeRecords(ctx actor.Context, msg *commandDecided) {
	if err := c.node.Propose(msg.data); err != nil {
		msg.asked.refuse(ctx, wire.NotController) // the raft node has stopped leading; onRole handles that next
		return
	}
	c.next = msg.next
	c.proposedUpTo++
	c.pendingBytes += len(msg.data)
	a := answer{propose: msg.asked.propose, reply: msg.reply}
	c.pending = append(c.pending, pending{index: c.proposedUpTo, bytes: len(msg.data), answers: []answer{a}})
}

// abandonDeciding answers the command that the decider works on, after this controller has stopped leading. If the
// controller actor ends, the decision may have caused that. The caller then must not simply retry.
func (c *controller) abandonDeciding(ctx actor.Context) {
	switch {
	case c.deciding == nil:
	case c.ended:
		c.deciding.replyOutcomeUnknown(ctx)
	default:
		c.deciding.refuse(ctx, wire.NotController)
	}
	c.deciding = nil
}
