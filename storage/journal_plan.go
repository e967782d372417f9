package storage

import (
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
)

// replayPlan says what a replay needs, before it changes a file.
//
// An entry is stranded if it has no place in a segment, although neither retention nor a deletion explains that. The ring may then have
// the only copy of its records.
type replayPlan struct {
	dir      *Dir
	logs     map[partitionName]*plannedLog
	deleted  map[string]bool // see deletedLogs
	stranded bool            // the journal has a stranded entry
	raised   bool            // the recovery point of a missing partition has risen; see expectJournaled
}

type plannedLog struct {
	id      wire.TopicID          // zero if it is unreadable
	sizes   map[wire.Offset]int64 // of the segments with entries, after the entries so far; -1 for a missing file
	growth  int64                 // bytes that the segments lack
	entries int64                 // bytes in the entries
	short   bool                  // the log needs a loss marker
}

// planReplay compares the live entries with the segments. It is unknown which logs had the lost entries of a damaged journal, so all logs
// are short then.
func (d *Dir) planReplay(from *journal.Reader) (*replayPlan, error) {
	p := &replayPlan{dir: d, logs: map[partitionName]*plannedLog{}, deleted: d.deletedLogs()}
	if from.Damage != nil {
		names, err := d.partitionNames()
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			p.log(name).short = true
		}
	}
	return p, from.Each(p.add)
}

func (p *replayPlan) log(name partitionName) *plannedLog {
	if p.logs[name] == nil {
		id, _ := loadTopicID(p.dir.fsys, filepath.Join(p.dir.path, name.String())) // an operator can still repair an unreadable id
		p.logs[name] = &plannedLog{id: id, sizes: map[wire.Offset]int64{}}
	}
	return p.logs[name]
}

func (p *replayPlan) add(e journal.Entry) error {
	name, _ := parsePartitionName(e.Log) // no partition has an invalid name
	state := p.dir.partitions[name]
	switch {
	case state == nil: // the log was deleted
		return nil
	case state.missing:
		p.dir.expectJournaled(name, e.End)
		p.raised = true
		p.stranded = p.stranded || !p.deleted[heldName(name, movedDirMark)] // a move has copied all records
		return nil
	}
	l := p.log(name)
	if !belongsTo(e, l.id) { // a mark would cover the entries of a deleted topic
		p.stranded = true
		return nil
	}
	size, err := p.sizeOf(l, e)
	end := e.At + int64(len(e.Batches))
	switch {
	case err != nil:
		return err
	case e.At <= size:
		l.growth += max(end-size, 0)
		l.entries += int64(len(e.Batches))
		l.sizes[e.Base] = max(size, end)
	case !l.short && p.isNeeded(e, state.start):
		l.short = true
		p.stranded = true
	}
	return nil
}

// belongsTo returns whether an entry is for the log whose partition.metadata has this id. A zero id stands for an unreadable file.
func belongsTo(e journal.Entry, id wire.TopicID) bool {
	return id == e.Topic || id.IsZero() || resembles(encodeTopicFile(id), encodeTopicFile(e.Topic))
}

// isNeeded returns whether the log should have the records of an entry. They are not needed below the log start, which both the
// checkpoint and the epoch file have. A log without a directory was moving to another disk, and its segments were synced before.
func (p *replayPlan) isNeeded(e journal.Entry, start wire.Offset) bool {
	if e.End <= start {
		return false
	}
	dir := filepath.Join(p.dir.path, e.Log)
	if epochs, verified, _ := readEpochs(p.dir.fsys, dir); verified && len(epochs) > 0 {
		return e.End > epochs[0].StartOffset
	}
	_, err := p.dir.fsys.Stat(dir)
	return !disk.IsMissing(err)
}

// sizeOf returns the size of an entry's segment after the entries before it, or -1 if the file is missing.
func (p *replayPlan) sizeOf(l *plannedLog, e journal.Entry) (int64, error) {
	if size, known := l.sizes[e.Base]; known {
		return size, nil
	}
	switch info, err := p.dir.fsys.Stat(filepath.Join(p.dir.path, e.Log, offsetFile(e.Base, logSuffix))); {
	case disk.IsMissing(err):
		l.sizes[e.Base] = -1
	case err != nil:
		return 0, err
	default:
		l.sizes[e.Base] = info.Size()
	}
	return l.sizes[e.Base], nil
}

// growth returns the bytes that all segments lack.
func (p *replayPlan) growth() (bytes int64) {
	for _, l := range p.logs {
		bytes += l.growth
	}
	return bytes
}

// room returns the free bytes that the logs need, given the bytes that the replay adds to the segments of each. It omits the logs that
// need none.
func (p *replayPlan) room(added func(*plannedLog) int64) neededRoom {
	room := neededRoom{}
	for name, l := range p.logs {
		if bytes := added(l); bytes > 0 {
			room[name] += bytes + int64(len(l.sizes))*journal.BlockBytes // files grow by whole blocks
		}
		if l.short {
			room[name] += journal.BlockBytes
		}
	}
	return room
}

// neededRoom has the free bytes that the replay needs for each log.
type neededRoom map[partitionName]int64

func (r neededRoom) total() (bytes int64) {
	for _, needed := range r {
		bytes += needed
	}
	return bytes
}
