package actors

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

const (
	throttledPartitions = 8
	throttledBatchBytes = 500_000
	throttledBatches    = 4 // in each partition
	throttledBytes      = throttledPartitions * throttledBatches * throttledBatchBytes
)

var (
	ordersConfig     = wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}
	allBrokersConfig = wire.ConfigResource{Type: wire.ConfigBroker}
)

// fillOrders creates the topic orders, whose partitions have one replica on broker 1 or 2, and fills it.
func (cl *cluster) fillOrders() wire.TopicID {
	cl.t.Helper()
	cl.awaitReady()
	topic := wire.NewTopic{Name: "orders", Partitions: -1, ReplicationFactor: -1}
	for n := range wire.BrokerID(throttledPartitions) {
		topic.Assignment = append(topic.Assignment, []wire.BrokerID{n%2 + 1})
	}
	created := cl.any().CreateTopics(cl.t.Context(), []wire.NewTopic{topic}, false)[0]
	if created.Err != nil {
		cl.t.Fatal(created.Err)
	}
	cl.produceToOrders(created.ID)
	return created.ID
}

// produceToOrders writes throttledBytes with acks=all.
func (cl *cluster) produceToOrders(topic wire.TopicID) {
	cl.t.Helper()
	for i := range int32(throttledPartitions * throttledBatches) {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, make([]byte, throttledBatchBytes), nil)
		done, n := make(produceDone, 1), i%throttledPartitions
		cl.leader(topic, n).Produce(&wire.Produce{
			Topic: topic, Partition: n, Acks: wire.AcksAll, Deadline: time.Now().Add(time.Second), Batches: b.Finish(wire.NoProducer, -1, -1), Done: done,
		})
		if reply := <-done; reply.Err != nil {
			cl.t.Fatalf("produce to partition %d = %v, want no error", n, reply.Err)
		}
	}
}

// addThird adds a replica on broker 3 to each partition of fillOrders.
func (cl *cluster) addThird() {
	cl.t.Helper()
	var moves wire.AlterReassignments
	for n := range int32(throttledPartitions) {
		moves.Partitions = append(moves.Partitions, wire.Reassignment{Topic: "orders", Partition: n, Replicas: []wire.BrokerID{wire.BrokerID(n%2 + 1), 3}})
	}
	if outcomes, err := cl.any().AlterReassignments(cl.t.Context(), moves); err != nil || outcomes[0].Err != nil {
		cl.t.Fatalf("outcomes of the reassignments = %+v, %v; want no error", outcomes, err)
	}
}

// bytesOnThird returns the size of all logs on broker 3.
func (cl *cluster) bytesOnThird() (n int64) {
	synctest.Wait()
	for _, p := range cl.members[3].LogDirs()[0].Partitions {
		n += p.Bytes
	}
	return n
}

func TestThrottlesLimitSumOfAllPartitions(t *testing.T) {
	slow.Test(t)
	const rate = 1_000_000
	for name, configure := range map[string]func(*testBroker){
		"one follower": func(c *testBroker) {
			c.alter(ordersConfig, "follower.replication.throttled.replicas=0:3,1:3,2:3,3:3,4:3,5:3,6:3,7:3")
			c.alter(wire.ConfigResource{Type: wire.ConfigBroker, Name: "3"}, "follower.replication.throttled.rate=1000000")
		},
		"two leaders": func(c *testBroker) { c.alter(allBrokersConfig, "leader.replication.throttled.rate=500000") },
		"both": func(c *testBroker) {
			c.alter(ordersConfig, "follower.replication.throttled.replicas=*", "leader.replication.throttled.replicas=*")
			c.alter(allBrokersConfig, "leader.replication.throttled.rate=1000000", "follower.replication.throttled.rate=1000000")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				topic := cl.fillOrders()
				configure(cl.any())
				cl.addThird()
				const burst = 3 << 20 // the first piece of each leader, and one more when the other leader has finished
				for began := time.Now(); cl.bytesOnThird() < throttledBytes; time.Sleep(100 * time.Millisecond) {
					seconds := time.Since(began).Seconds()
					if copied := float64(cl.bytesOnThird()); copied > rate*seconds+burst || copied < rate*seconds-burst {
						t.Fatalf("bytes on broker 3 after %.1f s = %.0f, want about %d for each second", seconds, copied, rate)
					}
				}
				cl.inSync(topic, throttledPartitions, 2)
			})
		})
	}
}

func TestThrottleEndsWithItsRateAndSparesInSyncReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.fillOrders()
		cl.any().alter(ordersConfig, "follower.replication.throttled.replicas=*", "leader.replication.throttled.replicas=*")
		cl.any().alter(allBrokersConfig, "follower.replication.throttled.rate=1")
		cl.addThird()
		time.Sleep(5 * time.Second)
		if copied := cl.bytesOnThird(); copied > 2<<20 {
			t.Fatalf("bytes on broker 3 with a rate of 1 = %d, want at most one piece from each leader", copied)
		}
		cl.any().alter(allBrokersConfig, "follower.replication.throttled.rate=9223372036854775807")
		if copied := cl.bytesOnThird(); copied < throttledBytes {
			t.Fatalf("bytes on broker 3 after the rate was lifted = %d, want %d", copied, throttledBytes)
		}
		cl.inSync(topic, throttledPartitions, 2)

		// While the links are full, the in-sync replicas fall behind. The leaders must then read their logs without a throttle.
		cl.any().alter(allBrokersConfig, "follower.replication.throttled.rate=1", "leader.replication.throttled.rate=1")
		cl.net.setFull(1, 3, true)
		var r replies
		for slot := range 8 {
			var b record.Builder
			b.Append(time.Now().UnixMilli(), nil, make([]byte, throttledBatchBytes), nil)
			cl.members[1].produce(&r, slot, topic, wire.AcksAll, b.Finish(wire.NoProducer, -1, -1))
		}
		synctest.Wait()
		r.none(t, 7)
		cl.net.setFull(1, 3, false)
		synctest.Wait()
		if reply := r.one(t, 7); reply.Err != nil {
			t.Errorf("produce to a partition whose listed replicas are in sync = %v, want no error", reply.Err)
		}
	})
}

