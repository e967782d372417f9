package replica

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// A starting broker may find logs that it must not use: those that the metadata does not assign to it, and second copies
// of a partition in another directory. It deletes a log only if the metadata proves that the records are not needed.
// It sets the others aside: their directories get the suffix -stray, and only an operator deletes them.

// foundLog is a log that this broker has found at its start, and has not opened.
type foundLog struct {
	dir *storage.Dir
	ref storage.LogRef // has no id if the id is unreadable
	end wire.EpochEnd
	err error // why the end is unknown
}

func (f *foundLog) tp() wire.TopicPartition {
	return wire.TopicPartition{Topic: f.ref.ID, Partition: f.ref.Partition}
}

func peekLog(dir *storage.Dir, ref storage.LogRef) foundLog {
	end, err := dir.PeekEnd(ref)
	return foundLog{dir: dir, ref: ref, end: end, err: err}
}

func (h *Host) hosts(image *metadata.Local, tp wire.TopicPartition) bool {
	state, _ := image.Partition(tp.Topic, tp.Partition)
	return slices.Contains(state.Replicas, h.Sys.Self)
}

// adoptCopy chooses the directory of a partition among those that have a log of it, and sets the other logs aside.
func (h *Host) adoptCopy(image *metadata.Local, ref storage.LogRef, dirs []*storage.Dir) {
	tp := wire.TopicPartition{Topic: ref.ID, Partition: ref.Partition}
	id, placed := image.Directory(tp.Topic, tp.Partition, h.Sys.Self)
	home, chosen := h.dirByID(id), 0
	if len(dirs) > 1 || placed && dirs[0] != home {
		copies := make([]replica.Copy, len(dirs))
		for i, d := range dirs {
			copies[i] = replica.Copy{End: peekLog(d, ref).end, AtHome: d == home}
		}
		chosen = replica.ChooseCopy(copies)
		if placed && dirs[chosen] != home {
			h.doubtMovedLog(image, foundLog{dir: dirs[chosen], ref: ref, end: copies[chosen].End}, home, slices.Contains(dirs, home))
		}
	}
	for i, d := range dirs {
		if i != chosen {
			h.setAside(d, ref, "another directory has the current copy")
		}
	}
	if image.OnFormerDisk(tp, h.Sys.Self) {
		h.strays = append(h.strays, peekLog(dirs[chosen], ref))
		return
	}
	h.found[tp] = dirs[chosen]
	h.logsIn[dirs[chosen]]++
}

// doubtMovedLog marks a log as short that is not in its home, the directory in the image, unless an operator has evidently
// moved the whole log. The home is nil if the broker was started without it.
func (h *Host) doubtMovedLog(image *metadata.Local, log foundLog, home *storage.Dir, copyAtHome bool) {
	state, _ := image.Partition(log.ref.ID, log.ref.Partition)
	shorter := home != nil && log.end.EndOffset < home.RecoveryPointOf(log.ref)
	unproven := (home == nil || copyAtHome) && len(state.Replicas) > 1
	if !shorter && !unproven {
		return
	}
	h.Sys.Logger.Warn("log is in another directory than the metadata says, and may be an older copy",
		"topic", log.ref.Topic, "partition", log.ref.Partition, "dir", log.dir.Path(), "leo", log.end.EndOffset)
	if err := log.dir.MarkShort(log.ref, log.end.EndOffset); err != nil {
		h.Sys.Logger.Error("moved log cannot be marked as incomplete", "topic", log.ref.Topic, "partition", log.ref.Partition, "err", err)
		h.inform(metadata.LoseTails{Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Replicas: []wire.TopicPartition{log.tp()}})
	}
}

// settleStrays decides on the logs that are not assigned to this broker. The log of a moved partition stays in h.strays until
// all replicas are in sync. If the partition returns to this broker meanwhile, the new replica continues with this log.
// A log on a former disk stays there, too, while its partition waits for the right disk.
func (h *Host) settleStrays(image *metadata.Local) {
	h.strays = slices.DeleteFunc(h.strays, func(log foundLog) bool {
		tp := log.tp()
		if image.OnFormerDisk(tp, h.Sys.Self) {
			return false
		}
		if h.hosts(image, tp) && h.found[tp] == nil {
			h.found[tp] = log.dir
			h.logsIn[log.dir]++
			return true
		}
		switch h.fateOf(image, tp, log.end, log.err) {
		case metadata.StrayWaits:
			return false
		case metadata.StrayKept:
			h.setAside(log.dir, log.ref, "the metadata does not assign it to this broker")
		case metadata.StrayDeleted:
			logger := h.Sys.Logger.With("topic", log.ref.Topic, "partition", tp.Partition, "dir", log.dir.Path())
			logger.Info("deleting a log: its topic was deleted, or its partition was moved, while this broker was away")
			if err := log.dir.RemoveLog(log.ref); err != nil {
				logger.Warn("log was not deleted", "err", err)
			}
		}
		return true
	})
}

// fateOf returns the fate of a log that this broker does not use. The error says why the end of the log is unknown.
func (h *Host) fateOf(image *metadata.Local, tp wire.TopicPartition, end wire.EpochEnd, err error) metadata.StrayFate {
	if h.hosts(image, tp) || err != nil && !image.WasDeleted(tp.Topic) {
		return metadata.StrayKept
	}
	return image.FateOfStray(tp, end.LeaderEpoch)
}

func (h *Host) setAside(d *storage.Dir, ref storage.LogRef, reason string) {
	h.Sys.Logger.Warn("log is set aside: its directory gets the suffix -stray, and is never deleted",
		"topic", ref.Topic, "partition", ref.Partition, "dir", d.Path(), "reason", reason)
	if err := d.MarkStray(ref); err != nil {
		h.Sys.Logger.Error("log cannot be set aside", "topic", ref.Topic, "partition", ref.Partition, "err", err)
	}
}
