package coordinator

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// The records of a transaction have batches of their own, with the id and epoch of the producer. Each marker is a batch
// of its own, too. The leader may refuse such a batch permanently, for example because the transaction has ended. Then the
// shard calls TransactionalEffect.Refused for this batch, and continues with the next one.

// transactional has the additional fields of a batch that contains records of a transaction, or a marker.
type transactional struct {
	of     wire.TransactionalCommit
	marker *wire.TransactionMarker // nil for a batch of records
	then   TransactionalEffect
}

// TransactionalEffect is the effect of transactional records or of a marker. The shard calls either Release or Refused,
// once. If the shard ends before the outcome is known, it calls neither.
type TransactionalEffect interface {
	Effect
	// Refused is called if the leader has refused the batch permanently, so the log has none of its records.
	Refused(ctx actor.Context, err error)
}

// maxConcurrentAppends is the largest number of batches of transactions that are appended at the same time.
const maxConcurrentAppends = 1024

// EmitTransactional appends records that belong to a transaction, and returns the number of their batch. The records
// are committed together or not at all.
//
// The partition must be part of the transaction already: see Partitions.Enlist.
func EmitTransactional[R Record](ctx actor.Context, r *Runtime, records []R, of *wire.TransactionalCommit, then TransactionalEffect) uint64 {
	b := r.appends.newBatch()
	b.builder.Reset(record.None, 0, true)
	addRecords(r, b, records)
	b.transaction = &transactional{of: *of, then: then}
	number := b.number
	r.flush(ctx)
	return number
}

// EmitMarker appends a marker, which ends the transaction of a producer in the partition, and returns the number of the
// marker's batch. In the log, the marker follows all records that were emitted earlier.
func (r *Runtime) EmitMarker(ctx actor.Context, m *wire.TransactionMarker, then TransactionalEffect) uint64 {
	b := r.appends.newBatch()
	b.builder.Reset(record.None, 0, true)
	b.transaction = &transactional{marker: m, then: then}
	number := b.number
	r.flush(ctx)
	return number
}

func (t *transactional) settled(ctx actor.Context, err error) {
	if err != nil {
		t.then.Refused(ctx, err)
		return
	}
	t.then.Release(ctx)
}

// mayFollow returns whether a batch may be sent to the leader now. Ordinary batches are appended one at a time. The
// reason is that the shard retries an ordinary batch after a temporary error, and no later batch may precede it in the log.
// The shard never retries batches of transactions, so they need not wait for each other.
func (a *appends) mayFollow(b *batch) bool {
	return a.sent == 0 || a.sent < maxConcurrentAppends && b.transaction != nil && a.queue[a.sent-1].transaction != nil
}

// refused returns whether err means that a transaction's batch is not in the log, and will never be appended.
func (r *Runtime) refused(b *batch, err error) bool {
	switch wire.Code(err) {
	case wire.RequestTimedOut, wire.NotLeaderOrFollower, wire.UnknownServerError:
		return false
	case wire.KafkaStorageError: // the disk is full, or it has failed
		return r.log.EndOffset() == b.end // if the log has grown since the attempt, it may have the batch
	default:
		return true
	}
}
