package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/wal"
)

// metadataLog is the actor that writes the metadata log to disk. It does this work for its parent, the controller actor, so that the
// parent never waits for the disk. Unlike other actors, the metadataLog blocks during each sync, because it has nothing else to do.
//
// Appends that arrive during a sync are written together, by the next sync. To that end, the actor queues each append
// and sends itself a flushWAL. The flushWAL arrives after all appends that are in the mailbox already.
type metadataLog struct {
	cfg    controllerConfig
	logger *slog.Logger

	wal      *wal.WAL          // nil before the log is open, and after a failure
	queue    []*raftpb.Message // appends for the next sync
	flushing bool              // a flushWAL is in the mailbox

	hardState *raftpb.HardState // last hard state from the raft node: its term, vote and commit index
	written   *raftpb.HardState // last hard state on disk
	snapshot  uint64            // index of the last snapshot on disk
}

func newMetadataLog(cfg controllerConfig) actor.Actor {
	return &metadataLog{cfg: cfg, logger: cfg.logger, hardState: &raftpb.HardState{}, written: &raftpb.HardState{}}
}

// Receive implements actor.Actor.
func (l *metadataLog) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		l.onStarted(ctx)
	case *appendToWAL:
		l.onAppend(ctx, msg)
	case *keepCommit:
		l.onKeepCommit(ctx, msg)
	case *flushWAL:
		l.onFlush(ctx)
	case *saveSnapshot:
		l.onSaveSnapshot(ctx, msg)
	case *savePositions:
		l.onSavePositions()
	case *actor.Stopped:
		l.onSavePositions()
		l.onStopped()
	}
}

func (l *metadataLog) onStarted(ctx actor.Context) {
	w, state, err := wal.Open(l.cfg.fs, l.cfg.dir, l.cfg.wal)
	if err != nil {
		ctx.Send(ctx.Parent(), &walOpened{err: err})
		return
	}
	l.wal = w
	if state.IsBlank() {
		if state, err = l.initialize(); err != nil {
			ctx.Send(ctx.Parent(), &walOpened{err: err})
			return
		}
	}
	if err := proto.Unmarshal(state.HardState, l.written); err != nil {
		ctx.Send(ctx.Parent(), &walOpened{err: fmt.Errorf("read the hard state of the metadata log: %w", err)})
		return
	}
	l.hardState = proto.CloneOf(l.written)
	l.snapshot = state.Snapshot.Index
	ctx.Send(ctx.Parent(), &walOpened{state: state})
}

var errBlankLog = errors.New("if another directory contains " + metadataLogDir + ", that directory must be the first --data; " +
	"if the metadata log is lost, start the broker with an empty directory and --join; " +
	"if there is no other broker, restore " + metadataLogDir + " from a backup, or see 'troupe cluster recover'")

// initialize writes the first content of a blank log, if this broker founds or joins a cluster. If the broker belongs
// to a cluster already, a blank log means that entries and votes are lost. In that case, initialize returns an error.
func (l *metadataLog) initialize() (wal.State, error) {
	// If this broker remembers a log with its raft id, the controller actor finds the blank log short, and does not use it.
	lost := l.cfg.others && l.cfg.positions.of(l.cfg.self).RaftID == l.cfg.raftID
	switch {
	case l.cfg.foundCluster && !lost:
		return l.foundCluster()
	case l.cfg.join || lost: // after this write, the log is no longer blank when the broker starts again
		mark, err := proto.Marshal(&raftpb.HardState{Commit: proto.Uint64(0)})
		if err != nil {
			return wal.State{}, err
		}
		return wal.State{HardState: mark}, l.wal.Append(mark, nil)
	}
	return wal.State{}, fmt.Errorf("%s holds no metadata of cluster %s: %w", filepath.Dir(l.cfg.dir), l.cfg.cluster, errBlankLog)
}

// foundCluster makes this broker the only voter of a new cluster. The log begins with a snapshot of an empty metadata
// image.
func (l *metadataLog) foundCluster() (state wal.State, err error) {
	const first = 1
	confState := &raftpb.ConfState{Voters: []uint64{l.cfg.raftID}}
	hardState, snapshot, err := oneVoter(metadata.NewImage(), confState, first, first)
	if err != nil {
		return state, err
	}
	state = wal.State{HardState: hardState, Snapshot: wal.Snapshot{Index: first, Term: first, Data: snapshot}}
	return state, l.wal.InstallSnapshot(state.HardState, state.Snapshot)
}

// onAppend queues an append for the next flushWAL.
func (l *metadataLog) onAppend(ctx actor.Context, msg *appendToWAL) {
	if l.wal == nil {
		return // the log has failed, and the controller actor has received a walFailed message
	}
	l.queue = append(l.queue, msg.message)
	if !l.flushing {
		l.flushing = true
		ctx.Send(ctx.Self(), &flushWAL{})
	}
}

// onFlush writes all queued appends and reports them to the controller actor.
func (l *metadataLog) onFlush(ctx actor.Context) {
	l.flushing = false
	if l.wal == nil {
		return // the log has failed after onAppend had queued these messages
	}
	messages := l.queue
	l.queue = nil
	var entries []wal.Entry
	for _, m := range messages {
		if m.GetTerm() != 0 || m.GetVote() != 0 || m.GetCommit() != 0 {
			l.hardState = &raftpb.HardState{
				Term: proto.Uint64(m.GetTerm()), Vote: proto.Uint64(m.GetVote()), Commit: proto.Uint64(m.GetCommit()),
			}
		}
		if !raft.IsEmptySnap(m.GetSnapshot()) {
			entries = nil // the snapshot replaces the whole log
			if err := l.install(m.GetSnapshot()); err != nil {
				l.fail(ctx, err)
				return
			}
		}
		var err error
		if entries, err = appendWALEntries(entries, m.GetEntries()); err != nil {
			l.fail(ctx, err)
			return
		}
	}
	if err := l.write(entries); err != nil {
		l.fail(ctx, err)
		return
	}
	ctx.Send(ctx.Parent(), &walAppended{messages: messages})
}

