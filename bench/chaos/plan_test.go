package chaos

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

// rounds returns the first 50 rounds of a plan with all faults.
func rounds(seed uint64) (all []Round) {
	plan := NewPlan(seed, Kinds(), AimNames)
	for range 50 {
		all = append(all, plan.Next())
	}
	return all
}

func names(r Round) (names []string) {
	for _, s := range r.Strikes {
		names = append(names, s.Kind.Name+" "+s.Aim)
	}
	return names
}

func TestSameSeedGivesSamePlan(t *testing.T) {
	one, again, other := rounds(7), rounds(7), rounds(8)
	same := func(a, b []Round) bool {
		return slices.EqualFunc(a, b, func(a, b Round) bool {
			return a.Patience == b.Patience && a.Pause == b.Pause && reflect.DeepEqual(names(a), names(b)) &&
				slices.EqualFunc(a.Strikes, b.Strikes, func(a, b Strike) bool { return a.After == b.After && a.Seed == b.Seed })
		})
	}
	if !same(one, again) {
		t.Error("two plans with seed 7 differ, want the same plan")
	}
	if same(one, other) {
		t.Error("the plans with seeds 7 and 8 are equal, want different plans")
	}
}

func TestPlanCombinesOnlyFaultsThatClusterSurvives(t *testing.T) {
	together := 0
	for seed := range uint64(200) {
		for _, r := range rounds(seed) {
			losses, all, processes := 0, 0, 0
			for _, s := range r.Strikes {
				if s.Kind.loses {
					losses++
				}
				if s.Kind.hits == allBrokers {
					all++
				}
				if s.Kind.hits != noBroker {
					processes++
				}
			}
			if losses > 1 || all > 0 && processes > 1 {
				t.Fatalf("plan with seed %d: round %d combines the faults %v, want only faults that the cluster survives together", seed, r.Number, names(r))
			}
			if len(r.Strikes) == 1 && r.Strikes[0].Kind.silent && r.Patience < healWithin {
				t.Fatalf("plan with seed %d: round %d waits %s after the fault %v, want %s", seed, r.Number, r.Patience, names(r), healWithin)
			}
			restores := slices.ContainsFunc(r.Strikes, func(s Strike) bool { return s.Kind.Name == "restore" })
			if restores && (processes > 1 || r.Patience < healWithin) {
				t.Fatalf("plan with seed %d: round %d has the faults %v and then waits %s, want no fault of another broker, and %s",
					seed, r.Number, names(r), r.Patience, healWithin)
			}
			if len(r.Strikes) > 1 {
				together++
			}
		}
	}
	if together == 0 {
		t.Error("no round has several faults, want some")
	}
}

func TestPlanUsesEachKindBeforeAnyComesAgain(t *testing.T) {
	plan := NewPlan(1, Kinds(), nil)
	seen := map[string]int{}
	for range 100 {
		for _, s := range plan.Next().Strikes {
			seen[s.Kind.Name]++
		}
	}
	for _, k := range Kinds() {
		if least := 100 / len(Kinds()) / 2; seen[k.Name] < least {
			t.Errorf("%s came %d times in 100 rounds, want at least %d", k.Name, seen[k.Name], least)
		}
	}
}

func TestPlanLeavesOutDroppedKinds(t *testing.T) {
	kinds := Kinds()[:2]
	plan := NewPlan(1, kinds, nil)
	plan.Next()
	if !plan.Drop(kinds[0]) {
		t.Fatal("the plan has no kind left, want one")
	}
	for range 20 {
		for _, s := range plan.Next().Strikes {
			if s.Kind == kinds[0] {
				t.Fatalf("%s is in the plan after it was dropped", s.Kind.Name)
			}
		}
	}
	if plan.Drop(kinds[1]) {
		t.Error("the plan has kinds left, want none")
	}
}

func TestSteadyPlanTakesKindsInTurn(t *testing.T) {
	kinds := Kinds()[:2]
	plan := NewPlan(1, kinds, AimNames)
	plan.Steady(10 * time.Second)
	for i := range 4 {
		r := plan.Next()
		if want := time.Duration(i+1) * 10 * time.Second; r.At != want || len(r.Strikes) != 1 || r.Strikes[0].Kind != kinds[i%2] {
			t.Errorf("round %d = %v at %s, want only %s at %s", r.Number, names(r), r.At, kinds[i%2].Name, want)
		}
	}
}
