package transactions

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/replica"
)

// compact compacts the log of a coordinator up to some offset, as package storage does:
//
//   - only batches below the last stable offset are compacted
//   - the records of aborted transactions are removed, and do not replace earlier records with the same key
//   - all other records are removed if a later one has the same key
//   - a marker is removed later than the records of its transaction
//   - a batch stays even if all its records are removed, because a new leader needs the state of its producer
//   - when a marker is removed, all older snapshots of the producer state are removed, because they may show the
//     marker's transaction as open
func (w *World) compact() {
	l := w.somePartition().leader
	if l.shardOf() == nil {
		return
	}
	w.stats.Compactions++
	c := compaction{w: w, log: l.log, batches: l.log.batches[:l.log.index(l.highWatermark)], last: make(map[string]int)}
	c.followMarkers()
	// The batches from upTo on count as the active segment, which is not compacted.
	upTo := w.Random.IntN(l.log.index(l.stableEnd()) + 1)
	l.log.batches = append(c.run(upTo), l.log.batches[upTo:]...)
}

type compaction struct {
	w       *World
	log     *log
	batches []*batch
	aborted []bool         // whether the transaction of each batch was aborted
	ends    []int          // for each marker: the first batch of the transaction that the marker ends; -1 if there is none
	last    map[string]int // by key: index of the batch with the last record of this key
}

// followMarkers finds out which transactions were aborted. It also reads the batches above the last stable offset. An
// open transaction holds this offset back, so the marker of another, ended transaction can be above it.
func (c *compaction) followMarkers() {
	c.aborted, c.ends = make([]bool, len(c.batches)), make([]int, len(c.batches))
	for i, b := range c.batches {
		c.ends[i] = -1
		if b.marker == nil {
			continue
		}
		for j := i - 1; j >= 0 && (c.batches[j].Producer != b.Producer || c.batches[j].marker == nil); j-- {
			if c.batches[j].Producer == b.Producer && len(c.batches[j].records) > 0 {
				c.aborted[j], c.ends[i] = !b.marker.Commit, j
			}
		}
	}
}

// run compacts the batches before the index upTo, and returns those that remain.
func (c *compaction) run(upTo int) (kept []*batch) {
	for i, b := range c.batches[:upTo] {
		for _, r := range b.records {
			if !c.aborted[i] || c.w.mutant == AbortedRecordReplacesKey {
				c.last[string(r.Key)] = i
			}
		}
	}
	for i, b := range c.batches[:upTo] {
		if b.marker != nil {
			if hasData := c.ends[i] >= 0 && c.w.mutant != MarkerCompactedBeforeData; hasData || c.w.Chance(50) {
				kept = append(kept, b)
				continue
			}
			c.log.snapshots = slices.DeleteFunc(c.log.snapshots, func(s snapshot) bool { return s.at <= b.base })
			continue
		}
		rest := *b
		rest.records = nil
		for n, r := range b.records {
			if !c.aborted[i] && c.last[string(r.Key)] == i && !repeated(b.records[n+1:], r) {
				rest.records = append(rest.records, r)
			}
		}
		if len(rest.records) == 0 {
			rest.Batch = replica.Batch{
				// The batch without records no longer belongs to a transaction.
				Producer: b.Producer, Epoch: b.Epoch, Sequence: b.Sequence, Count: b.Count, Timestamp: b.Timestamp,
			}
		}
		kept = append(kept, &rest)
	}
	return kept
}

func repeated(later []record, r record) bool {
	for _, other := range later {
		if string(other.Key) == string(r.Key) {
			return true
		}
	}
	return false
}
