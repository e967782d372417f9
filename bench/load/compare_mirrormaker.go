package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkaconnect"
)

// mirrorMakerScenario measures how fast MirrorMaker 2 copies a topic from Apache Kafka to Troupe, and from Troupe to Apache Kafka. It
// compares both directions with a copy between two clusters of Apache Kafka.
func mirrorMakerScenario() scenario {
	return comparisonScenario(scenario{
		name: "mirror", short: "Copy a topic with MirrorMaker 2 into and out of Troupe and Apache Kafka",
		long:    "MirrorMaker 2 and Apache Kafka come from Maven Central. The scenario needs Java 17 and Maven.",
		example: "mirror --only into",
	}, 3, func(ctx context.Context, b *bench) ([]comparison, error) {
		built, err := b.buildWithKafka(ctx)
		if err != nil {
			return nil, err
		}
		jars, err := kafkaconnect.Build(ctx)
		return mirrorMakerComparisons(built, jars), err
	})
}

var (
	copyRate = quantity{"records copied per second", true}
	copyCPU  = quantity{"broker CPU per MB copied, µs", false}
)

func mirrorMakerComparisons(built builds, jars string) (all []comparison) {
	load := largeBatches(1000, 4)
	load.idempotent = true
	add := func(name string, durable bool, m makerCopy) {
		m.jars, m.work, m.startOther = jars, built.work, built.kafkaStarter(1, durable)
		all = append(all, built.besideKafka(comparison{
			name: name, load: load, measure: m.sample, quantities: []quantity{copyRate, copyCPU},
		}, franz{}, 1, durable))
	}
	add("into, page cache", false, makerCopy{into: true})
	add("into, group fsync", true, makerCopy{into: true}) // one fsync for many batches
	add("out of", false, makerCopy{})
	return all
}

// makerCopy copies a topic with MirrorMaker 2 between the measured system and another one.
type makerCopy struct {
	into       bool // whether the measured system is the target, and not the source
	startOther starter
	jars, work string
}

// sample fills a topic and copies it. The measurement begins with the first record in the target, so it leaves out the start of
// MirrorMaker.
func (m makerCopy) sample(ctx context.Context, c client, s *system, w workload) (sample, error) {
	other, err := m.startOther(ctx)
	if err != nil {
		return sample{}, err
	}
	defer other.close()
	from, to := s, other
	if m.into {
		from, to = other, s
	} else {
		s.configs = nil // MirrorMaker would copy the topic setting "durability" to Kafka, which has no such setting
	}
	if _, err := produce(ctx, c, from, w); err != nil {
		return sample{}, err
	}
	maker, err := m.start(from, to, w.topic)
	if err != nil {
		return sample{}, err
	}
	defer maker.End(syscall.SIGKILL)
	records, err := awaitRecords(ctx, maker, from, w.topic, 1) // the final number, since the producers have ended
	if err != nil {
		return sample{}, err
	}
	begun, err := awaitRecords(ctx, maker, to, w.topic, 1)
	if err != nil {
		return sample{}, err
	}
	cost, err := measureCost(s.pids(), []int{maker.PID(), other.pids()[0]}, func() error {
		_, err := awaitRecords(ctx, maker, to, w.topic, records)
		return err
	})
	copied := newRun(records-begun, w, cost)
	return sample{map[quantity]float64{copyRate: copied.perSecond(), copyCPU: copied.cpuPerMB()}, cost.Disturbance()}, err
}

func (m makerCopy) start(from, to *system, topic string) (*testbed.Program, error) {
	return kafkaconnect.StartMirrorMaker(m.jars, m.work, 1, fmt.Sprintf(`clusters = from, to
from.bootstrap.servers = %s
to.bootstrap.servers = %s
from->to.enabled = true
from->to.topics = %s
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
emit.heartbeats.enabled = false
`, from.addresses[0], to.addresses[0], topic))
}

// awaitRecords waits until a topic has at least the given number of records, and returns how many it has.
func awaitRecords(ctx context.Context, maker *testbed.Program, s *system, topic string, records int64) (int64, error) {
	client, err := s.dial(kgo.MetadataMinAge(50 * time.Millisecond)) // the topic may not exist yet
	if err != nil {
		return 0, err
	}
	defer client.Close()
	for {
		found, err := countRecords(ctx, client, topic)
		if err == nil && found >= records {
			return found, nil
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-maker.Ended():
			return 0, fmt.Errorf("MirrorMaker has ended:\n%s", maker.Log())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func countRecords(ctx context.Context, client *kgo.Client, topic string) (records int64, err error) {
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	ends.Each(func(end kadm.ListedOffset) {
		err = errors.Join(err, end.Err)
		records += end.Offset
	})
	return records, err
}
