package chaos

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

func TestBalanceLeavesOutFaultsThatRelyOnPlacement(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Balance, cfg.Faults = true, []string{FaultKill, "wipe"}
	if err := cfg.Validate(); err != nil {
		t.Fatalf("Validate = %v, want no error", err)
	}
	for name, change := range map[string]func(*Config){
		"the fault move":    func(c *Config) { c.Faults = []string{"move"} },
		"the fault restore": func(c *Config) { c.Faults = []string{"restore"} },
		"two brokers":       func(c *Config) { c.Brokers, c.Faults = 2, []string{FaultKill} },
		"an upgrade":        func(c *Config) { c.UpgradeFrom = "old" },
		"a running cluster": func(c *Config) { c.Running.Admin, c.Faults = []string{"admin"}, []string{FaultReplica} },
	} {
		wrong := cfg
		if change(&wrong); wrong.Validate() == nil {
			t.Errorf("Validate accepts --balance with %s, want an error", name)
		}
		if wrong.Balance = false; wrong.Validate() != nil {
			t.Errorf("Validate with %s and without --balance = %v, want no error", name, wrong.Validate())
		}
	}
}

func TestObserverAcceptsGuestsAndCopiesOnlyWhileMovesAreAllowed(t *testing.T) {
	three, four := []int32{1, 2, 3}, []int32{1, 2, 3, 4}
	for name, c := range map[string]struct {
		brokers, replicas, isr []int32
		want                   []bool // without and with moves
	}{
		"no guest":            {three, three, three, []bool{true, true}},
		"a copy on a guest":   {four, four, three, []bool{false, true}},
		"a replica is behind": {four, four, []int32{1, 2}, []bool{false, false}},
		"a member is fenced":  {[]int32{1, 2, 4, 5}, []int32{1, 2, 4}, []int32{1, 2, 4}, []bool{false, false}},
	} {
		o := newObserver("events", three, time.Now())
		o.members = make([]*testbed.Member, len(three))
		view := &testbed.View{Brokers: c.brokers, Partitions: []testbed.PartitionView{{Leader: 1, Replicas: c.replicas, ISR: c.isr}}}
		got := []bool{o.whole(view)}
		o.AllowMoves(3)
		if got = append(got, o.whole(view)); !slices.Equal(got, c.want) {
			t.Errorf("%s: whole without and with moves = %v, want %v", name, got, c.want)
		}
	}
}
