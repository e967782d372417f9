package storage

import (
	"errors"
	"io"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// recovery finds the end of a log after a crash of the process or the machine. All batches below the checkpointed
// recovery point were synced, so recovery does not check them. It checks every batch above the recovery point, up to
// the first invalid one. If this batch is a torn tail, which means an unfinished write, recovery truncates the log there.
// Otherwise the log is damaged, and opens only with LogConfig.Salvage. The rules for this decision are in
// cluster/decisions/0002-torn-tail-or-corruption.md. If a crash interrupts recovery, the next recovery repeats all steps.
type recovery struct {
	l            *Log
	durable      wire.Offset // recovery point, but at least the base offset of the first segment
	checkpointed wire.Offset // recovery point
	// sameBoot is set if the log was created or recovered after the last start of the machine and the last mount of the
	// volume. Since then, no unsynced data was lost, unless a write to the disk failed.
	sameBoot  bool
	truncated bool // the end of the log was removed
	epochs    epochReader
}

// recover loads the log from its directory. No other goroutine uses the log yet.
func (l *Log) recover(durable, start wire.Offset, sameBoot bool) error {
	if err := l.list(); err != nil {
		return err
	}
	if err := l.loadLossMarker(); err != nil {
		return err
	}
	durable, damaged, err := l.handleSavedDamage(durable, start)
	if err == nil && l.LostDurable() {
		err = l.listAside()
	}
	if err != nil {
		return err
	}
	// If recovery finds more damage, it truncates the log there. So afterwards the log has only the damage that
	// handleSavedDamage has returned.
	defer func() { l.damage.load(damaged) }()
	if len(l.segments) == 0 {
		if durable > 0 {
			if err := l.reportShort(newSegment(0), 0, 0, errNoSegments); err != nil {
				return err
			}
		}
		l.segments = []*segment{newSegment(0)}
		return l.removeSnapshots(func(offset wire.Offset) bool { return offset > 0 })
	}
	r := recovery{l: l, durable: max(durable, l.segments[0].base), checkpointed: durable, sameBoot: sameBoot}
	// If a segment ends at the recovery point, the scan begins with that segment. It may have been sealed after the
	// last checkpoint, and then its index files may be incomplete.
	first := l.segmentIndex(max(r.durable-1, l.segments[0].base))
	firstEpoch, verified, epochsErr := l.loadEpochs(r.durable)
	if start, err = r.findStart(start, firstEpoch.StartOffset, verified); err != nil {
		return err
	}
	r.epochs.log = l
	// Do not read the segments below the log start. A power cut can undo the removal of some of these segments and not
	// of others. So a gap between these segments does not mean that the log is damaged.
	first = max(first, l.segmentIndex(start))
	end, err := r.scan(first)
	if err != nil {
		return err
	}
	if end < r.durable {
		// If scan has truncated the log, it has also reported the loss.
		if !r.truncated {
			if err := l.reportShort(l.active(), l.active().size, end, errEndMissing); err != nil {
				return err
			}
		}
		r.durable = end
		l.epochs.truncate(end)
	}
	start = max(start, l.segments[0].base, r.confirmedStart(firstEpoch, verified, end))
	l.start.Store(int64(min(start, end)))
	l.end.Store(int64(end))
	l.flushed.Store(int64(r.durable))
	l.synced.Store(int64(r.durable))
	l.flushedSize = -1
	if end == r.durable {
		l.flushedSize = l.active().size
	}
	// Snapshots of the producers' state above the log end describe lost batches. The log may get other batches at these offsets.
	if err := l.removeSnapshots(func(offset wire.Offset) bool { return offset > end }); err != nil {
		return err
	}
	if r.epochs.damaged {
		for _, s := range l.segments {
			s.trust = trust{} // so that readers check all batches again, and find those with a wrong epoch
		}
	}
	if err := l.completeEpochs(r.durable, verified, epochsErr); err != nil {
		return err
	}
	return l.dropBelowStart()
}

// scan reads all segments from segments[first] on, and returns the end of the log.
func (r *recovery) scan(first int) (end wire.Offset, err error) {
	l := r.l
	for i := first; i < len(l.segments); i++ {
		s := l.segments[i]
		// The only replica keeps the segments after a missing one. Readers get an error for the offsets between them.
		keepsGap := s.base > end && s.base <= r.durable && !l.config.Load().Salvage
		if i > first && keepsGap {
			_ = l.corruption(newSegment(end), 0, end, errMissing) // logs and counts the damage
		} else if i > first && s.base != end {
			// Each segment must begin where the segment before it ends. But a power cut can lose batches above the
			// recovery point, and leave a later segment.
			if s.base > end && s.base > r.durable && !r.sameBoot {
				return end, r.removeSegments(i, end)
			}
			err := l.reportLoss(s, 0, end, errors.New("the segment does not begin where the one before it ends"))
			if err == nil {
				r.truncated, err = true, l.setAside(i, end, damagedSuffix)
			}
			return end, err
		}
		if end, err = r.scanSegment(i); err != nil {
			return 0, err
		}
		if r.truncated {
			return end, nil
		}
		if i < len(l.segments)-1 {
			s.indexes.addTime()
			l.unindexed = append(l.unindexed, s)
		}
	}
	return end, nil
}

// scanSegment reads a segment, beginning at its last index entry below the recovery point.
func (r *recovery) scanSegment(i int) (end wire.Offset, err error) {
	l, s := r.l, r.l.segments[i]
	f, err := l.openSegment(s)
	if err != nil {
		return 0, err
	}
	defer f.Release()
	var entry indexEntry
	s.indexes, entry = l.loadIndexesBelow(s, r.durable)
	w := l.walk(f, s, s.size, scanWindow)
	defer w.close()
	if w.skipToEntry(entry) != nil {
		s.indexes = newIndexes()
		l.dir.keeper.reindex(l, s)
	}
	checkedFrom := int64(-1)
	for {
		reached := w.pos
		h, err := r.read(w)
		if errors.Is(err, io.EOF) {
			break
		}
		if isReadError(err) {
			return 0, err
		}
		if err != nil {
			if err := r.handleInvalid(i, f, w, &h, err); err != nil {
				return 0, err
			}
			if w.pos < reached {
				return r.scanSegment(i) // scan again, because the indexes include the removed batch
			}
			break
		}
		if h.LastOffset() >= r.durable && checkedFrom < 0 {
			checkedFrom = w.pos
		}
		s.indexes.add(&h, s.base, w.pos, l.config.Load().IndexIntervalBytes)
		if h.LastOffset() >= r.durable {
			r.epochs.read(&h)
			l.compaction.noteGap(w.next, &h)
		}
		s.noteRemnant(&h)
		if ofTransaction(&h) {
			l.noteTransaction(s)
		}
		w.advance(&h)
	}
	if checkedFrom >= 0 {
		s.trust.add(checkedFrom, s.size, l.dir.cfg.Now)
		if err := rewrite(f, checkedFrom, s.size); err != nil && !isTemporary(err) {
			return 0, err
		}
	}
	if w.next > r.durable {
		if l.markDirty(s, f) {
			f.retain()
		}
		l.dirDirty = true
	}
	return w.next, nil
}

// read returns the header of the walker's current batch, or the reason why the batch cannot stay in the log.
func (r *recovery) read(w *walker) (record.Header, error) {
	h, err := w.header()
	if err == nil && h.LastOffset() >= r.durable {
		err = w.verify(&h)
	}
	if err == nil {
		err = r.checkLast(w, &h)
	}
	return h, err
}

// rewrite writes part of a file again to the same place. After a failed sync, the bytes may be only in the page cache.
// The kernel writes them to the disk only if a program writes them again.
func rewrite(f *openFile, from, to int64) error {
	window := windows.Get().(*[scanWindow]byte)
	defer windows.Put(window)
	for at := from; at < to; at += scanWindow {
		chunk := window[:min(scanWindow, to-at)]
		if err := disk.ReadFull(f, chunk, at); err != nil {
			return err
		}
		if _, err := f.WriteAt(chunk, at); err != nil {
			return err
		}
	}
	return nil
}

// handleInvalid truncates the log at an invalid batch. It returns an error if the batch is damaged rather than torn,
// unless LogConfig.Salvage allows the loss.
func (r *recovery) handleInvalid(i int, f *openFile, w *walker, h *record.Header, reason error) error {
	l, s := r.l, r.l.segments[i]
	if errors.Is(reason, errUnconfirmed) {
		return r.removeUnconfirmed(f, w)
	}
	damaged := w.next < r.durable
	if !damaged && r.sameBoot {
		torn, err := r.isTornByKill(i, f, w, h, reason)
		if err != nil {
			return err
		}
		damaged = !torn && !writeBackFailed(f)
	}
	if damaged {
		report := l.reportLoss
		if short, err := r.endsShort(i, f, w, h, reason); err != nil {
			return err
		} else if short {
			report = l.reportShort
		}
		err := report(s, w.pos, w.next, reason)
		if err == nil {
			err = l.setAside(i+1, w.next, damagedSuffix)
		}
		if err == nil {
			err = l.copyTail(s, f, w.pos, damagedSuffix)
		}
		if err != nil {
			return err
		}
	}
	if err := r.removeSegments(i+1, w.next); err != nil {
		return err
	}
	if !damaged {
		l.dir.log.Info("torn tail truncated: its write was never finished", "topic", l.ref.Topic, "partition", l.ref.Partition,
			"file", l.file(s.base, logSuffix), "offset", w.next, "from", w.pos, "to", s.size, "err", inWords(reason))
	}
	r.truncated = true
	return l.truncateSegment(s, f, w.pos, w.next)
}

// truncateSegment truncates the last segment at a position. The log then ends at the given offset. truncateSegment
// syncs the file. Otherwise, after a power cut, some of the removed bytes could follow newly appended batches.
func (l *Log) truncateSegment(s *segment, f *openFile, position int64, end wire.Offset) error {
	err := f.Truncate(position)
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		l.dir.fail(l.wrap("truncate", end, err))
		return err
	}
	l.size.Add(position - s.size)
	s.size = position
	return nil
}

