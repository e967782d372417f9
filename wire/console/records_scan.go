package console

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/jsonl"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema"
)

// scan reads many records of a topic in pieces, for a search by a field or for a download. The leaders filter by key, text
// and header. This broker compares the field, so the leaders need no schemas.
type scan struct {
	*decoder

	console *Console
	topics  Topics
	ask     wire.Browse // request for the next piece, without its range
	filter  jsonl.Filter
	decoded []byte // memory for the JSON of a value
	largest int    // size of the largest key or value of the last piece; 0 before the first piece
}

const (
	pieceBytes      = 8 << 20 // limit for the values of a piece; its keys and its headers have the same limit
	maxPieceRecords = 1000
)

func (c *Console) newScan(r *http.Request, topics Topics, topic wire.TopicID, q recordsQuery) (*scan, error) {
	s := &scan{decoder: c.newDecoder(r, wholeBytes), console: c, topics: topics, ask: q.browse(topic, nil, pageRecords)}
	if q.Field != "" {
		var err error
		if s.filter, err = jsonl.ParseFilter(q.Field, c.config.Now()); err != nil {
			return nil, wire.Errorf(wire.InvalidRequest, "%.50q is not a filter: %v", q.Field, err)
		}
	}
	return s, nil
}

// piece reads the next records of a range. After large records, it asks for fewer, so that the leader seldom shortens one,
// and so that they fit into the budget.
func (s *scan) piece(ctx context.Context, r wire.BrowseRange) wire.BrowsedPartition {
	if s.largest > 0 {
		s.ask.Limit = min(max(min(pieceBytes/2, s.budget)/s.largest, 1), maxPieceRecords)
	}
	s.ask.Ranges, s.ask.Cut = []wire.BrowseRange{r}, pieceBytes/s.ask.Limit
	p := s.topics.Browse(ctx, &s.ask)[0]
	s.largest = 1
	for i := range p.Records {
		s.largest = max(s.largest, int(p.Records[i].KeyBytes), int(p.Records[i].ValueBytes))
	}
	return p
}

// decodeValue decodes the value of a record. The JSON is valid until the next call.
func (s *scan) decodeValue(ctx context.Context, rec *record.Record) schema.Decoded {
	d := s.decode(ctx, s.decoded[:0], schema.Value, rec.Value, rec.Headers)
	if d.JSON != nil {
		s.decoded = d.JSON
	} else if d.Beginning != nil {
		s.decoded = d.Beginning
	}
	return d
}

var errNotJSON = errors.New("the value is not JSON, and names no schema")

// matches reports whether a value meets the filter. It returns an error if it cannot compare the value.
func (s *scan) matches(value []byte, d schema.Decoded) (bool, error) {
	switch {
	case value == nil:
		return false, nil
	case d.JSON != nil:
		return s.filter.Match(d.JSON)
	case d.Err != nil:
		return false, d.Err
	case !json.Valid(value):
		return false, errNotJSON
	}
	return s.filter.Match(value)
}

var errRemoved = wire.Errorf(wire.OffsetOutOfRange, "retention or compaction has just removed the record")

// wholeRecord returns a record with all its bytes. If the leader has shortened the record, wholeRecord reads it again.
func wholeRecord(ctx context.Context, topics Topics, topic wire.TopicID, partition int32, r *wire.BrowsedRecord) (record.Record, error) {
	if isShortened(r) && max(r.KeyBytes, r.ValueBytes) <= wholeBytes {
		p := topics.Browse(ctx, &wire.Browse{
			Topic: topic, Ranges: []wire.BrowseRange{{Partition: partition, From: r.Offset, Before: r.Offset + 1}}, Limit: 1, Cut: wholeBytes,
		})[0]
		switch {
		case p.Err != nil:
			return record.Record{}, p.Err
		case len(p.Records) > 0:
			r = &p.Records[0]
		case p.Before > r.Offset:
			return record.Record{}, errRemoved
		default:
			return record.Record{}, errNoProgress
		}
	}
	switch {
	case r.State == wire.RecordUnreadable:
		return record.Record{}, wire.Errorf(wire.InvalidRecord, "the batch cannot be read: %s", r.Value)
	case isShortened(r):
		return record.Record{}, errTooLarge
	}
	return recordOf(r), nil
}

func isShortened(r *wire.BrowsedRecord) bool {
	return len(r.Key) < int(r.KeyBytes) || len(r.Value) < int(r.ValueBytes) || r.MoreHeaders > 0
}

func isMarker(r *wire.BrowsedRecord) bool {
	return r.State == wire.RecordCommit || r.State == wire.RecordAbort
}

// recordOf returns a record as a consumer gets it.
func recordOf(r *wire.BrowsedRecord) record.Record {
	rec := record.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: orNull(r.Key, r.KeyBytes < 0), Value: orNull(r.Value, r.ValueBytes < 0)}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, record.RecordHeader{Key: h.Key, Value: orNull(h.Value, h.Null)})
	}
	return rec
}

// orNull returns nil only for null. In the answer of a leader, an empty key or value can be nil, too.
func orNull(b []byte, null bool) []byte {
	switch {
	case null:
		return nil
	case b == nil:
		return []byte{}
	}
	return b
}