// write writes the entries and the hard state, and syncs them. It writes nothing if only the commit index has changed.
// The new commit index is then written with the next entries, and a crash before that write may lose it.
func (l *metadataLog) write(entries []wal.Entry) error {
	if len(entries) == 0 && !raft.MustSync(l.hardState, l.written, 0) {
		return nil
	}
	hardState, err := l.marshalHardState()
	if err != nil {
		return err
	}
	if err := l.wal.Append(hardState, entries); err != nil {
		return err
	}
	l.written = l.hardState
	return nil
}

// onKeepCommit saves a commit index, unless a later one is on disk.
func (l *metadataLog) onKeepCommit(ctx actor.Context, msg *keepCommit) {
	if l.wal == nil || l.written.GetCommit() >= msg.index {
		return
	}
	l.hardState = proto.CloneOf(l.hardState)
	l.hardState.Commit = proto.Uint64(max(l.hardState.GetCommit(), msg.index))
	hardState, err := l.marshalHardState()
	if err == nil {
		err = l.wal.Append(hardState, nil)
	}
	if err != nil {
		l.fail(ctx, err)
		return
	}
	l.written = l.hardState
}

// install replaces the log with a snapshot from the leader.
func (l *metadataLog) install(snapshot *raftpb.Snapshot) error {
	data, err := proto.Marshal(snapshot)
	if err != nil {
		return err
	}
	hardState, err := l.marshalHardState()
	if err != nil {
		return err
	}
	l.snapshot = snapshot.GetMetadata().GetIndex()
	l.written = l.hardState
	return l.wal.InstallSnapshot(hardState, wal.Snapshot{Index: l.snapshot, Term: snapshot.GetMetadata().GetTerm(), Data: data})
}

func (l *metadataLog) marshalHardState() ([]byte, error) {
	b, err := proto.Marshal(l.hardState)
	if err != nil {
		return nil, fmt.Errorf("encode the hard state: %w", err)
	}
	return b, nil
}

// appendWALEntries adds raft entries to those that are about to be written. The added entries replace all entries from
// their first index on.
func appendWALEntries(entries []wal.Entry, added []*raftpb.Entry) ([]wal.Entry, error) {
	if n := len(entries); n > 0 && len(added) > 0 {
		first := entries[0].Index
		entries = entries[:max(added[0].GetIndex(), first)-first]
	}
	for _, e := range added {
		data, err := proto.Marshal(e)
		if err != nil {
			return nil, fmt.Errorf("encode entry %d: %w", e.GetIndex(), err)
		}
		entries = append(entries, wal.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Data: data})
	}
	return entries, nil
}

// onSaveSnapshot writes a snapshot of this broker's image, unless the log already has a later one.
func (l *metadataLog) onSaveSnapshot(ctx actor.Context, msg *saveSnapshot) {
	index := msg.snapshot.GetMetadata().GetIndex()
	if l.wal == nil {
		return
	}
	if index > l.snapshot { // otherwise a later snapshot from the leader is already installed
		data, err := proto.Marshal(msg.snapshot)
		if err == nil {
			err = l.wal.SaveSnapshot(wal.Snapshot{Index: index, Term: msg.snapshot.GetMetadata().GetTerm(), Data: data})
		}
		if err != nil {
			l.fail(ctx, err)
			return
		}
		l.snapshot = index
	}
	ctx.Send(ctx.Parent(), &snapshotSaved{snapshot: msg.snapshot})
}

// onSavePositions writes the file of the positions. The broker can do without this file.
func (l *metadataLog) onSavePositions() {
	if err := l.cfg.positions.save(); err != nil {
		l.logger.Debug("cannot save the positions of the metadata logs", "err", err)
	}
}

// fail closes the log and reports the error to the controller actor. A failed write is never retried.
func (l *metadataLog) fail(ctx actor.Context, err error) {
	l.onStopped()
	ctx.Send(ctx.Parent(), &walFailed{err: err})
}

func (l *metadataLog) onStopped() {
	if l.wal == nil {
		return
	}
	if err := l.wal.Close(); err != nil {
		l.logger.Warn("cannot close the metadata log", "err", err)
	}
	l.wal = nil
}

// snapshotEncoder is the actor that encodes images. This takes long for a large image, and neither the controller actor
// nor the metadataLog should wait.
type snapshotEncoder struct {
	log  *actor.PID      // metadataLog
	last *metadata.Image // image last encoded for an observer, since the next observer may need the same
	data []byte          // encoded form of that image
}

// Receive implements actor.Actor.
func (e *snapshotEncoder) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *encodeSnapshot:
		ctx.Send(e.log, &saveSnapshot{snapshot: &raftpb.Snapshot{
			Data: msg.image.EncodeSnapshot(), Metadata: msg.metadata,
		}})
	case *encodeForObserver:
		if e.last != msg.image {
			e.last, e.data = msg.image, msg.image.EncodeSnapshot()
		}
		msg.reply.First, msg.reply.Data = msg.index, e.data
		ctx.Send(msg.to, msg.reply)
	}
}
