package main

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
)

// transactionsScenario measures what transactions cost: it runs the same load with and without them. It also compares
// transactions of Troupe with those of Apache Kafka.
func transactionsScenario() scenario {
	return comparisonScenario(scenario{
		name: "transactions", short: "Run a load with and without transactions, and compare transactions with those of Apache Kafka",
		long:    "Apache Kafka comes from Maven Central, in the version of bench/clients/java/pom.xml. The scenario needs Java 17 and Maven.",
		example: "transactions --only 'commit every.*fsync'",
	}, 5, func(ctx context.Context, b *bench) ([]comparison, error) {
		built, err := b.buildWithKafka(ctx)
		return append(transactionComparisons(built), kafkaTransactionComparisons(built)...), err
	})
}

// commitEvery is the default commit interval of Kafka Streams with exactly_once_v2.
const commitEvery = 100 * time.Millisecond

var (
	committing = transacting{interval: commitEvery}
	commitTime = quantity{"time, median, µs", false}
)

// transactionLoads returns two workloads. With the workload "fast", the producer sends as many records as possible. With the
// workload "single", the producer waits for each acknowledgement.
func transactionLoads() (fast, single workload) {
	fast, single = largeBatches(100, 4), defaultWorkload()
	fast.buffered = 50_000 // fewer than by default, because a commit waits until all buffered records are acknowledged
	fast.idempotent, single.idempotent = true, true
	single.records, single.linger = 500, 0
	return fast, single
}

func transactionComparisons(built builds) (all []comparison) {
	fast, single := transactionLoads()
	add := func(durable bool, c comparison) {
		start := built.troupeStarter(1, durable)
		c.name += ", " + durability(durable)
		c.base.start, c.tests[0].start = start, start
		all = append(all, c)
	}
	for _, durable := range []bool{false, true} {
		add(durable, comparison{
			name: "with or without a commit every 100 ms",
			load: fast, measure: sampleProduce, quantities: []quantity{produceRate},
			base: side{name: "without transactions", client: franz{}}, tests: []side{{name: "with transactions", client: committing}},
		})
	}
	// A transaction of one record waits for three log writes, one after the other: the coordinator adds the partition,
	// the leader appends the record, and the coordinator decides to commit. So the transaction is compared with three
	// records that a producer sends one after the other.
	add(true, comparison{
		name: "three log writes, one after the other", load: single, measure: sampleCommits, quantities: []quantity{commitTime},
		base:  side{name: "three records", client: thrice{}},
		tests: []side{{name: "one record in a transaction", client: transacting{}}},
	})
	add(false, comparison{
		name: "consume the records of transactions",
		load: fast, measure: sampleProduceAndConsume, quantities: []quantity{consumeRate},
		base:  side{name: "read_uncommitted", client: transacting{interval: commitEvery, uncommitted: true}},
		tests: []side{{name: "read_committed", client: committing}},
	})
	return all
}

func kafkaTransactionComparisons(built builds) (all []comparison) {
	fast, single := transactionLoads()
	for _, c := range []comparison{
		{name: "commit every 100 ms", load: fast, measure: sampleProduceAndConsume, quantities: []quantity{produceRate, consumeRate}},
		{name: "one record in a transaction", load: single, measure: sampleCommits, quantities: []quantity{commitTime}},
	} {
		for _, durable := range []bool{false, true} {
			of := c
			of.name += ", " + durability(durable)
			all = append(all, built.besideKafka(of, committing, 1, durable))
		}
	}
	return all
}

// sampleCommits sends records one after the other, and measures the time until each one is acknowledged. Clients with
// transactions commit each record in a transaction of its own, and the time includes the commit.
func sampleCommits(ctx context.Context, c client, s *system, w workload) (sample, error) {
	p, err := startProducers(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	defer p.close()
	took := make([]time.Duration, 0, w.records)
	cost, err := measureCost(s.pids(), nil, func() error {
		for range w.records {
			begun := time.Now()
			if err := p.send(ctx, 1); err != nil {
				return err
			}
			took = append(took, time.Since(begun))
		}
		return nil
	})
	return sample{map[quantity]float64{commitTime: micros(measure.NewQuantiles(took).P50)}, cost.Disturbance()}, err
}
