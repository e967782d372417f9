package storage

import (
	"errors"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// indexBelow returns the last index entry that is not above offset. The zero entry stands for the beginning of the
// segment.
func (l *Log) indexBelow(s *segment, offset wire.Offset) (indexEntry, error) {
	return l.searchIndex(s, s.relative(offset), byOffset)
}

// searchIndex returns the last index entry whose offset or position is at most limit, or the zero entry.
// The argument "field" selects what is compared: it is byOffset or byPosition.
func (l *Log) searchIndex(s *segment, limit uint32, field func(indexEntry) uint32) (indexEntry, error) {
	if err := l.loadIndexes(s); err != nil {
		return indexEntry{}, err
	}
	l.mu.RLock()
	n := s.indexes.diskIndex
	entry, ok := tailEntry(s.indexes.tail, limit, field)
	l.mu.RUnlock()
	if ok || n == 0 {
		return entry, nil
	}
	entry, err := l.searchIndexFile(s, n, limit, field)
	if err == nil {
		return entry, nil
	}
	// The index file cannot be read, or is too short.
	if err := l.repairIndexes(s); err != nil {
		return indexEntry{}, err
	}
	return l.searchIndex(s, limit, field)
}

// searchIndexFile is like searchIndex, but searches only the first n entries of the .index file.
func (l *Log) searchIndexFile(s *segment, n int, limit uint32, field func(indexEntry) uint32) (indexEntry, error) {
	f, err := l.openIndex(s)
	if err != nil {
		return indexEntry{}, err
	}
	defer f.Release()
	b, found, err := searchEntries(f, n, indexEntryBytes, int64(limit), func(b []byte) int64 { return int64(field(parseIndexEntry(b))) })
	if err != nil || !found {
		return indexEntry{}, err
	}
	return parseIndexEntry(b[:]), nil
}

// timeBelow returns the last time entry below timestamp, or the zero entry if there is none.
func (l *Log) timeBelow(s *segment, timestamp int64) (timeEntry, error) {
	if timestamp <= 0 {
		return timeEntry{}, nil
	}
	if err := l.verifyTimes(s); err != nil {
		return timeEntry{}, err
	}
	l.mu.RLock()
	n := s.indexes.diskTimes
	entry, ok := tailTime(s.indexes.timesTail, timestamp)
	l.mu.RUnlock()
	if ok || n == 0 {
		return entry, nil
	}
	f, err := l.openTimes(s)
	if err == nil {
		var b [timeEntryBytes]byte
		b, ok, err = searchEntries(f, n, timeEntryBytes, timestamp-1, timeKey)
		f.Release()
		if err == nil {
			if ok {
				entry = parseTimeEntry(b[:])
			}
			return entry, nil
		}
	}
	if err := l.repairIndexes(s); err != nil {
		return timeEntry{}, err
	}
	return l.timeBelow(s, timestamp)
}

// largestTimestamp returns the largest timestamp of a segment.
func (l *Log) largestTimestamp(s *segment) (timeEntry, error) {
	if err := l.verifyTimes(s); err != nil {
		return timeEntry{}, err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return s.indexes.largest, nil
}

// loadIndexes checks the index files of a segment that an earlier process has sealed. It does so once, when a reader
// first needs the indexes. If a file is missing or wrong, loadIndexes rebuilds the indexes.
func (l *Log) loadIndexes(s *segment) error {
	l.mu.RLock()
	loaded := s.indexes.loaded
	l.mu.RUnlock()
	if loaded {
		return nil
	}
	l.indexing.Lock()
	defer l.indexing.Unlock()
	l.mu.RLock()
	loaded = s.indexes.loaded
	l.mu.RUnlock()
	if loaded {
		return nil
	}
	x, err := l.checkIndexFiles(s)
	if err != nil {
		return l.rebuild(s)
	}
	l.mu.Lock()
	s.indexes = x
	l.mu.Unlock()
	return nil
}

// checkIndexFiles reads both index files of a sealed segment.
func (l *Log) checkIndexFiles(s *segment) (indexes, error) {
	x := newIndexes()
	err := l.checkFile(l.file(s.base, indexSuffix), func(f disk.File, size int64) (ok bool, err error) {
		x.diskIndex, _, ok, err = checkIndex(f, size, s.size, math.MaxUint32)
		return ok, err
	})
	if err == nil {
		err = l.loadTimes(s, &x, math.MaxUint32, s.size)
	}
	if err == nil && x.diskTimes == 0 && s.size > 0 {
		err = errIndex // the file is probably wrong, since a segment without any timestamp is rare
	}
	x.indexedTo = s.size
	return x, err
}

// loadTimes loads the entries in a segment's .timeindex file whose offset is at most limit. Retention relies on the last
// entry, so loadTimes compares this entry with its batch. The index counts as verified only if its checksum is valid, and
// was written when the segment had at least segmentBytes.
func (l *Log) loadTimes(s *segment, x *indexes, limit uint32, segmentBytes int64) error {
	var newest timeEntry
	err := l.checkFile(l.file(s.base, timesSuffix), func(f disk.File, size int64) (ok bool, err error) {
		x.diskTimes, newest, ok, err = checkTimes(f, size, limit)
		if err != nil || !ok {
			return ok, err
		}
		var described int64
		described, x.timesSum, err = l.checkIndexSum(s, timesSumSuffix, f, int64(x.diskTimes)*timeEntryBytes, size)
		if described < segmentBytes {
			x.times = timesUnverified
		}
		return true, err
	})
	if err != nil || x.diskTimes == 0 {
		return err
	}
	x.largest, x.lastTime = newest, newest.timestamp
	return l.checkTimeEntry(s, newest, x.diskIndex)
}

func (l *Log) checkFile(name string, check func(disk.File, int64) (bool, error)) error {
	f, size, err := disk.OpenToRead(l.dir.fsys, name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	ok, err := check(f, size)
	if err == nil && !ok {
		err = errIndex
	}
	return err
}

// checkTimeEntry compares a time entry with the batch that ends at its offset. It uses the first n entries of the
// .index file to find the batch.
func (l *Log) checkTimeEntry(s *segment, e timeEntry, n int) error {
	var below indexEntry
	if n > 0 {
		var err error
		if below, err = l.searchIndexFile(s, n, e.offset, byOffset); err != nil {
			return err
		}
	}
	f, err := l.openSegment(s)
	if err != nil {
		return err
	}
	defer f.Release()
	w := l.walk(f, s, s.size, lookupWindow)
	defer w.close()
	if err := w.skipToEntry(below); err != nil {
		return err
	}
	h, err := w.seek(s.base + wire.Offset(e.offset))
	if err != nil {
		return err
	}
	if s.relative(h.LastOffset()) != e.offset || h.MaxTimestamp != e.timestamp {
		return errIndex
	}
	return nil
}

// repairIndexes rebuilds the indexes of a segment from its batches.
func (l *Log) repairIndexes(s *segment) error {
	l.indexing.Lock()
	defer l.indexing.Unlock()
	return l.rebuild(s)
}

// rebuild builds the indexes of a segment in memory. The keeper, a background goroutine, then writes them to the index
// files. Batches after the first damaged one get no entries. The caller holds l.indexing.
func (l *Log) rebuild(s *segment) error {
	x, size, err := l.buildIndexes(s)
	if !errors.Is(err, io.EOF) && !errors.Is(err, errIndexIncomplete) {
		return err
	}
	l.replaceIndexes(s, &x, size)
	return nil
}

// errIndexIncomplete means that a damaged batch has ended the building of an index.
var errIndexIncomplete = errors.New("the batches after a damaged one have no index entries")

// buildIndexes returns the indexes of the first size bytes of a segment. The error is io.EOF if all batches were read.
func (l *Log) buildIndexes(s *segment) (x indexes, size int64, err error) {
	l.mu.RLock()
	size = s.size
	l.mu.RUnlock()
	x = newIndexes()
	if size == 0 {
		return x, 0, io.EOF
	}
	f, err := l.openSegment(s)
	if err != nil {
		return x, size, err
	}
	defer f.Release()
	if err = l.indexWalk(&x, f, s, size); !isReadError(err) && !errors.Is(err, io.EOF) {
		x.times, err = timesUnverifiable, errIndexIncomplete
	}
	return x, size, err
}

// replaceIndexes gives a segment the result of buildIndexes. The caller holds l.indexing.
func (l *Log) replaceIndexes(s *segment, x *indexes, size int64) {
	l.dir.log.Info("index rebuilt", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", s.base)
	l.dir.files.evict(&s.index)
	l.dir.files.evict(&s.times)
	l.mu.Lock()
	x.mergeAppended(&s.indexes, size)
	if s != l.active() {
		x.addTime()
	}
	s.indexes = *x
	l.mu.Unlock()
	l.dir.keeper.reindex(l, s)
}

// mergeAppended adds the entries of the batches that were appended while the index was rebuilt. The argument "size" is the size
// of the .log file before the first of these batches.
func (x *indexes) mergeAppended(old *indexes, size int64) {
	if !old.loaded {
		return
	}
	for _, e := range old.tail {
		if int64(e.position) >= size {
			x.tail = append(x.tail, e)
		}
	}
	for _, e := range old.timesTail {
		if e.timestamp > x.lastTime && e.timestamp >= x.largest.timestamp {
			x.timesTail = append(x.timesTail, e)
			x.lastTime = e.timestamp
		}
	}
	if old.largest.timestamp > x.largest.timestamp {
		x.largest = old.largest
	}
	x.sinceEntry = max(x.sinceEntry, old.sinceEntry)
}

// indexWalk adds the batches in the first size bytes of a segment to x. It returns the error that ended the walk, usually io.EOF.
func (l *Log) indexWalk(x *indexes, f io.ReaderAt, s *segment, size int64) error {
	w := l.walk(f, s, size, lookupWindow)
	defer w.close()
	interval := l.config.Load().IndexIntervalBytes
	for {
		h, err := w.header()
		if err != nil {
			return err
		}
		x.add(&h, s.base, w.pos, interval)
		w.advance(&h)
	}
}

// writeIndexes durably appends the index entries in memory to a segment's files. It writes the time index first. So
// .timeindex always covers all timestamps up to the last entry of .index.
func (l *Log) writeIndexes(s *segment) error {
	l.indexing.Lock()
	defer l.indexing.Unlock()
	if s.truncatedAt.Load() == 0 {
		return nil // the segment was removed, and a new segment may have the same file names
	}
	l.mu.RLock()
	x := s.indexes
	tail, times := slices.Clone(x.tail[x.onDisk:]), slices.Clone(x.timesTail)
	size, sealed := s.size, s != l.active()
	l.mu.RUnlock()
	encoded := encodeTimes(times)
	timesSum := crc32.Update(x.timesSum, castagnoli, encoded)
	err := l.writeEntries(l.file(s.base, timesSuffix), int64(x.diskTimes)*timeEntryBytes, encoded)
	if err == nil && x.times == timesVerified {
		err = l.saveIndexSum(s, timesSumSuffix, timesSum, x.describedBytes(size))
	}
	if err == nil {
		err = l.writeEntries(l.file(s.base, indexSuffix), int64(x.diskIndex)*indexEntryBytes, encodeIndex(tail))
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.indexes.written(len(tail), len(times), sealed)
	s.indexes.indexedTo, s.indexes.timesSum = size, timesSum
	return nil
}

// describedBytes returns how many bytes of a segment the time entries describe, if the segment has size bytes. The largest
// timestamp of an active segment may have no entry yet. Then the last batch is not described.
func (x *indexes) describedBytes(size int64) int64 {
	if x.largest.timestamp > x.lastTime {
		return size - 1
	}
	return size
}

func (l *Log) writeEntries(name string, at int64, entries []byte) error {
	f, err := l.dir.fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return err
	}
	if len(entries) > 0 {
		_, err = f.WriteAt(entries, at)
	}
	if err == nil {
		err = f.Truncate(at + int64(len(entries)))
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
