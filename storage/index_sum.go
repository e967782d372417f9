package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Kafka's index files have no checksum, and nothing in them shows that entries are missing. For .index this does not
// matter: a reader compares each entry that it uses with the batch at its position. But from .timeindex and .txnindex the
// log concludes that something is not in the batches: a later timestamp, or an aborted transaction. So each of these two
// files has a small file beside it, with its checksum and the part of the segment that it describes:
//
//	.timeindex.sum, .txnindex.sum   | end of the described part: 8 | CRC-32C of the index file, base offset and end: 4 |
//
// The checksum is written after the index file, and is not synced. Older releases do not write it. If it is missing or
// wrong, the log builds the index again from the batches, when it first relies on the index. Opening a log does not.

const indexSumBytes = 12

// encodeIndexSum returns the content of a checksum file. The argument entries is the CRC-32C of the index file.
func encodeIndexSum(entries uint32, base wire.Offset, end int64) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(base))
	b = binary.BigEndian.AppendUint64(b, uint64(end))
	return binary.BigEndian.AppendUint32(b[8:], crc32.Update(entries, castagnoli, b))
}

// saveIndexSum writes the checksum file of an index. If the disk is full, the next process rebuilds the index instead.
func (l *Log) saveIndexSum(s *segment, suffix string, entries uint32, end int64) error {
	err := writeFileAtomically(l.dir.fsys, l.file(s.base, suffix), encodeIndexSum(entries, s.base, end), disk.NotDurably)
	if isTemporary(err) {
		return nil
	}
	return err
}

// checkIndexSum compares an index file of size bytes with its checksum file. It returns the end of the part of the segment
// that the index describes, or -1 if the checksum is missing or wrong. It also returns the CRC-32C of the first kept bytes,
// to which the log appends the next entries.
func (l *Log) checkIndexSum(s *segment, suffix string, f disk.File, kept, size int64) (end int64, keptSum uint32, err error) {
	if keptSum, err = sumOfRange(0, f, 0, kept); err != nil {
		return -1, 0, err
	}
	entries, err := sumOfRange(keptSum, f, kept, size)
	if err != nil {
		return -1, 0, err
	}
	end = -1
	if b, err := disk.ReadFile(l.dir.fsys, l.file(s.base, suffix), indexSumBytes); err == nil && len(b) == indexSumBytes {
		if claimed := int64(binary.BigEndian.Uint64(b)); string(b) == string(encodeIndexSum(entries, s.base, claimed)) {
			end = claimed
		}
	}
	return end, keptSum, nil
}

// sumOfRange continues a CRC-32C with the bytes of a file in the range [from, to).
func sumOfRange(sum uint32, f io.ReaderAt, from, to int64) (uint32, error) {
	window := windows.Get().(*[scanWindow]byte)
	defer windows.Put(window)
	for ; from < to; from += scanWindow {
		chunk := window[:min(scanWindow, to-from)]
		if err := disk.ReadFull(f, chunk, from); err != nil {
			return 0, err
		}
		sum = crc32.Update(sum, castagnoli, chunk)
	}
	return sum, nil
}

// timesState says whether the time index of a segment is known to be complete.
type timesState uint8

const (
	timesVerified     timesState = iota // built from the batches, or confirmed by the checksum
	timesUnverified                     // only the last entry was compared with its batch
	timesUnverifiable                   // the segment is damaged, so a new index would have fewer entries
)

// verifyTimes makes sure that the time index of a segment is complete. If the checksum has not confirmed the index,
// verifyTimes reads the headers of all batches.
func (l *Log) verifyTimes(s *segment) error {
	if err := l.loadIndexes(s); err != nil || l.timesStateOf(s) != timesUnverified {
		return err
	}
	l.indexing.Lock()
	defer l.indexing.Unlock()
	if l.timesStateOf(s) != timesUnverified {
		return nil
	}
	x, size, err := l.buildIndexes(s)
	switch {
	case errors.Is(err, io.EOF):
		l.replaceIndexes(s, &x, size)
	case errors.Is(err, errIndexIncomplete):
		l.mu.Lock()
		s.indexes.times = timesUnverifiable
		l.mu.Unlock()
	default:
		return err
	}
	return nil
}

func (l *Log) timesStateOf(s *segment) timesState {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return s.indexes.times
}

// mayBeOlder returns false if a segment has a record with at least the given timestamp. It does not verify the time index,
// since the largest timestamp in the index was compared with its batch. So only a segment that may have expired is read.
func (l *Log) mayBeOlder(s *segment, timestamp int64) (bool, error) {
	if err := l.loadIndexes(s); err != nil {
		return false, err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return s.indexes.largest.timestamp < max(timestamp, 0), nil
}

// entryMatches returns whether the batch at the position of an index entry ends at the offset of the entry.
func (l *Log) entryMatches(f *openFile, v view, entry indexEntry) bool {
	w := l.walk(f, v.s, v.size, record.HeaderBytes)
	defer w.close()
	return w.skipToEntry(entry) == nil
}
