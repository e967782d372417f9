package mirror

import (
	"errors"
	"math"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// run is the part of an answer that continues a log.
type run struct {
	batches []byte
	first   wire.Offset   // base offset of the first batch
	last    record.Header // with the source's leader epoch
	thinned bool          // compaction has removed records in or before the batches
}

// continuation returns the whole batches of an answer that have offsets from a log end on, and gives them a local leader
// epoch. It returns an error only if the first of them cannot be copied.
func continuation(answer []byte, end wire.Offset, epoch wire.LeaderEpoch) (r run, _ error) {
	for rest := answer; len(rest) > 0; {
		h, batch, after, err := record.Next(rest)
		if err == nil {
			err = r.check(&h, batch, end)
		}
		switch begun := len(r.batches) > 0; {
		case errors.Is(err, record.ErrTruncated), begun && (err != nil || h.BaseOffset < end):
			return r, nil //nolint:nilerr // the next fetch begins with this batch
		case err != nil:
			return run{first: h.BaseOffset}, err
		case h.NextOffset() <= end:
			answer, rest = after, after
			continue
		case !begun:
			r.first = h.BaseOffset
		}
		record.SetLeaderEpoch(batch, epoch)
		r.thinned = r.thinned || h.BaseOffset > end || h.Count <= h.LastOffsetDelta
		r.batches, r.last = answer[:len(r.batches)+len(batch)], h
		end, rest = h.NextOffset(), after
	}
	return r, nil
}

var errGap = errors.New("a segment cannot span the gap before the batch")

// check returns why a log with the given end would refuse a batch as the next one of the run.
func (r *run) check(h *record.Header, batch []byte, end wire.Offset) error {
	switch {
	case h.Consistent() != nil:
		return record.ErrHeader
	case !record.VerifyCRC(batch): // Kafka serves a damaged batch unchecked
		return record.ErrCRC
	case len(r.batches)+len(batch) > wire.LargestBatchBytes:
		return wire.MessageTooLarge
	case h.LastOffset()-end > math.MaxInt32:
		return errGap
	}
	return nil
}
