package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// batchSenders send the same batch again and again, each on a connection of its own. The batch is encoded only once, so the clients need little CPU
// time, even with 1,000 connections, and the result depends mainly on the brokers.
type batchSenders struct {
	each    []*batchSender
	records int // number of records in a batch
	bytes   int // size of a batch
}

// batchSender has one connection. It sends each batch to the next partition.
type batchSender struct {
	conn       net.Conn
	in         *bufio.Reader
	request    []byte // a Produce request with one batch
	partition  []byte // the part of the field "request" that contains the partition number
	next       int32
	partitions int32
	answer     []byte
}

// batchesInFlight is the number of unanswered requests on a connection. It is the default of Kafka's producers.
const batchesInFlight = 5

// startBatchSenders opens w.producers connections. The topic must exist, and one broker must lead all its partitions.
func startBatchSenders(ctx context.Context, s *system, w workload) (*batchSenders, error) {
	batch, records := buildBatch(w)
	all := &batchSenders{records: records, bytes: len(batch)}
	for i := range w.producers {
		conn, err := connect(ctx, s.addresses[0])
		if err != nil {
			all.close()
			return nil, err
		}
		b := &batchSender{conn: conn, in: bufio.NewReaderSize(conn, 1<<10), next: int32(i) % w.partitions, partitions: w.partitions}
		b.request, b.partition = produceRequest(w.topic, batch)
		all.each = append(all.each, b)
	}
	return all, nil
}

// connect opens a connection. Like every Kafka client, it begins with an ApiVersions request.
func connect(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if _, err := ask(conn, &kmsg.ApiVersionsRequest{}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// buildBatch returns a batch of at most w.batchBytes, and the number of its records.
func buildBatch(w workload) (batch []byte, records int) {
	value := make([]byte, w.valueBytes)
	_, _ = rand.Read(value) // never fails
	copy(value, w.valuePrefix)
	at := time.Now().UnixMilli()
	var b record.Builder
	b.Reset(record.None, 0, false)
	for b.Count() == 0 || b.Len()+b.RecordBytes(at, nil, value, nil) <= int(w.batchBytes) {
		b.Append(at, nil, value, nil)
	}
	return b.Finish(wire.NoProducer, -1, -1), b.Count()
}

// produceRequest encodes a Produce request with acks=all. It also returns the part of the request that has the number of the partition.
func produceRequest(topic string, batch []byte) (request, partition []byte) {
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = batch
	t := kmsg.NewProduceRequestTopic()
	t.Topic, t.Partitions = topic, append(t.Partitions, p)
	q := kmsg.NewPtrProduceRequest()
	q.Version, q.Acks, q.TimeoutMillis, q.Topics = 8, -1, 30_000, append(q.Topics, t)
	request = kmsg.NewRequestFormatter().AppendRequest(nil, q, 0)
	at := len(request) - len(batch) - 8 // the request ends with the partition number (4 bytes), the size of the batch (4 bytes) and the batch
	return request, request[at : at+4]
}

// send sends n batches and waits for their acknowledgements. It returns the first error.
func (all *batchSenders) send(ctx context.Context, n int64) error {
	stop := context.AfterFunc(ctx, all.close) // ends all reads and writes
	defer stop()
	var first atomic.Pointer[error]
	var sending sync.WaitGroup
	for i, b := range all.each {
		count := n / int64(len(all.each))
		if int64(i) < n%int64(len(all.each)) {
			count++
		}
		sending.Go(func() {
			if err := b.send(count); err != nil {
				first.CompareAndSwap(nil, &err)
			}
		})
	}
	sending.Wait()
	if err := first.Load(); err != nil {
		return cmp.Or(ctx.Err(), *err)
	}
	return nil
}

func (b *batchSender) send(n int64) error {
	for sent, answered := int64(0), int64(0); answered < n; answered++ {
		for ; sent < min(n, answered+batchesInFlight); sent++ {
			binary.BigEndian.PutUint32(b.partition, uint32(b.next))
			b.next = (b.next + 1) % b.partitions
			if _, err := b.conn.Write(b.request); err != nil {
				return err
			}
		}
		if err := b.readAnswer(); err != nil {
			return fmt.Errorf("a batch was not acknowledged: %w", err)
		}
	}
	return nil
}

func (b *batchSender) readAnswer() (err error) {
	if b.answer, err = readAnswer(b.in, b.answer); err != nil {
		return err
	}
	answer := kmsg.ProduceResponse{Version: 8}
	if err := answer.ReadFrom(b.answer); err != nil {
		return err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return errors.New("the answer does not have exactly one partition")
	}
	return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
}

// readAnswer reads an answer, and returns the bytes after the correlation id. It reuses the given memory.
func readAnswer(in io.Reader, memory []byte) ([]byte, error) {
	var head [8]byte // size and correlation id
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return memory, fmt.Errorf("no answer to a request: %w", err)
	}
	size := int(binary.BigEndian.Uint32(head[:])) - 4
	if size < 0 || size > 64<<20 {
		return memory, errors.New("the answer has no valid size")
	}
	if size > cap(memory) {
		memory = make([]byte, size)
	}
	_, err := io.ReadFull(in, memory[:size])
	return memory[:size], err
}

func (all *batchSenders) close() {
	for _, b := range all.each {
		_ = b.conn.Close() // all batches were acknowledged, or the run has failed
	}
}

// sendBatches creates the topic, and sends about w.records records, as copies of one batch. It measures the time and the
// CPU time.
func sendBatches(ctx context.Context, s *system, w workload) (run, error) {
	if err := createTopic(ctx, s, w); err != nil {
		return run{}, err
	}
	// Wait until the broker leads all partitions, because batchSenders do not repeat a refused request.
	if err := writeToEach(ctx, s, w); err != nil {
		return run{}, err
	}
	all, err := startBatchSenders(ctx, s, w)
	if err != nil {
		return run{}, err
	}
	defer all.close()
	batches := max(w.records/int64(all.records), 1)
	if err := all.send(ctx, max(batches/20, int64(w.producers))); err != nil {
		return run{}, fmt.Errorf("warm up: %w", err)
	}
	if err := w.touchMemory(); err != nil {
		return run{}, err
	}
	cost, err := measureCost(s.pids(), nil, func() error { return all.send(ctx, batches) })
	r := newRun(batches*int64(all.records), w, cost)
	r.batches = batches
	return r, err
}

// sampleBatches calls sendBatches. It returns the rate of records and the CPU time of the brokers.
func sampleBatches(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	r, err := sendBatches(ctx, s, w)
	if err != nil {
		return sample{}, err
	}
	return sample{map[quantity]float64{produceRate: r.perSecond(), produceCPU: r.cpuPerMB(), produceCPUBatch: r.cpuPerBatch()}, r.cost.Disturbance()}, nil
}

// fetcher reads one partition of a topic, by default the first. It looks only at the headers of the batches, so it needs little
// CPU time.
type fetcher struct {
	conn      net.Conn
	in        *bufio.Reader
	topic     string
	partition int32
	maxBytes  int32                    // limit of each fetch
	next      int64                    // offset of the next record
	each      func(batch []byte) error // gets each fetched batch; may be nil
	answer    []byte
}

func newFetcher(ctx context.Context, address, topic string) (*fetcher, error) {
	conn, err := connect(ctx, address)
	if err != nil {
		return nil, err
	}
	return &fetcher{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), topic: topic, maxBytes: 1 << 20}, nil
}

