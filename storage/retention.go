package storage

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// AdvanceStart moves the log start up, for a delete-records request, and removes the segments that lie completely
// below the new start. The new start is checkpointed before the files are removed.
func (l *Log) AdvanceStart(to wire.Offset) error {
	if l.closed.Load() {
		return l.errClosed()
	}
	if l.truncating.Load() {
		return l.errTruncating()
	}
	if to > l.EndOffset() || to < 0 {
		return wire.Errorf(wire.OffsetOutOfRange, "the log of %s cannot start at %d: it ends at %d", l.ref, to, l.EndOffset())
	}
	if to <= l.StartOffset() {
		return nil
	}
	l.start.Store(int64(to))
	l.dir.noteChanged(l)
	l.mu.Lock()
	l.epochs.trim(to)
	l.mu.Unlock()
	l.dir.track(l)
	if l.isAnchored() {
		return nil // ApplyRetention or a later call removes the segments
	}
	return l.dropBelowStart()
}

// FreeBelow is like AdvanceStart, but returns only when the disk has the space again. It begins a new segment first, so
// that the active one can go too. Only the appender may call it.
func (l *Log) FreeBelow(offset wire.Offset) error {
	if end := l.EndOffset(); l.activeSegment().base < min(offset, end) {
		if err := l.roll(end); err != nil {
			return l.writeError("roll", end, err)
		}
	}
	err := l.AdvanceStart(offset)
	l.dir.keeper.tick()
	return err
}

// dropBelowStart removes the segments whose records all lie below the log start.
func (l *Log) dropBelowStart() error {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	start := l.StartOffset()
	l.mu.RLock()
	n := 0
	for n+1 < len(l.segments) && l.segments[n+1].base <= start {
		n++
	}
	l.mu.RUnlock()
	if err := l.ensureFile(n); err != nil {
		if isTemporary(err) {
			return nil // a later call removes the segments
		}
		return l.writeError("begin a segment of", start, err)
	}
	l.mu.Lock()
	dropped := l.detachOldest(n)
	l.mu.Unlock()
	l.keepProducers(dropped)
	l.discard(dropped)
	return nil
}

// ensureFile creates the file of segment n if it has none. The caller is about to remove all older segments. Without
// this file, the log might have no segment file at all, which recovery reports as damage. The active segment after a
// truncation has no file until the first append.
func (l *Log) ensureFile(n int) error {
	l.mu.RLock()
	s := l.segments[n]
	l.mu.RUnlock()
	if n == 0 || s.created {
		return nil
	}
	return l.create(s)
}

// detachOldest removes the first n segments from l.segments. The caller holds the mutex, and passes the result to discard.
func (l *Log) detachOldest(n int) []*segment {
	if n == 0 {
		return nil
	}
	dropped := l.segments[:n:n]
	l.segments = append([]*segment(nil), l.segments[n:]...)
	first := l.segments[0].base
	for len(l.unindexed) > 0 && l.unindexed[0].base < first {
		l.unindexed = l.unindexed[1:]
	}
	for len(l.snapshots) > 0 && l.snapshots[0] < first {
		l.dir.keeper.remove(l, l.file(l.snapshots[0], snapshotSuffix))
		l.snapshots = l.snapshots[1:]
	}
	for _, s := range dropped {
		l.size.Add(-s.size)
		if s.dirty {
			l.journal.dropped = append(l.journal.dropped, s)
			l.dir.syncer.request(l)
		}
	}
	l.damage.drop(func(p damagePosition, _ wire.Offset) bool { return p.base < first })
	return dropped
}

// discard removes the files of segments that are no longer in l.segments. Readers can still use the files that they have
// open.
func (l *Log) discard(segments []*segment) {
	for _, s := range segments {
		var unsynced *openFile
		l.mu.Lock()
		if !slices.Contains(l.journal.dropped, s) {
			unsynced = s.markClean()
		}
		l.mu.Unlock()
		unsynced.Release()
		l.evictFiles(s)
		for _, name := range offsetFiles(s.base, segmentSuffixes) {
			l.dir.keeper.remove(l, filepath.Join(l.path, name))
		}
	}
}

// RetentionDue returns whether ApplyRetention would remove a segment. Any goroutine may call it.
func (l *Log) RetentionDue(now time.Time, highWatermark wire.Offset) bool {
	if l.closed.Load() || l.truncating.Load() {
		return false
	}
	n, _ := l.countDue(now, highWatermark)
	return n > 0
}

