package coordinator

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// appends is the queue of a shard's batches that are not committed yet. A shard is the actor that manages the
// groups or transactional ids in one partition (doc.go). While the first batch is being appended, the last batch collects
// the records of further requests, so that many requests share one fsync. If it is unknown whether the log has the
// records of a batch, the shard fails. A new shard then loads the partition again.
//
//	Emit --> last batch of the queue ... first batch --one at a time--> leader of the partition
//	                                                                          |
//	Effect.Release <----------------------- batchAppended <------ committed --'
//
// Transactional records and markers have batches of their own, see append_transactional.go. Consecutive batches of
// this kind are appended at the same time.
type appends struct {
	queue    []*batch
	sent     int    // number of batches at the start of the queue that are being appended
	numbered uint64 // number of the newest batch
	done     uint64 // number of the last batch that is committed, or refused permanently
	free     []*batch
	retry    *time.Timer
}

// batch has records that are appended together, as one record batch. So the log has either all of them or none.
type batch struct {
	number  uint64
	since   time.Time   // time of the first attempt to append it
	end     wire.Offset // log end offset before the last attempt to append it
	builder record.Builder
	effects []Effect

	transaction *transactional // nil for an ordinary batch
	outcome     *batchAppended // nil while the outcome is unknown
}

// batchAppended is the outcome of an append.
type batchAppended struct {
	batch *batch
	err   error
}

// appendTick makes the shard append a batch again after a temporary error.
type appendTick struct{ batch *batch }

const (
	// maxBatchBytes is the size up to which a batch collects the records of several calls of Emit. The records of one
	// call are never divided, so a batch may be larger.
	maxBatchBytes = 1 << 20
	// appendPatience is the time limit for committing a batch. If a batch takes longer, the shard fails, and a new shard
	// loads the partition again. The limit is longer than the default of replica.lag.time.max.ms, so that an unresponsive
	// follower can leave the ISR first.
	//
	// Kafka: the limit is offsets.commit.timeout.ms, 5 seconds. If a batch takes longer, the client gets an error, but
	// the coordinator continues.
	appendPatience = 15 * time.Second
	// appendPause is the pause after a temporary error, before the batch is appended again.
	appendPause = 50 * time.Millisecond
	// keptBatches is the number of batches whose memory is kept for reuse.
	keptBatches = 2
)

// Record is a record that a coordinator appends: any struct with a Key and a Value.
type Record interface{ ~struct{ Key, Value []byte } }

// Emit appends records, which are committed together or not at all. Once they are committed, the shard carries out the Effect. Emit returns the
// number of their batch.
func Emit[R Record](ctx actor.Context, r *Runtime, records []R, then Effect) uint64 {
	bytes := 0
	for i := range records {
		rec := struct{ Key, Value []byte }(records[i])
		bytes += len(rec.Key) + len(rec.Value)
	}
	b := r.appends.batchFor(bytes)
	addRecords(r, b, records)
	b.effects = append(b.effects, then)
	number := b.number
	r.flush(ctx)
	return number
}

// addRecords adds records to a batch that has not been sent yet.
func addRecords[R Record](r *Runtime, b *batch, records []R) {
	now, before := r.Sys.Now().UnixMilli(), b.builder.Len()
	for i := range records {
		rec := struct{ Key, Value []byte }(records[i])
		b.builder.Append(now, rec.Key, rec.Value, nil)
	}
	r.Shard.queued.Add(int64(b.builder.Len() - before))
}

// After makes the shard carry out an Effect once the batch with the given number is committed. If the batch is
// committed already, After carries out the Effect at once.
func (r *Runtime) After(ctx actor.Context, number uint64, then Effect) {
	if r.IsCommitted(number) {
		then.Release(ctx)
		return
	}
	b := r.appends.queue[number-r.appends.queue[0].number]
	b.effects = append(b.effects, then)
}

// IsCommitted returns whether the batch with the given number is committed. A refused transactional batch also counts
// as committed, because the shard never appends it again. Batches are numbered from 1. For number 0, IsCommitted
// returns true.
func (r *Runtime) IsCommitted(number uint64) bool { return number <= r.appends.done }

// batchFor returns a batch with room for the given number of bytes. It is the last batch in the queue, or a new one.
func (a *appends) batchFor(bytes int) *batch {
	if n := len(a.queue); n > a.sent {
		if last := a.queue[n-1]; last.transaction == nil && last.builder.Len()+bytes <= maxBatchBytes {
			return last
		}
	}
	b := a.newBatch()
	b.builder.Reset(record.None, 0, false)
	return b
}

// newBatch adds an empty batch to the queue. The caller resets its builder.
func (a *appends) newBatch() *batch {
	var b *batch
	if n := len(a.free); n > 0 {
		b, a.free = a.free[n-1], a.free[:n-1]
	} else {
		b = new(batch)
	}
	a.numbered++
	b.number = a.numbered
	a.queue = append(a.queue, b)
	return b
}

