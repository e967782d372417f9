package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// measureElection kills a broker that leads all partitions of a topic, and waits until another broker lists a new leader for each
// partition.
func measureElection(ctx context.Context, b *bench) (found []figure, err error) {
	const topic, partitions = "elected", 3000
	err = b.withCluster(ctx, 3, func(c *testbed.Cluster) error {
		victim, witness := c.Members[2], c.Members[0]
		if err := createLedBy(ctx, c, topic, victim.ID(), partitions); err != nil {
			return err
		}
		if err := awaitWhole(ctx, c, topic); err != nil {
			return err
		}
		begun := time.Now()
		victim.Process().Kill()
		for {
			view, err := witness.View(ctx, topic)
			if err != nil {
				return err
			}
			if len(view.Partitions) == partitions && len(view.Led(victim.ID()))+len(view.Led(-1)) == 0 { // Led(-1) returns the partitions without a leader
				break
			}
			if err := testbed.Sleep(ctx, 5*time.Millisecond); err != nil {
				return err
			}
		}
		found = append(found, figure{
			Name:  fmt.Sprintf("time from the kill of a broker until its %d partitions have new leaders", partitions),
			Value: millis(time.Since(begun)), Unit: "ms",
		})
		return nil
	})
	return found, err
}

// createLedBy creates a topic with replicas on all brokers. leader is the id of the broker that leads all partitions.
func createLedBy(ctx context.Context, c *testbed.Cluster, name string, leader, partitions int32) error {
	client, err := newFranz(c.Addresses())
	if err != nil {
		return err
	}
	defer client.Close()
	replicas := []int32{leader}
	for _, m := range c.Members {
		if m.ID() != leader {
			replicas = append(replicas, m.ID())
		}
	}
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for partition := range partitions {
		assignment := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		assignment.Partition, assignment.Replicas = partition, replicas
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.TimeoutMillis = 60_000
	request.Topics = append(request.Topics, topic)
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
}

// measureController kills the controller, and waits until a topic can be created.
func measureController(ctx context.Context, b *bench) (found []figure, err error) {
	err = b.withCluster(ctx, 3, func(c *testbed.Cluster) error {
		var took []time.Duration
		for i := range 5 {
			if err := awaitListed(ctx, c.Members); err != nil {
				return err
			}
			if err := testbed.Sleep(ctx, time.Second); err != nil { // a restarted broker needs some time before it votes again
				return err
			}
			view, err := c.Members[0].View(ctx, "none")
			if err != nil {
				return err
			}
			victim := c.Member(view.Controller)
			if victim == nil {
				return fmt.Errorf("broker %d, the controller, is not a process of this run", view.Controller)
			}
			client, err := newFranz(c.Addresses(), kgo.MetadataMinAge(100*time.Millisecond))
			if err != nil {
				return err
			}
			begun := time.Now()
			victim.Process().Kill()
			err = createWithRetries(ctx, client, fmt.Sprint("after-", i))
			client.Close()
			if err != nil {
				return err
			}
			took = append(took, time.Since(begun))
			if err := victim.Start(ctx); err != nil {
				return err
			}
		}
		found = []figure{medianOf("time from the kill of the controller until a topic is created", took)}
		return nil
	})
	return found, err
}

// createWithRetries repeats the request to create a topic until the topic exists.
func createWithRetries(ctx context.Context, client *kgo.Client, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		attempt, stop := context.WithTimeout(ctx, 2*time.Second)
		_, err := kadm.NewClient(client).CreateTopic(attempt, 1, 2, nil, topic)
		stop()
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		if sleepErr := testbed.Sleep(ctx, 10*time.Millisecond); sleepErr != nil {
			return fmt.Errorf("create a topic: %w", err)
		}
	}
}

// measureCatchUp stops a broker, removes its data and restarts it. It measures how fast the broker copies the records from the
// other replicas. It also compares the latency of another topic before the stop and during the copy.
func measureCatchUp(ctx context.Context, b *bench) (found []figure, err error) {
	err = b.withCluster(ctx, 3, func(c *testbed.Cluster) error {
		filled, other := defaultWorkload(), defaultWorkload()
		filled.topic, filled.replicas, filled.partitions, filled.valueBytes, filled.idempotent = "filled", 3, 6, 1000, true
		other.topic, other.replicas, other.partitions = "other", 3, 6
		if _, err := produce(ctx, franz{}, systemOf(c, true), filled); err != nil {
			return err
		}
		if err := createTopic(ctx, systemOf(c, true), other); err != nil {
			return err
		}
		if err := awaitWhole(ctx, c, other.topic); err != nil {
			return err
		}
		calm, err := ackLatency(ctx, c, other, func() error { return testbed.Sleep(ctx, 10*time.Second) })
		if err != nil {
			return err
		}
		last := c.Members[2]
		if err := errors.Join(last.Process().Stop(), last.Wipe()); err != nil {
			return err
		}
		var took time.Duration
		busy, err := ackLatency(ctx, c, other, func() error {
			begun := time.Now()
			if err := last.Start(ctx); err != nil {
				return err
			}
			err := awaitWhole(ctx, c, filled.topic)
			took = time.Since(begun)
			return err
		})
		if err != nil {
			return err
		}
		bytes, err := segmentBytes(last.Data())
		found = append(found,
			figure{
				Name: "speed at which an empty follower catches up", Value: float64(bytes) / 1e6 / took.Seconds(), Unit: "MB/s",
				Note: fmt.Sprintf("%d MB in %s", bytes/1e6, short(took)),
			},
			figure{Name: "p99 of acknowledgements in another topic, before the catch-up", Value: millis(calm.P99), Unit: "ms"},
			figure{Name: "p99 of acknowledgements in another topic, during the catch-up", Value: millis(busy.P99), Unit: "ms"})
		return err
	})
	return found, err
}

// ackLatency produces 500 records per second while action runs. It returns the times from sending to acknowledgement.
func ackLatency(ctx context.Context, c *testbed.Cluster, w workload, action func() error) (measure.Quantiles, error) {
	load, err := chaos.StartLoad(ctx, chaos.LoadConfig{
		Addresses: c.Addresses(), Topic: w.topic, Partitions: w.partitions, Libraries: []chaos.Library{chaos.Native{}}, Rate: 500, Size: w.valueBytes,
	}, time.Now())
	if err != nil {
		return measure.Quantiles{}, err
	}
	err = action()
	stopping, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err = errors.Join(err, load.Stop(stopping))
	return measure.NewQuantiles(load.History.Latencies(func(time.Duration) bool { return true })), err
}

// segmentBytes returns the size of all segments below a directory.
func segmentBytes(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".log" {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			total += info.Size()
		}
		return err
	})
	return total, err
}
