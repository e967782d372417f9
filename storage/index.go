package storage

import (
	"encoding/binary"
	"io"
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// indexEntry is the last offset of a batch and the batch's position in the .log file. The offset is relative to the
// segment's base. In the .index file an entry has two big-endian int32.
type indexEntry struct {
	offset   uint32
	position uint32
}

const indexEntryBytes = 8

func parseIndexEntry(b []byte) indexEntry {
	return indexEntry{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])}
}

func encodeIndex(entries []indexEntry) []byte {
	b := make([]byte, 0, len(entries)*indexEntryBytes)
	for _, e := range entries {
		b = binary.BigEndian.AppendUint32(b, e.offset)
		b = binary.BigEndian.AppendUint32(b, e.position)
	}
	return b
}

// indexes are the sparse offset index and time index of one segment. The older part is in the files and never changes.
// The newer part, the tail, is in memory. The entries are the same as in Kafka.
//
//	older entries   newer entries
//	.index          tail            one entry for each index.interval.bytes of the log
//	.timeindex      timesTail       one entry where the largest timestamp has grown
//
// The log's mutex guards all fields.
type indexes struct {
	loaded    bool // the files were checked; if false, the other fields are unknown
	diskIndex int  // number of entries in the .index file
	diskTimes int  // number of entries in the .timeindex file
	tail      []indexEntry
	onDisk    int // number of tail entries that are in the file too, kept for readers of recent records
	timesTail []timeEntry
	timesSum  uint32     // CRC-32C of the first diskTimes entries of the .timeindex file
	times     timesState // see index_sum.go

	indexedTo  int64     // position in the .log file up to which the index files have all entries; see indexFlushBytes
	sinceEntry int64     // bytes written since the beginning of the batch with the last entry
	largest    timeEntry // largest timestamp of the segment, and the last offset of its batch
	lastTime   int64     // timestamp of the last time entry
}

func newIndexes() indexes {
	return indexes{loaded: true, largest: timeEntry{timestamp: record.NoTimestamp}, lastTime: record.NoTimestamp}
}

// add updates the indexes for a batch at a position. The batch gets an entry if more than interval bytes
// (index.interval.bytes) have been written since the beginning of the batch with the last entry.
func (x *indexes) add(h *record.Header, base wire.Offset, position int64, interval int) {
	last := uint32(h.LastOffset() - base)
	if h.MaxTimestamp > x.largest.timestamp {
		x.largest = timeEntry{h.MaxTimestamp, last}
	}
	if x.sinceEntry > int64(interval) {
		x.tail = append(x.tail, indexEntry{last, uint32(position)})
		x.addTime()
		x.sinceEntry = 0
	}
	x.sinceEntry += int64(h.Size())
}

// addTime adds a time entry if the largest timestamp has grown since the last time entry.
func (x *indexes) addTime() {
	if x.largest.timestamp > x.lastTime {
		x.timesTail = append(x.timesTail, x.largest)
		x.lastTime = x.largest.timestamp
	}
}

// written updates the counts after entries of the tail were written to the files, and removes these entries from
// memory. For an active segment, the last keepEntries of them stay in memory.
func (x *indexes) written(entries, times int, sealed bool) {
	x.diskIndex += entries
	x.diskTimes += times
	x.timesTail = slices.Clone(x.timesTail[times:])
	x.onDisk += entries
	keep := keepEntries
	if sealed {
		keep = 0
	}
	if drop := x.onDisk - keep; drop > 0 {
		x.tail = slices.Clone(x.tail[drop:])
		x.onDisk = keep
	}
}

// keepEntries is the number of entries that an active segment keeps in memory although they are in the file.
const keepEntries = 256

// A search of the index gets one of these functions, to compare either the offsets or the positions of the entries.
func byOffset(e indexEntry) uint32   { return e.offset }
func byPosition(e indexEntry) uint32 { return e.position }

// tailEntry returns the last entry in memory whose offset or position is at most limit. field is either byOffset or byPosition.
func tailEntry(tail []indexEntry, limit uint32, field func(indexEntry) uint32) (indexEntry, bool) {
	i := sort.Search(len(tail), func(i int) bool { return field(tail[i]) > limit })
	if i == 0 {
		return indexEntry{}, false
	}
	return tail[i-1], true
}

func timeKey(b []byte) int64 { return parseTimeEntry(b).timestamp }

// searchEntries searches the first n entries of an index file, and returns the last entry with a key that is not above
// limit. In a large file it reads about a dozen small pieces, not the whole file.
func searchEntries(r io.ReaderAt, n, entryBytes int, limit int64, key func([]byte) int64) (entry [timeEntryBytes]byte, found bool, err error) {
	window := windows.Get().(*[scanWindow]byte)
	defer windows.Put(window)
	low, high, err := narrow(r, window[:entryBytes], n, limit, key)
	if err != nil {
		return entry, false, err
	}
	block := window[:(high-low)*entryBytes]
	if err := disk.ReadFull(r, block, int64(low)*int64(entryBytes)); err != nil {
		return entry, false, err
	}
	i := sort.Search(high-low, func(i int) bool { return key(block[i*entryBytes:]) > limit })
	if i == 0 {
		return entry, false, nil
	}
	copy(entry[:], block[(i-1)*entryBytes:][:entryBytes])
	return entry, true, nil
}

// narrow begins a binary search for the last entry with a key up to limit, among the first n entries of an index file. It
// stops when at most lookupWindow bytes are left to search: the entries from low up to high, exclusive. The argument "entry"
// is a buffer with the size of one entry.
func narrow(r io.ReaderAt, entry []byte, n int, limit int64, key func([]byte) int64) (low, high int, err error) {
	for high = n; high-low > lookupWindow/len(entry); {
		middle := (low + high) / 2
		if err := disk.ReadFull(r, entry, int64(middle)*int64(len(entry))); err != nil {
			return 0, 0, err
		}
		if key(entry) <= limit {
			low = middle
		} else {
			high = middle
		}
	}
	return low, high, nil
}

// checkIndex reads a whole .index file. It returns the number of entries whose offset is below the argument "limit", and the
// last of these entries. The argument "size" is the size of the segment in bytes. ok is false if any entries are out of order or
// point beyond the end of the segment. An entry for position 0 is wrong too: the first batch of a segment has no entry.
func checkIndex(r io.ReaderAt, fileSize, size int64, limit uint32) (n int, last indexEntry, ok bool, err error) {
	if fileSize%indexEntryBytes != 0 {
		return 0, last, false, nil
	}
	ok = true
	var before indexEntry
	err = eachEntry(r, fileSize, indexEntryBytes, func(b []byte) bool {
		e := parseIndexEntry(b)
		ok = e.position > before.position && int64(e.position) < size && (before.position == 0 || e.offset > before.offset)
		if before = e; e.offset < limit {
			last = e
			n++
		}
		return ok
	})
	return n, last, ok, err
}

// eachEntry reads a file of fixed-size entries, in pieces, until visit returns false.
func eachEntry(r io.ReaderAt, fileSize int64, entryBytes int, visit func([]byte) bool) error {
	window := windows.Get().(*[scanWindow]byte)
	defer windows.Put(window)
	step := int64(scanWindow / entryBytes * entryBytes)
	for at := int64(0); at < fileSize; at += step {
		block := window[:min(step, fileSize-at)]
		if err := disk.ReadFull(r, block, at); err != nil {
			return err
		}
		for entry := range slices.Chunk(block, entryBytes) {
			if len(entry) == entryBytes && !visit(entry) {
				return nil
			}
		}
	}
	return nil
}
