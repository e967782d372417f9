package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire/record"
)

// The defaults of Kafka's consumers.
const (
	fetchMaxWaitMillis     = 500
	fetchMaxBytes          = 50 << 20
	maxPartitionFetchBytes = 1 << 20
)

// fetchSession is the connection of one consumer to one leader, with an incremental fetch session. It speaks the protocol directly and looks
// only at the headers of the batches, to leave the CPU to the brokers.
type fetchSession struct {
	conn       net.Conn
	in         *bufio.Reader
	topic      string
	id, epoch  int32
	next       map[int32]int64 // offset of the next record, by partition
	advanced   []int32         // partitions whose offsets the broker does not know yet
	formatter  *kmsg.RequestFormatter
	sent, read []byte // reused memory

	consumed
}

// consumed counts what consumers have received.
type consumed struct {
	records int64
	fetches int64 // answers with records
}

// smallConsumers has the sessions of all consumers.
type smallConsumers []*fetchSession

// connectSmallConsumers gives each consumer a range of the partitions, as Kafka's default assignor does, and puts it at their ends. The
// producers must be idle.
func connectSmallConsumers(ctx context.Context, producers smallProducers, w workload, consumers int) (all smallConsumers, _ error) {
	type route struct {
		consumer int
		leader   string
	}
	sessions := map[route]*fetchSession{}
	partitions := min(int(w.partitions), len(producers))
	for i, p := range producers {
		partition := i % partitions
		r := route{partition * consumers / partitions, p.conn.RemoteAddr().String()}
		s := sessions[r]
		if s == nil {
			conn, err := connect(ctx, r.leader)
			if err != nil {
				all.close()
				return nil, fmt.Errorf("start consumer %d: %w", r.consumer, err)
			}
			s = &fetchSession{
				conn: conn, in: bufio.NewReaderSize(conn, 64<<10), topic: w.topic, next: map[int32]int64{}, formatter: kmsg.NewRequestFormatter(),
			}
			sessions[r] = s
			all = append(all, s)
		}
		if i == partition {
			s.next[int32(partition)] = 1 // after the record of writeToEach
		}
		s.next[int32(partition)] += int64(p.sequence)
	}
	return all, nil
}

// consumeWhile fetches until work has returned and the consumers have reached the ends of the partitions. It can be called only once.
func (all smallConsumers) consumeWhile(ctx context.Context, work func() error) (sum consumed, _ error) {
	defer context.AfterFunc(ctx, all.close)() // ends all reads and writes
	var ended atomic.Bool
	var running errgroup.Group
	for _, s := range all {
		running.Go(func() error { return s.consume(&ended) })
	}
	err := work()
	ended.Store(true)
	if err != nil {
		_ = running.Wait() // the error of the producers is the cause
		return sum, err
	}
	if err := running.Wait(); err != nil {
		return sum, fmt.Errorf("consume: %w", err)
	}
	for _, s := range all {
		sum.records += s.records
		sum.fetches += s.fetches
	}
	return sum, nil
}

func (all smallConsumers) close() {
	for _, s := range all {
		_ = s.conn.Close() // all records were received, or the run has failed
	}
}

func (s *fetchSession) consume(ended *atomic.Bool) error {
	for !ended.Load() {
		if err := s.fetch(fetchMaxWaitMillis); err != nil {
			return err
		}
	}
	// The high watermarks cover all acknowledged records, so an empty answer now marks the end.
	for more := true; more; more = len(s.advanced) > 0 {
		if err := s.fetch(0); err != nil {
			return err
		}
	}
	s.epoch = -1 // closes the session, which would otherwise fill the broker's cache in later runs
	return s.fetch(0)
}

func (s *fetchSession) fetch(waitMillis int32) (err error) {
	s.sent = s.formatter.AppendRequest(s.sent[:0], s.request(waitMillis), 0)
	if _, err := s.conn.Write(s.sent); err != nil {
		return err
	}
	if s.read, err = readAnswer(s.in, s.read); err != nil {
		return err
	}
	answer := kmsg.FetchResponse{Version: 11}
	if err := answer.UnsafeReadFrom(s.read); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return err
	}
	s.id = answer.SessionID
	if s.id != 0 { // a broker may refuse a session
		s.epoch++
	}
	s.advanced = s.advanced[:0]
	for _, t := range answer.Topics {
		for i := range t.Partitions {
			if err := s.count(&t.Partitions[i]); err != nil {
				return fmt.Errorf("partition %d: %w", t.Partitions[i].Partition, err)
			}
		}
	}
	if len(s.advanced) > 0 {
		s.fetches++
	}
	return nil
}

// request lists all partitions at the start of a session, and later only those with a new offset.
func (s *fetchSession) request(waitMillis int32) *kmsg.FetchRequest {
	if s.epoch == 0 {
		s.advanced = s.advanced[:0]
		for partition := range s.next {
			s.advanced = append(s.advanced, partition)
		}
	}
	t := kmsg.FetchRequestTopic{Topic: s.topic}
	for _, partition := range s.advanced {
		t.Partitions = append(t.Partitions, kmsg.FetchRequestTopicPartition{
			Partition: partition, FetchOffset: s.next[partition], PartitionMaxBytes: maxPartitionFetchBytes, CurrentLeaderEpoch: -1, LogStartOffset: -1,
		})
	}
	q := &kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, MaxWaitMillis: waitMillis, MinBytes: 1, MaxBytes: fetchMaxBytes, SessionID: s.id, SessionEpoch: s.epoch,
	}
	if len(t.Partitions) > 0 {
		q.Topics = append(q.Topics, t)
	}
	return q
}

// count counts the records of one partition in an answer.
func (s *fetchSession) count(p *kmsg.FetchResponseTopicPartition) error {
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return err
	}
	before := s.records
	for rest := p.RecordBatches; len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if errors.Is(err, record.ErrTruncated) {
			break // a fetch may end inside a batch
		}
		if err != nil {
			return err
		}
		s.records++ // a smallProducer puts one record into each batch
		s.next[p.Partition] = int64(h.NextOffset())
		rest = after
	}
	if s.records > before {
		s.advanced = append(s.advanced, p.Partition)
	}
	return nil
}
