package controller

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

// pump sends the controller actor a pumpRaft, if its raft node has work and no pumpRaft is in the mailbox.
func (c *controller) pump(ctx actor.Context) {
	if c.node != nil && !c.pumping && !c.ended && c.node.HasReady() {
		c.pumping = true
		ctx.Send(ctx.Self(), &pumpRaft{})
	}
}

// onPump carries out what the raft node requests: it writes entries to the log, applies committed entries, and sends
// messages to other voters.
func (c *controller) onPump(ctx actor.Context) {
	c.pumping = false
	for !c.ended && c.node.HasReady() {
		rd := c.node.Ready()
		if rd.SoftState != nil {
			c.onRole(ctx, rd.SoftState)
		}
		c.confirmReads(ctx, rd.ReadStates)
		for _, m := range rd.Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				c.quorum.disk.asked(c.cfg.now())
				ctx.Send(c.log, &appendToWAL{message: m})
			case raft.LocalApplyThread:
				c.applying.queue = append(c.applying.queue, m)
				c.applyQueued(ctx)
			default:
				c.transmit(m)
			}
		}
	}
	if !c.ended {
		c.snapshotIfDue(ctx)
	}
}

// transmit sends a message to another voter, and reports to the raft node if that fails.
func (c *controller) transmit(m *raftpb.Message) {
	if c.repeatsRejection(m) {
		return
	}
	sent := c.send(m)
	switch {
	case m.GetType() == raftpb.MsgSnap:
		c.snapshotSent(m.GetTo(), sent)
	case !sent:
		c.node.ReportUnreachable(m.GetTo())
	}
}

// onRole handles a new role or leader of the raft node. If the raft node lost the leadership and won it again in a
// later term, the controller abandons the commands of the earlier term.
func (c *controller) onRole(ctx actor.Context, soft *raft.SoftState) {
	leading := soft.RaftState == raft.StateLeader
	term := c.node.BasicStatus().GetTerm()
	if soft.Lead != c.leaderRaftID {
		c.leaderRaftID, c.quiet = soft.Lead, 0
	}
	if leading == c.leading && (!leading || term == c.term) {
		c.informOfController(ctx)
		return
	}
	if c.leading {
		c.abandon(ctx)
		c.logger.Info("controller stopped leading", "term", c.term)
	}
	c.leading, c.term, c.canDecide = leading, term, false
	c.overseer.earlyHints, c.overseer.earlyBeats = nil, nil
	c.quorum.progress = make(map[uint64]metadata.MemberProgress)
	if leading {
		c.logger.Info("controller leads", "term", term)
	}
	c.informOfController(ctx)
}

// onStep passes a message from another voter to the raft node.
func (c *controller) onStep(m *raftpb.Message) {
	if c.node == nil || c.ended {
		return
	}
	if m.GetFrom() == c.leaderRaftID {
		c.quiet = 0
	}
	if c.leading && c.quorum.lastMessage != nil {
		c.quorum.lastMessage[m.GetFrom()] = c.cfg.now()
	}
	if m.GetType() == raftpb.MsgSnap && c.applying.busy {
		c.applying.snapshot = m
		return
	}
	if m.GetType() == raftpb.MsgPreVote {
		c.quorum.preVoteTerm = m.GetTerm()
	}
	if err := c.node.Step(m); err != nil {
		c.logger.Debug("raft message dropped", "peer", m.GetFrom(), "err", err)
	}
}

