package chaos

import (
	"strings"
	"testing"
)

func TestTieringNeedsOwnBrokersAndStoreFaultsNeedTiering(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Tiering, cfg.Faults = true, []string{"bad-store", "hung-store", "slow-store"}
	if err := cfg.Validate(); err != nil {
		t.Fatalf("Validate = %v, want no error", err)
	}
	for name, change := range map[string]func(*Config){
		"an upgrade":          func(c *Config) { c.UpgradeFrom = "old" },
		"a running cluster":   func(c *Config) { c.Running.Admin = []string{"admin"} },
		"an external cluster": func(c *Config) { c.External = External{Command: "inject", Bootstrap: []string{"broker"}, Nodes: 3} },
		"no tiering":          func(c *Config) { c.Tiering = false },
	} {
		wrong := cfg
		change(&wrong)
		if err := wrong.Validate(); err == nil || !strings.Contains(err.Error(), "--tiering") {
			t.Errorf("Validate with %s = %v, want an error about --tiering", name, err)
		}
	}
}
