package actors

import (
	"context"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// committer is a client that commits ascending offsets of one group. It also reads the committed offset, and
// fails the test if that is below the last acknowledged offset.
type committer struct {
	*havoc
	group          wire.GroupID
	rng            *mathrand.Rand
	acked, tried   wire.Offset // highest acknowledged offset, and highest offset sent
	commits, reads int         // number of successful requests
}

func TestAcknowledgedCommitsSurviveRandomFaults(t *testing.T) {
	slow.Test(t)
	for n := range *havocSeeds {
		seed := *havocSeed + uint64(n)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			explainHang(t)
			synctest.Test(t, func(t *testing.T) {
				h := &havoc{cluster: startCluster(t, havocBrokers), rng: seeded(seed), name: wire.OffsetsTopic}
				defer h.end()
				defer h.logTrace()
				h.awaitReady()
				h.any().topic("orders", 1)
				h.awaitTopic("orders")
				h.coordinator("billing")
				topic, _ := h.any().View().Topic(wire.OffsetsTopic)
				h.topic = topic.ID
				h.settled()
				ctx, stop := context.WithCancel(t.Context())
				var clients sync.WaitGroup
				defer func() {
					stop()
					clients.Wait()
				}()
				groups := h.committers(seed)
				for _, c := range groups {
					clients.Go(func() { c.run(ctx) })
				}
				clients.Go(func() { h.disturb(ctx) })
				clients.Go(func() { h.killCoordinators(ctx, groups, seeded(seed+1<<32)) })
				h.breakThings()
				h.settled()
				time.Sleep(5 * time.Second)
				stop()
				clients.Wait()
				for _, c := range groups {
					if got := c.finalOffset(); got < c.acked || got > c.tried {
						t.Errorf("offset of group %s at the end = %d, want %d (last acknowledged) to %d (last sent)", c.group, got, c.acked, c.tried)
					}
					if c.commits < 10 || c.reads < 10 {
						t.Errorf("successful commits and reads of group %s = %d, %d, want at least 10 each", c.group, c.commits, c.reads)
					}
				}
			})
		})
	}
}

// committers returns two clients for each of the first havocPartitions partitions of the offsets topic. Each client has
// its own group.
func (h *havoc) committers(seed uint64) (list []*committer) {
	groups := make(map[int32]int) // number of groups by partition
	for n := 0; len(list) < 2*havocPartitions; n++ {
		id := wire.GroupID(fmt.Sprint("group-", n))
		if partition := partitionOf(id); partition < havocPartitions && groups[partition] < 2 {
			groups[partition]++
			list = append(list, &committer{havoc: h, group: id, rng: seeded(seed + uint64(n)), acked: wire.NoOffset})
		}
	}
	return list
}

// finalOffset returns the committed offset of the group. After a retriable error, it looks for the coordinator again, as a client
// does: a preferred leader may take over the group's partition at any time.
func (c *committer) finalOffset() (offset wire.Offset) {
	c.t.Helper()
	c.awaitAtMost(time.Minute, "a coordinator returns the offset of "+string(c.group), func() bool {
		reply, err := c.coordinator(c.group).AskGroup(c.t.Context(), fetchOf(c.group, "orders"))
		if err != nil && wire.Code(err).Retriable() {
			return false
		}
		if err == nil {
			err = reply.Failure()
		}
		if err != nil {
			c.t.Fatalf("fetch of the offsets of group %s = %v, want no error", c.group, err)
		}
		offset = reply.(*wire.FetchedOffsets).Offsets[0].Offset
		return true
	})
	return offset
}

// run sends requests to the group's coordinator until ctx ends.
func (c *committer) run(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(25 * time.Millisecond)
		id, err := c.asked().FindCoordinator(ctx, c.group) // asked returns any running broker
		c.cluster.mu.Lock()
		coordinator := c.members[id]
		c.cluster.mu.Unlock()
		if err != nil || coordinator == nil {
			continue
		}
		each, cancel := context.WithTimeout(ctx, time.Duration(1+c.rng.IntN(5))*time.Second)
		c.turn(each, coordinator)
		cancel()
	}
}

// turn commits the next offset, or reads the committed one.
func (c *committer) turn(ctx context.Context, coordinator *testBroker) {
	if c.rng.IntN(3) > 0 {
		c.tried++
		reply, err := coordinator.AskGroup(ctx, commitOf(c.group, "orders", c.tried))
		if err == nil && reply.Failure() == nil && reply.(*wire.CommittedOffsets).Errs[0] == nil {
			c.acked = c.tried
			c.commits++
		}
		return
	}
	reply, err := coordinator.AskGroup(ctx, fetchOf(c.group, "orders"))
	if err != nil || reply.Failure() != nil {
		return
	}
	c.reads++
	if got := reply.(*wire.FetchedOffsets).Offsets[0].Offset; got < c.acked || got > c.tried {
		c.t.Errorf("%s: offset of group %s according to broker %d = %d, want %d (last acknowledged) to %d (last sent)",
			time.Now().Format("04:05.000"), c.group, coordinator.Self(), got, c.acked, c.tried)
		c.acked = got
	}
}

// killCoordinators stops random coordinators until ctx ends: the actor of a group, or that of a whole partition of the
// offsets topic.
func (h *havoc) killCoordinators(ctx context.Context, groups []*committer, rng *mathrand.Rand) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(rng.Int64N(int64(500 * time.Millisecond))))
		b, id := h.asked(), groups[rng.IntN(len(groups))].group
		switch rng.IntN(5) {
		case 0:
			if shard, err := b.groups.Shard(id); err == nil {
				h.note("stop the shard of group %s on broker %d", id, b.Self())
				b.sys.Stop(shard.PID)
			}
		case 1, 2:
			_ = b.Kill("group/"+string(id), "stop") // an error means that the group has no actor on this broker
		default:
			_ = b.Kill("group/"+string(id), "panic")
		}
	}
}