func (f *fetcher) close() { _ = f.conn.Close() } // the records are no longer needed

var errNoRecords = errors.New("there are no more records")

// fetch reads up to f.maxBytes of records, and returns the number of bytes. It returns an error if there are no more records.
func (f *fetcher) fetch() (bytes int, err error) {
	if _, err := f.conn.Write(f.request()); err != nil {
		return 0, err
	}
	if f.answer, err = readAnswer(f.in, f.answer); err != nil {
		return 0, err
	}
	records, err := fetchedRecords(f.answer)
	if err != nil {
		return 0, err
	}
	if len(records) == 0 {
		return 0, errNoRecords
	}
	bytes = len(records)
	for len(records) > 0 {
		h, batch, rest, err := record.Next(records)
		if errors.Is(err, record.ErrTruncated) {
			break // a fetch may end inside a batch
		}
		if err == nil && f.each != nil {
			err = f.each(batch)
		}
		if err != nil {
			return 0, err
		}
		f.next, records = int64(h.NextOffset()), rest
	}
	return bytes, nil
}

func (f *fetcher) request() []byte {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = f.partition, f.next, f.maxBytes
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.Partitions = f.topic, append(t.Partitions, p)
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.Topics = 11, 500, 1, f.maxBytes, append(q.Topics, t)
	return kmsg.NewRequestFormatter().AppendRequest(nil, q, 0)
}

func fetchedRecords(answer []byte) ([]byte, error) {
	a := kmsg.FetchResponse{Version: 11}
	if err := a.ReadFrom(answer); err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
		return nil, err
	}
	if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
		return nil, errors.New("the answer does not have exactly one partition")
	}
	p := &a.Topics[0].Partitions[0]
	return p.RecordBatches, kerr.ErrorForCode(p.ErrorCode)
}
