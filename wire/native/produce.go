package native

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// produceCall is a produce request in flight. One allocation has both the message for the replica and the values for the answer.
// A produceCall is not reused, since the replica may keep the message.
type produceCall struct {
	wire.Produce

	conn        *conn
	correlation uint32
	admitted    int
	claim       wire.Claim // memory of the frame
	reply       wire.ProduceReply
	received    time.Time // when the check of the batch began; zero if the request was refused before this check
}

// ProduceDone queues the answer. Any goroutine may call it.
func (p *produceCall) ProduceDone(_ int, reply wire.ProduceReply) {
	p.claim.Give()
	if !p.received.IsZero() {
		p.conn.s.cfg.Activity.Produced.Count(p.conn.s.now().Sub(p.received))
	}
	a := answer{admitted: p.admitted}
	if p.Acks != wire.AcksNone {
		p.reply = reply
		a.produce = p
	}
	p.conn.out.put(a)
}

func (c *conn) produce(f wire.Frame, admitted int) {
	req := &c.request
	if err := wire.Parse(f.Body, req); err != nil {
		c.refuse(f, admitted, err)
		return
	}
	call := &produceCall{conn: c, correlation: f.Correlation, admitted: admitted, claim: c.claim.Move()}
	call.Produce = wire.Produce{
		Topic: req.Topic, Partition: req.Partition, Acks: req.Acks, Done: call,
		Transaction: req.Transaction, TransactionVersion: req.TransactionVersion,
	}
	if err := c.validateProduce(f.Payload, req, call); err != nil {
		c.refused(wire.KindProduce, err)
		call.ProduceDone(0, wire.ProduceReply{
			Err: err, BaseOffset: wire.NoOffset, LogStartOffset: wire.NoOffset, Leader: wire.NoHint,
		})
		return
	}
	if call.Batches != nil && &call.Batches[0] == &f.Payload[0] {
		call.Buffer = c.buffer.Retain() // the batch is still in the frame
	} else { // a recompressed batch has its own memory, which can be far larger than the frame
		c.admission.grow(cap(call.Batches))
		call.admitted += cap(call.Batches)
	}
	c.quota.Use(throttle.Produced, float64(admitted))
	c.quota.Wait()
	c.s.forwarder.Produce(&call.Produce)
}

// validateProduce validates a request, and sets the batches and the deadline of the message for the replica.
func (c *conn) validateProduce(batches []byte, req *wire.ProduceRequest, call *produceCall) error {
	switch req.Acks {
	case wire.AcksNone, wire.AcksLeader, wire.AcksAll:
	default:
		return wire.Errorf(wire.InvalidRequiredAcks, "acks is %d: want 0, 1 or -1", req.Acks)
	}
	client := c.client(wire.KindProduce)
	if req.Transaction != "" {
		if err := client.CheckTransaction(req.Transaction); err != nil {
			return err
		}
	}
	topic, err := client.TopicByID(req.Topic)
	if err != nil {
		return err
	}
	if req.Partition < 0 || req.Partition >= topic.Partitions {
		return wire.Errorf(wire.UnknownTopicOrPartition, "topic %s has no partition %d", topic.Name, req.Partition)
	}
	if topic.Internal {
		return wire.Errorf(wire.InvalidTopic, "clients cannot write to internal topic %s", topic.Name)
	}
	now := c.s.now()
	call.received = now
	checker := record.Checker{Work: c.s.cfg.Memory.Work}
	checked, err := checker.CheckProduced(&c.schemas, batches, &topic, req.Partition, now.UnixMilli())
	if err != nil {
		return err
	}
	if err := c.validateTransaction(req, &checked.Header); err != nil {
		return err
	}
	call.Batches = checked.Batches
	call.Deadline = now.Add(req.Timeout)
	return nil
}

// validateTransaction returns an error if the batch is transactional and the request has no transactional id, or the
// other way round. It also returns an error if the cluster does not support transactions yet.
func (c *conn) validateTransaction(req *wire.ProduceRequest, h *record.Header) error {
	switch transactional := req.Transaction != ""; {
	case h.Transactional() && !transactional:
		return wire.Errorf(wire.TransactionalIDAuthorizationFailed, "the batch is transactional, but the request has no transactional id")
	case !h.Transactional() && transactional:
		return wire.Errorf(wire.InvalidTxnState, "the request has a transactional id, but the batch is not transactional")
	case !transactional:
		return nil
	case c.s.backend.View().TransactionVersion() < wire.TransactionV2:
		return wire.ErrTransactionsNeedUpgrade
	}
	return nil
}
