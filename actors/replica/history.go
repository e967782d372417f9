package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// history reads the records of a partition from both tiers, and prefers the disk. Its methods never wait for the
// store: the error is then a *wire.Pending.
//
// A leader publishes a head before it removes the segments below it. So history first asks the log, and then takes the
// newest head.
type history struct {
	ps   *Partitions // nil for a follower, which reads only its disk
	part *Partition
	log  *storage.Log

	skipEmpty bool // see remote.Reader
}

func (ps *Partitions) history(part *Partition, log *storage.Log) history {
	return history{ps: ps, part: part, log: log}
}

// leadingHistory is like the method leading, but also returns the records.
func (ps *Partitions) leadingHistory(topic wire.TopicID, partition int32, believed wire.LeaderEpoch) (*LeaderView, history, wire.LeaderHint, error) {
	part := ps.Find(topic, partition)
	if part == nil {
		hint, err := ps.elsewhere(topic, partition)
		return nil, history{}, hint, err
	}
	view, hint, err := ps.leadingView(part, believed)
	if err != nil {
		return nil, history{}, hint, err
	}
	return view, ps.history(part, view.Log), hint, nil
}

// remote returns a reader for the newest head, or false if the partition is not tiered.
func (h history) remote() (remote.Reader, bool) {
	if h.ps == nil {
		return remote.Reader{}, false
	}
	head := h.part.tier.Load()
	if head == nil {
		return remote.Reader{}, false
	}
	return h.ps.Tiers.Reader(h.part.TP, head), true
}

// start returns the log start offset.
func (h history) start() wire.Offset { return h.part.logStart(h.log.StartOffset()) }

// read is like storage.Log.Read or ReadCommitted.
func (h history) read(
	offset, upTo wire.Offset, maxBytes int, atLeastOne bool, isolation wire.IsolationLevel,
) (records wire.Records, aborted []wire.AbortedTransaction, err error) {
	if isolation == wire.ReadCommitted {
		records, aborted, err = h.log.ReadCommitted(offset, upTo, maxBytes, atLeastOne)
	} else {
		records, err = h.log.Read(offset, upTo, maxBytes, atLeastOne)
	}
	local := h.log.StartOffset()
	if offset >= local {
		return records, aborted, err
	}
	r, tiered := h.remote()
	if !tiered {
		return records, aborted, err
	}
	records.Release() // the segments went during the read, perhaps with a part of their aborted transactions
	switch view := h.part.View(); {
	case view == nil || view.Log != h.log: // a follower's head may be older than its log
		return wire.Records{}, nil, wire.NotLeaderOrFollower
	case offset < r.Head.LogStart(local):
		return wire.Records{}, nil, wire.OffsetOutOfRange
	case offset >= r.Head.End:
		return wire.Records{}, nil, wire.Errorf(wire.KafkaStorageError,
			"the leader's disk lacks offset %d, and the leader has not found it in remote storage", offset)
	case offset >= upTo:
		return wire.Records{}, nil, nil
	}
	r.SkipEmpty = h.skipEmpty
	records, aborted, err = r.Read(offset, upTo, maxBytes, atLeastOne)
	if errors.Is(err, remote.ErrEnd) {
		return h.read(r.Head.End, upTo, maxBytes, atLeastOne, isolation)
	}
	if isolation != wire.ReadCommitted {
		aborted = nil
	}
	return records, aborted, err
}

// fetch is like read, but leaves out the batches that the client must not get.
func (h history) fetch(f *wire.Fetch, upTo wire.Offset) (wire.Records, []wire.AbortedTransaction, error) {
	h.skipEmpty = !f.Unfiltered
	read := func(offset wire.Offset, maxBytes int) (wire.Records, []wire.AbortedTransaction, error) {
		return h.read(offset, upTo, maxBytes, f.AtLeastOne, f.Isolation)
	}
	if f.Unfiltered {
		return read(f.FetchOffset, f.MaxBytes)
	}
	return record.ReadFiltered(f, upTo, read)
}

