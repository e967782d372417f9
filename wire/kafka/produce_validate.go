package kafka

import (
	"errors"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
)

// produceCost is what the validation of one request has used so far. A small request can have very many batches, and each of
// them can grow by a factor of thousands when the broker decompresses or recompresses it.
//
// Kafka: has no limits for a whole request.
type produceCost struct {
	checker  record.Checker
	copied   int64       // memory of the recompressed copies, in bytes
	reserved reservation // for the copies, until the request is in flight
}

// The errors for the batches that exceed the limits of their request. All clients retry after REQUEST_TIMED_OUT. The first batch
// of a request never gets these errors, so every retry makes progress.
var (
	errTooMuchWork     = wire.Errorf(wire.RequestTimedOut, "the earlier batches of the request decompress to too many bytes: send this batch again")
	errNoRoomForCopies = wire.Errorf(wire.RequestTimedOut, "the broker has no memory left to recompress more batches: send this batch again")
)

// addCopy counts a recompressed copy of n bytes, or returns false if there is no memory for it. The first copy needs no
// reservation. Neither do copies that together are smaller than their request.
func (cost *produceCost) addCopy(n, requestBytes int64) bool {
	if cost.copied > 0 && !cost.reserved.grow(cost.copied+n-requestBytes) {
		return false
	}
	cost.copied += n
	return true
}

// validateProduce validates every partition of a request and returns the number of valid ones. For an invalid partition, it removes the
// records and sets reply.Err.
func (c *conn) validateProduce(p *produceRequest, cost *produceCost) (accepted int) {
	client := c.client()
	fault := c.validateRequest(p)
	if fault == nil {
		fault = checkTransactional(&client, p)
	}
	slot := 0
	for i := range p.topics {
		t := &p.topics[i]
		topic, err := produceTopic(&client, t, p.version)
		if err == nil && topic.Internal && string(c.request.clientID) != adminClient {
			err = errInternal
		}
		for range t.parts {
			part := &p.parts[slot]
			slot++
			switch {
			case fault != nil:
				part.refuse(fault)
			case err != nil:
				part.refuse(err)
			case part.number < 0 || part.number >= topic.Partitions:
				part.refuse(wire.UnknownTopicOrPartition)
			case cost.checker.Exhausted(p.bytes):
				part.refuse(errTooMuchWork)
				c.refuse(tooWide, errTooMuchWork)
			default:
				if err := c.validateBatch(part, &topic, p, &cost.checker); err != nil {
					part.refuse(err)
					c.refuse(badBatch, err)
					continue
				}
				if part.rewritten && !cost.addCopy(int64(cap(part.records)), p.bytes) {
					part.refuse(errNoRoomForCopies)
					c.refuse(tooWide, errNoRoomForCopies)
					continue
				}
				accepted++
			}
		}
	}
	accepted -= c.refuseDuplicates(p)
	return accepted - c.refuseTransaction(p)
}

func (part *producedPartition) refuse(err error) {
	part.records = nil
	part.reply = wire.ProduceReply{Err: err, Leader: wire.NoHint}
}

// validateRequest returns the error that all partitions of an invalid request get.
func (c *conn) validateRequest(p *produceRequest) error {
	switch {
	case p.version < produceTransactions:
		return wire.UnsupportedVersion
	case p.acks != wire.AcksAll && p.acks != wire.AcksLeader && p.acks != wire.AcksNone:
		c.refuse(badAcks, wire.InvalidRequiredAcks)
		return wire.InvalidRequiredAcks
	}
	return nil
}

// adminClient is the only client id that may write to internal topics, as in Kafka. Operators use it for repairs.
const adminClient = "__admin_client"

var errInternal = wire.Errorf(wire.InvalidTopic, "clients cannot write to internal topics")

// checkTransactional returns an error if the request has a batch of a transaction, and the client may not use the transactional id. All
// partitions get this error, as in Kafka.
func checkTransactional(client *rights.Client, p *produceRequest) error {
	if !p.named || client.View.Access() == nil {
		return nil
	}
	for i := range p.parts {
		if h, err := record.ParseHeader(p.parts[i].records); err == nil && h.Transactional() {
			return client.CheckTransaction(p.transaction)
		}
	}
	return nil
}

