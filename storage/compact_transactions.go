package storage

import (
	"errors"
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Compaction treats the records of committed transactions like all others. It removes the records of aborted
// transactions, and these records never replace a record with the same key. So compaction first reads the markers,
// which commit or abort the transactions. In this log, a, b and c are records of three transactions, and A, B and C are
// their markers. A dot is a record without a transaction. Only the first two segments are compacted, for example
// because the others are younger than min.compaction.lag.ms:
//
//	segments   [ a a b . ] [ b b . A ] [ . . B . ] [ c . c . ] [ C . active ]
//	           start                   limit of the compaction       high watermark
//
// The marker of a transaction may be in any later segment, and above the limit too, like B. A marker stays as long as its
// transaction has records, and then for delete.retention.ms. Compaction writes the end of that time into the batch of the
// marker, as it does for tombstones.
//
// Newer segments are compacted first. So when compaction copies an abort marker, older segments can still have records of the marker's
// transaction. Therefore the marker and its entry in the index of aborted transactions stay, until a later compaction finds no record
// of the transaction.

// outcomes has the outcome of each transaction with records or markers in the part of the log that is compacted.
type outcomes struct {
	// Each producer's aborted transactions with records, in the order of their markers.
	aborted map[wire.ProducerID][]AbortedTransaction
	// Offsets of the markers whose transactions have no records, ascending.
	spent []wire.Offset
	// Offset of the last marker of each producer.
	last map[wire.ProducerID]wire.Offset
}

// errUndecided means that a transaction has records below the limit of the compaction, but no marker below the high
// watermark.
var errUndecided = errors.New("a transaction has not ended yet")

// readOutcomes reads the markers of the transactions in the part of the log that is compacted.
func (c *compaction) readOutcomes(sources []source) error {
	l, committed := c.log, c.log.CheckpointedHighWatermark()
	var open openTransactions
	read := func(s *segment, size int64) error {
		_, err := l.replaySegment(s, size, s.base, committed, func(_ *segment, h *record.Header, m *record.Marker) {
			if first, hasRecords := open.add(h, m); m != nil {
				a := AbortedTransaction{h.Producer, first, h.BaseOffset, min(open.oldest(), h.NextOffset())}
				c.outcomes.add(a, m.Commit, hasRecords)
			}
		})
		if err != nil {
			return err
		}
		return c.pace(size)
	}
	if !slices.ContainsFunc(sources, func(s source) bool { return s.transactional }) {
		return nil
	}
	for _, s := range sources {
		if err := read(s.segment, s.size); err != nil {
			return err
		}
	}
	for s := sources[len(sources)-1].segment; open.oldest() < c.limit; {
		if s = l.segmentAfter(s); s == nil || s.base >= committed {
			return errUndecided
		}
		l.mu.RLock()
		size := s.size
		l.mu.RUnlock()
		if size > 0 {
			if err := read(s, size); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *outcomes) add(t AbortedTransaction, commits, hasRecords bool) {
	if o.last == nil {
		o.last, o.aborted = map[wire.ProducerID]wire.Offset{}, map[wire.ProducerID][]AbortedTransaction{}
	}
	o.last[t.Producer] = t.Marker
	switch {
	case !hasRecords:
		o.spent = append(o.spent, t.Marker)
	case !commits:
		o.aborted[t.Producer] = append(o.aborted[t.Producer], t)
	}
}

// abortedBy searches the aborted transactions of a producer. It returns the first one whose marker is at or above an
// offset.
func (o *outcomes) abortedBy(producer wire.ProducerID, offset wire.Offset) (AbortedTransaction, bool) {
	list := o.aborted[producer]
	i := sort.Search(len(list), func(i int) bool { return list[i].Marker >= offset })
	if i == len(list) {
		return AbortedTransaction{}, false
	}
	return list[i], true
}

// hasAborted returns whether the records of a batch belong to an aborted transaction.
func (o *outcomes) hasAborted(h *record.Header) bool {
	if !h.Transactional() || h.Control() {
		return false
	}
	a, found := o.abortedBy(h.Producer, h.BaseOffset)
	return found && a.First <= h.BaseOffset
}

// copyMarker writes the batch of a marker to the new segment. It omits expired markers, except the last batch of the
// new segment (isLast) and batches whose headers the log still needs (compaction.needed).
func (c *compaction) copyMarker(o *output, batch []byte, b *locatedBatch, isLast bool) (changed bool, err error) {
	_, spent := slices.BinarySearch(c.outcomes.spent, b.BaseOffset)
	a, aborts := c.outcomes.abortedBy(b.Producer, b.BaseOffset)
	aborts = aborts && a.Marker == b.BaseOffset
	horizon := c.deleteHorizon()
	switch {
	case spent && b.HasDeleteHorizon() && c.now.UnixMilli() >= b.BaseTimestamp:
		if !isLast && !c.needed(&b.Header) && c.removesDeletion(b.BaseOffset) {
			c.removedMarker = max(c.removedMarker, b.BaseOffset)
			return true, nil
		}
		return false, c.put(o, &b.Header, batch)
	case spent && b.HasDeleteHorizon():
		horizon = b.BaseTimestamp
	case !spent && !aborts: // the marker commits records, or this is another kind of control batch
		return false, c.put(o, &b.Header, batch)
	}
	c.horizon = max(c.horizon, horizon)
	if !b.HasDeleteHorizon() || b.BaseTimestamp != horizon {
		if batch, err = c.withHorizon(batch, b, horizon); err != nil {
			return false, err
		}
		changed = true
	}
	err = c.putRewritten(o, batch)
	if aborts { // older segments may still have records of this transaction
		o.segment.aborted.tail = append(o.segment.aborted.tail, a)
	}
	return changed, err
}

// withHorizon returns a copy of a marker's batch with the given delete horizon: after this time, compaction may remove
// the marker.
func (c *compaction) withHorizon(batch []byte, b *locatedBatch, horizon int64) ([]byte, error) {
	if err := c.reader.Reset(batch, maxMarkerBytes); err != nil {
		return nil, err
	}
	defer c.reader.Close()
	c.rewriter.Reset(b.Header, horizon)
	for c.reader.Next(&c.record) {
		c.rewriter.Keep(&c.record)
	}
	return c.rewriter.Finish(), c.reader.Err()
}

// removeSnapshotsUpTo durably removes all producer snapshots up to an offset. Compaction calls removeSnapshotsUpTo
// before it removes a marker at that offset. Otherwise recovery could begin with a snapshot in which the transaction
// is open, and would wait for the removed marker for ever.
func (l *Log) removeSnapshotsUpTo(upTo wire.Offset) error {
	removed := func(offset wire.Offset) bool { return offset <= upTo }
	l.dir.keeper.cancel(l, func(offset wire.Offset, suffix string) bool { return suffix == snapshotSuffix && removed(offset) })
	return l.removeSnapshots(removed)
}

// lastBatches identifies the batches from which recovery can rebuild the state of the producers without a snapshot.
type lastBatches struct {
	offsets map[wire.Offset]bool     // last offsets of the producers' batches in the newest snapshot
	markers map[wire.ProducerID]bool // producers without a batch in the snapshot; recovery needs their last marker
}

// needed returns whether a batch must stay for the data in its header, even without records.
func (c *compaction) needed(h *record.Header) bool {
	switch {
	case c.epochs[h.BaseOffset]:
		return true
	case !h.HasProducer():
		return false
	case c.last == nil:
		return true
	case h.Control():
		return c.last.markers[h.Producer] && c.outcomes.last[h.Producer] == h.BaseOffset
	}
	return c.last.offsets[h.LastOffset()]
}

// lastBatchesBelow returns the last batches of the producers in the newest snapshot. It returns nil if the snapshot does
// not cover the log up to limit.
func (l *Log) lastBatchesBelow(limit wire.Offset) *lastBatches {
	offset, producers, err := l.newestSnapshot(l.EndOffset())
	if err != nil || producers == nil || offset < limit {
		return nil
	}
	last := &lastBatches{offsets: map[wire.Offset]bool{}, markers: map[wire.ProducerID]bool{}}
	for i := range producers {
		switch p := &producers[i]; {
		case p.LastOffset == wire.NoOffset:
			last.markers[p.Producer] = true
		case p.LastOffset < limit:
			last.offsets[p.LastOffset] = true
		}
	}
	return last
}
