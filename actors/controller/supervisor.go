package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// Supervisor starts the controller actor, and starts a new one when it has stopped. Supervisor is not an actor: the
// broker actor owns it and passes it the messages about the controller.
//
//	the controller actor stopped because of   the supervisor
//	a panic, or a temporary error             starts a new one, at once or after a pause
//	a full disk                               starts a new one every second, until the disk has room
//	a damaged metadata log                    starts a new one with a blank log, if another broker is the controller
//	a short metadata log                      starts a logCopier, and a new controller actor once the log is replaced
//	entries that the leader lacks             treats the log as damaged
//	another disk error, or too many failures  makes the broker fail
//
// A damaged metadata log may lack entries that this broker has acknowledged, or votes that it has cast. So the broker
// must not vote with its old raft id again. If another broker is the controller, the supervisor sets the damaged log
// aside and chooses a new raft id. This broker then gets the log from the other brokers, like a new broker. Without
// another controller, the damaged log may be the only copy, so the supervisor keeps it. A short log is replaced in the
// same way if the logCopier gets no copy.
type Supervisor struct {
	SupervisorConfig

	raftID   atomic.Uint64 // raft id of this broker's metadata log
	pid      *actor.PID    // controller actor; nil if none runs
	since    time.Time     // start of the controller actor
	failures int           // consecutive failures of controller actors
	last     error         // reason why the last controller actor stopped
	wasFull  bool          // the last controller actor stopped because of a full disk
	refill   bool          // the damaged log was set aside, so the next controller actor copies the log of other brokers

	positions    *positions
	started      bool                       // a controller actor has been started before
	dropped      bool                       // the next controller actor must replace the broker's image as a whole
	cancelSearch context.CancelFunc         // ends findOtherController; nil if it does not run
	note         atomic.Pointer[repairNote] // nil if the log has not been short
}

// SupervisorConfig lists what a Supervisor needs.
type SupervisorConfig struct {
	Sys       *system.System
	Client    *Client
	FS        disk.FS
	Dirs      []*storage.Dir // log directories; the first has the metadata log
	RaftID    uint64
	ClusterID string            // id of the cluster that this broker founds, or "" if it founds none
	Join      bool              // if the metadata log is blank, this broker copies the log of other brokers
	Alone     bool              // no other broker is known, so a damaged metadata log cannot be replaced
	Static    map[string]string // configuration of this broker from flags and files
	// Registration is the command with which this broker registers. Its raft id may be out of date.
	Registration metadata.RegisterBroker
	Quorum       *atomic.Pointer[wire.Quorum]                     // published voters, for other parts of this broker
	Reports      *atomic.Pointer[map[wire.BrokerID]wire.Concerns] // concerns of each broker, from its last heartbeat
}

// controllerTick ends the pause before the supervisor starts a new controller actor.
type controllerTick struct{}

const (
	firstControllerPause = 50 * time.Millisecond
	fullDiskPause        = time.Second
	// maxControllerFailures is how many controller actors may fail in a row. After one more failure, the broker fails,
	// because it cannot work without the metadata log.
	maxControllerFailures = 5
)

var (
	errControllerGivenUp = errors.New("cannot run the controller")
	errControllerStopped = errors.New("the controller actor stopped without a reason, which is a bug")
)

// NewSupervisor returns a supervisor that has not started a controller yet.
func NewSupervisor(cfg SupervisorConfig) *Supervisor {
	s := &Supervisor{SupervisorConfig: cfg}
	s.raftID.Store(cfg.RaftID)
	identity := cfg.Dirs[0].Identity()
	identity.ClusterID = cmp.Or(identity.ClusterID, cfg.ClusterID)
	s.positions = loadPositions(cfg.FS, cfg.Dirs[0].Path(), identity)
	cfg.Sys.InformOfLinks(controllerName)
	return s
}

// CurrentRaftID returns the raft id of this broker's metadata log. Any goroutine may call it.
func (s *Supervisor) CurrentRaftID() uint64 { return s.raftID.Load() }

// Running returns whether the controller actor runs.
func (s *Supervisor) Running() bool { return s.pid != nil }

// Receive handles the messages about the controller actor, and returns false for all others. If stopping is true,
// Receive starts no new controller actor, because the broker is stopping.
func (s *Supervisor) Receive(ctx actor.Context, stopping bool) bool {
	switch msg := ctx.Message().(type) {
	case *controllerFailed:
		s.last = msg.err
		s.Sys.RecordFailure(controllerName, msg.err.Error())
		s.Stop(ctx)
	case *controllerTick:
		if !stopping {
			s.Start(ctx)
		}
	case *logCopied:
		s.onLogCopied(ctx, msg)
	case *otherControllerFound:
		if !stopping {
			s.onOtherControllerFound(ctx)
		}
	case *actor.Terminated:
		if s.pid == nil || s.pid.Id != msg.Who.Id {
			return false
		}
		s.onStopped(ctx, stopping)
	default:
		return false
	}
	return true
}

