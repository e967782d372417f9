package main

import (
	"context"
	"fmt"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// clientsScenario compares how much CPU time client libraries need for the same load on Troupe.
func clientsScenario() scenario {
	return comparisonScenario(scenario{
		name: "clients", short: "Run a load with Troupe's Go client, franz-go, librdkafka and the Java client in turns, and compare their CPU time",
		long:    "The scenario needs Java 17 and Maven for the Java client, and micromamba and a C compiler for librdkafka.",
		example: "clients --only '100 B'",
	}, 3, func(ctx context.Context, b *bench) ([]comparison, error) {
		troupe, err := b.troupe(ctx)
		if err != nil {
			return nil, err
		}
		librdkafka, err := buildLibrdkafka(ctx, b.work)
		if err != nil {
			return nil, err
		}
		java, err := buildJavaClient(ctx)
		return clientComparisons(builds{work: b.work, troupe: troupe}, librdkafka, java), err
	})
}

var (
	clientProduceCPU = quantity{"client CPU per record produced, ns", false}
	clientConsumeCPU = quantity{"client CPU per record consumed, ns", false}
)

func clientComparisons(built builds, programs ...program) (all []comparison) {
	start := built.troupeStarter(1, false)
	for _, of := range []struct {
		bytes      int
		partitions int32
	}{{100, 1}, {1000, 4}} {
		load := largeBatches(of.bytes, of.partitions)
		load.idempotent = true
		c := comparison{
			name: records(of.bytes, of.partitions), load: load, measure: sampleClient, quantities: []quantity{clientProduceCPU, clientConsumeCPU},
			base:  side{name: "wire/client", client: native{}, start: start},
			tests: []side{{name: "franz-go", client: franz{}, start: start}},
		}
		for _, p := range programs {
			c.tests = append(c.tests, side{name: p.name, start: start, run: p.sample})
		}
		all = append(all, c)
	}
	return all
}

// sampleClient produces and consumes records with a client library in this process, and returns the CPU time of this process.
func sampleClient(ctx context.Context, c client, s *system, w workload) (sample, error) {
	produced, err := produce(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	consumed, err := consume(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	return clientSample(produced, consumed), nil
}

// buildJavaClient returns the program Load in bench/clients/java.
func buildJavaClient(ctx context.Context) (program, error) {
	dir, err := testbed.BuildJava(ctx)
	return program{"Java client", []string{
		"java", "-Xmx1G", "-Xms1G", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		"-cp", fmt.Sprintf("%s/clients-java-1.jar:%[1]s/lib/*", dir), "troupe.Load",
	}}, err
}
