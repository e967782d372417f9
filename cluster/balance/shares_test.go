package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestFourthBrokerGetsItsShareOfMixedPartitions(t *testing.T) {
	slow.Test(t)
	for seed := range uint64(*seeds / 40) {
		factor := []int{3, 2, 1}[seed%3]
		t.Run(fmt.Sprintf("seed %d with %d replicas", seed, factor), func(t *testing.T) {
			w := newWorld(t, "", "", "")
			w.createMixed(rand.New(rand.NewPCG(seed, 1)), 1_000, factor)
			w.join("", 10*tib)
			w.Settings.BytesPerSecond *= 4 // fewer rounds
			w.finish()

			bytes, replicas, leaders := w.loads(w.Topics...)
			w.wantEven("bytes", bytes, 0)
			w.wantEven("replicas", replicas, 0)
			w.wantEven("leaders", leaders, 0)
			for _, topic := range w.Topics {
				_, replicas, leaders := w.loads(topic)
				w.wantEven("replicas of "+topic.Name, replicas, 2)
				w.wantEven("leaders of "+topic.Name, leaders, 2)
			}
			moves, copied := w.copies()
			ratio := float64(copied) / mean(bytes)
			t.Logf("%d copies with %.2f times the necessary bytes; %d changes of order", moves, ratio, len(w.begun)-moves)
			if ratio > 1.2 {
				t.Errorf("copied bytes = %.2f times the share of the new broker, want at most 1.2", ratio)
			}
			if !w.plan.Even {
				t.Errorf("last plan = %+v, want Even", w.plan)
			}
		})
	}
}

func TestFourthBrokerGetsItsShareOfEmptyAndInternalTopics(t *testing.T) {
	w := newWorld(t, "", "", "")
	w.create(50, 3, 0).Internal = true
	w.create(6, 3, 0)
	w.join("", 10*tib)
	w.foreign[diskID{4, 0}] = 8 * tib // empty logs may go to a disk that is 80 % full
	w.settled()
	for range 100 {
		internal := slices.DeleteFunc(slices.Clone(w.Moves), func(r Running) bool { return r.Topic != w.Topics[0].ID })
		if len(internal) > 0 && len(w.Moves) > 1 {
			t.Fatalf("running moves = %+v, want a move of an internal topic to run alone", w.Moves)
		}
		w.pass(10 * time.Second)
		w.round()
	}
	if w.begun[0].Name != "topic1" {
		t.Errorf("first move = %+v, want one of the ordinary topic", w.begun[0])
	}
	for _, topic := range w.Topics {
		_, replicas, leaders := w.loads(topic)
		w.wantEven("replicas of "+topic.Name, replicas, 0.5)
		w.wantEven("leaders of "+topic.Name, leaders, 0.5)
	}
}

func TestDoubledClusterIsEvenWithoutWaitingForRests(t *testing.T) {
	w := newWorld(t, "", "", "")
	w.create(24, 3, 100*mib)
	for range 3 {
		w.join("", 10*tib)
	}
	w.run(30 * time.Minute)
	_, replicas, _ := w.loads(w.Topics...)
	w.wantEven("replicas", replicas, 0)
	if moves, _ := w.copies(); moves != 36 {
		t.Errorf("copies = %d, want 36", moves)
	}
}

func TestSteadyLoadMovesNothing(t *testing.T) {
	for name, c := range map[string]struct{ partitions, factor int }{"many partitions": {120, 3}, "one partition too many": {5, 1}} {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			w := newWorld(t, "", "", "", "")
			w.create(c.partitions, c.factor, 10*gib)
			for range 24 * 6 { // logs grow, and retention deletes a segment at a time
				for p := range w.all {
					p.Bytes = 10*gib + random.Int64N(gib)
				}
				w.round()
				w.pass(10 * time.Minute)
			}
			w.wantNoMove()
		})
	}
}

