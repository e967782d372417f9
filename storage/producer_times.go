package storage

import (
	"sort"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Producers expire by the time of their last append, also across restarts. This file finds these times for the producers whose
// snapshot has none, and for the batches after the snapshot. A time may be too late, but never too early: a producer that
// expires early could append a batch twice.

// LatestAppendTimes returns a function that returns the latest time at which the batch at an offset can have been appended, in
// milliseconds since 1970. The function reads the disk, and is fast for ascending offsets. One goroutine may use it, while the log
// gets no appends.
//
// The time is that of the next entry in the .appended file, or else that of the segment's last change. The previous entry
// would be more exact, but a crash can lose the entries after it.
func (l *Log) LatestAppendTimes() func(wire.Offset) int64 {
	var stamps []stamp // of one segment, followed by an entry for the end of this segment
	var base wire.Offset
	return func(offset wire.Offset) int64 {
		if len(stamps) == 0 || offset < base || offset >= stamps[len(stamps)-1].offset {
			base, stamps = l.stampsAround(offset)
		}
		next := sort.Search(len(stamps)-1, func(i int) bool { return stamps[i].offset >= offset })
		return stamps[next].millis
	}
}

// stampsAround returns the base offset and the entries of the segment with an offset. It adds an entry for the end of the segment.
func (l *Log) stampsAround(offset wire.Offset) (wire.Offset, []stamp) {
	l.mu.RLock()
	i := l.segmentIndex(offset)
	s := l.segments[i]
	end := stamp{offset: l.EndOffset()}
	if i+1 < len(l.segments) {
		end.offset = l.segments[i+1].base
	}
	l.mu.RUnlock()
	stamps := l.readStamps(s.base, end.offset)
	modified, _ := l.modifiedAt(s) // zero after an error
	end.millis = l.fileTimeOrNow(modified)
	if len(stamps) > 0 { // the file system may have another clock
		end.millis = max(end.millis, stamps[len(stamps)-1].millis+stampInterval.Milliseconds())
	}
	return s.base, append(stamps, end)
}

// completeAppendTimes gives the producers without an append time the time at which their snapshot was written. Older versions
// write no append times, and neither does a leader that resets the log of a follower.
func (l *Log) completeAppendTimes(snapshot wire.Offset, producers []wire.ProducerBatch) {
	written := int64(0)
	for i := range producers {
		if producers[i].AppendedAt != 0 {
			continue
		}
		if written == 0 {
			written = l.snapshotWritten(snapshot)
		}
		producers[i].AppendedAt = written
	}
}

// snapshotWritten returns the modification time of a snapshot, or the present time if that is unknown.
func (l *Log) snapshotWritten(offset wire.Offset) int64 {
	var modified time.Time
	if info, err := l.dir.fsys.Stat(l.file(offset, snapshotSuffix)); err == nil {
		modified = info.ModTime()
	}
	return l.fileTimeOrNow(modified)
}

// firstRealYear is the year before which the time of a file means nothing: some archives and file systems give all files a
// time in 1970 or 1980.
const firstRealYear = 1990

// fileTimeOrNow returns the modification time of a file in milliseconds since 1970, or the present time if the file has no real one.
func (l *Log) fileTimeOrNow(modified time.Time) int64 {
	if modified.Year() < firstRealYear {
		return l.dir.cfg.Now().UnixMilli()
	}
	return modified.UnixMilli()
}
