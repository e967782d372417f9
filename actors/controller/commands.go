package controller

import (
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// proposeRemote asks the commands actor to send a command to the controller actor of another broker.
type proposeRemote struct {
	id      uint64 // id of the wire.Propose, which the reply repeats
	broker  wire.BrokerID
	command metadata.Command
	encoded []byte
	reply   chan<- proposed // of capacity 1
}

// dropProposal reports that the caller of a proposeRemote no longer waits for the reply.
type dropProposal struct{ id uint64 }

// commands is the actor that sends commands to the controller actors of other brokers, and passes the replies to
// the callers.
//
// The controller actor of another broker replies at most once: there is no reply if that actor stops or the link breaks.
// The commands actor therefore watches each controller actor that it has sent a command to. When a watched actor ends, the commands
// actor answers the callers itself.
type commands struct {
	sys         *system.System
	local       *controllerRef         // controller actor of this broker; it reports when this broker's metadata image shows the effect of a command
	outstanding map[uint64]outstanding // commands without a reply, by id
	watched     map[string]bool        // addresses of the brokers whose controller actor is watched
}

func newCommands(sys *system.System, local *controllerRef) *commands {
	return &commands{sys: sys, local: local, outstanding: make(map[uint64]outstanding), watched: make(map[string]bool)}
}

// outstanding is a command that was sent to another broker, and has no reply yet.
type outstanding struct {
	*proposeRemote
	address string // address of that broker in the actor runtime
	known   uint64 // index of this broker's image when the command was sent
}

const (
	commandsName   = "commands"
	controllerName = "controller"
	membershipName = "membership"
)

// Receive implements actor.Actor.
func (c *commands) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *proposeRemote:
		c.onPropose(ctx, msg)
	case *wire.Proposed:
		c.onProposed(msg)
	case *actor.Terminated:
		c.onTerminated(msg)
	case *dropProposal:
		delete(c.outstanding, msg.id)
	case *actor.Stopping:
		for _, o := range c.outstanding {
			o.reply <- proposed{err: errOutcomeUnknown, outcomeUnknown: true}
		}
	}
}

// onPropose sends a command to another broker. If there is no link to that broker, the caller gets NOT_CONTROLLER.
func (c *commands) onPropose(ctx actor.Context, msg *proposeRemote) {
	incarnation, linked := c.sys.Peers.Incarnation(msg.broker)
	to := c.sys.RemotePID(msg.broker, incarnation, controllerName)
	if linked {
		if !c.watched[to.Address] {
			c.watched[to.Address] = true
			ctx.Watch(to)
		}
		linked = c.sys.Remotes.Post(to, commandsName, &wire.Propose{ID: msg.id, Command: msg.encoded}) == nil
	}
	if !linked {
		msg.reply <- proposed{err: wire.NotController}
		return
	}
	c.outstanding[msg.id] = outstanding{msg, to.Address, c.sys.Image.Load().Index()}
}

// onProposed handles the reply of another broker. An error goes to the caller at once. Any other reply waits until this
// broker's image shows the effect of the command.
func (c *commands) onProposed(msg *wire.Proposed) {
	o, waits := c.outstanding[msg.ID]
	if !waits || o.broker != msg.Sender {
		return
	}
	delete(c.outstanding, msg.ID)
	if msg.Err != nil {
		o.reply <- proposed{err: msg.Err, outcomeUnknown: errors.Is(msg.Err, wire.RequestTimedOut)}
		return
	}
	reply, err := metadata.DecodeReply(o.command, msg.Reply)
	if err != nil {
		c.sys.Logger.Error("cannot decode the controller's reply", "peer", msg.Sender, "err", err)
		o.reply <- proposed{err: wire.Errorf(wire.UnknownServerError, "cannot decode the controller's reply: %v", err)}
		return
	}
	_, pid := c.local.get()
	if pid == nil { // without a local controller actor, this broker cannot wait until its image shows the effect
		o.reply <- proposed{err: errOutcomeUnknown, outcomeUnknown: true, decided: true}
		return
	}
	if msg.Index < o.known { // the controller has all committed entries, so the sender leads with an outdated log
		o.reply <- proposed{err: wire.NotController}
		return
	}
	c.sys.Send(pid, &awaitIndex{index: msg.Index, reached: func() { o.reply <- proposed{reply: reply} }})
}

// onTerminated handles the end of another broker's controller actor, or of the link to that broker. The outcome of the
// commands without a reply is unknown, so their callers get errOutcomeUnknown.
func (c *commands) onTerminated(msg *actor.Terminated) {
	delete(c.watched, msg.Who.Address)
	for id, o := range c.outstanding {
		if o.address == msg.Who.Address {
			delete(c.outstanding, id)
			o.reply <- proposed{err: errOutcomeUnknown, outcomeUnknown: true}
		}
	}
}
