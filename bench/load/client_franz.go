package main

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franz is the Kafka client franz-go.
type franz struct{}

func newFranz(addresses []string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(addresses...))...)
}

func (f franz) newProducer(ctx context.Context, s *system, w workload) (producer, error) {
	return f.start(ctx, s, w)
}

// start starts a producer with additional options.
func (franz) start(ctx context.Context, s *system, w workload, more ...kgo.Opt) (*franzProducer, error) {
	p := &franzProducer{}
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(w.topic),
		kgo.ProducerBatchMaxBytes(w.batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(w.linger),
		kgo.MaxBufferedRecords(w.buffered),
		kgo.WithHooks(&p.written),
	}
	if !w.idempotent {
		options = append(options, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5))
	}
	var err error
	if p.client, err = s.dial(append(options, more...)...); err != nil {
		return nil, err
	}
	if err := p.client.Ping(ctx); err != nil {
		p.client.Close()
		return nil, err
	}
	return p, nil
}

type franzProducer struct {
	client  *kgo.Client
	written batchCounter
}

// batchCounter counts the batches that franz-go sends.
type batchCounter struct{ n atomic.Int64 }

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (c *batchCounter) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	c.n.Add(1)
}

func (p *franzProducer) produce(ctx context.Context, value []byte, done func(error)) {
	p.client.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { done(err) })
}

func (p *franzProducer) flush(ctx context.Context) error { return p.client.Flush(ctx) }
func (p *franzProducer) batches() int64                  { return p.written.n.Load() }
func (p *franzProducer) close()                          { p.client.Close() }

func (f franz) newConsumer(s *system, w workload, fromEnd bool) (consumer, error) {
	return f.consume(s, w, fromEnd)
}

// consume starts a consumer with additional options.
func (franz) consume(s *system, w workload, fromEnd bool, more ...kgo.Opt) (consumer, error) {
	begin := kgo.NewOffset().AtStart()
	if fromEnd {
		begin = kgo.NewOffset().AtEnd()
	}
	client, err := s.dial(append(more, kgo.ConsumeTopics(w.topic), kgo.ConsumeResetOffset(begin),
		kgo.FetchMaxBytes(50<<20), kgo.FetchMaxPartitionBytes(maxPartitionBytes), kgo.FetchMinBytes(1))...)
	if err != nil {
		return nil, err
	}
	return &franzConsumer{client}, nil
}

// maxPartitionBytes limits the bytes of each partition in a fetch. It applies to franz-go and to
// Troupe's own client.
const maxPartitionBytes = 4 << 20

type franzConsumer struct{ client *kgo.Client }

func (c *franzConsumer) poll(ctx context.Context, each func(value []byte)) error {
	fetches := c.client.PollFetches(ctx)
	fetches.EachPartition(func(p kgo.FetchTopicPartition) { // faster than EachRecord
		for _, r := range p.Records {
			each(r.Value)
		}
	})
	return fetches.Err()
}

func (c *franzConsumer) close() { c.client.Close() }
