package main

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// sideBySideScenario compares Troupe with the floor broker, the minimal broker in bench/floor. It also compares Troupe's
// native listener with its Kafka listener, and a topic with three replicas with a topic that has one replica.
func sideBySideScenario() scenario {
	return comparisonScenario(scenario{
		name: "side-by-side", short: "Run Troupe and the minimal broker in bench/floor in turns, and print the ratios of their results",
		long:    "It also compares Troupe's native listener with its Kafka listener, and three replicas with one.",
		example: "side-by-side --only '1 KB.*fsync'",
	}, 5, func(ctx context.Context, b *bench) ([]comparison, error) {
		troupe, err := b.troupe(ctx)
		if err != nil {
			return nil, err
		}
		floor, err := testbed.Build(ctx, b.work, "bench/floor")
		return floorComparisons(builds{work: b.work, troupe: troupe, floor: floor}), err
	})
}

// floorSide returns the floor broker as a side of a comparison.
func (b builds) floorSide(durable bool) side {
	return side{name: "floor broker", client: franz{}, start: func(ctx context.Context) (*system, error) { return startFloor(ctx, b.floor, b.work, durable) }}
}

func floorComparisons(built builds) (all []comparison) {
	add := func(name string, durable bool, c comparison) {
		c.name = name + ", " + durability(durable)
		c.base = built.floorSide(durable)
		c.tests = []side{{name: "Troupe", client: franz{}, start: built.troupeStarter(1, durable)}}
		all = append(all, c)
	}
	for _, durable := range []bool{false, true} {
		for _, bytes := range []int{100, 1000} {
			for _, partitions := range []int32{1, 4, 16} {
				c := comparison{load: largeBatches(bytes, partitions), measure: sampleProduce, quantities: []quantity{produceRate, produceCPU}}
				if !durable {
					c.measure, c.quantities = sampleProduceAndConsume, append(c.quantities, consumeRate, consumeCPU)
				}
				add(records(bytes, partitions), durable, c)
			}
		}
	}
	small := largeBatches(1000, 16)
	small.producers, small.batchBytes = 4, 16<<10
	add(records(1000, 16)+", batches of 16 KB", false, comparison{load: small, measure: sampleProduce, quantities: []quantity{produceCPUBatch}})
	for _, small.producers = range []int{1, 100} {
		add(fmt.Sprintf("batches of 16 KB, connections: %d", small.producers), false, comparison{
			load: small, measure: sampleBatches, quantities: []quantity{produceRate, produceCPUBatch},
		})
		c := &all[len(all)-1]
		c.base, c.tests[0] = c.base.warm(), c.tests[0].warm()
	}
	add("10,000 partitions", false, comparison{
		load: largeBatches(100, manyPartitions), measure: sampleManyPartitions, quantities: []quantity{keptRate, addedCPU},
	})
	add("2,000 records/s of 1 KB", false, comparison{
		load: atRate(2000), measure: sampleLatency, quantities: []quantity{consumeMedian, consumeP99, ackMedian, recordCPU},
	})
	// The floor broker lets consumers read records before the fsync, and Troupe does not. So only the acknowledgements are comparable here.
	add("2,000 records/s of 1 KB", true, comparison{load: atRate(2000), measure: sampleLatency, quantities: []quantity{ackMedian, ackP99}})
	for _, bytes := range []int{100, 1000} { // only the broker's CPU is comparable, because the clients differ
		all = append(all, comparison{
			name: records(bytes, 1) + ", " + durability(false), load: largeBatches(bytes, 1),
			base:    side{name: "Kafka listener", client: franz{}, start: built.troupeStarter(1, false)},
			tests:   []side{{name: "native listener", client: native{}, start: built.troupeStarter(1, false)}},
			measure: sampleProduceAndConsume, quantities: []quantity{produceCPU, consumeCPU},
		})
	}
	return append(all, replicasComparison(built, false), replicasComparison(built, true))
}

// replicasComparison compares the CPU time of three brokers with three replicas and that of one broker. The three brokers get a third of the
// records, so both sides write the same number of bytes.
func replicasComparison(built builds, durable bool) comparison {
	replicated := func(ctx context.Context, c client, s *system, w workload) (sample, error) {
		w.replicas, w.records = 3, w.records/3
		return sampleProduce(ctx, c, s, w)
	}
	return comparison{
		name: "replicas, " + records(1000, 6) + ", " + durability(durable), load: largeBatches(1000, 6),
		base: side{name: "1 replica", client: franz{}, start: built.troupeStarter(1, durable), leastWarmUp: leastWarmUpOfGo},
		tests: []side{{
			name: "3 replicas", client: franz{}, start: built.troupeStarter(3, durable), leastWarmUp: leastWarmUpOfGo, run: replicated,
		}},
		measure: sampleProduce, quantities: []quantity{produceCPU},
	}
}

// largeBatches returns a workload in which the clients send records as fast as the broker accepts them. The workload runs long enough for a
// measurement, and writes less than 1 GB.
func largeBatches(bytes int, partitions int32) workload {
	w := defaultWorkload()
	w.valueBytes, w.partitions, w.records = bytes, partitions, 800_000
	if bytes <= 100 {
		w.records = 2_500_000
	}
	return w
}

// atRate returns a workload that sends records of 1 KB at a fixed rate for 5 s. The producers do not wait to fill a batch.
func atRate(perSecond int) workload {
	w := defaultWorkload()
	w.valueBytes, w.linger, w.rate, w.duration = 1000, 0, perSecond, 5*time.Second
	return w
}
