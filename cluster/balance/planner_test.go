package balance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

var seeds = flag.Int("balance.seeds", 120, "number of random clusters")

// joinedWorld returns a cluster of three brokers that a fourth one has just joined.
func joinedWorld(t *testing.T, partitions int, bytes int64) *world {
	w := newWorld(t, "", "", "")
	w.create(partitions, 3, bytes)
	w.join("", 10*tib)
	return w
}

func TestEveryModeShowsNextMovesButOnlyFullEvensShares(t *testing.T) {
	for _, mode := range []Mode{ModeOff, ModeRepair} {
		w := joinedWorld(t, 12, gib)
		w.Settings.Mode = mode
		w.finish()
		w.wantNoMove()
		w.wantBlocker(BlockedByMode, "balance.mode is "+mode.String())
		if len(w.plan.Next) < 9 || !strings.HasPrefix(w.plan.Next[0].Reason, "broker 4 has less than its share") {
			t.Errorf("next moves in mode %s = %+v, want 9 or more, to broker 4", mode, w.plan.Next)
		}
	}
}

func TestPinnedTopicStaysUntilItIsReleased(t *testing.T) {
	w := joinedWorld(t, 12, gib)
	w.Topics[0].Pinned = true
	w.run(10 * time.Minute)
	w.wantNoMove()
	w.wantBlocker(BlockedByPin, "topic topic0")
	w.Topics[0].Pinned = false
	if len(w.round().Begin) == 0 {
		t.Error("no move begins after the release")
	}
}

func TestGoalsWaitForAnHourAfterReassignmentByClient(t *testing.T) {
	w := joinedWorld(t, 12, gib)
	w.ClientMovedAt = w.now
	w.run(time.Hour)
	w.wantNoMove()
	w.wantBlocker(BlockedByClient, "a client has reassigned")
	if len(w.round().Begin) == 0 {
		t.Error("no move begins after the hour")
	}
}

func TestMovesOfOneBrokerShareItsRate(t *testing.T) {
	for name, c := range map[string]struct {
		partitions   int
		bytes        int64
		moves        int
		lowest, most int64 // rate of a move
	}{
		"large partitions":      {40, gib, Slots, testRate / Slots, testRate / Slots},
		"many small partitions": {1_000, 0, 16, testRate / 16, testRate / 16},
		"some small partitions": {12, 0, 9, testRate / 10, testRate / 9},
	} {
		w := joinedWorld(t, c.partitions, c.bytes)
		w.settled()
		w.planner = Planner{} // a new controller counts the running moves
		w.frozen = true
		if w.settled(); len(w.begun) != c.moves {
			t.Errorf("%s: moves = %d, want %d", name, len(w.begun), c.moves)
		}
		for _, m := range w.begun {
			if m.BytesPerSecond < c.lowest || m.BytesPerSecond > c.most {
				t.Fatalf("%s: rate = %d, want %d to %d", name, m.BytesPerSecond, c.lowest, c.most)
			}
		}
	}
}

func TestLastMovesOfDrainGetRateThatOthersHaveLeft(t *testing.T) {
	const throttle = 400_000
	w := joinedWorld(t, 1_000, 0)
	w.broker(1).Draining, w.broker(1).DrainBytesPerSecond = true, throttle
	if w.round(); len(w.Moves) != poolUnits || w.Moves[0].BytesPerSecond != throttle/poolUnits {
		t.Fatalf("%d moves at %d bytes per second, want %d that share %d", len(w.Moves), w.Moves[0].BytesPerSecond, poolUnits, throttle)
	}
	w.Moves = w.Moves[:10]
	for i := range w.Topics[0].Partitions { // all other partitions have left the broker
		if !slices.ContainsFunc(w.Moves, func(r Running) bool { return r.Partition == int32(i) }) {
			w.Topics[0].Partitions[i] = Partition{Replicas: on(2, 3, 4), Directories: []uint8{1, 1, 1}, Leader: 2, ISR: 0b111}
		}
	}
	if w.round(); len(w.plan.Faster) != 10 || w.Moves[0].BytesPerSecond != throttle/10 {
		t.Errorf("%d moves are faster, at %d bytes per second; want 10 that share %d", len(w.plan.Faster), w.Moves[0].BytesPerSecond, throttle)
	}
	if w.round(); len(w.plan.Faster) > 0 {
		t.Errorf("faster moves of the next round = %+v, want none", w.plan.Faster)
	}
}

