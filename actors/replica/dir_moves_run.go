package replica

import (
	"context"
	"errors"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// lastRoundBytes is the largest rest of a log that is copied while the replica is stopped.
	lastRoundBytes = 4 << 20
	// After throttledRounds, each round doubles the rate. Otherwise compaction could rewrite a log faster than it is copied.
	throttledRounds = 4
	// After maxRounds, the disks are too slow for the producers, and the replica stops even if more than lastRoundBytes are left.
	maxRounds = 32

	movePoll      = 5 * time.Millisecond   // time between two checks for an open log, or for a new image
	moveLook      = 500 * time.Millisecond // longest pause before a move checks its rate and its replica
	replicaAbsent = time.Minute            // time without an open log after which a move fails
)

var (
	errReplicaGone   = errors.New("this broker no longer has the replica")
	errReplicaAbsent = errors.New("the log of the replica is not open")
	errCordoned      = errors.New("the target is cordoned")
	errMoveUndone    = errors.New("the target has failed, or the controller has refused it")
)

// work runs the moves in the queue, beginning with the given one, until the queue is empty.
func (m *DirMoves) work(move *dirMove) {
	sys := m.partitions.Sys
	for ; move != nil; move = m.finish(move) {
		err := m.run(move)
		if err != nil && move.ctx.Err() == nil && !sys.IsEnding() && !errors.Is(err, errReplicaGone) {
			sys.Logger.Error("replica stays in its log directory: the move has failed",
				"topic", move.part.Topic, "partition", move.part.TP.Partition, "dir", move.to.Path(), "err", err)
		}
	}
}

func (m *DirMoves) run(move *dirMove) error {
	sys := m.partitions.Sys
	log, err := m.awaitLog(move)
	if err != nil || log.Dir() == move.to {
		return err
	}
	c, err := storage.BeginMove(log, move.to)
	if err != nil {
		return err
	}
	move.copy.Store(c)
	logger := sys.Logger.With("topic", move.part.Topic, "partition", move.part.TP.Partition, "dir", move.to.Path())
	logger.Info("copying a replica to another log directory", "bytes", log.Size())
	pacer := movePacer{moves: m, move: move, size: log.Size()}
	for {
		if err := m.copyMost(move, c, &pacer); err != nil {
			return errors.Join(err, c.Abort())
		}
		// Without a lease, the controller is probably unreachable, and the replica would stay stopped.
		if m.partitions.Leased() {
			if began, err := m.switchOver(move, c); began {
				if err == nil {
					logger.Info("replica has moved to another log directory")
					_, _ = m.awaitLog(move) // until then, clients see the move as running
				}
				return err
			}
		}
		sys.Pause(move.ctx, moveLook)
	}
}

// check returns an error if a move must end.
func (m *DirMoves) check(move *dirMove) error {
	tp := move.part.TP
	switch {
	case move.ctx.Err() != nil || m.partitions.Sys.IsEnding():
		return context.Canceled
	case m.partitions.Find(tp.Topic, tp.Partition) != move.part:
		return errReplicaGone
	case m.Cordoned(move.to):
		return errCordoned
	}
	return nil
}

// awaitLog returns the log of the replica, once it is open.
func (m *DirMoves) awaitLog(move *dirMove) (*storage.Log, error) {
	for waited := time.Duration(0); waited < replicaAbsent; waited += movePoll {
		log := move.part.Log()
		if log != nil && log.Dir() == move.to {
			return log, nil
		}
		if err := m.check(move); err != nil || log != nil {
			return log, err
		}
		if from := m.homeOf(move.part.TP); from == nil || from.Err() != nil {
			break
		}
		m.partitions.Sys.Pause(move.ctx, movePoll)
	}
	return nil, errReplicaAbsent
}

// copyMost copies the log until little is left.
func (m *DirMoves) copyMost(move *dirMove, c *storage.Move, pacer *movePacer) error {
	for pacer.round = 1; ; pacer.round++ {
		log, err := m.awaitLog(move)
		if err != nil {
			return err
		}
		pacer.log = log
		if err := c.Copy(log, pacer.pace); err != nil {
			return err
		}
		left, err := c.Left(log)
		if err != nil {
			return err
		}
		if left <= lastRoundBytes || pacer.round == maxRounds {
			return m.check(move)
		}
	}
}

// movePacer limits the rate of a copy, and gives way to the producers of both disks. The bytes by which the log grows meanwhile do not count.
type movePacer struct {
	moves *DirMoves
	move  *dirMove
	log   *storage.Log
	size  int64 // size of the log at the last call of pace
	round int
	rule  replica.Pace
}

