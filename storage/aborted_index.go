package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// AbortedTransaction is an entry of a .txnindex file. Each segment's file lists the transactions whose abort markers are in that segment.
type AbortedTransaction struct {
	Producer   wire.ProducerID
	First      wire.Offset // first offset of the transaction in this partition
	Marker     wire.Offset // offset of the marker
	LastStable wire.Offset // last stable offset once the marker is in the log: all transactions that begin below it have ended
}

const (
	abortedEntryBytes = 2 + 4*8
	abortedVersion    = 0
)

func encodeAborted(list []AbortedTransaction) []byte {
	b := make([]byte, 0, len(list)*abortedEntryBytes)
	for _, a := range list {
		b = binary.BigEndian.AppendUint16(b, abortedVersion)
		b = binary.BigEndian.AppendUint64(b, uint64(a.Producer))
		b = binary.BigEndian.AppendUint64(b, uint64(a.First))
		b = binary.BigEndian.AppendUint64(b, uint64(a.Marker))
		b = binary.BigEndian.AppendUint64(b, uint64(a.LastStable))
	}
	return b
}

var errAborted = errors.New("the entry cannot belong to an aborted transaction")

// parseAborted returns false if the entry cannot be valid in any log.
func parseAborted(b []byte) (a AbortedTransaction, ok bool) {
	a = AbortedTransaction{
		Producer:   wire.ProducerID(binary.BigEndian.Uint64(b[2:])),
		First:      wire.Offset(binary.BigEndian.Uint64(b[10:])),
		Marker:     wire.Offset(binary.BigEndian.Uint64(b[18:])),
		LastStable: wire.Offset(binary.BigEndian.Uint64(b[26:])),
	}
	ok = binary.BigEndian.Uint16(b) == abortedVersion && a.Producer >= 0 &&
		0 <= a.First && a.First < a.Marker && 0 <= a.LastStable && a.LastStable <= a.Marker+1
	return a, ok
}

// abortedIndex is the index of one segment. The log's mutex guards all fields. Truncation and recovery replace the
// whole value. So a goroutine that is still loading the old index does not change the new one.
type abortedIndex struct {
	below   wire.Offset          // entries of the file with markers at or above this offset are invalid
	checked bool                 // false while the number of valid entries in the file is unknown
	saved   int                  // number of valid entries in the file
	tail    []AbortedTransaction // later entries, which are not in the file yet
	stale   bool                 // the file is missing, or may have invalid entries
	sum     uint32               // CRC-32C of the valid entries in the file
	covers  wire.Offset          // end of the part of the segment that the checksum file describes, exclusive
}

// truncated returns the index without the transactions whose markers lie at or above an offset.
func (x *abortedIndex) truncated(end wire.Offset) *abortedIndex {
	if x == nil {
		return nil
	}
	i := sort.Search(len(x.tail), func(i int) bool { return x.tail[i].Marker >= end })
	return &abortedIndex{below: min(x.below, end), tail: slices.Clone(x.tail[:i]), stale: true}
}

// abortedIndexOf returns the index of a segment, and creates it if necessary. The segment has a batch of a transaction. The caller
// holds the mutex.
func (l *Log) abortedIndexOf(s *segment) *abortedIndex {
	if s.aborted == nil {
		s.aborted = &abortedIndex{below: math.MaxInt64, stale: true}
		if int64(s.base) >= l.transactionsFrom.Load() {
			s.aborted.below, s.aborted.checked = 0, true
		}
	}
	return s.aborted
}

// noteTransaction informs the log that a segment has a batch of a transaction.
func (l *Log) noteTransaction(s *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.abortedIndexOf(s)
}

