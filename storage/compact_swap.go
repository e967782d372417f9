package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// A swap replaces a group of segments with the output of compaction. A file name describes the swap, so that recovery
// can finish it:
//
//	00000000000000000900.log.cleaned                      complete and synced, but not valid yet
//	00000000000000000900.log.00000000000000002500.swap    valid: replaces all segments from 900 up to 2500
//	00000000000000000900.log                              the only segment for these offsets
//
//  1. rename .cleaned to .swap, sync the directory
//  2. make the new segment visible to readers
//  3. remove the old segments and their indexes, except the first .log file; sync the directory
//  4. rename .swap to .log, over the first .log file; sync the directory
//
// If a crash happens before step 1 is durable, recovery removes the new file. After a later crash, recovery repeats
// steps 3 and 4. So the log has the old segments or the new one. Truncations and the keeper (a background goroutine)
// also remove files and change checkpoints. Both must wait for the end of the swap, so the swap holds keeper.ticking.

// swapName returns the name of a segment's file during a swap.
func (l *Log) swapName(base, next wire.Offset) string {
	return fmt.Sprintf("%s.%020d%s", l.file(base, logSuffix), next, swapSuffix)
}

// parseSwap returns the offsets in a file name that swapName made. The name has no directory.
func parseSwap(name string) (base, next wire.Offset, ok bool) {
	rest, ok := strings.CutSuffix(name, swapSuffix)
	if !ok || len(rest) < 21 {
		return 0, 0, false
	}
	at := len(rest) - 21
	base, ok = parseOffsetFile(rest[:at], logSuffix)
	if !ok || rest[at] != '.' {
		return 0, 0, false
	}
	next, ok = parseOffsetFile(rest[at+1:], "")
	return base, next, ok && base < next
}

// swap replaces the group with the new segment.
func (c *compaction) swap(group []source, o *output) error {
	l := c.log
	l.dir.keeper.ticking.Lock()
	defer l.dir.keeper.ticking.Unlock()
	if l.closed.Load() || l.wasTruncated(c.generation) || !l.hasSegments(group) || l.isAnchored() {
		return errChanged
	}
	if err := c.savePurged(); err != nil {
		return err
	}
	// The group lies below the recovery point, so its entries in the journal are settled.
	if err := l.dir.writeLowering(l.dir.journal.mark(l.name)); err != nil {
		return c.fatal(err)
	}
	if err := o.file.Close(); err != nil {
		return c.fatal(err)
	}
	o.file = nil
	if c.removedMarker != wire.NoOffset {
		// The new segment lacks a transaction marker. If recovery began at a snapshot from before the marker, it would
		// count the transaction as open.
		if err := l.removeSnapshotsUpTo(c.removedMarker); err != nil {
			return c.fatal(err)
		}
		c.removedMarker = wire.NoOffset
	}
	swap := l.swapName(o.segment.base, o.next)
	if err := l.dir.fsys.Rename(o.name, swap); err != nil {
		return c.fatal(err)
	}
	if err := l.dir.fsys.SyncDir(l.path); err != nil {
		if !isTemporary(err) {
			return c.fatal(err)
		}
		// The old segments are still complete. The .swap file must be removed. Otherwise the next recovery would finish the
		// swap, even if the old segments have changed since then.
		return errors.Join(err, c.offline(l.dir.fsys.Remove(swap)))
	}
	o.segment.swap = swap
	l.mergeStamps(o.segment, group)
	l.mu.RLock()
	o.segment.oldestOpen = group[0].oldestOpen
	l.mu.RUnlock()

	l.reshaping.Lock()
	l.indexing.Lock()
	published := l.publish(group, o.segment)
	l.reshaping.Unlock()
	if !published {
		l.indexing.Unlock()
		if err := l.removeFiles([]string{filepath.Base(swap)}); err != nil {
			return c.offline(err)
		}
		return errChanged // retention has removed one of the old segments
	}
	err := l.finishSwap(group, o, swap)
	l.indexing.Unlock()
	if err != nil {
		return c.offline(err)
	}
	if err := l.writeIndexes(o.segment); err != nil {
		l.dir.keeper.reindex(l, o.segment) // the keeper tries again and reports the error
	}
	if err := l.saveTransactions(); err != nil && !errors.Is(err, errUnsaved) {
		l.dir.handleError("write the index of", l, err)
	}
	l.saveStamps(o.segment)
	l.dir.track(l)
	return nil
}

