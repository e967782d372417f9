package record

import (
	"cmp"
	"errors"
	"io"

	"github.com/troupe-mq/troupe/wire"
)

// TimestampOffset has the timestamp and the offset of a record.
type TimestampOffset struct {
	Timestamp int64
	Offset    wire.Offset
}

// FirstAtOrAfter returns the first record with at least the given offset and at least the given timestamp. It returns false if the
// batch has no such record.
func FirstAtOrAfter(batch []byte, from wire.Offset, timestamp int64, maxDecompressed int) (TimestampOffset, bool, error) {
	h, err := ParseHeader(batch)
	if err != nil || h.MaxTimestamp < timestamp {
		return TimestampOffset{}, false, err
	}
	return search(batch, from, maxDecompressed, func(_ *TimestampOffset, ts int64) (better, enough bool) {
		return ts >= timestamp, ts >= timestamp
	})
}

// MaxTimestampRecord returns the record with the largest timestamp among the records with at least the given offset. If several records
// have that timestamp, it returns the first of them. It returns false if none of the records has a timestamp.
func MaxTimestampRecord(batch []byte, from wire.Offset, maxDecompressed int) (TimestampOffset, bool, error) {
	return search(batch, from, maxDecompressed, func(best *TimestampOffset, ts int64) (better, enough bool) {
		return ts > best.Timestamp, false
	})
}

// search returns the best record among the records with at least the given offset. For each of them it calls judge with
// the best record so far and the timestamp of the new one. As long as there is no best record, best.Timestamp is NoTimestamp.
// judge returns whether the new record is better, and whether the search can end.
func search(
	batch []byte, from wire.Offset, maxDecompressed int, judge func(best *TimestampOffset, timestamp int64) (better, enough bool),
) (TimestampOffset, bool, error) {
	h, batch, _, err := Next(batch)
	if err != nil || h.Count == 0 {
		return TimestampOffset{}, false, err
	}
	next, done, err := timestamps(&h, batch, maxDecompressed)
	if err != nil {
		return TimestampOffset{}, false, err
	}
	defer done()
	best, found := TimestampOffset{Timestamp: NoTimestamp, Offset: wire.NoOffset}, false
	for {
		at, err := next()
		switch {
		case errors.Is(err, io.EOF):
			return best, found, nil
		case err != nil:
			return best, false, err
		case at.Offset < from:
			continue
		}
		better, enough := judge(&best, at.Timestamp)
		if better {
			best, found = at, true
		}
		if enough {
			return best, true, nil
		}
	}
}

// timestamps returns an iterator over the records of a batch. After the last record, next returns io.EOF. The caller must
// call done after the search.
func timestamps(h *Header, batch []byte, maxDecompressed int) (next func() (TimestampOffset, error), done func(), err error) {
	if h.Codec() != None {
		s, err := openStream(h.Codec(), batch[HeaderBytes:], maxDecompressed)
		read := int32(0)
		return func() (TimestampOffset, error) {
			if read == h.Count {
				return TimestampOffset{}, s.atEnd()
			}
			read++
			return s.timestamp(h, &maxDecompressed)
		}, s.end, err
	}
	var r Reader
	var rec Record
	err = r.Reset(batch, maxDecompressed)
	return func() (TimestampOffset, error) {
		if !r.Next(&rec) {
			return TimestampOffset{}, cmp.Or(r.Err(), io.EOF)
		}
		return TimestampOffset{Timestamp: rec.Timestamp, Offset: rec.Offset}, nil
	}, r.Close, err
}
