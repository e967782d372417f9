package storage

import (
	"slices"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// Hold keeps the records of a log readable as they are, so that a backup can copy them. While a log has a hold, compaction
// and retention pause. Delete-records still moves the log start, but removes no file.
//
// Clients matter more than a backup, so holds have no effect on a disk that is nearly full. A compaction may also be just
// about to replace segments. A Hold notices both, and then fails to read. Any goroutine may use a Hold.
type Hold struct {
	Start  wire.Offset // log start offset when the hold began
	Purged wire.Offset // tombstones and markers may be missing below this offset

	log               *Log
	epochs            []EpochStart
	generation, swaps uint64
	released          atomic.Bool
}

// holdsNeedFreePercent is the share of a disk that must be free for holds to have an effect.
const holdsNeedFreePercent = 10

// Hold begins a hold. It does not wait for the disk. The caller must call Release.
func (l *Log) Hold() *Hold {
	l.holds.Add(1)
	l.mu.RLock()
	defer l.mu.RUnlock()
	return &Hold{
		Start: l.StartOffset(), Purged: wire.Offset(l.compaction.purged.Load()),
		log: l, epochs: slices.Clone(l.epochs.starts), generation: l.Generation(), swaps: l.swaps.Load(),
	}
}

// Dir returns the directory of the log.
func (h *Hold) Dir() *Dir { return h.log.dir }

// Release ends the hold. Only the first call has an effect.
func (h *Hold) Release() {
	if !h.released.Swap(true) {
		h.log.holds.Add(-1)
	}
}

// isHeld returns whether segments must stay because of a Hold.
func (l *Log) isHeld() bool {
	if l.holds.Load() == 0 {
		return false
	}
	total, free, err := l.dir.fsys.Space(l.dir.path)
	return err != nil || l.dir.Writable() && free >= total/100*holdsNeedFreePercent
}

// EpochAt returns the leader epoch of the record at an offset. It returns wire.NoEpoch for an offset below Start.
func (h *Hold) EpochAt(offset wire.Offset) wire.LeaderEpoch { return epochAt(h.epochs, offset) }

// AppendTo appends whole batches to b, as Log.ReadBuffer reads them. The offset must be below upTo, which is the end of a batch.
func (h *Hold) AppendTo(b []byte, offset, upTo wire.Offset, maxBytes int) (_ []byte, next wire.Offset, epoch wire.LeaderEpoch, err error) {
	l, before := h.log, len(b)
	if err := h.check(offset); err != nil {
		return b, offset, wire.NoEpoch, err
	}
	records, err := l.readSegment(l.viewAt(offset, upTo), offset, maxBytes, true)
	if err == nil {
		b = slices.Grow(b, records.Length)[:before+records.Length]
		if records.Length > 0 {
			err = records.ReadInto(b[before:])
		}
		records.Release()
	}
	if changed := h.check(offset); changed != nil {
		return b[:before], offset, wire.NoEpoch, changed
	}
	if err != nil {
		return b[:before], offset, wire.NoEpoch, l.clientReadError(offset, err)
	}
	whole, next, epoch, err := l.wholeBatches(b[before:], offset, h.epochs)
	return b[:before+whole], next, epoch, err
}

// check returns an error if the log no longer has the same records from an offset on as when the hold began.
func (h *Hold) check(offset wire.Offset) error {
	l := h.log
	l.mu.RLock()
	removed := offset < l.segments[0].base
	l.mu.RUnlock()
	switch {
	case l.closed.Load():
		return l.errClosed()
	case l.wasTruncated(h.generation):
		return l.errTruncating()
	case removed || l.swaps.Load() != h.swaps:
		return wire.Errorf(wire.KafkaStorageError,
			"records of %s were deleted or compacted before they were copied; they are kept only while %d %% of the disk are free", l.ref, holdsNeedFreePercent)
	}
	return nil
}
