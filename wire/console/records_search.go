package console

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// searchTime is the time after which a search by a field shows its page. The next page continues the search.
const searchTime = time.Second

// fieldSearch is the part of a search by a field that one page covers.
type fieldSearch struct {
	*scan

	limit   int                     // largest number of matches in each partition
	skipped map[int32][]wire.Offset // records that could not be compared, by partition
}

// run is like Topics.Browse, but returns only records that meet the filter. A console runs one search at a time, so searches
// use one core at most. Each partition gets an equal share of the time and of the budget that are left.
func (s *fieldSearch) run(ctx context.Context, ranges []wire.BrowseRange) ([]wire.BrowsedPartition, error) {
	select {
	case s.console.searching <- struct{}{}:
		defer func() { <-s.console.searching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.skipped = make(map[int32][]wire.Offset)
	browsed, end := make([]wire.BrowsedPartition, len(ranges)), s.console.config.Now().Add(searchTime)
	for i, r := range ranges {
		now := s.console.config.Now()
		reserved := s.budget - s.budget/(len(ranges)-i)
		s.budget -= reserved
		browsed[i] = s.partition(ctx, r, now.Add(end.Sub(now)/time.Duration(len(ranges)-i)))
		s.budget += reserved
	}
	return browsed, nil
}

// partition searches a range until the budget is used up. After the given time, it begins no further piece.
func (s *fieldSearch) partition(ctx context.Context, r wire.BrowseRange, until time.Time) (all wire.BrowsedPartition) {
	all.From = beyondEnd
	for {
		p := s.piece(ctx, r)
		if err := cmp.Or(p.Err, ctx.Err()); err != nil {
			return wire.BrowsedPartition{Err: err}
		}
		all.Records = s.appendMatches(ctx, all.Records, r.Partition, &p)
		all.LogStartOffset, all.HighWatermark = p.LogStartOffset, p.HighWatermark
		all.From, all.Before = min(all.From, p.From), max(all.Before, p.Before)
		if s.ask.Backwards {
			r.Before = p.From
		} else {
			r.From = p.Before
		}
		if p.From >= p.Before || len(all.Records) >= s.limit || s.budget <= 0 || !s.console.config.Now().Before(until) {
			break
		}
	}
	if s.ask.Backwards {
		slices.Reverse(all.Records)
	}
	return all
}

// appendMatches appends the matches of a piece in the order of the search. At the limit or the end of the budget, it reduces
// the range of the piece to the part that it has searched.
func (s *fieldSearch) appendMatches(ctx context.Context, found []wire.BrowsedRecord, partition int32, p *wire.BrowsedPartition) []wire.BrowsedRecord {
	if s.ask.Backwards {
		slices.Reverse(p.Records)
	}
	for i := range p.Records {
		switch r := &p.Records[i]; {
		case len(found) < s.limit && s.budget > 0:
			if s.selects(ctx, partition, r) {
				found = append(found, shortened(*r))
			}
		case s.ask.Backwards:
			p.From = r.Offset + 1
			return found
		default:
			p.Before = r.Offset
			return found
		}
	}
	return found
}

// selects reports whether the page lists a record. Like every search, it lists unreadable batches.
func (s *fieldSearch) selects(ctx context.Context, partition int32, r *wire.BrowsedRecord) (match bool) {
	if r.State == wire.RecordUnreadable {
		return true
	}
	rec, err := wholeRecord(ctx, s.topics, s.ask.Topic, partition, r)
	if err == nil {
		s.budget -= storedBytes(&rec)
		match, err = s.matches(rec.Value, s.decodeValue(ctx, &rec))
	}
	if err != nil {
		s.skipped[partition] = append(s.skipped[partition], r.Offset)
	}
	return match
}

// shortened returns as much of a record as a list shows. The copy does not keep the memory of its piece.
func shortened(r wire.BrowsedRecord) wire.BrowsedRecord {
	r.Key, r.Value = bytes.Clone(r.Key[:min(len(r.Key), shownBytes)]), bytes.Clone(r.Value[:min(len(r.Value), shownBytes)])
	headers, room := r.Headers, shownBytes
	r.Headers = nil
	for _, h := range headers {
		if room -= len(h.Key) + len(h.Value) + 1; room >= 0 {
			r.Headers = append(r.Headers, wire.BrowsedHeader{Key: h.Key, Value: bytes.Clone(h.Value), Null: h.Null})
		}
	}
	r.MoreHeaders += len(headers) - len(r.Headers)
	return r
}

// noteSkipped adds the records that could not be compared to the query of a page, except those that the next page reads again.
// It gives the page one of these records as an example.
func (s *fieldSearch) noteSkipped(r *http.Request, page *recordsPage) error {
	q := &page.Query
	for _, next := range page.Next {
		s.skipped[next.Partition] = slices.DeleteFunc(s.skipped[next.Partition], func(offset wire.Offset) bool {
			return offset >= next.From && (next.Before == wire.NoOffset || offset < next.Before)
		})
	}
	for partition := range page.Topic.Partitions {
		offsets := s.skipped[partition]
		if q.Skipped += int64(len(offsets)); q.example == "" && len(offsets) > 0 {
			q.example = formatCursor([]wire.BrowseRange{{Partition: partition, From: offsets[0]}}, false)
		}
	}
	rows, err := foundRecords(r, s.topics, &page.Topic, q.example)
	if len(rows) == 0 {
		return err
	}
	page.Example = &rows[0]
	rec, cause := wholeRecord(r.Context(), s.topics, page.Topic.ID, rows[0].Partition, &rows[0].BrowsedRecord)
	if cause == nil {
		_, cause = s.matches(rec.Value, s.decodeValue(r.Context(), &rec))
	}
	if page.Cause = "It can be compared now: search again."; cause != nil {
		page.Cause = problem(cause)
	}
	return nil
}
