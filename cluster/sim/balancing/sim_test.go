package balancing

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/sim"
	"github.com/troupe-mq/troupe/cluster/sim/playtest"
	"github.com/troupe-mq/troupe/wire/slow"
)

var simulator = playtest.Simulator[sim.BalancingProfile, sim.BalancingStats]{Run: sim.RunBalancing, Mutants: sim.BalancingMutants}

func TestPlannerKeepsEveryInvariant(t *testing.T) {
	slow.Test(t)
	simulator.KeepsEveryInvariant(t)
}

func TestSimulationDetectsEveryMutant(t *testing.T) { simulator.DetectsEveryMutant(t) }

func TestSeedGivesSameRunEachTime(t *testing.T) {
	slow.Test(t)
	simulator.GivesSameRunEachTime(t)
}