// copyWhileGrowing calls begin, which must start to copy partition 0 of fillOrders from broker 1 to broker 3 at the given rate.
// It appends 1 MB per second meanwhile, and checks that the copy gains on the log end by the rate, no more and no less.
func (cl *cluster) copyWhileGrowing(topic wire.TopicID, rate float64, begin func()) {
	cl.t.Helper()
	appendTenth := func() {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, make([]byte, 100_000), nil)
		var r replies
		cl.members[1].produce(&r, 0, topic, wire.AcksAll, b.Finish(wire.NoProducer, -1, -1))
		synctest.Wait()
	}
	partitionOn := func(id wire.BrokerID) (size int64, exists bool) {
		for _, p := range cl.members[id].LogDirs()[0].Partitions {
			if p.Topic == "orders" && p.Partition == 0 {
				return p.Bytes, true
			}
		}
		return 0, false
	}
	for range 100 {
		appendTenth()
	}
	size, _ := partitionOn(1)
	begin()
	// The leader sends whole pieces. So it may owe one piece that new records have nearly paid for, and one that waits for the rate.
	const piece = 1<<20 + 100_000 // with the growth between two looks
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		appendTenth()
		seconds := time.Since(began).Seconds()
		led, exists := partitionOn(1)
		copied, _ := partitionOn(3)
		gained := float64(size)
		if exists {
			gained -= float64(led - copied)
		}
		if gained > rate*seconds+piece || gained < rate*seconds-2*piece {
			cl.t.Fatalf("after %.1f s, the copy has gained %.0f bytes on the log end, want about %.0f for each second", seconds, gained, rate)
		}
		if gained == float64(size) {
			return
		}
	}
}

func TestThrottledCopyCatchesUpWithLogThatGrowsFasterThanRate(t *testing.T) {
	slow.Test(t)
	for _, rate := range []string{"leader.replication.throttled.rate=500000", "follower.replication.throttled.rate=500000"} {
		t.Run(rate, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				topic := cl.createOrdersOn(1)
				cl.any().alter(ordersConfig, "follower.replication.throttled.replicas=*")
				cl.any().alter(allBrokersConfig, rate)
				cl.copyWhileGrowing(topic, 500_000, func() {
					move := wire.AlterReassignments{Partitions: []wire.Reassignment{{Topic: "orders", Replicas: []wire.BrokerID{1, 3}}}}
					if outcomes, err := cl.any().AlterReassignments(t.Context(), move); err != nil || outcomes[0].Err != nil {
						t.Fatalf("outcomes of the reassignment = %+v, %v; want no error", outcomes, err)
					}
				})
				cl.inSync(topic, 1, 2)
			})
		})
	}
}

func TestMoveGainsOnLogEndByLowerOfItsRateAndOperatorsRate(t *testing.T) {
	slow.Test(t)
	for name, rates := range map[string]struct{ move, operator int64 }{
		"own rate":        {500_000, metadata.Unthrottled},
		"lower own rate":  {500_000, 5_000_000},
		"operator's rate": {5_000_000, 500_000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				topic := cl.createOrdersOn(1)
				cl.any().alter(allBrokersConfig, "balance.mode=full", fmt.Sprint("leader.replication.throttled.rate=", rates.operator),
					fmt.Sprint("balance.bytes.per.second=", balance.Slots*rates.move)) // the planner would raise a rate below one slot
				cl.copyWhileGrowing(topic, 500_000, func() { cl.moveOrdersToThird(topic, rates.move) })
				cl.await("broker 3 has the only replica", func() bool {
					p, _ := cl.any().View().Partition(topic, 0)
					return slices.Equal(p.Replicas, []wire.BrokerID{3})
				})
			})
		})
	}
}

// moveOrdersToThird begins a move from broker 1 to broker 3, as the planner does.
func (cl *cluster) moveOrdersToThird(topic wire.TopicID, rate int64) {
	cl.t.Helper()
	c := cl.members[cl.any().View().Controller()]
	if _, err := controller.AskFor[metadata.ReleasedTopics](cl.t.Context(), c.client, metadata.ReleaseTopics{All: true}); err != nil {
		cl.t.Fatal(err)
	}
	synctest.Wait()
	image := c.sys.Image.Load()
	p, _ := image.Partition(topic, 0)
	begun, err := controller.AskFor[int](cl.t.Context(), c.client, metadata.ChangeMoves{Index: image.Index(), Begin: []balance.Move{{
		TopicPartition: wire.TopicPartition{Topic: topic}, Epoch: p.PartitionEpoch, Goal: balance.Shares,
		Target: []wire.BrokerID{3}, From: 1, To: 3, BytesPerSecond: rate,
	}}})
	if begun != 1 || err != nil {
		cl.t.Fatalf("moves begun = %d, %v; want 1", begun, err)
	}
}

// createOrdersOn creates the topic orders with one partition, which has the given replicas.
func (cl *cluster) createOrdersOn(replicas ...wire.BrokerID) wire.TopicID {
	cl.t.Helper()
	cl.awaitReady()
	topic := wire.NewTopic{Name: "orders", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{replicas}}
	created := cl.any().CreateTopics(cl.t.Context(), []wire.NewTopic{topic}, false)[0]
	if created.Err != nil {
		cl.t.Fatal(created.Err)
	}
	return created.ID
}
