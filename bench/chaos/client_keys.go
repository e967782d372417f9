package chaos

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/wire/client"
)

// keyProducer writes records with keys. The client library chooses the partition of each key.
type keyProducer interface {
	// produce does not wait for the acknowledgement. It calls done once, on any goroutine.
	produce(key string, value []byte, done func(partition int32, offset int64, err error))
	Flush(ctx context.Context) error
	Close()
}

// newKeyProducer returns nil if a chaos run does not test records with keys for this client library.
func newKeyProducer(library Library, cfg *LoadConfig) (keyProducer, error) {
	switch library.(type) {
	case Kafka:
		p, err := newKafkaProducer(cfg)
		return &kafkaKeys{p}, err
	case Native:
		p, err := newNativeProducer(cfg, client.ByKey)
		return &nativeKeys{p}, err
	}
	return nil, nil
}

type kafkaKeys struct{ *kafkaProducer }

func (p *kafkaKeys) produce(key string, value []byte, done func(int32, int64, error)) {
	record := &kgo.Record{Topic: p.topic, Key: []byte(key), Value: value}
	p.client.Produce(context.Background(), record, func(r *kgo.Record, err error) { done(r.Partition, r.Offset, err) })
}

type nativeKeys struct{ *nativeProducer }

func (p *nativeKeys) produce(key string, value []byte, done func(int32, int64, error)) {
	record := client.Record{Topic: p.topic, Key: []byte(key), Value: value}
	err := p.producer.Produce(context.Background(), record, func(r client.Record, err error) { done(r.Partition, int64(r.Offset), err) })
	if err != nil {
		done(-1, -1, err)
	}
}
