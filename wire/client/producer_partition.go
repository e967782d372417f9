package client

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// producerPartition puts a producer's records of one partition into batches and sends them. It keeps their order through every failure.
//
// Up to MaxInFlight batches are in flight at the same time. If a batch fails with a temporary error, the partition sends nothing new until every
// batch in flight has an answer. Then it resends the batches that failed with a temporary error, in order and with their old sequence numbers.
// The broker rejects a batch after a gap in the sequence numbers, and recognises a batch that it already has. So each batch is written once.
//
// A sent batch that fails permanently leaves a gap in the sequence numbers, so the broker rejects all later batches.
// The partition then continues with a new producer id and sequence number 0. Batches that may already be in the log
// fail at that point: under the new producer id, the broker would write them a second time.
//
// mu guards all fields. The methods add, trySend, endLinger, alarm, abandon, refuse, problem and answered lock mu. The
// caller of any other method must hold it. producer_answers.go handles the brokers' answers.
type producerPartition struct {
	topic *producerTopic
	index int32

	mu              sync.Mutex
	open            *batch     // batch that gets new records; nil if the next record starts a new batch
	queue           []*batch   // batches to send, oldest first
	inFlight        []*batch   // sent batches, oldest first; a batch with a result waits until earlier ones have theirs
	recovering      bool       // a batch in flight has failed; nothing is sent until all have an answer
	renewIdentity   bool       // the identity must be replaced after the recovery
	lastLeader      leadership // leader to which the last batch was sent
	leaderChangedAt time.Time  // when the client noticed a new leader while batches were in flight; zero otherwise
	identity        wire.ProducerIdentity
	accepted        bool                  // the broker has accepted a batch with this identity
	oldIdentity     wire.ProducerIdentity // previous identity, which must not be used again
	next            wire.Sequence
	failures        int        // number of failures in a row
	retryAt         time.Time  // end of the pause after a failure; a new leader ends it sooner
	failedLeader    leadership // leader at the time of the last failure
	lastErr         error
	alarmAt         time.Time // earliest alarm that is set; zero without one
	failureReported bool      // a failure was reported to OnRetry, but its end was not reported yet
	abandoned       bool
}

func newProducerPartition(t *producerTopic, index int32) *producerPartition {
	pp := &producerPartition{topic: t, index: index, identity: noIdentity, oldIdentity: noIdentity, lastLeader: wire.NoHint, failedLeader: wire.NoHint}
	if of := t.producer.transaction; of != nil {
		// In a transaction, brokers reject all batches of a partition until they have the batch with sequence number 0. So
		// several batches can be in flight from the beginning: see window.
		pp.identity, pp.accepted = of.identity, true
	}
	return pp
}

// add appends a record to the open batch, and sends the batches that are ready.
func (pp *producerPartition) add(r pending) {
	cfg := &pp.topic.producer.cfg
	headers := recordHeaders(r.record.Headers)
	at := r.record.Timestamp.UnixMilli()
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.abandoned { // during Produce, the client was closed or the transaction has failed
		pp.finish(&batch{records: []pending{r}, bytes: r.bytes, err: ErrClosed})
		return
	}
	sealed := false
	if b := pp.open; b != nil && b.builder.Len()+b.builder.RecordBytes(at, r.record.Key, r.record.Value, headers) > cfg.BatchBytes {
		pp.seal()
		sealed = true
	}
	if pp.open == nil {
		pp.open = batches.Get().(*batch)
		pp.open.builder.Reset(cfg.Compression, cfg.CompressionLevel, pp.topic.producer.transaction != nil)
		pp.open.created = now()
	}
	b := pp.open
	b.builder.Append(at, r.record.Key, r.record.Value, headers)
	b.records = append(b.records, r)
	b.bytes += r.bytes
	if b.builder.Len() >= cfg.BatchBytes {
		pp.seal()
		sealed = true
	}
	if sealed || len(b.records) == 1 {
		pp.sendReady()
	}
}

func recordHeaders(headers []Header) []record.RecordHeader {
	if len(headers) == 0 {
		return nil
	}
	list := make([]record.RecordHeader, len(headers))
	for i, h := range headers {
		list[i] = record.RecordHeader{Key: h.Key, Value: h.Value}
	}
	return list
}

// trySend tries to send again after a change, such as new metadata or a new connection.
func (pp *producerPartition) trySend() {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	pp.sendReady()
}

// endLinger sends the open batch without lingering.
func (pp *producerPartition) endLinger() {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.open != nil {
		pp.open.noLinger = true
		pp.sendReady()
	}
}

