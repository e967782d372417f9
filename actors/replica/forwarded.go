package replica

import (
	"context"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file handles the requests that other brokers forward to the leader of a partition. The type Forwarder sends
// them.

// maxForwardedFetch bounds the records in one forwarded answer, in bytes.
const maxForwardedFetch = 4 << 20

// handleForwarded registers the handlers of forwarded requests.
func (ps *Partitions) handleForwarded(f *system.Forwards) {
	f.HandleInOrder(wire.KindProduce, ps.serveProduce)
	f.Handle(wire.KindFetch, ps.serveFetch)
	f.Handle(wire.KindListOffsets, system.Answering(func(ctx context.Context, q *wire.ListOffsetsRequest) (wire.Message, error) {
		return &wire.ListOffsetsReply{Partitions: ps.awaitOffsets(ctx, q.Partitions, ps.Memory.Work)}, nil
	}))
	f.Handle(wire.KindOffsetForEpoch, system.Answering(func(_ context.Context, q *wire.OffsetForEpochRequest) (wire.Message, error) {
		return &wire.OffsetForEpochsReply{Partitions: answerAll(q.Partitions, ps.OffsetForEpoch)}, nil
	}))
	f.Handle(wire.KindAppendTimes, system.Answering(func(_ context.Context, q *wire.AppendTimesRequest) (wire.Message, error) {
		return &wire.AppendTimesReply{Partitions: ps.AppendTimes(q.Partitions)}, nil
	}))
	f.Handle(wire.KindShareFigures, system.Answering(func(ctx context.Context, q *wire.ShareFiguresRequest) (wire.Message, error) {
		return &wire.ShareFiguresReply{Partitions: ps.ShareFigures(ctx, q.Partitions)}, nil
	}))
	f.Handle(wire.KindBrowse, system.Answering(func(ctx context.Context, q *wire.Browse) (wire.Message, error) {
		return ps.Browse(ctx, q), nil
	}))
	f.Handle(wire.KindDescribeProducers, system.Answering(func(ctx context.Context, q *wire.DescribeProducers) (wire.Message, error) {
		producers, err := ps.Producers(ctx, q.Topic, q.Partition)
		return &wire.DescribedProducers{Producers: producers}, err
	}))
	f.Handle(wire.KindDeleteRecords, system.Answering(func(ctx context.Context, q *wire.DeleteRecords) (wire.Message, error) {
		start, err := ps.DeleteRecords(ctx, q)
		return &wire.DeleteRecordsReply{LogStartOffset: start}, err
	}))
}

// forwardedProduce is a produce request that another broker has forwarded.
type forwardedProduce struct {
	wire.Produce

	request system.Request
}

// ProduceDone implements wire.ProduceDone.
func (p *forwardedProduce) ProduceDone(_ int, reply wire.ProduceReply) {
	p.request.Answer(&reply, nil)
}

// serveProduce handles a forwarded produce request. It validates the batches again, since this broker may know newer limits
// than the forwarding broker. Only that broker checks schema ids, because dead letters arrive here too.
func (ps *Partitions) serveProduce(r system.Request) {
	var req wire.ProduceRequest
	call := &forwardedProduce{request: r}
	err := wire.Parse(r.Body, &req)
	if err == nil {
		err = ps.validateForwarded(r.Forward, &req, call)
	}
	if err != nil {
		r.Buffer.Release()
		call.ProduceDone(0, refused(err, wire.NoHint))
		return
	}
	ps.Produce(&call.Produce)
}

func (ps *Partitions) validateForwarded(m *wire.Forward, req *wire.ProduceRequest, call *forwardedProduce) error {
	topic, ok := ps.Sys.Image.Load().TopicByID(req.Topic)
	if !ok {
		return wire.UnknownTopicID
	}
	if topic.Internal {
		return wire.Errorf(wire.InvalidTopic, "clients cannot write to internal topics")
	}
	now := ps.Sys.Now()
	checked, err := record.CheckWithin(ps.Memory.Work, m.Payload, topic.Limits, now.UnixMilli())
	if err != nil {
		return err
	}
	call.Produce = wire.Produce{
		Topic: req.Topic, Partition: req.Partition, Acks: req.Acks, Deadline: now.Add(req.Timeout),
		Batches: checked.Batches, Done: call, Transaction: req.Transaction, TransactionVersion: req.TransactionVersion,
	}
	if len(checked.Batches) > 0 && &checked.Batches[0] == &m.Payload[0] {
		call.Buffer = m.Buffer
	} else {
		m.Buffer.Release() // validation has copied the batches
	}
	return nil
}

// serveFetch answers a forwarded fetch. It waits for records as long as the request allows. This may be longer than
// system.CallTimeout, the lifetime of the handler's context. So serveFetch does not use this context.
func (ps *Partitions) serveFetch(_ context.Context, r system.Request) {
	var req wire.FetchRequest
	if err := wire.Parse(r.Body, &req); err != nil {
		r.Answer(nil, err)
		return
	}
	req.MaxBytes = min(req.MaxBytes, maxForwardedFetch)
	reply := wire.FetchReply{Partitions: ps.fetchWaiting(context.Background(), &req)}
	total := 0
	for i := range reply.Partitions {
		total += reply.Partitions[i].Records.Length
	}
	records := wire.NewBuffer(total)
	at := 0
	for i := range reply.Partitions {
		p := &reply.Partitions[i]
		length := p.Records.Length
		if length == 0 {
			continue
		}
		err := p.Records.ReadInto(records.Bytes[at : at+length])
		p.Records.CountSent()
		p.Records.Release()
		if err != nil {
			p.Err = err
			continue
		}
		p.Records.Length = length // the reply needs the length, which Release has cleared
		at += length
	}
	if err := r.AnswerRecords(&reply, records.Bytes[:at], records); err != nil && at > 0 {
		r.Answer(nil, wire.Errorf(wire.ThrottlingQuotaExceeded, "the link from broker %d is full: try again", ps.Sys.Self))
	}
}

// fetchWaiting answers a fetch from the partitions that this broker leads. It waits for records as long as the
// request allows, but returns early if ctx or the broker ends.
func (ps *Partitions) fetchWaiting(ctx context.Context, req *wire.FetchRequest) []wire.Fetched {
	g := wire.Gathering{Source: ps, Request: req, Results: make([]wire.Fetched, len(req.Partitions))}
	if !g.ReadAll() && req.MaxWait > 0 {
		g.Wait(ctx, ps.Sys.Ending())
	}
	return g.Results
}
