package storage

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Compaction keeps the last record of each key. Offsets do not change: batches get shorter or are removed, and a
// consumer that fetches from an offset in a gap gets the batch after the gap.
//
//	          clean: one record of each key      dirty                     not to be compacted yet
//	segments  [ 0 .. 900 | 900 .. 2100 ] [ 2100 .. 2500 | 2500 .. 2900 ] [ 2900 .. | 3300 .. 3333 active ]
//	          start                      cleaned                         limit            high watermark
//
// Compaction divides the segments into groups, and merges each group into one segment. It compacts one group after the
// other, the newest first, in three steps:
//
//	mark    read the dirty records, newest first, and mark the last record of each key     (compact_marks.go)
//	copy    write one new file with the marked records, and the clean records              (compact_copy.go,
//	        with other keys, but no expired tombstones (delete.retention.ms)                compact_keep.go)
//	swap    replace the old segments with the new one, durably                             (compact_swap.go)
//
// The keys of the marked records are in a set of limited size (compact_keys.go). When the set is full, older records
// are still compared with it, but their keys are not added. After this round over the segments, another round begins at
// the offset where the set became full, with an empty set.
//
// The first compaction of a segment removes its records of aborted transactions. These records never replace other records.
// compact_transactions.go finds out which transactions were aborted, and when their markers may be removed.
//
// Invariants, also after an interruption at any point:
//   - Apart from the records of aborted transactions, a committed record is removed in three cases only: a later committed
//     record of its key stays; or the record has no key; or it is an expired tombstone below the cleaned offset, where the
//     log has no older record of its key.
//   - The cleaned offset moves up only when the whole log below the new value is compacted.
//   - The last batch of a group stays, if necessary without records, because the next segment begins where this batch
//     ends. The first batch of each leader epoch stays too, so that recovery can rebuild the epochs. The batches
//     from which recovery rebuilds the state of the producers stay too.
//   - Compaction changes only records that are durable, below the high watermark, and outside the active segment.
//   - The high watermark, the recovery point and the log's start and end do not move.
//
// Compaction runs on the goroutine of the cleaner (cleaner.go). A reader that uses a replaced segment keeps the old file open.
// Later readers find the new segment.
type compaction struct {
	log   *Log
	cfg   LogConfig
	now   time.Time
	spend func(bytes int64) bool // see Log.compact

	cleaned wire.Offset // below this offset no key has more than one record
	limit   wire.Offset // end of the part of the log to compact
	keys    *keySet
	// The log's generation at the start of the compaction. A truncation changes the generation, and may shorten a segment.
	generation uint64
	epochs     map[wire.Offset]bool // start offsets of the leader epochs
	last       *lastBatches         // batches that recovery needs to rebuild the producers; nil if they are unknown
	outcomes   outcomes             // how the transactions have ended
	horizon    int64                // latest expiry of a tombstone or marker that stays, ms
	// emptied is set if a batch of a committed transaction has lost all its records. A later compaction may then remove
	// the marker, too.
	emptied       bool
	removedMarker wire.Offset // highest offset of a marker that was not copied to the new segment; NoOffset if there is none
	keepFrom      wire.Offset // see Log.KeepDeletions
	purged        wire.Offset // end of the tombstones and markers that were not copied to the new segment, exclusive
	held          wire.Offset // end of the expired tombstones and markers that stay because of keepFrom, exclusive

	// Reused for each batch.
	reader   record.Reader
	record   record.Record
	rewriter record.Rewriter
	window   []markCandidate
	buffer   []byte // bytes that are not yet written to the new file

	read, written int64 // bytes
}

// Errors that end a compaction. The cleaner compacts the log again later.
var (
	errStopped = errors.New("the cleaner is stopping")
	errChanged = errors.New("the log was changed while it was compacted")
	errNoRoom  = errors.New("not enough free space for a compacted segment")
)

// source is a segment that is being compacted.
type source struct {
	*segment
	size          int64
	next          wire.Offset // end of its offsets, exclusive
	transactional bool        // the segment has a batch of a transaction
}