func TestMovesOfDrainAreCanceledIfBrokerStays(t *testing.T) {
	w := joinedWorld(t, 12, 10*gib)
	w.broker(1).Draining = true
	begun := len(w.round().Begin)
	w.broker(1).Draining = false
	if w.round(); begun == 0 || len(w.canceled) != begun || w.canceled[0].Reason != "broker 1 stays in the cluster" {
		t.Errorf("canceled = %+v, want all %d moves, because the broker stays", w.canceled, begun)
	}
}

func TestClusterIsNotEvenWhileRepairWaits(t *testing.T) {
	for words, fail := range map[string]func(*world){
		"broker 3 is down: unless it returns":    func(w *world) { w.stop(3, false) },
		"more than a third of the brokers":       func(w *world) { w.stop(3, false); w.stop(4, false) },
		"a log directory of broker 3 is offline": func(w *world) { w.broker(3).Directories[0].Offline = true },
	} {
		w := joinedWorld(t, 12, gib)
		w.finish()
		fail(w)
		w.broker(3).GoneIn = time.Minute
		if plan := w.round(); plan.Even || (plan.Blockers[0].Wait == time.Minute) != w.broker(4).Usable {
			t.Errorf("even = %t, blockers = %+v; want false, and a minute to wait unless there is an outage", plan.Even, plan.Blockers)
		}
		w.wantBlocker(BlockedBySettle, words)
		if w.Settings.Mode = ModeOff; !w.round().Even {
			t.Errorf("%s: the cluster is not even in the mode off, in which no repair will come", words)
		}
	}
}

func TestPlannerCancelsItsMove(t *testing.T) {
	for reason, change := range map[string]func(*world){
		"broker 4 is gone":                                         func(w *world) { w.stop(4, true) },
		"broker 4 is being removed":                                func(w *world) { w.broker(4).Draining = true },
		"a log directory of broker 4 is gone":                      func(w *world) { w.broker(4).Directories[0] = Directory{Offline: true, Gone: true} },
		"balance.mode is repair":                                   func(w *world) { w.Settings.Mode = ModeRepair },
		"the disk of broker 4 no longer has room":                  func(w *world) { w.foreign[diskID{4, 0}] = 9 * tib },
		"the copy ends sooner if it begins again at a higher rate": func(w *world) { w.Moves[0].BytesPerSecond /= slotUnits },
		"another replica of the partition needs a repair first":    func(w *world) { w.stop(w.begun[0].Target[(slices.Index(w.begun[0].Target, 4)+1)%3], true) },
		"the copy has made no progress for an hour": func(w *world) {
			w.frozen = true
			w.run(abandonTime)
			w.wantBlocker(BlockedByStall, "to broker 4 has made no progress")
		},
	} {
		w := joinedWorld(t, 12, 10*gib)
		w.settled()
		w.round()
		change(w)
		if w.round(); !slices.ContainsFunc(w.canceled, func(c Cancel) bool { return c.Reason == reason }) {
			t.Errorf("canceled = %+v, want a move with the reason %q", w.canceled, reason)
		}
	}
}

func TestRepairIsCanceledOnceOldReplicaIsInSync(t *testing.T) {
	w := joinedWorld(t, 1, 10*gib)
	w.stop(3, true)
	w.round()
	w.broker(3).Usable, w.broker(3).Gone = true, false
	if w.round(); len(w.canceled) > 0 {
		t.Fatalf("canceled while broker 3 still lags = %+v, want nothing", w.canceled)
	}
	w.elect()
	if w.round(); len(w.canceled) != 1 {
		t.Errorf("canceled = %+v, want the repair", w.canceled)
	}
}

