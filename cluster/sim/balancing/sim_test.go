package balancing

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/sim"
	"github.com/troupe-mq/troupe/cluster/sim/playtest"
)

var simulator = playtest.Simulator[sim.BalancingProfile, sim.BalancingStats]{Run: sim.RunBalancing, Mutants: sim.BalancingMutants}

func TestPlannerKeepsEveryInvariant(t *testing.T) {
	playtest.SkipByDefault(t)
	simulator.KeepsEveryInvariant(t)
}

func TestSimulationDetectsEveryMutant(t *testing.T) { simulator.DetectsEveryMutant(t) }

func TestSeedGivesSameRunEachTime(t *testing.T) {
	playtest.SkipByDefault(t)
	simulator.GivesSameRunEachTime(t)
}
