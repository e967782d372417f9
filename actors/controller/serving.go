package controller

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	raftpb "go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// serving has the fetches of observers that wait for new committed entries of the metadata log. Each observer
// has at most one such fetch.
type serving struct {
	polls map[wire.BrokerID]poll
}

// poll is a FetchMetadata that waits for new entries.
type poll struct {
	from  *actor.PID // controller actor of the observer
	id    uint64     // id of the FetchMetadata, which the reply repeats
	after uint64     // index of the last entry that the observer has
	until time.Time  // when an empty reply is due
}

const (
	maxFetchedBytes = 1 << 20         // maximum size of the entries in one reply
	maxPollWait     = 5 * time.Second // longest wait of a poll
)

// linkDown drops the poll of an observer whose link is down.
func (s *serving) linkDown(id wire.BrokerID) { delete(s.polls, id) }

// onFetch answers the fetch of an observer, at once or as soon as there are new entries. Followers also answer fetches,
// since only committed entries are sent. Without a leader, this broker receives no entries. It then returns an error
// instead of waiting for new ones.
func (c *controller) onFetch(ctx actor.Context, msg *wire.FetchMetadata) {
	from := ctx.Sender()
	if from == nil {
		return
	}
	p := poll{
		from: from, id: msg.ID, after: msg.Index,
		until: c.cfg.now().Add(min(time.Duration(msg.MaxWaitMillis)*time.Millisecond, maxPollWait)),
	}
	switch {
	case c.node == nil || !c.leading && !c.following() && c.applied <= msg.Index:
		ctx.Send(from, &wire.MetadataFetched{ID: msg.ID, Err: wire.NotController, Controller: c.linkedController()})
	case c.applied > msg.Index || msg.MaxWaitMillis <= 0:
		c.answerPoll(ctx, p)
	default:
		if c.serving.polls == nil {
			c.serving.polls = make(map[wire.BrokerID]poll)
		}
		c.serving.polls[msg.Sender] = p
	}
}

// linkedController returns the controller if this broker has a link to it, or else NoBroker. A refusal must not name an unreachable
// controller. Otherwise, observers could pass the name of a dead controller back and forth, and would never notice its death.
func (c *controller) linkedController() wire.BrokerID {
	if _, linked := c.cfg.peers.Incarnation(c.controllerID); !linked {
		return wire.NoBroker
	}
	return c.controllerID
}

// releasePolls answers the polls that have new entries or have reached their time limit.
func (c *controller) releasePolls(ctx actor.Context) {
	if len(c.serving.polls) == 0 {
		return
	}
	now := c.cfg.now()
	for id, p := range c.serving.polls {
		if c.applied > p.after || !now.Before(p.until) {
			delete(c.serving.polls, id)
			c.answerPoll(ctx, p)
		}
	}
}

// releaseAllPolls answers all polls, also those without new entries.
func (c *controller) releaseAllPolls(ctx actor.Context) {
	for _, p := range c.serving.polls {
		c.answerPoll(ctx, p)
	}
	clear(c.serving.polls)
}

// answerPoll sends the committed entries that the observer lacks. If the log no longer has the first of them,
// answerPoll sends the whole metadata image.
func (c *controller) answerPoll(ctx actor.Context, p poll) {
	reply := &wire.MetadataFetched{ID: p.id, Controller: c.controllerID}
	if c.applied <= p.after {
		ctx.Send(p.from, reply)
		return
	}
	entries, kept := c.storage.between(p.after, c.applied, maxFetchedBytes)
	if !kept {
		reply.Snapshot = true
		ctx.Send(c.encoder, &encodeForObserver{image: c.image, index: c.imageIndex, to: p.from, reply: reply})
		return
	}
	out := make([]metadata.Entry, len(entries))
	for i, e := range entries {
		out[i].Index = e.GetIndex()
		if isRecords(e) {
			out[i].Records = e.GetData()
		}
	}
	reply.First, reply.Data = out[0].Index, metadata.EncodeEntries(out)
	ctx.Send(p.from, reply)
}

// isRecords returns whether an entry has records of metadata. The other entries change the voters, or are the empty
// ones with which a term begins, or with which the leader tests the voters.
func isRecords(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0
}
