package controller

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/wal"
)

// onWALOpened starts the raft node with the content of the log, and sends the metadata image to the broker actor.
func (c *controller) onWALOpened(ctx actor.Context, msg *walOpened) {
	if c.ended {
		return
	}
	if c.mayObserveWithoutLog(msg.err) {
		c.unopened = msg.err
		c.observeWithoutLog(ctx)
		return
	}
	var err error
	if msg.err != nil {
		err = &metadataDiskError{msg.err}
	} else if err = c.restore(&msg.state); err == nil {
		err = c.checkOpenedLog()
	}
	if err != nil {
		c.fail(ctx, err)
		return
	}
	if msg.state.TornBytes > 0 {
		c.logger.Info("truncated an incomplete write at the end of the metadata log", "bytes", msg.state.TornBytes)
	}
	if msg.state.Exposed != nil {
		c.logger.Warn("other users of this machine may be able to read the metadata log, which has the keys of all SCRAM users", "err", msg.state.Exposed)
	}
	if msg.state.SnapshotError != nil {
		c.logger.Error("cannot read the newest snapshot of the metadata, using the previous one", "err", msg.state.SnapshotError)
	}
	before := c.cfg.known
	if before == nil {
		before = metadata.NewImage()
	}
	c.sendImage(ctx, metadata.Diff(before, c.image), nil)
	c.armTick(ctx)
	c.beginWitnessing(ctx)
	c.campaignIfAlone(ctx)
	c.observe(ctx)
}

// campaignIfAlone makes this broker lead at once if it is the only voter. Otherwise it refuses the waiting commands,
// because another broker may be the controller.
//
// The committed entries in the log may add voters. So campaignIfAlone does nothing until they are applied. apply
// calls campaignIfAlone again each time that it has applied entries.
func (c *controller) campaignIfAlone(ctx actor.Context) {
	if c.ended || c.applied < c.restored || c.awaitsWitnesses() {
		return
	}
	state := c.node.BasicStatus().RaftState
	if !c.alone() && state != raft.StateLeader {
		c.refuseHeld(ctx)
	}
	if !c.alone() || state != raft.StateFollower {
		return
	}
	if err := c.node.Campaign(); err != nil {
		c.fail(ctx, fmt.Errorf("request votes for the leadership of the metadata log: %w", err))
	}
}

// restore creates the raft node, its storage and the image from the content of the log.
func (c *controller) restore(state *wal.State) error {
	var hardState raftpb.HardState
	if err := proto.Unmarshal(state.HardState, &hardState); err != nil {
		return fmt.Errorf("read the hard state of the metadata log: %w", err)
	}
	entries := make([]*raftpb.Entry, len(state.Entries))
	for i, e := range state.Entries {
		entries[i] = &raftpb.Entry{}
		if err := proto.Unmarshal(e.Data, entries[i]); err != nil {
			return fmt.Errorf("read entry %d of the metadata log: %w", e.Index, err)
		}
		if entries[i].GetIndex() != e.Index || entries[i].GetTerm() != e.Term {
			return fmt.Errorf("read entry %d of the metadata log: the entry has index %d and term %d, want index %d and term %d",
				e.Index, entries[i].GetIndex(), entries[i].GetTerm(), e.Index, e.Term)
		}
	}
	// The snapshot has only committed entries. But the commit index on disk can be lower than the index of the snapshot,
	// because not every change of the commit index is synced.
	if hardState.GetCommit() < state.Snapshot.Index {
		hardState.Commit = proto.Uint64(state.Snapshot.Index)
	}
	c.storage = &raftStorage{MemoryStorage: raft.NewMemoryStorage()}
	if err := errors.Join(c.restoreSnapshot(&state.Snapshot), c.storage.SetHardState(&hardState), c.storage.Append(entries)); err != nil {
		return fmt.Errorf("restore the metadata log: %w", err)
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID:                        c.cfg.raftID,
		ElectionTick:              raftElectionTicks,
		HeartbeatTick:             raftHeartbeatTicks,
		Storage:                   c.storage,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             1 << 20,
		MaxCommittedSizePerReady:  16 << 20,
		MaxUncommittedEntriesSize: maxPendingBytes + maxEntryBytes, // never reached, since decideHeld has a lower limit
		MaxInflightMsgs:           256,
		MaxInflightBytes:          16 << 20,
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    raftLogger{c.logger},
	})
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	c.node, c.restored = node, hardState.GetCommit()
	c.witnessing.position.Term = hardState.GetTerm()
	return nil
}

// restoreSnapshot loads the snapshot on disk. A broker that was never a voter or learner has none.
func (c *controller) restoreSnapshot(from *wal.Snapshot) error {
	if from.Index == 0 {
		return nil
	}
	snapshot := &raftpb.Snapshot{}
	if err := proto.Unmarshal(from.Data, snapshot); err != nil {
		return fmt.Errorf("read the snapshot of the metadata: %w", err)
	}
	if snapshot.GetMetadata().GetIndex() != from.Index {
		return fmt.Errorf("read the snapshot of the metadata: the snapshot has index %d, but its file has index %d",
			snapshot.GetMetadata().GetIndex(), from.Index)
	}
	return c.takeSnapshot(snapshot)
}

// takeSnapshot replaces the image and the log in memory with a snapshot. But if this broker was an observer and fetched
// a newer image, takeSnapshot keeps this image.
func (c *controller) takeSnapshot(snapshot *raftpb.Snapshot) error {
	if index := snapshot.GetMetadata().GetIndex(); index > c.imageIndex {
		image, err := metadata.DecodeSnapshot(snapshot.GetData())
		if err != nil {
			return fmt.Errorf("read the snapshot of the metadata: %w", err)
		}
		c.image, c.imageIndex = image, index
	}
	if err := c.storage.ApplySnapshot(snapshot); err != nil {
		return err
	}
	c.applied = snapshot.GetMetadata().GetIndex()
	c.confState = snapshot.GetMetadata().GetConfState()
	c.unsnapshotted = 0
	return nil
}
