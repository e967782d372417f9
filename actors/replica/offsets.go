package replica

import (
	"context"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file answers requests of clients about the offsets of partitions that this broker leads.

// ListOffsets returns the offset for a timestamp, or for a special value such as wire.LatestTimestamp. The error of a
// search in tiered storage can be a *wire.Pending.
func (ps *Partitions) ListOffsets(q *wire.ListOffsets) wire.ListedOffset {
	listed := wire.ListedOffset{Offset: wire.NoOffset, Timestamp: -1, LeaderEpoch: wire.NoEpoch}
	view, h, hint, err := ps.leadingHistory(q.Topic, q.Partition, q.CurrentEpoch)
	if err != nil {
		listed.Err, listed.Leader = err, hint
		return listed
	}
	listed.Leader = wire.NoHint
	local, head := max(view.Start, view.Log.StartOffset()), h.part.Tier()
	switch q.Timestamp {
	case wire.LatestTimestamp:
		if !view.CaughtUp {
			listed.Err = wire.OffsetNotAvailable
			return listed
		}
		listed.Offset, listed.LeaderEpoch = readableEnd(q.Isolation, view.HighWatermark, view.LastStable), view.LeaderEpoch
	case wire.EarliestTimestamp:
		if listed.Offset = view.Start; head == nil || view.Start >= local { // otherwise only the store knows the epoch
			listed.LeaderEpoch = epochAt(view.Log, view.Start)
		}
	case wire.EarliestLocalTimestamp:
		listed.Offset, listed.LeaderEpoch = local, epochAt(view.Log, local)
	case wire.LatestTieredTimestamp:
		if head != nil && !head.Empty() {
			listed.Offset, listed.LeaderEpoch = head.End-1, head.LastEpoch
		}
	case wire.PendingUploadTimestamp:
		if head != nil {
			listed.Offset = max(head.End, view.Start)
			listed.LeaderEpoch = epochAt(view.Log, listed.Offset)
		}
	default:
		if q.Timestamp >= 0 || q.Timestamp == wire.MaxTimestamp {
			return view.findByTime(h, q)
		}
		listed.Err = wire.Errorf(wire.InvalidRequest, "%d is not a valid timestamp", q.Timestamp)
	}
	return listed
}

// awaitOffsets is like ListOffsets for several queries, but waits for downloads. It claims memory from a budget, which
// may be nil, only while it searches.
func (ps *Partitions) awaitOffsets(ctx context.Context, queries []wire.ListOffsets, memory *wire.Budget) []wire.ListedOffset {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	work, _ := memory.Claim(record.LookupBytes)
	listed := answerAll(queries, ps.ListOffsets)
	work.Give()
	wire.AwaitOffsets(listed, func(p *wire.Pending) bool { return p.Wait(ctx) }, func(i int) wire.ListedOffset {
		work, _ := memory.Claim(record.LookupBytes)
		defer work.Give()
		return ps.ListOffsets(&queries[i])
	})
	return listed
}

// findByTime finds a record by its timestamp. It ignores records that the client cannot read yet. But a new leader does
// not know at first how much of its log is committed, so it searches its whole log. If the client cannot read the found
// record yet, the client gets OFFSET_NOT_AVAILABLE, and has to retry (KIP-207).
func (v *LeaderView) findByTime(h history, q *wire.ListOffsets) wire.ListedOffset {
	upTo := v.HighWatermark
	if !v.CaughtUp {
		upTo = v.Log.EndOffset()
	}
	found, err := h.findByTime(q.Timestamp, upTo)
	offset, timestamp, epoch := found.Offset, found.Timestamp, found.Epoch
	if err == nil && offset >= readableEnd(q.Isolation, v.HighWatermark, v.LastStable) {
		offset, timestamp, epoch = wire.NoOffset, -1, wire.NoEpoch
		if !v.CaughtUp {
			err = wire.OffsetNotAvailable
		}
	}
	return wire.ListedOffset{Err: err, Offset: offset, Timestamp: timestamp, LeaderEpoch: epoch, Leader: wire.NoHint}
}

// epochAt returns the leader epoch of the record at an offset. If the record was deleted in the meantime, the result is the
// first epoch that the log still has.
func epochAt(log *storage.Log, offset wire.Offset) wire.LeaderEpoch {
	epoch := wire.NoEpoch
	for _, e := range log.Epochs() {
		if e.StartOffset > offset && epoch != wire.NoEpoch {
			break
		}
		epoch = e.LeaderEpoch
	}
	return epoch
}

// OffsetForEpoch returns where a leader epoch ended.
func (ps *Partitions) OffsetForEpoch(q *wire.OffsetForEpoch) wire.OffsetForEpochReply {
	none := wire.EpochEnd{LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset}
	view, h, _, err := ps.leadingHistory(q.Topic, q.Partition, q.CurrentEpoch)
	if err != nil {
		return wire.OffsetForEpochReply{Err: err, End: none}
	}
	// As in Kafka, the present leader epoch ends at the log end offset, even if nothing was appended in it.
	if q.LeaderEpoch == view.LeaderEpoch {
		return wire.OffsetForEpochReply{End: wire.EpochEnd{LeaderEpoch: q.LeaderEpoch, EndOffset: view.Log.EndOffset()}}
	}
	if q.LeaderEpoch > view.LeaderEpoch || q.LeaderEpoch < 0 {
		return wire.OffsetForEpochReply{End: none}
	}
	end, err := view.epochEnd(h, q.LeaderEpoch)
	if err != nil {
		return wire.OffsetForEpochReply{Err: wire.Errorf(wire.KafkaStorageError, "%s", wire.Sentence(err)), End: none}
	}
	return wire.OffsetForEpochReply{End: end}
}

// AppendTimes returns the times at which the records at the queried offsets were appended to this broker's logs. It
// answers only for partitions that this broker leads. Clients compute the lag of consumers in seconds from these times.
// The times come from this broker's clock, not from the timestamps of producers.
func (ps *Partitions) AppendTimes(queries []wire.AppendTimeQuery) []wire.AppendTime {
	return answerAll(queries, ps.appendTime)
}

// answerAll returns the answer to each query.
func answerAll[Q, A any](queries []Q, answer func(*Q) A) []A {
	answers := make([]A, len(queries))
	for i := range queries {
		answers[i] = answer(&queries[i])
	}
	return answers
}

func (ps *Partitions) appendTime(q *wire.AppendTimeQuery) wire.AppendTime {
	view, hint, err := ps.leading(q.Topic, q.Partition, wire.NoEpoch)
	if err == nil && !view.CaughtUp {
		err, hint = wire.OffsetNotAvailable, wire.NoHint
	}
	if err != nil {
		return failedAppendTime(err, hint)
	}
	answer := wire.AppendTime{LogStartOffset: view.Start, HighWatermark: view.HighWatermark, Leader: wire.NoHint}
	if first := max(q.Offset, view.Start); first < view.HighWatermark {
		// A record in tiered storage is at least as old as the first one on the disk.
		if at, known := view.Log.AppendedAt(max(first, view.Log.StartOffset())); known {
			answer.Appended, answer.Age = at, max(ps.Sys.Now().Sub(at), 0)
		}
	}
	if q.Offset < view.Log.StartOffset() || q.Offset > view.HighWatermark { // the lag of most groups needs no status
		answer.Tier = ps.TierStatus(q.Topic, q.Partition)
	}
	return answer
}

func failedAppendTime(err error, leader wire.LeaderHint) wire.AppendTime {
	return wire.AppendTime{Err: err, LogStartOffset: wire.NoOffset, HighWatermark: wire.NoOffset, Leader: leader}
}
