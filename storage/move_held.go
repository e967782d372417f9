package storage

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

const (
	futureDirMark = ".disk-future" // the copy in the target of a move
	movedDirMark  = ".disk-moved"  // the old log in the source of a move
)

// HeldLog is a whole log that a move between directories has left under another name: the complete copy, or the old log. Its
// directory keeps its checkpoints, and creates no empty log of the partition.
type HeldLog struct {
	Dir *Dir
	// Ref has a zero id if the id is unreadable. A very long name of a topic is shortened, so the caller of Dir.HeldLogs replaces
	// the name if it knows the id.
	Ref   LogRef
	Moved bool   // the old log, not the copy
	name  string // name of the log's directory
}

// heldName returns the name of a held log's directory. If the name would be too long, a hash replaces the end of the topic's name.
func heldName(name partitionName, mark string) string {
	if len(name.String())+len(mark) > maxNameBytes {
		hash := sha256.Sum256([]byte(name.topic))
		name.topic = fmt.Sprintf("%.200s~%x", name.topic, hash[:8])
	}
	return name.String() + mark
}

func (h HeldLog) path() string { return filepath.Join(h.Dir.path, h.name) }

// HeldLogs returns the logs of the moves that an earlier process has not finished, and deletes their incomplete copies. No move
// may be running.
func (d *Dir) HeldLogs() (held []HeldLog, err error) {
	entries, err := d.fsys.ReadDir(d.path)
	for _, entry := range entries {
		rest, moved := strings.CutSuffix(entry.Name(), movedDirMark)
		future := false
		if !moved {
			rest, future = strings.CutSuffix(rest, futureDirMark)
		}
		name, nameErr := parsePartitionName(rest)
		if !moved && !future || nameErr != nil || !entry.IsDir() {
			continue
		}
		h := HeldLog{Dir: d, Ref: LogRef{Topic: name.topic, Partition: name.partition}, Moved: moved, name: entry.Name()}
		var idErr error
		if h.Ref.ID, idErr = loadTopicID(d.fsys, h.path()); moved || !disk.IsMissing(idErr) {
			held = append(held, h)
			continue
		}
		if err := h.Discard(); err != nil {
			d.log.Warn("file cannot be removed", "file", h.path(), "err", err)
		}
		d.expectRecords(name)
	}
	return held, err
}

// expectRecords makes a new log of a partition short, unless ForgetMissing is called first. It is for a partition with an
// incomplete copy. If the metadata names this directory, the copy was completed, and the disk has gone back to an earlier state.
func (d *Dir) expectRecords(name partitionName) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.partitions[name] == nil {
		d.partitions[name] = &partitionState{recovery: 1, missing: true}
		d.due.Or(dueRecovery)
	}
}

// holds returns whether the directory has a held log of a partition.
func (d *Dir) holds(name partitionName) (bool, error) {
	for _, path := range []string{heldName(name, movedDirMark), filepath.Join(heldName(name, futureDirMark), topicFile)} {
		if _, err := d.fsys.Stat(filepath.Join(d.path, path)); !disk.IsMissing(err) {
			return err == nil, err
		}
	}
	return false, nil
}

// checkNotHeld returns an error if an empty log would take the place of a held log.
func (d *Dir) checkNotHeld(ref LogRef) error {
	held, err := d.holds(ref.name())
	if held {
		return fmt.Errorf("the move of %s between log directories is unfinished: restart the broker", ref)
	}
	return err
}

// PeekEnd is like Dir.PeekEnd.
func (h HeldLog) PeekEnd() (wire.EpochEnd, error) { return h.Dir.peekEnd(h.path()) }

// MarkShort is like Dir.MarkShort, but the marker is durable.
func (h HeldLog) MarkShort(end wire.Offset) error {
	return writeFileAtomically(h.Dir.fsys, filepath.Join(h.path(), lossMarkerFile), encodeLossMarker(end), disk.Durably)
}

// Revive durably gives the log the name of its partition, so that OpenLog finds it.
func (h HeldLog) Revive() error {
	d := h.Dir
	if err := d.renameDurably(h.name, h.Ref.String()); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.partitions[h.Ref.name()]; p != nil {
		p.missing = false
	} else {
		d.partitions[h.Ref.name()] = &partitionState{} // without checkpoints, recovery reads everything
	}
	return nil
}

// Discard deletes the log, if it exists. The keeper removes the files later.
func (h HeldLog) Discard() error {
	d := h.Dir
	if _, err := d.fsys.Stat(h.path()); disk.IsMissing(err) {
		return nil
	}
	name := uniqueName(h.name, deletedDirMark)
	err := d.renameDurably(h.name, name)
	switch {
	case err == nil:
		d.keeper.remove(nil, filepath.Join(d.path, name))
	case disk.IsFull(err): // the disk has no room for the new name
		err = h.removeInPlace()
	}
	if err == nil {
		h.forget()
	}
	return err
}

// removeInPlace removes the files of the log. It begins with partition.metadata, so that a copy no longer counts as complete.
func (h HeldLog) removeInPlace() error {
	fsys := h.Dir.fsys
	if err := fsys.Remove(filepath.Join(h.path(), topicFile)); err != nil && !disk.IsMissing(err) {
		return err
	}
	if err := fsys.SyncDir(h.path()); err != nil {
		return err
	}
	return fsys.RemoveAll(h.path())
}

// MarkStray is like Dir.MarkStray.
func (h HeldLog) MarkStray() error {
	err := h.Dir.renameDurably(h.name, uniqueName(h.name, strayDirMark))
	if err == nil {
		h.forget()
	}
	return err
}

// forget removes the partition from the checkpoints, unless the directory has another log of it.
func (h HeldLog) forget() {
	d := h.Dir
	if _, err := d.fsys.Stat(filepath.Join(d.path, h.Ref.String())); !disk.IsMissing(err) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.partitions[h.Ref.name()] != nil {
		delete(d.partitions, h.Ref.name())
		d.noteLowering(dueAll)
	}
}

// renameDurably renames an entry of the log directory. After an error, either nothing has changed, or the directory is offline.
func (d *Dir) renameDurably(from, to string) error {
	if d.Err() != nil {
		return d.errOffline()
	}
	err := d.fsys.Rename(filepath.Join(d.path, from), filepath.Join(d.path, to))
	if isTemporary(err) {
		return err
	}
	if err == nil {
		err = d.fsys.SyncDir(d.path)
	}
	if err != nil {
		d.fail(err)
		return d.errOffline()
	}
	return nil
}
