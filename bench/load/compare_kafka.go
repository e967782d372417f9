package main

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// pairing says whether each system waits for the fsync before it acknowledges a record.
type pairing struct {
	name          string
	troupe, kafka bool
}

var (
	withDefaults = pairing{name: "default durability", troupe: true} // as users run the two systems
	withoutFsync = pairing{name: durability(false)}
	withFsync    = pairing{name: durability(true), troupe: true, kafka: true}
)

// kafkaScenario compares Troupe with Apache Kafka, in each pairing.
func kafkaScenario() scenario {
	return comparisonScenario(scenario{
		name: "kafka", short: "Run a load on Troupe and on Apache Kafka in turns, and print the ratios of their results",
		long:    "Apache Kafka comes from Maven Central, in the version of bench/clients/java/pom.xml. The scenario needs Java 17 and Maven.",
		example: "kafka --only '3 brokers.*default'",
	}, 3, func(ctx context.Context, b *bench) ([]comparison, error) {
		built, err := b.buildWithKafka(ctx)
		if err == nil {
			built.floor, err = testbed.Build(ctx, b.work, "bench/floor")
		}
		return kafkaComparisons(built), err
	})
}

func kafkaComparisons(built builds) (all []comparison) {
	add := func(name string, brokers int, pair pairing, c comparison) {
		c.name = fmt.Sprintf("%d brokers, %s, %s", brokers, name, pair.name)
		c.load.idempotent, c.load.replicas = true, int16(brokers)
		if brokers == 1 {
			c.name = fmt.Sprintf("1 broker, %s, %s", name, pair.name)
		}
		c = built.besideKafka(c, franz{}, brokers, pair.troupe)
		c.base.start = built.kafkaStarter(brokers, pair.kafka)
		if brokers == 1 && pair == withoutFsync && c.load.partitions < manyPartitions && c.load.oldBytes == 0 {
			c.tests = append(c.tests, built.floorSide(false).warm()) // shows how much any broker in Go could gain
		}
		all = append(all, c)
	}
	for _, pair := range []pairing{withDefaults, withoutFsync, withFsync} {
		for _, of := range []struct {
			brokers, bytes int
			partitions     int32
		}{{1, 100, 1}, {1, 1000, 4}, {3, 1000, 6}} {
			load := largeBatches(of.bytes, of.partitions)
			load.records /= int64(of.brokers)
			add(records(of.bytes, of.partitions), of.brokers, pair, comparison{
				load: load, measure: sampleProduceAndConsume,
				quantities: []quantity{produceRate, produceCPU, consumeRate, consumeCPU, memory},
			})
		}
		for _, connections := range []int{1, 100, 1000} {
			load := largeBatches(1000, 16)
			load.batchBytes, load.producers = 16<<10, connections
			add(fmt.Sprintf("batches of 16 KB, connections: %d", connections), 1, pair, comparison{
				load: load, measure: sampleBatches, quantities: []quantity{produceRate, produceCPUBatch},
			})
		}
		for _, of := range []struct{ brokers, rate int }{{1, 2000}, {1, 20_000}, {3, 2000}} {
			add(fmt.Sprintf("%s records/s of 1 KB", number(float64(of.rate))), of.brokers, pair, comparison{
				load: atRate(of.rate), measure: sampleLatency, quantities: []quantity{ackMedian, ackP99, recordCPU},
			})
		}
		load := atRate(600)
		load.partitions, load.valueBytes = 12, 100
		add("kill -9 of a leader", 3, pair, comparison{
			load: load, measure: sampleSilence, warmWith: sampleLatency, quantities: []quantity{longestGap},
		})
	}
	many := largeBatches(100, manyPartitions)
	add("10,000 partitions", 1, withoutFsync, comparison{load: many, measure: sampleManyPartitions, quantities: []quantity{keptRate, addedCPU}})
	withOld := atRate(2000)
	withOld.oldBytes = 800_000_000 // so many that a consumer does not reach their end during the run
	add("2,000 records/s of 1 KB, another consumer of old records", 1, withoutFsync, comparison{
		load: withOld, measure: sampleOldRecords, quantities: []quantity{consumeP99, addedP99},
	})
	return append(all, manyClientsComparison(built), encryptedComparison(built))
}

// manyClientsComparison runs each system with its default durability: Troupe waits for the fsync, and Kafka does not.
func manyClientsComparison(built builds) comparison {
	load := atRate(2000)
	load.producers, load.partitions, load.replicas, load.duration = 1000, 100, 3, 3*time.Second
	c := built.besideKafka(comparison{
		name: "3 brokers, 1,000 producers, 100 consumers, " + withDefaults.name, load: load,
		measure: sampleHighestRate, quantities: []quantity{highestRate},
		warmWith: func(ctx context.Context, c client, s *system, w workload) (sample, error) {
			w.duration *= 3 // so that the records, and not the new topics, take most of the warm-up
			return sampleManyClients(ctx, c, s, w)
		},
	}, franz{}, 3, true)
	c.base.start = built.kafkaStarter(3, false)
	c.base.leastWarmUp = 7 * time.Minute // this load leaves little CPU time for the compilers of three JVMs
	return c
}

// encryptedComparison produces and consumes over TLS.
func encryptedComparison(built builds) comparison {
	load := largeBatches(1000, 4)
	load.idempotent = true
	c := built.besideKafka(comparison{
		name: "1 broker, TLS, " + durability(false), load: load,
		measure: sampleProduceAndConsume, quantities: []quantity{produceCPU, consumeCPU, bothCPU},
	}, franz{}, 1, false)
	c.base.start, c.tests[0].start = built.startEncryptedKafka, built.startEncryptedTroupe
	return c
}
