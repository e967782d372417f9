package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/chaos"
)

// silencePatience limits how long silence waits for acknowledgements from the partitions. It waits once before the kill, and once after it.
const silencePatience = 60 * time.Second

// silence kills the leader of the first partition under a load of w.rate records per second. It returns the longest time
// without an acknowledged record in a partition that the killed broker led.
func silence(ctx context.Context, s *system, w workload) (time.Duration, error) {
	if err := createTopic(ctx, s, w); err != nil {
		return 0, err
	}
	begun := time.Now()
	load, err := chaos.StartLoad(ctx, chaos.LoadConfig{
		Addresses: s.addresses, Topic: w.topic, Partitions: w.partitions, Libraries: []chaos.Library{chaos.Kafka{}}, Rate: w.rate, Size: w.valueBytes,
	}, begun)
	if err != nil {
		return 0, err
	}
	defer func() {
		stopping, cancel := context.WithTimeout(ctx, silencePatience)
		defer cancel()
		_ = load.Stop(stopping) // the result is known already, so records without an answer do not matter
	}()
	if err := load.AwaitAcknowledged(ctx, nil, time.Second, silencePatience); err != nil {
		return 0, fmt.Errorf("before the kill: %w", err)
	}
	led, err := killLeader(ctx, s, w.topic)
	if err != nil {
		return 0, err
	}
	killed := time.Since(begun)
	if err := load.AwaitAcknowledged(ctx, led, killed, silencePatience); err != nil {
		return 0, fmt.Errorf("after the kill: %w", err)
	}
	return load.History.LongestSilence("", w.topic, led, killed, time.Since(begun)), nil
}

// killLeader kills the leader of the first partition and returns all partitions that it led.
func killLeader(ctx context.Context, s *system, topic string) (led []int32, err error) {
	client, err := s.dial()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(ctx, topic)
	if err != nil {
		return nil, err
	}
	victim := topics[topic].Partitions[0].Leader
	for _, p := range topics[topic].Partitions {
		if p.Leader == victim {
			led = append(led, p.Partition)
		}
	}
	for _, p := range s.processes {
		if p.Ready("broker_id") == strconv.Itoa(int(victim)) {
			p.Kill()
			return led, nil
		}
	}
	return nil, fmt.Errorf("broker %d, the leader, is not a process of this run", victim)
}
