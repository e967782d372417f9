package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// consumedTopic is the topic whose offsets are committed.
type consumedTopic struct{ id kadm.TopicID }

func createConsumed(ctx context.Context, client *kgo.Client, partitions int32, replicas int16) (consumedTopic, error) {
	reply, err := kadm.NewClient(client).CreateTopic(ctx, partitions, replicas, nil, groupTopic)
	return consumedTopic{reply.ID}, err
}

// commit commits the same offset for each of the partitions 0 to partitions-1. The client is not a member of the group.
func (t consumedTopic) commit(ctx context.Context, client *kgo.Client, group string, partitions int, offset int64) error {
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Group, q.Generation = group, -1
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic, topic.TopicID = groupTopic, t.id
	for p := range partitions {
		one := kmsg.NewOffsetCommitRequestTopicPartition()
		one.Partition, one.Offset = int32(p), offset
		topic.Partitions = append(topic.Partitions, one)
	}
	q.Topics = append(q.Topics, topic)
	reply, err := q.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range reply.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("commit partition %d of group %s: %w", p.Partition, group, err)
			}
		}
	}
	return nil
}

// measureIdleGroups commits an offset for each of many groups, and compares the broker's goroutines and memory before and after.
func measureIdleGroups(ctx context.Context, b *bench) (found []figure, err error) {
	const groups = 10_000
	err = b.withClients(ctx, 1, 8, func(c *testbed.Cluster, clients []*kgo.Client) error {
		topic, err := createConsumed(ctx, clients[0], 1, 1)
		if err != nil {
			return err
		}
		if err := topic.commit(ctx, clients[0], "first", 1, 1); err != nil { // creates the offsets topic
			return err
		}
		m := c.Members[0]
		var goroutines, bytes [2]float64
		read := func(i int) error {
			resident, err := measure.ResidentBytes(m.Process().PID())
			bytes[i] = float64(resident)
			if err != nil {
				return err
			}
			running, err := testbed.ReadMetrics(ctx, m.Admin(), "go_goroutines")
			if err == nil {
				goroutines[i] = running[0]
			}
			return err
		}
		if err := read(0); err != nil {
			return err
		}
		err = concurrently(clients, below(groups), func(client *kgo.Client, n int) error {
			return topic.commit(ctx, client, fmt.Sprint("idle-", n), 1, 1)
		})
		if err != nil {
			return err
		}
		if err := testbed.Sleep(ctx, 5*time.Second); err != nil {
			return err
		}
		if err := read(1); err != nil {
			return err
		}
		found = []figure{
			{
				Name: fmt.Sprintf("additional goroutines with %d idle groups", groups), Value: goroutines[1] - goroutines[0],
				Note: fmt.Sprintf("%.0f without groups", goroutines[0]),
			},
			{Name: "memory of each idle group", Value: (bytes[1] - bytes[0]) / groups / 1024, Unit: "KiB"},
		}
		return nil
	})
	return found, err
}

// measureCommits commits offsets of groups with the same coordinator, as fast as the coordinator answers. The measurement uses many
// connections, as many consumers would. A single connection would be too slow, because a broker answers its requests one after the other.
// Requests of different connections can share an fsync.
func measureCommits(ctx context.Context, b *bench, replicas int) (found []figure, err error) {
	err = b.withClients(ctx, replicas, 128, func(c *testbed.Cluster, clients []*kgo.Client) error {
		topic, err := createConsumed(ctx, clients[0], 1, int16(replicas))
		if err != nil {
			return err
		}
		groups := groupsOfOnePartition(64)
		for _, g := range groups {
			if err := topic.commit(ctx, clients[0], g, 1, 0); err != nil {
				return err
			}
		}
		var commits atomic.Int64
		cost, err := measureCost(systemOf(c, true).pids(), nil, func() error {
			end := time.Now().Add(10 * time.Second)
			return concurrently(clients, func(int) bool { return time.Now().Before(end) }, func(client *kgo.Client, n int) error {
				commits.Add(1)
				return topic.commit(ctx, client, groups[n%len(groups)], 1, int64(n))
			})
		})
		found = []figure{{
			Name:  fmt.Sprintf("OffsetCommit requests to one coordinator, replication factor %d, fsync", replicas),
			Value: float64(commits.Load()) / cost.Elapsed.Seconds(), Unit: "/s",
			Note: fmt.Sprintf("%.1f µs of broker CPU for each request", micros(cost.Broker)/float64(commits.Load())),
		}}
		return err
	})
	return found, err
}

