package storage

import (
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Move moves a log to another log directory of the broker. One goroutine at a time may use it, but any may call Copied and From.
//
//	step            source                  target
//	Copy, ...       orders-3                orders-3.disk-future    incomplete; the log stays open, and nothing is paused
//	Decide          orders-3                orders-3.disk-future    complete: synced, and with partition.metadata
//	                orders-3.disk-moved     orders-3.disk-future    the rename decides the move
//	HeldLog.Revive  orders-3.disk-moved     orders-3                after the metadata has named the target
//	HeldLog.Discard                         orders-3
//
// After a crash, a log under any of these names has all records, except an incomplete copy.
type Move struct {
	ref      LogRef
	from, to *Dir
	path     string                // directory of the copy
	files    map[string]copiedFile // files of the copy, by name
	copied   atomic.Int64          // bytes of segments in the copy
	buffer   []byte
}

// BeginMove creates an empty copy of an open log in another directory.
func BeginMove(l *Log, to *Dir) (*Move, error) {
	m := &Move{ref: l.ref, from: l.dir, to: to, files: map[string]copiedFile{}}
	future, moved := m.held()
	m.path = future.path()
	if err := to.CheckRoomFor(l.Size()); err != nil {
		return nil, err
	}
	if _, err := to.fsys.Stat(filepath.Join(to.path, l.ref.String())); !disk.IsMissing(err) {
		return nil, fmt.Errorf("log directory %s may already have a log of %s", to.path, l.ref)
	}
	for _, earlier := range []HeldLog{future, moved} { // the open log is newer
		if err := earlier.Discard(); err != nil {
			return nil, err
		}
	}
	if err := to.checkMounted(); err != nil {
		return nil, err
	}
	if err := to.fsys.MkdirAll(m.path, disk.DirPerm); err != nil {
		return nil, m.writeError(err)
	}
	return m, nil
}

// CheckRoomFor returns an error unless the directory would still accept appends after it has got more bytes.
func (d *Dir) CheckRoomFor(bytes int64) error {
	if d.Err() != nil {
		return d.errOffline()
	}
	_, free, err := d.fsys.Space(d.path) // if Space fails, assume that there is space, as appends do
	if !d.Writable() || err == nil && free-bytes < d.cfg.ReserveBytes+d.cfg.ReserveBytes/8 {
		return wire.Errorf(wire.KafkaStorageError, "log directory %s has no room for %d more bytes", d.path, bytes)
	}
	return nil
}

// Copied returns the size of the segments in the copy, in bytes.
func (m *Move) Copied() int64 { return m.copied.Load() }

// From returns the directory that the log leaves.
func (m *Move) From() *Dir { return m.from }

// held returns the two logs that exist after Decide.
func (m *Move) held() (future, moved HeldLog) {
	name := m.ref.name()
	return HeldLog{Dir: m.to, Ref: m.ref, name: heldName(name, futureDirMark)},
		HeldLog{Dir: m.from, Ref: m.ref, Moved: true, name: heldName(name, movedDirMark)}
}

// Decide completes the copy, and renames the old log. The argument is the partition's last Log, which must be closed. Afterwards
// neither directory opens the partition until the caller has revived one of the two results. After an error, the caller
// calls Abort.
func (m *Move) Decide(l *Log) (future, moved HeldLog, err error) {
	future, moved = m.held()
	if err := m.from.closeBefore(m.ref.name()); err != nil {
		return future, moved, err
	}
	if err := m.round(l, true, func(int64) error { return nil }); err != nil {
		return future, moved, err
	}
	if err := m.complete(); err != nil {
		return future, moved, m.writeError(err)
	}
	return future, moved, m.from.renameDurably(m.ref.String(), moved.name)
}

// complete makes the copy a log that could be opened. The file partition.metadata comes last, because it marks the copy as
// complete.
func (m *Move) complete() error {
	name := m.ref.name()
	m.from.mu.Lock()
	p := *m.from.partitions[name]
	m.from.mu.Unlock()
	m.to.mu.Lock()
	m.to.partitions[name] = &partitionState{recovery: p.recovery, start: p.start, hw: p.hw, cleaned: p.cleaned, startAccepted: p.startAccepted}
	m.to.mu.Unlock()
	m.to.prepareName(name)
	m.to.journal.mark(name.String()) // the log may have been here before
	if err := m.to.saveLowering(m.to.noteLowering(dueStarts | dueRecovery | dueWatermarks | dueCleaned)); err != nil {
		return err
	}
	if err := m.to.fsys.SyncDir(m.path); err != nil {
		return err
	}
	if err := saveTopicID(m.to.fsys, m.path, m.ref.ID); err != nil {
		return err
	}
	return m.to.fsys.SyncDir(m.to.path)
}

// Abort deletes the copy.
func (m *Move) Abort() error {
	future, _ := m.held()
	return future.Discard()
}

// writeError handles an error of the target's disk like any other failed write, and returns it.
func (m *Move) writeError(err error) error {
	if err != nil {
		err = fmt.Errorf("copy %s to %s: %w", m.ref, m.to.path, err)
		m.to.handleError("", nil, err)
	}
	return err
}
