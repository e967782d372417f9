package storage

import (
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// apply carries out a planned truncation. An error takes the directory offline, since a half-finished truncation cannot
// be undone.
func (t *truncation) apply() error {
	l := t.log
	if t.keep == len(t.segments) && !t.truncatesLast() {
		l.mu.Lock()
		l.generation.Store(generations.Add(1))
		l.mu.Unlock()
		return nil
	}
	l.indexing.Lock() // no index may be built from batches that are about to be removed
	defer l.indexing.Unlock()
	err := t.openLast()
	if err == nil {
		t.publish()
		err = t.removeFiles()
	}
	if err == nil {
		err = t.truncateLast()
	}
	t.file.Release()
	switch {
	case err == nil:
		l.dir.track(l)
		return nil
	case l.abandoned.Load():
		return l.errClosed() // the log was deleted meanwhile
	}
	l.dir.fail(l.wrap("truncate", t.end, err))
	return l.dir.errOffline()
}

// last returns the last segment that stays.
func (t *truncation) last() *segment { return t.segments[t.keep-1] }

// truncatesLast returns whether the last segment that stays gets shorter.
func (t *truncation) truncatesLast() bool { return t.keep > 0 && t.position < t.last().size }

// openLast opens the file to truncate. If the file has unsynced writes, openLast uses the descriptor through which they
// were made. Only an fsync of this descriptor reports their errors. openLast also loads the index entries that stay.
func (t *truncation) openLast() (err error) {
	if !t.truncatesLast() {
		return nil
	}
	s := t.last()
	t.log.mu.Lock()
	if t.file = s.unsynced; t.file != nil {
		t.file.retain()
	}
	t.log.mu.Unlock()
	if t.file == nil {
		if t.file, err = t.log.openSegment(s); err != nil {
			return err
		}
	}
	t.indexes, t.entry = t.log.loadIndexesBelow(s, t.end)
	return nil
}

// publish makes the truncated log visible to readers.
func (t *truncation) publish() {
	l := t.log
	var files []*openFile
	l.mu.Lock()
	for _, s := range t.segments[t.keep:] {
		s.truncatedAt.Store(0)
		files = append(files, s.markClean())
		l.size.Add(-s.size)
	}
	if t.file != nil {
		s := t.last()
		s.truncatedAt.Store(t.position)
		l.size.Add(t.position - s.size)
		s.size = t.position
		s.aborted = s.aborted.truncated(t.end)
	}
	l.transactionsFrom.Store(unknownTransactions)
	l.segments = append(slices.Clone(t.segments[:t.keep]), newSegment(t.end))
	l.unindexed = slices.DeleteFunc(l.unindexed, func(s *segment) bool { return s.base >= t.end || t.keep == 0 })
	l.snapshots = slices.DeleteFunc(l.snapshots, func(offset wire.Offset) bool { return t.removes(offset, snapshotSuffix) })
	epochs := slices.DeleteFunc(slices.Clone(l.epochs.starts), func(e EpochStart) bool { return e.StartOffset >= t.end || t.keep == 0 })
	if len(epochs) == 0 && t.keep > 0 {
		// All batches that are left lie below the log start. If the epoch of the last batch is above the first epoch in
		// l.epochs, the epoch in the batch is damaged. So the lower of the two epochs is used.
		epoch := t.epoch
		if len(l.epochs.starts) > 0 {
			epoch = min(epoch, l.epochs.starts[0].LeaderEpoch)
		}
		epochs = []EpochStart{{epoch, t.end}}
	}
	l.epochs.replace(epochs)
	l.damage.drop(func(_ damagePosition, offset wire.Offset) bool { return offset >= t.end || t.reset })
	if t.reset {
		l.start.Store(int64(t.end))
		l.AcceptStart()
	}
	l.flushed.Store(min(l.flushed.Load(), int64(t.end)))
	l.synced.Store(min(l.synced.Load(), int64(t.end)))
	l.compaction.lowerPurged(t.end)
	l.end.Store(int64(t.end))
	l.flushedSize = -1
	if l.FlushedOffset() == t.end {
		l.flushedSize = 0
	}
	l.generation.Store(generations.Add(1))
	l.mu.Unlock()
	for _, f := range files {
		f.Release()
	}
	for _, s := range t.segments[t.keep:] {
		l.evictFiles(s)
	}
	l.failedWrite.Store(false) // the truncation also removes the bytes of the failed write
	l.dir.keeper.cancel(l, t.removes)
	l.dir.due.Or(dueStarts | dueWatermarks)
}

// removes returns whether the truncation removes the file with this offset and suffix in its name. It looks only at the
// name, because retention may already have removed the file's segment from the log.
func (t *truncation) removes(offset wire.Offset, suffix string) bool {
	if suffix == snapshotSuffix {
		return offset > t.end || t.reset
	}
	return offset >= t.end || t.keep == 0
}

// removeFiles removes the files of removed segments. It begins with the files that can be rebuilt from batches. Then it
// removes the segments, newest first, so that a killed process leaves no gap in the log.
func (t *truncation) removeFiles() error {
	l := t.log
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return err
	}
	var caches, logs []string
	for _, entry := range slices.Backward(entries) {
		suffix := suffixOf(entry.Name())
		offset, ok := parseOffsetFile(entry.Name(), suffix)
		switch {
		case !ok || !t.removes(offset, suffix):
		case suffix == logSuffix:
			logs = append(logs, entry.Name())
		case suffix == snapshotSuffix || slices.Contains(cacheSuffixes, suffix):
			caches = append(caches, entry.Name())
		}
	}
	if t.keep > 0 {
		return l.removeFiles(append(caches, logs...))
	}
	// Remove the first segment last, after the removal of the others is durable. Otherwise a power cut could leave a
	// log without its beginning.
	if n := len(logs); n > 0 {
		err = l.removeFiles(append(caches, logs[:n-1]...))
		logs = logs[n-1:]
	}
	if err == nil {
		err = l.removeFiles(logs)
	}
	if err == nil {
		err = l.saveEpochs(func() error { return nil }) // without batches, recovery could not notice that the old epochs are invalid
	}
	if err == nil {
		err = t.installProducers()
	}
	if err == nil {
		err = l.dir.fsys.Rename(t.firstFile()+disk.TmpSuffix, t.firstFile())
	}
	if err == nil {
		err = l.dir.fsys.SyncDir(l.path)
	}
	if err == nil {
		l.mu.Lock()
		l.segments[0].created = true
		l.mu.Unlock()
	}
	return err
}

