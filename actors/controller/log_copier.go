package controller

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// logCopier is the actor that replaces a short metadata log by the most complete log of the cluster. It runs instead of the
// controller actor, under the same name. It has no raft node, so the broker neither votes nor leads meanwhile. The rules
// are those of metadata.ShortLog.
//
//	logCopier --RaftAskPosition--> all linked brokers     until all voters have answered
//	logCopier --RaftAskCopy------> the broker with the most complete log
//	logCopier --logCopied--------> broker actor           the Supervisor starts the controller actor again
//
// Like the metadataLog, the actor blocks while it writes, because it has nothing else to do.
type logCopier struct {
	sys       *system.System
	broker    *actor.PID
	fs        disk.FS
	dir       string // directory of the metadata log
	alone     bool   // no other broker is known
	positions *positions
	short     *shortLogError

	rules   metadata.ShortLog
	began   time.Time
	timer   *time.Timer
	source  wire.BrokerID   // broker that got the last request for a copy
	askedAt time.Time       // time of that request; zero if it cannot be answered any more
	missing []wire.BrokerID // brokers that the last log message has named
	ended   bool
}

// copierTick makes the logCopier repeat its requests.
type copierTick struct{}

// logCopied reports that the logCopier has replaced the log.
type logCopied struct {
	from wire.BrokerID
	kept string // new path of the short log
}

const (
	copierInterval = 250 * time.Millisecond
	// copyPatience is the time after which the logCopier repeats its request for a copy.
	copyPatience = 10 * time.Second
)

// Receive implements actor.Actor.
func (c *logCopier) Receive(ctx actor.Context) {
	if c.ended {
		return
	}
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		c.began = c.sys.Now()
		c.rules = metadata.ShortLog{
			Self: c.sys.Self, Own: metadata.OwnLog{MetadataPosition: c.short.position, TermOf: c.short.storage.termOf},
			Remembered: c.positions.all(), Answers: make(map[wire.BrokerID]metadata.LogAnswer),
		}
		c.onTick(ctx)
	case *copierTick:
		c.onTick(ctx)
	case *system.LinkUp:
		c.tell(msg.Broker, wire.RaftAskPosition)
	case *system.LinkDown:
		c.positions.setShort(msg.Broker, false)
		if msg.Broker == c.source {
			c.askedAt = time.Time{}
		}
	case *wire.RaftStep:
		c.onRaftStep(ctx, msg)
	case *wire.Propose:
		c.refuse(ctx, &wire.Proposed{ID: msg.ID, Err: wire.NotController})
	case *wire.FetchMetadata:
		c.refuse(ctx, &wire.MetadataFetched{ID: msg.ID, Err: wire.NotController, Controller: wire.NoBroker})
	case *actor.Stopping:
		c.end()
	}
}

func (c *logCopier) onTick(ctx actor.Context) {
	if c.sys.Peers != nil {
		for _, id := range c.sys.Peers.IDs() {
			c.tell(id, wire.RaftAskPosition)
		}
	}
	c.timer = c.sys.SendAfter(copierInterval, ctx.Self(), &copierTick{})
	c.perform(ctx)
}

func (c *logCopier) onRaftStep(ctx actor.Context, msg *wire.RaftStep) {
	if msg.Position.RaftID == raft.None {
		return // an older version, which can neither say how far its log reaches nor send a copy
	}
	c.positions.note(msg.Sender, msg.Position)
	c.positions.setShort(msg.Sender, msg.Short)
	c.rules.Answers[msg.Sender] = metadata.LogAnswer{Position: msg.Position, Remembered: msg.Remembered, Short: msg.Short}
	if msg.Purpose == wire.RaftAskPosition {
		c.tell(msg.Sender, wire.RaftDeliver)
	}
	if msg.Purpose == wire.RaftCopyAttached && msg.Sender == c.source {
		c.onCopy(ctx, msg)
		return
	}
	c.perform(ctx)
}

// onCopy installs the log of another broker. All voters had answered before the request for the copy was sent, and the
// log was then the most complete one. So the copy need not have the entries that other logs have got since.
func (c *logCopier) onCopy(ctx actor.Context, msg *wire.RaftStep) {
	log := &raftpb.Message{}
	if err := proto.Unmarshal(msg.Data, log); err != nil || raft.IsEmptySnap(log.GetSnapshot()) || c.askedAt.IsZero() {
		c.sys.Logger.Warn("cannot use a copy of the metadata log", "peer", msg.Sender, "err", err)
		return
	}
	c.install(ctx, msg.Sender, log, msg.Position)
}

// perform carries out the next step of the rules.
func (c *logCopier) perform(ctx actor.Context) {
	now := c.sys.Now()
	late := now.Sub(c.began) >= witnessPatience
	switch next := c.rules.Next(); next.Action {
	case metadata.AwaitController: // the Supervisor looks for the controller
	case metadata.AwaitAnswers:
		if late && !slices.Equal(next.Missing, c.missing) {
			c.missing = next.Missing
			c.sys.Logger.Error("metadata log is short, and other brokers may have the lost entries: start these brokers; "+
				"if they are lost permanently, see 'troupe cluster recover'", "brokers", next.Missing)
		}
	case metadata.RefuseToStart:
		if late || c.alone {
			c.finish(ctx, &controllerFailed{err: &metadataDiskError{c.refusal()}})
		}
	case metadata.CopyLog:
		c.copyFrom(ctx, next, now)
	}
}

