package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed/kafkastreams"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestWarmUpEndsWhenCPUTimeHasStoppedFalling(t *testing.T) {
	for _, c := range []struct {
		name string
		cpu  []float64
		want bool
	}{
		{"not begun", nil, true},
		{"level", []float64{900, 300, 100, 101, 99, 100}, false},
		{"level, too few steps", []float64{100, 100}, true},
		{"falls by 2 % in each step", []float64{100, 98, 96, 94, 92, 90}, true},
		{"falls, with one disturbed step", []float64{200, 180, 160, 140, 120, 110, 100, 90, 300}, true},
	} {
		if got := isFalling(c.cpu); got != c.want {
			t.Errorf("%s: isFalling(%v) = %t, want %t", c.name, c.cpu, got, c.want)
		}
	}
}

func TestEveryComparisonWithKafkaWarmsUpBothSystems(t *testing.T) {
	var none builds
	for _, c := range slices.Concat(
		kafkaComparisons(none), kafkaTransactionComparisons(none), sharesComparisons(none), mirrorMakerComparisons(none, ""),
		streamsComparisons(none, kafkastreams.Java{}),
	) {
		if !strings.HasPrefix(c.base.name, "Kafka") || c.base.leastWarmUp == 0 || c.tests[0].leastWarmUp == 0 {
			t.Errorf("%s: least warm-up = %s for %s and %s for %s, want one for Kafka and one for Troupe",
				c.name, c.base.leastWarmUp, c.base.name, c.tests[0].leastWarmUp, c.tests[0].name)
		}
	}
}

func TestKeptBrokerServesEachRunWithoutTheRecordsOfEarlierOnes(t *testing.T) {
	slow.Test(t)
	s, err := startTroupe(t.Context(), buildTroupe(t), t.TempDir(), 1, false)
	if err != nil {
		t.Fatal(err)
	}
	r := &runner{side: side{client: franz{}}, load: defaultWorkload(), kept: s}
	r.load.records = 1000
	defer runners{r}.close()
	var topics []string
	for range 2 {
		_, err := r.sample(t.Context(), func(ctx context.Context, c client, got *system, w workload) (sample, error) {
			if got != s || slices.Contains(topics, w.topic) {
				t.Errorf("run on the kept broker = %t, with topic %s after %v; want true and a new topic", got == s, w.topic, topics)
			}
			topics = append(topics, w.topic)
			return sampleProduce(ctx, c, got, w)
		})
		if err != nil {
			t.Fatal(err)
		}
		if last := topics[len(topics)-1]; hasPartitionsOf(s.data, last) {
			t.Errorf("topic %s has files after its run, want none", last)
		}
	}
}
