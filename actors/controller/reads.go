package controller

import (
	"encoding/binary"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// reads has the answers to commands that changed nothing. Such an answer is outdated if another broker has
// become the controller. So the answer waits until a majority of the voters has confirmed that this broker still leads
// (raft's ReadIndex). For other commands, the commit of their records is this confirmation. Replies to heartbeats wait in the same
// way (see onHeartbeat).
//
// Only one round of confirmation runs at a time. Answers that are added during a round wait for the next one. Raft's
// option ReadOnlyLeaseBased would need no rounds, but would rely on the clocks of the voters.
type reads struct {
	round   uint64   // number of the current round, to recognise late confirmations of earlier ones
	asked   []answer // answers that wait for the current round
	waiting []answer // answers that wait for the next round
}

// read sends the answer to a command that changed nothing, once the voters have confirmed that this broker leads. If this
// broker is the only voter, the answer is sent at once.
func (c *controller) read(ctx actor.Context, a answer) {
	if len(c.confState.GetVoters())+len(c.confState.GetVotersOutgoing()) == 1 {
		c.answerReads(ctx, []answer{a})
		return
	}
	c.reads.waiting = append(c.reads.waiting, a)
	c.beginRound()
}

// beginRound starts the next round, unless a round is running or no answer waits.
func (c *controller) beginRound() {
	if len(c.reads.asked) > 0 || len(c.reads.waiting) == 0 {
		return
	}
	c.reads.asked, c.reads.waiting = c.reads.waiting, nil
	c.reads.round++
	c.node.ReadIndex(binary.BigEndian.AppendUint64(nil, c.reads.round))
}

// confirmReads sends the answers of a round that the voters have confirmed.
func (c *controller) confirmReads(ctx actor.Context, states []raft.ReadState) {
	for _, s := range states {
		if len(s.RequestCtx) != 8 || binary.BigEndian.Uint64(s.RequestCtx) != c.reads.round {
			continue
		}
		confirmed := c.reads.asked
		c.reads.asked = nil
		c.answerReads(ctx, confirmed)
		c.beginRound()
	}
}

// answerReads sends answers to their callers.
func (c *controller) answerReads(ctx actor.Context, answers []answer) {
	if replies := c.sendAnswers(ctx, answers); len(replies) > 0 {
		c.sendImage(ctx, metadata.Delta{}, replies)
	}
}

// abandonReads refuses the waiting commands, when this broker has stopped leading. These commands changed nothing, so
// the callers can retry.
func (c *controller) abandonReads(ctx actor.Context) {
	for _, answers := range [][]answer{c.reads.asked, c.reads.waiting} {
		for _, a := range answers {
			if beat, ok := a.reply.(*wire.HeartbeatReply); ok {
				ctx.Send(a.member, &wire.HeartbeatReply{ID: beat.ID, Err: wire.NotController, Controller: wire.NoBroker})
			} else {
				a.propose.refuse(ctx, wire.NotController)
			}
		}
	}
	c.reads.asked, c.reads.waiting = nil, nil
	c.reads.round++
}
