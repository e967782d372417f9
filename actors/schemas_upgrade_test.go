package actors

import (
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

func TestFinishedUpgradeEnablesTheRegistryWithoutARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		founder := cl.members[1]
		if _, err := founder.client.Ask(t.Context(), setMetadataVersion(7)); err != nil {
			t.Fatal(err)
		}
		cl.tune = func(cfg *Config) { cfg.Registration.SchemaRegistry = true }
		cl.add(2)
		if founder.Registry().Enabled() {
			t.Error("the registry is enabled before the upgrade is finished")
		}
		if _, err := founder.client.Ask(t.Context(), metadata.FinishUpgrade{}); err != nil {
			t.Fatal(err)
		}
		cl.await("the registry is enabled", founder.Registry().Enabled)
	})
}
