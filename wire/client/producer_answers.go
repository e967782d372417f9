package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// answered handles the answer to a batch, or the error of its connection. With AcksNone there is no answer, so
// answered is called after the write. It runs on a goroutine of the connection.
func (pp *producerPartition) answered(b *batch, attempt int, t *topic, f wire.Frame, err error) {
	reply := wire.ProduceReply{BaseOffset: wire.NoOffset, Leader: wire.NoHint}
	if err == nil && f.Body != nil {
		if err = parseAnswer(f, wire.KindProduce, &reply); err == nil {
			err = reply.Err
		}
	}
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.abandoned || b.attempt != attempt || b.answered {
		return // the batch has failed or was sent again: see awaitOldLeader
	}
	b.answered = true
	client := pp.topic.producer.client
	if !client.storeHint(t.name, t.id, pp.index, reply.Leader) && err != nil && staleMetadata(err) {
		client.refresh.request()
	}
	pp.handleResult(b, reply.BaseOffset, err)
	pp.advance()
	pp.sendReady()
}

// handleResult updates a batch in flight, and the state of the partition, according to the broker's answer.
func (pp *producerPartition) handleResult(b *batch, base Offset, err error) {
	code := wire.Code(err)
	switch {
	case err == nil, code == wire.DuplicateSequenceNumber:
		b.settle(base, nil)
		pp.failures, pp.accepted = 0, true
		pp.reportRetry(nil)
	case code == wire.OutOfOrderSequenceNumber && (pp.recovering || b != pp.inFlight[0]):
		pp.recovering = true // rejected because an earlier batch is missing
	case b.sequenced && (code == wire.UnknownProducerID || code == wire.InvalidProducerEpoch):
		pp.recovering, pp.renewIdentity = true, true
		pp.reportRetry(err)
	case retriable(err):
		b.maybeWritten = b.maybeWritten || !rejectedBeforeAppend(code)
		pp.recovering = true
		pp.reportRetry(err)
	default:
		b.settle(wire.NoOffset, fmt.Errorf("%s/%d: %w", pp.topic.name, pp.index, err))
		if b.sequenced {
			pp.recovering, pp.renewIdentity = true, true
		}
	}
}

// rejectedBeforeAppend reports whether a batch with this error code is certainly not in the log.
func rejectedBeforeAppend(code wire.ErrorCode) bool {
	switch code {
	case wire.NotEnoughReplicas, wire.UnknownTopicOrPartition, wire.UnknownTopicID, wire.ThrottlingQuotaExceeded,
		wire.CorruptMessage:
		return true
	default:
		return false
	}
}

// advance queues the callbacks of settled batches, up to the first batch without a final result. If a batch has failed, the partition
// is recovering until every batch in flight has an answer. Then advance moves the remaining batches back to the queue, so that the failed
// ones are sent again.
func (pp *producerPartition) advance() {
	pp.finishHead()
	if !pp.recovering {
		return
	}
	for _, b := range pp.inFlight {
		if !b.answered && !b.settled {
			return
		}
	}
	pp.queue = append(pp.inFlight, pp.queue...)
	pp.inFlight = nil
	pp.recovering, pp.leaderChangedAt = false, time.Time{}
	if pp.renewIdentity {
		pp.dropIdentity()
	}
	pp.failures++
	pp.failedLeader = pp.lastLeader
	pp.retryAt = now().Add(pp.topic.producer.client.backoff(pp.failures))
}

// oldLeaderGrace is how long the client waits for the answers of a replaced leader. Usually that leader rejects the batches at once. But a
// leader that has lost contact with the cluster does not know of the new leader, and may never answer.
const oldLeaderGrace = 200 * time.Millisecond

var errLeaderChanged = fmt.Errorf("%w: the partition has another leader now", errConnection)

// awaitOldLeader returns true while the partition waits for answers of its old leader, before it sends batches to the
// new one. After oldLeaderGrace, the batches without an answer are sent again, as after a lost connection.
func (pp *producerPartition) awaitOldLeader(at time.Time) bool {
	if len(pp.inFlight) == 0 {
		pp.leaderChangedAt = time.Time{}
		return false
	}
	t := pp.topic
	m := t.producer.client.meta.Load()
	known := m.topics[t.name]
	if known == nil {
		return false
	}
	addr, leader := m.leader(t.name, known.id, pp.index)
	switch {
	case addr == "" || leader.Broker == pp.lastLeader.Broker || leader.LeaderEpoch <= pp.lastLeader.LeaderEpoch:
		return false
	case pp.leaderChangedAt.IsZero():
		pp.leaderChangedAt = at
	}
	if grace := pp.leaderChangedAt.Add(oldLeaderGrace); at.Before(grace) {
		pp.setAlarm(grace)
		return true
	}
	for _, b := range pp.inFlight {
		if !b.answered && !b.settled {
			b.answered, b.stillWriting = true, true
			pp.handleResult(b, wire.NoOffset, errLeaderChanged)
		}
	}
	pp.advance()
	return false
}

// dropIdentity makes the partition use a new producer identity, since brokers reject further batches with the old one.
// A queued batch fails if it may already be in the log: with a new identity, the broker would write it a second time.
// Call dropIdentity only when no batch is in flight.
func (pp *producerPartition) dropIdentity() {
	pp.renewIdentity = false
	pp.oldIdentity, pp.identity = pp.identity, noIdentity
	for _, b := range pp.queue {
		switch {
		case b.settled:
		case b.maybeWritten:
			b.settle(wire.NoOffset, pp.notDelivered("it may have been written"))
		default:
			b.sequenced = false
		}
	}
}

// expire fails the batches that are older than DeliveryTimeout, unless the partition has a batch in flight.
func (pp *producerPartition) expire(at time.Time) {
	timeout := pp.topic.producer.cfg.DeliveryTimeout
	if pp.open != nil && len(pp.queue) == 0 && !at.Before(pp.open.created.Add(timeout)) {
		pp.seal()
	}
	for len(pp.inFlight) == 0 && len(pp.queue) > 0 && !pp.queue[0].settled && !at.Before(pp.queue[0].created.Add(timeout)) {
		b := pp.queue[0]
		pp.queue = pp.queue[1:]
		how := "it was not written"
		if b.maybeWritten {
			how = "it may have been written"
		}
		b.settle(wire.NoOffset, pp.notDelivered(how))
		if b.sequenced {
			pp.dropIdentity()
		}
		pp.finish(b)
	}
}

func (pp *producerPartition) notDelivered(how string) error {
	last := pp.lastErr
	if last == nil {
		last = pp.topic.producer.identityError()
	}
	if last == nil {
		last = errors.New("it could not be sent in time")
	}
	return fmt.Errorf("%w: %s/%d: %s: %w", ErrNotDelivered, pp.topic.name, pp.index, how, last)
}

// finishHead removes the settled batches at the head of inFlight, and queues their callbacks.
func (pp *producerPartition) finishHead() {
	n := 0
	for n < len(pp.inFlight) && pp.inFlight[n].settled {
		pp.finish(pp.inFlight[n])
		pp.inFlight[n] = nil
		n++
	}
	pp.inFlight = pp.inFlight[n:]
}
