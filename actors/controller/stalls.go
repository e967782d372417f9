package controller

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// This file deals with copies of the metadata log that cannot store entries, although their brokers answer:
//
//	the copy of   what happens
//	the leader    another voter leads (transferIfStalled)
//	a follower    its broker fetches the committed entries like an observer, so that its image stays current (observe)
//	any member    the leader notices it (stalledFor): health does not count the member, and metadata.Quorum replaces it

const (
	// diskPatience is how long a write to the metadata log may take before this broker stops relying on its own copy.
	diskPatience = 2 * time.Second
	// idleEntryInterval is the longest time in which the leader proposes no entry.
	idleEntryInterval = 10 * time.Second
)

// pendingWrites counts the writes that the metadata log has not finished.
type pendingWrites struct {
	outstanding int       // number of writes
	since       time.Time // when the log began to work on the oldest of them
}

func (d *pendingWrites) asked(now time.Time) {
	if d.outstanding == 0 {
		d.since = now
	}
	d.outstanding++
}

func (d *pendingWrites) answered(n int, now time.Time) {
	d.outstanding -= n
	d.since = now
}

// stalled returns whether a write has taken longer than diskPatience.
func (d *pendingWrites) stalled(now time.Time) bool {
	return d.outstanding > 0 && now.Sub(d.since) >= diskPatience
}

// transferIfStalled lets another voter lead when the disk of this leader hangs. The leader does not apply an entry before its
// own disk has the entry. Until then, it cannot answer the callers.
//
// The leader stays unless the other voters have committed an entry without it. Otherwise they could not store their votes,
// and the cluster would lose the controller that extends the leases.
func (c *controller) transferIfStalled(now time.Time) {
	if !c.leading || !c.quorum.disk.stalled(now) || now.Before(c.quorum.transferDue) || !c.committedWithoutLeader() {
		return
	}
	c.quorum.transferDue = now.Add(diskPatience)
	c.logger.Warn("write to the metadata log hangs; another voter should lead", "took", now.Sub(c.quorum.disk.since))
	c.onTransferLeadership()
}

// committedWithoutLeader reports whether an entry is committed that the disk of this leader lacks.
func (c *controller) committedWithoutLeader() bool {
	var stored uint64
	c.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == c.cfg.raftID {
			stored = p.Match
		}
	})
	return c.node.BasicStatus().GetCommit() > stored
}

// proposeIfIdle proposes an empty entry if the metadata has not changed for idleEntryInterval. Otherwise a voter that cannot
// store entries would stay unnoticed until another voter fails. Empty entries change no image.
func (c *controller) proposeIfIdle(now time.Time) {
	q := &c.quorum
	if q.idleAt != c.proposedUpTo {
		q.idleAt, q.idleSince = c.proposedUpTo, now
	}
	busy := c.deciding != nil || c.applied < c.proposedUpTo
	if busy || c.alone() || now.Sub(q.idleSince) < idleEntryInterval {
		return
	}
	if c.node.Propose(nil) == nil { // raft refuses entries during a transfer of the leadership
		c.proposedUpTo++
	}
}

// stalledFor returns for how long a member has stored none of the entries that it lacks. Only the leader may call it.
func (c *controller) stalledFor(m metadata.RaftMember, now time.Time) time.Duration {
	proposed := c.proposedUpTo
	if !c.canDecide {
		proposed = c.applied + 1 // at least the first entry of the term is not applied yet
	}
	runs := m.Silent < wire.VoterSilence
	if b, known := c.image.BrokerByRaftID(m.ID); known && c.overseer.liveness != nil {
		runs = runs || !c.overseer.liveness.Silent(b.ID, now) // a broker that cannot open its log still sends heartbeats
	}
	progress := c.quorum.progress[m.ID]
	progress.Update(m.Match, proposed, runs, now)
	c.quorum.progress[m.ID] = progress
	return progress.Stalled
}

// mayObserveWithoutLog reports whether this actor should fetch the metadata, although its log did not open with the given error.
// That needs the image of an earlier controller actor.
func (c *controller) mayObserveWithoutLog(err error) bool {
	return disk.IsFull(err) && c.imageIndex > 0 && c.cfg.peers != nil && len(c.cfg.peers.IDs()) > 0
}

// observeWithoutLog handles a tick while the log cannot be opened, because the disk is full. The broker keeps a current image,
// and knows the controller. After fullDiskPause this actor fails, so that the next one tries the log again.
func (c *controller) observeWithoutLog(ctx actor.Context) {
	if c.quiet++; c.quiet < int(fullDiskPause/raftTickInterval) {
		c.observe(ctx)
		c.armTick(ctx)
		return
	}
	// If no other broker has named a controller, this broker may still regard itself as the controller.
	c.publishQuorum()
	c.sendImage(ctx, metadata.Delta{}, nil)
	c.fail(ctx, &metadataDiskError{c.unopened})
}