func TestMoveIsNotCanceledWhileOnlyNewReplicaIsInSync(t *testing.T) {
	w := joinedWorld(t, 12, 10*gib)
	p := w.partition(w.settled().Begin[0].TopicPartition)
	p.ISR, p.Leader, w.broker(4).Draining = p.Adding, 4, true
	if w.round(); len(w.canceled) != Slots-1 || !p.reassigning() {
		t.Errorf("canceled = %+v, want all moves but the first", w.canceled)
	}
}

func TestMoveIsNotCanceledOnceNewReplicaIsInSync(t *testing.T) {
	w := joinedWorld(t, 12, 10*gib)
	p := w.partition(w.settled().Begin[0].TopicPartition)
	p.ISR, w.broker(4).Draining = p.ISR|p.Adding, true
	if w.round(); len(w.canceled) != Slots-1 {
		t.Errorf("canceled = %+v, want all moves but the first", w.canceled)
	}
}

func TestRepairTakesSlotOfMoveForShares(t *testing.T) {
	w := newWorld(t, "", "", "")
	w.place(100*gib, slices.Repeat([][]wire.BrokerID{on(1)}, 12)...)
	w.place(gib, on(1, 3)).Pinned = true
	w.broker(3).Directories[0].Cordoned = true
	w.settled()
	w.stop(3, true)
	w.round()
	if moves := w.round().Begin; len(w.canceled) != 1 || len(moves) != 1 || moves[0].Goal != Repair {
		t.Errorf("canceled = %+v and begun = %+v, want one move and the repair", w.canceled, moves)
	}
}

// randomWorld returns a small cluster with random racks, disks, placements and troubles.
func randomWorld(t *testing.T, seed uint64) *world {
	random := rand.New(rand.NewPCG(seed, 3))
	w := newWorld(t)
	brokers, racks := 2+random.IntN(8), 1+random.IntN(4)
	for range brokers {
		sizes := []int64{100 * gib, 200 * gib, 400 * gib}
		w.join(fmt.Sprint(random.IntN(racks)), sizes[random.IntN(2):][:1+random.IntN(2)]...)
	}
	for range 1 + random.IntN(6) {
		factor, size := 1+random.IntN(min(brokers, 4)), random.Int64N(8*gib)*int64(random.IntN(2))
		crowd := factor + random.IntN(brokers-factor+1) // the topic is on the first brokers
		var assignment [][]wire.BrokerID
		for range 1 + random.IntN(16) {
			var replicas []wire.BrokerID
			for _, i := range random.Perm(crowd)[:factor] {
				replicas = append(replicas, wire.BrokerID(i+1))
			}
			assignment = append(assignment, replicas)
		}
		topic := w.place(0, assignment...)
		topic.Pinned, topic.Internal = random.IntN(8) == 0, random.IntN(8) == 0
		for i := range topic.Partitions {
			topic.Partitions[i].Bytes = random.Int64N(size + 1)
		}
	}
	for i := range w.Brokers {
		switch b := &w.Brokers[i]; random.IntN(16) {
		case 0:
			w.stop(b.ID, true)
		case 1:
			b.Draining = true
		case 2:
			b.Directories[0].Cordoned = true
		case 3, 4:
			w.foreign[diskID{b.ID, 0}] = b.Disks[0].SizeBytes * (50 + random.Int64N(40)) / 100
		case 5:
			if len(b.Directories) > 1 {
				b.Directories[0].Offline, b.Directories[0].Gone = true, true
			}
		}
	}
	w.elect()
	return w
}

