package kafka

import (
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// Versions of Produce in which its layout or behaviour changes.
const (
	produceTransactions = 3 // first version with transactions and record batches v2; the lowest version that is served
	produceZstd         = 7
	produceFlexible     = 9
	produceTopicIDs     = 13
)

// produceShape lists no fields, unlike other shapes. The broker checks other requests against their shape, and then decodes
// them. For Produce, produceRequest.parse() does both in one step, which is faster. readHeader uses produceShape to find
// out whether the header has tagged fields.
var produceShape = shape{flexible: produceFlexible}

// copiedBytes is the size below which the connection copies a Produce request out of its read buffer, the chunk (frames.go). A larger
// request in the chunk is not copied, so the whole chunk stays in memory while this request is in flight.
const copiedBytes = chunkBytes / 8

// produceRequest is a Produce request from its parsing to its answer. The connection reuses its memory.
//
// Its fields have several owners, one after the other. The reader of the connection fills them, and passes the partitions to the Backend.
// From then on, the reply of each partition belongs to the goroutine that completes this partition. Once all partitions are completed, the
// whole request belongs to the goroutine that writes the answer.
type produceRequest struct {
	conn        *conn
	version     int16
	correlation int32
	acks        wire.Acks
	timeout     time.Duration
	received    time.Time
	transaction wire.TransactionalID // used only for batches that belong to a transaction, as in Kafka
	named       bool                 // the request has a transactional id, perhaps an empty one
	inTxn       bool                 // at least one batch belongs to a transaction
	topics      []producedTopic
	parts       []producedPartition // partitions of all topics, in the order of the request
	bytes       int64               // size of the frame; after the validation, also of the recompressed copies
	pause       int32               // milliseconds for which the connection pauses after this request, because the client has exceeded a quota
	claim       wire.Claim          // memory of the frame, if it is large
	left        atomic.Int32        // number of partitions that the Backend has not completed, plus one while submit runs
	ready       bool                // all partitions are completed; guarded by produceQueue.mu
}

type producedTopic struct {
	name  string
	id    wire.TopicID
	parts int
}

type producedPartition struct {
	number     int32
	records    []byte                // nil after a refusal, and after submit has passed the records to the Backend
	rewritten  bool                  // the field "records" is a copy outside the request's buffer
	appendTime int64                 // milliseconds since 1970 if the topic uses LogAppendTime, else -1
	inTxn      bool                  // the batch belongs to a transaction
	producer   wire.ProducerIdentity // producer of a batch in a transaction
	refused    []recordError
	reply      wire.ProduceReply
}

// recordError is the error of one record in a refused batch.
type recordError struct {
	index   int32
	message string
}

// reset clears p for the next request. It keeps the memory of p, unless this memory is unusually large.
func (p *produceRequest) reset() {
	if cap(p.parts) > partsKept {
		p.topics, p.parts = nil, nil
	}
	clear(p.parts)
	p.topics, p.parts = p.topics[:0], p.parts[:0]
	p.ready, p.transaction, p.named, p.inTxn, p.bytes = false, "", false, false, 0
}

// partsKept is the maximum number of partitions for which a connection keeps memory between requests.
const partsKept = 1024

// serveProduce validates the request and passes it to the Backend, with one message for each partition.
func (c *conn) serveProduce() error {
	r := &c.request
	p := c.queue.next(c)
	p.version, p.correlation, p.received = r.version, r.correlation, r.received
	p.bytes = int64(len(r.frame.bytes))
	body, buffer := r.body, r.frame.buffer
	if len(body) < copiedBytes && buffer == c.in.chunk {
		buffer = wire.NewBuffer(len(body))
		copy(buffer.Bytes, body)
		body = buffer.Bytes
	} else {
		c.in.keep(buffer.Retain())
	}
	defer buffer.Release()
	if !p.parse(body, &c.names) {
		return errMalformed
	}
	cost := produceCost{checker: record.Checker{Work: c.server.memory.Work}, reserved: reservation{room: c.server.memory.Wide}}
	accepted := c.validateProduce(p, &cost)
	c.quota.Use(throttle.Produced, float64(p.bytes))
	c.quota.CountWork() // Kafka: does not count the time for requests with acks=0. Troupe counts it for all requests.
	c.quota.Wait()
	p.pause = c.quota.Millis()
	p.bytes += cost.copied
	admitted := c.queue.awaitRoom(c.server.config.MaxConnectionBytes) && c.server.take(p.bytes)
	cost.reserved.release() // the copies now count as bytes in flight
	if !admitted {
		return errClose
	}
	p.claim = c.in.claim.Move()
	c.queue.add(p)
	c.submit(p, accepted, buffer)
	return nil
}

// parse decodes the body. The records of p are slices of the body.
func (p *produceRequest) parse(body []byte, known *names) bool {
	d := decoder{rest: body, flexible: p.version >= produceFlexible}
	if p.version >= produceTransactions {
		var id []byte
		if id, p.named = d.nullable(d.stringLength()); p.named {
			p.transaction = wire.TransactionalID(known.intern(id))
		}
	}
	p.acks = wire.Acks(d.int16())
	p.timeout = time.Duration(d.int32()) * time.Millisecond
	const topicBytes, partitionBytes = 2, 5 // smallest encoded sizes, without tagged fields
	topics := d.count(topicBytes)
	for ; topics > 0 && !d.bad; topics-- {
		var t producedTopic
		if p.version >= produceTopicIDs {
			copy(t.id[:], d.take(len(t.id)))
		} else {
			t.name = known.intern(d.string())
		}
		t.parts = d.count(partitionBytes)
		for range t.parts {
			part := producedPartition{number: d.int32(), appendTime: -1}
			part.records, _ = d.nullable(d.bytesLength())
			d.skipTags()
			if d.bad || len(p.parts) == maxElements {
				return false
			}
			p.parts = append(p.parts, part)
		}
		d.skipTags()
		p.topics = append(p.topics, t)
	}
	d.skipTags()
	return !d.bad && len(p.topics) <= maxElements
}

// submit passes the valid partitions to the Backend. If all of them are completed before submit ends, answerBurst writes the answer.
// Otherwise the goroutine that completes the last partition wakes the writer goroutine.
func (c *conn) submit(p *produceRequest, accepted int, buffer *wire.Buffer) {
	p.left.Store(int32(accepted) + 1)
	if accepted > 0 {
		messages := make([]wire.Produce, 0, accepted)
		deadline, inTxn := p.received.Add(p.timeout), p.partitionsInTransaction()
		slot := 0
		for _, t := range p.topics {
			for range t.parts {
				part := &p.parts[slot]
				if part.records != nil {
					messages = append(messages, wire.Produce{
						Topic: t.id, Partition: part.number, Acks: p.acks, Deadline: deadline,
						Batches: part.records, Done: p, Slot: slot,
					})
					if part.inTxn {
						messages[len(messages)-1].Transaction = p.transaction
						messages[len(messages)-1].TransactionVersion = versionOf(p.version, produceTransactionsV2)
						messages[len(messages)-1].Also = inTxn
					}
					if !part.rewritten {
						messages[len(messages)-1].Buffer = buffer.Retain()
					}
					part.records = nil
					c.server.backend.Produce(&messages[len(messages)-1])
				}
				slot++
			}
		}
	}
	if p.left.Add(-1) > 0 {
		c.writeLater()
		return
	}
	p.claim.Give()
	c.server.give(p.bytes)
	c.queue.finished(p)
	c.burst.completed++
}

// maxAlso limits wire.Produce.Also, the list with which the coordinator adds all partitions of a request to the transaction in
// one step. The leader of each of these partitions sends the whole list to the coordinator. For a larger request, these lists
// would take too many bytes in total. Without a list, the coordinator adds the partitions one by one.
const maxAlso = 100

// partitionsInTransaction returns the partitions whose batches belong to a transaction. It returns nil for a single
// partition, for more than maxAlso, and for older clients, which add the partitions themselves.
func (p *produceRequest) partitionsInTransaction() (list []wire.TopicNamePartition) {
	if !p.inTxn || len(p.parts) < 2 || len(p.parts) > maxAlso || p.version < produceTransactionsV2 {
		return nil
	}
	list = make([]wire.TopicNamePartition, 0, len(p.parts))
	slot := 0
	for _, t := range p.topics {
		for range t.parts {
			if part := &p.parts[slot]; part.records != nil && part.inTxn {
				list = append(list, wire.TopicNamePartition{Topic: t.name, Partition: part.number})
			}
			slot++
		}
	}
	return list
}

// ProduceDone completes one partition. Any goroutine may call it.
func (p *produceRequest) ProduceDone(slot int, reply wire.ProduceReply) {
	p.parts[slot].reply = reply
	if p.left.Add(-1) > 0 {
		return
	}
	c := p.conn
	p.claim.Give()
	c.server.give(p.bytes)
	if c.queue.finished(p) {
		c.queue.wakeWriter()
	}
}