// refusal returns the error of an only voter whose lost entries no other broker has. If the broker simply continued, it
// would hand out producer ids and leader epochs a second time. A recovery skips them.
func (c *logCopier) refusal() error {
	data := filepath.Dir(c.dir)
	if c.short.position.LastIndex == 0 {
		return fmt.Errorf("%s holds no metadata: %w", data, errBlankLog)
	}
	return fmt.Errorf("the metadata log has lost entries that no other broker has (%s): "+
		"restore %s, or run 'troupe cluster recover --data %s' to continue without them", c.short.why, c.dir, data)
}

// copyFrom requests the most complete log. If that log is short itself, its broker must mend it first.
func (c *logCopier) copyFrom(ctx actor.Context, next metadata.Mend, now time.Time) {
	switch {
	case next.From == c.sys.Self:
		log, err := c.short.storage.whole(next.Best.Committed)
		if err != nil {
			c.finish(ctx, &controllerFailed{err: fmt.Errorf("read the metadata log in memory: %w", err)})
			return
		}
		c.install(ctx, next.From, log, next.Best)
	case c.rules.Answers[next.From].Short, !c.askedAt.IsZero() && now.Sub(c.askedAt) < copyPatience:
	case c.tell(next.From, wire.RaftAskCopy):
		c.source, c.askedAt = next.From, now
	}
}

// install writes a log beside the short one, and then swaps both. If the process dies between the two renames, the
// next start finds no log, which counts as short, too.
func (c *logCopier) install(ctx actor.Context, from wire.BrokerID, log *raftpb.Message, copied wire.MetadataPosition) {
	hardState := &raftpb.HardState{
		Term: proto.Uint64(c.rules.TermAfterCopy(copied)), Commit: proto.Uint64(log.GetCommit()),
		Vote: proto.Uint64(c.rules.Own.RaftID), // so that this broker votes for no other broker in this term
	}
	unfinished := c.dir + ".tmp"
	kept := c.dir + "-" + strconv.FormatInt(c.sys.Now().UnixMilli(), 10) + "-" + setAsideMark
	err := c.fs.RemoveAll(unfinished)
	if err == nil {
		err = writeLog(c.fs, unfinished, hardState, log)
	}
	if err == nil {
		err = c.fs.Rename(c.dir, kept)
	}
	if err == nil {
		err = c.fs.Rename(unfinished, c.dir)
	}
	if err == nil {
		err = c.fs.SyncDir(filepath.Dir(c.dir))
	}
	if err != nil {
		c.finish(ctx, &controllerFailed{err: &metadataDiskError{fmt.Errorf("replace the short metadata log: %w", err)}})
		return
	}
	if lost := c.rules.Remembered[c.sys.Self].Committed; lost > copied.LastIndex {
		c.sys.Logger.Error("no voter has the newest entries of the metadata log any more: these changes of the metadata are lost",
			"index", copied.LastIndex, "committed", lost)
	}
	c.finish(ctx, &logCopied{from: from, kept: kept})
}

// writeLog creates a metadata log with the snapshot and the entries of a message.
func writeLog(fsys disk.FS, dir string, hardState *raftpb.HardState, log *raftpb.Message) error {
	state, err1 := proto.Marshal(hardState)
	snapshot, err2 := proto.Marshal(log.GetSnapshot())
	entries, err3 := appendWALEntries(nil, log.GetEntries())
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	w, _, err := wal.Open(fsys, dir, wal.DefaultConfig())
	if err != nil {
		return err
	}
	at := log.GetSnapshot().GetMetadata()
	if err = w.InstallSnapshot(state, wal.Snapshot{Index: at.GetIndex(), Term: at.GetTerm(), Data: snapshot}); err == nil {
		err = w.Append(nil, entries)
	}
	return errors.Join(err, w.Close())
}

// tell sends another broker the positions, and returns whether the link has accepted the message.
func (c *logCopier) tell(to wire.BrokerID, purpose wire.RaftPurpose) bool {
	return postToController(c.sys, to, controllerName, &wire.RaftStep{
		Purpose: purpose, Short: true, Position: c.rules.Position(), Remembered: c.positions.of(to),
	}) == nil
}

func (c *logCopier) refuse(ctx actor.Context, refusal wire.PeerMessage) {
	if from := ctx.Sender(); from != nil {
		ctx.Send(from, refusal)
	}
}

// finish sends the result to the broker actor, whose Supervisor then stops this actor.
func (c *logCopier) finish(ctx actor.Context, result any) {
	c.end()
	ctx.Send(c.broker, result)
}

func (c *logCopier) end() {
	c.ended = true
	if c.timer != nil {
		c.timer.Stop()
	}
}
