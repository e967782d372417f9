package storage

import (
	"errors"
	"io"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Read lends record batches from one segment file: it returns a part of the file, which stays open until the caller
// releases the records. This part begins with the batch that holds offset, or with the next batch if offset lies in a
// gap. It has no record at or above upTo. If offset is at or above upTo, Read returns an empty result, which is not an
// error.
//
// Read returns at most maxBytes, so the last batch may be incomplete. The first batch is always complete. If this batch
// is larger than maxBytes, the result is empty. With atLeastOne, the result is then this one batch instead.
//
// Read verifies the checksums of batches that this process has not written or verified recently: see trust.go. It lends
// the batches before the first damaged one. If the first batch is damaged, the error wraps wire.CorruptMessage.
func (l *Log) Read(offset, upTo wire.Offset, maxBytes int, atLeastOne bool) (wire.Records, error) {
	records, _, err := l.readRetrying(offset, upTo, maxBytes, atLeastOne, wire.ReadUncommitted, nil)
	return records, err
}

// ReadCommitted lends record batches as Read does, but for a read_committed consumer. Such a consumer must skip the
// records of aborted transactions. So ReadCommitted also returns the aborted transactions that have records in the lent
// batches, sorted by their first offsets. upTo must not be above the last stable offset. If ReadCommitted cannot find
// out which transactions were aborted, it returns an error.
func (l *Log) ReadCommitted(offset, upTo wire.Offset, maxBytes int, atLeastOne bool) (wire.Records, []wire.AbortedTransaction, error) {
	return l.readRetrying(offset, upTo, maxBytes, atLeastOne, wire.ReadCommitted, nil)
}

// readRetrying lends batches. If it has to verify them, and kept is not nil, it leaves their bytes in kept.
func (l *Log) readRetrying(
	offset, upTo wire.Offset, maxBytes int, atLeastOne bool, isolation wire.IsolationLevel, kept *keptBytes,
) (wire.Records, []wire.AbortedTransaction, error) {
	for tries := 1; ; tries++ {
		generation, swaps := l.Generation(), l.swaps.Load()
		kept.release()
		records, v, err := l.read(offset, min(upTo, l.EndOffset()), maxBytes, atLeastOne, kept)
		var aborted []wire.AbortedTransaction
		if err == nil && isolation == wire.ReadCommitted && records.Length > 0 {
			if aborted, err = l.abortedIn(v, offset, &records); err == nil && (l.swaps.Load() != swaps || l.wasTruncated(generation)) {
				err = errChanged // the records and the index may belong to different versions of the log
			}
			if err != nil {
				records.Release()
			}
		}
		switch {
		case err == nil:
			return records, aborted, nil
		case l.swaps.Load() != swaps && !l.closed.Load():
			continue // compaction moved the batches to another segment
		case !l.wasTruncated(generation):
			return wire.Records{}, nil, l.clientReadError(offset, err)
		case tries == readTries:
			return wire.Records{}, nil, l.errTruncating()
		}
		// A truncation has removed bytes during the read. The offset may now be in an earlier segment.
	}
}

// readTries is the number of times that Read tries if truncations interrupt it.
const readTries = 3

func (l *Log) read(offset, upTo wire.Offset, maxBytes int, atLeastOne bool, kept *keptBytes) (wire.Records, view, error) {
	if l.closed.Load() {
		return wire.Records{}, view{}, l.errClosed()
	}
	if start, end := l.StartOffset(), l.EndOffset(); offset < start || offset > end {
		return wire.Records{}, view{}, wire.Errorf(wire.OffsetOutOfRange, "offset %d of %s is outside %d to %d", offset, l.ref, start, end)
	}
	if offset >= upTo {
		return wire.Records{}, view{}, nil
	}
	v := l.viewAt(offset, upTo)
	v.kept = kept
	records, err := l.readSegment(v, offset, maxBytes, atLeastOne)
	if errors.Is(err, io.EOF) && !v.last {
		err = l.corruption(v.s, v.size, offset, errEnds)
	}
	return records, v, err
}

// errEnds means that a sealed segment has lost its last batches. The offsets of a complete segment reach up to the base
// offset of the next one.
var errEnds = errors.New("the last batches of the segment are missing")

// view is a copy of the values of one segment that a reader needs. viewAt reads them under the mutex.
type view struct {
	s    *segment
	size int64
	last bool        // the segment is the active one
	next wire.Offset // base offset of the next segment; undefined for the last one
	// limit is the position of the offset upTo in the file; -1: unknown.
	limit int64
	upTo  wire.Offset
	kept  *keptBytes // may be nil; see readRetrying
}

func (l *Log) viewAt(offset, upTo wire.Offset) view {
	l.mu.RLock()
	defer l.mu.RUnlock()
	i := l.segmentIndex(offset)
	v := view{s: l.segments[i], size: l.segments[i].size, last: i == len(l.segments)-1, limit: -1, upTo: upTo}
	if !v.last {
		v.next = l.segments[i+1].base
	}
	switch {
	case v.last && upTo >= l.EndOffset(), !v.last && upTo >= v.next:
		v.limit = v.size
	case v.last && l.flushedSize >= 0 && upTo == l.FlushedOffset():
		v.limit = l.flushedSize
	}
	return v
}

// readSegment lends batches of a segment, beginning with the one that holds offset. It returns io.EOF if the segment
// has no record at or after offset.
func (l *Log) readSegment(v view, offset wire.Offset, maxBytes int, atLeastOne bool) (wire.Records, error) {
	if v.size == 0 {
		return wire.Records{}, io.EOF
	}
	f, err := l.openForRead(v.s)
	if err != nil {
		return wire.Records{}, err
	}
	records, err := l.lend(f, v, offset, maxBytes, atLeastOne)
	if records.File == nil {
		f.Release()
	}
	return records, err
}

// lend returns the part of f with the requested records, or no records.
func (l *Log) lend(f *openFile, v view, offset wire.Offset, maxBytes int, atLeastOne bool) (wire.Records, error) {
	position, h, err := l.locate(f, v.s, offset, v.size)
	if err != nil {
		return wire.Records{}, err
	}
	if h.LastOffset() >= v.upTo {
		return wire.Records{}, nil // no batch from offset on is completely below upTo
	}
	want := int64(max(maxBytes, 0))
	if atLeastOne {
		want = max(want, int64(h.Size()))
	}
	if want < int64(h.Size()) {
		return wire.Records{}, nil
	}
	limit := v.limit
	if limit < 0 {
		if limit, err = l.positionBelow(f, v, position, want); err != nil {
			return wire.Records{}, err
		}
	}
	length := min(want, limit-position)
	omitted := int64(0)
	if length < limit-position && length > int64(h.Size()) {
		if omitted, err = l.incomplete(f, v, position, position+length); err != nil {
			return wire.Records{}, err
		}
		length -= omitted
	}
	if length, err = l.verifiedLength(f, v, position, length, h.BaseOffset); err != nil {
		return wire.Records{}, err
	}
	return wire.Records{
		File: f, Position: position, Length: int(length), Count: v.count(&h, offset, length, limit-position),
		Omitted: int(omitted), Remnants: v.s.remnants.Load(),
	}, nil
}

// incomplete returns how many bytes of the file range [begin, end) belong to a large batch that continues after this
// range. A client could not use these bytes, and would fetch the whole batch again. The result is 0 if there are
// too few such bytes to matter. The result may include small batches before the large one, because only some batches
// have an index entry.
func (l *Log) incomplete(f *openFile, v view, begin, end int64) (int64, error) {
	entry, err := l.searchIndex(v.s, uint32(end), byPosition)
	part := end - int64(entry.position)
	if err != nil || int64(entry.position) <= begin || part <= int64(l.Config().IndexIntervalBytes) || !l.entryMatches(f, v, entry) {
		return 0, err
	}
	return part, nil
}

// count returns how many of the lent records are at or after offset. h is the header of the first lent batch. The parameter
// lent is the number of lent bytes. The parameter "available" is the number of bytes from the first lent batch up to v.upTo. If not
// all available bytes are lent, the result is an estimate from the average size of the records in the first batch.
func (v *view) count(h *record.Header, offset wire.Offset, lent, available int64) int {
	if lent < available {
		return int(max(lent*int64(h.LastOffsetDelta+1)/int64(h.Size()), 1))
	}
	end := v.upTo
	if !v.last {
		end = min(end, v.next)
	}
	return int(end - max(offset, h.BaseOffset))
}

// locate returns the position and header of the batch that holds offset, or of the first one after it. If the index
// does not match the batches, locate rebuilds the index and tries again.
func (l *Log) locate(f *openFile, s *segment, offset wire.Offset, size int64) (int64, record.Header, error) {
	for repaired := false; ; repaired = true {
		entry, err := l.indexBelow(s, offset)
		if err != nil {
			return 0, record.Header{}, err
		}
		w := l.walk(f, s, size, lookupWindow)
		h, position := record.Header{}, int64(entry.position)
		if err = w.skipToEntry(entry); err == nil {
			h, err = w.seek(offset)
			position = w.pos
		}
		next := w.next
		w.close()
		switch {
		case err == nil || errors.Is(err, io.EOF) || !isDamage(err):
			return position, h, err
		case !repaired && entry.position > 0:
			if err := l.repairIndexes(s); err != nil {
				return 0, h, err
			}
		default:
			return 0, h, l.corruption(s, position, next, err)
		}
	}
}

var errIndex = errors.New("the index entry does not match the batch at its position")

// positionBelow returns the end of the batches that are completely below upTo, as a position in the file. The caller
// needs no bytes beyond position+want. So a result beyond that position may be inexact.
func (l *Log) positionBelow(f *openFile, v view, position, want int64) (int64, error) {
	entry, err := l.indexBelow(v.s, v.upTo)
	if err != nil {
		return 0, err
	}
	if int64(entry.position) > position+want && l.entryMatches(f, v, entry) {
		return int64(entry.position), nil // upTo lies beyond the bytes that are wanted
	}
	// locate finds the batch that holds the offset upTo, or the first batch after this offset.
	limit, _, err := l.locate(f, v.s, v.upTo, v.size)
	if errors.Is(err, io.EOF) {
		return v.size, nil
	}
	return limit, err
}

// verifiedLength returns how many of the bytes from position to position+length may be lent: all of them, or only the bytes
// before the first batch with a wrong checksum.
func (l *Log) verifiedLength(f *openFile, v view, position, length int64, offset wire.Offset) (int64, error) {
	known, modified, err := l.trusted(f, v, position, position+length)
	if err != nil {
		return 0, err
	}
	if known {
		return length, nil
	}
	w := l.walk(v.kept.keep(f, position, length), v.s, v.size, scanWindow)
	defer w.close()
	w.skipTo(position, offset)
	transactional := false
	for w.pos < position+length {
		h, err := w.header()
		if err == nil {
			err = w.verify(&h)
		}
		if err != nil {
			if !isDamage(err) {
				return 0, err
			}
			if err = l.corruption(v.s, w.pos, w.next, err); w.pos == position {
				return 0, err
			}
			length = w.pos - position
			break
		}
		l.repairEpoch(f, v.s, w.pos, &h)
		v.s.noteRemnant(&h)
		transactional = transactional || ofTransaction(&h)
		w.advance(&h)
	}
	if transactional {
		l.noteTransaction(v.s)
	}
	l.addTrust(v.s, position, w.pos, modified)
	return length, nil
}

// clientReadError returns the error for a client whose read failed.
func (l *Log) clientReadError(offset wire.Offset, err error) error {
	switch {
	case l.closed.Load():
		return l.errClosed()
	case wire.Code(err) != wire.UnknownServerError:
		return err
	case l.truncating.Load():
		return l.errTruncating()
	case disk.IsMissing(err) && offset < l.StartOffset():
		// Retention removed the segment during the read.
		return wire.Errorf(wire.OffsetOutOfRange, "offset %d of %s was just removed", offset, l.ref)
	}
	l.dir.log.Error("log cannot be read", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", offset, "err", err)
	return wire.Errorf(wire.KafkaStorageError, "read %s at %d: %v", l.ref, offset, err)
}
