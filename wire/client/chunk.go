package client

import (
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// maxDecompressedBytes limits the size of one batch after decompression.
const maxDecompressedBytes = 256 << 20

// chunk is a sequence of fetched record batches of one partition. It decompresses and parses a batch when its first record
// is taken.
type chunk struct {
	topic     string
	partition int32
	bytes     []byte
	count     int    // number of records that take has not returned yet, according to the headers of the batches
	next      Offset // next record to return; smaller offsets are skipped
	reader    record.Reader
	open      bool   // reader is inside a batch
	end       Offset // end of that batch, exclusive
	aborted   record.Aborted
	epoch     wire.LeaderEpoch // leader epoch of the last batch that was opened or skipped; NoEpoch before the first
	scratch   record.Record
}

// take appends the next records to the given list, and returns the list. limit is the maximum number of new records. If
// take adds fewer records and returns no error, the chunk is empty. After an error, c.next has the offset that could
// not be read.
func (c *chunk) take(list []Record, limit int) ([]Record, error) {
	for taken := 0; taken < limit; {
		if !c.open {
			more, err := c.openBatch()
			if err != nil || !more {
				return list, err
			}
			continue
		}
		if !c.reader.Next(&c.scratch) {
			if err := c.reader.Err(); err != nil {
				return list, c.broken(err)
			}
			// The reader is not closed, because the records of a compressed batch point into the memory of the reader.
			c.reader, c.open, c.next = record.Reader{}, false, max(c.next, c.end)
			continue
		}
		if c.scratch.Offset < c.next {
			continue // the first batch in the answer to a fetch may begin before the requested offset
		}
		c.next = c.scratch.Offset + 1
		list = append(list, c.record())
		c.count--
		taken++
	}
	return list, nil
}

// openBatch opens the next batch with records for consumers. It returns false if there is none.
func (c *chunk) openBatch() (bool, error) {
	for {
		h, batch, rest, err := record.Next(c.bytes)
		if errors.Is(err, record.ErrTruncated) {
			return false, nil // the last batch in the answer to a fetch may be incomplete
		}
		if err != nil {
			return false, c.broken(err)
		}
		if !record.VerifyCRC(batch) {
			return false, c.broken(record.ErrCRC)
		}
		if err := h.Consistent(); err != nil {
			return false, c.broken(err)
		}
		c.bytes, c.epoch = rest, h.LeaderEpoch
		if c.aborted.Contains(&h) || h.Control() || h.NextOffset() <= c.next {
			c.next = max(c.next, h.NextOffset())
			continue
		}
		if err := c.reader.Reset(batch, maxDecompressedBytes); err != nil {
			return false, c.broken(err)
		}
		c.open, c.end = true, h.NextOffset()
		return true, nil
	}
}

func (c *chunk) broken(err error) error {
	return &PartitionError{c.topic, c.partition, c.next, fmt.Errorf("%w; the batch cannot be read", err)}
}

func (c *chunk) record() Record {
	r := Record{
		Topic: c.topic, Partition: c.partition, Offset: c.scratch.Offset,
		Key: c.scratch.Key, Value: c.scratch.Value, Timestamp: timeOf(c.scratch.Timestamp),
	}
	if len(c.scratch.Headers) > 0 {
		r.Headers = make([]Header, len(c.scratch.Headers))
		for i, h := range c.scratch.Headers {
			r.Headers[i] = Header{Key: h.Key, Value: h.Value}
		}
	}
	return r
}
