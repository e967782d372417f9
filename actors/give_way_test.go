package actors

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// crowded is a cluster of three brokers with the topic "orders". Partition 0 is on broker 1, and has 20 MB: five seconds at the minimum
// rate of background work. Partition 1 is on broker 1, and partition 2 on broker 2.
type crowded struct {
	*cluster
	topic wire.TopicID
}

func startCrowded(t *testing.T, replicas ...wire.BrokerID) crowded {
	c := crowded{cluster: startBackedUp(t, "production", 3, objectstest.NewMemory(), "backup.url", "s3://backups")}
	topic := wire.NewTopic{Name: "orders", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1}, {1}, {2}}}
	created := c.any().CreateTopics(t.Context(), []wire.NewTopic{topic}, false)[0]
	if c.topic = created.ID; created.Err != nil {
		t.Fatal(created.Err)
	}
	c.reassignFirst(replicas...)
	return c
}

func (c crowded) write(partition int32, batches, bytes int) {
	done := make(produceDone, batches)
	for range batches {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, make([]byte, bytes), nil)
		c.memberOrAny(wire.BrokerID(max(1, partition))).Produce(&wire.Produce{
			Topic: c.topic, Partition: partition, Acks: wire.AcksLeader, Deadline: time.Now().Add(time.Minute),
			Batches: b.Finish(wire.NoProducer, -1, -1), Done: done,
		})
	}
	for range batches {
		if reply := <-done; reply.Err != nil {
			c.t.Errorf("produce to partition %d = %v, want no error", partition, reply.Err)
		}
	}
}

// reassignFirst changes the replicas of partition 0, and waits until they are in sync.
func (c crowded) reassignFirst(replicas ...wire.BrokerID) {
	moves := wire.AlterReassignments{Partitions: []wire.Reassignment{{Topic: "orders", Replicas: replicas}}}
	if outcomes, err := c.any().AlterReassignments(c.t.Context(), moves); err != nil || outcomes[0].Err != nil {
		c.t.Fatalf("outcomes of the reassignment = %+v, %v; want no error", outcomes, err)
	}
	c.awaitInSync(replicas[len(replicas)-1])
}

func (c crowded) awaitInSync(id wire.BrokerID) {
	c.awaitAtMost(10*time.Second, "the replica is in sync", func() bool {
		state, _ := c.any().View().Partition(c.topic, 0)
		return slices.Contains(state.ISR, id)
	})
}

// timeOf returns the duration of some work, while each partition in the map gets batches of this size 40 times a second. Before the
// work, the batches are tiny, and syncs are faster.
func (c crowded) timeOf(work func(), load map[int32]int) time.Duration {
	ctx, cancel := context.WithCancel(c.t.Context())
	began := time.Now().Add(2 * time.Second)
	var producers sync.WaitGroup
	defer producers.Wait()
	defer cancel()
	for partition, bytes := range load {
		producers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(25 * time.Millisecond) {
				if time.Now().Before(began) {
					c.write(partition, 1, 1)
				} else {
					c.write(partition, 1, bytes)
				}
			}
		})
	}
	time.Sleep(time.Until(began))
	for _, b := range c.members {
		b.disk.Slow("/data", 10*time.Millisecond)
	}
	work()
	return time.Since(began)
}

func TestBackgroundWorkGivesWayButKeepsMinimumRate(t *testing.T) {
	slow.Test(t)
	move, backUp := func(c crowded) { c.reassignFirst(1, 2) }, func(c crowded) { c.backUp() }
	for name, test := range map[string]struct {
		work        func(crowded)
		load        map[int32]int
		least, most float64 // seconds
	}{
		"move without producers":            {move, nil, 0, 0.5},
		"move with producers at the source": {move, map[int32]int{1: 10}, 4, 6},
		"move with producers at the target": {move, map[int32]int{2: 10}, 2, 6},
		"move of a partition with 10 MB/s":  {move, map[int32]int{0: 250_000, 2: 10}, 4, 7},
		"backup without producers":          {backUp, nil, 0, 1},
		"backup with producers":             {backUp, map[int32]int{1: 10}, 4, 6},
		"backup beside 10 MB/s":             {backUp, map[int32]int{1: 250_000}, 1, 2.5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCrowded(t, 1)
				defer c.end()
				c.write(0, 80, 250_000)
				if took := c.timeOf(func() { test.work(c) }, test.load).Seconds(); took < test.least || took > test.most {
					t.Errorf("duration = %.1f s, want %v to %v s", took, test.least, test.most)
				}
			})
		})
	}
}

func TestCopyThatRestoresRedundancyDoesNotGiveWay(t *testing.T) {
	slow.Test(t)
	for name, work := range map[string]func(crowded){
		"the replica returns":     func(c crowded) { c.start(3); c.awaitInSync(3) },
		"the replica is replaced": func(c crowded) { c.reassignFirst(1, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCrowded(t, 1, 3)
				defer c.end()
				c.kill(3)
				time.Sleep(20 * time.Second)
				c.write(0, 80, 250_000)
				if took := c.timeOf(func() { work(c) }, map[int32]int{1: 10, 2: 10}); took > 2*time.Second {
					t.Errorf("duration = %v, want at most 2 s", took)
				}
			})
		})
	}
}

func TestMoveBetweenDirectoriesGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithMegabyte(t)
		defer c.end()
		c.moveTo("/b")
		time.Sleep(100 * time.Millisecond)
		c.expectPlaces("/a", "/b")
		time.Sleep(200 * time.Millisecond)
		c.expectPlaces("/b", "")

		time.Sleep(time.Second) // without producers
		c.moveTo("/a")
		time.Sleep(100 * time.Millisecond)
		c.expectPlaces("/a", "")
	})
}
