package storage

import (
	"errors"
	"fmt"
	"io"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// maxDecompressed is the largest decompressed size of a batch that this package reads, in bytes.
const maxDecompressed = 256 << 20

// OffsetForTimestamp returns the first record below upTo with at least the given timestamp: its offset, its timestamp
// and its leader epoch. If there is none, the offset is wire.NoOffset.
func (l *Log) OffsetForTimestamp(timestamp int64, upTo wire.Offset) (wire.Offset, int64, wire.LeaderEpoch, error) {
	for {
		swaps := l.swaps.Load()
		offset, at, epoch, err := l.offsetForTimestamp(timestamp, upTo)
		if l.swaps.Load() == swaps {
			return offset, at, epoch, err
		}
	}
}

func (l *Log) offsetForTimestamp(timestamp int64, upTo wire.Offset) (wire.Offset, int64, wire.LeaderEpoch, error) {
	for i := 0; ; i++ {
		s, size, _, ok := l.segmentAt(i)
		if !ok {
			return wire.NoOffset, record.NoTimestamp, wire.NoEpoch, nil
		}
		largest, err := l.largestTimestamp(s)
		if err != nil {
			return wire.NoOffset, record.NoTimestamp, wire.NoEpoch, l.clientReadError(s.base, err)
		}
		if largest.timestamp < timestamp || size == 0 {
			continue
		}
		found, h, err := l.timestampInSegment(s, size, timestamp)
		switch {
		case err != nil:
			return wire.NoOffset, record.NoTimestamp, wire.NoEpoch, l.clientReadError(s.base, err)
		case found.Offset == wire.NoOffset:
			continue // the records with such timestamps are below the log start, or compaction has removed them
		case found.Offset >= upTo:
			return wire.NoOffset, record.NoTimestamp, wire.NoEpoch, nil
		}
		return found.Offset, found.Timestamp, h.LeaderEpoch, nil
	}
}

// MaxTimestampOffset returns the record below upTo with the largest timestamp (KIP-734), or the first such record if
// there are several. If there is none, the offset is wire.NoOffset.
func (l *Log) MaxTimestampOffset(upTo wire.Offset) (wire.Offset, int64, wire.LeaderEpoch, error) {
	for {
		swaps := l.swaps.Load()
		offset, at, epoch, err := l.maxTimestampOffset(upTo)
		if l.swaps.Load() == swaps {
			return offset, at, epoch, err
		}
	}
}

func (l *Log) maxTimestampOffset(upTo wire.Offset) (wire.Offset, int64, wire.LeaderEpoch, error) {
	best, epoch := record.TimestampOffset{Timestamp: record.NoTimestamp, Offset: wire.NoOffset}, wire.NoEpoch
	for i := 0; ; i++ {
		s, size, next, ok := l.segmentAt(i)
		if !ok || s.base >= upTo {
			return best.Offset, best.Timestamp, epoch, nil
		}
		found, h, err := l.largestInSegment(s, size, next, upTo, best.Timestamp)
		if err != nil {
			return wire.NoOffset, record.NoTimestamp, wire.NoEpoch, l.clientReadError(s.base, err)
		}
		if found.Timestamp > best.Timestamp {
			best, epoch = found, h.LeaderEpoch
		}
	}
}

// segmentAt returns the i-th segment, its size in bytes, and the offset where it ends.
func (l *Log) segmentAt(i int) (s *segment, size int64, next wire.Offset, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if i >= len(l.segments) {
		return nil, 0, 0, false
	}
	next = l.EndOffset()
	if i+1 < len(l.segments) {
		next = l.segments[i+1].base
	}
	return l.segments[i], l.segments[i].size, next, true
}

// timestampInSegment returns the first record at or above the log start with at least the given timestamp.
func (l *Log) timestampInSegment(s *segment, size int64, timestamp int64) (record.TimestampOffset, record.Header, error) {
	none := record.TimestampOffset{Timestamp: record.NoTimestamp, Offset: wire.NoOffset}
	older, err := l.timeBelow(s, timestamp)
	if err != nil {
		return none, record.Header{}, err
	}
	f, err := l.openSegment(s)
	if err != nil {
		return none, record.Header{}, err
	}
	defer f.Release()
	start := l.StartOffset()
	position, h, err := l.locate(f, s, max(start, s.base+wire.Offset(older.offset)), size)
	if err != nil {
		return none, h, ignoreEOF(err)
	}
	w := l.walk(f, s, size, lookupWindow)
	defer w.close()
	w.skipTo(position, h.BaseOffset)
	for {
		h, err := w.header()
		if err != nil {
			return none, h, l.walkError(s, w, err)
		}
		if h.MaxTimestamp >= timestamp {
			found, ok, err := l.firstInBatch(f, s, w.pos, &h, start, timestamp)
			if err != nil || ok {
				return found, h, err
			}
		}
		w.advance(&h)
	}
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// walkError is like damageError, but returns nil at the end of a segment.
func (l *Log) walkError(s *segment, w *walker, err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return l.damageError(s, w, err)
}

// damageError returns a CorruptionError for damage, and other disk errors unchanged.
func (l *Log) damageError(s *segment, w *walker, err error) error {
	if !isDamage(err) {
		return err
	}
	return l.corruption(s, w.pos, w.next, err)
}

// firstInBatch decompresses a batch and returns its first record at or above the log start with at least the given
// timestamp.
func (l *Log) firstInBatch(
	f *openFile, s *segment, position int64, h *record.Header, start wire.Offset, timestamp int64,
) (record.TimestampOffset, bool, error) {
	batch, err := l.readBatch(f, s, position, h)
	if err != nil {
		return record.TimestampOffset{}, false, err
	}
	defer batch.Release()
	found, ok, err := record.FirstAtOrAfter(batch.Bytes, start, timestamp, maxDecompressed)
	if err != nil {
		return found, false, l.invalidRecords(h.BaseOffset, err)
	}
	return found, ok, nil
}

// invalidRecords returns the error for records that cannot be read although the checksum of their batch is right. The
// disk is not damaged then: a client has sent these bytes, and the leader does not decompress every batch.
func (l *Log) invalidRecords(base wire.Offset, err error) error {
	return fmt.Errorf("records of the batch at offset %d of %s: %w", base, l.ref, err)
}

// readBatch reads one whole batch and verifies its checksum.
func (l *Log) readBatch(f *openFile, s *segment, position int64, h *record.Header) (*wire.Buffer, error) {
	batch := wire.NewBuffer(h.Size())
	err := disk.ReadFull(f, batch.Bytes, position)
	if err != nil {
		err = &readError{err}
	} else if !record.VerifyCRC(batch.Bytes) {
		err = errChecksum
	}
	if err != nil && isDamage(err) {
		err = l.corruption(s, position, h.BaseOffset, err)
	}
	if err != nil {
		batch.Release()
		return nil, err
	}
	return batch, nil
}

// largestInSegment returns the record with the largest timestamp in a segment, if this timestamp is above largestSoFar.
func (l *Log) largestInSegment(s *segment, size int64, next, upTo wire.Offset, largestSoFar int64) (record.TimestampOffset, record.Header, error) {
	none := record.TimestampOffset{Timestamp: record.NoTimestamp, Offset: wire.NoOffset}
	largest, err := l.largestTimestamp(s)
	if err != nil || size == 0 || largest.timestamp <= largestSoFar {
		return none, record.Header{}, err
	}
	f, err := l.openSegment(s)
	if err != nil {
		return none, record.Header{}, err
	}
	defer f.Release()
	start := l.StartOffset()
	if from := s.base + wire.Offset(largest.offset); next <= upTo && from >= start {
		found, h, ok, err := l.largestInBatch(f, s, size, from, start)
		if err != nil || ok && h.BaseOffset >= start {
			return found, h, err
		}
	}
	// The record that the index names may be outside the range from the log start to upTo, or compaction may have
	// removed it. So compare the headers of the batches instead.
	best, head := none, record.Header{}
	if s.base < start {
		// If the log start lies inside a batch, the largest timestamp in the batch's header may belong to a record below
		// the log start. So read the records of this batch.
		found, h, ok, err := l.largestInBatch(f, s, size, start, start)
		if err != nil {
			return none, h, err
		}
		if ok && h.BaseOffset < start && h.LastOffset() < upTo && found.Timestamp > largestSoFar {
			best, head, largestSoFar = found, h, found.Timestamp
		}
	}
	from, err := l.largestBatch(f, s, size, start, upTo, largestSoFar)
	if err != nil || from == wire.NoOffset {
		return best, head, err
	}
	found, h, ok, err := l.largestInBatch(f, s, size, from, start)
	if err != nil || !ok {
		return best, head, err
	}
	return found, h, nil
}

// largestInBatch reads the batch that holds an offset. Among its records at or above the log start, it returns the one
// with the largest timestamp.
func (l *Log) largestInBatch(f *openFile, s *segment, size int64, from, start wire.Offset) (record.TimestampOffset, record.Header, bool, error) {
	position, h, err := l.locate(f, s, from, size)
	if err != nil {
		return record.TimestampOffset{}, h, false, ignoreEOF(err)
	}
	batch, err := l.readBatch(f, s, position, &h)
	if err != nil {
		return record.TimestampOffset{}, h, false, err
	}
	defer batch.Release()
	found, ok, err := record.MaxTimestampRecord(batch.Bytes, start, maxDecompressed)
	if err != nil {
		return found, h, false, l.invalidRecords(h.BaseOffset, err)
	}
	return found, h, ok, nil
}

// largestBatch returns the last offset of the batch with the largest timestamp, if this timestamp is above largestSoFar.
// It ignores batches that are not completely between start and upTo.
func (l *Log) largestBatch(f *openFile, s *segment, size int64, start, upTo wire.Offset, largestSoFar int64) (wire.Offset, error) {
	w := l.walk(f, s, size, lookupWindow)
	defer w.close()
	best := wire.NoOffset
	for {
		h, err := w.header()
		if err != nil {
			return best, l.walkError(s, w, err)
		}
		if h.LastOffset() >= upTo {
			return best, nil
		}
		if h.Count > 0 && h.MaxTimestamp > largestSoFar && h.BaseOffset >= start {
			best, largestSoFar = h.LastOffset(), h.MaxTimestamp
		}
		w.advance(&h)
	}
}