// compactable returns the segments at the beginning of the log that may be compacted, and the offset where the last of
// them ends.
func (l *Log) compactable(now time.Time) (sources []source, limit wire.Offset, err error) {
	cfg := l.config.Load()
	if l.closed.Load() || l.truncating.Load() || !cfg.Compact || l.isAnchored() {
		return nil, 0, nil
	}
	limit = min(l.CheckpointedHighWatermark(), wire.Offset(l.stable.Load()), l.dir.recoveryPoint(l))
	l.mu.RLock()
	for i, s := range l.segments[:len(l.segments)-1] {
		next := l.segments[i+1].base
		if next > limit || s.size == 0 {
			break
		}
		sources = append(sources, source{s, s.size, next, s.aborted != nil})
	}
	l.mu.RUnlock()
	if cfg.MinCompactionLag > 0 {
		if sources, err = l.withoutRecent(sources, now.Add(-cfg.MinCompactionLag).UnixMilli()); err != nil {
			return nil, 0, err
		}
	}
	if len(sources) == 0 {
		return nil, 0, nil
	}
	return sources, sources[len(sources)-1].next, nil
}

// withoutRecent returns the segments before the first dirty segment with a record that is too young to be
// compacted. The argument "newest" is the largest timestamp of a record that is old enough, in ms.
func (l *Log) withoutRecent(sources []source, newest int64) ([]source, error) {
	for i, s := range sources {
		if s.next <= l.CleanedOffset() {
			continue
		}
		largest, err := l.largestTimestamp(s.segment)
		if err != nil {
			return nil, err
		}
		if largest.timestamp > newest {
			return sources[:i], nil
		}
	}
	return sources, nil
}

// SetStableOffset sets the first offset of the oldest open transaction, or math.MaxInt64 if no transaction is open. Only
// records below this offset and below the high watermark are compacted. The initial value is math.MaxInt64.
func (l *Log) SetStableOffset(offset wire.Offset) { l.stable.Store(int64(offset)) }

// CleanedOffset returns the offset below which no key has more than one record.
func (l *Log) CleanedOffset() wire.Offset { return wire.Offset(l.compaction.cleaned.Load()) }

// compact compacts the part of the log that may be compacted. maxBytes limits the memory for keys. The compaction calls
// spend with the number of bytes that it has read or is about to write. If the compaction is too fast, spend sleeps. If the
// compaction must stop, spend returns false.
func (l *Log) compact(now time.Time, maxBytes int64, spend func(int64) bool) error {
	start, generation := l.StartOffset(), l.Generation() // read these values first, to notice any later change
	sources, limit, err := l.compactable(now)
	if err != nil || len(sources) == 0 {
		return err
	}
	if dirty := limit > l.CleanedOffset(); !dirty && !l.tombstonesDue(now) {
		return nil
	}
	c := &compaction{
		log: l, cfg: *l.config.Load(), now: now, spend: spend, cleaned: l.CleanedOffset(), limit: limit, generation: generation,
		last: l.lastBatchesBelow(limit), epochs: map[wire.Offset]bool{}, horizon: record.NoTimestamp, removedMarker: wire.NoOffset,
		keepFrom: l.keptFrom(),
	}
	for _, e := range l.Epochs() {
		c.epochs[e.StartOffset] = true
	}
	if err = c.readOutcomes(sources); err == nil {
		err = c.rounds(sources, maxBytes)
	}
	switch {
	case err == nil:
	case errors.Is(err, errStopped):
		return err
	case l.wasTruncated(generation) || l.StartOffset() != start:
		return errChanged // retention, delete-records or a truncation removed segments that compaction was reading
	default:
		return err
	}
	l.noteCleaned(limit, generation)
	if c.emptied {
		c.horizon = max(c.horizon, c.deleteHorizon())
	}
	l.compaction.noteKept(c.horizon, c.held)
	l.dir.log.Debug("log compacted", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", limit,
		"from", c.read, "to", c.written, "took", l.dir.cfg.Now().Sub(now))
	return nil
}

// rounds calls round until all dirty records have been compared with all later ones.
func (c *compaction) rounds(sources []source, maxBytes int64) error {
	for top := c.limit; ; {
		keyedFrom, err := c.round(sources, top, maxBytes)
		if err != nil || keyedFrom <= c.cleaned {
			return err
		}
		top = keyedFrom
		if sources, _, err = c.log.compactable(c.now); err != nil {
			return err
		}
		sources = slices.DeleteFunc(sources, func(s source) bool { return s.next > c.limit })
		if n := len(sources); n == 0 || sources[n-1].next < c.limit {
			return errChanged
		}
	}
}

