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
	"github.com/troupe-mq/troupe/wire"
)

// Supervisor starts the controller actor, and starts a new one when it has stopped. Supervisor is not an actor: the
// broker actor owns it and passes it the messages about the controller.
//
//	the controller actor stopped because of   the supervisor
//	a panic, or a temporary error             starts a new one, at once or after a pause
//	a full disk                               starts a new one every second, until the disk has room
//	a damaged metadata log                    starts a new one with a blank log, if another broker is the controller
//	another disk error, or too many failures  makes the broker fail
//
// A damaged metadata log may lack entries that this broker has acknowledged, or votes that it has cast. So the broker
// must not vote with its old raft id again. If another broker is the controller, the supervisor sets the damaged log
// aside and chooses a new raft id. This broker then gets the log from the other brokers, like a new broker. Without
// another controller, the damaged log may be the only copy, so the supervisor keeps it.
type Supervisor struct {
	SupervisorConfig

	raftID   atomic.Uint64 // raft id of this broker's metadata log
	pid      *actor.PID    // controller actor; nil if none runs
	since    time.Time     // start of the controller actor
	failures int           // consecutive failures of controller actors
	last     error         // reason why the last controller actor stopped
	wasFull  bool          // the last controller actor stopped because of a full disk
	refill   bool          // the damaged log was set aside, so the next controller actor copies the log of other brokers
}

// SupervisorConfig lists what a Supervisor needs.
type SupervisorConfig struct {
	Sys       *system.System
	Client    *Client
	FS        storage.FS
	Dirs      []*storage.Dir // log directories; the first has the metadata log
	RaftID    uint64
	ClusterID string            // id of the cluster that this broker founds, or "" if it founds none
	Join      bool              // if the metadata log is blank, this broker copies the log of other brokers
	Alone     bool              // no other broker is known, so a damaged metadata log cannot be replaced
	Static    map[string]string // configuration of this broker from flags and files
	// Registration is the command with which this broker registers. Its raft id may be out of date.
	Registration metadata.RegisterBroker
	Quorum       *atomic.Pointer[wire.Quorum]              // published voters, for other parts of this broker
	Reports      *atomic.Pointer[map[wire.BrokerID]Report] // problems and warnings of each broker, from its last heartbeat
}

// controllerTick ends the pause before the supervisor starts a new controller actor.
type controllerTick struct{}

// otherControllerFound reports that another broker is the controller of the cluster, so a damaged metadata log can be
// replaced.
type otherControllerFound struct{}

const (
	firstControllerPause = 50 * time.Millisecond
	fullDiskPause        = time.Second
	// maxControllerFailures is how many controller actors may fail in a row. After one more failure, the broker fails,
	// because it cannot work without the metadata log.
	maxControllerFailures = 5

	lookForClusterPause = 500 * time.Millisecond
	// lookForClusterPatience is how long the cluster may be without a controller before a log message tells the operator what to do.
	lookForClusterPatience = 30 * time.Second
)

var (
	errControllerGivenUp = errors.New("cannot run the controller")
	errControllerStopped = errors.New("the controller actor stopped without a reason, which is a bug")
)

