package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

func devScenario() scenario {
	with := func(brokers int) func(context.Context, *bench) ([]figure, error) {
		return func(ctx context.Context, b *bench) ([]figure, error) { return compareFirstRecord(ctx, b, brokers) }
	}
	return figuresScenario("dev", "Measure how quickly troupe dev and Apache Kafka serve a test", []measurement{
		{"one", "time from the start of one broker until a new group has its first record; needs Java 17 and Maven", with(1)},
		{"three", "the same with three brokers", with(3)},
		{"memory", "memory of one broker, 10 s after that record", measureIdleDev},
	})
}

// devStarter returns a function that starts troupe dev.
func (b builds) devStarter(brokers int) starter {
	return func(ctx context.Context) (*system, error) {
		p, err := testbed.StartProcess(ctx, b.troupe, "dev", "--brokers", strconv.Itoa(brokers))
		if err != nil {
			return nil, err
		}
		return &system{processes: []*testbed.Process{p}, addresses: strings.Split(p.Kafka(), ",")}, nil
	}
}

// compareFirstRecord starts Troupe and Kafka in turns. Kafka has the same settings for groups, and a JVM that is set to start quickly.
func compareFirstRecord(ctx context.Context, b *bench, brokers int) ([]figure, error) {
	built, err := b.buildWithKafka(ctx)
	if err != nil {
		return nil, err
	}
	built.kafka = built.kafka.WithJVM("-Xmx1G", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
	starters := []starter{
		built.devStarter(brokers),
		built.kafkaStarter(brokers, false, "offsets.topic.num.partitions=1", "default.replication.factor="+strconv.Itoa(brokers)),
	}
	took := make([][]time.Duration, len(starters))
	for range 3 {
		for i, start := range starters {
			begun := time.Now()
			s, err := start(ctx)
			if err != nil {
				return nil, err
			}
			arrived, err := passFirstRecord(ctx, s)
			s.close()
			if err != nil {
				return nil, s.explain(err)
			}
			took[i] = append(took[i], arrived.Sub(begun))
		}
	}
	name := fmt.Sprintf("first record of a new group, brokers: %d, ", brokers)
	troupe, kafka := medianOf(name+"Troupe", took[0]), medianOf(name+"Kafka "+built.kafka.Version, took[1])
	return []figure{troupe, kafka, {Name: name + "Troupe : Kafka", Value: troupe.Value / kafka.Value}}, nil
}

// passFirstRecord writes a record to a new topic, and returns when a new group has got it. The clients retry quickly, so that their
// pauses do not count against the brokers.
func passFirstRecord(ctx context.Context, s *system) (arrived time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	const topic, pause = "first", 10 * time.Millisecond
	quick := []kgo.Opt{kgo.MetadataMinAge(pause), kgo.RetryBackoffFn(func(int) time.Duration { return pause }), kgo.RequestRetries(1000)}
	producer, err := s.dial(append(quick, kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))...)
	if err != nil {
		return arrived, err
	}
	defer producer.Close()
	if err := producer.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr(); err != nil {
		return arrived, err
	}
	consumer, err := s.dial(append(quick, kgo.ConsumerGroup("new"), kgo.ConsumeTopics(topic))...)
	if err != nil {
		return arrived, err
	}
	defer consumer.Close()
	for {
		if fetched := consumer.PollFetches(ctx); fetched.NumRecords() > 0 || fetched.Err() != nil {
			return time.Now(), fetched.Err()
		}
	}
}

func measureIdleDev(ctx context.Context, b *bench) ([]figure, error) {
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	s, err := builds{troupe: binary}.devStarter(1)(ctx)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if _, err := passFirstRecord(ctx, s); err != nil {
		return nil, s.explain(err)
	}
	if err := testbed.Sleep(ctx, 10*time.Second); err != nil {
		return nil, err
	}
	bytes, err := measure.ResidentBytes(s.processes[0].PID())
	return []figure{{Name: "memory of one idle broker", Value: float64(bytes) / (1 << 20), Unit: "MiB"}}, err
}
