package main

import (
	"context"
	"errors"
	"fmt"

	troupe "github.com/troupe-mq/troupe/wire/client"
)

// native is Troupe's own client.
type native struct{}

func (native) newProducer(ctx context.Context, s *system, w workload) (producer, error) {
	cfg := troupe.DefaultProducerConfig()
	cfg.NotIdempotent, cfg.Linger, cfg.BatchBytes = !w.idempotent, w.linger, int(w.batchBytes)
	p := &nativeProducer{topic: w.topic}
	var err error
	if p.client, err = troupe.New(s.addresses...); err != nil {
		return nil, err
	}
	if _, err := p.client.DescribeTopics(ctx, w.topic); err != nil { // connects before the run is measured
		return nil, errors.Join(err, p.client.Close())
	}
	if p.producer, err = p.client.NewProducer(troupe.WithProducerConfig(cfg)); err != nil {
		return nil, errors.Join(err, p.client.Close())
	}
	return p, nil
}

type nativeProducer struct {
	topic    string
	client   *troupe.Client
	producer *troupe.Producer
}

func (p *nativeProducer) produce(ctx context.Context, value []byte, done func(error)) {
	err := p.producer.Produce(ctx, troupe.Record{Topic: p.topic, Value: value}, func(_ troupe.Record, err error) { done(err) })
	if err != nil {
		done(err)
	}
}

func (p *nativeProducer) flush(ctx context.Context) error { return p.producer.Flush(ctx) }
func (p *nativeProducer) batches() int64                  { return 0 }
func (p *nativeProducer) close()                          { _ = p.client.Close() } // all records were flushed, or the run has failed

func (native) newConsumer(s *system, w workload, fromEnd bool) (consumer, error) {
	cfg := troupe.DefaultConsumerConfig()
	cfg.Topics, cfg.MaxPartitionBytes, cfg.MaxPollRecords = []string{w.topic}, maxPartitionBytes, 100_000
	if fromEnd {
		cfg.Start = troupe.End()
	}
	c := &nativeConsumer{}
	var err error
	if c.client, err = troupe.New(s.addresses...); err != nil {
		return nil, err
	}
	if c.consumer, err = c.client.NewConsumer(troupe.WithConsumerConfig(cfg)); err != nil {
		return nil, errors.Join(err, c.client.Close())
	}
	return c, nil
}

type nativeConsumer struct {
	client   *troupe.Client
	consumer *troupe.Consumer
}

func (c *nativeConsumer) poll(ctx context.Context, each func(value []byte)) error {
	records, err := c.consumer.Poll(ctx)
	for _, r := range records {
		each(r.Value)
	}
	if err != nil {
		return fmt.Errorf("poll: %w", err)
	}
	return nil
}

func (c *nativeConsumer) close() { _ = c.client.Close() } // an error does not matter, because no further records are needed
