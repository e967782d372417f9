package storage

import (
	"math"
	"path/filepath"
	"sync/atomic"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// compactionProgress is what a log remembers from one compaction to the next. Only its methods change it. Any goroutine may
// read the atomic fields.
type compactionProgress struct {
	cleaned   atomic.Int64 // below this offset no key has more than one record
	purged    atomic.Int64 // tombstones or markers may be missing below this offset; see compact_purged.go
	keepFrom  atomic.Int64 // first offset whose tombstone or marker must not expire; see Log.KeepDeletions
	held      atomic.Int64 // end of the expired tombstones and markers that compaction kept because of keepFrom, exclusive
	horizon   atomic.Int64 // latest expiry of a tombstone or transaction marker that compaction kept, ms; record.NoTimestamp: none
	notBefore atomic.Int64 // earliest time of the next compaction, ms; see cleaner.go

	saved compactionState // content of compactionFile; Log.saving guards it
}

// load sets the offsets after recovery. It does not lower the purged offset, which noteGap may have raised already.
func (p *compactionProgress) load(saved compactionState, cleaned, purged wire.Offset) {
	p.saved = saved
	p.keepFrom.Store(math.MaxInt64)
	p.cleaned.Store(int64(cleaned))
	p.purged.Store(max(p.purged.Load(), int64(purged)))
}

// state returns the content that compactionFile should have.
func (p *compactionProgress) state() compactionState {
	return compactionState{wire.Offset(p.cleaned.Load()), wire.Offset(p.purged.Load())}
}

// save durably writes compactionFile in the log's directory, if its content has changed. The caller holds Log.saving.
func (p *compactionProgress) save(fsys disk.FS, dir string) error {
	state := p.state()
	if state == p.saved {
		return nil
	}
	err := writeFileAtomically(fsys, filepath.Join(dir, compactionFile), state.encode(), disk.Durably)
	if err == nil {
		p.saved = state
	}
	return err
}

// raiseCleaned moves the cleaned offset up after a compaction, and returns whether it has moved. The caller holds keeper.ticking.
func (p *compactionProgress) raiseCleaned(to wire.Offset) bool {
	if p.cleaned.Load() >= int64(to) {
		return false
	}
	p.cleaned.Store(int64(to))
	return true
}

// lowerCleaned moves the cleaned offset down for a truncation, and returns whether it has moved. The caller holds keeper.ticking.
func (p *compactionProgress) lowerCleaned(to wire.Offset) bool {
	if p.cleaned.Load() <= int64(to) {
		return false
	}
	p.cleaned.Store(int64(to))
	return true
}

// keepDeletions implements Log.KeepDeletions.
func (p *compactionProgress) keepDeletions(from wire.Offset) (purged wire.Offset) {
	p.keepFrom.Store(int64(from))
	return wire.Offset(p.purged.Load())
}

// raisePurged moves the purged offset up, before compaction removes tombstones or markers below the given offset. If a
// follower needs some of them, raisePurged leaves the purged offset as it was, and returns false. The caller holds Log.mu.
func (p *compactionProgress) raisePurged(to wire.Offset) (allowed bool) {
	// keepDeletions writes keepFrom and then reads purged. With the opposite order here, one of the two sees the other's value.
	before := p.purged.Load()
	p.purged.Store(max(before, int64(to)))
	if p.keepFrom.Load() < int64(to) {
		p.purged.Store(before)
		return false
	}
	return true
}

// lowerPurged moves the purged offset down for a truncation. The caller holds Log.mu.
func (p *compactionProgress) lowerPurged(to wire.Offset) {
	p.purged.Store(min(p.purged.Load(), int64(to)))
}

// noteGap raises the purged offset if records are missing in a batch, or between the batch and the previous end of the
// log. The caller holds Log.mu, or is the only user of the log.
func (p *compactionProgress) noteGap(end wire.Offset, h *record.Header) {
	switch {
	case h.Count <= h.LastOffsetDelta:
		p.purged.Store(int64(h.NextOffset()))
	case h.BaseOffset > end:
		p.purged.Store(int64(h.BaseOffset))
	}
}

// noteKept records which tombstones and markers a compaction has kept.
func (p *compactionProgress) noteKept(horizon int64, held wire.Offset) {
	p.horizon.Store(horizon)
	p.held.Store(int64(held))
}

// postpone sets the earliest time of the next compaction. With math.MaxInt64, the log must be opened again first.
func (p *compactionProgress) postpone(untilMillis int64) { p.notBefore.Store(untilMillis) }
