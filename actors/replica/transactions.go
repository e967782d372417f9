package replica

import (
	"time"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file begins and ends transactions in a partition. The rules are in cluster/replica: guards.go and
// transactions.go. A guard holds back the first batch of a transaction until the coordinator has confirmed that the
// transaction includes the partition.
//
//	producer --first batch--> leader --AddPartitions--> coordinator of the transaction
//	                            |    <--partitionsAdded--
//	                            '-- appends the batch, unless a marker or a newer producer epoch has removed the guard
//
//	coordinator --WriteMarker--> leader   appends the marker, and answers once it is committed
//
// A group coordinator also appends transactional batches: see Partitions.Enlist.

// The batches that wait for transaction coordinators may take up to 1/guardedShare of a partition's limit on bytes in
// flight. So the leader still accepts other batches while a coordinator does not answer.
const guardedShare = 4

// partitionsAdded is the coordinator's answer to the request that ask has sent.
type partitionsAdded struct {
	guard    uint64 // number of the guard that waits for the answer
	question *wire.AddPartitions
	reply    *wire.AddedPartitions
	err      error // set if there is no reply
}

// askAgainTick ends the pause before the coordinator is asked again.
type askAgainTick struct {
	guard    uint64
	question *wire.AddPartitions
}

// WriteMarker ends a producer's transaction in a partition that this broker leads. It calls done(nil) once the marker is
// committed. WriteMarker never blocks. It may call done on any goroutine, also before it returns.
func (ps *Partitions) WriteMarker(topic wire.TopicID, partition int32, m *wire.TransactionMarker, done func(error)) {
	part := ps.Find(topic, partition)
	if part == nil {
		_, err := ps.elsewhere(topic, partition)
		done(err)
		return
	}
	ps.AppendMarker(part, m, wire.NoEpoch, time.Time{}, doneFunc(done))
}

// AppendMarker does the same as Append, but for a marker. It accepts the marker even if too many bytes are in flight, because
// consumers wait for the end of the transaction. If epoch is wire.NoEpoch, the leader of any epoch accepts the marker.
// A zero deadline means that there is no deadline.
func (ps *Partitions) AppendMarker(part *Partition, m *wire.TransactionMarker, epoch wire.LeaderEpoch, deadline time.Time, done wire.ProduceDone) {
	marker := record.Marker{Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch}
	ps.send(part, &wire.Produce{
		Topic: part.TP.Topic, Partition: part.TP.Partition, Acks: wire.AcksAll, Deadline: deadline, TransactionVersion: m.Version,
		Batches: record.EncodeMarker(m.Identity, marker, ps.Sys.Now().UnixMilli()), Done: done,
	}, coordinated{epoch: epoch, urgent: true})
}

// Enlist makes sure that a producer's transaction includes a partition. A group coordinator calls Enlist before it appends a
// transactional batch with Append. Enlist calls done(nil) if the group coordinator may append the batch. Append refuses the batch
// with INVALID_TXN_STATE or INVALID_PRODUCER_EPOCH if the transaction has ended in between. Enlist never blocks. It may call
// done on any goroutine, also before it returns.
func (ps *Partitions) Enlist(part *Partition, c *wire.TransactionalCommit, done func(error)) {
	ps.send(part, &wire.Produce{
		Topic: part.TP.Topic, Partition: part.TP.Partition, Acks: wire.AcksAll,
		Transaction: c.ID, TransactionVersion: c.Version, Done: doneFunc(done),
	}, coordinated{epoch: wire.NoEpoch, urgent: true, enlists: &c.Identity})
}

// send passes a message of a coordinator to the replica actor.
func (ps *Partitions) send(part *Partition, p *wire.Produce, from coordinated) {
	from.trusted = true
	if m, pid := part.admission.admitNow(p, from); m != nil {
		ps.Sys.Send(pid, m)
	}
}

// doneFunc is a wire.ProduceDone for callers that need only the error.
type doneFunc func(error)

// ProduceDone implements wire.ProduceDone.
func (f doneFunc) ProduceDone(_ int, reply wire.ProduceReply) { f(reply.Err) }

// guard returns true if a transactional batch has to wait until the coordinator has confirmed that the transaction
// includes the partition.
func (r *replicaActor) guard(m *produceMsg, b replica.Batch) (held bool, err error) {
	if planted.PartitionNotAdded {
		return false, nil
	}
	if m.trusted && m.enlists == nil {
		return false, r.guards.CheckEnlisted(b)
	}
	if m.Transaction == "" {
		return false, wire.Errorf(wire.InvalidTxnState, "the batch is transactional, but the request has no transactional id")
	}
	admission, err := r.guards.Admit(b, len(m.Batches), m, r.sys.Now())
	for _, older := range admission.Fenced {
		r.refuse(older, wire.Errorf(wire.InvalidProducerEpoch, "producer %d has begun epoch %d", b.Producer, b.Epoch))
	}
	if admission.Ask != 0 {
		r.ask(admission.Ask, &wire.AddPartitions{
			ID: m.Transaction, Identity: wire.ProducerIdentity{Producer: b.Producer, Epoch: b.Epoch},
			Partitions: []wire.TopicNamePartition{{Topic: r.partition.Topic, Partition: r.partition.TP.Partition}},
			VerifyOnly: b.Version < wire.TransactionV2, Version: b.Version, Also: m.Also,
		})
	}
	return admission.Held, err
}

// ask asks the coordinator to confirm that a transaction includes the partition. In TransactionV2 the coordinator adds
// the partition to the transaction first, because clients of this version do not add partitions themselves.
func (r *replicaActor) ask(guard uint64, question *wire.AddPartitions) {
	self, send := r.self, r.sys.Send
	r.partitions.AddPartitions(question, func(added *wire.AddedPartitions, err error) {
		send(self, &partitionsAdded{guard: guard, question: question, reply: added, err: err})
	})
}

// refusalOf returns the error in an answer about a single partition, or nil.
func refusalOf(added *wire.AddedPartitions, err error) error {
	switch {
	case err != nil:
		return err
	case added.Err != nil:
		return added.Err
	case len(added.Errs) != 1:
		return wire.Errorf(wire.UnknownServerError, "the transaction's coordinator answered for %d partitions, not 1", len(added.Errs))
	}
	return added.Errs[0]
}

func (r *replicaActor) onPartitionsAdded(msg *partitionsAdded) {
	producer, refusal := msg.question.Identity.Producer, refusalOf(msg.reply, msg.err)
	if msg.err == nil {
		if err := r.producers.CheckCoordinator(producer, msg.reply.CoordinatorEpoch); err != nil {
			refusal = err
		}
	}
	released := r.guards.Answered(producer, msg.guard, refusal, r.sys.Now())
	if released.AskAgain {
		r.sys.SendAfter(replica.ConcurrentPause, r.self, &askAgainTick{guard: msg.guard, question: msg.question})
		return
	}
	r.release(released)
}

func (r *replicaActor) onAskAgainTick(msg *askAgainTick) {
	if r.guards.Stands(msg.question.Identity.Producer, msg.guard) {
		r.ask(msg.guard, msg.question)
	}
}

// release handles the batches that no longer wait for a coordinator.
func (r *replicaActor) release(released replica.Released[*produceMsg]) {
	for _, m := range released.Batches {
		if released.Err != nil {
			r.refuse(m, released.Err)
		} else {
			r.onProduce(m)
		}
	}
}

// onEnlist answers a group coordinator that is about to append a transactional batch. err is the reason why this leader accepts
// no batches, or nil.
func (r *replicaActor) onEnlist(m *produceMsg, err error) {
	b := replica.Batch{
		Producer: m.enlists.Producer, Epoch: m.enlists.Epoch, Sequence: -1, Count: 1, Transactional: true, Version: m.TransactionVersion,
	}
	var held bool
	if err == nil {
		held, err = r.guard(m, b)
	}
	if err == nil && !held {
		_, _, err = r.producers.Check(b)
	}
	switch {
	case err != nil:
		r.refuse(m, err)
	case !held:
		r.acknowledge(m)
	}
}

// checkMarker validates a control batch. Only coordinators send such batches.
func (r *replicaActor) checkMarker(m *produceMsg, head *record.Header) error {
	marker, isMarker, err := markerOf(head, m.Batches)
	if err != nil || !isMarker || !m.trusted {
		return wire.Errorf(wire.InvalidRecord, "a control batch must have a valid transaction marker, and only coordinators may write it")
	}
	marker.Version = m.TransactionVersion
	return markerRule(r.producers, marker)
}

// producerAppended updates the producers and the guards after the leader has appended a batch.
func (r *replicaActor) producerAppended(m *produceMsg, head *record.Header) {
	marker := r.account(head, m.Batches, r.sys.Now().UnixMilli())
	switch {
	case marker != nil:
		marker.Version = m.TransactionVersion
		r.release(r.guards.Ended(*marker))
	case !head.Control() && head.Transactional():
		r.guards.Appended(head.Producer)
	}
}

// takeProducers stores the state of the producers that recoverProducers has read from the log.
func (r *replicaActor) takeProducers(producers *replica.Producers) {
	r.producers, r.accounted = producers, r.log.EndOffset()
	r.unstable = wire.NoOffset // differs from every real value, so updateStable passes the new value to the log
	r.updateStable(r.log.CheckpointedHighWatermark())
}

// account updates the state of the producers after a batch was appended. Leaders and followers call it. It also limits
// compaction as soon as a transaction begins, before the high watermark can pass the first record of the transaction.
// The result is the marker in a control batch, or nil.
func (r *replicaActor) account(head *record.Header, batch []byte, now int64) (ended *replica.Marker) {
	ended = account(r.producers, head, batch, now)
	if head.Transactional() {
		r.updateStable(r.log.CheckpointedHighWatermark())
	}
	return ended
}

// account adds a batch of the log to the state of the producers. It returns the marker in the batch, or nil.
func account(producers *replica.Producers, head *record.Header, batch []byte, now int64) *replica.Marker {
	if !head.Control() {
		producers.Appended(batchOf(head), head.BaseOffset, now)
	} else if marker, isMarker, _ := markerOf(head, batch); isMarker {
		producers.Ended(marker, head.BaseOffset, now)
		return &marker
	}
	return nil
}

// lastStable returns the last stable offset for a high watermark. During a truncation of the log, the state of the
// producers is not known. Then lastStable uses the result of the last updateStable.
func (r *replicaActor) lastStable(start, highWatermark wire.Offset) wire.Offset {
	if r.producers != nil {
		r.updateStable(highWatermark)
	}
	if planted.StableOffsetIgnoresOpen {
		return highWatermark
	}
	stable := replica.LastStable(start, highWatermark, r.unstable)
	if planted.StableOffsetOffByOne && stable < highWatermark {
		stable++
	}
	return stable
}

// updateStable limits compaction to the stable part of the log.
func (r *replicaActor) updateStable(highWatermark wire.Offset) {
	if unstable := r.producers.Unstable(highWatermark); unstable != r.unstable {
		r.unstable = unstable
		r.log.SetStableOffset(unstable)
	}
}

// recoverProducers reads the state of the producers from a log, without those that have expired. It reads the disk, so it must not
// run in an actor.
func recoverProducers(sys *system.System, log *storage.Log) (*replica.Producers, error) {
	producers := replica.NewProducers()
	if planted.ProducersNotRecovered {
		return producers, nil
	}
	now := sys.Now()
	appendedAt := log.LatestAppendTimes()
	err := log.RecoverProducers(
		func(batches []wire.ProducerBatch) { producers.Load(batches, now.UnixMilli()) },
		func(h record.Header, m *record.Marker) { replayBatch(producers, &h, m, appendedAt(h.BaseOffset)) })
	producers.Expire(now.Add(-sys.Image.Load().ProducerExpiry()).UnixMilli())
	return producers, err
}

// restoring returns the functions with which a log restores the state of its producers, for a reader that does not need their append times.
func restoring(producers *replica.Producers) (load func([]wire.ProducerBatch), replay func(record.Header, *record.Marker)) {
	load = func(batches []wire.ProducerBatch) { producers.Load(batches, 0) }
	return load, func(h record.Header, m *record.Marker) { replayBatch(producers, &h, m, 0) }
}

// replayBatch adds a batch that was read from the log to the state of the producers.
func replayBatch(producers *replica.Producers, h *record.Header, m *record.Marker, appendedAt int64) {
	switch {
	case !h.Control():
		producers.Appended(batchOf(h), h.BaseOffset, appendedAt)
	case m != nil:
		producers.Ended(newMarker(h, m), h.BaseOffset, appendedAt)
	}
}

// batchOf returns the fields of a batch in the log, or of one that is about to be appended. Compaction can remove all
// records from a batch but keep the batch, and later remove the marker of its transaction. So a batch without records
// must not open a transaction.
func batchOf(h *record.Header) replica.Batch {
	return replica.Batch{
		Producer: h.Producer, Epoch: h.ProducerEpoch, Sequence: h.BaseSequence,
		Count: h.LastOffsetDelta + 1, Timestamp: h.MaxTimestamp, Transactional: h.Transactional() && h.Count > 0,
	}
}

// markerOf returns the marker in a control batch. It returns false if compaction has removed the marker.
func markerOf(h *record.Header, batch []byte) (replica.Marker, bool, error) {
	m, isMarker, err := record.ParseMarker(batch)
	return newMarker(h, &m), isMarker, err
}

func newMarker(h *record.Header, m *record.Marker) replica.Marker {
	return replica.Marker{
		Producer: h.Producer, Epoch: h.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit, Timestamp: h.MaxTimestamp,
	}
}
