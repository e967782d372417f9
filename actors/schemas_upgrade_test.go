package actors

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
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

func TestNewerSchemaSettingsWaitForFinishedUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		founder := cl.members[1]
		if _, err := founder.client.Ask(t.Context(), setMetadataVersion(8)); err != nil {
			t.Fatal(err)
		}
		cl.tune = func(cfg *Config) { cfg.Registration.SchemaRegistry = true }
		cl.add(2)
		cl.await("the registry is enabled", founder.Registry().Enabled)
		for _, q := range []wire.ChangeSchemas{{SetsValidate: true}, {Unset: []string{"normalize"}}} {
			q.Action = wire.SchemaSetConfig
			if _, err := founder.Registry().Change(t.Context(), &q); err == nil || !strings.Contains(err.Error(), "finish-upgrade") {
				t.Errorf("%+v: error = %v, want one that names finish-upgrade", q, err)
			}
		}
	})
}