// alarm tries to send again. The producer calls it at the time that setAlarm has set.
func (pp *producerPartition) alarm(time.Time) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	pp.alarmAt = time.Time{}
	pp.sendReady()
}

// abandon fails all batches. Records that are added later fail, too.
func (pp *producerPartition) abandon(err error) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	pp.abandoned = true
	pp.failAll(err)
}

// refuse fails the records that wait for an identity of the producer.
func (pp *producerPartition) refuse(err error) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.identity == noIdentity && len(pp.inFlight) == 0 {
		pp.failAll(fmt.Errorf("%s/%d: %w", pp.topic.name, pp.index, err))
	}
}

// failAll fails the open batch, and all batches in the queue and in flight.
func (pp *producerPartition) failAll(err error) {
	if pp.open != nil {
		pp.seal()
	}
	all := append(pp.inFlight, pp.queue...)
	pp.inFlight, pp.queue = nil, nil
	for _, b := range all {
		if !b.settled {
			b.stillWriting = b.stillWriting || b.attempt > 0 && !b.answered
			b.settle(wire.NoOffset, err)
		}
		pp.finish(b)
	}
}

// seal queues the open batch. Later records then go to another partition if the partitioner returns the constant Any for them.
func (pp *producerPartition) seal() {
	pp.queue = append(pp.queue, pp.open)
	pp.open = nil
	if pp.topic.sticky.Load() == pp.index {
		pp.topic.chooseSticky(pp.index)
	}
}

// ready reports whether the producer can send a batch now, and need not wait for more records.
func (pp *producerPartition) ready(b *batch, at time.Time) bool {
	p := pp.topic.producer
	return b.noLinger || p.cfg.Linger == 0 || p.flushing.Load() > 0 || !at.Before(b.created.Add(p.cfg.Linger))
}

// sendReady sends every batch that can be sent now, and sets an alarm for the next attempt.
func (pp *producerPartition) sendReady() {
	if pp.abandoned {
		return
	}
	at := now()
	if pp.awaitOldLeader(at) || pp.recovering {
		return // the next answer, or the alarm that awaitOldLeader has set, calls sendReady again
	}
	for {
		pp.expire(at)
		if len(pp.queue) == 0 {
			if pp.open == nil {
				return
			}
			if !pp.ready(pp.open, at) {
				pp.setAlarm(pp.open.created.Add(pp.topic.producer.cfg.Linger))
				return
			}
			if len(pp.inFlight) >= pp.window() {
				return // more records may fill the batch meanwhile
			}
			pp.seal()
		}
		b := pp.queue[0]
		if b.settled { // it has its result, and only waits for the results of earlier batches
			pp.queue = pp.queue[1:]
			pp.inFlight = append(pp.inFlight, b)
			pp.finishHead()
			continue
		}
		if len(pp.inFlight) >= pp.window() {
			return
		}
		if !pp.send(b, at) {
			if len(pp.inFlight) == 0 && len(pp.queue) > 0 {
				pp.setAlarm(pp.queue[0].created.Add(pp.topic.producer.cfg.DeliveryTimeout))
			}
			return
		}
	}
}

// window returns the maximum number of batches in flight. It is 1 until the broker has accepted the first batch of this
// identity. Before that, the broker accepts any sequence number, so it would write the second batch even if the first
// was lost.
func (pp *producerPartition) window() int {
	if !pp.accepted && !pp.topic.producer.cfg.NotIdempotent {
		return 1
	}
	return pp.topic.producer.cfg.MaxInFlight
}

// setAlarm makes the producer call alarm at the given time, unless an earlier call is planned.
func (pp *producerPartition) setAlarm(at time.Time) {
	if pp.alarmAt.IsZero() || at.Before(pp.alarmAt) {
		pp.alarmAt = at
		pp.topic.producer.alarms.set(at, pp)
	}
}

