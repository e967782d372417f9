package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	// maxRequests is the maximum number of simultaneous requests.
	maxRequests = 32
	// offsetTimeout limits the requests for offsets. If a leader does not answer, the output shows its partitions
	// without offsets.
	offsetTimeout = 5 * time.Second

	unknownOffset = -1
)

// describeTopics returns the named topics or, without names, all topics in order of their names. Without names, it
// leaves out internal topics unless the parameter "internal" is true. The result includes offsets and, if withConfigs is
// true, the configurations of the topics.
func describeTopics(ctx context.Context, c *client.Client, names []string, internal, withConfigs bool) ([]topicJSON, error) {
	topics, err := c.DescribeTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	described := []topicJSON{}
	for i := range topics {
		if len(names) > 0 || internal || !topics[i].Internal {
			described = append(described, newTopicJSON(&topics[i]))
		}
	}
	return described, fetchDetails(ctx, c, described, withConfigs)
}

// fetchDetails adds offsets, states and configurations to topics.
func fetchDetails(ctx context.Context, c *client.Client, topics []topicJSON, withConfigs bool) error {
	asks, ctx := errgroup.WithContext(ctx)
	if withConfigs {
		asks.Go(func() error { return fetchConfigs(ctx, c, topics) })
	}
	for _, led := range byLeader(topics) {
		asks.Go(func() error { return fetchOffsetRanges(ctx, c, led) })
	}
	err := asks.Wait()
	for i := range topics {
		topics[i].State, topics[i].Records = state(topics[i]), records(topics[i])
	}
	return err
}

// describeNamed describes the named topics or, without names, all topics. If some of them are missing, it returns the others, and an error
// with a line for each missing topic.
func describeNamed(ctx context.Context, c *client.Client, names []string) ([]topicJSON, error) {
	var missing []error
	for {
		topics, err := describeTopics(ctx, c, names, false, true)
		if err == nil {
			return topics, errors.Join(missing...)
		}
		name := nameInError(err, names)
		missing = append(missing, explain(err, hintFor(err, name)))
		others := slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
		if name == "" || len(others) == 0 { // an empty list would mean all topics
			return nil, errors.Join(missing...)
		}
		names = others
	}
}

// nameInError returns the first of the given topic names that occurs in the text of an error, or "".
func nameInError(err error, names []string) string {
	for _, name := range names {
		if err != nil && strings.Contains(err.Error(), "topic "+name+": ") {
			return name
		}
	}
	return ""
}

func newTopicJSON(topic *client.Topic) topicJSON {
	shown := topicJSON{Name: topic.Name, TopicID: topic.ID, Configs: map[string]string{}, Partitions: []partitionJSON{}}
	for _, p := range topic.Partitions {
		shown.Partitions = append(shown.Partitions, partitionJSON{
			Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
			Replicas: p.Replicas, ISR: p.ISR, Offline: p.Offline, Adding: p.Adding, Removing: p.Removing,
			LogStartOffset: unknownOffset, HighWatermark: unknownOffset,
			unavailable: p.Unavailable, underReplicated: p.UnderReplicated,
		})
	}
	return shown
}

// fetchConfigs adds the configurations that are set for the topics themselves, and their own defaults. Configs becomes nil if the user
// may not read them.
func fetchConfigs(ctx context.Context, c *client.Client, topics []topicJSON) error {
	resources := make([]client.ConfigResource, len(topics))
	for i := range topics {
		resources[i] = client.TopicConfigs(topics[i].Name)
	}
	described, err := c.DescribeManyConfigs(ctx, resources...)
	if err != nil {
		return fmt.Errorf("describe configurations: %w", err)
	}
	for i, d := range described {
		if errors.Is(d.Err, wire.TopicAuthorizationFailed) {
			topics[i].Configs = nil
			continue
		}
		if d.Err != nil {
			return fmt.Errorf("topic %s: %w", topics[i].Name, d.Err)
		}
		for _, entry := range d.Entries {
			isDefault := isTopicDefault(entry.Synonyms)
			if isDefault {
				topics[i].Defaults = append(topics[i].Defaults, entry.Name)
			}
			if (isDefault || entry.Source == wire.SourceDynamicTopic) && entry.Value != nil {
				topics[i].Configs[entry.Name] = *entry.Value
			}
		}
	}
	return nil
}

// ledPartition is a partition that has a leader, with the name of its topic.
type ledPartition struct {
	topic string
	*partitionJSON
}

// byLeader returns the partitions of the topics by leader. Each leader gets its own request. So a leader that does not answer
// delays only its own partitions.
func byLeader(topics []topicJSON) map[int32][]ledPartition {
	led := make(map[int32][]ledPartition)
	for i := range topics {
		for n := range topics[i].Partitions {
			if p := &topics[i].Partitions[n]; p.Leader != int32(wire.NoBroker) {
				led[p.Leader] = append(led[p.Leader], ledPartition{topics[i].Name, p})
			}
		}
	}
	return led
}

