package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// A Kafka client that is connected to a paused broker waits until its own request timeout. The length of this wait says little about the brokers.
// So the scenario starts further clients after the pause has begun. These clients measure when the partitions accept records again.
const (
	probeName     = "franz-go, connected after the fault"
	probeSettings = "a new client every 500 ms, without the paused broker in its bootstrap servers"
	probeTopic    = "probed"
)

// probe returns, for each partition that a paused broker led, the time until the partition has acknowledged a record.
func (f *failover) probe(ctx context.Context, victim *testbed.Member) ([]time.Duration, error) {
	begun := time.Now()
	others := slices.DeleteFunc(slices.Clone(f.Cluster.Members), func(m *testbed.Member) bool { return m == victim })
	view, err := others[0].View(ctx, probeTopic)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, m := range others {
		addresses = append(addresses, m.Kafka())
	}
	led := view.Led(victim.ID())
	took, errs := make([]time.Duration, len(led)), make([]error, len(led))
	ctx, cancel := context.WithTimeout(ctx, failoverPatience)
	defer cancel()
	var probing sync.WaitGroup
	for i, partition := range led {
		probing.Go(func() {
			for errs[i] = writeOnce(ctx, addresses, partition); errs[i] != nil && ctx.Err() == nil; {
				errs[i] = writeOnce(ctx, addresses, partition)
			}
			took[i] = time.Since(begun)
		})
	}
	probing.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("a client that connected after the fault: %w", err)
	}
	return took, nil
}

// writeOnce writes a record with a new client. It returns an error if the record is not acknowledged within 500 ms.
func writeOnce(ctx context.Context, addresses []string, partition int32) error {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	client, err := newFranz(addresses, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer func() { go client.Close() }() // Close waits for the paused broker
	answered := make(chan error, 1)
	record := &kgo.Record{Topic: probeTopic, Partition: partition, Value: []byte("probe")}
	client.Produce(ctx, record, func(_ *kgo.Record, err error) { answered <- err })
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
