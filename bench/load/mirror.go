package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	troupe "github.com/troupe-mq/troupe/wire/client"
)

// mirrorSizes has the flags of the scenario "migration".
type mirrorSizes struct {
	rounds           int
	megabytes        int64
	warmUp, duration time.Duration
	makerSettings    []string
}

const (
	mirrorPartitions = 4               // of each topic; MirrorMaker has as many tasks
	mirrorRoundLimit = 5 * time.Minute // time after which a copy or a promotion counts as failed
)

func mirrorScenario() scenario {
	var z mirrorSizes
	s := figuresScenario("migration", "Measure a mirror of Apache Kafka", []measurement{
		{"copy", "rate and CPU time of the first copy, compared with MirrorMaker 2", withSource(z.measureCopy)},
		{"lag", "time from the source's acknowledgement to a consumer at Troupe, at 2,000 records/s", withSource(z.measureLag)},
		{"promotion", "pause of producers at a planned promotion", withSource(z.measurePromotion)},
	})
	s.long += "MirrorMaker 2 and Apache Kafka come from Maven Central. The scenario needs Java 17 and Maven."
	common, run := s.flags, s.run
	s.flags = func(set *pflag.FlagSet) {
		common(set)
		set.IntVar(&z.rounds, "rounds", 3, "number of rounds")
		set.Int64Var(&z.megabytes, "mb", 300, "size of the records in each copy, in MB")
		set.DurationVar(&z.warmUp, "warm-up", leastWarmUpOfJVM, "least time for which both sides of copy run before the first round")
		set.DurationVar(&z.duration, "duration", 10*time.Second, "duration of a round for lag")
		set.StringArrayVar(&z.makerSettings, "maker-set", nil, "further setting of MirrorMaker, as KEY=VALUE")
	}
	s.run = func(ctx context.Context, b *bench) (report, error) {
		if z.rounds < 1 || z.megabytes < 1 || z.duration < 10*time.Millisecond {
			return nil, errors.New("--rounds and --mb must be above 0, and --duration at least 10ms")
		}
		return run(ctx, b)
	}
	return s
}

// mirrorBed has one broker of Apache Kafka as the source, and one of Troupe as the target.
type mirrorBed struct {
	*bench
	source, target *system
	admin          *troupe.Client // of the target
}

// withSource returns a measurement that starts a mirrorBed. Both brokers have their default durability.
func withSource(take func(context.Context, *mirrorBed) ([]figure, error)) func(context.Context, *bench) ([]figure, error) {
	return func(ctx context.Context, b *bench) ([]figure, error) {
		built, err := b.buildWithKafka(ctx)
		if err != nil {
			return nil, err
		}
		const removeSoon = "log.retention.check.interval.ms=1000" // frees the space of deleted records
		bed := &mirrorBed{bench: b}
		if bed.source, err = built.kafkaStarter(1, false, removeSoon)(ctx); err != nil {
			return nil, err
		}
		defer bed.source.close()
		if bed.target, err = built.troupeStarter(1, true, "--set", removeSoon)(ctx); err != nil {
			return nil, err
		}
		defer bed.target.close()
		if bed.admin, err = troupe.New(bed.target.addresses...); err != nil {
			return nil, err
		}
		defer bed.admin.Close() //nolint:errcheck // all requests have their answers
		found, err := take(ctx, bed)
		return found, bed.target.explain(bed.source.explain(err))
	}
}

// createMirror creates a mirror of one topic, with the name of that topic.
func (b *mirrorBed) createMirror(ctx context.Context, topic string) error {
	config := wire.MirrorConfig{Name: topic, Source: b.source.addresses, Topics: []string{topic}}
	_, err := b.admin.CreateMirror(ctx, wire.CreateMirror{MirrorConfig: config})
	return err
}

// deleteMirror deletes a mirror of createMirror, and its topic unless that is promoted.
func (b *mirrorBed) deleteMirror(ctx context.Context, topic string) error {
	return b.admin.ChangeMirror(ctx, wire.ChangeMirror{Name: topic, Action: wire.MirrorDelete, DeleteTopics: true})
}

// follow creates a topic at the source, and waits until a new mirror has copied a record of each partition. It returns a
// load of 2,000 records/s for the topic.
func (b *mirrorBed) follow(ctx context.Context, topic string) (workload, error) {
	ctx, cancel := testbed.Within(ctx, mirrorRoundLimit)
	defer cancel()
	w := atRate(2000)
	w.topic, w.partitions, w.idempotent = topic, mirrorPartitions, true
	if err := createTopic(ctx, b.source, w); err != nil {
		return w, err
	}
	if err := errors.Join(writeToEach(ctx, b.source, w), b.createMirror(ctx, topic)); err != nil {
		return w, err
	}
	return w, b.verify(ctx, topic, mirrorPartitions)
}

// verify reads a topic at the target until it has the wanted number of committed records, and checks that no more follow.
func (b *mirrorBed) verify(ctx context.Context, topic string, want int64) error {
	reader, err := franz{}.consume(b.target, workload{topic: topic}, false, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer reader.close()
	var got int64
	count := func([]byte) { got++ }
	for got < want {
		if err := reader.poll(ctx, count); err != nil {
			return fmt.Errorf("read the copy of topic %s, after %d of %d records: %w", topic, got, want, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if _ = reader.poll(ctx, count); got != want { // a timeout is the expected result
		return fmt.Errorf("the copy of topic %s has at least %d records, want %d", topic, got, want)
	}
	return nil
}
