package main

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/troupe-mq/troupe/bench/measure"
)

// quantity is what a comparison measures.
type quantity struct {
	name   string
	higher bool // whether higher values are better
}

var (
	produceRate     = quantity{"records produced per second", true}
	produceCPU      = quantity{"broker CPU per MB produced, µs", false}
	produceCPUBatch = quantity{"broker CPU per batch produced, µs", false}
	consumeRate     = quantity{"records consumed per second", true}
	consumeCPU      = quantity{"broker CPU per MB consumed, µs", false}
	bothCPU         = quantity{"broker CPU per MB produced and consumed, µs", false}
	recordCPU       = quantity{"broker CPU per record produced and consumed, µs", false}
	highestRate     = quantity{"highest rate with a p99 under 200 ms, records/s", true}
	memory          = quantity{"memory of the brokers, MiB", false}
	ackMedian       = quantity{"time to acknowledgement, median, µs", false}
	ackP99          = quantity{"time to acknowledgement, p99, µs", false}
	consumeMedian   = quantity{"time to consumer, median, µs", false}
	consumeP99      = quantity{"time to consumer, p99, µs", false}
	longestGap      = quantity{"longest time without an acknowledgement, ms", false}
	keptRate        = quantity{"records produced per second, relative to a topic with 10 partitions", true}
	addedCPU        = quantity{"broker CPU per record, relative to a topic with 10 partitions", false}
	addedP99        = quantity{"time to consumer, p99, relative to a run without the other consumer", false}
)

// sample holds the quantities of one run.
type sample struct {
	values      map[quantity]float64
	disturbance string // why the run is unreliable, or ""
}

// sampleProduce calls produce. It returns the rate of records and the CPU time of the brokers.
func sampleProduce(ctx context.Context, c client, s *system, w workload) (sample, error) {
	r, err := produce(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	values := map[quantity]float64{produceRate: r.perSecond(), produceCPU: r.cpuPerMB()}
	if r.batches > 0 {
		values[produceCPUBatch] = r.cpuPerBatch()
	}
	return sample{values, r.cost.Disturbance()}, nil
}

// sampleProduceAndConsume calls produce and then consume. For each of the two steps, it returns the rate and the CPU time.
// It also returns the memory of the brokers at the end.
func sampleProduceAndConsume(ctx context.Context, c client, s *system, w workload) (sample, error) {
	all, err := sampleProduce(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	r, err := consume(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	all.values[consumeRate], all.values[consumeCPU] = r.perSecond(), r.cpuPerMB()
	all.values[bothCPU] = all.values[produceCPU] + r.cpuPerMB()
	all.disturbance = cmp.Or(all.disturbance, r.cost.Disturbance())
	for _, pid := range s.pids() {
		bytes, err := measure.ResidentBytes(pid)
		if err != nil {
			return sample{}, err
		}
		all.values[memory] += float64(bytes) / (1 << 20)
	}
	return all, nil
}

// sampleLatency calls latency. It returns the times until a record is acknowledged and until the consumer has it.
func sampleLatency(ctx context.Context, c client, s *system, w workload) (sample, error) {
	l, err := latency(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	return l.sample(), nil
}

func (l *latencies) sample() sample {
	return sample{map[quantity]float64{
		recordCPU: micros(l.cost.Broker) / float64(l.acknowledged.N),
		ackMedian: micros(l.acknowledged.P50), ackP99: micros(l.acknowledged.P99),
		consumeMedian: micros(l.consumed.P50), consumeP99: micros(l.consumed.P99),
	}, l.cost.Disturbance()}
}

// sampleSilence calls silence, which kills a broker. It returns the longest time without an acknowledgement. It
// cannot detect that other processes disturbed the run, because the CPU time of a killed broker is unknown. Afterwards, it starts
// the broker again.
func sampleSilence(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	d, err := silence(ctx, s, w)
	if err == nil {
		err = s.restartKilled(ctx)
	}
	return sample{values: map[quantity]float64{longestGap: millis(d)}}, err
}

// measureCost calls work, and returns its cost. The parameters "brokers" and "helpers" are process ids. Cost.Broker is the CPU time of the
// brokers. The CPU time of the helpers is not part of the cost, and does not count as a disturbance of the run.
func measureCost(brokers, helpers []int, work func() error) (measure.Cost, error) {
	all, allErr := measure.Start(slices.Concat(brokers, helpers)...)
	m, err := measure.Start(brokers...)
	if err := errors.Join(allErr, err); err != nil {
		return measure.Cost{}, err
	}
	if err := work(); err != nil {
		return measure.Cost{}, err
	}
	cost, err := m.Stop()
	whole, allErr := all.Stop()
	cost.Others = whole.Others
	return cost, errors.Join(err, allErr)
}
