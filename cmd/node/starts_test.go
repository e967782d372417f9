package node

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestFullListOfStartsKeepsRegisteredProcessAndItsSuccessors(t *testing.T) {
	saved := savedStarts{Registered: 100}
	for process := wire.Incarnation(1); process <= 1000; process++ {
		saved = saved.with(process)
	}
	for _, want := range []wire.Incarnation{100, 101, 999, 1000} {
		if len(saved.Incarnations) != maxStarts || !slices.Contains(saved.Incarnations, want) {
			t.Errorf("list after 1000 starts = %v, want %d entries, including %d", saved.Incarnations, maxStarts, want)
		}
	}
}