// send sends the first batch of the queue. It returns false if the batch must wait until trySend or alarm tries again.
func (pp *producerPartition) send(b *batch, at time.Time) bool {
	p := pp.topic.producer
	m := p.client.meta.Load()
	t := m.topics[pp.topic.name]
	if t == nil || t.err != nil {
		return pp.postpone(at, wire.NoHint, wire.UnknownTopicOrPartition)
	}
	addr, leader := m.leader(t.name, t.id, pp.index)
	if at.Before(pp.retryAt) && leader == pp.failedLeader {
		pp.setAlarm(pp.retryAt)
		return false
	}
	if addr == "" {
		return pp.postpone(at, leader, wire.LeaderNotAvailable)
	}
	c := p.client.connTo(addr)
	if c == nil {
		c = p.client.relay(addr, at)
	}
	if c == nil {
		// When a dial ends, the client calls trySend. But the client makes no such call when the pause before the next dial ends.
		// So the partition sets an alarm for that time.
		pause, err := p.client.connectProblem(addr, at)
		pp.setAlarm(at.Add(pause))
		if err != nil {
			pp.reportRetry(err)
		}
		return false
	}
	if !pp.assignSequence(b) {
		return false
	}
	req := wire.ProduceRequest{Topic: t.id, Partition: pp.index, Acks: p.cfg.Acks, Timeout: p.client.cfg.RequestTimeout}
	if of := p.transaction; of != nil {
		req.Transaction, req.TransactionVersion = of.producer.id, wire.TransactionV2
	}
	if len(b.data)+len(req.Transaction)+maxHeadBytes > c.welcome.MaxFrame {
		pp.queue = pp.queue[1:]
		pp.inFlight = append(pp.inFlight, b)
		b.answered = true
		pp.handleResult(b, Offset(-1), wire.Errorf(wire.MessageTooLarge,
			"the batch has %d bytes, and the broker accepts %d in a frame", len(b.data), c.welcome.MaxFrame))
		pp.advance()
		return !pp.recovering
	}
	b.attempt++
	attempt := b.attempt
	done := func(f wire.Frame, err error) { pp.answered(b, attempt, t, f, err) }
	send := c.send
	if p.cfg.Acks == AcksNone {
		send = c.sendOnly
	}
	b.answered = false
	if err := send(wire.KindProduce, &req, b.data, done); err != nil {
		return pp.postpone(at, leader, err)
	}
	pp.lastLeader = leader
	pp.queue = pp.queue[1:]
	pp.inFlight = append(pp.inFlight, b)
	return true
}

// maxHeadBytes is the maximum size of a produce frame without its batch and the transactional id.
const maxHeadBytes = 256

// postpone starts a pause after a failure to send, and asks for new metadata.
func (pp *producerPartition) postpone(at time.Time, leader leadership, err error) bool {
	pp.failures++
	pp.failedLeader = leader
	pp.retryAt = at.Add(pp.topic.producer.client.backoff(pp.failures))
	pp.setAlarm(pp.retryAt)
	pp.topic.producer.client.refresh.request()
	pp.reportRetry(err)
	return false
}

// problem returns the temporary failure that delays records of the partition, or nil if there is none.
func (pp *producerPartition) problem() error {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	switch {
	case pp.open == nil && len(pp.queue)+len(pp.inFlight) == 0:
		return nil
	case pp.failureReported:
		return fmt.Errorf("%s/%d: %w", pp.topic.name, pp.index, pp.lastErr)
	case pp.identity == noIdentity && !pp.topic.producer.cfg.NotIdempotent:
		return pp.topic.producer.identityError()
	}
	return nil
}

// reportRetry stores a failure and reports it to OnRetry. If err is nil, it reports the end of the last failure.
func (pp *producerPartition) reportRetry(err error) {
	if err != nil {
		pp.lastErr = err
	}
	pp.topic.producer.client.reportState(&pp.failureReported, pp.topic.name, pp.index, err)
}

// assignSequence gives a batch its producer identity, sequence number and encoded bytes. It returns false if the batch cannot be sent
// now: the identity must be requested first, or the transaction has failed.
func (pp *producerPartition) assignSequence(b *batch) bool {
	p := pp.topic.producer
	switch {
	case b.data != nil && (b.sequenced || p.cfg.NotIdempotent):
		return true
	case p.cfg.NotIdempotent:
		b.data = b.builder.Finish(wire.NoProducer, -1, -1)
		return true
	}
	if pp.identity == noIdentity && p.transaction != nil {
		err := pp.notDelivered("the broker does not accept the transaction any more")
		p.calls.put(func() { _ = p.transaction.fail(err) }) // Commit returns this error
		return false
	}
	if pp.identity == noIdentity {
		id, ok := p.identity(pp.oldIdentity)
		if !ok {
			return false
		}
		pp.identity, pp.next, pp.accepted = id, 0, false
	}
	b.identity, b.sequence, b.sequenced = pp.identity, pp.next, true
	pp.next = pp.next.Next(int32(len(b.records)))
	if b.data == nil {
		b.data = b.builder.Finish(b.identity.Producer, b.identity.Epoch, b.sequence)
	} else {
		if b.stillWriting {
			b.data = bytes.Clone(b.data)
		}
		record.SetProducer(b.data, b.identity.Producer, b.identity.Epoch, b.sequence)
	}
	return true
}
