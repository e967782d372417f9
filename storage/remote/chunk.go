package remote

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"math"
	"sort"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// chunk is a verified chunk in memory.
type chunk struct {
	buffer     *wire.Buffer
	batches    []byte // in buffer
	marks      []mark // a sparse index; the first batch has an entry
	aborted    []abortedRange
	recordsEnd wire.Offset // end of the last batch that is not empty, exclusive; 0 if all are empty
}

type mark struct {
	offset   wire.Offset
	position int
}

// markBytes is the least distance between two marks.
const markBytes = 16 << 10

type abortedRange struct {
	wire.AbortedTransaction
	marker wire.Offset // math.MaxInt64 if the marker is in a later chunk
}

// chunk downloads a chunk with its aborted transactions.
func (f Folder) chunk(ctx context.Context, e tier.Entry) (*chunk, error) {
	aborted := make([]wire.AbortedTransaction, e.Aborted)
	if e.Aborted > 0 {
		list, err := f.verified(ctx, e, e.AbortedAt, int64(e.Aborted)*abortedBytes)
		if err != nil {
			return nil, err
		}
		_, _ = binary.Decode(list.Bytes[chunks.HeadBytes:], binary.BigEndian, aborted) // the list has exactly this size
		list.Release()
	}
	buffer, err := f.verified(ctx, e, e.Position, e.Bytes)
	if err != nil {
		return nil, err
	}
	c := &chunk{buffer: buffer, batches: buffer.Bytes[chunks.HeadBytes:]}
	if err := c.index(aborted); err != nil {
		buffer.Release()
		return nil, f.damaged(e.Object, "the chunk at position %d has an invalid batch: %v", e.Position, err)
	}
	return c, nil
}

// verified downloads the batches or the aborted transactions of an entry, with the head of their chunk.
func (f Folder) verified(ctx context.Context, e tier.Entry, position uint32, length int64) (*wire.Buffer, error) {
	content, err := f.Store.Get(ctx, f.Key(e.Object), int64(position), chunks.HeadBytes+length)
	if err != nil {
		return nil, err
	}
	defer func() { _ = content.Close() }()
	b := wire.NewBuffer(chunks.HeadBytes + int(length))
	switch _, err = io.ReadFull(content, b.Bytes); err {
	case io.EOF, io.ErrUnexpectedEOF: //nolint:errorlint // a wrapped io.EOF is a broken connection
		err = f.damaged(e.Object, "it ends within the chunk at position %d", position)
	case nil:
		if _, err = chunks.Verify(b.Bytes, f.TopicPartition, e.From); err != nil {
			err = f.damaged(e.Object, "the chunk at position %d has %v", position, err)
		}
	}
	if err != nil {
		b.Release()
		return nil, err
	}
	return b, nil
}

// index sets the marks, and finds the markers of the aborted transactions, which are sorted by their first offsets.
func (c *chunk) index(aborted []wire.AbortedTransaction) error {
	unmarked := make(map[wire.ProducerID][]int)
	for i, a := range aborted {
		c.aborted = append(c.aborted, abortedRange{a, math.MaxInt64})
		unmarked[a.Producer] = append(unmarked[a.Producer], i)
	}
	end := 0
	for at, h := range c.walk(0) {
		if n := len(c.marks); n == 0 || at-c.marks[n-1].position >= markBytes {
			c.marks = append(c.marks, mark{h.BaseOffset, at})
		}
		if open := unmarked[h.Producer]; h.Control() && len(open) > 0 && aborted[open[0]].FirstOffset < h.BaseOffset {
			c.aborted[open[0]].marker, unmarked[h.Producer] = h.BaseOffset, open[1:]
		}
		if h.Count > 0 {
			c.recordsEnd = h.NextOffset()
		}
		end = at + h.Size()
	}
	if end != len(c.batches) {
		return errors.New("its header is malformed")
	}
	return nil
}

// walk yields the positions and headers of the batches from a position on.
func (c *chunk) walk(at int) iter.Seq2[int, record.Header] {
	return func(yield func(int, record.Header) bool) {
		for at < len(c.batches) {
			h, batch, _, err := record.Next(c.batches[at:])
			if err != nil || !yield(at, h) {
				return
			}
			at += len(batch)
		}
	}
}

// from yields the batches with records at or above an offset.
func (c *chunk) from(offset wire.Offset) iter.Seq2[int, record.Header] {
	i := sort.Search(len(c.marks), func(i int) bool { return c.marks[i].offset > offset })
	for at, h := range c.walk(c.marks[max(i-1, 0)].position) {
		if h.LastOffset() >= offset {
			return c.walk(at)
		}
	}
	return c.walk(len(c.batches))
}

// cut selects whole batches, like storage.Log.Read. The result has no file yet. cut also returns the end of their offsets.
func (c *chunk) cut(offset, upTo wire.Offset, maxBytes int, atLeastOne bool) (r wire.Records, end wire.Offset) {
	for at, h := range c.from(offset) {
		if h.BaseOffset >= upTo {
			break
		}
		if r.Length == 0 {
			r.Position = int64(at)
		}
		if r.Length+h.Size() > maxBytes && (r.Length > 0 || !atLeastOne) {
			break
		}
		r.Length += h.Size()
		r.Remnants = r.Remnants || h.Remnant()
		r.Count += int(h.NextOffset() - max(h.BaseOffset, offset))
		end = h.NextOffset()
	}
	if r.Length > 0 { // more records exist, so a fetch must not wait for new ones to reach its minimum size
		r.Omitted = max(maxBytes-r.Length, 0)
	}
	return r, end
}

// abortedIn returns the aborted transactions that have records in [from, to). It must leave out those that have ended
// before: a consumer would skip the next transaction of their producers.
func (c *chunk) abortedIn(from, to wire.Offset) (aborted []wire.AbortedTransaction) {
	for _, a := range c.aborted {
		if a.marker >= from && a.FirstOffset < to {
			aborted = append(aborted, a.AbortedTransaction)
		}
	}
	return aborted
}
