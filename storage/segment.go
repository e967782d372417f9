package storage

import (
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// The files of a segment are named after its base offset, with twenty digits.
const (
	logSuffix      = ".log"
	indexSuffix    = ".index"
	timesSuffix    = ".timeindex"
	snapshotSuffix = ".snapshot"
	deletedSuffix  = ".deleted"
	appendedSuffix = ".appended"
	abortedSuffix  = ".txnindex"
	timesSumSuffix = ".timeindex.sum" // checksum of the .timeindex file
	txnSumSuffix   = ".txnindex.sum"  // checksum of the .txnindex file
	cleanedSuffix  = ".cleaned"       // unfinished output of compaction
	swapSuffix     = ".swap"          // finished output of compaction that is replacing older segments
)

// cacheSuffixes are the suffixes of the files that a segment has besides its .log file. The log can be opened without
// them.
var cacheSuffixes = []string{indexSuffix, timesSuffix, appendedSuffix, abortedSuffix, timesSumSuffix, txnSumSuffix}

// segmentSuffixes are the suffixes of all files that a segment can have.
var segmentSuffixes = append([]string{logSuffix}, cacheSuffixes...)

// suffixOf returns the suffix of a file name. The suffixes of checksum files have two parts. So released versions, which never
// remove these files, do not take them for files of a segment.
func suffixOf(name string) string {
	rest, isSum := strings.CutSuffix(name, ".sum")
	if isSum {
		return filepath.Ext(rest) + ".sum"
	}
	return filepath.Ext(name)
}

// offsetDigits is the number of digits of an offset in a file name.
const offsetDigits = 20

func offsetFile(offset wire.Offset, suffix string) string {
	return fmt.Sprintf("%0*d%s", offsetDigits, offset, suffix)
}

// offsetFiles returns the names of the files with an offset and each of the suffixes.
func offsetFiles(offset wire.Offset, suffixes []string) []string {
	names := make([]string, len(suffixes))
	for i, suffix := range suffixes {
		names[i] = offsetFile(offset, suffix)
	}
	return names
}

// parseOffsetFile returns the offset in a name that offsetFile made.
func parseOffsetFile(name, suffix string) (wire.Offset, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != offsetDigits || digits[0] < '0' || digits[0] > '9' {
		return 0, false
	}
	offset, err := strconv.ParseInt(digits, 10, 64)
	return wire.Offset(offset), err == nil && offset >= 0
}

// segment is one .log file with its indexes. It holds the batches of a range of offsets. Only the last segment
// of a log grows; the others are sealed. The log's mutex guards all fields that change, except truncatedAt, repairs, remnants, swap,
// stamps, and the fields of type fileSlot.
type segment struct {
	base    wire.Offset
	size    int64 // bytes of valid batches; after a failed write, the file may have more bytes
	created bool  // the .log file exists; the first append creates it
	indexes indexes
	trust   trust
	// scrubbed is the last known modification time of the sealed file. A different time means that another program has
	// changed the file. Then the scrubber verifies the segment.
	scrubbed time.Time
	// dirty is set while the segment has writes that are not synced. The field "unsynced" is the written file. The
	// file stays open until the next sync, because only an open file reports its write errors. If too many files are open,
	// this field is nil. Then the syncer syncs the whole volume, and that sync also reports the errors of closed files.
	dirty    bool
	unsynced *openFile
	// covered is the number of bytes that are synced or in entries of the journal. It is 0 until this process has synced the segment.
	covered int64
	// firstTimestamp is the largest timestamp of the first batch, ms. The age of the segment counts from this time.
	firstTimestamp int64
	hasFirst       bool // firstTimestamp is known
	// modified is the time of the last write, ms. Retention uses it for records without timestamps.
	modified int64
	// untimed says whether a batch in the first timesKnown bytes lacks a largest timestamp: see retention_untimed.go.
	untimed    bool
	timesKnown int64
	// truncatedAt is the position where a truncation ended the segment, 0 if the whole segment was removed or its log was closed
	// without its tail, and math.MaxInt64 if the segment was never truncated. A reader that began before the truncation may find invalid
	// bytes after this position. They are not damage.
	truncatedAt atomic.Int64
	repairs     atomic.Uint64 // number of leader epochs that were corrected in the file
	// remnants is set once a remnant of compaction is written or verified, which is before a reader gets it (trust.go).
	remnants atomic.Bool

	// swap is the temporary name of a compacted segment's .log file, or "" if the file has its final name. The
	// mutex Log.naming guards this field.
	swap string
	// stamps is the state of the .appended file, which has the times when batches were appended. It has a mutex of its own.
	stamps stamps

	// aborted is the index of aborted transactions; nil if the segment has no batch of a transaction.
	aborted *abortedIndex
	// oldestOpen is the first offset of the oldest transaction that was open when the segment began, or math.MaxInt64.
	// NoOffset means that oldestOpenAt has not looked it up yet.
	oldestOpen wire.Offset

	log, index, times, txnindex fileSlot
}

func newSegment(base wire.Offset) *segment {
	s := &segment{base: base, indexes: newIndexes(), oldestOpen: wire.NoOffset}
	s.truncatedAt.Store(math.MaxInt64)
	return s
}

// relative returns an offset relative to the segment's base, as the indexes store it. If an offset is outside the range
// of uint32, relative returns the nearest value in the range.
func (s *segment) relative(offset wire.Offset) uint32 {
	return uint32(min(max(offset-s.base, 0), math.MaxUint32))
}

// noteRemnant must be called for each batch before it is trusted.
func (s *segment) noteRemnant(h *record.Header) {
	if h.Remnant() {
		s.remnants.Store(true)
	}
}

// modifiedMillis returns the time of the last write to a segment, in milliseconds since 1970.
func (l *Log) modifiedMillis(s *segment) int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return s.modified
}

