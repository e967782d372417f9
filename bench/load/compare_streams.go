package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkastreams"
)

// streamsScenario measures a Kafka Streams application that counts words, on Troupe and on Apache Kafka.
func streamsScenario() scenario {
	return comparisonScenario(scenario{
		name: "streams", short: "Run a Kafka Streams application on Troupe and on Apache Kafka in turns",
		long: "The application counts the words in lines of text, with processing.guarantee=exactly_once_v2.\n" +
			"At the end, the word counts must be exact.\n" +
			"Apache Kafka comes from Maven Central. The scenario needs Java 17 and Maven.",
		example: "streams --only fsync",
	}, 3, func(ctx context.Context, b *bench) ([]comparison, error) {
		built, err := b.buildWithKafka(ctx)
		if err != nil {
			return nil, err
		}
		java, err := testbed.BuildJava(ctx)
		return streamsComparisons(built, kafkastreams.Java{Dir: java, Work: b.work, Errors: io.Discard}), err
	})
}

var (
	countRate = quantity{"lines counted per second", true}
	countCPU  = quantity{"broker CPU per 1,000 lines, µs", false}
)

func streamsComparisons(built builds, java kafkastreams.Java) (all []comparison) {
	for _, durable := range []bool{false, true} {
		load := defaultWorkload()
		load.partitions, load.records, load.idempotent = 4, 200_000, true
		all = append(all, built.besideKafka(comparison{
			name: "word count, " + durability(durable), load: load, quantities: []quantity{countRate, countCPU},
			measure: func(ctx context.Context, _ client, s *system, w workload) (sample, error) {
				return countWords(ctx, java, s, w)
			},
		}, franz{}, 1, durable, "--set", "group.initial.rebalance.delay.ms=0")) // as in testbed.Kafka
	}
	return all
}

// countWords writes lines, and then measures the application from its start until it has counted all words.
func countWords(ctx context.Context, java kafkastreams.Java, s *system, w workload) (sample, error) {
	app := kafkastreams.Application{
		Bootstrap: s.addresses[0], Name: "words-" + w.topic, Lines: w.topic, Categories: w.topic + ".categories", Output: w.topic + ".sums",
		Settings: []string{"processing.guarantee=" + kafkastreams.ExactlyOnce, "replication.factor=1", "num.stream.threads=2"},
	}
	for _, name := range []string{app.Lines, app.Categories, app.Output} {
		topic := w
		topic.topic = name
		if err := createTopic(ctx, s, topic); err != nil {
			return sample{}, err
		}
	}
	sums := kafkastreams.NewSums()
	err := errors.Join(app.Write(ctx, app.Categories, sums.Categories()), app.Write(ctx, app.Lines, sums.Lines(int(w.records))))
	if err != nil {
		return sample{}, err
	}
	state, err := os.MkdirTemp(java.Work, "state-")
	if err != nil {
		return sample{}, err
	}
	defer os.RemoveAll(state) //nolint:errcheck // the parent directory is removed at the end of the run
	words, err := app.Start(ctx, java, state)
	if err != nil {
		return sample{}, err
	}
	defer words.Kill()
	if _, err := words.Do("sums"); err != nil { // waits until Java runs; the application starts only with the command "start"
		return sample{}, err
	}
	cost, err := measureCost(s.pids(), []int{words.PID()}, func() error {
		if _, err := words.Do("start"); err != nil {
			return err
		}
		if err := sums.Await(ctx, words, true); err != nil {
			return fmt.Errorf("the application has not counted all words: %w", err)
		}
		return nil
	})
	counted := newRun(w.records, w, cost)
	return sample{map[quantity]float64{countRate: counted.perSecond(), countCPU: 1000 * counted.cpuPerRecord()}, cost.Disturbance()}, err
}
