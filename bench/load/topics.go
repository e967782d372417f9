package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// createTopic creates the topic of a workload, unless it exists, and waits until all partitions have a leader.
func createTopic(ctx context.Context, s *system, w workload) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	client, err := s.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000) // enough for 10,000 partitions on a busy machine
	_, err = admin.CreateTopic(ctx, w.partitions, w.replicas, s.configs, w.topic)
	if errors.Is(err, kerr.PolicyViolation) {
		err = createInSteps(ctx, admin, s, w)
	}
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", w.topic, err)
	}
	for {
		if listed, err := admin.ListTopics(ctx, w.topic); err == nil && len(listed[w.topic].Partitions) >= int(w.partitions) && hasLeaders(listed[w.topic]) {
			return nil
		}
		if err := testbed.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("topic %s lacks partitions or leaders: %w", w.topic, err)
		}
	}
}

// createInSteps creates a topic with several requests, because Kafka refuses requests for 10,000 partitions.
func createInSteps(ctx context.Context, admin *kadm.Client, s *system, w workload) error {
	const step = 5000
	_, err := admin.CreateTopic(ctx, min(w.partitions, step), w.replicas, s.configs, w.topic)
	for n := int32(step); err == nil && n < w.partitions; n += step {
		var grown kadm.CreatePartitionsResponses
		if grown, err = admin.UpdatePartitions(ctx, int(min(w.partitions, n+step)), w.topic); err == nil {
			err = grown.Error()
		}
	}
	return err
}

// deleteTopics deletes all topics but the internal ones, and waits until the brokers have removed their files. Troupe and Kafka
// remove them only after their answer. Without the wait, this work would count as CPU time of the next measurement, and the
// memory of the files would not be free yet.
func deleteTopics(ctx context.Context, s *system) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	client, err := s.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000) // enough for 10,000 partitions on a busy machine
	listed, err := admin.ListTopics(ctx)
	if err != nil {
		return fmt.Errorf("list topics: %w", err)
	}
	topics := listed.Names()
	deleted, err := admin.DeleteTopics(ctx, topics...)
	if err = errors.Join(err, deleted.Error()); err != nil {
		return fmt.Errorf("delete the topics %v: %w", topics, err)
	}
	for _, topic := range topics {
		for hasPartitionsOf(s.data, topic) {
			if err := testbed.Sleep(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("the brokers have not removed the files of topic %s: %w", topic, err)
			}
		}
	}
	return nil
}

// hasPartitionsOf reports whether any partition of the topic still has files below dir.
func hasPartitionsOf(dir, topic string) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // files may disappear during the walk
		if found = strings.HasPrefix(filepath.Base(path), topic+"-"); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func hasLeaders(topic kadm.TopicDetail) bool {
	for _, p := range topic.Partitions {
		if p.Err != nil || p.Leader < 0 {
			return false
		}
	}
	return topic.Err == nil && len(topic.Partitions) > 0
}

// writeToEach writes a record to each partition of a topic. The first record creates the files of a partition.
func writeToEach(ctx context.Context, s *system, w workload) error {
	client, err := s.dial(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	records := make([]*kgo.Record, w.partitions)
	for n := range records {
		records[n] = &kgo.Record{Topic: w.topic, Partition: int32(n), Value: []byte(w.valuePrefix + "first")}
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("write to each partition: %w", err)
	}
	return nil
}
