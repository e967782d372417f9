package controller

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the part of the Supervisor that replaces a damaged, short or diverged metadata log.

// otherControllerFound reports that another broker is the controller of the cluster, so the metadata log can be replaced
// by a blank one.
type otherControllerFound struct{}

// repairNote says for operators that this broker's metadata log is short, or has been short.
type repairNote struct {
	warning wire.Concern
	until   time.Time // when the note expires; zero while the log is short
}

const (
	lookForClusterPause = 500 * time.Millisecond
	// lookForClusterPatience is how long the cluster may be without a controller before a log message tells the operator what to do.
	lookForClusterPatience = 30 * time.Second
	// copyFirst is how long a short log waits for a copy before a blank log may replace it. With a copy, the broker keeps
	// its raft id, so the voters need not change.
	copyFirst = time.Second
	// repairNoteTime is how long the health of the cluster shows that a log was short.
	repairNoteTime = time.Hour
)

var (
	shortNote = metadataWarning("its metadata log has lost entries or votes, so the broker does not vote until it has copied them",
		"start all other voters; if they are lost permanently, see troupe cluster recover --help")
	repairedNote = metadataWarning("its metadata log was older than the broker had confirmed, or differed from that of the controller, and was replaced",
		"check whether a disk was restored, or files were removed")
)

func metadataWarning(problem, advice string) wire.Concern {
	c := wire.NewConcern(wire.ConcernShortMetadata, problem)
	c.Advice = advice
	return c
}

// ErrOutdatedMetadata ends a broker that has used metadata which the cluster does not have. At its next start, the broker
// copies the metadata log of the cluster.
var ErrOutdatedMetadata = errors.New("this broker has used an outdated metadata log, and must be started again")

// Warnings returns what this broker knows about a short metadata log of the given broker. Any goroutine may call it.
func (s *Supervisor) Warnings(id wire.BrokerID) wire.Concerns {
	if id != s.Sys.Self {
		if s.positions.isShort(id) {
			return wire.Concerns{shortNote}
		}
		return nil
	}
	if note := s.note.Load(); note != nil && (note.until.IsZero() || s.Sys.Now().Before(note.until)) {
		return wire.Concerns{note.warning}
	}
	return nil
}

// repair begins to replace the metadata log if the last actor has stopped because of this log. It returns whether
// that is so.
func (s *Supervisor) repair(ctx actor.Context) bool {
	var short *shortLogError
	switch {
	case errors.Is(s.last, errReplaceLog):
		s.replaceLog(ctx)
	case errors.As(s.last, &short):
		s.Sys.Logger.Error("metadata log is short; this broker does not vote until it has copied the log of the other voters", "err", short)
		if !short.outdated || s.dropImage(short) {
			s.note.Store(&repairNote{warning: shortNote})
			s.startCopier(ctx, short)
		}
	case errors.Is(s.last, errDiverged):
		if s.dropImage(s.last) {
			s.note.Store(&repairNote{warning: shortNote})
			s.findOtherController(ctx, 0)
		}
	default:
		return false
	}
	return true
}

// dropImage makes the next controller actor replace the whole image, which may have changes that the cluster never had.
// That is not enough if the replicas of this broker already follow the image. Then dropImage ends the broker, and returns
// false.
func (s *Supervisor) dropImage(cause error) bool {
	image := s.Sys.Image.Load()
	if registration, _ := image.Registration(s.Sys.Self); registration.Incarnation == s.Sys.Incarnation {
		s.Sys.Fail(fmt.Errorf("%w: %w", ErrOutdatedMetadata, cause))
		return false
	}
	s.dropped = true
	return true
}

// Applied tells the supervisor that the broker uses an image. Until a controller actor has replaced a dropped image, it
// sends this image without an index.
func (s *Supervisor) Applied(msg *ImageApplied) { s.dropped = s.dropped && msg.index == 0 }

