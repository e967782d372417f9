package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
)

func groupsScenario() scenario {
	return figuresScenario("groups", "Measure consumer groups", []measurement{
		{"consumer", "time until 1,000 members have joined a KIP-848 group, and broker CPU for their heartbeats", measureConsumerGroup},
		{"classic", "time for a rebalance of a classic group with 100 members", measureClassicGroup},
		{"idle", "goroutines and memory of 10,000 groups without members", measureIdleGroups},
		{"commits-1", "OffsetCommit requests per second to one coordinator, with fsync and 1 replica", func(ctx context.Context, b *bench) ([]figure, error) {
			return measureCommits(ctx, b, 1)
		}},
		{"commits-3", "OffsetCommit requests per second to one coordinator, with fsync and 3 replicas", func(ctx context.Context, b *bench) ([]figure, error) {
			return measureCommits(ctx, b, 3)
		}},
		{"load", "time until a restarted coordinator has loaded 1,000,000 offsets", measureLoading},
		{"lag", "difference between the lag in seconds that troupe group describe shows and the real lag", measureLag},
	})
}

const (
	groupTopic = "consumed"
	groupName  = "load"
)

// withClients calls measure with clients that are connected to a new cluster.
func (b *bench) withClients(ctx context.Context, brokers, clients int, measure func(c *testbed.Cluster, clients []*kgo.Client) error) error {
	return b.withCluster(ctx, brokers, func(c *testbed.Cluster) error {
		all := make([]*kgo.Client, clients)
		for i := range all {
			var err error
			if all[i], err = newFranz(c.Addresses()); err != nil {
				return err
			}
			defer all[i].Close()
		}
		return measure(c, all)
	})
}

// concurrently calls do with the numbers 0, 1, 2, ... as long as wanted returns true for the number. It uses 16
// goroutines for each client. A goroutine ends after its first error.
func concurrently(clients []*kgo.Client, wanted func(n int) bool, do func(client *kgo.Client, n int) error) error {
	var next atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, 16*len(clients))
	for i := range errs {
		running.Go(func() {
			for n := int(next.Add(1)) - 1; wanted(n) && errs[i] == nil; n = int(next.Add(1)) - 1 {
				errs[i] = do(clients[i%len(clients)], n)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// below returns a condition for concurrently that is true for the numbers from 0 to times-1.
func below(times int) func(n int) bool { return func(n int) bool { return n < times } }

// groupsOfOnePartition returns names of groups that one broker coordinates: all belong to partition 0 of the offsets topic.
func groupsOfOnePartition(count int) []string {
	names := make([]string, 0, count)
	for n := 0; len(names) < count; n++ {
		if name := fmt.Sprint("group-", n); wire.GroupID(name).Partition(50) == 0 {
			names = append(names, name)
		}
	}
	return names
}