// produceTopic returns the topic of t, and sets its id and name in t.
func produceTopic(client *rights.Client, t *producedTopic, version int16) (wire.Topic, error) {
	topic, err := topicOf(client, version >= produceTopicIDs, t.id, t.name)
	if err == nil {
		t.id, t.name = topic.ID, topic.Name
	}
	return topic, err
}

// validateBatch validates the batch of one partition. The checker enforces the limits of the topic, such as
// max.message.bytes. If the topic has another compression type than the batch, a recompressed copy replaces the batch.
func (c *conn) validateBatch(part *producedPartition, topic *wire.Topic, p *produceRequest, checker *record.Checker) error {
	if p.version < produceZstd { // only the producer's codec counts, not that of a recompressed copy
		if sent, err := record.ParseHeader(part.records); err == nil && sent.Codec() == record.Zstd {
			return wire.UnsupportedCompressionType
		}
	}
	nowMillis := p.received.UnixMilli()
	checked, err := checker.CheckProduced(&c.schemas, part.records, topic, part.number, nowMillis)
	if err != nil {
		var invalid *record.InvalidRecordsError
		if errors.As(err, &invalid) {
			for _, r := range invalid.Records {
				part.refused = append(part.refused, recordError{index: r.Index, message: r.Message})
			}
		}
		return err
	}
	if checked.Header.Transactional() {
		part.inTxn, p.inTxn = true, true
		part.producer = wire.ProducerIdentity{Producer: checked.Header.Producer, Epoch: checked.Header.ProducerEpoch}
	}
	part.records, part.rewritten = checked.Batches, checked.Rewritten
	if topic.Limits.LogAppendTime {
		part.appendTime = nowMillis
	}
	return nil
}

var (
	errUnnamedTransaction = wire.Errorf(wire.TransactionalIDAuthorizationFailed,
		"the request has a batch of a transaction, but no transactional id")
	errSeveralProducers = wire.Errorf(wire.InvalidProducerIDMapping, "the transactional batches of the request have different producer ids or epochs")
)

// refuseTransaction refuses all batches of a request if checkProducer finds an error in its transactional batches. Kafka does the same. It
// returns the number of batches that it refused. Batches that were refused before do not count.
func (c *conn) refuseTransaction(p *produceRequest) (refused int) {
	if !p.inTxn {
		return 0
	}
	err := c.checkProducer(p)
	if err == nil {
		return 0
	}
	for i := range p.parts {
		if part := &p.parts[i]; part.records != nil {
			part.refuse(err)
			refused++
		}
	}
	return refused
}

// checkProducer returns an error unless the request has a transactional id, and all its transactional batches have the same producer id and
// epoch. It also returns an error if the cluster does not support transactions yet.
func (c *conn) checkProducer(p *produceRequest) error {
	if !p.named {
		c.refuse(badTransactional, errUnnamedTransaction)
		return errUnnamedTransaction
	}
	var first *producedPartition
	for i := range p.parts {
		part := &p.parts[i]
		switch {
		case !part.inTxn:
		case first == nil:
			first = part
		case part.producer != first.producer:
			c.refuse(badTransactional, errSeveralProducers)
			return errSeveralProducers
		}
	}
	return c.checkTransaction(p.transaction)
}

var errDuplicate = wire.Errorf(wire.InvalidRequest, "the request names a partition twice")

// refuseDuplicates refuses all entries for a partition that the request names twice, since the client could not distinguish their answers.
// It returns the number of entries that it refused. Entries that were refused before do not count.
func (c *conn) refuseDuplicates(p *produceRequest) (refused int) {
	if len(p.parts) < 2 {
		return 0
	}
	first := c.positions // the connection reuses this map, since most requests name several partitions
	clear(first)
	if first == nil || len(p.parts) > namesKept {
		first = make(map[wire.TopicPartition]int, len(p.parts))
	}
	if len(p.parts) <= namesKept {
		c.positions = first
	}
	slot := 0
	for _, t := range p.topics {
		for range t.parts {
			part := &p.parts[slot]
			place := wire.TopicPartition{Topic: t.id, Partition: part.number}
			if earlier, twice := first[place]; !twice {
				first[place] = slot
			} else {
				for _, d := range []*producedPartition{part, &p.parts[earlier]} {
					if d.records != nil {
						d.refuse(errDuplicate)
						refused++
					}
				}
			}
			slot++
		}
	}
	if refused > 0 {
		c.refuse(badDuplicate, errDuplicate)
	}
	return refused
}