// The world checks each move: it keeps the copies and racks, respects pins, and fills no disk beyond its limit.
func TestMovesEndAndNoStateReturnsInRandomClusters(t *testing.T) {
	goals := map[Goal]bool{}
	for seed := range uint64(*seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := randomWorld(t, seed)
			w.Settings.Settle = 0 // and so no rests, which would hide a cycle
			last := w.placement()
			seen := map[string]bool{last: true}
			for idle := 0; idle < 3; w.pass(2 * time.Minute) {
				w.round()
				if idle++; len(w.Moves) > 0 {
					idle = 0
				}
				if now := w.placement(); now != last {
					if seen[now] || len(seen) > 1_000 {
						t.Fatalf("a state returns, or the moves do not end: %+v", w.plan)
					}
					seen[now], last, idle = true, now, 0
				}
			}
			outage := slices.ContainsFunc(w.plan.Blockers, func(b Blocker) bool { return b.Kind == BlockedByOutage })
			// A repair can become possible once other moves have made room.
			w.canceled = slices.DeleteFunc(w.canceled, func(c Cancel) bool { return c.Reason == "a repair needs its slot" })
			if len(w.plan.Next) > 0 && !outage || len(w.canceled) > 0 {
				t.Errorf("next = %v and canceled = %v, want no move left or canceled", w.plan.Next, w.canceled)
			}
			for _, m := range w.begun {
				goals[m.Goal] = true
			}
		})
	}
	if len(goals) != int(Leaders) {
		t.Errorf("goals with moves = %v, want all", goals)
	}
}

func TestPlanIsDeterministicAndLeavesItsInputAlone(t *testing.T) {
	for seed := range uint64(20) {
		a, b := randomWorld(t, seed), randomWorld(t, seed)
		a.Settings.Settle, b.Settings.Settle = 0, 0
		a.report()
		b.report()
		first := a.planner.Plan(&a.Cluster, a.now)
		if !reflect.DeepEqual(a.Cluster, b.Cluster) {
			t.Fatalf("seed %d: the planner has changed its input", seed)
		}
		if second := b.planner.Plan(&b.Cluster, b.now); !reflect.DeepEqual(first, second) {
			t.Fatalf("seed %d: plans for the same cluster = %+v and %+v", seed, first, second)
		}
	}
}

func TestPlannerAcceptsIncompleteInput(t *testing.T) {
	now := time.Unix(1e9, 0)
	c := &Cluster{
		Settings: Settings{Mode: ModeFull},
		Brokers:  []Broker{{ID: 1, Usable: true, ReportedAt: now}, {ID: 1 << 30, Usable: true, ReportedAt: now}},
		Topics:   []Topic{{Partitions: []Partition{{Replicas: on(1, 7), Leader: 1, ISR: 1}, {Leader: wire.NoBroker}}}},
		Moves:    []Running{{TopicPartition: wire.TopicPartition{Partition: 9}}, {}},
	}
	if moves := new(Planner).Plan(c, now).Begin; len(moves) != 1 || !slices.Equal(moves[0].Target, on(1, 1<<30)) || moves[0].BytesPerSecond <= 0 {
		t.Errorf("moves = %+v, want a repair of the replica on the unregistered broker 7", moves)
	}
	if plan := new(Planner).Plan(&Cluster{}, now); !plan.Even {
		t.Errorf("plan for no brokers = %+v, want Even", plan)
	}
}

// BenchmarkPlanMillionPartitions measures one round for 1,000 brokers in three racks.
func BenchmarkPlanMillionPartitions(b *testing.B) {
	for _, c := range []struct {
		name   string
		change func(*world)
	}{
		{"as created", func(*world) {}},
		{"ten brokers join", func(w *world) {
			for i := range 10 {
				w.join(fmt.Sprint(i%3), 100*tib)
			}
		}},
		{"a broker is gone", func(w *world) { w.stop(500, true) }},
		{"a rack is gone", func(w *world) {
			for id := 2; id <= 1_000; id += 3 {
				w.Brokers[id-1].Usable, w.Brokers[id-1].Gone = false, true
			}
			w.elect()
		}},
		{"no move helps", func(w *world) {
			w.join("0", 100*tib)
			for i := range w.Topics {
				w.Topics[i].Pinned = true
			}
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorld(b)
			w.Settings.Settle = 0
			for i := range 1_000 {
				w.join(fmt.Sprint(i%3), 100*tib)
			}
			random := rand.New(rand.NewPCG(1, 4))
			for range 1_000 {
				w.create(1_000, 3, random.Int64N(10*gib))
			}
			c.change(w)
			w.report()
			b.ReportAllocs()
			for b.Loop() {
				w.plan = new(Planner).Plan(&w.Cluster, w.now)
			}
			b.ReportMetric(float64(len(w.plan.Begin)), "moves")
		})
	}
}
