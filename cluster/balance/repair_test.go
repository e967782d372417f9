package balance

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestRepairBeginsOnceBrokerIsGoneWithFewestCopiesFirst(t *testing.T) {
	w := newWorld(t, "", "", "", "", "", "")
	w.Settings.Mode = ModeRepair
	w.place(0, slices.Repeat([][]wire.BrokerID{on(1, 2, 5)}, 10)...) // small partitions must not pass the large ones
	w.place(gib, slices.Repeat([][]wire.BrokerID{on(1, 5, 6)}, 6)...)
	w.stop(5, false)
	w.stop(6, false)
	w.run(time.Hour)
	w.wantNoMove()

	w.stop(5, true)
	w.stop(6, true)
	plan := w.round()
	if len(plan.Begin) != Slots {
		t.Fatalf("moves = %+v, want %d, since broker 1 sends all", plan.Begin, Slots)
	}
	for _, m := range plan.Begin {
		if m.Name != "topic1" || m.Goal != Repair || m.BytesPerSecond != testRate/2 || m.Reason != "broker 5 is gone" {
			t.Errorf("move = %+v, want a repair of topic1 at twice the rate of a slot", m)
		}
	}
	w.finish()
	if _, replicas, _ := w.loads(w.Topics...); replicas[4]+replicas[5] > 0 {
		t.Errorf("replicas = %v, want none on brokers 5 and 6", replicas)
	}
}

func TestOutageBeginsNoRepairButDrains(t *testing.T) {
	w := newWorld(t, "", "", "", "", "")
	w.place(gib, on(1, 2, 4), on(1, 2, 5))
	w.stop(4, true)
	w.stop(5, true)
	w.run(time.Hour)
	w.wantNoMove()
	w.wantBlocker(BlockedByOutage, "2 of 5 brokers are down")
	w.broker(5).Draining = true
	w.finish()
	if got := goalsOf(w.begun); !slices.Equal(got, []Goal{Repair, Drain}) {
		t.Errorf("goals once the operator removes a broker = %v, want repair and drain", got)
	}
}

func TestRepairSaysWhatBlocksIt(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*world)
		kind    BlockerKind
		words   string
	}{
		"no leader": {func(w *world) { w.place(gib, on(3)) }, BlockedByLeader, "topic0-0 cannot move without a leader"},
		"no broker": {func(w *world) { w.place(gib, on(1, 2, 3), on(2, 3, 1)) }, BlockedByTarget, "broker 3 is gone, but no suitable broker is available for 2 partitions"},
		"no room": {func(w *world) {
			w.place(tib, on(1, 3))
			w.foreign[diskID{2, 0}] = 8 * tib
		}, BlockedByRoom, "no disk has room below 85 % for 1 partition"},
		"move of a client": {func(w *world) {
			p := &w.place(gib, on(2, 3, 1)).Partitions[0]
			p.Adding, p.Removing = 1, 4
		}, BlockedByClient, "a client is reassigning topic0-0"},
		"mode": {func(w *world) {
			w.place(gib, on(1, 3))
			w.Settings.Mode = ModeOff
		}, BlockedByMode, "balance.mode is off"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "", "")
			c.prepare(w)
			w.stop(3, true)
			w.frozen = true
			w.run(10 * time.Minute)
			w.wantNoMove()
			w.wantBlocker(c.kind, c.words)
			if len(w.canceled) > 0 {
				t.Errorf("canceled = %+v, want nothing", w.canceled)
			}
		})
	}
}

func TestRepairPrefersNewRackButTakesAnyWithRoom(t *testing.T) {
	for foreign, want := range map[int64]wire.BrokerID{7 * tib: 5, 9 * tib: 4} {
		w := newWorld(t, "a", "b", "c", "a", "c")
		w.place(gib, on(1, 2, 3))
		w.foreign[diskID{5, 0}] = foreign
		w.stop(3, true)
		if moves := w.round().Begin; len(moves) != 1 || moves[0].To != want {
			t.Errorf("moves with %d TiB on broker 5 = %+v, want one to broker %d", foreign/tib, moves, want)
		}
	}
}

func TestRepairWaitsForFirstReportFromNewRack(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a", "c")
	w.place(gib, on(1, 2, 3))
	w.stop(3, true)
	w.silent[5] = true
	w.run(reportLifetime)
	w.wantNoMove()
	if moves := w.round().Begin; len(moves) != 1 || moves[0].To != 4 {
		t.Errorf("moves once the report is overdue = %+v, want one to broker 4", moves)
	}
}

func TestReplicaOfLostDiskIsRebuiltOnAnotherDiskOfItsBroker(t *testing.T) {
	w := newWorld(t, "", "")
	w.join("", tib, tib)
	w.create(6, 3, gib)
	w.broker(3).Directories[0].Offline = true
	w.elect()
	w.run(time.Hour)
	w.wantNoMove()
	w.broker(3).Directories[0].Gone = true
	w.round()
	if w.round(); len(w.begun) != Slots {
		t.Errorf("running repairs = %d, want %d", len(w.begun), Slots)
	}
	w.finish()
	for p := range w.all {
		if p.ISR != 7 || p.Directories[slices.Index(p.Replicas, 3)] != 2 {
			t.Errorf("partition = %+v, want three copies, and directory 2 on broker 3", *p)
		}
	}
}

func TestDrainRunsInEveryModeWithinItsRate(t *testing.T) {
	w := newWorld(t, "", "", "", "", "", "")
	w.create(60, 3, gib).Pinned = true
	w.create(600, 3, 0)
	w.Settings.Mode, w.ClientMovedAt = ModeOff, w.now
	w.broker(6).Draining, w.broker(6).DrainBytesPerSecond = true, 8_000_000
	for w.round(); len(w.Moves) > 0; w.round() {
		var sum int64
		for _, r := range w.Moves {
			sum += r.BytesPerSecond
		}
		if sum > 8_000_000 {
			t.Fatalf("sum of the rates = %d, want at most 8,000,000", sum)
		}
		w.pass(5 * time.Minute)
	}
	for _, topic := range w.Topics {
		_, replicas, _ := w.loads(topic)
		if w.wantEven("replicas of "+topic.Name, replicas[:5], 0); replicas[5] > 0 {
			t.Errorf("replicas of %s = %v, want none on broker 6", topic.Name, replicas)
		}
	}
}

func TestDrainWaitsForRestartingBrokerThatKeepsTheRack(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a", "c")
	w.place(gib, on(1, 2, 3))
	w.broker(3).Draining = true
	w.stop(5, false)
	w.run(10 * time.Minute)
	w.wantNoMove()
	w.start(5)
	if moves := w.round().Begin; len(moves) != 1 || moves[0].To != 5 {
		t.Errorf("moves = %+v, want one to broker 5", moves)
	}
}

func TestPreviewDrainListsAllMovesAndWarnsOfRacks(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a")
	w.create(300, 3, gib)
	w.report()
	var moves []Move
	moves, w.plan.Blockers = PreviewDrain(&w.Cluster, 3, w.now)
	if len(moves) != 300 || w.broker(3).Draining {
		t.Errorf("moves = %d and Draining = %t, want 300 and an unchanged cluster", len(moves), w.broker(3).Draining)
	}
	w.wantBlocker(LosesRack, "topic0-0 and 299 more partitions would be in fewer racks")
	if _, blockers := PreviewDrain(&w.Cluster, 4, w.now); len(blockers) > 0 {
		t.Errorf("blockers without broker 4 = %+v, want none", blockers)
	}
}
