package controller

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// observing is the state of an observer: a broker that fetches the committed metadata log from another broker.
// Voters and learners observe only while their raft node receives nothing from a leader, or cannot store it.
// An observer sends a FetchMetadata to one broker at a time. That broker replies when the log has new entries.
//
// The raft node and the fetches may deliver the same entries. So an entry is applied only if it directly follows the
// last entry in the metadata image.
type observing struct {
	leader     wire.BrokerID // leader that the last reply named; it gets the next fetch
	redirected bool          // the last reply was a refusal, and the next fetch followed without a pause

	id       uint64        // id of the last fetch
	asked    wire.BrokerID // broker that got the last fetch
	asking   bool          // the last fetch has no reply yet
	deadline time.Time     // time limit of the last fetch; if that fetch has ended, the earliest time of the next one
	turn     int           // selects the broker that gets the next fetch while no leader is known
}

const (
	observeWait    = 500 * time.Millisecond // maximum time until a broker without new entries replies
	observeTimeout = 2 * time.Second        // after this time without a reply, another broker is asked
	observePause   = 50 * time.Millisecond  // pause after a fetch that failed
)

// linkDown ends a fetch from a broker whose link is down.
func (o *observing) linkDown(id wire.BrokerID) {
	if o.leader == id {
		o.leader = wire.NoBroker
	}
	if o.asking && o.asked == id {
		o.asking, o.deadline = false, time.Time{}
	}
}

// observe sends the next fetch, unless the raft node delivers the committed entries, or a fetch is under way.
func (c *controller) observe(ctx actor.Context) {
	o, now := &c.observing, c.cfg.now()
	delivers := c.leading || c.following() && !c.quorum.disk.stalled(now)
	if c.ended || c.cfg.peers == nil || delivers || now.Before(o.deadline) {
		return
	}
	starting := c.unopened == nil && (c.node == nil || c.awaitsWitnesses())
	if c.applying.busy || starting {
		return // onApplied or the next tick calls observe again
	}
	if o.asking { // the last fetch got no reply in time
		o.leader = wire.NoBroker
	}
	o.asking = false
	source, found := c.chooseSource()
	if !found {
		return
	}
	o.id++
	m := &wire.FetchMetadata{ID: o.id, Index: c.imageIndex, MaxWaitMillis: int32(observeWait / time.Millisecond)}
	if c.cfg.post(source, m) != nil {
		o.deadline = now.Add(observePause)
		return
	}
	o.asked, o.asking, o.deadline = source, true, now.Add(observeTimeout)
	c.informOfController(ctx)
}

// chooseSource returns the broker to fetch the log from. This is the leader, if it is known and this broker has a link to
// it. Otherwise it is each linked broker in turn, until a reply names the leader.
func (c *controller) chooseSource() (wire.BrokerID, bool) {
	if _, linked := c.cfg.peers.Incarnation(c.observing.leader); linked {
		return c.observing.leader, true
	}
	ids := c.cfg.peers.IDs()
	if len(ids) == 0 {
		return 0, false
	}
	c.observing.turn++
	return ids[c.observing.turn%len(ids)], true
}

// onFetched applies the entries of a reply, and sends the next fetch.
func (c *controller) onFetched(ctx actor.Context, msg *wire.MetadataFetched) {
	o := &c.observing
	if !o.asking || msg.ID != o.id || msg.Sender != o.asked {
		c.onLateReply(ctx, msg)
		return
	}
	o.asking, o.deadline, o.leader = false, time.Time{}, msg.Controller
	if o.leader == c.cfg.self {
		o.leader = wire.NoBroker // this broker cannot fetch from itself
	}
	// After a refusal that names another broker as the leader, the next fetch needs no pause. But that broker may be unreachable, or
	// may refuse, too. To prevent a busy loop, the pause is never skipped twice in a row.
	o.redirected = msg.Err != nil && o.leader != wire.NoBroker && o.leader != msg.Sender && !o.redirected
	if msg.Err != nil {
		if !o.redirected {
			o.deadline = c.cfg.now().Add(observePause)
		}
	} else if err := c.applyFetched(ctx, msg); err != nil {
		c.logger.Error("cannot apply metadata from another broker", "peer", msg.Sender, "err", err)
		o.leader, o.deadline = wire.NoBroker, c.cfg.now().Add(observeTimeout)
	}
	c.informOfController(ctx)
	c.observe(ctx)
}

// onLateReply applies the entries or the snapshot of a reply to an earlier fetch. They are committed, so they stay valid. Otherwise a
// snapshot that needs longer than observeTimeout would never arrive.
func (c *controller) onLateReply(ctx actor.Context, msg *wire.MetadataFetched) {
	if msg.Err != nil || msg.ID > c.observing.id { // a higher id is that of an earlier controller actor
		return
	}
	if err := c.applyFetched(ctx, msg); err != nil {
		c.logger.Warn("cannot apply a late reply with metadata", "peer", msg.Sender, "err", err)
	}
}

// applyFetched applies the entries or the snapshot of a reply to the image. If this broker leads by now, applyFetched
// ignores the reply: the raft node of the leader already has every committed entry. It also ignores the reply while the
// applier is busy; the next fetch returns the entries again.
func (c *controller) applyFetched(ctx actor.Context, msg *wire.MetadataFetched) error {
	if c.leading || c.applying.busy || len(msg.Data) == 0 {
		return nil
	}
	var delta metadata.Delta
	if msg.Snapshot {
		if msg.First <= c.imageIndex {
			return nil
		}
		image, err := metadata.DecodeSnapshot(msg.Data)
		if err != nil {
			return err
		}
		delta = metadata.Diff(c.image, image)
		c.image, c.imageIndex = image, msg.First
	} else if err := c.applyFetchedEntries(msg.Data, &delta); err != nil {
		return err
	}
	c.sendImage(ctx, delta, c.takeReached())
	return nil
}

// applyFetchedEntries applies the entries that the image does not have yet. It applies either all of them or none.
func (c *controller) applyFetchedEntries(data []byte, delta *metadata.Delta) error {
	entries, err := metadata.DecodeEntries(data)
	if err != nil {
		return err
	}
	before, seen, changes := c.image, c.imageIndex, 0
	for _, e := range entries {
		if e.Index <= seen {
			continue
		}
		if e.Index != seen+1 {
			err = fmt.Errorf("the last entry before it has index %d, so entries are missing", seen)
		} else if len(e.Records) > 0 {
			c.image, *delta, err = applyRecords(c.image, e.Index, e.Records)
			changes++
		}
		if err != nil {
			c.image = before // the image that the broker actor has; the next delta must start from it
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		seen = e.Index
	}
	c.imageIndex = seen
	if changes > 1 {
		*delta = metadata.Diff(before, c.image)
	}
	return nil
}
