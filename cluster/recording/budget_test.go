package recording

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/troupe-mq/troupe/wire"
)

// actor has the recording of an account.
type actor struct {
	calls Recording
	view  wire.View // kept by the rules
}

func newActor(b *Budget, stateBytes int) *actor {
	a := new(actor)
	a.calls.Begin(b, &accountRules, &account{payments: make([]payment, stateBytes/8)}, begun)
	return a
}

// rename makes a call whose argument has the given size.
func (a *actor) rename(bytes int, number int64) {
	a.calls.Add(renamed, begun, make([]byte, bytes), number)
}

// replays returns whether the recording has a state, and ends with the call of rename with this number.
func (a *actor) replays(number int64) bool {
	_, statements := a.calls.Statements()
	return len(statements) >= 2 && strings.HasPrefix(statements[0], "a := ") &&
		strings.HasSuffix(statements[len(statements)-1], ", "+strconv.FormatInt(number, 10)+")")
}

func (a *actor) isRecorded() bool { return a.calls.newer.Load() != nil }

// stoppedClock returns a budget whose time advances only when the test changes it.
func stoppedClock() (*Budget, *time.Time) {
	now := begun
	return NewBudget(func() time.Time { return now }), &now
}

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// wideImage has every partition that the rules ask for.
type wideImage struct{ View }

func (*wideImage) Partition(wire.TopicID, int32) (wire.Partition, bool) {
	return wire.Partition{Replicas: make([]wire.BrokerID, 1000)}, true
}

// Each case passes 64 MiB to 500 recordings, in another shape.
func TestRecordingsKeepNoMoreAliveThanTheBudget(t *testing.T) {
	const (
		actors = 500
		calls  = 4
		bytes  = 32 << 10
	)
	image := new(wideImage)
	for name, call := range map[string]func(a *actor, round int){
		"bytes":    func(a *actor, _ int) { a.rename(bytes+1, 0) },
		"capacity": func(a *actor, _ int) { a.calls.Add(renamed, begun, make([]byte, 1, bytes), 0) },
		"pointers": func(a *actor, _ int) {
			a.calls.Add(renamed, begun, &account{next: &account{secret: make([]byte, bytes)}}, 0)
		},
		"map": func(a *actor, _ int) {
			a.calls.Add(renamed, begun, map[string]any{strings.Repeat("k", bytes/2): make([]byte, bytes/2)}, 0)
		},
		"ids": func(a *actor, _ int) {
			a.calls.Add(closed, begun, nil)
			a.calls.Generate(func(string) wire.MemberID { return wire.MemberID(strings.Repeat("m", bytes)) })("")
		},
		"metadata that the rules keep": func(a *actor, round int) {
			a.view = a.calls.AddWithView(image, listed, begun, 1)
			for i := range 8 {
				a.view.Partition(wire.TopicID{}, int32(8*round+i))
			}
		},
	} {
		b, now := stoppedClock()
		all := make([]*actor, actors)
		for i := range all {
			all[i] = newActor(b, 1000)
		}
		before := liveBytes()
		for round := range calls {
			*now = now.Add(time.Minute)
			for _, a := range all {
				call(a, round)
			}
		}
		if live, used := liveBytes()-before, b.Used(); live > used || used > BudgetBytes || live < BudgetBytes/4 {
			t.Errorf("%s: the recordings keep %d bytes alive, and have claimed %d; want between %d and the claim, and a claim of at most %d",
				name, live, used, BudgetBytes/4, BudgetBytes)
		}
		runtime.KeepAlive(all)
	}
}

func TestBusyActorKeepsItsRecordingAndIdleActorBeginsAgain(t *testing.T) {
	b, _ := stoppedClock()
	busy := newActor(b, 8)
	idle := newActor(b, 8)
	idle.rename(1, 0)
	for i := range int64(400) {
		busy.rename(1, i)
		newActor(b, 8).rename(256<<10, 0)
	}
	if !busy.replays(399) || idle.isRecorded() {
		t.Errorf("busy actor replays its last call: %t, idle actor is recorded: %t; want true and false", busy.replays(399), idle.isRecorded())
	}
	idle.rename(1, 7)
	if !idle.replays(7) {
		t.Error("an evicted actor cannot replay its next call, want its state and this call")
	}
}

func TestTooManyActiveActorsCopyStatesAtLimitedRate(t *testing.T) {
	const stateBytes = 100 << 10
	b, now := stoppedClock()
	all := make([]*actor, 4*BudgetBytes/stateBytes)
	for i := range all {
		all[i] = newActor(b, stateBytes)
	}
	copied := func() (bytes int) {
		for _, a := range all {
			before := a.calls.newer.Load()
			a.rename(1, 0)
			if after := a.calls.newer.Load(); after != nil && after != before {
				bytes += stateBytes
			}
		}
		return bytes
	}
	copied()
	for range 3 {
		*now = now.Add(time.Second)
		if got := copied(); got == 0 || got > resumedPerSecond {
			t.Errorf("bytes of states copied in a second = %d, want 1 to %d", got, resumedPerSecond)
		}
	}
}

func TestHugeArgumentEvictsNoOtherRecording(t *testing.T) {
	b, _ := stoppedClock()
	other := newActor(b, 8)
	a := newActor(b, 8)
	other.rename(1, 1)
	a.rename(1, 1)
	a.rename(2*BudgetBytes, 2)
	if a.isRecorded() || !other.replays(1) {
		t.Errorf("recorded after a huge argument: %t, the other actor: %t; want false and true", a.isRecorded(), other.replays(1))
	}
	a.rename(1, 3)
	if _, statements := a.calls.Statements(); len(statements) != 2 || !a.replays(3) {
		t.Errorf("statements = %q, want a new state and the last call", statements)
	}
}

func TestBudgetKeepsNoStoppedActorAlive(t *testing.T) {
	b, _ := stoppedClock()
	r := new(Recording)
	state := new(keeper)
	state.generate = r.Generate(nil) // the copy of the state refers to the recording, and so to the state
	r.Begin(b, &accountRules, state, begun)
	r.Add(closed, begun, nil)
	stopped := weak.Make(state)
	runtime.GC()
	if stopped.Value() != nil || b.Used() == 0 {
		t.Errorf("state of a stopped actor = %v with %d claimed bytes, want nil and a claim", stopped.Value(), b.Used())
	}
}

// Actors evict each other's parts while they record. A recording must never have a gap between its calls.
func TestRecordingHasNoGapDespiteConcurrentEvictions(t *testing.T) {
	b := NewBudget(time.Now)
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			all := make([]*actor, 20)
			for i := range all {
				all[i] = newActor(b, 8)
			}
			argument := make([]byte, 1, 200<<10)
			for i := range int64(20) {
				for _, a := range all {
					a.calls.Add(renamed, begun, argument, i)
					_, got := a.calls.Statements()
					want := slices.Clone(got)
					for at := 1; at < len(want); at++ {
						want[at] = "a.Rename(make([]uint8, 1), " + strconv.Itoa(int(i)+1-len(want)+at) + ")"
					}
					if !slices.Equal(got, want) {
						t.Errorf("statements = %q, want %q", got, want)
						return
					}
				}
			}
		})
	}
	running.Wait()
}
