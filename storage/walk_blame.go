package storage

import (
	"errors"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A damaged header may look valid, and make the next batch look invalid. The checksum does not cover the base offset, and
// many readers skip batches without verifying their checksums. This file finds out which of two neighbours is damaged:
//
//	as written               | 10-11 | 12-13 | 14-15 |
//	base offset damaged      | 10-11 | 28-29 | 14-15 |    the second batch follows a gap, and overlaps the third
//	last offset damaged      | 10-11 | 12-29 | 14-15 |    the second batch has fewer records than offsets, and overlaps the third
//	length damaged           | 10-11 | 12-13   |4-15 |    the bytes after the second batch are not a header
//
// In each case the second batch must count as damaged. Otherwise consumers could get its records at wrong offsets. And a repair
// (refill.go) would keep the batch, so that the log would end at an offset where no batch of the leader begins.
//
// The neighbours show nothing if a damaged base offset moves a batch within the gaps that compaction has left around it. For the last
// batch of a log, see recover_last.go.

var errMoved = errors.New("the base offset of the batch is too high")

// followsGap returns whether the current batch, whose header is h, begins above the end of the previous one.
func (w *walker) followsGap(h *record.Header) bool { return h.BaseOffset > w.next }

// checkOverlap returns an error if the current batch overlaps the next one, and is the damaged one of the two. It reads the
// next header only if the batch follows a gap, or has fewer records than offsets. In an intact log, only compaction causes that.
func (w *walker) checkOverlap(h *record.Header) error {
	if !w.followsGap(h) && h.Count > h.LastOffsetDelta {
		return nil
	}
	following, _ := w.following(h) // a read error concerns the next batch, and the walker meets it again there
	if following == wire.NoOffset || h.NextOffset() <= following {
		return nil
	}
	if err := w.verify(h); err != nil {
		return err
	}
	if gap := h.BaseOffset - w.next; h.NextOffset()-gap <= following {
		return errMoved // without the gap, the batch would fit
	}
	return nil
}

// following returns the offset that follows the current batch, whose header is h: the base offset of the next batch, or
// the end of the segment. It returns wire.NoOffset if this offset is unknown, or if no valid header follows.
func (w *walker) following(h *record.Header) (wire.Offset, error) {
	at, limit := w.pos+int64(h.Size()), w.limit
	if at == limit && w.log != nil {
		var end wire.Offset
		// The segment may have grown since the walk began. Then it has a next batch.
		if limit, end = w.log.extent(w.segment); limit <= at {
			return end, nil
		}
	}
	var b []byte
	switch {
	case at+record.HeaderBytes > limit:
		return wire.NoOffset, nil
	case at >= w.at && at+record.HeaderBytes <= w.at+int64(w.have):
		b = w.window[at-w.at : w.have]
	default:
		b = make([]byte, record.HeaderBytes)
		if err := disk.ReadFull(w.r, b, at); err != nil {
			return wire.NoOffset, &readError{err}
		}
	}
	if next, err := record.ParseHeader(b); err == nil && next.Consistent() == nil {
		return next.BaseOffset, nil
	}
	return wire.NoOffset, nil
}

// extent returns the size of a segment in bytes, and the offset where the segment ends. This offset is wire.NoOffset if
// the segment was removed, or if it is the last one and recovery still searches for its end.
func (l *Log) extent(s *segment) (size int64, end wire.Offset) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	switch i := l.segmentIndex(s.base); {
	case l.segments[i] != s:
	case i+1 < len(l.segments):
		return s.size, l.segments[i+1].base
	case l.opened.Load():
		return s.size, l.EndOffset()
	}
	return s.size, wire.NoOffset
}

// blamePrevious is called if the current position does not have the expected batch. If the previous batch has a wrong checksum, its
// length or its last offset may be damaged. Then blamePrevious moves the walker back, and returns the header of that batch and
// errChecksum. Otherwise it returns its arguments.
func (w *walker) blamePrevious(h record.Header, reason error) (record.Header, error) {
	if w.previous.pos == w.pos {
		return h, reason // the walk began here
	}
	current := w.cursor
	w.cursor, w.step = w.previous, scanWindow
	if before, err := w.parse(); err == nil && errors.Is(w.verify(&before), errChecksum) {
		return before, errChecksum
	}
	w.cursor = current
	return h, reason
}