// await is like read for at least one batch, but waits for downloads until the context ends.
func (h history) await(
	ctx context.Context, offset, upTo wire.Offset, maxBytes int, isolation wire.IsolationLevel,
) (wire.Records, []wire.AbortedTransaction, error) {
	for {
		records, aborted, err := h.read(offset, upTo, maxBytes, true, isolation)
		if pending := wire.PendingIn(err); pending == nil || !pending.Wait(ctx) {
			return records, aborted, err
		}
	}
}

// search runs a search by time on the disk, and lets the tier improve the result.
func (h history) search(
	onDisk func() (wire.Offset, int64, wire.LeaderEpoch, error), inTier func(r remote.Reader, local remote.Found) (remote.Found, error),
) (found remote.Found, err error) {
	for {
		start := h.log.StartOffset()
		found.Offset, found.Timestamp, found.Epoch, err = onDisk()
		r, tiered := h.remote()
		switch {
		case tiered && h.log.StartOffset() != start: // the search may have skipped a segment
			continue
		case !tiered || err != nil || r.Head.LogStart(start) >= start:
			return found, err
		}
		if older, err := inTier(r, found); err != nil || older != remote.NotFound {
			return older, err
		}
		return found, nil
	}
}

// findByTime returns the first record below upTo with at least the given timestamp. With wire.MaxTimestamp, it returns
// the first one with the largest timestamp.
func (h history) findByTime(timestamp int64, upTo wire.Offset) (remote.Found, error) {
	if timestamp == wire.MaxTimestamp {
		return h.search(
			func() (wire.Offset, int64, wire.LeaderEpoch, error) { return h.log.MaxTimestampOffset(upTo) },
			func(r remote.Reader, local remote.Found) (remote.Found, error) { return r.Largest(local.Timestamp) })
	}
	return h.search(
		func() (wire.Offset, int64, wire.LeaderEpoch, error) { return h.log.OffsetForTimestamp(timestamp, upTo) },
		func(r remote.Reader, _ remote.Found) (remote.Found, error) {
			return r.FirstAtOrAfter(timestamp, h.log.StartOffset())
		})
}

// epochEnd is like storage.Log.EpochEndForConsumer. The disk gives the local start as the end of all older epochs. That
// is enough for a consumer, unless an unclean election may have lost records that it has read.
func (h history) epochEnd(epoch wire.LeaderEpoch) (wire.EpochEnd, error) {
	end := h.log.EpochEndForConsumer(epoch)
	r, tiered := h.remote()
	if !tiered || epoch < 0 || h.log.EpochEnd(epoch).LeaderEpoch != wire.NoEpoch {
		return end, nil
	}
	lost := h.ps.Sys.Image.Load().UncleanEpoch(h.part.TP.Topic, h.part.TP.Partition) > epoch
	if end = h.log.EpochEndForConsumer(epoch); r.Head.Empty() || epoch == r.Head.LastEpoch || !lost {
		return end, nil
	}
	m, err := r.Manifest()
	if err != nil {
		return end, err
	}
	return m.EpochEnd(r.Head, epoch, end.EndOffset), nil
}

// withTieredEpochs completes the ends of the epochs on the disk by those in the tier. It waits for the manifest.
func (h history) withTieredEpochs(local []wire.EpochEnd) ([]wire.EpochEnd, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		r, tiered := h.remote()
		if !tiered {
			return local, nil
		}
		m, err := r.Manifest()
		if pending := wire.PendingIn(err); pending != nil && pending.Wait(ctx) {
			continue
		} else if err != nil {
			return nil, err
		}
		var ends []wire.EpochEnd
		for _, e := range m.Epochs {
			if e.Start < local[0].EndOffset {
				ends = append(ends, wire.EpochEnd{LeaderEpoch: e.Epoch - 1, EndOffset: e.Start})
			}
		}
		return slices.CompactFunc(append(ends, local...), func(a, b wire.EpochEnd) bool { return a.LeaderEpoch == b.LeaderEpoch }), nil
	}
}

// patience is how long a reader without a deadline of its own waits for a download. Its caller tries again later.
const patience = 5 * time.Second