// pace waits until the copy may write a number of bytes. It returns an error if the move must end.
func (p *movePacer) pace(bytes int64) error {
	sys := p.moves.partitions.Sys
	for {
		if err := p.moves.check(p.move); err != nil {
			return err
		}
		size := p.log.Size()
		p.rule.Appended(max(0, size-p.size))
		p.size = size
		price, limit := p.rule.Price(bytes), min(p.move.rate.Load(), sys.Image.Load().DirMoveRate())
		if price == 0 {
			p.rule.Sent(bytes)
			return nil
		}
		doublings := max(0, p.round-throttledRounds)
		rate := float64(limit) * float64(int64(1)<<doublings)
		granted := max(1, int64(min(float64(price), rate*moveLook.Seconds())))
		if limit != metadata.Unthrottled {
			sys.Pause(p.move.ctx, time.Duration(float64(granted)/rate*float64(time.Second)))
		}
		p.log.Dir().GiveWay(p.move.ctx, granted>>doublings)
		p.move.to.GiveWay(p.move.ctx, granted>>doublings)
		p.rule.Granted(granted)
	}
}

// switchOver stops the replica, finishes the move, and starts the replica again. If the replica cannot be stopped now, the
// first result is false. Otherwise the copy is the new log, or is deleted, or is left to the next start of the broker.
func (m *DirMoves) switchOver(move *dirMove, c *storage.Move) (began bool, err error) {
	sys := m.partitions.Sys
	outcome := make(chan error, 1)
	request := &switchLog{part: move.part, done: make(chan struct{}), run: func(log *storage.Log) *storage.Dir {
		future, moved, err := c.Decide(log)
		if err != nil {
			outcome <- errors.Join(err, c.Abort())
			return log.Dir()
		}
		dir := m.conclude(future, moved)
		if dir != move.to {
			err = errMoveUndone
		}
		outcome <- err
		return dir
	}}
	sys.Send(m.host.Load(), request)
	select {
	case <-request.done:
	case <-sys.Ending():
		return true, context.Canceled
	}
	select {
	case err := <-outcome:
		return true, err
	default:
		return false, nil
	}
}

// conclude ends a decided move, and returns the directory of the log. If the target cannot be used, the old log gets its name
// back. If the broker stops first, conclude returns nil, and the next start ends the move.
//
// The copy gets its name only after the metadata has named the target. So it gets no record while a failure of the target would
// leave the replica in the ISR, or while a restart without the target would use the old log.
func (m *DirMoves) conclude(future, moved storage.HeldLog) *storage.Dir {
	sys := m.partitions.Sys
	tp := wire.TopicPartition{Topic: future.Ref.ID, Partition: future.Ref.Partition}
	for _, logs := range [][2]storage.HeldLog{{future, moved}, {moved, future}} {
		use, other := logs[0], logs[1]
		named := m.report(tp, use.Dir)
		if sys.IsEnding() {
			return nil
		}
		if !named && !use.Moved {
			continue
		}
		if err := use.Revive(); err != nil {
			sys.Logger.Error("log cannot be renamed", "topic", use.Ref.Topic, "partition", tp.Partition, "dir", use.Dir.Path(), "err", err)
			continue
		}
		discardHeld(sys.Logger, other)
		return use.Dir
	}
	return moved.Dir // the log does not open there, so the replica is reported as failed
}

// report makes the metadata name the directory of a replica. It returns false if the controller refuses, if this broker no
// longer has the replica, or if the broker stops.
func (m *DirMoves) report(tp wire.TopicPartition, dir *storage.Dir) bool {
	sys := m.partitions.Sys
	answers := make(chan error, 1)
	ask := func() { m.controller.RequestError(moveReplica(sys, tp, dir), func(err error) { answers <- err }) }
	if m.homeOf(tp) != dir {
		ask()
	}
	// The answer may wait until the partition is ready. So the image decides.
	for m.homeOf(tp) != dir && m.partitions.Find(tp.Topic, tp.Partition) != nil && sys.Pause(context.Background(), movePoll) {
		select {
		case err := <-answers:
			if err == nil || !wire.Code(err).Retriable() {
				return m.homeOf(tp) == dir
			}
			sys.Pause(context.Background(), epochPause)
			ask()
		default:
		}
	}
	return m.homeOf(tp) == dir
}
