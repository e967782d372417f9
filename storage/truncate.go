package storage

import (
	"os"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// A follower truncates its log where it differs from the leader's log:
//
//	appender   RequestTruncate .... appends are refused ........ appends are accepted; Truncated is called
//	truncator       '-> plan: find the last batch that stays
//	                    lower: durably lower the checkpointed offsets that are above the new end; mark the journal
//	                    publish: readers see the new end
//	                    remove the later segments, newest first; truncate the last one that stays; sync
//
// After a crash at any step, recovery can open the log. The log then has no gap: it has all records that should stay,
// and perhaps some of the next ones. After the truncation, the flushed offset is not above the new end.
//
// New bytes never overwrite old ones: the truncated segment is sealed, and the next append begins a new segment file.
// So a reader that still uses the truncated segment finds the old bytes or the end of the file. A reader that has
// opened a removed file can read it to its end.

// truncateRequest holds the arguments of RequestTruncate.
type truncateRequest struct {
	to        wire.Offset
	reset     bool
	producers string // see RequestReset
}

// RequestTruncate makes the truncator remove all batches that have a record at or above an offset. If reset is true, the log
// loses all its records, and starts at the offset. Until the truncation has ended, appends and changes of the log start
// are refused, and RequestSync does nothing. LogConfig.Truncated then receives the outcome. Producer snapshots above the
// new end are removed too. So a later call of RecoverProducers restores the state of the producers at the new end.
func (l *Log) RequestTruncate(to wire.Offset, reset bool) {
	l.requestTruncate(&truncateRequest{to: max(to, 0), reset: reset})
}

func (l *Log) requestTruncate(request *truncateRequest) {
	l.requested = -1
	l.truncating.Store(true)
	l.mu.Lock()
	l.truncateRequest = request
	l.mu.Unlock()
	l.dir.syncer.request(l)
}

// wasTruncated returns whether the log is being truncated, or was truncated since Generation returned the given number.
// Each truncation changes that number.
func (l *Log) wasTruncated(generation uint64) bool {
	return l.truncating.Load() || l.Generation() != generation
}

// truncation is the state of one truncation.
type truncation struct {
	truncateRequest
	log *Log
	err error

	segments []*segment       // segments before the truncation
	start    wire.Offset      // log start before the truncation
	keep     int              // number of segments that stay
	position int64            // number of bytes that stay in the last of these segments
	end      wire.Offset      // end of the log after the truncation
	epoch    wire.LeaderEpoch // leader epoch of the last batch that stays

	// These fields are set only if the last segment that stays gets shorter.
	file    *openFile
	indexes indexes
	entry   indexEntry // last entry that stays in the .index file
}

// truncate carries out truncations. Meanwhile it blocks the keeper, the goroutine that writes indexes and checkpoints.
// Otherwise the keeper could raise the recovery points that truncate has just lowered, and write indexes of segments that
// truncate is about to remove.
func (d *Dir) truncate(truncations []*truncation) {
	d.keeper.ticking.Lock()
	defer d.keeper.ticking.Unlock()
	eachInParallel(truncations, func(t *truncation) {
		t.start = t.log.StartOffset()
		if t.log.closed.Load() {
			// The log was closed while the truncation waited. A new log may have the same name by now.
			t.err = t.log.errClosed()
		} else if t.err = t.plan(); d.Err() != nil {
			t.err = d.errOffline()
		}
	})
	err := d.lowerCheckpoints(truncations)
	eachInParallel(truncations, func(t *truncation) {
		switch {
		case t.err != nil && t.log.abandoned.Load():
			t.err = t.log.errClosed() // the files of a deleted log are missing, but the disk has not failed
		case t.err != nil:
			t.err = t.log.writeError("truncate", t.to, t.err)
		case err != nil:
			t.log.start.Store(int64(t.start))
			t.err = t.log.writeError("truncate", t.to, err)
		default:
			t.err = t.apply()
		}
	})
}

// plan finds the last batch that stays. If none stays, plan also creates a file for an empty segment. If plan fails, the
// log is unchanged.
func (t *truncation) plan() error {
	l := t.log
	l.mu.RLock()
	t.segments = l.segments
	l.mu.RUnlock()
	if !t.reset && t.to >= l.EndOffset() {
		t.keep, t.position, t.end = len(t.segments), l.active().size, l.EndOffset()
		return nil
	}
	t.end = t.to
	if !t.reset {
		if err := t.planLast(); err != nil {
			return err
		}
	}
	if t.keep > 0 {
		return nil
	}
	if err := t.planProducers(); err != nil {
		return err
	}
	f, err := l.dir.fsys.OpenFile(t.firstFile()+disk.TmpSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	return f.Close()
}

// firstFile returns the name of the only .log file after a truncation that removes all batches.
func (t *truncation) firstFile() string { return t.log.file(t.end, logSuffix) }

// planLast finds the last batch that lies completely below the requested offset. In a compacted log this batch may end
// far below the offset, in any earlier segment. The log then ends where the batch ends, because recovery would find the
// same end.
func (t *truncation) planLast() error {
	for i := len(t.segments) - 1; i >= 0; i-- {
		s := t.segments[i]
		if s.base >= t.to || s.size == 0 && i > 0 {
			continue
		}
		position, end, epoch, err := t.log.endBelow(s, t.to)
		if err != nil {
			return err
		}
		if position > 0 {
			t.keep, t.position, t.end, t.epoch = i+1, position, end, epoch
			return nil
		}
		t.end = s.base
	}
	return nil
}

// endBelow finds the last batch of a segment that lies completely below an offset. It returns the position and the
// offset at the end of this batch, and the leader epoch of the batch. The position is 0 if there is no such batch.
func (l *Log) endBelow(s *segment, to wire.Offset) (int64, wire.Offset, wire.LeaderEpoch, error) {
	f, err := l.openSegment(s)
	if err != nil {
		return 0, 0, 0, err
	}
	defer f.Release()
	// Ignore errors of the index: they may come from an unreadable batch above the offset. The walker then begins with the
	// first batch of the segment.
	entry, _ := l.indexBelow(s, to-1)
	w := l.walk(f, s, s.size, lookupWindow)
	defer w.close()
	_ = w.skipToEntry(entry)
	h, err := w.header()
	for err == nil && h.LastOffset() < to {
		w.advance(&h)
		h, err = w.header()
	}
	if err != nil {
		err = l.walkError(s, w, err)
	}
	return w.pos, w.next, w.epoch, err
}

// lowerCheckpoints durably lowers all checkpointed offsets that are above the new ends of the logs, and marks their entries in the journal.
func (d *Dir) lowerCheckpoints(truncations []*truncation) error {
	lowering := uint64(0)
	for _, t := range truncations {
		if t.err == nil {
			lowering = max(lowering, d.lowerOffsets(t), d.journal.mark(t.log.name))
		}
	}
	return d.writeLowering(lowering)
}

// lowerOffsets lowers the offsets of a log in memory, and returns the number of the log's last lowering. That may be an earlier one, if
// an earlier attempt has lowered the offsets and then failed to write them.
func (d *Dir) lowerOffsets(t *truncation) uint64 {
	l, recovery, due := t.log, t.end, uint32(0)
	if t.keep == 0 {
		recovery = 0 // a crash may leave no segment, which counts as damage if the recovery point is above 0
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.partitions[l.ref.name()]
	if p == nil || p.log != l {
		return 0 // the log was deleted meanwhile
	}
	if p.recovery > recovery {
		p.recovery = recovery
		due |= dueRecovery
	}
	if l.hw.Load() > int64(t.end) {
		l.hw.Store(int64(t.end))
		due |= dueWatermarks
	}
	if l.start.Load() > int64(t.end) {
		l.start.Store(int64(t.end))
		due |= dueStarts
	}
	if l.compaction.lowerCleaned(t.end) {
		due |= dueCleaned
	}
	if due != 0 {
		p.lowering = d.noteLowering(due)
	}
	return p.lowering
}

// report allows appends again, unless another truncation is waiting. Then it sends the outcome to LogConfig.Truncated.
func (t *truncation) report() {
	l := t.log
	l.mu.Lock()
	if l.truncateRequest == nil {
		l.truncating.Store(false)
	}
	outcome := Truncated{
		Generation: l.Generation(), Start: l.StartOffset(), End: l.EndOffset(), Flushed: l.FlushedOffset(),
		LastEpoch: l.epochs.last(), Err: t.err,
	}
	l.mu.Unlock()
	if cfg := l.config.Load(); cfg.Truncated != nil && !l.closed.Load() {
		cfg.Truncated(outcome)
	}
}
