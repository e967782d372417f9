package inprocess_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/testbed/inprocess"
)

// produce writes a record with acks=all.
func produce(t *testing.T, bed *inprocess.Bed, value string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(bed.Kafka()...), kgo.MetadataMinAge(100*time.Millisecond), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := client.ProduceSync(ctx, &kgo.Record{Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// consume reads the only partition from its start until it has n values.
func consume(t *testing.T, bed *inprocess.Bed, n int) (values []string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(bed.Kafka()...), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for len(values) < n {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d of %d records were read: %v", len(values), n, fetches.Err())
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

// three starts three brokers with a topic that has one partition and three replicas.
func three(t *testing.T) *inprocess.Bed {
	t.Helper()
	bed := inprocess.Start(t, 3)
	if err := chaos.CreateTopic(t.Context(), bed.Kafka(), "orders", 1, 3, ""); err != nil {
		t.Fatal(err)
	}
	return bed
}

// leader returns the leader of the only partition if all running brokers name the same one, and otherwise nil.
func leader(bed *inprocess.Bed) *inprocess.Broker {
	var leader *inprocess.Broker
	for _, b := range bed.Brokers {
		if b.Node() == nil {
			continue
		}
		view := b.Node().Broker().View()
		topic, ok := view.Topic("orders")
		if !ok {
			return nil
		}
		partition, _ := view.Partition(topic.ID, 0)
		i := slices.IndexFunc(bed.Brokers, func(b *inprocess.Broker) bool {
			return b.Node() != nil && b.ID() == int32(partition.Leader)
		})
		if i < 0 || leader != nil && leader != bed.Brokers[i] {
			return nil
		}
		leader = bed.Brokers[i]
	}
	return leader
}

func TestTopicAcceptsRecordsAfterKillOfLeader(t *testing.T) {
	bed := three(t)
	produce(t, bed, "before")
	var dead *inprocess.Broker
	bed.Eventually("all running brokers name the same leader", func() bool { dead = leader(bed); return dead != nil })
	dead.Kill()
	produce(t, bed, "during")
	dead.Start()
	produce(t, bed, "after")
	if got := consume(t, bed, 3); !slices.Equal(got, []string{"before", "during", "after"}) {
		t.Fatalf("values in the partition = %q, want [\"before\" \"during\" \"after\"]", got)
	}
}
