package controller

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// pending is an entry that the controller has proposed and not applied yet, with the answers that wait for the
// entry. The first answer belongs to the command that wrote the entry. The other answers belong to later commands that
// changed nothing. They wait too, because they may describe metadata that the entry changes.
type pending struct {
	index   uint64 // index of the entry
	bytes   int    // size of the entry
	answers []answer
}

// answer is the reply to a command. The controller sends it once all metadata that the reply describes is
// committed.
type answer struct {
	propose *propose
	reply   any
	// member is the sender of a heartbeat, if the answer is for a heartbeat and not for a command. The reply is then a
	// *wire.HeartbeatReply.
	member *actor.PID
}

// sendAnswers sends the answers whose callers are on other brokers. For callers on this broker, it returns functions
// that send the replies. The controller puts these functions into an ImageApplied message. The broker actor calls them once
// this broker uses the new metadata image.
func (c *controller) sendAnswers(ctx actor.Context, answers []answer) (replies []func()) {
	for _, a := range answers {
		switch p := a.propose; {
		case a.member != nil:
			ctx.Send(a.member, a.reply)
		case p.remote != nil:
			ctx.Send(p.remote.from, &wire.Proposed{
				ID: p.remote.id, Index: c.imageIndex, Reply: metadata.EncodeReply(p.command, a.reply),
			})
		case p.reply != nil:
			replies = append(replies, func() { p.reply <- proposed{reply: a.reply} })
		}
	}
	return replies
}

// sendImage sends the broker actor the present metadata image, and the changes since the previous one. Once the broker
// uses this image, the broker actor calls the functions in the list "replies". These functions answer commands.
func (c *controller) sendImage(ctx actor.Context, delta metadata.Delta, replies []func()) {
	c.cfg.noteLeader(c.controllerID)
	ctx.Send(c.cfg.broker, &ImageApplied{
		Image: c.image, Delta: delta, index: c.imageIndex, Controller: c.controllerID, Replies: replies,
	})
}

// onAwaitIndex makes the broker actor call msg.reached(), now or as soon as the image includes the entry at msg.index.
func (c *controller) onAwaitIndex(ctx actor.Context, msg *awaitIndex) {
	if c.imageIndex < msg.index && !c.ended {
		c.awaiting = append(c.awaiting, msg)
		return
	}
	c.sendImage(ctx, metadata.Delta{}, []func(){msg.reached})
}

// takeReached removes and returns the callbacks of each awaitIndex that the image has reached.
func (c *controller) takeReached() (replies []func()) {
	c.awaiting = slices.DeleteFunc(c.awaiting, func(a *awaitIndex) bool {
		if a.index > c.imageIndex {
			return false
		}
		replies = append(replies, a.reached)
		return true
	})
	return replies
}

// abandon answers all waiting callers after this controller has stopped leading. If a reply waits for an entry in the
// log, the outcome of the command is unknown, because the next leader may commit the entry. All other commands are
// refused.
func (c *controller) abandon(ctx actor.Context) {
	for _, p := range c.pending {
		for _, a := range p.answers {
			a.propose.replyOutcomeUnknown(ctx)
		}
	}
	c.abandonDeciding(ctx)
	c.refuseHeld(ctx)
	c.abandonReads(ctx)
	c.pending, c.pendingBytes, c.next, c.canDecide = nil, 0, nil, false
}

// refuseHeld refuses the commands that the controller has not decided yet.
func (c *controller) refuseHeld(ctx actor.Context) {
	for _, msg := range c.held {
		msg.refuse(ctx, wire.NotController)
	}
	c.held = nil
}
