package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkaconnect"
)

func mirror() suite {
	var kafka testbed.Kafka
	jars, records := "", 0
	return suite{
		name:  "mirror",
		short: "Copy topics between Apache Kafka and Troupe in both directions with MirrorMaker 2",
		long: `Copy topics between Apache Kafka and Troupe in both directions at the same time with MirrorMaker 2, ` +
			`while MirrorMaker and brokers of Troupe are killed.

The suite fails unless each record is copied exactly once, and in its order. It needs Java 17 and Maven, which downloads Apache Kafka.`,
		example: "mirror",

		brokers: 3, killEvery: 20 * time.Second,
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&records, "records", 100_000, "`number` of records to copy in each direction")
		},
		prepare: func(ctx context.Context, _ *bed) (err error) {
			if kafka, err = testbed.BuildKafka(ctx); err == nil {
				jars, err = kafkaconnect.Build(ctx)
			}
			return err
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			nodes, err := kafka.Start(ctx, b.work, 1)
			if err != nil {
				return nil, err
			}
			defer nodes[0].Kill()
			return b.runOnlyTest(ctx, "MirrorMaker 2 copies exactly once in both directions", func() error {
				return b.mirror(ctx, jars, nodes[0].Kafka(), records)
			})
		},
	}
}

// mirror writes records to both clusters while MirrorMaker copies them. After each quarter of the records, it kills MirrorMaker and
// starts it again.
func (b *bed) mirror(ctx context.Context, jars, kafka string, records int) error {
	settings := fmt.Sprintf(`clusters = kafka, troupe
kafka.bootstrap.servers = %s
troupe.bootstrap.servers = %s
kafka->troupe.enabled = true
troupe->kafka.enabled = true
kafka.exactly.once.source.support = enabled
troupe.exactly.once.source.support = enabled
kafka.consumer.isolation.level = read_committed
troupe.consumer.isolation.level = read_committed
refresh.topics.interval.seconds = 5
`, kafka, b.bootstrap())
	sources := []numbers{{kafka, "numbers"}, {b.bootstrap(), "numbers"}}
	copies := []numbers{{b.bootstrap(), "kafka.numbers"}, {kafka, "troupe.numbers"}}
	for _, source := range sources {
		if err := source.create(ctx); err != nil {
			return err
		}
	}
	const steps = 4
	for step := range steps {
		maker, err := kafkaconnect.StartMirrorMaker(jars, b.work, -1, settings)
		if err != nil {
			return err
		}
		for i, source := range sources {
			err = errors.Join(err, source.write(ctx, records*step/steps, records*(step+1)/steps))
			if err == nil { // wait for half of the new records; the others may be copied after the next start
				err = copies[i].await(ctx, records*(2*step+1)/(2*steps), true)
			}
		}
		if err == nil && step == steps-1 {
			err = errors.Join(copies[0].check(ctx, records, true), copies[1].check(ctx, records, true),
				numbers{b.bootstrap(), "kafka.heartbeats"}.awaitAny(ctx), numbers{kafka, "troupe.heartbeats"}.awaitAny(ctx))
		}
		maker.End(syscall.SIGKILL)
		b.note("output of MirrorMaker:\n%s", maker.Log())
		if err != nil {
			return err
		}
	}
	return nil
}
