package storage

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// AppendReplicated writes whole record batches at the end of the log with the leader's offsets and leader epochs. It
// returns the log's new end. The offsets may leave a gap, as after compaction, but must not begin below the end. The
// only exception is an empty log whose start lies inside the first batch: see start_inside.go. Epochs must not decrease,
// and the checksums must be valid.
//
// A new segment begins where size and age require it, so one call may write to several segments. After an error, the
// batches of the first segments may have been appended; EndOffset then returns a higher offset than before. Batches
// that belong to one segment are appended together or not at all.
func (l *Log) AppendReplicated(batches []byte) (next wire.Offset, err error) {
	return l.appendReplicated(batches, false)
}

// AppendReplicatedToTail is like AppendReplicated, but small batches may wait in memory: see AppendToTail.
func (l *Log) AppendReplicatedToTail(batches []byte) (next wire.Offset, err error) {
	return l.appendReplicated(batches, true)
}

func (l *Log) appendReplicated(batches []byte, mayWait bool) (next wire.Offset, err error) {
	if err := l.checkAppend(len(batches)); err != nil {
		return 0, err
	}
	if err := l.checkReplicated(batches); err != nil {
		return 0, err
	}
	if err := l.readTransactionsBefore(batches); err != nil {
		return 0, l.writeError("append", l.EndOffset(), err)
	}
	cfg, rest := l.config.Load(), batches
	if h, first, after, _ := record.Next(batches); l.endsInside(&h) {
		if err := l.startInside(cfg, &h, first); err != nil {
			return 0, l.writeError("begin the log of", l.EndOffset(), err)
		}
		rest = after
	}
	for len(rest) > 0 {
		plan, err := l.planWrite(cfg, rest)
		if err == nil {
			err = l.rollOrSnapshot(plan.roll)
		}
		if err == nil {
			err = l.write(cfg, rest[:plan.bytes], plan.next, mayWait)
		}
		if err != nil {
			return 0, l.writeError("append", l.EndOffset(), err)
		}
		rest = rest[plan.bytes:]
	}
	if cfg.Fsync {
		l.RequestSync()
	}
	return l.EndOffset(), nil
}

// checkReplicated returns an error if the batches cannot follow the end of the log.
func (l *Log) checkReplicated(batches []byte) error {
	end, epoch := l.EndOffset(), l.epochs.last()
	for rest := batches; ; {
		h, batch, after, err := record.Next(rest)
		if err == nil {
			err = h.Consistent()
		}
		switch {
		case err != nil:
			return err
		case !record.VerifyCRC(batch):
			return record.ErrCRC
		case h.BaseOffset < end && (len(rest) < len(batches) || !l.endsInside(&h)):
			return wire.Errorf(wire.OffsetOutOfRange, "append to %s: the batch begins at %d, below the end %d", l.ref, h.BaseOffset, end)
		case h.LastOffset()-end > math.MaxInt32:
			// The base offset of a new segment is the end of the log. The offsets in a segment are at most 2^31-1 above
			// its base offset.
			return wire.Errorf(wire.OffsetOutOfRange, "append to %s: the batch ends at %d, too far beyond the end %d", l.ref, h.LastOffset(), end)
		case h.LeaderEpoch < 0 || h.LeaderEpoch < epoch:
			return wire.Errorf(wire.FencedLeaderEpoch, "append to %s: the batch has leader epoch %d, the one before it %d", l.ref, h.LeaderEpoch, epoch)
		}
		end, epoch = h.NextOffset(), h.LeaderEpoch
		if len(after) == 0 {
			return nil
		}
		rest = after
	}
}

// plannedWrite describes the next write: the first of the remaining batches, as many as fit into one segment.
type plannedWrite struct {
	bytes int
	next  wire.Offset // offset after the last record
	roll  bool        // the write begins a new segment
}

// planWrite returns which of the batches the next write takes. checkReplicated has validated the batches.
func (l *Log) planWrite(cfg *LogConfig, batches []byte) (plannedWrite, error) {
	room, err := l.activeRoom()
	s := plannedWrite{}
	for rest := batches; err == nil && len(rest) > 0; {
		h, batch, after, _ := record.Next(rest)
		timestamp := l.ageTimestamp(h.MaxTimestamp)
		if !room.fits(cfg, int64(len(batch)), h.NextOffset(), timestamp) {
			if s.bytes > 0 {
				break
			}
			s.roll = true
			room.base, room.size = l.EndOffset(), 0
		}
		if room.size == 0 {
			room.firstTimestamp = timestamp
		}
		room.size += int64(len(batch))
		s.bytes += len(batch)
		s.next = h.NextOffset()
		rest = after
	}
	return s, err
}

// ReadBuffer copies whole batches, for a follower that is far behind. It begins with the batch that contains the given
// offset. If the offset lies in a gap, it begins with the next batch. ReadBuffer returns about maxBytes, but at least
// one batch. It also returns the offset after the last batch, and the leader epoch of this batch. Only batches
// completely below upTo are returned. If there is none, the buffer is nil, and the returned offset is the given one.
func (l *Log) ReadBuffer(offset, upTo wire.Offset, maxBytes int) (b *wire.Buffer, next wire.Offset, epoch wire.LeaderEpoch, err error) {
	generation := l.Generation()
	kept := new(keptBytes)
	defer kept.release()
	records, _, err := l.readRetrying(offset, upTo, maxBytes, true, wire.ReadUncommitted, kept)
	if err != nil || records.Length == 0 {
		return nil, offset, wire.NoEpoch, err
	}
	defer records.Release()
	if b = kept.take(records.Length); b == nil {
		b = wire.NewBuffer(records.Length)
		err = records.ReadInto(b.Bytes)
	}
	l.mu.RLock()
	epochs := l.epochs.starts // not changed in place; if a truncation has replaced the list, wasTruncated returns true
	l.mu.RUnlock()
	if l.wasTruncated(generation) {
		err = l.errTruncating() // the bytes may belong to newer batches
	}
	if err != nil {
		b.Release()
		return nil, offset, wire.NoEpoch, l.clientReadError(offset, err)
	}
	whole, next, epoch, err := l.wholeBatches(b.Bytes, offset, epochs)
	if err != nil {
		b.Release()
		return nil, offset, wire.NoEpoch, err
	}
	b.Bytes = b.Bytes[:whole]
	return b, next, epoch, nil
}

// wholeBatches verifies bytes that were read at an offset, and corrects their leader epochs. It returns the size of the intact
// batches at their beginning, the offset after these batches, and the epoch of the last one.
func (l *Log) wholeBatches(b []byte, offset wire.Offset, epochs []EpochStart) (whole int, next wire.Offset, epoch wire.LeaderEpoch, err error) {
	for rest := b; ; {
		h, batch, after, err := record.Next(rest)
		if err != nil {
			break // the last batch is incomplete
		}
		if !record.VerifyCRC(batch) {
			l.distrust(offset) // the next read finds and reports the damage
			break
		}
		if want := epochAt(epochs, h.LastOffset()); want != wire.NoEpoch && want != h.LeaderEpoch {
			record.SetLeaderEpoch(batch, want) // repairEpoch corrects the file later
			h.LeaderEpoch = want
		}
		whole += len(batch)
		next, epoch, rest = h.NextOffset(), h.LeaderEpoch, after
	}
	if whole == 0 {
		return 0, offset, wire.NoEpoch, wire.Errorf(wire.CorruptMessage, "read %s at %d: the batch has changed since it was verified", l.ref, offset)
	}
	return whole, next, epoch, nil
}
