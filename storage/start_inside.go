package storage

import (
	"path/filepath"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A DeleteRecords request may move the start of a leader's log into the middle of a batch. A new follower then gets an empty log
// that starts at this offset. The first batch from the leader begins below the end of the follower's log:
//
//	offsets of the log                   file of its only segment    content of the file
//	start = end = 102                    00000000000000000102.log    no bytes
//	start = 102, end = 104               00000000000000000100.log    the batch with offsets 100 to 103
//
// The result is the same as if the follower had copied the batch before the log start was moved. A batch must not begin
// below the base offset in the name of its segment, so the file gets another name:
//
//	checkpoint the start, durably     otherwise recovery would start the log at 100
//	write the batch, sync the file    until the rename, recovery treats the batch as a torn tail and truncates it
//	rename the file, sync the directory
//
// So after a crash, recovery finds either the empty log or the whole batch. In both cases the log starts at 102.

// endsInside returns whether the log is empty and ends inside the batch with header h: above the first offset of the
// batch, and not above the last one.
func (l *Log) endsInside(h *record.Header) bool {
	end := l.EndOffset()
	l.mu.RLock()
	empty := len(l.segments) == 1 && l.active().size == 0
	l.mu.RUnlock()
	inside := 0 <= h.BaseOffset && h.BaseOffset < end && end <= h.LastOffset()
	return empty && l.StartOffset() == end && inside
}

// startInside writes the first batch of an empty log whose start lies inside the batch. If it returns an error, the log
// is unchanged, or its directory is offline.
func (l *Log) startInside(cfg *LogConfig, h *record.Header, batch []byte) error {
	d, empty, s := l.dir, l.activeSegment(), newSegment(h.BaseOffset)
	// After a reassignment, many logs get here at once. They queue at a lock of their own, so that the keeper and the truncator wait
	// for only one of them.
	d.startingInside.Lock()
	defer d.startingInside.Unlock()
	d.keeper.ticking.Lock()
	defer d.keeper.ticking.Unlock()
	if err := l.checkRemovalsDone(empty); err != nil {
		return err
	}
	d.due.Or(dueStarts)
	if err := d.writeCheckpoints(); err != nil {
		return err
	}
	if err := l.writeFirst(empty, s, batch); err != nil {
		return err
	}
	s.created, s.modified = true, d.cfg.Now().UnixMilli()
	empty.truncatedAt.Store(0)
	l.mu.Lock()
	l.segments = []*segment{s}
	l.flushedSize = -1
	l.publishAppend(cfg, s, batch, h.NextOffset())
	l.epochs.trim(l.StartOffset())
	l.mu.Unlock()
	l.evictFiles(empty)
	l.stamp(s, batch, l.dir.cfg.Now().UnixMilli(), false)
	l.afterAppend(len(batch))
	return nil
}

// checkRemovalsDone returns an error while the directory still has files of segments other than s. The log no longer
// has these segments, but the keeper has not removed their files yet. One of the files may have the name that the file of
// the new batch needs.
func (l *Log) checkRemovalsDone(s *segment) error {
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		suffix := suffixOf(entry.Name())
		base, ok := parseOffsetFile(entry.Name(), suffix)
		if ok && base != s.base && suffix != snapshotSuffix {
			return wire.Errorf(wire.KafkaStorageError, "the broker has not removed %s yet: try again", filepath.Join(l.path, entry.Name()))
		}
	}
	return nil
}

// writeFirst durably writes a batch to the file of an empty segment, and gives the file the name of segment s.
func (l *Log) writeFirst(empty, s *segment, batch []byte) error {
	if !empty.created {
		if err := l.create(empty); err != nil {
			return err
		}
	}
	f, err := l.openSegment(empty)
	if err != nil {
		return err
	}
	defer f.Release()
	if _, err = f.WriteAt(batch, 0); err == nil {
		if err = f.Sync(); err != nil {
			l.dir.fail(l.wrap("sync the first batch of", l.EndOffset(), err))
			return l.dir.errOffline()
		}
		err = l.dir.fsys.Rename(l.file(empty.base, logSuffix), l.file(s.base, logSuffix))
	}
	if err != nil {
		l.failedWrite.Store(true)
		l.dir.syncer.request(l)
		return err
	}
	if err := l.dir.fsys.SyncDir(l.path); err != nil {
		l.dir.fail(l.wrap("sync the directory of", l.EndOffset(), err))
		return l.dir.errOffline()
	}
	return nil
}
