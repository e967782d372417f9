package storage_test

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

func TestJournalSurvivesCrashAtAnyStep(t *testing.T) { eachStory(t, stories, story.crashAtEachStep) }

func TestJournalSurvivesFailureOfAnyCall(t *testing.T) { eachStory(t, stories, story.failEachCall) }

func TestJournalSurvivesCrashDuringReplay(t *testing.T) {
	eachStory(t, stories, func(s story, t *testing.T) {
		s.replayAfter((*world).kill).crashAtEachStep(t)
		s.replayAfter((*world).powerCut).crashAtEachStep(t)
	})
}

func TestJournalWaitsUntilItIsAllowed(t *testing.T) {
	playStory(t, func(w *world) {
		w.start()
		d := w.dirs["data"]
		expectFormat := func(want int) {
			w.must(d.SaveIdentity(d.Identity()))
			id, err := storage.ReadIdentity(w.disk, "data")
			w.expect(id.Version == want, "data format = %d, %v; want %d", id.Version, err, want)
			_, err = w.disk.Stat(checkpointPath)
			w.expect((err == nil) == (want == 2), "data format %d has a checkpoint of the journal = %t", want, err == nil)
		}
		w.small("a b c a b c")
		w.truncate("a", 1)
		w.delete("b")
		w.recreate("b")
		w.tick()
		w.expectRing(false)
		expectFormat(1)

		w.demandJournal()
		w.journaled("a")
		expectFormat(2)
	})
}

// playStory plays actions once, without an interruption.
func playStory(t *testing.T, actions func(*world)) {
	synctest.Test(t, func(t *testing.T) { story{given: actions}.begin(t).kill() })
}

func eachStory(t *testing.T, all []story, test func(story, *testing.T)) {
	t.Parallel()
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(s, t) })
		})
	}
}

// replayAfter returns the story of the next start.
func (s story) replayAfter(crash func(*world)) story {
	return story{s.name, func(w *world) { s.given(w); s.when(w); crash(w) }, (*world).openDirs}
}

// begin plays the first part of the story.
func (s story) begin(t *testing.T) *world {
	w := newWorld()
	w.require(t, "without an interruption", s.given)
	return w
}

// require plays actions that must succeed.
func (w *world) require(t *testing.T, situation string, actions func(*world)) {
	if err := w.play(actions); err != nil {
		w.kill()
		t.Fatalf("%s: %v", situation, err)
	}
}

// crashAtEachStep crashes after the story, and after each of its changes to the disk.
func (s story) crashAtEachStep(t *testing.T) {
	w := s.begin(t)
	before := w.disk.Steps()
	w.require(t, "without an interruption", s.when)
	steps := int(w.disk.Steps() - before)
	w.verifyCrashes(t, "after the story", 0)
	for step := range storage.Sample(t, max(steps, 1)) {
		w := s.begin(t)
		w.disk.AfterStep(w.disk.Steps()+int64(step)+1, nil)
		_ = w.play(s.when) // fails at the step
		w.verifyCrashes(t, fmt.Sprintf("after step %d of %d", step+1, steps), step+1)
	}
}

// failEachCall lets each call of the story fail once. The process goes on as well as it can, and then crashes.
func (s story) failEachCall(t *testing.T) {
	faults := s.faults(t)
	for i := range storage.Sample(t, len(faults)) {
		w, fault := s.begin(t), faults[i]
		if fault.Kind == faultfs.Sync {
			w.disk.FailSync(fault.Nth, fault.Err)
			w.dropped = true
		} else {
			w.faults.Fail(fault)
		}
		if w.play(s.when) != nil {
			_ = w.play(func(w *world) { w.release(); w.tick(); w.small("c b a") })
		}
		w.verifyCrashes(t, fmt.Sprintf("after %s %d has failed with %q", fault.Kind, fault.Nth, fault.Err), i)
	}
}

// faults returns the ways in which one call of the story can fail.
func (s story) faults(t *testing.T) (all []faultfs.Rule) {
	w := s.begin(t)
	defer w.kill()
	kinds := []faultfs.Kind{faultfs.Open, faultfs.Read, faultfs.Write, faultfs.Truncate, faultfs.Sync, faultfs.SyncDir, faultfs.Rename, faultfs.Remove}
	before := map[faultfs.Kind]int{}
	for _, kind := range kinds {
		before[kind] = w.faults.Calls(kind)
	}
	w.require(t, "without an interruption", s.when)
	for _, err := range []error{syscall.EIO, syscall.ENOSPC} {
		for _, kind := range kinds {
			for n := range w.faults.Calls(kind) - before[kind] {
				all = append(all, faultfs.Rule{Kind: kind, Nth: n + 1, Err: err, Short: 40})
			}
		}
	}
	return all
}

// verifyCrashes ends the process, and verifies the outcomes of several kinds of crashes at this moment.
func (w *world) verifyCrashes(t *testing.T, moment string, seed int) {
	w.kill()
	left := w.disk
	verify := func(crash string) {
		w.require(t, crash+" "+moment, (*world).verify)
		w.kill()
	}
	w.mount(left.Crash(losingAll()))
	verify("power cut that loses all unsynced data")

	for i := range storage.Sample(t, 4) {
		w.mount(left.Crash(rand.New(rand.NewPCG(uint64(seed), uint64(i)))))
		verify(fmt.Sprintf("random power cut %d", i))
		w.mount(left.Crash(losingName(i)))
		verify(fmt.Sprintf("power cut that loses change %d of the names", i))
	}

	w.mount(left.Crash(losingAll()))
	must(t, w.disk.RemoveAll(recoveryPointsPath)) // only a cache, so it cannot take the place of a mark
	verify("power cut and loss of the recovery points")

	w.mount(left.Kill())
	w.cached = !w.dropped
	verify("kill")
	w.cached = false
	w.powerCut()
	verify("kill, start and power cut")
}
