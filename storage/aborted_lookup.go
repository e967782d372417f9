package storage

import (
	"cmp"
	"io"
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/wire"
)

// abortedIn returns the aborted transactions that have records in the lent batches. The lent batches are the part of a
// segment that a read returns.
func (l *Log) abortedIn(v view, from wire.Offset, records *wire.Records) ([]wire.AbortedTransaction, error) {
	l.mu.RLock()
	// The field segment.aborted is the index of aborted transactions. The broker creates this index when it writes or
	// verifies a batch of a transaction. It lends the batch to readers only afterwards (trust.go). So if the index is nil,
	// no lent batch belongs to a transaction.
	plain := v.s.aborted == nil
	l.mu.RUnlock()
	if plain {
		return nil, nil
	}
	x, err := l.loadAborted(v.s)
	if err != nil {
		return nil, err
	}
	end := v.upTo
	if !v.last {
		end = min(end, v.next)
	}
	l.mu.RLock()
	empty := x.saved+len(x.tail) == 0
	l.mu.RUnlock()
	if !empty {
		end = l.endOfLent(v, records, end)
	}
	return l.abortedAmong(v.s, from, end)
}

// endOfLent returns the offset where the last of the lent batches ends. If the offset index does not match the batches,
// it returns the upper bound upTo.
func (l *Log) endOfLent(v view, records *wire.Records, upTo wire.Offset) wire.Offset {
	position := records.Position + int64(records.Length)
	if position == v.limit {
		return upTo
	}
	entry, err := l.searchIndex(v.s, uint32(position-1), byPosition)
	if err != nil {
		return upTo
	}
	w := l.walk(records.File, v.s, v.size, lookupWindow)
	defer w.close()
	if w.skipToEntry(entry) != nil {
		return upTo
	}
	for w.pos < position {
		h, err := w.header()
		if err != nil {
			return upTo
		}
		w.advance(&h)
	}
	return min(upTo, w.next)
}

// abortedAmong returns the aborted transactions that have records between two offsets, sorted by their first offsets.
// All transactions that began below the second offset must have ended. s is the segment with these records.
func (l *Log) abortedAmong(s *segment, from, end wire.Offset) ([]wire.AbortedTransaction, error) {
	var found []wire.AbortedTransaction
	for s != nil {
		complete, err := l.searchAborted(s, from, end, &found)
		if err != nil {
			return nil, err
		}
		if s = l.segmentAfter(s); complete || s == nil || l.oldestOpenAt(s) >= end {
			break
		}
	}
	slices.SortFunc(found, func(a, b wire.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return found, nil
}

// searchAborted does the work of abortedAmong in the index of one segment, and appends the transactions to *found. It
// returns true if no later segment has an entry that abortedAmong needs.
func (l *Log) searchAborted(s *segment, from, end wire.Offset, found *[]wire.AbortedTransaction) (complete bool, err error) {
	x, err := l.loadAborted(s)
	if err != nil {
		return false, err
	}
	l.mu.RLock()
	saved, tail, before := x.saved, x.tail, len(*found)
	l.mu.RUnlock()
	visit := func(a AbortedTransaction) bool {
		if a.Marker >= from && a.First < end {
			*found = append(*found, wire.AbortedTransaction{Producer: a.Producer, FirstOffset: a.First})
		}
		complete = a.LastStable >= end
		return !complete
	}
	if saved > 0 {
		f, err := l.open(s, &s.txnindex, abortedSuffix)
		if err == nil {
			err = eachAbortedFrom(f, saved, from, visit)
			f.Release()
		}
		if err != nil { // the file was removed or truncated
			if err := l.repairAborted(s, x); err != nil {
				return false, err
			}
			*found = (*found)[:before]
			return l.searchAborted(s, from, end, found)
		}
		if complete {
			return true, nil
		}
	}
	for _, a := range tail[sort.Search(len(tail), func(i int) bool { return tail[i].Marker >= from }):] {
		if !visit(a) {
			break
		}
	}
	return complete, nil
}

// eachAbortedFrom calls visit for the entries of an index file whose markers are at or above an offset, and for some
// earlier entries, until visit returns false. The file has n entries.
func eachAbortedFrom(f io.ReaderAt, n int, from wire.Offset, visit func(AbortedTransaction) bool) error {
	marker := func(b []byte) int64 { a, _ := parseAborted(b); return int64(a.Marker) }
	window := windows.Get().(*[scanWindow]byte)
	first, _, err := narrow(f, window[:abortedEntryBytes], n, int64(from)-1, marker)
	windows.Put(window)
	if err != nil {
		return err
	}
	rest := int64(n-first) * abortedEntryBytes
	return eachEntry(io.NewSectionReader(f, int64(first)*abortedEntryBytes, rest), rest, abortedEntryBytes, func(b []byte) bool {
		a, _ := parseAborted(b)
		return visit(a)
	})
}

// segmentAfter returns the segment that follows s, or nil. Retention may have removed s.
func (l *Log) segmentAfter(s *segment) *segment {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].base > s.base }); i < len(l.segments) {
		return l.segments[i]
	}
	return nil
}

// oldestOpenAt returns the first offset of the oldest transaction that was open when a segment began, or math.MaxInt64
// if no transaction was open. If the transactions are unknown, it returns 0.
func (l *Log) oldestOpenAt(s *segment) wire.Offset {
	l.mu.RLock()
	oldest := s.oldestOpen
	l.mu.RUnlock()
	if oldest != wire.NoOffset {
		return oldest
	}
	oldest = 0
	if producers, err := l.readSnapshot(s.base); err == nil {
		open := openIn(producers)
		oldest = open.oldest()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.oldestOpen = oldest
	return oldest
}