// loadAborted makes sure that the index of a segment is complete. It checks the file that an earlier process wrote, and
// builds the index again if the file is missing or wrong.
func (l *Log) loadAborted(s *segment) (*abortedIndex, error) {
	if err := l.readTransactions(); err != nil {
		return nil, err
	}
	if x := l.loadedAborted(s); x != nil {
		return x, nil
	}
	l.transacting.Lock()
	defer l.transacting.Unlock()
	if x := l.loadedAborted(s); x != nil {
		return x, nil
	}
	l.mu.Lock()
	x := l.abortedIndexOf(s)
	below := min(x.below, l.endOf(s)) // after a truncation, the file may still have entries with markers beyond this segment
	l.mu.Unlock()
	var file abortedIndex
	var err error
	if file.stale = below <= s.base; !file.stale {
		file, err = l.checkAborted(s, below)
	}
	if err != nil {
		return x, l.rebuildAborted(s, x)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	x.saved, x.sum, x.checked, x.stale = file.saved, file.sum, true, x.stale || file.stale
	return x, nil
}

// loadedAborted returns the index of a segment if it is complete, or nil.
func (l *Log) loadedAborted(s *segment) *abortedIndex {
	l.mu.RLock()
	defer l.mu.RUnlock()
	switch x := s.aborted; {
	case x == nil && int64(s.base) >= l.transactionsFrom.Load():
		return &abortedIndex{} // all batches of the segment were read, and none belongs to a transaction
	case x == nil || !x.checked:
		return nil
	default:
		return x
	}
}

// endOf returns the offset where a segment ends. The caller holds the mutex.
func (l *Log) endOf(s *segment) wire.Offset {
	if i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].base > s.base }); i < len(l.segments) {
		return l.segments[i].base
	}
	return l.EndOffset()
}

// checkAborted counts the entries in a segment's index file whose markers are below an offset. The result is stale if the
// file has other entries. The checksum of the file must be valid, and describe the segment up to the offset. checkAborted also
// compares the last counted entry with the marker in the log.
func (l *Log) checkAborted(s *segment, below wire.Offset) (file abortedIndex, err error) {
	var last AbortedTransaction
	err = l.checkFile(l.file(s.base, abortedSuffix), func(f disk.File, size int64) (ok bool, err error) {
		if ok = size%abortedEntryBytes == 0; !ok {
			return false, nil
		}
		err = eachEntry(f, size, abortedEntryBytes, func(b []byte) bool {
			a, valid := parseAborted(b)
			if valid && a.Marker >= below {
				file.stale = true
				return false
			}
			if ok = valid && a.Marker >= s.base && (file.saved == 0 || a.Marker > last.Marker); ok {
				last = a
				file.saved++
			}
			return ok
		})
		if err != nil || !ok {
			return ok, err
		}
		var described int64
		described, file.sum, err = l.checkIndexSum(s, txnSumSuffix, f, int64(file.saved)*abortedEntryBytes, size)
		return described >= int64(below), err
	})
	if err != nil || file.saved == 0 {
		return file, err
	}
	return file, l.checkMarker(s, last)
}

// checkMarker returns an error if a segment does not have the marker of an index entry.
func (l *Log) checkMarker(s *segment, a AbortedTransaction) error {
	f, err := l.openSegment(s)
	if err != nil {
		return err
	}
	defer f.Release()
	l.mu.RLock()
	size := s.size
	l.mu.RUnlock()
	position, h, err := l.locate(f, s, a.Marker, size)
	if err != nil {
		return err
	}
	if h.BaseOffset != a.Marker || h.Producer != a.Producer || !h.Control() {
		return errIndex
	}
	w := l.walk(f, s, size, lookupWindow)
	defer w.close()
	w.skipTo(position, h.BaseOffset)
	m, err := w.marker(&h)
	if err == nil && (m == nil || m.Commit) {
		err = errIndex
	}
	return err
}

// repairAborted builds the index of a segment again after its file could not be read.
func (l *Log) repairAborted(s *segment, x *abortedIndex) error {
	l.transacting.Lock()
	defer l.transacting.Unlock()
	return l.rebuildAborted(s, x)
}