func TestSharesBeginAtTenPercentAndEndAtFive(t *testing.T) {
	cluster := func(first, second int) *world {
		w := newWorld(t, "", "")
		w.place(0, append(slices.Repeat([][]wire.BrokerID{on(1)}, first), slices.Repeat([][]wire.BrokerID{on(2)}, second)...)...)
		w.finish()
		return w
	}
	cluster(109, 91).wantNoMove()
	cluster(3, 1).wantNoMove() // less than two replicas
	w := cluster(110, 90)
	if _, replicas, _ := w.loads(w.Topics...); replicas[0] != 104 {
		t.Errorf("replicas = %v, want 104 and 96", replicas)
	}
}

func TestSharesOfBytesBeginAtOneGiB(t *testing.T) {
	for bytes, want := range map[int64]bool{100 * mib: false, 300 * mib: true} {
		w := newWorld(t, "", "")
		w.place(bytes, slices.Repeat([][]wire.BrokerID{on(1)}, 10)...)
		w.place(0, slices.Repeat([][]wire.BrokerID{on(2)}, 10)...)
		w.finish()
		if moved := len(w.begun) > 0; moved != want {
			t.Errorf("moves with 10 logs of %d MiB on one broker = %t, want %t", bytes/mib, moved, want)
		}
	}
}

func TestRollingRestartMovesNothing(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a", "b", "c")
	w.create(60, 3, gib)
	w.finish()
	w.begun = nil
	for id := range wire.BrokerID(6) {
		w.stop(id+1, false)
		w.run(20 * time.Minute)
		w.wantBlocker(BlockedBySettle, fmt.Sprintf("broker %d is down", id+1))
		w.start(id + 1)
		w.run(7 * time.Minute)
	}
	w.wantNoMove()
}

func TestSharesWaitUntilAllBrokersAreSteady(t *testing.T) {
	for name, c := range map[string]struct {
		disturb func(*world)
		words   string
	}{
		"restart between two rounds": {func(w *world) { w.start(2) }, "broker 2 steady"},
		"larger disk":                {func(w *world) { w.broker(3).Disks[0].SizeBytes *= 2 }, "broker 3 steady"},
		"broker down":                {func(w *world) { w.stop(2, false) }, "broker 2 is down"},
		"old report":                 {func(w *world) { w.silent[3], w.broker(3).ReportedAt = true, w.now.Add(-reportLifetime) }, "broker 3 has not reported"},
		"lagging replica":            {func(w *world) { w.Topics[0].Partitions[0].ISR = 3 }, "topic0-0 on broker 3 is not in sync"},
		"new controller":             {func(w *world) { w.planner = Planner{} }, "steady"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "", "")
			w.create(12, 3, gib)
			w.join("", 10*tib)
			w.run(5 * time.Minute)
			c.disturb(w)
			w.round()
			w.wantNoMove()
			w.wantBlocker(BlockedBySettle, c.words)
			if len(w.plan.Next) == 0 || w.plan.Even {
				t.Errorf("plan = %+v, want next moves, and not Even", w.plan)
			}
		})
	}
}

func TestMovedReplicaRestsForAnHour(t *testing.T) {
	w := newWorld(t, "", "")
	w.place(gib, on(1), on(1), on(1), on(1))
	w.run(10 * time.Minute)
	for p := range w.all {
		if p.Replicas[0] == 2 {
			p.Bytes = 100 * gib
		}
	}
	w.begun = nil
	w.run(50 * time.Minute)
	w.wantNoMove()
	w.wantBlocker(BlockedByRest, "moved recently")
	w.run(10 * time.Minute)
	if len(w.begun) == 0 || w.begun[0].From != 2 {
		t.Errorf("moves after the rest = %+v, want one from broker 2", w.begun)
	}
}

