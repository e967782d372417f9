package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// restartClients are producers and consumers that follow the leaders of their partitions.
type restartClients struct {
	producers  []*retryingProducer // by partition
	consumers  []*kgo.Client
	batchBytes int // size of a batch, which has one record

	acknowledged, consumed atomic.Int64 // records
}

// retryingProducer is a smallProducer that repeats a request until it is acknowledged. It has one request in flight, and delays no other
// producer.
type retryingProducer struct {
	*smallProducer
	index   int // of its partition
	watch   *topicWatch
	address string // of the broker that the producer is connected to, or ""
	records []timedRecord
}

type timedRecord struct {
	due  time.Time
	took time.Duration
}

func connectRestartClients(ctx context.Context, s *system, w workload, consumers int, watch *topicWatch) (*restartClients, error) {
	producers, err := startSmallProducers(ctx, s, w)
	if err != nil {
		return nil, err
	}
	c := &restartClients{batchBytes: len(producers[0].batch())}
	for i, p := range producers {
		c.producers = append(c.producers, &retryingProducer{smallProducer: p, index: i, watch: watch, address: p.conn.RemoteAddr().String()})
	}
	for first := range min(consumers, len(producers)) {
		offsets := make(map[int32]kgo.Offset)
		for i := first; i < len(producers); i += consumers {
			offsets[int32(i)] = kgo.NewOffset().AtEnd()
		}
		consumer, err := s.dial(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.topic: offsets}), kgo.FetchMaxWait(500*time.Millisecond))
		if err != nil {
			c.close()
			return nil, err
		}
		c.consumers = append(c.consumers, consumer)
	}
	return c, nil
}

// runWhile runs the clients until work returns. With the rate 0, the producers run in a closed loop. It can be called only once.
func (c *restartClients) runWhile(ctx context.Context, rate int, work func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running, ctx := errgroup.WithContext(ctx)
	begun := time.Now()
	for _, p := range c.producers {
		if rate == 0 {
			running.Go(func() error { return c.closedLoop(ctx, p) })
		} else {
			running.Go(func() error { return c.openLoop(ctx, p, begun, rate) })
		}
	}
	for _, consumer := range c.consumers {
		running.Go(func() error {
			for ctx.Err() == nil { // the consumer recovers from errors; the report shows if it has not
				c.consumed.Add(int64(consumer.PollFetches(ctx).NumRecords()))
			}
			return nil
		})
	}
	running.Go(func() error {
		defer stop()
		return work(ctx)
	})
	return running.Wait()
}

func (c *restartClients) closedLoop(ctx context.Context, p *retryingProducer) (err error) {
	for err == nil && ctx.Err() == nil {
		err = c.deliver(ctx, p)
	}
	return err
}

// openLoop sends the producer's share of the rate. A record that is due but not acknowledged at the end counts with its wait so far.
func (c *restartClients) openLoop(ctx context.Context, p *retryingProducer, begun time.Time, rate int) error {
	for n := p.index; ; n += len(c.producers) {
		due := begun.Add(time.Duration(n) * time.Second / time.Duration(rate))
		if testbed.Sleep(ctx, time.Until(due)) != nil && time.Now().Before(due) {
			return nil // the run has ended
		}
		if err := c.deliver(ctx, p); err != nil {
			return err
		}
		p.records = append(p.records, timedRecord{due, time.Since(due)})
	}
}

// longestRetryPause is the default of retry.backoff.ms. The first pauses are shorter, because Kafka's producers retry at once if the
// answer names the new leader.
const longestRetryPause = 100 * time.Millisecond

// deliver sends the next record until it is acknowledged, or until the run ends. It returns only errors that no retry can cure.
func (c *restartClients) deliver(ctx context.Context, p *retryingProducer) error {
	p.prepareNext()
	for pause := longestRetryPause / 16; ctx.Err() == nil; pause = min(2*pause, longestRetryPause) {
		err := p.attempt(ctx)
		if err == nil {
			c.acknowledged.Add(1)
			return nil
		}
		if refusal, refused := errors.AsType[*kerr.Error](err); !refused {
			p.address = ""
		} else if !refusal.Retriable {
			return fmt.Errorf("partition %d has refused a record: %w", p.index, err)
		}
		p.watch.hurry()
		_ = testbed.Sleep(ctx, pause) // the loop checks for the end
	}
	return nil
}

func (p *retryingProducer) attempt(ctx context.Context) error {
	leader := p.watch.leader(p.index)
	if leader == "" {
		return kerr.LeaderNotAvailable
	}
	if leader != p.address {
		conn, err := connect(ctx, leader)
		if err != nil {
			return err
		}
		_ = p.conn.Close() // no answer is expected
		p.conn = conn
		p.address = leader
		p.in.Reset(conn)
	}
	conn := p.conn
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // ends the write and the read
	if _, err := conn.Write(p.request); err != nil {
		return err
	}
	return p.readAnswer()
}

// latency describes the records that were due in a span of time. The clients must have ended.
func (c *restartClients) latency(from, to time.Time) measure.Quantiles {
	var took []time.Duration
	for _, p := range c.producers {
		for _, r := range p.records {
			if !r.due.Before(from) && r.due.Before(to) {
				took = append(took, r.took)
			}
		}
	}
	return measure.NewQuantiles(took)
}

func (c *restartClients) close() {
	for _, p := range c.producers {
		_ = p.conn.Close() // the run has ended
	}
	for _, consumer := range c.consumers {
		consumer.Close()
	}
}