// Start spawns the controller actor, unless that actor is already running.
func (s *Supervisor) Start(ctx actor.Context) {
	if s.pid != nil {
		return
	}
	s.endSearch()
	dir := s.Dirs[0]
	cfg := controllerConfig{
		raftID: s.raftID.Load(), self: s.Sys.Self, broker: ctx.Self(),
		fs: s.FS, dir: filepath.Join(dir.Path(), metadataLogDir), wal: wal.DefaultConfig(),
		foundCluster: s.ClusterID != "", join: s.Join || s.refill, cluster: dir.Identity().ClusterID, static: s.Static,
		quorum: s.Quorum, reports: s.Reports, known: s.Sys.Image.Load().Image, snapshotBytes: defaultSnapshotBytes, keepBytes: defaultKeepBytes,
		now: s.Sys.Now, newTopicID: NewTopicID, logger: s.Sys.Logger, full: s.wasFull,
		applyEntries: (*applyEntries).apply, noteLeader: s.noteLeader,
		positions: s.positions, first: !s.started, others: !s.Alone && s.Sys.Peers != nil,
	}
	cfg.replaceKnown, s.started = s.dropped, true
	if s.Sys.Peers != nil {
		links := &raftLinks{sys: s.Sys, senders: make(map[uint64]wire.BrokerID)}
		cfg.brokerOf, cfg.checkSender, cfg.peers, cfg.post = links.brokerOf, links.checkSender, s.Sys.Peers, links.post
	}
	if s.spawn(ctx, newController(cfg)) {
		s.Client.local.set(s.pid)
	}
}

// spawn starts a controller actor or a logCopier, and returns whether it runs.
func (s *Supervisor) spawn(ctx actor.Context, a actor.Actor) bool {
	pid, err := s.Sys.Spawn(controllerName, func() actor.Actor { return a })
	if err != nil {
		s.Sys.Fail(err)
		return false
	}
	ctx.Watch(pid)
	s.pid, s.since, s.last = pid, s.Sys.Now(), nil
	return true
}

// noteLeader directs commands and heartbeats to the controller. The controller actor calls it with each image. A new
// controller gets the first heartbeat at once, since the reply extends the lease.
func (s *Supervisor) noteLeader(id wire.BrokerID) {
	if id != s.Client.controller() {
		s.Client.setController(id)
		s.Sys.SendNamed(membershipName, &heartbeatNow{})
	}
}

// Stop stops the controller actor, if it runs.
func (s *Supervisor) Stop(ctx actor.Context) {
	if s.pid != nil {
		ctx.Stop(s.pid)
	}
}

// onStopped informs the waiting callers that the controller actor has stopped. Unless the broker is stopping, onStopped then
// reacts to the cause as the table at Supervisor shows.
func (s *Supervisor) onStopped(ctx actor.Context, stopping bool) {
	s.Client.local.clear()
	s.pid = nil
	if stopping {
		return
	}
	if s.Sys.Now().Sub(s.since) > system.StableRun {
		s.failures = 0
	}
	s.wasFull = disk.IsFull(s.last)
	if s.wasFull {
		// No acknowledged entry is lost. The next controller actor continues once the disk has room.
		s.failures = 0
		s.respawn(ctx, fullDiskPause)
		return
	}
	if errors.As(s.last, new(*wal.DamageError)) {
		if s.Sys.Peers == nil || s.Alone {
			s.Sys.Fail(fmt.Errorf("%w: %w; if the cluster has other brokers, start this one with --join; otherwise restore %s, "+
				"or run 'troupe cluster recover --data %s' to continue with what can be read",
				errControllerGivenUp, s.last, metadataLogDir, s.Dirs[0].Path()))
			return
		}
		s.Sys.Logger.Error("metadata log is damaged; it is replaced once another broker is the controller", "err", s.last)
		s.findOtherController(ctx, 0)
		return
	}
	if s.repair(ctx) {
		return
	}
	s.failures++
	if s.failures > maxControllerFailures || errors.As(s.last, new(*metadataDiskError)) {
		s.Sys.Fail(fmt.Errorf("%w: %w", errControllerGivenUp, cmp.Or(s.last, errControllerStopped)))
		return
	}
	if !errors.Is(s.last, errLogCopied) {
		s.Sys.Logger.Warn("controller stopped", "failures", s.failures)
	}
	pause := firstControllerPause << (s.failures - 1)
	if s.failures == 1 {
		pause = 0
	}
	s.respawn(ctx, pause)
}

func (s *Supervisor) respawn(ctx actor.Context, pause time.Duration) {
	s.last = nil
	s.Sys.SendAfter(pause, ctx.Self(), &controllerTick{})
}

// NewTopicID returns a random id, never the zero id or the one that Kafka reserves for its metadata topic.
func NewTopicID() wire.TopicID { return wire.NewUUID() }