func TestSharesFollowCapacityAndRacks(t *testing.T) {
	for name, c := range map[string]struct {
		racks           []string
		sizes           []int64
		factor          int
		bytes, replicas []int64 // shares of 120 partitions of 1 GiB
	}{
		"capacity":                  {[]string{"", "", ""}, []int64{2, 1, 1}, 1, []int64{60, 30, 30}, []int64{40, 40, 40}},
		"one replica on a broker":   {[]string{"", "", ""}, []int64{9, 1, 1}, 2, []int64{120, 60, 60}, []int64{80, 80, 80}},
		"as many racks as replicas": {[]string{"a", "b", "c", "a"}, []int64{1, 1, 1, 1}, 3, []int64{60, 120, 120, 60}, []int64{60, 120, 120, 60}},
		"one replica in a rack":     {[]string{"a", "a", "a", "b", "c"}, []int64{1, 1, 1, 1, 1}, 2, []int64{40, 40, 40, 60, 60}, []int64{40, 40, 40, 60, 60}},
		"a replica in every rack":   {[]string{"a", "a", "a", "b"}, []int64{1, 1, 1, 1}, 3, []int64{80, 80, 80, 120}, []int64{80, 80, 80, 120}},
	} {
		w := newWorld(t)
		for i, rack := range c.racks {
			w.join(rack, c.sizes[i]*tib)
		}
		w.create(120, c.factor, gib)
		for i, s := range w.round().Shares {
			if (s.BytesShare+gib/2)/gib != c.bytes[i] || int64(s.ReplicasShare) != c.replicas[i] {
				t.Errorf("%s: share = %+v, want %d GiB and %d replicas", name, s, c.bytes[i], c.replicas[i])
			}
		}
	}
}

func TestNewBrokerTakesOnlyFromItsRackIfEachRackHasOneReplica(t *testing.T) {
	w := newWorld(t, "a", "b", "c")
	w.create(40, 3, gib)
	w.join("a", 10*tib)
	w.finish()
	if _, replicas, _ := w.loads(w.Topics...); !slices.Equal(replicas, []float64{20, 40, 40, 20}) {
		t.Errorf("replicas = %v, want 20, 40, 40, 20", replicas)
	}
}

func TestPartitionInOneRackIsSpread(t *testing.T) {
	w := newWorld(t, "a", "a", "a", "b", "c")
	w.place(gib, on(1, 2, 3))
	w.finish()
	if got := w.Topics[0].Partitions[0].Replicas; w.racksOf(got) != 3 || !slices.Equal(goalsOf(w.begun), []Goal{Racks}) {
		t.Errorf("replicas = %v after %+v, want three racks", got, w.begun)
	}
}

func TestLeadersAreEvenedInEachTopicWithoutCopies(t *testing.T) {
	w := newWorld(t, "", "", "")
	w.place(gib, slices.Repeat([][]wire.BrokerID{on(1, 2, 3)}, 9)...)
	w.place(gib, slices.Repeat([][]wire.BrokerID{on(2, 1, 3)}, 9)...)
	for range 6 {
		w.place(gib, on(1, 2, 3))
	}
	w.finish()
	for _, topics := range [][]Topic{w.Topics[:1], w.Topics[1:2], w.Topics} {
		_, _, leaders := w.loads(topics...)
		w.wantEven("leaders", leaders, 0)
	}
	if moves, _ := w.copies(); moves > 0 {
		t.Errorf("copies = %d, want none", moves)
	}
}

func TestCordonedBrokerKeepsItsReplicasAndGetsNone(t *testing.T) {
	w := newWorld(t, "", "")
	w.create(20, 1, gib)
	w.join("", 10*tib)
	w.join("", 10*tib)
	w.broker(1).Directories[0].Cordoned, w.broker(4).Directories[0].Cordoned = true, true
	w.finish()
	if _, replicas, _ := w.loads(w.Topics...); !slices.Equal(replicas, []float64{10, 5, 5, 0}) || !w.plan.Even {
		t.Errorf("replicas = %v and Even = %t, want 10, 5, 5, 0 and true", replicas, w.plan.Even)
	}
}
