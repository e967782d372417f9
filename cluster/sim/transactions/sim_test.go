package transactions

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/sim/playtest"
	"github.com/troupe-mq/troupe/wire/slow"
)

var simulator = playtest.Simulator[Profile, Stats]{Run: Run, Mutants: Mutants}

func TestTransactionsKeepEveryInvariant(t *testing.T) { simulator.KeepsEveryInvariant(t) }

func TestSimulationDetectsEveryMutant(t *testing.T) { simulator.DetectsEveryMutant(t) }

func TestSeedGivesSameRunEachTime(t *testing.T) { simulator.GivesSameRunEachTime(t) }

// The checks of a restore prove nothing if hardly any cut is valid.
func TestManyCutsSucceedDuringFaults(t *testing.T) {
	slow.Test(t)
	var valid, failed int64
	for seed := uint64(2); seed <= 20; seed += 2 {
		r := Run(seed, play.None, play.None, nil)
		valid, failed = valid+r.Stats.Cuts, failed+r.Stats.FailedCuts
	}
	if valid < 50 || 3*valid < failed {
		t.Errorf("%d cuts are valid and %d have failed, want at least 50 valid ones, and a quarter of all", valid, failed)
	}
}
