package main

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// measureConsumerGroup measures a KIP-848 group that has one member for each partition.
func measureConsumerGroup(ctx context.Context, b *bench) (found []figure, err error) {
	const members = 1000
	err = b.withClients(ctx, 1, 8, func(c *testbed.Cluster, clients []*kgo.Client) error {
		if _, err := kadm.NewClient(clients[0]).CreateTopic(ctx, members, 1, nil, groupTopic); err != nil {
			return err
		}
		g := &consumerGroup{members: members, settled: make(chan struct{})}
		running, stop := context.WithCancel(ctx)
		defer g.running.Wait()
		defer stop()
		begun := time.Now()
		for n := range members {
			g.running.Go(func() { g.run(running, clients[n%len(clients)], n) })
		}
		select {
		case <-g.settled:
		case <-time.After(2 * time.Minute):
			return fmt.Errorf("%d of %d members have a partition after 2 minutes: %v", g.assigned.Load(), members, g.lastError.Load())
		case <-ctx.Done():
			return ctx.Err()
		}
		took := time.Since(begun)
		before := g.heartbeats.Load()
		cost, err := measureCost([]int{c.Members[0].Process().PID()}, nil, func() error { return testbed.Sleep(ctx, 10*time.Second) })
		seconds := cost.Elapsed.Seconds()
		found = []figure{
			{Name: fmt.Sprintf("time until %d members have joined a KIP-848 group", members), Value: took.Seconds(), Unit: "s"},
			{
				Name:  fmt.Sprintf("CPU of the broker for the heartbeats of %d members", members),
				Value: 100 * cost.Broker.Seconds() / seconds, Unit: "% of a core",
				Note: fmt.Sprintf("%.0f heartbeats/s", float64(g.heartbeats.Load()-before)/seconds),
			},
		}
		return err
	})
	return found, err
}

// consumerGroup is a group whose members should get one partition each.
type consumerGroup struct {
	members    int64
	running    sync.WaitGroup
	assigned   atomic.Int64 // number of members that have exactly one partition now
	heartbeats atomic.Int64
	settled    chan struct{} // closed once all members have had one partition at the same time
	once       sync.Once
	lastError  atomic.Value
}

// run sends the heartbeats of a member, and accepts every assignment.
func (g *consumerGroup) run(ctx context.Context, client *kgo.Client, n int) {
	var id [16]byte
	binary.BigEndian.PutUint64(id[8:], uint64(n)+1)
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group, q.MemberID = groupName, base64.RawURLEncoding.EncodeToString(id[:])
	q.RebalanceTimeoutMillis, q.SubscribedTopicNames = 60_000, []string{groupTopic}
	q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	owned := 0
	for ctx.Err() == nil {
		g.heartbeats.Add(1)
		reply, err := q.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(reply.ErrorCode)
		}
		if err != nil {
			g.lastError.Store(err.Error())
			_ = testbed.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		q.MemberEpoch, q.RebalanceTimeoutMillis, q.SubscribedTopicNames, q.Topics = reply.MemberEpoch, -1, nil, nil
		if reply.Assignment != nil {
			before := owned
			owned, q.Topics = accept(reply.Assignment)
			g.count(before, owned)
			continue // the next heartbeat confirms the assignment at once
		}
		_ = testbed.Sleep(ctx, time.Duration(reply.HeartbeatIntervalMillis)*time.Millisecond)
	}
}

// accept returns the number of partitions in an assignment, and these partitions in the form for the next heartbeat.
func accept(a *kmsg.ConsumerGroupHeartbeatResponseAssignment) (count int, owned []kmsg.ConsumerGroupHeartbeatRequestTopic) {
	owned = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range a.Topics {
		count += len(t.Partitions)
		o := kmsg.NewConsumerGroupHeartbeatRequestTopic()
		o.TopicID, o.Partitions = t.TopicID, t.Partitions
		owned = append(owned, o)
	}
	return count, owned
}

// count updates g.assigned after a member got a new assignment. before and now are the numbers of partitions in the
// member's previous assignment and in the new one.
func (g *consumerGroup) count(before, now int) {
	switch {
	case before != 1 && now == 1:
		if g.assigned.Add(1) == g.members {
			g.once.Do(func() { close(g.settled) })
		}
	case before == 1 && now != 1:
		g.assigned.Add(-1)
	}
}
