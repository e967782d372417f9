package balance

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func hostsIn(racks ...string) []Host {
	hosts := make([]Host, len(racks))
	for i, rack := range racks {
		hosts[i] = Host{ID: wire.BrokerID(i + 1), Rack: rack, Usable: true}
	}
	return hosts
}

func TestPlaceTakesTurnsAndAvoidsFullAndUnusableBrokers(t *testing.T) {
	for name, c := range map[string]struct {
		racks          []string
		full, unusable []int // indexes
		factor         int
		want           [][]wire.BrokerID
	}{
		"turns":               {[]string{"", "", ""}, nil, nil, 2, [][]wire.BrokerID{{1, 2}, {2, 3}, {3, 1}, {1, 3}}},
		"racks":               {[]string{"a", "a", "b", "b"}, nil, nil, 2, [][]wire.BrokerID{{1, 3}, {3, 2}, {2, 4}, {4, 1}}},
		"full":                {[]string{"", "", ""}, []int{1}, nil, 2, [][]wire.BrokerID{{1, 3}, {3, 1}, {1, 3}, {3, 1}}},
		"full, then unusable": {[]string{"", "", ""}, []int{1}, []int{0}, 3, [][]wire.BrokerID{{3, 2, 1}, {3, 2, 1}, {3, 2, 1}, {3, 2, 1}}},
		"all full":            {[]string{"", ""}, []int{0, 1}, nil, 1, [][]wire.BrokerID{{1}, {2}, {1}, {2}}},
		"none usable":         {[]string{""}, nil, []int{0}, 1, nil},
		"too few":             {[]string{""}, nil, nil, 2, nil},
	} {
		hosts := hostsIn(c.racks...)
		for i := range hosts {
			hosts[i].Full, hosts[i].Usable = slices.Contains(c.full, i), !slices.Contains(c.unusable, i)
		}
		if got := Place(hosts, 0, 0, 4, c.factor); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: assignment = %v, want %v", name, got, c.want)
		}
	}
}

func TestChoosePrefersRoomThenRackThenFewReplicas(t *testing.T) {
	hosts := hostsIn("a", "b", "b", "a", "c")
	hosts[4].Full = true
	load := map[wire.BrokerID]int{2: 5, 3: 4, 4: 1}
	present := []Host{hosts[0]}
	for _, want := range []wire.BrokerID{3, 2, 4, 5, wire.NoBroker} {
		if got := Choose(hosts, present, load); got != want {
			t.Fatalf("choice = %d, want %d", got, want)
		}
		if want != wire.NoBroker {
			hosts[want-1].Usable = false
		}
	}
}

func TestSpreadEvensCountsAndMovesFewReplicas(t *testing.T) {
	for seed := range uint64(*seeds) {
		random := rand.New(rand.NewPCG(seed, 5))
		before, after := 1+random.IntN(5), 1+random.IntN(7)
		factor := 1 + random.IntN(min(before, 3))
		var partitions []Assignment
		for _, replicas := range Place(hostsIn(make([]string, before)...), 0, 0, before*(1+random.IntN(6)), factor) {
			partitions = append(partitions, Assignment{Replicas: replicas, Factor: factor})
		}
		counts, old, moved := make([]int, after), make([]int, max(before, after)), 0
		for i, target := range Spread(hostsIn(make([]string, after)...), partitions) {
			if len(slices.Compact(slices.Sorted(slices.Values(target)))) != min(factor, after) {
				t.Fatalf("seed %d: target = %v, want %d different brokers", seed, target, min(factor, after))
			}
			for _, id := range partitions[i].Replicas {
				old[id-1]++
			}
			for _, id := range target {
				if counts[id-1]++; !slices.Contains(partitions[i].Replicas, id) {
					moved++
				}
			}
		}
		necessary := 0
		for i, count := range counts {
			necessary += max(0, count-old[i])
		}
		if slices.Max(counts)-slices.Min(counts) > 1 || moved > necessary+necessary/5+1 {
			t.Errorf("seed %d: replicas = %v after %d moves from %v, want even counts after about %d", seed, counts, moved, old, necessary)
		}
	}
}

func TestSpreadEvensBytesAndKeepsRacksOfFewerReplicas(t *testing.T) {
	targets := Spread(hostsIn("", ""), []Assignment{{"t", on(1), 1, 9 * gib}, {"t", on(1), 1, 9 * gib}, {"t", on(2), 1, 0}, {"t", on(2), 1, 0}})
	if targets[0][0] == targets[1][0] || targets[2][0] == targets[3][0] {
		t.Errorf("targets = %v, want a large and a small partition on each broker", targets)
	}
	if got := Spread(hostsIn("a", "a", "b"), []Assignment{{"t", on(1, 2, 3), 2, 0}}); !slices.Equal(got[0], on(1, 3)) {
		t.Errorf("two of the replicas 1, 2, 3 = %v, want 1 and 3", got[0])
	}
}
