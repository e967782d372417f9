package storage

import (
	"errors"
	"io"

	"github.com/troupe-mq/troupe/wire/record"
)

// A batch is untimed if its header does not tell the age of its records. Either the records have no timestamps, or the
// header is wrong: leaders of earlier versions store the compressed batches of old Sarama clients with the largest
// timestamp -1. The time index ignores such batches. So retention keeps their segment until the last write has expired, too.
//
// Kafka: uses the time of the last write only if no batch of the segment has a timestamp.

func isUntimed(h *record.Header) bool { return h.MaxTimestamp < 0 || h.UnderstatesTime() }

// noteTime updates a segment for a batch that was appended at a position. The caller holds the mutex.
func (l *Log) noteTime(s *segment, h *record.Header, position int64) {
	if s.timesKnown == position {
		s.timesKnown += int64(h.Size())
	}
	if isUntimed(h) {
		s.untimed, s.modified = true, max(s.modified, l.dir.cfg.Now().UnixMilli())
	}
}

// hasUntimed reports whether a segment may have an untimed batch. It reads the headers of the batches that this process
// has not appended, but only once.
func (l *Log) hasUntimed(s *segment) (bool, error) {
	l.mu.RLock()
	untimed, known, size := s.untimed, s.timesKnown, s.size
	l.mu.RUnlock()
	if untimed || known >= size {
		return untimed, nil
	}
	f, err := l.openSegment(s)
	if err != nil {
		return false, err
	}
	defer f.Release()
	w := l.walk(f, s, size, lookupWindow)
	defer w.close()
	w.skipTo(known, s.base)
	for !untimed {
		h, err := w.header()
		if isReadError(err) {
			return false, err
		}
		if errors.Is(err, io.EOF) {
			break
		}
		untimed = err != nil || isUntimed(&h) // the batches after a damaged one are unknown
		w.advance(&h)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.untimed, s.timesKnown = s.untimed || untimed, max(s.timesKnown, size)
	return s.untimed, nil
}
