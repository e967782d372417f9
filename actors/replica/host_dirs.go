package replica

import (
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// adoptLogs finds out which log is in which directory. host_strays.go decides on the logs that this broker does not use.
func (h *Host) adoptLogs(image *metadata.Local) {
	copies := make(map[storage.LogRef][]*storage.Dir)
	for _, d := range h.Dirs {
		refs, err := d.Logs()
		if err != nil {
			h.Sys.Logger.Error("log directory cannot be listed", "dir", d.Path(), "err", err)
			continue
		}
		for _, ref := range refs {
			ref = repairTopicID(image, d, ref)
			named := ref
			if ref.ID.IsZero() {
				// The id of the topic cannot be read. So adoptLogs looks up the topic by its name, which is part of the name of
				// the log's directory. Opening the log will fail, and report the reason. adoptLogs must not set this log aside,
				// because an empty log would take its place.
				topic, _ := image.Topic(ref.Topic)
				named.ID = topic.ID
			}
			switch topic, _ := image.TopicByID(named.ID); {
			case topic.Name != "" && topic.Name != ref.Topic:
				h.setAside(d, ref, "its topic has another name")
			case h.hosts(image, wire.TopicPartition{Topic: named.ID, Partition: ref.Partition}):
				copies[named] = append(copies[named], d)
			default:
				h.strays = append(h.strays, peekLog(d, ref))
			}
		}
	}
	h.recoverMoves(image, copies)
	for ref, dirs := range copies {
		h.adoptCopy(image, ref, dirs)
	}
	h.settleStrays(image)
}

// repairTopicID returns the reference of a log with the id of its topic, if the id on the disk was only damaged.
func repairTopicID(image *metadata.Local, d *storage.Dir, ref storage.LogRef) storage.LogRef {
	topic, exists := image.Topic(ref.Topic)
	right := storage.LogRef{Topic: ref.Topic, Partition: ref.Partition, ID: topic.ID}
	if exists && ref != right && !image.WasDeleted(ref.ID) && d.RepairTopicID(right) {
		return right
	}
	return ref
}

// warnOfUnknownCordons warns of items in cordoned.log.dirs that name none of the broker's directories.
func (h *Host) warnOfUnknownCordons(image *metadata.Local, delta *metadata.Delta) {
	if len(delta.Configs) == 0 && h.Recovered.Load() {
		return
	}
	items := image.CordonedDirs()
	for _, item := range items {
		known := slices.ContainsFunc(h.Dirs, func(d *storage.Dir) bool { return NamesDir(item, d.Path()) })
		if !known && !slices.Contains(h.cordons, item) {
			h.Sys.Logger.Warn("cordoned.log.dirs names a directory that this broker does not use", "dir", item)
		}
	}
	h.cordons = items
}

// warnOfMissingDirs warns of log directories that this broker has used before, but that are missing in its present
// configuration. The broker cannot use the partitions in these directories.
func (h *Host) warnOfMissingDirs(image *metadata.Local) {
	missing := make(map[metadata.DirectoryID]int)
	for tp := range image.Hosted(h.Sys.Self) {
		id, known := image.Directory(tp.Topic, tp.Partition, h.Sys.Self)
		if known && h.dirByID(id) == nil && h.found[tp] == nil {
			missing[id]++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		h.Sys.Logger.Warn("partitions are in a log directory that the broker was not started with: add it with --data",
			"directory_id", id, "partitions", missing[id])
	}
}

// dirOf returns the directory for the log of a partition. It is the directory where adoptLogs has found the log, or else
// the one in the image, or else the one with the fewest logs. If adoptLogs has found the log in another directory than
// the image says, an operator has moved the log, and dirOf informs the controller. If the directory in the image is
// missing on this broker, dirOf returns nil: an empty log must not replace the real one.
func (h *Host) dirOf(image *metadata.Local, tp wire.TopicPartition) *storage.Dir {
	var wanted *storage.Dir
	id, placed := image.Directory(tp.Topic, tp.Partition, h.Sys.Self)
	if placed {
		wanted = h.dirByID(id)
	}
	dir := h.found[tp]
	delete(h.found, tp)
	switch {
	case dir != nil && dir != wanted:
		h.inform(moveReplica(h.Sys, tp, dir))
	case dir != nil:
	case wanted != nil:
		dir = wanted
		h.logsIn[dir]++
	case placed:
	default:
		dir = h.emptiest(image)
		h.logsIn[dir]++
	}
	return dir
}

// requestNewDirectory asks the controller for another directory for a replica whose directory is missing. In the new
// directory, the replica begins with an empty log. So requestNewDirectory asks only if an unclean election has already
// discarded the records of this replica. Otherwise the replica waits for its old directory.
func (h *Host) requestNewDirectory(image *metadata.Local, tp wire.TopicPartition) {
	if image.Superseded(tp.Topic, tp.Partition, h.Sys.Self) {
		command := moveReplica(h.Sys, tp, h.emptiest(image))
		command.Empty = true
		h.inform(command)
	}
}

func idOf(d *storage.Dir) metadata.DirectoryID { return metadata.DirectoryID(d.Identity().DirectoryID) }

func (h *Host) dirByID(id metadata.DirectoryID) *storage.Dir { return findDir(h.Dirs, id) }

func findDir(dirs []*storage.Dir, id metadata.DirectoryID) *storage.Dir {
	for _, d := range dirs {
		if idOf(d) == id {
			return d
		}
	}
	return nil
}

// emptiest returns the online log directory with the fewest logs. It returns a full or cordoned directory only if there is no other.
func (h *Host) emptiest(image *metadata.Local) *storage.Dir {
	var best *storage.Dir
	var bestIsOpen bool
	for _, d := range h.Dirs {
		open := d.Writable() && !isCordoned(image, d)
		if d.Err() == nil && (best == nil || open && !bestIsOpen || open == bestIsOpen && h.logsIn[d] < h.logsIn[best]) {
			best, bestIsOpen = d, open
		}
	}
	if best == nil {
		return h.Dirs[0] // all directories have failed, and the broker is about to stop
	}
	return best
}

// onReplicaLost reports to the controller that a replica cannot be used. A starting broker stays fenced until the
// controller has answered. So once the broker is ready, the metadata shows which partitions have no leader.
func (h *Host) onReplicaLost(msg *replicaLost) {
	h.Controller.Report(metadata.FailReplicas{
		Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Replicas: []wire.TopicPartition{msg.tp},
	}, func() { h.Sys.Send(h.self, &partitionReady{tp: msg.tp}) })
}

// onDirOffline takes the partitions in a failed directory offline. The broker stops if the first directory fails,
// because that directory has the metadata log.
func (h *Host) onDirOffline(ctx actor.Context, msg *dirOffline) {
	h.Sys.Logger.Error("log directory is offline", "dir", msg.dir.Path(), "err", msg.dir.Err())
	for _, local := range h.topics {
		ctx.Send(local.pid, msg)
	}
	left := 0
	for _, d := range h.Dirs {
		if d.Err() == nil {
			left++
		}
	}
	if left == 0 || msg.dir == h.Dirs[0] {
		h.Sys.Fail(&lostDirectoryError{path: msg.dir.Path(), cause: msg.dir.Err()})
		return
	}
	h.inform(metadata.FailDirectories{
		Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Directories: []metadata.DirectoryID{idOf(msg.dir)},
	})
}

type lostDirectoryError struct {
	path  string
	cause error
}

func (e *lostDirectoryError) Error() string {
	return "log directory " + e.path + " failed, and the broker cannot continue without it: " + e.cause.Error()
}

func (e *lostDirectoryError) Unwrap() error { return e.cause }
