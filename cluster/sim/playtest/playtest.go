// Package playtest has the tests that all simulators share:
//
//   - no seed violates an invariant
//   - a simulator does the same each time it runs with the same seed
//   - a simulator detects every mutant: a deliberate bug that disables one rule of Troupe
package playtest

import (
	"bytes"
	"flag"
	"io"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire/slow"
)

var (
	seeds       = flag.Uint64("sim.seeds", 20, "number of seeds to simulate")
	first       = flag.Uint64("sim.first", 1, "first seed")
	one         = flag.Uint64("sim.seed", 0, "simulate only this seed, and print all its events")
	mutant      = flag.String("sim.mutant", string(play.None), "mutant that -sim.seed simulates")
	focus       = flag.String("sim.focus", string(play.None), "name of a mutant: simulate the faults that make it visible, but not the mutant itself")
	mutantSeeds = flag.Uint64("sim.mutantseeds", 0, "number of seeds within which each mutant must be detected; 0 skips the mutants")
	count       = flag.Bool("sim.count", false, "simulate each mutant with all seeds, and print the number of seeds that detect it")
)

// fullSeeds is the number of seeds of a full test. In such a test, every kind of event must happen with at least one seed, so that
// no event remains untested. The default of -sim.seeds is lower, because the race detector makes simulations slow.
const fullSeeds = 200

// SkipByDefault skips a test unless -run or a flag of the simulation asks for it. It is for simulators that take
// seconds with the race detector.
func SkipByDefault(t *testing.T) {
	t.Helper()
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || strings.HasPrefix(f.Name, "sim.") })
	if !asked {
		slow.Test(t)
	}
}

// Simulator is the simulator under test. The type parameter Stats is a struct with a counter for each kind of event.
type Simulator[Profile, Stats comparable] struct {
	// Run simulates one seed. The parameters "focus" and "mutant" each name a mutant, or are play.None. Run chooses faults that
	// make the mutant in "focus" visible. It disables the rule of the mutant in "mutant".
	Run     func(seed uint64, focus, mutant play.Mutant, trace io.Writer) play.Result[Profile, Stats]
	Mutants play.Mutants[Profile]
}

// KeepsEveryInvariant simulates many seeds without a mutant. No invariant may be violated. With fullSeeds or more, no counter of
// Stats may stay 0.
func (s Simulator[Profile, Stats]) KeepsEveryInvariant(t *testing.T) {
	if *one != 0 {
		world := *focus
		if *mutant != string(play.None) {
			world = *mutant
		}
		if r := s.Run(*one, play.Mutant(world), play.Mutant(*mutant), os.Stdout); r.Violation != "" {
			t.Fatal(r.Violation)
		}
		return
	}
	began := time.Now() //nolint:forbidigo // measures the real speed of the simulation
	all := s.play(play.Mutant(*focus), play.None, *first, *seeds)
	minutes := time.Since(began).Minutes()
	t.Logf("%d seeds, %.0f per minute; %.1f simulated hours, %.1f per minute; %d events: %+v", *seeds, float64(*seeds)/minutes,
		all.simulated.Hours(), all.simulated.Hours()/minutes, all.events, all.stats)
	for i, seed := range all.failed {
		if i == 3 {
			t.Fatalf("%d of %d seeds failed: %v", len(all.failed), *seeds, all.failed)
		}
		var trace bytes.Buffer
		r := s.Run(seed, play.Mutant(*focus), play.None, &trace)
		lines := strings.SplitAfter(trace.String(), "\n")
		t.Errorf("seed %d: %s\nwant no violation. The end of the trace (-sim.seed %d prints all of it):\n%s", seed, r.Violation, seed,
			strings.Join(lines[max(0, len(lines)-60):], ""))
	}
	if *seeds < fullSeeds {
		return
	}
	// A counter that stays 0 belongs to an event that no seed has tested.
	v := reflect.ValueOf(all.stats)
	for i := range v.NumField() {
		if v.Field(i).Int() == 0 {
			t.Errorf("%s in %d seeds = 0, want at least 1", v.Type().Field(i).Name, *seeds)
		}
	}
}

// DetectsEveryMutant simulates each mutant, until a seed violates an invariant. If no seed does, the simulation cannot prove
// anything about the disabled rule. The seed with the violation must pass without the mutant, since otherwise the violation has
// another cause.
func (s Simulator[Profile, Stats]) DetectsEveryMutant(t *testing.T) {
	if *mutantSeeds == 0 {
		t.Skip("this test takes long: run .ci/run sim, or set -sim.mutantseeds 2000")
	}
	for _, m := range s.Mutants {
		t.Run(string(m.Name), func(t *testing.T) {
			t.Parallel()
			if *count {
				t.Logf("%s: detected with %d of %d seeds", m.Does, len(s.play(m.Name, m.Name, 1, *mutantSeeds).failed), *mutantSeeds)
				return
			}
			for seed := uint64(1); seed <= *mutantSeeds; seed++ {
				r := s.Run(seed, m.Name, m.Name, nil)
				if r.Violation == "" {
					continue
				}
				t.Logf("%s: seed %d: %s", m.Does, seed, r.Violation)
				if r := s.Run(seed, m.Name, play.None, nil); r.Violation != "" {
					t.Errorf("seed %d without the mutant: %s; want no violation", seed, r.Violation)
				}
				return
			}
			t.Errorf("%s: violations in %d seeds = 0, want at least 1", m.Does, *mutantSeeds)
		})
	}
}

// GivesSameRunEachTime simulates each of a few seeds three times: twice with a trace, and once without. All results must be
// equal.
func (s Simulator[Profile, Stats]) GivesSameRunEachTime(t *testing.T) {
	last := uint64(2)
	if *seeds >= fullSeeds {
		last = 8
	}
	for seed := uint64(1); seed <= last; seed++ {
		var traces [2]bytes.Buffer
		var results [2]play.Result[Profile, Stats]
		for i := range traces {
			results[i] = s.Run(seed, play.None, play.None, &traces[i])
		}
		if results[0] != results[1] || !bytes.Equal(traces[0].Bytes(), traces[1].Bytes()) {
			t.Fatalf("result of seed %d = %+v, want %+v and the same trace, as in the first run", seed, results[1], results[0])
		}
		if untraced := s.Run(seed, play.None, play.None, nil); untraced != results[0] {
			t.Fatalf("result of seed %d without a trace = %+v, want %+v, as with a trace", seed, untraced, results[0])
		}
	}
}

// sum has the totals of many seeds.
type sum[Stats any] struct {
	failed    []uint64
	events    int64
	simulated time.Duration
	stats     Stats
}

// play simulates seeds on all processors. The result does not depend on the number of processors.
func (s Simulator[Profile, Stats]) play(focus, mutant play.Mutant, first, seeds uint64) (all sum[Stats]) {
	var mu sync.Mutex
	var workers sync.WaitGroup
	n := uint64(runtime.GOMAXPROCS(0))
	for worker := range n {
		workers.Go(func() {
			for seed := first + worker; seed < first+seeds; seed += n {
				r := s.Run(seed, focus, mutant, nil)
				mu.Lock()
				all.events += r.Events
				all.simulated += r.Simulated
				add(&all.stats, r.Stats)
				if r.Violation != "" {
					all.failed = append(all.failed, seed)
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	slices.Sort(all.failed)
	return all
}

func add[Stats any](totals *Stats, seed Stats) {
	sums, counts := reflect.ValueOf(totals).Elem(), reflect.ValueOf(seed)
	for i := range sums.NumField() {
		sums.Field(i).SetInt(sums.Field(i).Int() + counts.Field(i).Int())
	}
}
