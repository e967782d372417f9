package mirroring

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/sim/playtest"
)

var simulator = playtest.Simulator[Profile, Stats]{Run: Run, Mutants: Mutants}

func TestMirrorsKeepEveryInvariant(t *testing.T) {
	playtest.SkipByDefault(t)
	simulator.KeepsEveryInvariant(t)
}

func TestSimulationDetectsEveryMutant(t *testing.T) { simulator.DetectsEveryMutant(t) }

func TestSeedGivesSameRunEachTime(t *testing.T) {
	playtest.SkipByDefault(t)
	simulator.GivesSameRunEachTime(t)
}