// onWALAppended handles the report that the content of one or more appendToWAL messages is on disk. It adds the
// entries, or the snapshot from the leader, to the log in memory. Then it sends the acknowledgements that waited for the disk.
func (c *controller) onWALAppended(ctx actor.Context, msg *walAppended) {
	if c.ended {
		return
	}
	c.quorum.disk.answered(len(msg.messages), c.cfg.now())
	for _, m := range msg.messages {
		if !raft.IsEmptySnap(m.GetSnapshot()) {
			before := c.image
			if err := c.takeSnapshot(m.GetSnapshot()); err != nil {
				c.fail(ctx, err)
				return
			}
			c.sendImage(ctx, metadata.Diff(before, c.image), c.takeReached())
			c.informOfController(ctx)
		}
		if err := c.storage.Append(m.GetEntries()); err != nil {
			c.fail(ctx, fmt.Errorf("add entries to the metadata log in memory: %w", err))
			return
		}
		c.witnessing.position.Term = max(c.witnessing.position.Term, m.GetTerm())
		c.notePosition()
		for _, response := range m.GetResponses() {
			if response.GetTo() == c.cfg.raftID {
				c.step(response)
			} else {
				c.transmit(response)
				c.campaignIfRefusing(response)
			}
		}
	}
}

// step gives the raft node a message that the node has sent to itself, such as its own vote once the vote is on disk.
// Raft refuses the message if this broker is no longer a voter. The refusal does no harm.
func (c *controller) step(m *raftpb.Message) {
	if err := c.node.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
		panic(fmt.Sprintf("actors: raft refuses its own %v: %v", m.GetType(), err))
	}
}

// apply takes the image that the applier has computed, and handles the other effects of its entries. Then it sends the
// broker actor one ImageApplied, and decides the commands that wait in controller.held.
func (c *controller) apply(ctx actor.Context, msg *entriesApplied) {
	var replies []func()
	changed, delta := msg.image != c.image, msg.delta
	c.image, c.imageIndex = msg.image, msg.index
	for _, m := range msg.messages {
		for _, e := range m.GetEntries() {
			if err := c.applyEntry(e); err != nil {
				c.fail(ctx, fmt.Errorf("apply entry %d of the metadata log: %w", e.GetIndex(), err))
				return
			}
			replies = append(replies, c.answerPending(ctx, e)...)
		}
		for _, response := range m.GetResponses() {
			c.step(response)
		}
	}
	c.notePosition()
	if c.unsavedVoterChange != 0 {
		ctx.Send(c.log, &keepCommit{index: c.unsavedVoterChange})
		c.unsavedVoterChange = 0
	}
	replies = append(replies, c.takeReached()...)
	if len(delta.Brokers) > 0 {
		c.publishQuorum() // the brokers of the voters may have changed
	}
	if changed || len(replies) > 0 {
		c.sendImage(ctx, delta, replies)
	}
	if changed {
		c.informOfController(ctx)
	}
	if len(c.pending) == 0 && c.canDecide {
		c.next = c.image // no command is pending, so c.next has the same content as c.image, and one copy is enough
	}
	c.releasePolls(ctx)
	c.snapshotIfDue(ctx)
	c.beginWitnessing(ctx)
	c.campaignIfAlone(ctx)
	c.oversee(ctx) // reports of dead brokers (wire.Hint) may have arrived before the controller could decide commands
	c.decideHeld(ctx)
}

// applyEntry applies one committed entry. It skips the records if the image already has them, which is always so in a
// running controller: the applier has applied them.
func (c *controller) applyEntry(e *raftpb.Entry) (err error) {
	switch {
	case e.GetType() != raftpb.EntryNormal:
		err = c.applyConfChange(e)
	case isRecords(e) && e.GetIndex() > c.imageIndex:
		c.image, _, err = applyRecords(c.image, e.GetIndex(), e.GetData())
	case len(e.GetData()) == 0 && c.leading && e.GetTerm() == c.term && !c.canDecide:
		// This is the empty entry with which a leader begins its term. From now on, the controller may decide commands.
		c.canDecide, c.next, c.proposedUpTo = true, c.image, e.GetIndex()
		c.beginOverseeing()
	}
	c.applied = e.GetIndex()
	c.imageIndex = max(c.imageIndex, c.applied)
	c.unsnapshotted += len(e.GetData()) + entryOverheadBytes
	return err
}