// countDue returns how many of the oldest segments exceed the topic's retention. It may have to read their headers, which
// takes long. So RetentionDue counts them all, and the appender need not wait in ApplyRetention.
func (l *Log) countDue(now time.Time, highWatermark wire.Offset) (n int, err error) {
	cfg := l.config.Load()
	if cfg.Tiered {
		highWatermark = min(highWatermark, cfg.TierEnd)
	}
	if cfg.Mirrored {
		highWatermark = min(highWatermark, l.StartOffset())
	}
	if !cfg.Delete && !cfg.Tiered || l.isAnchored() {
		return 0, nil
	}
	n, _, err = l.countExpired(cfg, now, highWatermark)
	return n, err
}

// countExpired returns how many of the oldest segments below an offset exceed a retention, and where they end.
func (l *Log) countExpired(cfg *LogConfig, now time.Time, below wire.Offset) (n int, end wire.Offset, err error) {
	for rest := l.Size(); ; n++ {
		s, size, next, ok := l.segmentAt(n)
		if !ok || size == 0 || next > below {
			return n, end, nil
		}
		rest -= size
		wasAnchored := next <= l.StartOffset() && s != l.activeSegment()
		tooLarge := cfg.RetentionBytes >= 0 && rest >= cfg.RetentionBytes
		if !wasAnchored && !tooLarge {
			if tooOld, err := l.expired(s, cfg, now); err != nil || !tooOld {
				return n, end, err
			}
		}
		end = next
	}
}

// expired returns whether all records of a segment are older than retention.ms.
func (l *Log) expired(s *segment, cfg *LogConfig, now time.Time) (bool, error) {
	if cfg.RetentionAge < 0 {
		return false, nil
	}
	old := func(millis int64) bool { return now.UnixMilli()-millis > cfg.RetentionAge.Milliseconds() }
	if cfg.Tiered && old(l.modifiedMillis(s)) { // the store keeps the records, so a timestamp in the future need not hold them here
		return true, nil
	}
	if older, err := l.mayBeOlder(s, now.UnixMilli()-cfg.RetentionAge.Milliseconds()); !older {
		return false, err
	}
	largest, err := l.largestTimestamp(s)
	if err != nil {
		return false, err
	}
	switch {
	case largest.timestamp >= 0 && !old(largest.timestamp):
		return false, nil
	case old(l.modifiedMillis(s)):
		return true, nil
	}
	untimed, err := l.hasUntimed(s)
	return err == nil && !untimed, err
}

// ApplyRetention removes the oldest segments that exceed the topic's retention, but none with records at or above the
// high watermark. If the active segment has expired too, ApplyRetention first begins a new segment. The results are the log
// start and the number of removed segments.
func (l *Log) ApplyRetention(now time.Time, highWatermark wire.Offset) (start wire.Offset, removed int, err error) {
	if l.closed.Load() {
		return 0, 0, l.errClosed()
	}
	if l.truncating.Load() {
		return l.StartOffset(), 0, nil
	}
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	n, err := l.countDue(now, highWatermark)
	if err != nil {
		return l.StartOffset(), 0, l.clientReadError(l.StartOffset(), err)
	}
	if n == 0 {
		return l.StartOffset(), 0, nil
	}
	if l.dir.Err() != nil {
		return l.StartOffset(), 0, l.dir.errOffline()
	}
	l.mu.RLock()
	all := n == len(l.segments)
	l.mu.RUnlock()
	if all && n > 1 && l.tail.stuck.Load() { // the log cannot roll, but its sealed segments make room
		all = false
		n--
	}
	if all {
		err = l.roll(l.EndOffset())
	} else {
		err = l.ensureFile(n)
	}
	if err != nil {
		return l.StartOffset(), 0, l.writeError("roll", l.EndOffset(), err)
	}
	l.mu.Lock()
	dropped := l.detachOldest(n)
	first := l.segments[0].base
	l.start.Store(max(l.start.Load(), int64(first)))
	l.epochs.trim(l.StartOffset())
	l.mu.Unlock()
	l.dir.noteChanged(l)
	l.dir.track(l) // first, so that the keeper saves the epochs before it removes the files
	l.keepProducers(dropped)
	l.discard(dropped)
	l.dir.log.Info("segments removed by retention", "topic", l.ref.Topic, "partition", l.ref.Partition, "segments", n, "offset", l.StartOffset())
	return l.StartOffset(), n, nil
}
