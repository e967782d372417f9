package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// sampleManyPartitions compares the throughput of a topic with w.partitions partitions and that of a topic with 10 partitions. The
// client sends the records of a batch to one partition, and those of the next batch to another one. So batches hold many records even with
// 10,000 partitions.
func sampleManyPartitions(ctx context.Context, c client, s *system, w workload) (sample, error) {
	few := w
	few.partitions = 10
	var rate, cpu float64 // of the topic with 10 partitions
	disturbance := ""
	measureFew := func(topic string) error {
		few.topic = topic
		r, err := produce(ctx, c, s, few)
		rate, cpu, disturbance = rate+r.perSecond()/2, cpu+r.cpuPerRecord()/2, cmp.Or(disturbance, r.cost.Disturbance())
		return err
	}
	if err := measureFew("warm-up"); err != nil {
		return sample{}, err
	}
	if err := createTopic(ctx, s, w); err != nil {
		return sample{}, err
	}
	if err := writeToEach(ctx, s, w); err != nil {
		return sample{}, err
	}
	if err := awaitIdle(ctx, s); err != nil {
		return sample{}, err
	}
	rate, cpu, disturbance = 0, 0, ""
	if err := measureFew("before"); err != nil {
		return sample{}, err
	}
	many, err := produce(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	if err := measureFew("after"); err != nil {
		return sample{}, err
	}
	return sample{
		map[quantity]float64{produceRate: many.perSecond(), keptRate: many.perSecond() / rate, addedCPU: many.cpuPerRecord() / cpu},
		cmp.Or(disturbance, many.cost.Disturbance()),
	}, nil
}

// awaitIdle waits until the brokers have finished the work that follows the first record of a partition, such as writing its file of
// leader epochs. They count as idle below 10 % of a core.
func awaitIdle(ctx context.Context, s *system) error {
	const watch = 2 * time.Second
	for range longestWarmUp / watch {
		cost, err := measureCost(s.pids(), nil, func() error { return testbed.Sleep(ctx, watch) })
		if err != nil || cost.Broker < cost.Elapsed/10 {
			return err
		}
	}
	return fmt.Errorf("the brokers are still busy %v after the last record", longestWarmUp)
}
