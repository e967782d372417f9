package storage

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
)

// This file decides which records stay in a compacted log, and when tombstones expire.

// keepRule has the values that decide which records of a batch stay. Compaction reads the newest records first, and adds their
// keys to a set. When the set is full, compaction still looks up the keys of older records in the set, but no longer adds them. Another
// round then compacts these older records again, with an empty set (compact.go).
type keepRule struct {
	marked    *marks      // records in the offset range [keyedFrom, top) that stay, because each is the last one of its key
	top       wire.Offset // records at or above this offset stay, since an earlier round has already compacted them
	keyedFrom wire.Offset // records below this offset stay if their keys are not in the set
	// True for the last batch of a group of segments. This batch stays even without records, because the next segment
	// begins where this batch ends.
	must bool
}

// deleteHorizon returns the expiry time for tombstones that are compacted for the first time, in milliseconds since 1970.
func (c *compaction) deleteHorizon() int64 {
	now, retention := c.now.UnixMilli(), c.cfg.DeleteRetention.Milliseconds()
	if now > math.MaxInt64-retention {
		return math.MaxInt64
	}
	return now + retention
}

// countKept counts the records of the batch in c.reader that stay, and returns whether there are tombstones among them.
func (c *compaction) countKept(b *locatedBatch, rule *keepRule) (kept int32, tombstones bool) {
	for index := b.first; c.reader.Next(&c.record); index++ {
		if c.keeps(b, rule, index) {
			kept++
			tombstones = tombstones || c.record.Value == nil
		}
	}
	return kept, tombstones
}

// keeps returns whether the current record stays. The parameter "index" is the number of earlier records in the segment.
func (c *compaction) keeps(b *locatedBatch, rule *keepRule, index int64) bool {
	switch offset := c.record.Offset; {
	case offset >= rule.top:
		return true // an earlier round has already compacted this part of the log
	case c.record.Key == nil:
		// Compaction removes records without a key, as in Kafka. Such records are older than the topic's setting
		// cleanup.policy=compact, because a compacted topic refuses them.
		return false
	case c.record.Value == nil && c.tombstoneExpired(b, offset) && c.removesDeletion(offset):
		return false
	case offset >= rule.keyedFrom && offset >= c.cleaned:
		return rule.marked.has(index)
	}
	return !c.keys.has(c.keys.of(c.record.Key))
}

// tombstoneExpired returns whether an earlier compaction has passed the tombstone at an offset, and the delete horizon
// of its batch is reached.
func (c *compaction) tombstoneExpired(b *locatedBatch, offset wire.Offset) bool {
	return b.HasDeleteHorizon() && offset < c.cleaned && c.now.UnixMilli() >= b.BaseTimestamp
}
