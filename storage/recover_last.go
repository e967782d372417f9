package storage

import (
	"errors"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Recovery usually recognises damage by the batches that follow it. This file has the rules for the last batch of a log.
//
// A damaged base offset makes a batch overlap the next one (walk_blame.go). So for the last batch, recovery uses the recovery point
// instead. If a gap precedes the batch, and the batch does not end at the recovery point, there are two cases:
//
//	the gap begins below the recovery point    corrupt, because the recovery point was the end of a batch
//	the gap begins at or above it              unconfirmed: the batch is corrupt, or a follower was copying a compacted log
//
// A replica copies such a batch from the leader again. The only replica of a partition keeps an unconfirmed batch. In a compacted log
// it keeps the batch in the first case, too: after a power cut, the saved recovery point may be older than the last compaction.

var (
	errMissesRecoveryPoint = errors.New("the last batch does not end at the recovery point")
	errUnconfirmed         = errors.New("the last batch follows a gap, and its base offset may be damaged")
)

// checkLast returns an error if the walker's current batch is the last readable one of the log, and may have a wrong base offset.
func (r *recovery) checkLast(w *walker, h *record.Header) error {
	cfg := r.l.config.Load()
	// In a compacted log, a damaged base offset may also have closed the gap before the batch. The log then ends too early.
	endsFile := w.pos+int64(h.Size()) == w.limit
	endsEarly := cfg.Compact && h.NextOffset() < r.durable && endsFile
	suspect := w.followsGap(h) || endsEarly
	confirmed := h.NextOffset() == r.durable // the batch ends at the recovery point
	if !suspect || confirmed {
		return nil
	}
	if mayBeLast := !r.truncated && w.segment == r.l.active(); !mayBeLast {
		return nil
	}
	switch following, err := w.following(h); {
	case err != nil || following != wire.NoOffset:
		return err
	case w.next >= r.durable && cfg.Salvage:
		return errUnconfirmed
	case w.next < r.durable && (cfg.Salvage || !cfg.Compact):
		return errMissesRecoveryPoint
	}
	return nil
}

// removeUnconfirmed sets the last batch aside until replication has copied it again. The batch may be intact and committed, so the
// replica does not count as complete meanwhile.
func (r *recovery) removeUnconfirmed(f *openFile, w *walker) error {
	l, s := r.l, w.segment
	l.dir.log.Info("last batch set aside; it will be copied from the leader again", "topic", l.ref.Topic, "partition", l.ref.Partition,
		"file", l.file(s.base, logSuffix), "offset", w.next, "err", errUnconfirmed)
	err := l.saveLossMarker(w.next)
	if err == nil {
		err = l.copyRange(f, w.pos, s.size, l.asideName(s, w.pos, asideSuffix))
	}
	if err == nil {
		err = l.listAside()
	}
	if err != nil {
		return err
	}
	r.truncated = true
	return l.truncateSegment(s, f, w.pos, w.next)
}

// isCutShort returns whether the end of the file, from the walker's invalid batch on, can be the beginning of a valid batch. A killed
// process leaves no other invalid bytes. The parameter "reason" says why the batch is invalid.
func isCutShort(w *walker, h *record.Header, reason error) (bool, error) {
	if !errors.Is(reason, errBeyond) {
		return errors.Is(reason, record.ErrTruncated), nil
	}
	// The batch may also be complete, with a flipped bit in its length. Then its checksum is valid for the length without this bit.
	for bit := range 31 {
		shorter := *h
		shorter.Length &^= 1 << bit
		if shorter.Size() < record.HeaderBytes || w.pos+int64(shorter.Size()) > w.limit {
			continue
		}
		if err := w.verify(&shorter); !errors.Is(err, errChecksum) {
			return false, err
		}
	}
	return true, nil
}