// openSegment returns the segment's .log file. The caller releases it.
func (l *Log) openSegment(s *segment) (*openFile, error) { return l.open(s, &s.log, logSuffix) }

func (l *Log) openIndex(s *segment) (*openFile, error) { return l.open(s, &s.index, indexSuffix) }

func (l *Log) openTimes(s *segment) (*openFile, error) { return l.open(s, &s.times, timesSuffix) }

func (l *Log) open(s *segment, slot *fileSlot, suffix string) (*openFile, error) {
	if f := slot.acquire(); f != nil {
		return f, nil
	}
	l.naming.RLock()
	name := l.file(s.base, suffix)
	if suffix == logSuffix {
		name = l.nameOf(s)
	}
	f, err := l.dir.files.open(slot, name, &l.tail)
	l.naming.RUnlock()
	if s.truncatedAt.Load() == 0 {
		// The file was removed, or it now belongs to a newer segment of the same name.
		f.Release()
		l.dir.files.evict(slot)
		return nil, l.errTruncating()
	}
	return f, err
}

// nameOf returns the current name of the segment's .log file. The caller holds Log.naming.
func (l *Log) nameOf(s *segment) string {
	if s.swap != "" {
		return s.swap
	}
	return l.file(s.base, logSuffix)
}

func (l *Log) file(offset wire.Offset, suffix string) string {
	return filepath.Join(l.path, offsetFile(offset, suffix))
}

// evictFiles removes the files of a segment from the cache of open files.
func (l *Log) evictFiles(s *segment) {
	l.dir.files.evict(&s.log)
	l.dir.files.evict(&s.index)
	l.dir.files.evict(&s.times)
	l.dir.files.evict(&s.txnindex)
	l.dir.files.evict(&s.stamps.file)
}

// markDirty marks the segment as having unsynced writes, which were made through f. It returns true if the segment
// keeps the caller's reference to f. The caller holds the mutex.
func (l *Log) markDirty(s *segment, f *openFile) (taken bool) {
	if s.dirty {
		return false
	}
	s.dirty = true
	if l.dir.syncer.volume != nil && l.dir.files.atLimit() {
		return false
	}
	s.unsynced = f
	f.cache.unsynced.Add(1)
	return true
}

// markClean marks the segment as synced. The caller releases the returned file.
func (s *segment) markClean() *openFile {
	f := s.unsynced
	s.dirty, s.unsynced = false, nil
	if f != nil {
		f.cache.unsynced.Add(-1)
	}
	return f
}
