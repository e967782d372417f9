package backup

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// tieredRecords reads a log from both tiers: the records of an anchor from the disk, and the older ones from the store.
type tieredRecords struct {
	*storage.Anchor

	tier   remote.Reader
	shared *downloads
}

// downloads is what the partitions of one copy share.
type downloads struct {
	ctx     context.Context //nolint:containedctx // ends with the copy
	failure error           // keeps the other partitions from waiting for a failing store one after the other
}

// AppendTo is like the method of the anchor.
func (r tieredRecords) AppendTo(
	b []byte, offset, upTo wire.Offset, maxBytes int,
) (_ []byte, next wire.Offset, epoch wire.LeaderEpoch, err error) {
	if offset >= r.Start {
		return r.Anchor.AppendTo(b, offset, upTo, maxBytes)
	}
	longer, err := r.download(b, offset, maxBytes)
	if err == nil && len(longer) == len(b) { // an earlier version has left a gap in the tier
		if r.Start < upTo {
			return r.Anchor.AppendTo(b, r.Start, upTo, maxBytes)
		}
		longer, err = r.closeGap(b)
	}
	for rest := longer[len(b):]; len(rest) > 0 && err == nil; {
		var h record.Header
		h, _, rest, err = record.Next(rest)
		next, epoch = h.NextOffset(), h.LeaderEpoch
	}
	if err != nil {
		r.shared.failure = err
		return b, offset, wire.NoEpoch, err
	}
	return longer, next, epoch, nil
}

// download appends the next batches below the anchor, if the tier has any.
func (r tieredRecords) download(b []byte, offset wire.Offset, maxBytes int) ([]byte, error) {
	for r.shared.failure == nil {
		records, _, err := r.tier.Read(offset, r.Start, maxBytes, true)
		switch pending := wire.PendingIn(err); {
		case pending != nil:
			pending.Wait(r.shared.ctx)
			r.shared.failure = r.shared.ctx.Err()
		case errors.Is(err, remote.ErrEnd):
			return b, nil
		case err != nil || records.Length == 0:
			return b, err
		default:
			longer := slices.Grow(b, records.Length)[:len(b)+records.Length]
			err := records.ReadInto(longer[len(b):])
			records.Release()
			return longer, err
		}
	}
	return b, r.shared.failure
}

// closeGap appends a batch for the last offset of a log that ends with a gap, so that the restored log has the same end. The batch
// is an abort marker of no real producer, which consumers skip.
func (r tieredRecords) closeGap(b []byte) ([]byte, error) {
	m, err := r.tier.Manifest()
	if err != nil {
		return b, err
	}
	marker := record.EncodeMarker(wire.ProducerIdentity{Producer: math.MaxInt64}, record.Marker{CoordinatorEpoch: -1}, 0)
	record.SetBaseOffset(marker, r.Start-1)
	record.SetLeaderEpoch(marker, m.EpochAt(r.Start-1))
	return append(b, marker...), nil
}