// startCopier spawns a logCopier in the place of the controller actor.
func (s *Supervisor) startCopier(ctx actor.Context, short *shortLogError) {
	copier := &logCopier{
		sys: s.Sys, broker: ctx.Self(), fs: s.FS, dir: filepath.Join(s.Dirs[0].Path(), metadataLogDir),
		alone: s.Alone || s.Sys.Peers == nil, positions: s.positions, short: short,
	}
	s.Client.setController(wire.NoBroker) // this broker may have considered itself the controller
	if s.spawn(ctx, copier) && s.Sys.Peers != nil {
		s.findOtherController(ctx, copyFirst)
	}
}

// onLogCopied stops the logCopier. The next controller actor opens the new log.
func (s *Supervisor) onLogCopied(ctx actor.Context, msg *logCopied) {
	s.Sys.Logger.Warn("short metadata log was replaced by the most complete one", "from", msg.from, "kept_as", msg.kept)
	s.noteRepair()
	s.endSearch()
	s.last = errLogCopied
	s.Stop(ctx)
}

func (s *Supervisor) noteRepair() {
	if s.note.Load() != nil {
		s.note.Store(&repairNote{warning: repairedNote, until: s.Sys.Now().Add(repairNoteTime)})
	}
}

// The reasons why the Supervisor stops a logCopier.
var (
	errLogCopied  = errors.New("the metadata log was short again after it had been copied")
	errReplaceLog = errors.New("another broker is the controller")
)

// findOtherController looks for another broker that is the controller, and then sends otherControllerFound. It begins
// after a pause. It sends the other brokers a command that changes nothing. A reply proves that its sender is the
// controller, because a broker replies only after a majority of the voters has confirmed its leadership.
func (s *Supervisor) findOtherController(ctx actor.Context, pause time.Duration) {
	sys, client := s.Sys, s.Client
	self, began, logged := ctx.Self(), sys.Now(), false
	command := metadata.FoundCluster{ClusterID: s.Dirs[0].Identity().ClusterID} // changes nothing, since the cluster exists
	s.endSearch()
	search, cancelSearch := context.WithCancel(sys.Lost())
	s.cancelSearch = cancelSearch
	sys.Go(func() {
		for ; sys.Pause(search, pause); pause = lookForClusterPause {
			for _, id := range sys.Peers.IDs() {
				asked, cancel := context.WithTimeout(search, askPatience)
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
		}
	})
}

// endSearch ends findOtherController, if it runs.
func (s *Supervisor) endSearch() {
	if s.cancelSearch != nil {
		s.cancelSearch()
		s.cancelSearch = nil
	}
}

// onOtherControllerFound replaces the log, as soon as no logCopier uses it.
func (s *Supervisor) onOtherControllerFound(ctx actor.Context) {
	if s.cancelSearch == nil {
		return // the logCopier was faster
	}
	s.endSearch()
	if s.pid == nil {
		s.replaceLog(ctx)
		return
	}
	s.last = errReplaceLog
	s.Stop(ctx)
}

// replaceLog sets the log aside, starts the controller actor with a blank one, and registers the new raft id.
func (s *Supervisor) replaceLog(ctx actor.Context) {
	kept, raftID, err := SetAsideMetadataLog(s.FS, s.Dirs, s.Sys.Now())
	if err != nil {
		s.Sys.Fail(fmt.Errorf("replace the damaged metadata log: %w", err))
		return
	}
	s.raftID.Store(raftID)
	s.positions.forget(s.Sys.Self)
	s.refill = true
	s.Sys.Logger.Warn("damaged metadata log was set aside; other brokers send a new one", "kept_as", kept)
	s.noteRepair()
	s.last = nil
	s.Start(ctx)
	if s.Sys.Image.Load().Index() > 0 { // the broker has begun to register with the old raft id
		registration := s.Registration
		registration.RaftID = raftID
		s.Client.Report(registration, func() {})
	}
}
