package storage

import (
	"slices"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// Anchor keeps the records of a log readable as they are, so that a backup can copy them. While a log has an anchor, compaction
// and retention pause. Delete-records still moves the log start, but removes no file.
//
// Clients matter more than a backup, so anchors have no effect on a disk that is nearly full. A compaction may also be just
// about to replace segments. An Anchor notices both, and then fails to read. Any goroutine may use an Anchor.
type Anchor struct {
	Start  wire.Offset // log start offset when the anchor was set
	Purged wire.Offset // tombstones and markers may be missing below this offset

	log               *Log
	epochs            []EpochStart
	generation, swaps uint64
	released          atomic.Bool
}

// anchorsNeedFreePercent is the share of a disk that must be free for anchors to have an effect.
const anchorsNeedFreePercent = 10

// Anchor sets an anchor on the log. It does not wait for the disk. The caller must call Release.
func (l *Log) Anchor() *Anchor {
	l.anchors.Add(1)
	l.mu.RLock()
	defer l.mu.RUnlock()
	return &Anchor{
		Start: l.StartOffset(), Purged: wire.Offset(l.compaction.purged.Load()),
		log: l, epochs: slices.Clone(l.epochs.starts), generation: l.Generation(), swaps: l.swaps.Load(),
	}
}

// Dir returns the directory of the log.
func (h *Anchor) Dir() *Dir { return h.log.dir }

// Release removes the anchor. Only the first call has an effect.
func (h *Anchor) Release() {
	if !h.released.Swap(true) {
		h.log.anchors.Add(-1)
	}
}

// isAnchored returns whether segments must stay because of an Anchor.
func (l *Log) isAnchored() bool {
	if l.anchors.Load() == 0 {
		return false
	}
	total, free, err := l.dir.fsys.Space(l.dir.path)
	return err != nil || l.dir.Writable() && free >= total/100*anchorsNeedFreePercent
}

// EpochAt returns the leader epoch of the record at an offset. It returns wire.NoEpoch for an offset below Start.
func (h *Anchor) EpochAt(offset wire.Offset) wire.LeaderEpoch { return epochAt(h.epochs, offset) }

// AppendTo appends whole batches to b, as Log.ReadBuffer reads them. The offset must be below upTo, which is the end of a batch.
func (h *Anchor) AppendTo(b []byte, offset, upTo wire.Offset, maxBytes int) (_ []byte, next wire.Offset, epoch wire.LeaderEpoch, err error) {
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

// check returns an error if the log no longer has the same records from an offset on as when the anchor was set.
func (h *Anchor) check(offset wire.Offset) error {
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
			"records of %s were deleted or compacted before they were copied; they are kept only while %d %% of the disk are free",
			l.ref, anchorsNeedFreePercent)
	}
	return nil
}
