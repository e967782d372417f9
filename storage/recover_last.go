package storage

import (
	"errors"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A damaged base offset shows when the batch overlaps the next one (walk_blame.go). The last batch of a log has no next one, so
// recovery compares it with the recovery point. If the batch begins where the previous one ends, or ends at the recovery point,
// its offsets are right. Otherwise the gap before the batch has one of two causes:
//
//	the gap begins below the recovery point    the base offset is damaged: the recovery point was the end of a batch
//	the gap begins at or above it              the base offset is damaged, or a follower was copying a compacted log
//
// In the second case, a replica removes the batch and copies it again. The only replica of a partition keeps the batch.

var (
	errMissesRecoveryPoint = errors.New("the last batch does not end at the recovery point")
	errUnconfirmed         = errors.New("the last batch follows a gap, and its base offset may be damaged")
)

// checkLast returns an error if the walker's current batch is the last readable one of the log, and may have a wrong base offset.
func (r *recovery) checkLast(w *walker, h *record.Header) error {
	cfg := r.l.config.Load()
	// In a compacted log, a damaged base offset may also have closed the gap before the batch.
	doubtful := w.followsGap(h) || cfg.Compact && h.NextOffset() < r.durable
	switch {
	case !doubtful || h.NextOffset() == r.durable || r.truncated || w.segment != r.l.active() || w.following(h) != wire.NoOffset:
		return nil
	case w.next >= r.durable && cfg.Salvage:
		return errUnconfirmed
	case w.next < r.durable && (cfg.Salvage || !cfg.Compact):
		return errMissesRecoveryPoint
	}
	// The only replica keeps a compacted batch even in the first case: after a power cut, the saved recovery point may be older than
	// the last compaction.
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
