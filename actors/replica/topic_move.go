package replica

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// switchLog stops a replica for the last steps of a move between log directories, and then starts it again.
//
//	DirMoves --switchLog--> Host --switchLog--> topic actor --> run --logSwitched--> topic actor --logMoved--> Host
type switchLog struct {
	part *Partition
	// run gets the closed log, or nil if an earlier process has decided the move. It returns the directory in which the
	// replica starts again, or nil if the broker stops. It may block. It is not called if the replica is not running.
	run  func(*storage.Log) *storage.Dir
	done chan struct{} // closed once the Host knows the outcome
}

// logSwitched has the result of switchLog.run.
type logSwitched struct {
	partition int32
	dir       *storage.Dir
}

// logMoved is the topic actor's reply to each switchLog. The directory is nil if the topic actor has refused the request.
type logMoved struct {
	request *switchLog
	dir     *storage.Dir
}

func (t *topicActor) onSwitchLog(ctx actor.Context, msg *switchLog) {
	s := t.slots[msg.part.TP.Partition]
	running := s != nil && s.assignment.partition == msg.part && s.pid != nil && msg.part.Log() != nil
	if !running || s.offline || s.gone || s.refilling || t.stopping {
		ctx.Send(t.broker, &logMoved{request: msg})
		return
	}
	s.switching = msg
	msg.part.admission.refuse(wire.NotLeaderOrFollower, wire.NoHint)
	ctx.Stop(s.pid)
}

// runSwitch closes the log of a stopped replica, and runs the last steps of its move. Meanwhile the slot counts as closing, so
// the topic actor neither opens nor deletes the log.
func (t *topicActor) runSwitch(ctx actor.Context, s *slot, log *storage.Log) {
	s.closing = true
	self, request, dir := ctx.Self(), s.switching, s.assignment.dir
	wanted := !s.offline && !s.gone && !t.stopping
	t.background(func() {
		if log != nil {
			closeLog(log, t.logger)
		}
		if wanted {
			dir = request.run(log)
		}
		t.sys.Send(self, &logSwitched{partition: request.part.TP.Partition, dir: dir})
	})
}

func (t *topicActor) onLogSwitched(ctx actor.Context, msg *logSwitched) {
	s := t.slots[msg.partition]
	if msg.dir != nil && msg.dir != s.assignment.dir {
		s.assignment.dir, s.offline = msg.dir, false // a failure of the old directory no longer matters
	}
	ctx.Send(t.broker, &logMoved{request: s.switching, dir: s.assignment.dir})
	s.switching, s.closing = nil, false
	switch {
	case t.stopping || s.gone:
		t.endSlot(ctx, msg.partition, s, false)
	case msg.dir != nil:
		t.spawnReplica(ctx, s)
	}
}
