package storage

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// The functions below load the files that a log has besides its segments, such as indexes and snapshots. Recovery uses
// the valid part of each file.

// list loads the names of segments and snapshots, and removes the files that a crash left behind.
func (l *Log) list() error {
	if err := l.completeSwaps(); err != nil {
		return err
	}
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return err
	}
	orphans := map[wire.Offset][]string{}
	for _, entry := range entries {
		name := entry.Name()
		switch {
		case hasAnySuffix(name, disk.TmpSuffix, deletedSuffix, cleanedSuffix):
			if err := l.dir.fsys.Remove(filepath.Join(l.path, name)); err != nil {
				return err
			}
		case strings.HasSuffix(name, logSuffix):
			base, ok := parseOffsetFile(name, logSuffix)
			if !ok {
				continue
			}
			info, err := entry.Info()
			if err != nil {
				return err
			}
			s := newSegment(base)
			s.size, s.created, s.modified = info.Size(), true, info.ModTime().UnixMilli()
			s.indexes = indexes{}
			l.segments = append(l.segments, s)
			l.size.Add(s.size)
		case strings.HasSuffix(name, snapshotSuffix):
			if offset, ok := parseOffsetFile(name, snapshotSuffix); ok {
				l.snapshots = append(l.snapshots, offset)
			}
		case hasAnySuffix(name, cacheSuffixes...):
			if base, ok := parseOffsetFile(name, suffixOf(name)); ok {
				orphans[base] = append(orphans[base], name)
			}
		}
	}
	// An interrupted truncation leaves indexes without a segment. Remove them, since a later segment may get the same
	// name.
	for _, s := range l.segments {
		if slices.Contains(orphans[s.base], offsetFile(s.base, abortedSuffix)) {
			l.noteTransaction(s)
		}
		delete(orphans, s.base)
	}
	for _, names := range orphans {
		for _, name := range names {
			if err := l.dir.fsys.Remove(filepath.Join(l.path, name)); err != nil && !disk.IsMissing(err) {
				return err
			}
		}
	}
	return nil
}

// removeSnapshots durably removes the producer snapshots for whose offsets removed returns true.
func (l *Log) removeSnapshots(removed func(wire.Offset) bool) error {
	var names []string
	l.mu.Lock()
	l.snapshots = slices.DeleteFunc(slices.Clone(l.snapshots), func(offset wire.Offset) bool {
		if !removed(offset) {
			return false
		}
		names = append(names, offsetFile(offset, snapshotSuffix))
		return true
	})
	l.mu.Unlock()
	return l.removeFiles(names)
}

func hasAnySuffix(name string, suffixes ...string) bool {
	return slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(name, s) })
}

// loadIndexesBelow loads the entries in a segment's index files that belong to batches below an end offset. It also
// returns the last of these entries in the .index file. The caller then reads the segment, beginning with the batch of
// this last entry, and makes new entries for later batches.
func (l *Log) loadIndexesBelow(s *segment, end wire.Offset) (x indexes, last indexEntry) {
	x = newIndexes()
	limit := s.relative(end)
	if end <= s.base {
		return x, indexEntry{}
	}
	err := l.checkFile(l.file(s.base, indexSuffix), func(f disk.File, size int64) (ok bool, err error) {
		x.diskIndex, last, ok, err = checkIndex(f, size, s.size, limit)
		return ok, err
	})
	if err == nil && x.diskIndex > 0 {
		err = l.loadTimes(s, &x, last.offset, int64(last.position)+1)
	}
	if err != nil || x.diskIndex == 0 {
		if err != nil && !disk.IsMissing(err) {
			l.dir.keeper.reindex(l, s)
		}
		return newIndexes(), indexEntry{}
	}
	x.indexedTo = int64(last.position)
	return x, last
}
