package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
)

func TestBackupNeedsOwnBrokersAndTransfers(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Backup, cfg.Faults = true, []string{FaultKill}
	if err := cfg.Validate(); err != nil {
		t.Fatalf("Validate = %v, want no error", err)
	}
	for name, change := range map[string]func(*Config){
		"an upgrade":          func(c *Config) { c.UpgradeFrom = "old" },
		"a running cluster":   func(c *Config) { c.Running.Admin, c.Faults = []string{"admin"}, []string{FaultReplica} },
		"an external cluster": func(c *Config) { c.External = External{Command: "inject", Bootstrap: []string{"broker"}, Nodes: 3} },
		"no orders":           func(c *Config) { c.Orders = 0 },
		"no transfers":        func(c *Config) { c.Workloads = []string{workloadGroups} },
	} {
		wrong := cfg
		change(&wrong)
		if err := wrong.Validate(); err == nil || !strings.Contains(err.Error(), "--backup") {
			t.Errorf("Validate of --backup with %s = %v, want an error about --backup", name, err)
		}
	}
}

func TestCheckOfRestoredClusterFindsEachProblem(t *testing.T) {
	const asked = 10 * time.Second
	orders, accounts := history.Place{Topic: ordersTopic}, history.Place{Topic: accountsTopic}
	var h history.History
	placer, teller := h.NewWriter("placer", orders), h.NewWriter("teller", history.Place{Topic: tellersTopic})
	for offset, done := range []time.Duration{asked - 2, asked - 1, asked + 1, asked + 2} { // the backup lacks the last order
		placer.Acknowledge(placer.Sending(0), int64(offset), done)
	}
	teller.Acknowledge(teller.Sending(0), 0, asked-1)
	teller.Fail(teller.Sending(0), history.Aborted, errAborted, asked-1)
	teller.Acknowledge(teller.Sending(0), 2, asked+1)
	transfer := func(r *restored, w *history.Writer, number int64) {
		for _, credit := range []bool{false, true} {
			r.add(accounts, int64(len(r.values[accounts])), history.EntryValue(history.Value(w.ID, number, 0), credit))
		}
	}
	for name, c := range map[string]struct {
		change func(r *restored)
		want   string
	}{
		"no change":             {func(*restored) {}, ""},
		"a late transfer":       {func(r *restored) { transfer(r, teller, 2) }, ""},
		"an open transaction":   {func(r *restored) { r.stable[orders]-- }, "open transaction from offset 2"},
		"a group ahead":         {func(r *restored) { r.committed["other"][orders]++ }, "group other is at offset 4"},
		"a gap":                 {func(r *restored) { delete(r.values[orders], 2) }, "lacks record 0:2"},
		"another record":        {func(r *restored) { r.values[orders][2] = r.values[orders][1] }, "lacks record 0:2"},
		"a lost credit":         {func(r *restored) { delete(r.values[accounts], 1) }, "debits of order 0:0: 1, credits: 0"},
		"a lost debit":          {func(r *restored) { delete(r.values[accounts], 2) }, "debits of order 1:0: 0, credits: 1"},
		"a second transfer":     {func(r *restored) { transfer(r, placer, 0) }, "order 0:0 has 2 transfers"},
		"offsets without work":  {func(r *restored) { r.committed[transferGroup][orders]++ }, "order 0:1 has no transfer"},
		"work without offsets":  {func(r *restored) { transfer(r, placer, 1) }, "order 0:1 has a transfer"},
		"an aborted transfer":   {func(r *restored) { transfer(r, teller, 1) }, "order 1:1 has a transfer"},
		"a lost early transfer": {func(r *restored) { delete(r.values[accounts], 2); delete(r.values[accounts], 3) }, "order 1:0 has no transfer"},
		"an early end": {func(r *restored) {
			r.ends[orders], r.stable[orders], r.committed["other"] = 1, 1, nil
			delete(r.values[orders], 1)
		}, "lacks record 0:1"},
	} {
		r := &restored{
			ends: map[history.Place]int64{orders: 3}, stable: map[history.Place]int64{orders: 3}, values: map[history.Place]map[int64][]byte{},
			committed: map[string]map[history.Place]int64{transferGroup: {orders: 1}, "other": {orders: 3}},
		}
		for offset := range int64(3) {
			r.add(orders, offset, history.Value(placer.ID, offset, 0))
		}
		transfer(r, placer, 0)
		transfer(r, teller, 0)
		c.change(r)
		if got := r.check(h.Writers, asked); len(got) != min(1, len(c.want)) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("problems with %s = %q, want only %q", name, got, c.want)
		}
	}
}
