package storage

import (
	"errors"
	"math"
	"os"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file decides when a new segment begins (segment.bytes, segment.ms), and begins it.

// room holds the values of the active segment that decide whether more batches fit into it.
type room struct {
	base           wire.Offset
	size           int64
	firstTimestamp int64 // largest timestamp of the segment's first batch; unused while the segment is empty
}

// activeRoom returns the room of the active segment.
func (l *Log) activeRoom() (room, error) {
	s := l.activeSegment()
	if s.size > 0 && !s.hasFirst {
		if err := l.loadFirstTimestamp(s); err != nil {
			return room{}, err
		}
	}
	return room{s.base, s.size, s.firstTimestamp}, nil
}

// fits returns whether a batch of n bytes fits into the segment: the segment must not become too large or too old. The
// parameter next is the end offset of the batch. The age of a segment is the difference between the timestamps of its batches,
// not the time since its creation. So a follower that copies a week of records in a minute also begins new segments by age.
// For a batch without timestamps, the caller passes the current time.
func (r *room) fits(cfg *LogConfig, n int64, next wire.Offset, timestamp int64) bool {
	switch {
	case next-1-r.base > math.MaxInt32:
		return false
	case r.size == 0:
		return true
	case r.size+n > cfg.SegmentBytes:
		return false
	}
	return time.Duration(timestamp-r.firstTimestamp) <= cfg.SegmentAge/time.Millisecond
}

// rollOrSnapshot prepares a write at the log's end. It begins a new segment if roll is true. Otherwise it requests a producer
// snapshot if at least snapshotBytes were appended since the last snapshot.
func (l *Log) rollOrSnapshot(roll bool) error {
	if roll {
		return l.roll(l.EndOffset())
	}
	if l.sinceSnapshot >= snapshotBytes {
		l.snapshotProducers(l.EndOffset())
	}
	return nil
}

// loadFirstTimestamp reads the largest timestamp of the first batch of a segment that an earlier process wrote. If this
// batch is damaged, the age of the segment counts from now.
func (l *Log) loadFirstTimestamp(s *segment) error {
	h, err := l.firstHeader(s, s.size)
	switch {
	case errors.As(err, new(*CorruptionError)):
		h.MaxTimestamp = record.NoTimestamp
	case err != nil:
		return err
	}
	s.firstTimestamp, s.hasFirst = l.ageTimestamp(h.MaxTimestamp), true
	return nil
}

// firstHeader reads the header of the first batch of a segment that has size bytes.
func (l *Log) firstHeader(s *segment, size int64) (record.Header, error) {
	f, err := l.openSegment(s)
	if err != nil {
		return record.Header{}, err
	}
	defer f.Release()
	w := l.walk(f, s, size, lookupWindow)
	defer w.close()
	h, err := w.header()
	if err != nil {
		err = l.damageError(s, w, err)
	}
	return h, err
}

// ageTimestamp returns the given timestamp. If it is negative, the records have no timestamp, and ageTimestamp returns
// the current time.
func (l *Log) ageTimestamp(timestamp int64) int64 {
	if timestamp < 0 {
		return l.dir.cfg.Now().UnixMilli()
	}
	return timestamp
}

// create creates the segment's file. The file is durable once the syncer has synced the directory.
func (l *Log) create(s *segment) error {
	name := l.file(s.base, logSuffix)
	f, err := l.dir.fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, disk.FilePerm)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	l.mu.Lock()
	s.created = true
	s.modified = l.dir.cfg.Now().UnixMilli()
	l.dirDirty = true
	l.mu.Unlock()
	return nil
}

// roll seals the active segment and begins a new one at base. It syncs nothing: the syncer syncs the old file and the
// directory before the flushed offset enters the new segment.
func (l *Log) roll(base wire.Offset) error {
	if err := l.tail.write(); err != nil { // first, because recovery takes a gap between two segments after a kill for damage
		return err
	}
	l.flushStamps(l.activeSegment())
	next := newSegment(base)
	if err := l.create(next); err != nil {
		return err
	}
	l.snapshotProducers(base)
	l.sealTrust(l.activeSegment())
	l.mu.Lock()
	old := l.active()
	old.indexes.addTime()
	old.modified = next.modified
	if l.transactionsFrom.Load() != unknownTransactions {
		next.oldestOpen = l.openTransactions.oldest()
	}
	l.segments = append(l.segments, next)
	l.unindexed = append(l.unindexed, old)
	l.flushedSize = -1
	l.mu.Unlock()
	l.dir.track(l)
	return nil
}
