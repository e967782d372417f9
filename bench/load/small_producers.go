package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// smallProducer is an idempotent producer of one partition, with one record in each request. It speaks the protocol directly, to leave
// the CPU to the brokers, and never repeats a record.
type smallProducer struct {
	batchSender
	id       wire.ProducerID
	epoch    wire.ProducerEpoch
	sequence wire.Sequence // of the next record
	value    []byte
	builder  record.Builder
}

type smallProducers []*smallProducer

// startSmallProducers creates the topic, and connects the producers. Producer i writes to partition i modulo w.partitions.
func startSmallProducers(ctx context.Context, s *system, w workload) (all smallProducers, _ error) {
	leaders, err := createLedTopic(ctx, s, w)
	if err != nil {
		return nil, err
	}
	value := make([]byte, w.valueBytes)
	_, _ = rand.Read(value) // never fails
	for i := range w.producers {
		p := &smallProducer{value: value}
		p.request, p.partition = produceRequest(w.topic, p.batch())
		binary.BigEndian.PutUint32(p.partition, uint32(i%len(leaders)))
		if p.conn, err = connect(ctx, leaders[i%len(leaders)]); err == nil {
			p.in, all = bufio.NewReaderSize(p.conn, 1<<10), append(all, p)
			err = p.initID(ctx)
		}
		if err != nil {
			all.close()
			return nil, fmt.Errorf("start producer %d: %w", i, err)
		}
	}
	return all, nil
}

// initID gets a producer id. A new broker refuses that until the controller has given it a block of ids.
func (p *smallProducer) initID(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		response, err := ask(p.conn, &kmsg.InitProducerIDRequest{Version: 1})
		if err != nil {
			return err
		}
		answer := response.(*kmsg.InitProducerIDResponse)
		p.id, p.epoch = wire.ProducerID(answer.ProducerID), wire.ProducerEpoch(answer.ProducerEpoch)
		if err := kerr.ErrorForCode(answer.ErrorCode); !kerr.IsRetriable(err) || testbed.Sleep(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

func (p *smallProducer) batch() []byte {
	p.builder.Reset(record.None, 0, false)
	p.builder.Append(time.Now().UnixMilli(), nil, p.value, nil)
	return p.builder.Finish(p.id, p.epoch, p.sequence)
}

// prepareNext puts the next record into p.request.
func (p *smallProducer) prepareNext() {
	batch := p.batch()
	p.sequence++
	copy(p.request[len(p.request)-len(batch):], batch)
}

func (p *smallProducer) sendNext() error {
	p.prepareNext()
	_, err := p.conn.Write(p.request)
	return err
}

// closedLoop keeps one request of each producer in flight, and returns the latency of each record.
func (all smallProducers) closedLoop(ctx context.Context, duration time.Duration) ([]time.Duration, error) {
	end := time.Now().Add(duration)
	return all.collect(ctx, func(i int) (took []time.Duration, err error) {
		for sent := time.Now(); err == nil && sent.Before(end); sent = time.Now() {
			if err = all[i].sendNext(); err == nil {
				err = all[i].readAnswer()
			}
			took = append(took, time.Since(sent))
		}
		return took, err
	})
}

// openLoop sends records at a fixed rate, from one producer after the other. It returns the latency of each record, from its intended
// send time.
func (all smallProducers) openLoop(ctx context.Context, rate int, duration time.Duration) ([]time.Duration, error) {
	pacing, cancel := context.WithCancel(ctx)
	unanswered := make([]chan time.Time, len(all)) // intended send times of the requests in flight
	for i := range unanswered {
		unanswered[i] = make(chan time.Time, batchesInFlight-1) // the reader holds one more
	}
	paced := make(chan error, 1)
	go func() { paced <- all.pace(pacing, rate, duration, unanswered) }()
	took, err := all.collect(ctx, func(i int) (took []time.Duration, _ error) {
		for due := range unanswered[i] {
			if err := all[i].readAnswer(); err != nil {
				cancel()
				return nil, err
			}
			took = append(took, time.Since(due))
		}
		return took, nil
	})
	cancel()
	return took, cmp.Or(err, <-paced)
}

// longestLag ends an open loop whose brokers have fallen behind.
const longestLag = 10 * time.Second

// pace sends the records of an open loop, and closes the channels. It waits for a producer whose channel is full.
func (all smallProducers) pace(ctx context.Context, rate int, duration time.Duration, unanswered []chan time.Time) error {
	for _, c := range unanswered {
		defer close(c)
	}
	begun := time.Now()
	for n := range int(float64(rate) * duration.Seconds()) {
		due := begun.Add(time.Duration(n) * time.Second / time.Duration(rate))
		if time.Since(due) > longestLag {
			break
		}
		time.Sleep(time.Until(due))
		select {
		case unanswered[n%len(all)] <- due:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := all[n%len(all)].sendNext(); err != nil {
			return err
		}
	}
	return nil
}

// collect runs a goroutine for each producer, and returns the latencies of all. The first error closes the producers.
func (all smallProducers) collect(ctx context.Context, work func(i int) ([]time.Duration, error)) ([]time.Duration, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(ctx, all.close)() // ends all reads and writes
	took := make([][]time.Duration, len(all))
	var running sync.WaitGroup
	for i := range all {
		running.Go(func() {
			var err error
			if took[i], err = work(i); err != nil {
				fail(fmt.Errorf("a record was not acknowledged: %w", err))
			}
		})
	}
	running.Wait()
	return slices.Concat(took...), context.Cause(ctx)
}

func (all smallProducers) close() {
	for _, p := range all {
		_ = p.conn.Close() // all records were acknowledged, or the run has failed
	}
}