// measureLoading commits many offsets for each of many groups, and restarts their coordinator. It measures the time until the coordinator
// returns a committed offset of one group.
func measureLoading(ctx context.Context, b *bench) (found []figure, err error) {
	const groups, offsetsEach = 1000, 1000
	err = b.withClients(ctx, 1, 8, func(c *testbed.Cluster, clients []*kgo.Client) error {
		topic, err := createConsumed(ctx, clients[0], offsetsEach, 1)
		if err != nil {
			return err
		}
		names := groupsOfOnePartition(groups)
		err = concurrently(clients, below(groups), func(client *kgo.Client, n int) error {
			return topic.commit(ctx, client, names[n], offsetsEach, int64(n))
		})
		if err != nil {
			return err
		}
		m := c.Members[0]
		if err := m.Process().Stop(); err != nil {
			return err
		}
		if err := m.Start(ctx); err != nil {
			return err
		}
		if err := awaitOffset(ctx, m.Kafka(), names[groups-1], groups-1); err != nil {
			return err
		}
		found = []figure{{
			Name:  fmt.Sprintf("time until a restarted coordinator has loaded %d offsets", groups*offsetsEach),
			Value: time.Since(m.Process().Begun()).Seconds(), Unit: "s",
			Note: "from the start of the broker to the first answer",
		}}
		return nil
	})
	return found, err
}

// awaitOffset asks for the committed offset until the coordinator has loaded the group, and checks the answer.
func awaitOffset(ctx context.Context, address, group string, want int64) error {
	client, err := newFranz([]string{address})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
		if o, ok := offsets.Lookup(groupTopic, 0); err == nil && ok {
			if o.At != want {
				return fmt.Errorf("committed offset of group %s = %d, want %d", group, o.At, want)
			}
			return nil
		}
		if err := testbed.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fmt.Errorf("group %s is not loaded: %w", group, err)
		}
	}
}

// measureLag measures the error of LAG-SECONDS in the output of "troupe group describe". The correct value is the time since
// the record at the committed offset was acknowledged.
func measureLag(ctx context.Context, b *bench) (found []figure, err error) {
	err = b.withClients(ctx, 1, 1, func(c *testbed.Cluster, clients []*kgo.Client) error {
		topic, err := createConsumed(ctx, clients[0], 1, 1)
		if err != nil {
			return err
		}
		var acknowledged []time.Time // by offset
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
			if err := clients[0].ProduceSync(ctx, &kgo.Record{Topic: groupTopic, Value: []byte("one")}).FirstErr(); err != nil {
				return err
			}
			acknowledged = append(acknowledged, time.Now())
			if err := testbed.Sleep(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		}
		var worst float64
		const positions = 20
		for n := range positions {
			at := n * len(acknowledged) / positions
			if err := topic.commit(ctx, clients[0], groupName, 1, int64(at)); err != nil {
				return err
			}
			shown, err := lagSeconds(ctx, b.binary, c.Members[0].Kafka())
			if err != nil {
				return err
			}
			worst = max(worst, math.Abs(shown-time.Since(acknowledged[at]).Seconds()))
		}
		found = []figure{{
			Name: "largest error of LAG-SECONDS", Value: worst, Unit: "s",
			Note: fmt.Sprintf("compared at %d of %d records", positions, len(acknowledged)),
		}}
		return nil
	})
	return found, err
}

// lagSeconds returns the lag in the output of the command "troupe group describe". The time that the command takes to start
// adds to the measured error.
func lagSeconds(ctx context.Context, binary, address string) (float64, error) {
	out, err := exec.CommandContext(ctx, binary, "group", "describe", groupName, "--json", "--bootstrap", address).Output()
	if err != nil {
		return 0, fmt.Errorf("describe the group: %w", err)
	}
	var groups []struct {
		Partitions []struct {
			LagSeconds float64 `json:"lag_seconds"`
		} `json:"partitions"`
	}
	if err := json.Unmarshal(out, &groups); err != nil {
		return 0, err
	}
	if len(groups) != 1 || len(groups[0].Partitions) != 1 {
		return 0, fmt.Errorf("troupe group describe printed %s", out)
	}
	return groups[0].Partitions[0].LagSeconds, nil
}
