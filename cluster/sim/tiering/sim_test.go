package tiering

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/sim"
	"github.com/troupe-mq/troupe/cluster/sim/playtest"
)

var simulator = playtest.Simulator[sim.TieringProfile, sim.TieringStats]{Run: sim.RunTiering, Mutants: sim.TieringMutants}

func TestTieringKeepsEveryInvariant(t *testing.T) {
	playtest.SkipByDefault(t)
	simulator.KeepsEveryInvariant(t)
}

func TestSimulationDetectsEveryMutant(t *testing.T) { simulator.DetectsEveryMutant(t) }

func TestSeedGivesSameRunEachTime(t *testing.T) {
	playtest.SkipByDefault(t)
	simulator.GivesSameRunEachTime(t)
}
