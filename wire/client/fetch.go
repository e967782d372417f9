package client

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// FetchOptions limits a Fetch. A zero field stands for its default.
type FetchOptions struct {
	MaxBytes int           // maximum size of the answer; default 1 MiB. One batch is returned even if it is larger.
	MinBytes int           // the broker waits until the answer has this size; default 1
	MaxWait  time.Duration // maximum wait for MinBytes; default 0: the broker answers at once
	// ReadUncommitted also returns records of open and aborted transactions.
	ReadUncommitted bool
}

// Fetched is the result of a Fetch.
type Fetched struct {
	Records        []Record // records from the requested offset on; empty if there are none after MaxWait
	HighWatermark  Offset   // end of the committed log, exclusive; records of open transactions may be below it
	LogStartOffset Offset   // offset of the first record that the partition keeps
}

// Fetch sends one request for the records of a partition, beginning with the record at the given offset. To read continuously,
// use a Consumer.
func (cl *Client) Fetch(ctx context.Context, topicName string, partition int32, offset Offset, opts FetchOptions) (Fetched, error) {
	orDefault(&opts.MaxBytes, 1<<20)
	orDefault(&opts.MinBytes, 1)
	var got Fetched
	err := cl.askLeader(ctx, topicName, partition, func(ctx context.Context, c *conn, t *topic) (wire.LeaderHint, error) {
		req := wire.FetchRequest{
			MaxWait: opts.MaxWait, MinBytes: opts.MinBytes, MaxBytes: opts.MaxBytes, Isolation: isolation(opts.ReadUncommitted),
			Partitions: []wire.Fetch{{
				Topic: t.id, Partition: partition, FetchOffset: offset, MaxBytes: opts.MaxBytes,
				CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch,
			}},
		}
		answer, err := c.fetch(ctx, &req)
		if err != nil {
			return wire.NoHint, err
		}
		p := &answer[0]
		if p.Err != nil {
			return p.Leader, p.Err
		}
		chunk := chunk{topic: topicName, partition: partition, bytes: p.records, next: offset, aborted: record.NewAborted(p.Aborted)}
		got = Fetched{HighWatermark: p.HighWatermark, LogStartOffset: p.LogStartOffset}
		got.Records, err = chunk.take(nil, int(^uint(0)>>1))
		return wire.NoHint, err
	})
	return got, err
}

func isolation(readUncommitted bool) wire.IsolationLevel {
	if readUncommitted {
		return wire.ReadUncommitted
	}
	return wire.ReadCommitted
}

// ownFrameBytes is the size from which a frame gets memory of its own, which is never reused. So the records in a large answer need no
// copy.
const ownFrameBytes = 64 << 10

// nextFrame reads a frame. If the frame is in memory from a pool, the caller must release the buffer; otherwise the buffer is nil.
func nextFrame(frames *wire.FrameReader) ([]byte, *wire.Buffer, error) {
	n, err := frames.Length()
	if err != nil {
		return nil, nil, err
	}
	if n >= ownFrameBytes {
		own, err := frames.ReadOwn(n)
		return own, nil, err
	}
	buf, err := frames.Read(n)
	if err != nil {
		return nil, nil, err
	}
	return buf.Bytes, buf, nil
}

// keptRecords returns records from the payload of a frame, in memory that stays valid. It copies the records of a small frame, because
// the memory of such a frame is reused. It also copies a small part of a large frame. Otherwise a few records of a paused partition
// would keep the whole frame in memory.
func keptRecords(f wire.Frame, records []byte) []byte {
	if len(f.Payload) < ownFrameBytes || len(records) < len(f.Payload)/16 {
		return append([]byte(nil), records...)
	}
	return records
}

// fetchedPartition is the answer for one partition of a fetch, with its records.
type fetchedPartition struct {
	wire.Fetched

	records []byte
}

// parseFetched parses the answer to a fetch of n partitions. The records stay valid when the connection reads further frames.
func parseFetched(f wire.Frame, n int) ([]fetchedPartition, error) {
	var reply wire.FetchReply
	if err := parseAnswer(f, wire.KindFetch, &reply); err != nil {
		return nil, err
	}
	if len(reply.Partitions) != n {
		return nil, errAnswerCount
	}
	list := make([]fetchedPartition, n)
	payload := f.Payload
	for i := range list {
		list[i].Fetched = reply.Partitions[i]
		length := reply.Partitions[i].Records.Length
		if length > len(payload) {
			return nil, fmt.Errorf("%w: the answer to a fetch is shorter than its records", wire.ErrMalformed)
		}
		list[i].records = keptRecords(f, payload[:length:length])
		payload = payload[length:]
	}
	return list, nil
}

// fetch sends a fetch request and waits for its answer or for the end of ctx.
func (c *conn) fetch(ctx context.Context, req *wire.FetchRequest) ([]fetchedPartition, error) {
	f, err := c.exchange(ctx, wire.KindFetch, req)
	if err != nil {
		return nil, err
	}
	return parseFetched(f, len(req.Partitions))
}
