package balance

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// fullWorld returns a cluster in which the first disk of broker 1 has logs of 1 GiB, each a hundredth of the disk.
func fullWorld(t *testing.T, logs int, otherDisks ...int64) *world {
	w := newWorld(t)
	w.Settings.Settle = 1_000 * time.Hour // only the goals up to Room
	w.join("", append([]int64{100 * gib}, otherDisks...)...)
	w.join("", 100*gib)
	w.place(gib, slices.Repeat([][]wire.BrokerID{on(1)}, logs)...)
	return w
}

func TestDiskIsRelievedFromAbove85To80Percent(t *testing.T) {
	w := fullWorld(t, 85)
	w.run(time.Hour)
	w.wantNoMove()
	w.foreign[diskID{1, 0}] = 2 * gib
	w.run(time.Hour)
	if len(w.begun) != 7 || w.begun[0].Reason != "a disk of broker 1 is 87 % full" {
		t.Errorf("moves = %+v, want 7 because the disk is 87 %% full", w.begun)
	}
}

func TestBlockerOfFullDiskNamesPins(t *testing.T) {
	w := fullWorld(t, 90)
	w.Topics[0].Pinned = true
	w.run(time.Hour)
	w.wantNoMove()
	w.wantBlocker(BlockedByRoom, "release the pinned topics")
}

func TestDiskIsRelievedWithinItsBrokerFirst(t *testing.T) {
	w := fullWorld(t, 90, 8*gib)
	w.run(time.Hour)
	if len(w.shifted) != 6 || len(w.begun) != 4 {
		t.Errorf("moves between disks = %d and to broker 2 = %d, want 6, which fill 75 %% of the second disk, and 4", len(w.shifted), len(w.begun))
	}
}

func TestUnreportedMoveBetweenDisksIsNotPlannedTwice(t *testing.T) {
	w := fullWorld(t, 0, 100*gib)
	w.place(30*gib, on(1), on(1), on(1))
	plan := func(after time.Duration) []DiskMove {
		w.pass(after)
		w.report()
		return w.planner.Plan(&w.Cluster, w.now).DiskMoves
	}
	first := plan(0)
	if again := plan(time.Minute); len(first) != 1 || len(again) > 0 {
		t.Fatalf("moves in two rounds = %+v and %+v, want one and none", first, again)
	}
	w.DiskMoves = first
	if again := plan(time.Hour); len(again) > 0 {
		t.Errorf("moves while the broker reports the first = %+v, want none", again)
	}
	w.DiskMoves = nil
	if again := plan(time.Minute); len(again) != 1 {
		t.Errorf("moves once the broker has lost the first = %+v, want one", again)
	}
}

func TestNothingMovesWithoutRoom(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"target at 75 %":  func(w *world) { w.foreign[diskID{2, 0}] = 75 * gib },
		"cordoned target": func(w *world) { w.broker(2).Directories[0].Cordoned = true },
		"slow target":     func(w *world) { w.broker(2).Directories[0].Slow = true },
		"pinned topic":    func(w *world) { w.Topics[0].Pinned = true },
	} {
		t.Run(name, func(t *testing.T) {
			w := fullWorld(t, 90)
			w.Settings.Settle = time.Minute
			prepare(w)
			w.run(10 * time.Minute)
			w.wantNoMove()
			w.wantBlocker(BlockedByRoom, "a disk of broker 1 is more than 85 % full")
			if w.plan.Even || !w.plan.Blockers[0].Kind.Alarming() {
				t.Errorf("plan = %+v, want an alarming blocker first, and not Even", w.plan)
			}
		})
	}
}

func TestBrokerThatIsUnusableForLackOfSpaceIsRelieved(t *testing.T) {
	w := fullWorld(t, 0)
	w.join("", 100*gib)
	w.join("", 100*gib)
	w.place(10*gib, on(3, 1), on(3, 2))
	w.foreign[diskID{1, 0}], w.foreign[diskID{2, 0}] = 90*gib, 90*gib
	w.report()
	w.stop(1, false)
	w.stop(2, false)
	if moves := w.round().Begin; len(moves) != 2 {
		t.Errorf("moves = %+v with blockers %+v, want one from each full broker", moves, w.plan.Blockers)
	}
}

func TestRacksWaitForRoom(t *testing.T) {
	w := newWorld(t, "a", "a", "b")
	w.place(tib, on(1, 2))
	w.foreign[diskID{3, 0}] = 7 * tib
	w.finish()
	w.wantNoMove()
	w.wantBlocker(BlockedByRoom, "could be in more racks")
}

func TestPartitionKeepsItsSizeUntilTargetReportsWholeCopy(t *testing.T) {
	w := fullWorld(t, 0)
	w.place(30*gib, on(1), on(1), on(1))
	moved := w.partition(w.round().Begin[0].TopicPartition)
	w.silent[2] = true
	w.end(w.Moves[0].TopicPartition, moved.Removing)
	moved.Bytes = gib // the source has deleted its log, and the target has reported only the beginning of the copy
	for _, want := range []int64{30 * gib, 30 * gib, gib} {
		w.pass(10 * time.Second)
		w.silent[2] = want > gib
		if got := w.round().Shares[1].Bytes; got != want || moved.Bytes != gib {
			t.Errorf("bytes of the target = %d GiB, want %d, and an unchanged input", got/gib, want/gib)
		}
	}
}

func TestOldReportDoesNotHideFinishedMoves(t *testing.T) {
	w := fullWorld(t, 95)
	w.foreign[diskID{2, 0}] = 70 * gib
	w.report()
	old := slices.Clone(w.broker(2).Disks)
	w.run(time.Hour)
	w.broker(2).Disks = old
	if plan := w.planner.Plan(&w.Cluster, w.now); len(w.begun) != 5 || len(plan.Begin) > 0 {
		t.Errorf("moves = %d, and then with the first report %+v; want 5 and none", len(w.begun), plan.Begin)
	}
}