// rebuildAborted builds the index of a segment from the batches of the log. It begins at the last producer snapshot
// before the segment. The snapshot lists the transactions that were open there. The caller holds the mutex l.transacting.
func (l *Log) rebuildAborted(s *segment, x *abortedIndex) error {
	from, producers, err := l.newestSnapshot(s.base)
	if err != nil {
		return err
	}
	upTo := l.EndOffset()
	if after := l.segmentAfter(s); after != nil {
		upTo = after.base
	}
	open := openIn(producers)
	var list []AbortedTransaction
	err = l.replay(from, upTo, func(_ *segment, h *record.Header, m *record.Marker) {
		if a, aborts := open.addForIndex(h, m); aborts && a.Marker >= s.base {
			list = append(list, a)
		}
	})
	if err != nil {
		return err
	}
	l.dir.files.evict(&s.txnindex)
	l.dir.log.Info("index of aborted transactions rebuilt", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", s.base)
	l.mu.Lock()
	defer l.mu.Unlock()
	appended := sort.Search(len(x.tail), func(i int) bool { return x.tail[i].Marker >= upTo })
	*x = abortedIndex{checked: true, stale: true, tail: append(list, x.tail[appended:]...)}
	return nil
}

// saveTransactions writes the unsaved index entries from memory to the files. It must succeed before a producer snapshot is
// written: recovery begins at the snapshot, and relies on the files for all earlier transactions.
func (l *Log) saveTransactions() error {
	l.mu.RLock()
	var unsaved []*segment
	for _, s := range l.segments {
		if s.aborted != nil && l.isUnsaved(s) {
			unsaved = append(unsaved, s)
		}
	}
	l.mu.RUnlock()
	for _, s := range unsaved {
		if err := l.saveAborted(s); err != nil {
			return err
		}
	}
	return nil
}

// isUnsaved returns whether the files of a segment's index of aborted transactions must be written. The caller holds the mutex.
func (l *Log) isUnsaved(s *segment) bool {
	x := s.aborted
	if !x.checked && x.below == math.MaxInt64 && len(x.tail) == 0 && l.transactionsFrom.Load() != unknownTransactions {
		return false // an earlier process has completed the file; the first reader checks it
	}
	return x.stale || len(x.tail) > 0 || x.covers < l.endOf(s)
}

// errUnsaved means that an index could not be saved because the log cannot be read, or has just changed.
var errUnsaved = errors.New("the index of aborted transactions is incomplete")

func (l *Log) saveAborted(s *segment) error {
	x, err := l.loadAborted(s)
	if err != nil {
		return errors.Join(errUnsaved, err)
	}
	l.indexing.Lock()
	defer l.indexing.Unlock()
	if s.truncatedAt.Load() == 0 {
		return nil // the segment was removed, and a new segment may have the same file names
	}
	l.mu.RLock()
	saved, tail, replaced := x.saved, x.tail, s.aborted != x
	sum, stale, end := x.sum, x.stale, l.endOf(s)
	l.mu.RUnlock()
	if replaced {
		return errUnsaved
	}
	name, entries := l.file(s.base, abortedSuffix), encodeAborted(tail)
	switch {
	case !stale && len(tail) == 0: // the segment has grown without an abort, so only the checksum file changes
	case saved == 0:
		err = writeFileAtomically(l.dir.fsys, name, entries, disk.Durably)
		l.dir.files.evict(&s.txnindex) // the cache may have the old file
	default:
		err = l.writeEntries(name, int64(saved)*abortedEntryBytes, entries)
	}
	if sum = crc32.Update(sum, castagnoli, entries); err == nil {
		err = l.saveIndexSum(s, txnSumSuffix, sum, int64(end))
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	x.saved, x.tail = saved+len(tail), slices.Clone(x.tail[len(tail):])
	x.below, x.stale, x.sum, x.covers = math.MaxInt64, false, sum, end
	return nil
}