// NewSupervisor returns a supervisor that has not started a controller yet.
func NewSupervisor(cfg SupervisorConfig) *Supervisor {
	s := &Supervisor{SupervisorConfig: cfg}
	s.raftID.Store(cfg.RaftID)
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
	dir := s.Dirs[0]
	cfg := controllerConfig{
		raftID: s.raftID.Load(), self: s.Sys.Self, broker: ctx.Self(),
		fs: s.FS, dir: filepath.Join(dir.Path(), metadataLogDir), wal: storage.DefaultWALConfig(),
		foundCluster: s.ClusterID != "", join: s.Join || s.refill, cluster: dir.Identity().ClusterID, static: s.Static,
		quorum: s.Quorum, reports: s.Reports, known: s.Sys.Image.Load().Image, snapshotBytes: defaultSnapshotBytes, keepBytes: defaultKeepBytes,
		now: s.Sys.Now, newTopicID: NewTopicID, logger: s.Sys.Logger, full: s.wasFull,
		applyEntries: (*applyEntries).apply, noteLeader: s.noteLeader,
	}
	if s.Sys.Peers != nil {
		links := &raftLinks{sys: s.Sys, senders: make(map[uint64]wire.BrokerID)}
		cfg.transport, cfg.checkSender, cfg.peers, cfg.post = links, links.checkSender, s.Sys.Peers, links.post
	}
	pid, err := s.Sys.Spawn(controllerName, func() actor.Actor { return newController(cfg) })
	if err != nil {
		s.Sys.Fail(err)
		return
	}
	ctx.Watch(pid)
	s.pid, s.since = pid, s.Sys.Now()
	s.Client.local.set(pid)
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
	s.wasFull = storage.IsFull(s.last)
	if s.wasFull {
		// No acknowledged entry is lost. The next controller actor continues once the disk has room.
		s.failures = 0
		s.respawn(ctx, fullDiskPause)
		return
	}
	if s.Sys.Peers != nil && !s.Alone && errors.As(s.last, new(*storage.WALDamage)) {
		s.findOtherController(ctx, s.last)
		return
	}
	s.failures++
	if s.failures > maxControllerFailures || errors.As(s.last, new(*metadataDiskError)) {
		s.Sys.Fail(fmt.Errorf("%w: %w", errControllerGivenUp, cmp.Or(s.last, errControllerStopped)))
		return
	}
	s.Sys.Logger.Warn("controller stopped", "failures", s.failures)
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

// findOtherController looks for another broker that is the controller, and then sends otherControllerFound. It sends the
// other brokers a command that changes nothing. A reply proves that its sender is the controller, because a broker
// replies only after a majority of the voters has confirmed its leadership.
func (s *Supervisor) findOtherController(ctx actor.Context, damage error) {
	sys, client := s.Sys, s.Client
	sys.Logger.Error("metadata log is damaged; it is replaced once another broker is the controller", "err", damage)
	self, began, logged := ctx.Self(), sys.Now(), false
	command := metadata.FoundCluster{ClusterID: s.Dirs[0].Identity().ClusterID} // changes nothing, since the cluster exists
	sys.Go(func() {
		for {
			for _, id := range sys.Peers.IDs() {
				asked, cancel := context.WithTimeout(sys.Lost(), askPatience)
				p := client.askRemote(asked, id, command)
				cancel()
				if p.decided {
					sys.Send(self, &otherControllerFound{})
					return
				}
			}
			if !logged && sys.Now().Sub(began) > lookForClusterPatience {
				logged = true
				sys.Logger.Error("metadata log is damaged and no other broker is the controller: start the other voters; " +
					"if they are too few for a majority, stop this broker and see 'troupe cluster recover'")
			}
			if !sys.Pause(sys.Lost(), lookForClusterPause) {
				return
			}
		}
	})
}

// onOtherControllerFound sets the damaged log aside, starts the controller actor with a blank one, and registers the
// new raft id.
func (s *Supervisor) onOtherControllerFound(ctx actor.Context) {
	if s.pid != nil {
		return
	}
	kept, raftID, err := SetAsideMetadataLog(s.FS, s.Dirs, s.Sys.Now())
	if err != nil {
		s.Sys.Fail(fmt.Errorf("replace the damaged metadata log: %w", err))
		return
	}
	s.raftID.Store(raftID)
	s.refill = true
	s.Sys.Logger.Warn("damaged metadata log was set aside; other brokers send a new one", "kept_as", kept)
	s.last = nil
	s.Start(ctx)
	if known, _ := s.Sys.Image.Load().Registration(s.Sys.Self); known.Incarnation == s.Sys.Incarnation {
		registration := s.Registration // the metadata still has the old raft id
		registration.RaftID = raftID
		s.Client.Report(registration, func() {})
	}
}

// NewTopicID returns a random id, never the zero id or the one that Kafka reserves for its metadata topic.
func NewTopicID() wire.TopicID { return wire.NewUUID() }
