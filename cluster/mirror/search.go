package mirror

import (
	"bytes"
	"errors"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// search finds the last batch that the local log and the source have in common. Two logs are equal up to such a batch, so
// the search bisects. Compaction leaves offsets that prove nothing, so each probe reads on until it has a verdict.
//
//	equal      low            probe    next          high
//	----------|--------------|........|-------------|------------- no common batch
type search struct {
	low, high   wire.Offset // offsets that can still have a later common batch
	probe, next wire.Offset // offsets that the present probe has read without a verdict
	local       []stored    // local batches from next on

	agreed  wire.Offset // end of the last common batch; 0 without one
	differs bool        // the logs are known to differ

	// here and there are the last common batch in the two logs. Without one, they are the first batches that look alike; or nil.
	here, there *record.Header
	sourceEpoch wire.LeaderEpoch // highest one of the source's batches that the search has passed
}

const (
	// SearchBytes is the size of the local batches that one step of a search compares.
	SearchBytes = 64 << 10
	// scanOffsets is the number of offsets that a search reads in order, since they need few requests.
	scanOffsets = 256
)

func newSearch(low, high wire.Offset, differs bool) *search {
	s := &search{low: low, high: high, differs: differs}
	s.bisect()
	return s
}

func (s *search) done() bool { return s.low >= s.high }

// bisect begins the next probe.
func (s *search) bisect() {
	if s.probe = s.low; s.high-s.low > scanOffsets {
		s.probe += (s.high - s.low) / 2
	}
	s.next = s.probe
}

// abandon ends a probe that has found no further common batch.
func (s *search) abandon() {
	s.high = s.probe
	s.bisect()
}

// compare takes the source's batches from the offset s.next on. Both logs must have at least one.
func (s *search) compare(source []stored) {
	low, local := s.low, s.local
	for len(local) > 0 && len(source) > 0 && s.next < s.high {
		here, there := &local[0], &source[0]
		if there.BaseOffset < s.high {
			s.sourceEpoch = max(s.sourceEpoch, there.LeaderEpoch)
		}
		s.next = min(here.NextOffset(), there.NextOffset())
		if overlap := max(here.BaseOffset, there.BaseOffset) < min(s.next, s.high); overlap && !s.match(here, there) {
			s.differs, s.next = true, s.high
		}
		if here.NextOffset() <= s.next {
			local = local[1:]
		}
		if there.NextOffset() <= s.next {
			source = source[1:]
		}
	}
	switch {
	case s.next >= s.high:
		s.abandon()
	case s.low > low:
		s.bisect()
	}
}

// match notes what two overlapping batches prove, and returns false if they differ.
func (s *search) match(here, there *stored) bool {
	v := compareBatches(here, there)
	if v == same {
		s.agreed, s.low, s.probe = s.next, s.next, s.next
	}
	alike := v == unproven && here.MaxTimestamp == there.MaxTimestamp
	if v == same || alike && (s.here == nil || here.BaseOffset < s.here.BaseOffset) {
		a, b := here.Header, there.Header // copies, which do not keep the answer in memory
		s.here, s.there = &a, &b
	}
	return v != different
}

// oneWriter reports whether the epochs show that neither cluster was promoted between the last common batch and the end of
// the local log. One log has then copied these offsets from the other. Compaction keeps the first header of each epoch.
func (s *search) oneWriter(last *record.Header) bool {
	return s.here != nil && last.LeaderEpoch-s.here.LeaderEpoch < EpochLead && s.sourceEpoch-s.there.LeaderEpoch < EpochLead
}

// stored is a whole batch of either log.
type stored struct {
	record.Header
	bytes []byte
}

// split returns the whole batches that have offsets from the given one on. It fails only if the first one is unreadable.
func split(batches []byte, from wire.Offset) (whole []stored, _ error) {
	for len(batches) > 0 {
		h, batch, rest, err := record.Next(batches)
		if errors.Is(err, record.ErrTruncated) || err != nil && len(whole) > 0 {
			break
		}
		if err != nil {
			return nil, err
		}
		if batches = rest; h.NextOffset() > from {
			whole, from = append(whole, stored{h, batch}), h.NextOffset()
		}
	}
	return whole, nil
}

// verdict says whether two batches with overlapping offsets were written as one.
type verdict int8

const (
	unproven verdict = iota // compaction has removed what could tell them apart
	same
	different
)

func compareHeaders(a, b *record.Header) verdict {
	rewritten := func(h *record.Header) bool { return h.Count <= h.LastOffsetDelta || h.HasDeleteHorizon() }
	sameOffsets := a.BaseOffset == b.BaseOffset && a.LastOffsetDelta == b.LastOffsetDelta
	sameProducer := a.Producer == b.Producer && a.ProducerEpoch == b.ProducerEpoch && a.BaseSequence == b.BaseSequence
	switch {
	case !sameOffsets || !sameProducer:
		return different
	case a.CRC == b.CRC && a.Count > 0:
		return same
	case !rewritten(a) && !rewritten(b):
		return different
	case a.HasProducer() && !a.Control(): // a marker has no sequence, and can be a commit or an abort
		return same
	}
	return unproven
}

// compareBatches also compares the records that compaction has left in both batches.
func compareBatches(a, b *stored) verdict {
	v := compareHeaders(&a.Header, &b.Header)
	if v != unproven {
		return v
	}
	var left, right record.Reader
	defer left.Close()
	defer right.Close()
	if left.Reset(a.bytes, wire.LargestBatchBytes) != nil || right.Reset(b.bytes, wire.LargestBatchBytes) != nil {
		return unproven
	}
	var l, r record.Record
	for more := left.Next(&l) && right.Next(&r); more; {
		switch {
		case l.Offset < r.Offset:
			more = left.Next(&l)
		case r.Offset < l.Offset:
			more = right.Next(&r)
		case l.Timestamp != r.Timestamp || !bytes.Equal(l.Key, r.Key) || !bytes.Equal(l.Value, r.Value):
			return different
		default:
			v, more = same, left.Next(&l) && right.Next(&r)
		}
	}
	return v
}
