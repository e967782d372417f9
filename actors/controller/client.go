package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

const (
	firstAskPause = 10 * time.Millisecond
	maxAskPause   = 100 * time.Millisecond
	// askPatience is how long Client waits for the reply of another broker before it repeats the command. If the command
	// is not safe to repeat, Client waits until the caller's context ends.
	askPatience = 5 * time.Second
)

// errOutcomeUnknown means that the controller may have carried out the command, or may still do so.
var errOutcomeUnknown = wire.Errorf(wire.RequestTimedOut,
	"the controller did not answer: before you retry, check whether it has made the change")

// Client sends the commands of this broker to the controller of the cluster. The caller gets the reply once this
// broker's metadata image shows the effect of the command.
//
// Client retries until a controller decides the command or the caller's context ends. If a reply is lost, the command
// may have been decided already. Client then repeats only commands that are safe to repeat (repeats.go). For other
// commands, it returns errOutcomeUnknown.
type Client struct {
	sys       *system.System
	local     controllerRef // controller actor of this broker
	commands  *actor.PID    // actor that sends commands to other brokers; nil if the broker runs alone
	proposals atomic.Uint64 // id of the last wire.Propose
	// leader is the controller of the cluster. The image names it too, but seconds later if the broker actor is busy with
	// many partitions. A new controller would fence a broker that still sends its heartbeats to the previous one.
	leader atomic.Int32
}

func (c *Client) controller() wire.BrokerID      { return wire.BrokerID(c.leader.Load()) }
func (c *Client) setController(id wire.BrokerID) { c.leader.Store(int32(id)) }

// NewClient returns a Client. Unless the broker runs alone, NewClient starts the actor that sends commands to other
// brokers.
func NewClient(sys *system.System) (c *Client, err error) {
	c = &Client{sys: sys}
	c.setController(wire.NoBroker)
	if sys.Peers != nil {
		sys.InformOfLinks(commandsName)
		sys.Forwards.Handle(wire.KindAwaitImage, c.answerAwaitImage)
		c.commands, err = sys.SpawnVital(commandsName, func() actor.Actor { return newCommands(sys, &c.local) })
	}
	return c, err
}

// controllerTimeout is the time limit of a command that is sent with Request.
const controllerTimeout = 30 * time.Second

// Request is like Ask, but returns at once. It is for actors, because they must not block. When the reply arrives, another
// goroutine passes the reply to the callback.
func (c *Client) Request(command metadata.Command, answered func(any, error)) {
	c.sys.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), controllerTimeout)
		defer cancel()
		answered(c.Ask(ctx, command))
	})
}

// RequestError is like Request, for a command whose reply is an error or nil.
func (c *Client) RequestError(command metadata.Command, answered func(error)) {
	c.Request(command, func(reply any, err error) {
		if refusal, ok := reply.(error); ok && err == nil {
			err = refusal
		}
		answered(err)
	})
}

// reportPause is the time between two attempts of Report.
const reportPause = time.Second

// Report sends a command that reports an event on this broker, and retries until the controller has answered. Another
// goroutine then calls done, also if the controller has refused the command.
func (c *Client) Report(command metadata.Command, done func()) {
	c.RequestError(command, func(err error) {
		if errors.Is(err, wire.UnknownTopicID) || errors.Is(err, wire.UnknownTopicOrPartition) {
			// The replica was deleted or reassigned. A repeated report could apply to a later replica of the partition.
			err = nil
		}
		if err != nil && wire.Code(err).Retriable() && !c.sys.IsEnding() {
			time.AfterFunc(reportPause, func() { c.Report(command, done) })
			return
		}
		if err != nil {
			c.sys.Logger.Error("cannot report to the controller", "command", fmt.Sprintf("%T", command), "err", err)
		}
		done()
	})
}

// Ask sends a command to the controller, and waits until this broker's image shows the effect. It returns the reply of
// the command. After a change that a client has requested, Ask also waits for the other brokers (await_brokers.go).
func (c *Client) Ask(ctx context.Context, command metadata.Command) (any, error) {
	reply, err := c.askUntilDecided(ctx, command)
	if err == nil && isClientChange(command) {
		c.warnOfBatchLimits(command, reply)
		c.awaitBrokers(ctx)
	}
	return reply, err
}

// askUntilDecided repeats a command until a controller has decided it.
func (c *Client) askUntilDecided(ctx context.Context, command metadata.Command) (any, error) {
	turn := int(c.sys.Self)
	before, answerLost := c.sys.Image.Load(), false
	for pause := firstAskPause; ; pause = min(2*pause, maxAskPause) {
		p := c.askController(ctx, command, &turn)
		again := errors.Is(p.err, wire.NotController) && !p.outcomeUnknown || p.outcomeUnknown && repeatable(command)
		if !again || c.sys.IsEnding() {
			if answerLost && p.err == nil {
				p.reply = replyToRepeated(command, p.reply, before, c.sys.Image.Load())
			}
			return p.reply, p.err
		}
		if p.outcomeUnknown {
			command, answerLost = repeated(command, before), true
		}
		if c.sys.Pause(ctx, pause) {
			continue
		}
		if ctx.Err() != nil {
			p.err = wire.RequestTimedOut
		}
		return nil, p.err
	}
}