// pace calls spend with the number of bytes that were read or will be written. It returns an error if the compaction
// must end.
func (c *compaction) pace(bytes int64) error {
	if c.log.closed.Load() || c.log.wasTruncated(c.generation) {
		return errChanged
	}
	if !c.spend(bytes) {
		return errStopped
	}
	return nil
}

// noteCleaned moves the cleaned offset up to the given one. It does nothing after a truncation, because the log may
// have new records below this offset.
func (l *Log) noteCleaned(limit wire.Offset, generation uint64) {
	l.dir.keeper.ticking.Lock() // no truncation can begin meanwhile
	defer l.dir.keeper.ticking.Unlock()
	if l.Generation() == generation && l.compaction.raiseCleaned(limit) {
		l.dir.noteChanged(l)
		l.dir.track(l) // for compactionFile
	}
}

// round compacts all segments once, with a new set of keys. Earlier rounds have finished the records at or above the
// offset top. At the end of this round, the set has the keys of all records from the returned offset up to top.
func (c *compaction) round(sources []source, top wire.Offset, maxBytes int64) (keyedFrom wire.Offset, err error) {
	keys, err := c.count(sources, top)
	if err != nil {
		return 0, err
	}
	c.keys = newKeySet(keys, maxBytes)
	c.horizon = record.NoTimestamp
	keyedFrom = c.cleaned
	for _, group := range slices.Backward(groups(sources, c.cfg.SegmentBytes)) {
		if keyedFrom, err = c.compactGroup(group, top, keyedFrom); err != nil {
			return 0, err
		}
	}
	return keyedFrom, nil
}

// count returns the number of records in the segments that overlap the range from the cleaned offset up to the offset
// top. The set of keys needs room for at most this many keys.
func (c *compaction) count(sources []source, top wire.Offset) (records int64, err error) {
	for _, s := range sources {
		if s.next <= c.cleaned || s.base >= top {
			continue
		}
		if err := c.pace(0); err != nil {
			return 0, err
		}
		n, err := c.countSegment(s)
		if err != nil {
			return 0, err
		}
		records += n
	}
	return records, nil
}

func (c *compaction) countSegment(s source) (records int64, err error) {
	f, err := c.log.openSegment(s.segment)
	if err != nil {
		return 0, err
	}
	defer f.Release()
	w := c.log.walk(f, s.segment, s.size, lookupWindow)
	defer w.close()
	for w.pos < s.size {
		h, err := w.header()
		if err != nil {
			return 0, c.log.damageError(s.segment, w, err)
		}
		if err := c.expect(&s, &h); err != nil {
			return 0, err
		}
		records += int64(h.Count)
		w.advance(&h)
	}
	return records, nil
}

// expect returns an error if a batch belongs to a transaction, but the log did not know that the segment has such
// batches. That happens if the segment's index of aborted transactions was deleted. Then expect also informs the log, so that
// the next compaction finds out how the transactions in this segment have ended.
func (c *compaction) expect(s *source, h *record.Header) error {
	if s.transactional || !ofTransaction(h) {
		return nil
	}
	c.log.noteTransaction(s.segment)
	return errChanged
}

// groups divides the segments into groups. Each group is merged into one segment.
func groups(sources []source, segmentBytes int64) (all [][]source) {
	begin, size := 0, int64(0)
	for i, s := range sources {
		if i > begin && (size+s.size > segmentBytes || s.next-1-sources[begin].base > math.MaxInt32) {
			all = append(all, sources[begin:i])
			begin, size = i, 0
		}
		size += s.size
	}
	return append(all, sources[begin:])
}

// compactGroup marks, copies and swaps one group. Records below keyedFrom are only compared with the set of keys, and
// their own keys are not added. compactGroup returns keyedFrom, or a higher offset if the set becomes full in this
// group.
func (c *compaction) compactGroup(group []source, top, keyedFrom wire.Offset) (wire.Offset, error) {
	marked := make([]marks, len(group))
	for i, s := range slices.Backward(group) {
		if s.next <= keyedFrom || s.base >= top {
			continue
		}
		var err error
		if marked[i], keyedFrom, err = c.mark(s.segment, s.size, top, keyedFrom); err != nil {
			return keyedFrom, err
		}
	}
	made, changed, err := c.copy(group, marked, top, keyedFrom)
	if err == nil && changed {
		err = c.swap(group, made)
	}
	if made != nil {
		made.discard() // does nothing after a swap
	}
	return keyedFrom, err
}
