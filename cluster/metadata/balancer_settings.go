package metadata

import (
	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// ErrBalanceNeedsUpgrade refuses a request that needs the planner while the metadata version is too low for it.
var ErrBalanceNeedsUpgrade = wire.Errorf(wire.UnsupportedVersion,
	"the cluster cannot balance itself yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")

// Balances reports whether the metadata version allows moves of the planner.
func (img *Image) Balances() bool { return img.metadataVersion() >= versionBalance }

func (img *Image) balanceMode() balance.Mode {
	switch mode, _ := setting(img.clusterConfigs, settings.KeyBalanceMode); mode {
	case balance.ModeFull.String():
		return balance.ModeFull
	case balance.ModeRepair.String():
		return balance.ModeRepair
	}
	return balance.ModeOff
}

func (img *Image) balanceSettings() balance.Settings {
	src := img.sources(nil)
	return balance.Settings{
		Mode:           img.balanceMode(),
		Settle:         durationOrMax(brokerNumber(settings.KeyBalanceSettle, src)),
		BytesPerSecond: brokerNumber(settings.KeyBalanceRate, src),
	}
}