// hasSegments returns whether the log still has all segments of a group.
func (l *Log) hasSegments(group []source) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.indexOfGroup(group) >= 0
}

// indexOfGroup returns the index of the group's first segment in the log, or -1. The caller holds the mutex.
func (l *Log) indexOfGroup(group []source) int {
	at := slices.Index(l.segments, group[0].segment)
	if at < 0 || at+len(group) >= len(l.segments) {
		return -1
	}
	for i, s := range group {
		if l.segments[at+i] != s.segment {
			return -1
		}
	}
	return at
}

// publish makes the new segment visible to readers. It returns false if one of the old segments has been removed. The caller holds
// the mutexes l.reshaping and l.indexing, so that the old segments' indexes are not in use.
func (l *Log) publish(group []source, made *segment) bool {
	var files []*openFile
	l.mu.Lock()
	at := l.indexOfGroup(group)
	if at >= 0 {
		made.created = true
		l.size.Add(made.size)
		for _, s := range group {
			l.size.Add(-s.size)
			s.truncatedAt.Store(0)
			files = append(files, s.markClean())
		}
		l.unindexed = slices.DeleteFunc(l.unindexed, func(s *segment) bool { return s.truncatedAt.Load() == 0 })
		l.segments = slices.Replace(slices.Clone(l.segments), at, at+len(group), made)
		l.swaps.Add(1)
	}
	l.mu.Unlock()
	for _, f := range files {
		f.Release()
	}
	return at >= 0
}

// finishSwap removes and renames the files. It cannot be undone: after an error the caller takes the directory offline.
func (l *Log) finishSwap(group []source, o *output, swap string) error {
	for _, s := range group {
		l.evictFiles(s.segment)
	}
	var names []string
	for i, s := range group {
		if i > 0 {
			names = append(names, offsetFile(s.base, logSuffix))
		}
		names = append(names, offsetFiles(s.base, cacheSuffixes)...)
	}
	if err := l.removeFiles(names); err != nil {
		return err
	}
	l.naming.Lock()
	err := l.dir.fsys.Rename(swap, l.file(o.segment.base, logSuffix))
	if err == nil {
		o.segment.swap = ""
	}
	l.naming.Unlock()
	if err != nil {
		return err
	}
	return l.dir.fsys.SyncDir(l.path)
}

// removeSwapped durably removes the files of the segments in the offset range [base, next), except the .log file of the first
// segment. It finds the files by their names, because its caller is the recovery, which does not know the old segments.
func (l *Log) removeSwapped(base, next wire.Offset) error {
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return err
	}
	var names []string
	for _, entry := range entries {
		suffix := suffixOf(entry.Name())
		offset, ok := parseOffsetFile(entry.Name(), suffix)
		if !ok || offset < base || offset >= next {
			continue
		}
		if slices.Contains(cacheSuffixes, suffix) || suffix == logSuffix && offset > base {
			names = append(names, entry.Name())
		}
	}
	return l.removeFiles(names)
}

// completeSwaps finishes the swaps that a crash interrupted.
func (l *Log) completeSwaps() error {
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		base, next, ok := parseSwap(entry.Name())
		if !ok {
			continue
		}
		l.dir.log.Info("finishing an interrupted compaction", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", base)
		if err := l.removeSwapped(base, next); err != nil {
			return err
		}
		if err := l.dir.fsys.Rename(filepath.Join(l.path, entry.Name()), l.file(base, logSuffix)); err != nil {
			return err
		}
		if err := l.dir.fsys.SyncDir(l.path); err != nil {
			return err
		}
	}
	return nil
}
