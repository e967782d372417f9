package storage

import (
	"strconv"
	"testing"
)

func TestOnlySteadyLoadOnSeveralLogsWantsRing(t *testing.T) {
	for _, c := range []struct {
		name                        string
		logs, appends, everySeconds int
		want                        bool
	}{
		{"no load", 2, 0, 1, false},
		{"busy lone log", 1, 2000, 1, false},
		{"light load", 300, 120, 1, false},
		{"steady load", 2, 140, 1, true},
		{"a burst in each minute", 300, 1000, 60, false},
	} {
		var d demand
		wanted := false
		for second := range 180 {
			if second%c.everySeconds == 0 {
				for i := range c.appends {
					d.add(strconv.Itoa(i % c.logs))
				}
			}
			wanted = d.wantsRing(128<<20) || wanted
		}
		if wanted != c.want {
			t.Errorf("%s: wants a ring of 128 MiB = %t, want %t", c.name, wanted, c.want)
		}
	}
}
