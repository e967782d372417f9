package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

func clusterScenario() scenario {
	return figuresScenario("cluster", "Measure clusters with different numbers of replicas, partitions and brokers, and after failures", []measurement{
		{"replicas", "throughput with 1, 2 and 3 replicas", measureReplicas},
		{"partitions", "throughput with 10 and 10,000 partitions", measurePartitions},
		{"idle", "CPU of three brokers with 10,000 idle partitions", measureIdleCluster},
		{"brokers", "throughput and idle CPU of 3, 9 and 15 brokers", measureBrokers},
		{"elect", "time from the kill of a broker until its 3,000 partitions have new leaders", measureElection},
		{"controller", "time from the kill of the controller until a topic can be created", measureController},
		{"catch-up", "speed at which an empty follower copies 1 GB, and how that changes the latency of produce requests to another topic", measureCatchUp},
	})
}

func measureReplicas(ctx context.Context, b *bench) (found []figure, err error) {
	for _, replicas := range []int16{1, 2, 3} {
		for _, durable := range []bool{true, false} {
			w := defaultWorkload()
			w.replicas, w.partitions = replicas, 6
			f, err := throughput(ctx, b, 3, fmt.Sprintf("replication factor %d", replicas), w, durable)
			if err != nil {
				return nil, err
			}
			found = append(found, f)
		}
	}
	return found, nil
}

// measurePartitions compares few and many partitions. The client sends the records of a batch to one partition, and those of the next batch to
// another one. So batches hold many records even with 10,000 partitions.
func measurePartitions(ctx context.Context, b *bench) (found []figure, err error) {
	for _, durable := range []bool{false, true} {
		for _, partitions := range []int32{10, manyPartitions} {
			w := defaultWorkload()
			w.replicas, w.partitions = 3, partitions
			f, err := throughput(ctx, b, 3, fmt.Sprintf("%d partitions", partitions), w, durable)
			if err != nil {
				return nil, err
			}
			found = append(found, f)
		}
	}
	return found, nil
}

// throughput starts a cluster, and returns the result of produceOn for it.
func throughput(ctx context.Context, b *bench, brokers int, name string, w workload, durable bool) (f figure, err error) {
	err = b.withCluster(ctx, brokers, func(c *testbed.Cluster) error {
		f, err = produceOn(ctx, c, name, w, durable)
		return err
	})
	return f, err
}

// produceOn measures how many records per second a cluster accepts in a new topic. It first writes one record to each partition, which creates
// the files.
func produceOn(ctx context.Context, c *testbed.Cluster, name string, w workload, durable bool) (figure, error) {
	w.idempotent = true
	s := systemOf(c, durable)
	if err := createTopic(ctx, s, w); err != nil {
		return figure{}, err
	}
	if err := writeToEach(ctx, s, w); err != nil {
		return figure{}, err
	}
	r, err := produce(ctx, franz{}, s, w)
	if err != nil {
		return figure{}, err
	}
	note := fmt.Sprintf("%.1f µs of broker CPU per record", r.cpuPerRecord())
	if r.cost.Disturbed() {
		note += "; disturbed by other processes"
	}
	return figure{Name: name + ", " + durability(durable), Value: r.perSecond(), Unit: "records/s", Note: note}, nil
}

func measureIdleCluster(ctx context.Context, b *bench) (found []figure, err error) {
	err = b.withCluster(ctx, 3, func(c *testbed.Cluster) error {
		w := defaultWorkload()
		w.replicas, w.partitions = 3, manyPartitions
		if err := createTopic(ctx, systemOf(c, true), w); err != nil {
			return err
		}
		if err := testbed.Sleep(ctx, 10*time.Second); err != nil { // brokers still use CPU time shortly after the creation of a topic
			return err
		}
		for i, m := range c.Members {
			percent, err := idleCPU(ctx, m.Process(), 10*time.Second)
			if err != nil {
				return err
			}
			found = append(found, figure{Name: fmt.Sprintf("broker %d with %d idle partitions", i+1, w.partitions), Value: percent, Unit: "% of a core"})
		}
		return nil
	})
	return found, err
}

func measureBrokers(ctx context.Context, b *bench) (found []figure, err error) {
	for _, brokers := range []int{3, 9, 15} {
		err := b.withCluster(ctx, brokers, func(c *testbed.Cluster) error {
			if err := awaitListed(ctx, c.Members); err != nil {
				return err
			}
			w := defaultWorkload()
			w.replicas, w.partitions, w.records = 3, 30, 500_000
			f, err := produceOn(ctx, c, fmt.Sprintf("%d brokers, 30 partitions", brokers), w, true)
			if err != nil {
				return err
			}
			if err := testbed.Sleep(ctx, 5*time.Second); err != nil {
				return err
			}
			var idle []float64
			for _, m := range c.Members {
				percent, err := idleCPU(ctx, m.Process(), 2*time.Second)
				if err != nil {
					return err
				}
				idle = append(idle, percent)
			}
			found = append(found, f, figure{
				Name: fmt.Sprintf("median CPU of the %d brokers when idle", brokers), Value: measure.NewSpread(idle).Median, Unit: "% of a core",
			})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// awaitListed waits until each member lists exactly the given members as brokers, with their addresses.
func awaitListed(ctx context.Context, members []*testbed.Member) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	want := make(map[int32]string)
	for _, m := range members {
		want[m.ID()] = m.Kafka()
	}
	return awaitReport(ctx, members, "none", fmt.Sprintf("exactly the brokers %v", want), func(v *testbed.View) bool { return maps.Equal(v.Addresses, want) })
}

// awaitWhole waits until every broker reports that all replicas of a topic are in sync.
func awaitWhole(ctx context.Context, c *testbed.Cluster, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return awaitReport(ctx, c.Members, topic, "all replicas in sync", func(v *testbed.View) bool { return v.Whole(len(c.Members)) })
}

// awaitReport waits until each member reports a state for which holds returns true. The parameter "what" describes this
// state for the error message.
func awaitReport(ctx context.Context, members []*testbed.Member, topic, what string, holds func(*testbed.View) bool) error {
	for _, m := range members {
		var listed map[int32]string
		for {
			view, err := m.View(ctx, topic)
			if err == nil && holds(view) {
				break
			}
			if err == nil {
				listed = view.Addresses
			}
			if sleepErr := testbed.Sleep(ctx, 10*time.Millisecond); sleepErr != nil {
				return fmt.Errorf("broker %d does not report %s, and lists the brokers %v: %w", m.ID(), what, listed, errors.Join(sleepErr, err))
			}
		}
	}
	return nil
}