// flush sends the queued batches to the partition's leader, a replica actor on this broker. It stops at the first batch
// that must wait for earlier ones (mayFollow).
func (r *Runtime) flush(ctx actor.Context) {
	a := &r.appends
	for a.sent < len(a.queue) && a.mayFollow(a.queue[a.sent]) {
		b := a.queue[a.sent]
		a.sent++
		if b.since.IsZero() {
			b.since = r.Sys.Now()
		}
		b.end = r.log.EndOffset()
		r.send(ctx, b)
	}
}

// send passes a batch to the leader.
func (r *Runtime) send(ctx actor.Context, b *batch) {
	sent := &sentBatch{shard: ctx.Self(), sys: r.Sys, batch: b, inFlight: r.Shard.inFlight}
	sent.inFlight.begin()
	part := r.Shard.Partition
	produce := &wire.Produce{
		Topic: part.TP.Topic, Partition: part.TP.Partition, Acks: wire.AcksAll, Deadline: b.since.Add(appendPatience), Done: sent,
	}
	producer := wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}
	if t := b.transaction; t != nil {
		if t.marker != nil {
			r.shards.Partitions.AppendMarker(part, t.marker, r.Shard.Epoch, produce.Deadline, sent)
			return
		}
		producer, produce.Transaction, produce.TransactionVersion = t.of.Identity, t.of.ID, t.of.Version
	}
	bytes := b.builder.Finish(producer.Producer, producer.Epoch, -1)
	produce.Buffer = wire.NewBuffer(len(bytes)) // a copy: the leader changes the bytes, and followers may read them after the shard has reused the batch
	produce.Batches = produce.Buffer.Bytes
	copy(produce.Batches, bytes)
	r.shards.Partitions.Append(part, produce, r.Shard.Epoch)
}

// sentBatch is a batch that is being appended. It sends the outcome to the shard.
type sentBatch struct {
	shard    *actor.PID
	sys      *system.System
	batch    *batch
	inFlight *inFlight
}

// ProduceDone implements wire.ProduceDone.
func (f *sentBatch) ProduceDone(_ int, reply wire.ProduceReply) {
	f.inFlight.end()
	f.sys.Send(f.shard, &batchAppended{batch: f.batch, err: reply.Err})
}

// onAppended stores the outcome of a batch, and handles the batches at the start of the queue whose outcome is known.
func (r *Runtime) onAppended(ctx actor.Context, msg *batchAppended) {
	a := &r.appends
	msg.batch.outcome = msg
	for !r.Shard.Over() && a.sent > 0 && a.queue[0].outcome != nil {
		if !r.settle(ctx, a.queue[0]) {
			return
		}
	}
}

// settle handles the outcome of the first batch. If the batch is committed, or the leader has refused it permanently,
// settle removes it from the queue, carries out its effects and returns true. Otherwise settle returns false: the
// shard appends the batch again later, or fails.
func (r *Runtime) settle(ctx actor.Context, b *batch) bool {
	a, err := &r.appends, b.outcome.err
	switch {
	case err == nil:
	case b.transaction != nil && r.refused(b, err):
	case b.transaction == nil && r.mayAppendAgain(b, err) && r.Sys.Now().Sub(b.since) < appendPatience:
		a.retry = r.Sys.SendAfter(appendPause, ctx.Self(), &appendTick{batch: b})
		return false
	default:
		r.Fail(ctx, fmt.Errorf("append records: %w", err))
		return false
	}
	a.queue[0] = nil
	a.queue = a.queue[1:]
	a.sent--
	a.done = b.number
	r.Shard.queued.Add(-int64(b.builder.Len() - record.HeaderBytes))
	r.flush(ctx)
	if b.transaction != nil {
		b.transaction.settled(ctx, err)
	}
	for _, effect := range b.effects {
		effect.Release(ctx)
	}
	a.reuse(b)
	r.Shard.State.Committed(ctx)
	return true
}

// mayAppendAgain returns whether a batch may be appended again after err. The cause must be temporary, such as a full
// disk, and the log must not contain the batch.
func (r *Runtime) mayAppendAgain(b *batch, err error) bool {
	switch wire.Code(err) {
	case wire.NotEnoughReplicas, wire.KafkaStorageError, wire.ThrottlingQuotaExceeded:
		return r.log.EndOffset() == b.end
	default:
		return false
	}
}

func (r *Runtime) onAppendTick(ctx actor.Context, msg *appendTick) {
	if a := &r.appends; !r.Shard.Over() && len(a.queue) > 0 && a.queue[0] == msg.batch {
		msg.batch.outcome, a.sent = nil, 0
		r.flush(ctx)
	}
}

// reuse keeps the memory of a batch for a later batch. It does not keep the memory of a large batch.
func (a *appends) reuse(b *batch) {
	if len(a.free) >= keptBatches || b.builder.Len() > 2*maxBatchBytes {
		return
	}
	clear(b.effects)
	b.effects, b.since, b.transaction, b.outcome = b.effects[:0], time.Time{}, nil, nil
	a.free = append(a.free, b)
}

func (a *appends) stop() {
	if a.retry != nil {
		a.retry.Stop()
	}
}