// AskFor is like Ask, for a command whose reply has the type R. If the reply is an error instead, AskFor returns it.
func AskFor[R any](ctx context.Context, c *Client, command metadata.Command) (reply R, err error) {
	answer, err := c.Ask(ctx, command)
	if err != nil {
		return reply, err
	}
	reply, ok := answer.(R)
	if !ok {
		if err, ok = answer.(error); !ok {
			err = wire.UnknownServerError
		}
	}
	return reply, err
}

// AskForError is like Ask, for a command whose reply is an error or nil.
func (c *Client) AskForError(ctx context.Context, command metadata.Command) error {
	reply, err := c.Ask(ctx, command)
	if err != nil {
		return err
	}
	refusal, _ := reply.(error)
	return refusal
}

// Local returns the controller actor of this broker, or nil.
func (c *Client) Local() *actor.PID {
	_, pid := c.local.get()
	return pid
}

// Stop stops the actor that sends commands to other brokers.
func (c *Client) Stop() {
	if c.commands != nil {
		c.sys.Stop(c.commands)
	}
}

// askController sends a command to the controller once. If the controller is unknown, askController asks this broker's
// own controller actor, and then one other broker. The counter turn selects that broker, so that the next call asks a
// different one.
func (c *Client) askController(ctx context.Context, command metadata.Command, turn *int) proposed {
	leader := c.controller()
	if c.sys.Peers == nil || leader == c.sys.Self {
		return c.askLocal(ctx, command)
	}
	if leader != wire.NoBroker {
		return c.askRemote(ctx, leader, command)
	}
	p := c.askLocal(ctx, command)
	if ids := c.sys.Peers.IDs(); len(ids) > 0 && errors.Is(p.err, wire.NotController) && !p.outcomeUnknown {
		*turn++
		return c.askRemote(ctx, ids[*turn%len(ids)], command)
	}
	return p
}

// askLocal sends a command to the controller actor of this broker, and waits for the reply.
func (c *Client) askLocal(ctx context.Context, command metadata.Command) proposed {
	reply := make(chan proposed, 1)
	stopped, pid := c.local.get()
	if pid == nil {
		return proposed{err: wire.NotController}
	}
	c.sys.Send(pid, &propose{command: command, reply: reply})
	select {
	case p := <-reply:
		return p
	case <-stopped:
		return proposed{err: wire.NotController, outcomeUnknown: true}
	case <-ctx.Done():
		return proposed{err: wire.RequestTimedOut}
	}
}

// askRemote sends a command to the controller actor of another broker, and waits for the reply.
func (c *Client) askRemote(ctx context.Context, broker wire.BrokerID, command metadata.Command) proposed {
	encoded := metadata.EncodeCommand(command)
	if len(encoded) > metadata.MaxCommandBytes {
		return proposed{err: wire.Errorf(wire.InvalidRequest, "the request takes %d bytes, more than the limit of %d: split it into smaller ones",
			len(encoded), metadata.MaxCommandBytes)}
	}
	reply := make(chan proposed, 1)
	id := c.proposals.Add(1)
	stopped, pid := c.local.get()
	if pid == nil {
		// The channel "stopped" belongs to an earlier controller actor. It is closed, and would end the select below at once. If there is
		// still no controller actor when the answer arrives, the actor c.commands replies with errOutcomeUnknown.
		stopped = nil
	}
	c.sys.Send(c.commands, &proposeRemote{id: id, broker: broker, command: command, encoded: encoded, reply: reply})
	patience := time.NewTimer(askPatience)
	defer patience.Stop()
	late := patience.C
	if !repeatable(command) {
		late = nil
	}
	unknown := proposed{err: errOutcomeUnknown, outcomeUnknown: true}
	select {
	case p := <-reply:
		return p
	case <-stopped: // without a controller actor, this broker cannot notice when its image shows the effect of the command
	case <-late:
	case <-c.sys.Ending():
	case <-ctx.Done():
		unknown = proposed{err: wire.RequestTimedOut}
	}
	c.sys.Send(c.commands, &dropProposal{id: id})
	return unknown
}

// controllerRef refers to the controller actor of this broker. The Supervisor updates it when a controller actor starts
// or has stopped.
type controllerRef struct {
	mu      sync.Mutex
	pid     *actor.PID    // nil if no controller actor runs
	stopped chan struct{} // closed when the controller actor has stopped
}

func (c *controllerRef) set(pid *actor.PID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pid, c.stopped = pid, make(chan struct{})
}

func (c *controllerRef) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pid == nil {
		return
	}
	close(c.stopped)
	c.pid = nil
}

// get returns the controller actor and a channel that is closed when this actor has stopped. pid is nil if no
// controller actor runs.
func (c *controllerRef) get() (stopped <-chan struct{}, pid *actor.PID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopped, c.pid
}
