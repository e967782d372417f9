package storage

import (
	"bytes"
	"math"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A power cut interrupts the writes that were not synced: their file ends early, or some of their sectors read as zeros. No client was
// told that these bytes are durable, and the next start removes them. So Verify reports no file that looks like this, unless the
// recovery point says that the bytes were synced. A flipped bit looks different, and is reported everywhere.

const sectorBytes = 512

// unknownPoint is the recovery point of a log that is not in a log directory, or whose checkpoint is damaged. All of it counts as synced.
const unknownPoint = wire.Offset(math.MaxInt64)

// recoveryPoint returns the recovery point of the log in a directory. It reads the checkpoint only once, since that has all partitions.
func (v *verifier) recoveryPoint(dir string) wire.Offset {
	if v.points == nil {
		v.points = readRecoveryPoints(v.fsys, filepath.Join(dir, ".."))
	}
	name, err := parsePartitionName(filepath.Base(absolute(dir)))
	if err != nil || v.points.offsets == nil {
		return unknownPoint
	}
	return v.points.offsets[name]
}

func readRecoveryPoints(fsys disk.FS, root string) *savedOffsets {
	points, err := readOffsets(fsys, filepath.Join(root, recoveryPointFile))
	if _, noIdentity := fsys.Stat(filepath.Join(root, metaFile)); disk.IsMissing(err) && noIdentity == nil {
		points.offsets = offsetCheckpoint{} // a new log directory
	}
	return &points
}

// isUnfinishedBatch returns whether the walker's invalid batch is a write that was interrupted. The reason says why it is invalid.
func (v *verifier) isUnfinishedBatch(f disk.File, dir string, w *walker, h *record.Header, reason error) (bool, error) {
	if w.next < v.recoveryPoint(dir) {
		return false, nil
	}
	if cut, err := isCutShort(w, h, reason); cut || err != nil {
		return cut, err
	}
	const longestRead = 16 << 20 // the size in the header may be damaged
	size := min(max(int64(h.Size()), record.HeaderBytes), w.limit-w.pos, longestRead)
	batch := make([]byte, size)
	err := disk.ReadFull(f, batch, w.pos)
	return err == nil && hasLostSector(batch, w.pos), err
}

// isUnfinishedIndex returns whether an invalid index was being written, or describes batches that were not synced. The segment ends at
// the given offset at the latest.
func (v *verifier) isUnfinishedIndex(name string, end wire.Offset) bool {
	point := v.recoveryPoint(filepath.Dir(name))
	base := baseOf(name)
	content, err := disk.ReadFile(v.fsys, name, maxCheckpointBytes)
	if err != nil || point == unknownPoint {
		return false
	}
	if end < point {
		return hasLostSector(content, 0) // compaction writes new indexes for segments that were synced long ago
	}
	entryBytes := indexEntryBytes
	offsetOf := func(b []byte) wire.Offset { return base + wire.Offset(parseIndexEntry(b).offset) }
	switch kindOf(name) {
	case timeIndexFile:
		entryBytes = timeEntryBytes
		offsetOf = func(b []byte) wire.Offset { return base + wire.Offset(parseTimeEntry(b).offset) }
	case abortedFile:
		entryBytes = abortedEntryBytes
		offsetOf = func(b []byte) wire.Offset { a, _ := parseAborted(b); return a.Marker }
	default:
	}
	for entry := range slices.Chunk(content, entryBytes) {
		if len(entry) < entryBytes {
			return len(content)%sectorBytes == 0
		}
		if isZero(entry) || offsetOf(entry) >= point {
			return true
		}
	}
	return hasLostSector(content, 0)
}

// isUnfinishedSnapshot returns whether an invalid producer snapshot is a write that was interrupted. Snapshots are not synced.
func isUnfinishedSnapshot(content []byte) bool {
	return len(content)%sectorBytes == 0 || hasLostSector(content, 0)
}

// hasLostSector returns whether the bytes from a position of a file have only zeros in one of their sectors.
func hasLostSector(b []byte, position int64) bool {
	for n := sectorBytes - int(position%sectorBytes); len(b) > 0; n = sectorBytes {
		n = min(n, len(b))
		if isZero(b[:n]) {
			return true
		}
		b = b[n:]
	}
	return false
}

func isZero(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }
