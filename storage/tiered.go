package storage

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file has what tiered storage needs of a log. The log knows nothing of the store: its start offset is the local
// start, and LogConfig.TierEnd limits its retention.

// AppendStable appends whole, verified batches of one segment to b, as ReadBuffer reads them. It also returns the
// aborted transactions that have records in them. upTo must not be above the last stable offset.
func (l *Log) AppendStable(b []byte, offset, upTo wire.Offset, maxBytes int) ([]byte, []wire.AbortedTransaction, error) {
	generation, before := l.Generation(), len(b)
	records, aborted, err := l.ReadCommitted(offset, upTo, maxBytes, true)
	if err != nil || records.Length == 0 {
		return b, nil, err
	}
	defer records.Release()
	b = slices.Grow(b, records.Length)[:before+records.Length]
	err = records.ReadInto(b[before:])
	epochs := l.Epochs()
	if l.wasTruncated(generation) {
		err = l.errTruncating()
	}
	if err != nil {
		return b[:before], nil, l.clientReadError(offset, err)
	}
	whole, _, _, err := l.wholeBatches(b[before:], offset, epochs)
	return b[:before+whole], aborted, err
}

// SizeBetween returns the size of the batches from one offset up to another, and the number of their segments.
func (l *Log) SizeBetween(from, upTo wire.Offset) (bytes, segments int64, err error) {
	if from = max(from, l.StartOffset()); from >= upTo {
		return 0, 0, nil
	}
	l.mu.RLock()
	all := l.segments[l.segmentIndex(from) : l.segmentIndex(upTo-1)+1]
	first, last := all[0], all[len(all)-1]
	firstSize, lastSize := first.size, last.size
	for _, s := range all[:len(all)-1] {
		bytes += s.size
	}
	l.mu.RUnlock()
	begin, err := l.positionOf(first, from, firstSize)
	if err != nil {
		return 0, 0, l.clientReadError(from, err)
	}
	end, err := l.positionOf(last, upTo, lastSize)
	if err != nil {
		return 0, 0, l.clientReadError(upTo, err)
	}
	return bytes + end - begin, int64(len(all)), nil
}

// positionOf returns the position of the batch with an offset, or the size of the segment if the offset is above it.
func (l *Log) positionOf(s *segment, offset wire.Offset, size int64) (int64, error) {
	switch {
	case offset <= s.base || size == 0:
		return 0, nil
	case offset >= l.EndOffset():
		return size, nil
	}
	f, err := l.openSegment(s)
	if err != nil {
		return 0, err
	}
	defer f.Release()
	position, _, err := l.locate(f, s, offset, size)
	return position, ignoreEOF(err)
}

// SealedBelow returns the end of the segments below an offset that no longer grow.
func (l *Log) SealedBelow(offset wire.Offset) wire.Offset {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return min(l.segments[l.segmentIndex(offset)].base, offset)
}

// ExpiredBelow returns the end of the segments below an offset that a retention with the given limits would remove,
// or 0 if there are none. A negative limit means none.
func (l *Log) ExpiredBelow(offset wire.Offset, age time.Duration, bytes int64, now time.Time) (wire.Offset, error) {
	return l.expiredBelow(offset, &LogConfig{RetentionAge: age, RetentionBytes: bytes}, now)
}

// LocallyExpiredBelow is like ExpiredBelow, for a limit that only moves records to the store.
func (l *Log) LocallyExpiredBelow(offset wire.Offset, age time.Duration, bytes int64, now time.Time) (wire.Offset, error) {
	return l.expiredBelow(offset, &LogConfig{RetentionAge: age, RetentionBytes: bytes, Tiered: true}, now)
}

func (l *Log) expiredBelow(offset wire.Offset, cfg *LogConfig, now time.Time) (wire.Offset, error) {
	for {
		first, _, _, _ := l.segmentAt(0)
		_, end, err := l.countExpired(cfg, now, offset)
		if still, _, _, _ := l.segmentAt(0); still == first { // otherwise the indexes of the segments have shifted
			return end, err
		}
	}
}

// RetentionEnd returns the end of the segments that ApplyRetention would remove, or 0. Only the appender may call it.
func (l *Log) RetentionEnd(now time.Time, highWatermark wire.Offset) (end wire.Offset) {
	if n, _ := l.countDue(now, highWatermark); n > 0 {
		_, _, end, _ = l.segmentAt(n - 1)
	}
	return end
}

// ProducersAt is like RecoverProducers, for the state at an offset. Any goroutine may call it at any time. Without
// a snapshot, load gets nil, and the replay begins with the first segment.
func (l *Log) ProducersAt(offset wire.Offset, load func([]wire.ProducerBatch), replay func(record.Header, *record.Marker)) error {
	generation := l.Generation()
	first, _, _, _ := l.segmentAt(0)
	from, producers, err := l.newestSnapshot(offset)
	if err != nil {
		return err
	}
	load(producers)
	err = l.replay(from, offset, func(_ *segment, h *record.Header, m *record.Marker) { replay(*h, m) })
	now, _, _, _ := l.segmentAt(0)
	removed := offset < now.base || from < now.base || producers == nil && now != first
	if err == nil && (removed || l.wasTruncated(generation)) {
		return errChanged
	}
	return err
}

// keepProducers requests a snapshot if a tiered log has dropped segments, and has none at its new first segment. A
// crash can lose that snapshot, and a truncation begins a segment without one.
func (l *Log) keepProducers(dropped []*segment) {
	if len(dropped) > 0 && l.opened.Load() && l.lacksFirstSnapshot() {
		l.snapshotProducers(l.EndOffset())
	}
}

// writeRequestedSnapshots writes the snapshots of a tiered log that wait for the next tick. Once the log start is durable, a recovery
// cannot read the producers from the segments before it. The caller holds l.saving.
func (l *Log) writeRequestedSnapshots() error {
	if !l.config.Load().Tiered {
		return nil
	}
	for _, job := range l.dir.keeper.takeSnapshots(l) {
		if err := l.writeSnapshotLocked(job.offset, job.producers()); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) lacksFirstSnapshot() bool {
	first, _, _, _ := l.segmentAt(0)
	_, written := l.snapshotBelow(first.base)
	return l.config.Load().Tiered && first.base > 0 && !written
}

// AwaitSnapshot waits until the snapshot at the first segment of a tiered log is written, if one was requested. Local
// retention can remove the batches before it sooner than the keeper writes it.
func (l *Log) AwaitSnapshot() {
	if l.lacksFirstSnapshot() {
		l.dir.keeper.tick()
	}
}

// EncodeProducers returns the state of producers in the format of a snapshot file, for RequestReset. It leaves out the
// append times, which are those of another broker, and could double the size of the message.
func EncodeProducers(producers []wire.ProducerBatch) string {
	return string(encodeProducers(producers))
}

// RequestReset is like RequestTruncate with reset, but the empty log has the given producers. They are durable before
// the empty log exists, since no batch of this log could restore them.
func (l *Log) RequestReset(to wire.Offset, producers string) {
	l.requestTruncate(&truncateRequest{to: max(to, 0), reset: true, producers: producers})
}

// producersFile returns the name of the snapshot at the start of a log that was reset.
func (t *truncation) producersFile() string { return t.log.file(t.end, snapshotSuffix) }

// planProducers writes the producers of a reset under a temporary name, while a full disk can still cancel the reset.
func (t *truncation) planProducers() error {
	if t.producers == "" {
		return nil
	}
	return writeFileAtomically(t.log.dir.fsys, t.producersFile()+disk.TmpSuffix, []byte(t.producers), disk.Durably)
}

// installProducers durably gives that file its name, once the old snapshots are gone.
func (t *truncation) installProducers() error {
	l := t.log
	if t.producers == "" {
		return nil
	}
	if err := l.dir.fsys.Rename(t.producersFile()+disk.TmpSuffix, t.producersFile()); err != nil {
		return err
	}
	l.mu.Lock()
	l.snapshots = []wire.Offset{t.end}
	l.mu.Unlock()
	return l.dir.fsys.SyncDir(l.path)
}
