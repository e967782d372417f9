package storage

import (
	"sort"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// RecoverProducers restores the state of the producers. It calls load with a valid snapshot. Then it calls replay
// for each later batch that has a producer id, in order. The argument h is the header of the batch, and m is the
// transaction marker of a control batch. m is nil for other batches, and if compaction has removed the marker. If there
// is no valid snapshot, RecoverProducers does not call load, and calls replay for all batches.
//
// The caller may use any goroutine, but must not append meanwhile. It may call RecoverProducers again after a
// truncation.
//
// replay gets all markers above the checkpointed high watermark, even if there is a newer snapshot. The caller needs these
// markers to compute the last stable offset. This offset cannot pass a transaction until the transaction's marker is below the high
// watermark.
func (l *Log) RecoverProducers(load func([]wire.ProducerBatch), replay func(h record.Header, m *record.Marker)) error {
	l.transacting.Lock()
	defer l.transacting.Unlock()
	swaps, generation := l.swaps.Load(), l.Generation()
	from, producers, err := l.snapshotForReplay()
	if err != nil {
		return err
	}
	if producers != nil {
		l.completeAppendTimes(from, producers)
		load(producers)
	}
	read := transactionsRead{from: from, open: openIn(producers)}
	err = l.replay(from, l.EndOffset(), func(s *segment, h *record.Header, m *record.Marker) {
		read.add(s, h, m)
		replay(*h, m)
	})
	if err == nil {
		l.setTransactions(&read, swaps, generation)
	}
	return err
}

// snapshotForReplay returns the snapshot of the producers after which the log must be replayed. This is usually the
// newest valid snapshot. An older one is needed only if there is a marker between the high watermark and the newest
// snapshot.
func (l *Log) snapshotForReplay() (wire.Offset, []wire.ProducerBatch, error) {
	from, producers, err := l.newestSnapshot(l.EndOffset())
	committed := l.CheckpointedHighWatermark()
	if err != nil || from <= committed {
		return from, producers, err
	}
	marked := false
	err = l.replay(committed, from, func(_ *segment, _ *record.Header, m *record.Marker) { marked = marked || m != nil })
	if err != nil || !marked {
		return from, producers, err
	}
	return l.newestSnapshot(committed)
}

// newestSnapshot returns the newest valid snapshot that is not above upTo. If there is none, it returns the first offset to replay,
// and nil. newestSnapshot also removes unreadable snapshots.
func (l *Log) newestSnapshot(upTo wire.Offset) (wire.Offset, []wire.ProducerBatch, error) {
	for {
		offset, ok := l.snapshotBelow(upTo)
		if !ok && l.config.Load().Tiered { // the batches below the local start are not deleted, and a producer may still repeat them
			first, _, _, _ := l.segmentAt(0)
			return first.base, nil, nil
		}
		if !ok {
			return l.StartOffset(), nil, nil
		}
		producers, err := l.readSnapshot(offset)
		if err == nil {
			return offset, producers, nil
		}
		l.dir.log.Warn("unreadable producer snapshot removed", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", offset, "err", err)
		if err := l.removeSnapshots(func(o wire.Offset) bool { return o == offset }); err != nil {
			return 0, nil, err
		}
	}
}

// snapshotBelow returns the offset of the newest snapshot that is not above upTo. A snapshot below the first segment is
// useless: the log no longer has the first batches after the snapshot. One of these batches may be the marker of a transaction that
// is open in the snapshot.
func (l *Log) snapshotBelow(upTo wire.Offset) (wire.Offset, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	i := sort.Search(len(l.snapshots), func(i int) bool { return l.snapshots[i] > upTo })
	if i == 0 || l.snapshots[i-1] < l.segments[0].base {
		return 0, false
	}
	return l.snapshots[i-1], true
}

func (l *Log) readSnapshot(offset wire.Offset) ([]wire.ProducerBatch, error) {
	content, err := disk.ReadFile(l.dir.fsys, l.file(offset, snapshotSuffix), maxSnapshotBytes)
	if err != nil {
		return nil, err
	}
	entries, err := parseProducers(content)
	return applyTimeEntries(entries), err
}

// replay reads the batches between two offsets, and calls fn for each batch with a producer id. fn gets the segment, the
// header of the batch, and its transaction marker or nil. If compaction replaces segments meanwhile, replay continues with the new
// segments.
func (l *Log) replay(from, upTo wire.Offset, fn func(*segment, *record.Header, *record.Marker)) error {
	for from < upTo {
		swaps := l.swaps.Load()
		l.mu.RLock()
		i := l.segmentIndex(from)
		s, size, last, next := l.segments[i], l.segments[i].size, i == len(l.segments)-1, l.EndOffset()
		if !last {
			next = l.segments[i+1].base
		}
		l.mu.RUnlock()
		if size > 0 {
			reached, err := l.replaySegment(s, size, from, upTo, fn)
			from = max(from, reached)
			if err != nil && l.swaps.Load() != swaps && !l.closed.Load() {
				continue
			}
			if err != nil {
				return err
			}
		}
		switch {
		case last:
			return nil
		case max(from, s.base, l.StartOffset()) >= min(next, upTo):
			from = max(from, next)
		case l.swaps.Load() == swaps:
			return l.corruption(s, size, from, errEnds) // the missing batches may have markers
		}
	}
	return nil
}

// replaySegment replays one segment, and returns the offset after the last batch that it has read.
func (l *Log) replaySegment(
	s *segment, size int64, from, upTo wire.Offset, fn func(*segment, *record.Header, *record.Marker),
) (reached wire.Offset, err error) {
	f, err := l.openSegment(s)
	if err != nil {
		return from, err
	}
	defer f.Release()
	position, first, err := l.locate(f, s, from, size)
	if err != nil {
		return from, ignoreEOF(err)
	}
	w := l.walk(f, s, size, scanWindow)
	defer w.close()
	w.skipTo(position, first.BaseOffset)
	for {
		h, err := w.header()
		var m *record.Marker
		if err == nil && h.BaseOffset < upTo && h.Control() {
			m, err = w.marker(&h)
		}
		if err != nil {
			return max(from, w.next), l.walkError(s, w, err)
		}
		if h.BaseOffset >= upTo {
			return upTo, nil
		}
		if h.HasProducer() && h.LastOffset() >= from {
			fn(s, &h, m)
		}
		w.advance(&h)
	}
}
