package controller

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestManyWarningsAreLimitedAndDisplaceNoTrouble(t *testing.T) {
	link := wire.NewConcern(wire.ConcernMissingLink, "no link")
	full := wire.NewConcern(wire.ConcernDiskFull, "full")
	paused := slices.Repeat(wire.Concerns{wire.NewConcern(wire.ConcernMirrorPaused, "paused")}, 100)
	got := firstConcerns(slices.Concat(wire.Concerns{link}, paused, wire.Concerns{full}))
	if want := slices.Concat(wire.Concerns{full, link}, paused[:maxTroubles-1]); !slices.Equal(got, want) {
		t.Errorf("concerns of a heartbeat with 100 paused mirrors = %v, want %v", got, want)
	}
}