// applyConfChange applies a change of the voters or learners.
func (c *controller) applyConfChange(e *raftpb.Entry) error {
	var change raftpb.ConfChangeI
	if e.GetType() == raftpb.EntryConfChange {
		v1 := &raftpb.ConfChange{}
		if err := proto.Unmarshal(e.GetData(), v1); err != nil {
			return err
		}
		change = v1
	} else {
		v2 := &raftpb.ConfChangeV2{}
		if err := proto.Unmarshal(e.GetData(), v2); err != nil {
			return err
		}
		change = v2
	}
	c.confState = c.node.ApplyConfChange(change)
	for _, changed := range change.AsV2().GetChanges() {
		delete(c.quorum.progress, changed.GetNodeId())
	}
	c.storage.votersChanged = e.GetIndex()
	c.unsavedVoterChange = e.GetIndex()
	c.overseer.due = time.Time{} // so that the next change of the voters is proposed at once
	if e.GetIndex() > c.restored {
		c.logger.Info("voters of the metadata log changed", "voters", brokersOf(c.image, c.confState.GetVoters()),
			"outgoing", brokersOf(c.image, c.confState.GetVotersOutgoing()), "learners", brokersOf(c.image, c.confState.GetLearners()))
	}
	return nil
}

// answerPending answers the commands that waited for an entry. It sends the answers to callers on other brokers. For
// callers on this broker, it returns functions that send the replies.
func (c *controller) answerPending(ctx actor.Context, e *raftpb.Entry) (replies []func()) {
	if len(c.pending) == 0 || c.pending[0].index != e.GetIndex() {
		return nil
	}
	p := c.pending[0]
	c.pending[0] = pending{}
	c.pending = c.pending[1:]
	c.pendingBytes -= p.bytes
	return c.sendAnswers(ctx, p.answers)
}

// snapshotIfDue starts a snapshot when the log has grown by snapshotBytes, or when the raft node needs a snapshot with
// the latest voters. If the image is ahead of the log, because this broker was an observer, the snapshot waits until the
// log has caught up.
func (c *controller) snapshotIfDue(ctx actor.Context) {
	due := c.unsnapshotted >= c.cfg.snapshotBytes || c.storage.wanted
	if c.snapshotting || !due || c.imageIndex > c.applied {
		return
	}
	c.storage.wanted = false
	term, err := c.storage.Term(c.applied)
	if err != nil {
		panic(fmt.Sprintf("actors: the log in memory lacks entry %d, which was applied: %v", c.applied, err))
	}
	c.snapshotting, c.unsnapshotted = true, 0
	ctx.Send(c.encoder, &encodeSnapshot{image: c.image, metadata: &raftpb.SnapshotMetadata{
		Index: proto.Uint64(c.applied), Term: proto.Uint64(term), ConfState: proto.CloneOf(c.confState),
	}})
}

// onSnapshotSaved handles the report that a snapshot is on disk. The snapshot replaces old entries, so they are removed from memory.
func (c *controller) onSnapshotSaved(ctx actor.Context, msg *snapshotSaved) {
	c.snapshotting = false
	if c.ended {
		return
	}
	index := msg.snapshot.GetMetadata().GetIndex()
	_, err := c.storage.CreateSnapshot(index, msg.snapshot.GetMetadata().GetConfState(), msg.snapshot.GetData())
	if errors.Is(err, raft.ErrSnapOutOfDate) {
		return // a later snapshot from the leader has replaced this snapshot
	}
	if err == nil {
		err = c.storage.compact(index, c.cfg.keepBytes)
	}
	if err != nil {
		c.fail(ctx, fmt.Errorf("compact the metadata log at %d: %w", index, err))
		return
	}
	c.logger.Info("saved a snapshot of the metadata", "index", index, "bytes", len(msg.snapshot.GetData()))
	c.snapshotIfDue(ctx)
}
