package storage

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
)

// DeleteLog closes a log and renames its directory, so that a new log can have the old name immediately. A background
// goroutine, the keeper, removes the files later. Readers can still use the records that Log.Read has returned.
func (d *Dir) DeleteLog(l *Log) error {
	l.abandon()
	if err := d.renameAway(l.ref.name(), deletedDirMark, l.Size() <= postponedLogBytes); err != nil {
		err = l.wrap("delete", l.EndOffset(), err)
		d.fail(err)
		return err
	}
	return nil
}

// RemoveLog deletes a log that is not open, for example because it cannot be opened. It does nothing if the partition's
// directory has no topic id, or the id of another topic.
func (d *Dir) RemoveLog(ref LogRef) error {
	if d.Err() != nil {
		return d.errOffline()
	}
	id, err := loadTopicID(d.fsys, filepath.Join(d.path, ref.name().String()))
	switch {
	case disk.IsMissing(err) || err == nil && id != ref.ID:
		return nil
	case err == nil:
		if l := d.openLog(ref.name()); l != nil && l.tail.stuck.Load() {
			return d.DeleteLog(l) // its Close has failed, and the deletion must not wait for the room that it would free
		}
		err = d.closeBefore(ref.name())
	}
	if err == nil {
		err = d.renameAway(ref.name(), deletedDirMark, false)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", ref, err)
	}
	return nil
}

// MarkStray renames the directory of a partition that does not belong to this broker, so that the broker neither opens
// nor deletes it. The partition's log must not be open.
func (d *Dir) MarkStray(ref LogRef) error {
	if d.openLog(ref.name()) != nil {
		return fmt.Errorf("cannot mark %s as stray: the log is open", ref)
	}
	if err := d.checkReplayed(ref.name()); err != nil { // the next replay would not find the log
		return err
	}
	return d.renameAway(ref.name(), strayDirMark, false)
}

// MarkAllStray does the same as MarkStray for all partitions in the directory.
func (d *Dir) MarkAllStray() error {
	names, err := d.partitionNames()
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := d.MarkStray(LogRef{Topic: name.topic, Partition: name.partition}); err != nil {
			return err
		}
	}
	held, err := d.HeldLogs()
	if err != nil {
		return err
	}
	for _, h := range held {
		if err := h.MarkStray(); err != nil {
			return err
		}
	}
	return d.fsys.SyncDir(d.path)
}

// uniqueName returns "NAME.<32 hex digits>MARK", with a shortened NAME if necessary.
func uniqueName(name, mark string) string {
	var unique [16]byte
	_, _ = rand.Read(unique[:]) // never fails
	suffix := "." + hex.EncodeToString(unique[:]) + mark
	return name[:min(len(name), maxNameBytes-len(suffix))] + suffix
}

// renameAway renames a partition's directory to "topic-partition.<32 hex digits>MARK". If mayWait is set, the removal of the
// directory may be postponed.
func (d *Dir) renameAway(at partitionName, mark string, mayWait bool) error {
	name := uniqueName(at.String(), mark)
	waits := mayWait && strings.HasPrefix(name, at.String()+".") // keepMissing does not recognize a shortened name
	d.mu.Lock()
	if p := d.partitions[at]; mark == strayDirMark && p != nil && p.recovery > 0 {
		// The topic id in the directory may be damaged. Then the next log of this name lacks these records.
		d.partitions[at] = &partitionState{recovery: p.recovery, missing: true}
	} else {
		delete(d.partitions, at)
	}
	d.mu.Unlock()
	if !waits {
		d.noteLowering(dueAll)
	}
	to := filepath.Join(d.path, name)
	if err := d.fsys.Rename(filepath.Join(d.path, at.String()), to); err != nil {
		return err
	}
	d.journal.settleDeleted(at.String())
	switch {
	case waits:
		d.postponeRemoval(at, to)
	case mark == deletedDirMark:
		d.keeper.remove(nil, to)
	}
	return nil
}

// leftovers lists what an earlier process has left behind: the directories of deleted logs, and temporary files.
func (d *Dir) leftovers() []string {
	entries, err := d.fsys.ReadDir(d.path)
	if err != nil {
		return nil
	}
	var names []string
	for _, entry := range entries {
		deletedLog := entry.IsDir() && strings.HasSuffix(entry.Name(), deletedDirMark)
		temporaryFile := !entry.IsDir() && strings.HasSuffix(entry.Name(), disk.TmpSuffix)
		if deletedLog || temporaryFile {
			names = append(names, filepath.Join(d.path, entry.Name()))
		}
	}
	return names
}
