package balancing

import (
	"flag"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/sim"
	"github.com/troupe-mq/troupe/cluster/sim/playtest"
	"github.com/troupe-mq/troupe/wire/slow"
)

var simulator = playtest.Simulator[sim.BalancingProfile, sim.BalancingStats]{Run: sim.RunBalancing, Mutants: sim.BalancingMutants}

// skipByDefault skips a test unless -run or a flag of the simulation asks for it. With the race detector, each seed takes seconds.
func skipByDefault(t *testing.T) {
	t.Helper()
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || strings.HasPrefix(f.Name, "sim.") })
	if !asked {
		slow.Test(t)
	}
}

func TestPlannerKeepsEveryInvariant(t *testing.T) {
	skipByDefault(t)
	simulator.KeepsEveryInvariant(t)
}

func TestSimulationDetectsEveryMutant(t *testing.T) { simulator.DetectsEveryMutant(t) }

func TestSeedGivesSameRunEachTime(t *testing.T) {
	skipByDefault(t)
	simulator.GivesSameRunEachTime(t)
}
