package replica

import (
	"log/slog"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the Host's part of moves between log directories: see DirMoves.

// heldLog is a log that an interrupted move has left under another name.
type heldLog struct {
	storage.HeldLog
	end wire.EpochEnd
	err error // why the end is unknown
}

func (l *heldLog) tp() wire.TopicPartition {
	return wire.TopicPartition{Topic: l.Ref.ID, Partition: l.Ref.Partition}
}

// revive makes the log the partition's log. The marker of a short log comes first, so that a crash cannot omit it.
func (l *heldLog) revive(short bool) error {
	if short {
		if err := l.MarkShort(l.end.EndOffset); err != nil {
			return err
		}
	}
	return l.Revive()
}

func moveReplica(sys *system.System, tp wire.TopicPartition, dir *storage.Dir) metadata.MoveReplica {
	return metadata.MoveReplica{Topic: tp.Topic, Partition: tp.Partition, Broker: sys.Self, Incarnation: sys.Incarnation, Directory: idOf(dir)}
}

func (h *Host) onSwitchLog(ctx actor.Context, msg *switchLog) {
	local := h.localOf(msg.part)
	if local == nil || h.stopping {
		close(msg.done)
		return
	}
	h.switching[msg.part] = true
	ctx.Send(local.pid, msg)
}

// localOf returns the topic of a partition, or nil if this broker no longer has this replica.
func (h *Host) localOf(part *Partition) *localTopic {
	if h.Partitions.Find(part.TP.Topic, part.TP.Partition) != part {
		return nil
	}
	return h.topics[part.TP.Topic]
}

func (h *Host) onLogMoved(ctx actor.Context, msg *logMoved) {
	part := msg.request.part
	delete(h.switching, part)
	close(msg.request.done)
	if local := h.localOf(part); local != nil && msg.dir != nil && !h.stopping && !h.Sys.IsEnding() {
		n := part.TP.Partition
		h.logsIn[local.dirs[n]]--
		h.logsIn[msg.dir]++
		local.dirs[n] = msg.dir
		h.reconcile(ctx, h.Sys.Image.Load(), part.TP.Topic, []int32{n}) // the image may name another directory by now
	}
}

// followDir handles a replica whose directory is not the one in the image. If its directory works, a delayed MoveReplica has changed
// the image, and followDir corrects the image. Otherwise the controller rebuilds the replica in another directory. Then followDir
// ends the old replica, and returns false.
func (r *reconciliation) followDir(part *Partition, state *wire.Partition) (stays bool) {
	h, n := r.host, part.TP.Partition
	dir := r.local.dirs[n]
	id, placed := r.image.Directory(part.TP.Topic, n, h.Sys.Self)
	switch {
	case dir == nil || !placed || id == idOf(dir) || h.switching[part]:
	case dir.Err() == nil:
		h.inform(moveReplica(h.Sys, part.TP, dir))
	case h.superseded(r.image, state) && h.dirByID(id) != nil:
		h.logsIn[dir]--
		r.ctx.Send(r.local.pid, &topicChanged{gone: []int32{n}})
		return false
	}
	return true
}

// resumedMove returns the last steps of a partition's move that an earlier process has decided, or nil.
func (h *Host) resumedMove(part *Partition) *switchLog {
	run := h.decided[part.TP]
	if run == nil {
		return nil
	}
	delete(h.decided, part.TP)
	h.switching[part] = true
	return &switchLog{part: part, run: run, done: make(chan struct{})}
}

// recoverMoves ends the moves that an earlier process has left unfinished. The map has the directories with an ordinary log of
// each partition. recoverMoves adds the logs that it revives.
func (h *Host) recoverMoves(image *metadata.Local, live map[storage.LogRef][]*storage.Dir) {
	held := make(map[storage.LogRef][]heldLog)
	for _, d := range h.Dirs {
		logs, err := d.HeldLogs()
		if err != nil {
			h.Sys.Logger.Error("log directory cannot be listed", "dir", d.Path(), "err", err)
		}
		for _, log := range logs {
			topic, exists := image.TopicByID(log.Ref.ID)
			if log.Ref.ID.IsZero() { // as in adoptLogs
				topic, exists = image.Topic(log.Ref.Topic)
			}
			if exists {
				log.Ref.Topic, log.Ref.ID = topic.Name, topic.ID
			}
			end, err := log.PeekEnd()
			held[log.Ref] = append(held[log.Ref], heldLog{log, end, err})
		}
	}
	for ref, logs := range held {
		if !h.hosts(image, logs[0].tp()) {
			h.held = append(h.held, logs...)
		} else if dir := h.recoverMove(image, logs, live[ref]); dir != nil && !slices.Contains(live[ref], dir) {
			live[ref] = append(live[ref], dir)
		}
	}
}

// recoverMove decides on the held logs of one partition. It returns the directory of the log that it has chosen, or nil.
func (h *Host) recoverMove(image *metadata.Local, logs []heldLog, live []*storage.Dir) *storage.Dir {
	ref, tp := logs[0].Ref, logs[0].tp()
	id, placed := image.Directory(tp.Topic, tp.Partition, h.Sys.Self)
	home := h.dirByID(id)
	var copies []replica.Copy
	for _, d := range live {
		copies = append(copies, replica.Copy{End: peekLog(d, ref).end, AtHome: d == home})
	}
	var held []replica.Held
	for _, log := range logs {
		held = append(held, replica.Held{Copy: replica.Copy{End: log.end, AtHome: log.Dir == home}, Moved: log.Moved})
	}
	logger := h.Sys.Logger.With("topic", ref.Topic, "partition", ref.Partition)
	fate, chosen := replica.ChooseHeld(held, copies, h.missingDirs(image, placed && home == nil))
	var dir *storage.Dir
	switch fate {
	case replica.HeldDeleted:
	case replica.HeldWaits:
		logger.Warn("move between log directories waits for a missing directory", "directory_id", id)
		h.held = append(h.held, logs...)
		return nil
	case replica.HeldFinished:
		future := logs[chosen]
		moved := logs[slices.IndexFunc(held, func(l replica.Held) bool { return l.Moved && l.AtHome })]
		logger.Info("finishing a move between log directories", "dir", future.Dir.Path())
		h.decided[tp] = func(*storage.Log) *storage.Dir { return h.Moves.conclude(future.HeldLog, moved.HeldLog) }
		dir, logs = home, slices.DeleteFunc(logs, func(l heldLog) bool { return l.HeldLog == future.HeldLog || l.HeldLog == moved.HeldLog })
	case replica.HeldRevived, replica.HeldRevivedLate:
		log := logs[chosen]
		if slices.Contains(live, log.Dir) { // an operator has put a log in its place
			h.held = append(h.held, logs...)
			return nil
		}
		logger.Info("using the log of an interrupted move between log directories", "dir", log.Dir.Path(), "leo", log.end.EndOffset)
		if err := log.revive(fate == replica.HeldRevivedLate); err != nil {
			logger.Error("log cannot be renamed", "dir", log.Dir.Path(), "err", err)
			return log.Dir // the log does not open there, so the replica is reported as failed
		}
		dir, logs = log.Dir, slices.Delete(logs, chosen, chosen+1)
	}
	for _, log := range logs {
		discardHeld(h.Sys.Logger, log.HeldLog)
	}
	return dir
}

func (h *Host) missingDirs(image *metadata.Local, homeMissing bool) replica.MissingDirs {
	self, _ := image.Registration(h.Sys.Self)
	switch {
	case homeMissing:
		return replica.HomeMissing
	case slices.ContainsFunc(self.Directories, func(d metadata.Directory) bool { return d.Offline }):
		return replica.OtherDirMissing
	}
	return replica.NoDirMissing
}

// settleHeld decides on the held logs that the start of the broker could not use. They stay while the directory of their replica is
// missing. After that, they are treated like other logs that this broker does not use.
func (h *Host) settleHeld(image *metadata.Local) {
	h.held = slices.DeleteFunc(h.held, func(log heldLog) bool {
		tp := log.tp()
		id, placed := image.Directory(tp.Topic, tp.Partition, h.Sys.Self)
		fate := h.fateOf(image, tp, log.end, log.err)
		if placed && h.dirByID(id) == nil {
			fate = metadata.StrayWaits
		}
		switch fate {
		case metadata.StrayWaits:
			return false
		case metadata.StrayDeleted:
			discardHeld(h.Sys.Logger, log.HeldLog)
		case metadata.StrayKept:
			logger := h.Sys.Logger.With("topic", log.Ref.Topic, "partition", tp.Partition, "dir", log.Dir.Path())
			logger.Warn("log is set aside: its directory gets the suffix -stray, and is never deleted", "reason", "its move was interrupted")
			if err := log.MarkStray(); err != nil {
				logger.Error("log cannot be set aside", "err", err)
			}
		}
		return true
	})
}

func discardHeld(logger *slog.Logger, log storage.HeldLog) {
	if err := log.Discard(); err != nil {
		logger.Warn("log was not deleted", "topic", log.Ref.Topic, "partition", log.Ref.Partition, "dir", log.Dir.Path(), "err", err)
	}
}