// removeFiles durably removes files in the log's directory.
func (l *Log) removeFiles(names []string) error {
	for _, name := range names {
		if err := l.dir.fsys.Remove(filepath.Join(l.path, name)); err != nil && !disk.IsMissing(err) {
			return err
		}
	}
	if len(names) == 0 {
		return nil
	}
	return l.dir.fsys.SyncDir(l.path)
}

// truncateLast durably truncates the last segment that stays, and completes its indexes.
func (t *truncation) truncateLast() error {
	if t.file == nil {
		return nil
	}
	if err := t.file.Truncate(t.position); err != nil {
		return err
	}
	if err := t.file.Sync(); err != nil {
		return err
	}
	l, s := t.log, t.last()
	if err := t.reindex(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.indexes = t.indexes
	if !slices.Contains(l.unindexed, s) {
		l.unindexed = append(l.unindexed, s)
	}
	return nil
}

// reindex adds index entries for the batches after the last batch that has an entry in the index files.
func (t *truncation) reindex() error {
	l, s := t.log, t.last()
	w := l.walk(t.file, s, t.position, lookupWindow)
	defer w.close()
	if w.skipToEntry(t.entry) != nil {
		t.indexes = newIndexes()
	}
	h, err := w.header()
	for ; err == nil; h, err = w.header() {
		t.indexes.add(&h, s.base, w.pos, l.config.Load().IndexIntervalBytes)
		w.advance(&h)
	}
	if !isDamage(err) {
		return err
	}
	// The loop ended at the end of the segment, or at damage. Damage does not prevent the truncation.
	_ = l.walkError(s, w, err) // logs and counts the damage
	t.indexes.addTime()
	return nil
}
