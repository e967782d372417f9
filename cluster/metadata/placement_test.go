package metadata

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

// spreadOf returns the difference between the largest and the smallest count of the given brokers.
func spreadOf(counts map[wire.BrokerID]int, brokers []wire.BrokerID) int {
	least, most := counts[brokers[0]], counts[brokers[0]]
	for _, id := range brokers {
		least, most = min(least, counts[id]), max(most, counts[id])
	}
	return most - least
}

// If all racks have the same size, a broker leads at most one partition more than any other broker. The brokers' numbers of
// replicas differ by at most the replication factor. A rack has two replicas of a partition only if every rack has at least one.
func TestLeadersAndReplicasAreSpreadEvenly(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		racks := rapid.IntRange(1, 4).Draw(rt, "racks")
		brokers := racks * rapid.IntRange(1, 4).Draw(rt, "brokers in each")
		factor := rapid.IntRange(1, min(brokers, 5)).Draw(rt, "factor")
		partitions := rapid.IntRange(1, 200).Draw(rt, "partitions")
		c := newCluster(t, 0)
		all := make(ids, brokers)
		for i := range all {
			all[i] = wire.BrokerID(i + 1)
			r := registration(all[i], 1)
			r.Rack = string(rune('a' + i%racks))
			c.do(r)
		}
		for range rapid.IntRange(0, 3).Draw(rt, "topics before") { // their number selects the leader of partition 0 of topic t
			c.mustCreate(string(rune('a'+c.topics)), 1, 1)
		}
		id := c.mustCreate("t", int32(partitions), int16(factor))
		leaders, replicas := map[wire.BrokerID]int{}, map[wire.BrokerID]int{}
		for n := range int32(partitions) {
			p := c.partition(id, n)
			leaders[p.Leader]++
			inRack := map[string]int{}
			for _, b := range p.Replicas {
				replicas[b]++
				r, _ := c.img.Registration(b)
				inRack[r.Rack]++
			}
			if p.Leader != p.Replicas[0] || len(p.Replicas) != factor || len(inRack) != min(racks, factor) {
				rt.Fatalf("partition %d = %+v with %v replicas by rack, want %d replicas in %d racks, led by the first replica", n, p, inRack, factor, min(racks, factor))
			}
		}
		if d := spreadOf(leaders, all); d > 1 {
			rt.Fatalf("leaders by broker = %v, want a difference of at most 1", leaders)
		}
		if d := spreadOf(replicas, all); d > factor {
			rt.Fatalf("replicas by broker = %v, want a difference of at most %d", replicas, factor)
		}
	})
}

// For each new topic, the next broker leads partition 0. Otherwise the same brokers would have the partitions of all small topics.
func TestSmallTopicsBeginAtDifferentBrokers(t *testing.T) {
	c := newCluster(t, 5)
	leaders := map[wire.BrokerID]int{}
	for n := range 20 {
		leaders[c.partition(c.mustCreate(string(rune('a'+n)), 1, 3), 0).Leader]++
	}
	if spreadOf(leaders, ids{1, 2, 3, 4, 5}) > 0 {
		t.Errorf("leaders of 20 topics by broker = %v, want 4 each", leaders)
	}
}

func TestThreeReplicasAreTheDefaultWithThreeBrokers(t *testing.T) {
	for brokers, want := range map[int]int{1: 1, 2: 2, 3: 3, 7: 3} {
		c := newCluster(t, brokers)
		id := c.mustCreate("t", 1, -1)
		minISR := 1
		if want >= 3 {
			minISR = 2
		}
		if p, got := c.partition(id, 0), c.img.MinISR(id, 0); len(p.Replicas) != want || got != minISR {
			t.Errorf("with %d brokers, replicas = %v and min.insync.replicas = %d, want %d replicas and %d", brokers, p.Replicas, got, want, minISR)
		}
	}
}

func TestNewTopicsCountFencedBrokersButNoneThatLeaves(t *testing.T) {
	gone := func(c *cluster) { c.mark(3, func(m *BrokerMarked) { m.Gone = true }) }
	for name, tc := range map[string]struct {
		brokers int
		prepare func(c *cluster) // after broker 3 was fenced
		want    ids
	}{
		"fenced":        {3, func(*cluster) {}, ids{1, 2, 3}},
		"shutting down": {3, func(c *cluster) { c.change(3, false, true, "") }, ids{1, 2, 3}},
		"gone":          {3, gone, ids{1, 2}},
		"cordoned":      {3, func(c *cluster) { c.mark(3, func(m *BrokerMarked) { m.Directories[0].Cordoned = true }) }, ids{1, 2}},
		"being removed": {3, func(c *cluster) {
			c.write([]Record{&BrokerChanged{Broker: 3, Epoch: c.img.broker(3).Epoch, Draining: true}})
		}, ids{1, 2}},
		"all disks gone": {3, func(c *cluster) {
			b := c.img.broker(3)
			c.write([]Record{&DirectoriesFailed{Broker: 3, Epoch: b.Epoch, Directories: []DirectoryID{b.Directories[0].ID}}})
			c.mark(3, func(m *BrokerMarked) { m.Directories[0].Gone = true })
		}, ids{1, 2}},
		"one gone, one fenced": {4, func(c *cluster) {
			gone(c)
			c.fence(true, 4)
		}, ids{1, 2, 4}},
	} {
		for way, create := range waysToCreate {
			t.Run(name+"/"+way, func(t *testing.T) {
				c := newCluster(t, tc.brokers)
				c.fence(true, 3)
				tc.prepare(c)
				if got := slices.Sorted(slices.Values(c.partition(create(c), 0).Replicas)); !slices.Equal(got, tc.want) {
					t.Errorf("replicas = %v, want %v", got, tc.want)
				}
			})
		}
	}
}

func TestNewTopicKeepsAConfiguredMinISR(t *testing.T) {
	c := newCluster(t, 3)
	if id := c.mustCreate("own", 1, 3, "min.insync.replicas", "1"); c.img.MinISR(id, 0) != 1 {
		t.Errorf("min.insync.replicas = %d for a topic that was created with the value 1, want 1", c.img.MinISR(id, 0))
	}
	if err := c.alter(allBrokers, false, set("min.insync.replicas", "3")); err != nil {
		t.Fatal(err)
	}
	if id := c.mustCreate("cluster", 1, 3); c.img.MinISR(id, 0) != 3 {
		t.Errorf("min.insync.replicas = %d for a new topic after the key was set to 3 for all brokers, want 3",
			c.img.MinISR(id, 0))
	}
}
