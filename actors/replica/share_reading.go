package replica

import (
	"math"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file finds the record batches from which the members of a share group can acquire records. It reads only the headers of the
// batches, unless compaction has removed records. The records go from the file to the socket, as in other fetches.

// shareRead is a part of the log that was read for a ShareFetch.
type shareRead struct {
	window  *shareWindow
	fetch   *shareFetch
	from    wire.Offset // offset from which the log was read
	limit   wire.Offset // end of the records that the group may get
	records wire.Records
	batches []share.Batch
	delayed []share.Delay
	starts  []int  // byte position of each batch in the field "records"
	thinned []bool // for each batch, whether compaction has removed some of its records
	err     error
}

// shareReadBytes is the largest part of the log that is read for one ShareFetch, unless the first batch is larger.
const shareReadBytes = 4 << 20

// read finds the batches, beginning at the offset read.from. It may wait for the disk.
func (read *shareRead) read(h history, isolation wire.IsolationLevel) {
	var aborted []wire.AbortedTransaction
	most := min(read.fetch.MaxBytes, shareReadBytes)
	read.records, aborted, read.err = h.read(read.from, read.limit, most, true, isolation)
	if read.err != nil {
		return
	}
	if read.records.Length == 0 { // compaction has removed all records up to the limit
		read.batches = []share.Batch{{First: read.from, Last: read.limit - 1, Skip: true}}
		return
	}
	sources, err := read.scan()
	if err != nil {
		read.records.Release()
		read.err = err
		return
	}
	share.SkipAborted(read.batches, sources, aborted)
}

// scan reads the headers of the batches until it has found as many records as the member wants. It removes all later
// batches, and an incomplete last batch, from read.records.
func (read *shareRead) scan() ([]share.Source, error) {
	var (
		sources []share.Source
		end     int // bytes of the batches found so far
		found   int // number of their records
	)
	err := record.EachHeader(&read.records, func(at int, h record.Header) bool {
		read.batches = append(read.batches, share.Batch{First: h.BaseOffset, Last: h.LastOffset(), Skip: h.Count == 0})
		read.thinned = append(read.thinned, h.Count <= h.LastOffsetDelta)
		read.starts = append(read.starts, at)
		sources = append(sources, share.Source{Producer: h.Producer, Transactional: h.Transactional(), Marker: h.Control()})
		found += int(h.NextOffset() - max(h.BaseOffset, read.from))
		end = at + h.Size()
		return found < read.fetch.Records
	})
	read.records.Length = end
	return sources, err
}

// skipCompacted makes the first batch that the group gets begin with a record that compaction has kept. Otherwise a member
// could acquire only offsets without records. librdkafka does not acknowledge those, so they would stay locked.
// skipCompacted may wait for the disk.
func (read *shareRead) skipCompacted(memory *wire.Budget) {
	for i := 0; read.err == nil && i < len(read.batches); i++ {
		b := &read.batches[i]
		if !b.Skip && read.thinned[i] {
			read.withBatch(i, memory, func(batch []byte) {
				first, found, err := record.FirstAtOrAfter(batch, read.from, math.MinInt64, record.DefaultMaxDecompressed)
				if err == nil {
					b.First, b.Skip = max(b.First, first.Offset), !found
				}
			})
		}
		if !b.Skip {
			return
		}
	}
}

// withBatch calls use with the bytes of the i-th batch, once there is memory to decompress them. If the batch cannot be
// read, withBatch does nothing: the member gets the batch, and finds the error.
func (read *shareRead) withBatch(i int, memory *wire.Budget, use func(batch []byte)) {
	part := read.records
	if i+1 < len(read.starts) {
		part.Length = read.starts[i+1]
	}
	part.Position, part.Length = part.Position+int64(read.starts[i]), part.Length-read.starts[i]
	buffer := wire.NewBuffer(part.Length)
	defer buffer.Release()
	if part.ReadInto(buffer.Bytes) != nil {
		return
	}
	if _, err := record.ParseHeader(buffer.Bytes); err != nil {
		return
	}
	if claim, ok := memory.Claim(record.MemoryToRead(buffer.Bytes, record.DefaultMaxDecompressed)); ok { // otherwise the broker is stopping
		defer claim.Give()
		use(buffer.Bytes)
	}
}

// cut returns read.records without the batches before the first acquired record and after the last one. The caller owns the result, and
// must not use read.records any more.
func (read *shareRead) cut(acquired []wire.AcquiredRecords) wire.Records {
	first, last := acquired[0].First, acquired[len(acquired)-1].Last
	r := read.records
	begin, end := 0, r.Length
	for i, b := range read.batches {
		if b.First > last {
			end = read.starts[i]
			break
		}
		if b.First <= first {
			begin = read.starts[i]
		}
	}
	r.Position, r.Length, r.Count = r.Position+int64(begin), end-begin, 0
	for _, a := range acquired {
		r.Count += int(a.Last-a.First) + 1
	}
	return r
}