// writeBackFailed returns whether the kernel failed to write pages of the file to the disk, and has not reported this
// error yet. The error is still unreported if the process that wrote the pages was killed before its next sync.
func writeBackFailed(f *openFile) bool {
	err := f.Sync()
	return err != nil && !isTemporary(err)
}

// isTornByKill returns whether an invalid batch counts as a write that a kill has interrupted. Such a batch is the last one of the log,
// and only its end is missing. In the only replica of a partition, every invalid last batch counts as torn. Otherwise the partition
// would stay offline, because no other replica can repair the log.
func (r *recovery) isTornByKill(i int, f *openFile, w *walker, h *record.Header, reason error) (bool, error) {
	s := r.l.segments[i]
	for _, later := range r.l.segments[i+1:] {
		if later.size > 0 {
			return false, nil
		}
	}
	if errors.Is(reason, errOverlap) && w.pos == 0 && int64(h.Size()) >= s.size {
		// The only batch begins below the offset in the file name. startInside (start_inside.go) writes such a batch, and
		// then renames the file. The crash came before the rename, so this is a torn tail.
		return true, nil
	}
	switch cut, err := isCutShort(w, h, reason); {
	case err != nil:
		return false, err
	case !cut && r.l.config.Load().Salvage:
		return false, nil
	case cut && (errors.Is(reason, record.ErrTruncated) || h.BaseOffset == w.next):
		return true, nil // nothing suggests damage; a search could mistake the value of a record for a later batch
	}
	// Either the log has no other replica, or the batch follows a gap, so that its header may be damaged. Later batches decide.
	_, _, found, err := record.Find(f, w.pos+1, s.size, func(h record.Header) bool {
		return h.BaseOffset >= w.next && h.LastOffset()-s.base <= 1<<31-1 && h.LeaderEpoch >= w.epoch
	})
	return !found, err
}

// removeSegments removes the segments from index i on. They lie above the recovery point, so their batches are not
// known to be durable.
func (r *recovery) removeSegments(i int, end wire.Offset) error {
	l := r.l
	r.truncated = true
	if i >= len(l.segments) {
		return nil
	}
	var names []string
	for _, s := range l.segments[i:] {
		l.dir.log.Info("segment removed: a crash lost unsynced batches before it", "topic", l.ref.Topic, "partition", l.ref.Partition,
			"file", l.file(s.base, logSuffix), "offset", end, "bytes", s.size)
		l.evictFiles(s)
		l.size.Add(-s.size)
		names = append(names, offsetFiles(s.base, segmentSuffixes)...)
	}
	l.segments = l.segments[:i]
	return l.removeFiles(names)
}