// fetchOffsetRanges adds the log start offset, the high watermark and the tier. AppendTimes returns them together with append times,
// which are not needed here. The two offsets stay unknown if the broker does not answer.
func fetchOffsetRanges(ctx context.Context, c *client.Client, partitions []ledPartition) error {
	short, cancel := context.WithTimeout(ctx, offsetTimeout)
	defer cancel()
	at := make([]client.GroupOffset, len(partitions))
	for i, p := range partitions {
		// No record has this offset, so the broker looks up no append time.
		at[i] = client.GroupOffset{Topic: p.topic, Partition: p.Partition, Offset: math.MaxInt64}
	}
	times, err := c.AppendTimes(short, at...)
	switch {
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		return nil
	case err != nil:
		return err
	}
	for i, t := range times {
		if t.Err == nil {
			partitions[i].LogStartOffset, partitions[i].HighWatermark = int64(t.LogStartOffset), int64(t.HighWatermark)
			partitions[i].Tier = newTierJSON(t.Tier)
		}
	}
	return nil
}

// maxMessageBytes returns the maximum size of a record batch of a topic, and whether the topic exists. For a missing topic it returns the
// default size. If the user may not read the configuration, it returns largestMaxMessageBytes. The broker then still refuses batches that
// are too large for the topic.
func maxMessageBytes(ctx context.Context, c *client.Client, topic string) (maximum int, exists bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	entries, err := c.DescribeConfigs(ctx, client.TopicConfigs(topic))
	switch {
	case errors.Is(err, wire.UnknownTopicOrPartition):
		return defaultMaxMessageBytes, false, nil
	case errors.Is(err, wire.TopicAuthorizationFailed):
		// Without this permission, DescribeConfigs does not tell whether the topic exists.
		_, err = partitionCount(ctx, c, topic)
		if errors.Is(err, wire.UnknownTopicOrPartition) {
			return largestMaxMessageBytes, false, nil
		}
		return largestMaxMessageBytes, true, err
	case err != nil:
		return 0, false, err
	}
	if value := valueOf(entries, "max.message.bytes"); value != "" {
		maximum, err = strconv.Atoi(value)
		return min(maximum, largestMaxMessageBytes), true, err
	}
	return defaultMaxMessageBytes, true, nil
}

// valueOf returns the value of a configuration key, or "" if the entries do not have it.
func valueOf(entries []client.ConfigEntry, key string) string {
	for _, entry := range entries {
		if entry.Name == key && entry.Value != nil {
			return *entry.Value
		}
	}
	return ""
}

const (
	defaultMaxMessageBytes = 1<<20 + 12             // default of max.message.bytes, as in Kafka
	largestMaxMessageBytes = wire.LargestBatchBytes // limit even with a higher max.message.bytes
)

// checkPartition returns an error if the topic does not have the partition. -1 selects no particular partition, so it is always valid.
func checkPartition(ctx context.Context, c *client.Client, topic string, partition int32) error {
	if partition < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	count, err := partitionCount(ctx, c, topic)
	if err != nil {
		return err
	}
	if partition >= count {
		there := partitionRef{topic, 0}.String()
		if count > 1 {
			there += " to " + partitionRef{topic, count - 1}.String()
		}
		return fmt.Errorf("there is no partition %v, only %s; see \"troupe topic describe %s\"", partitionRef{topic, partition}, there, topic)
	}
	return nil
}

// checkTopic returns an error if the topic does not exist.
func checkTopic(ctx context.Context, c *client.Client, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	_, err := partitionCount(ctx, c, topic)
	return err
}

// partitionCount returns the number of partitions of a topic.
func partitionCount(ctx context.Context, c *client.Client, topic string) (int32, error) {
	topics, err := c.DescribeTopics(ctx, topic)
	if err != nil {
		return 0, err
	}
	if len(topics) != 1 {
		return 0, wire.UnknownTopicOrPartition
	}
	return int32(len(topics[0].Partitions)), nil
}

// partitionNumbers returns the given partition, or all partitions of the topic for -1.
func partitionNumbers(ctx context.Context, c *client.Client, topic string, partition int32) ([]int32, error) {
	if partition >= 0 {
		return []int32{partition}, nil
	}
	count, err := partitionCount(ctx, c, topic)
	numbers := make([]int32, count)
	for number := range count {
		numbers[number] = number
	}
	return numbers, err
}

// visibleSettings returns the settings of a topic for early checks and warnings. It returns none if they cannot be
// read, because a user may lack that permission, and the broker enforces the settings anyway.
func visibleSettings(ctx context.Context, c *client.Client, topic string) []client.ConfigEntry {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	entries, _ := c.DescribeConfigs(ctx, client.TopicConfigs(topic))
	return entries
}
