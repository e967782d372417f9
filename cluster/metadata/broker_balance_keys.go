package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

const (
	keyBalanceMode   = "balance.mode"
	keyBalanceGone   = "balance.gone.ms"
	keyBalanceSettle = "balance.settle.ms"
	keyBalanceRate   = "balance.bytes.per.second"
)

// brokerBalanceKeys are the broker keys of the planner. Only their values in the metadata log count, so that the next
// controller continues with the same values.
//
// Kafka: has no such keys.
var brokerBalanceKeys = []ConfigKey{
	{
		Name: keyBalanceMode, Type: wire.TypeString, Default: "off", validate: oneOf("off", "repair", "full"), Update: ClusterWide, ClusterOnly: true,
		Doc: "Which replicas the controller moves by itself. With repair, it rebuilds the replicas of brokers and disks that are gone. " +
			"With full, it also relieves full disks, spreads racks, and evens the shares of the brokers. With off, it only drains " +
			"brokers that are being removed. A new cluster sets full, unless its first broker has another value. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: keyBalanceGone, Type: wire.TypeLong, Default: "1800000", validate: atLeast(1000), Update: ClusterWide, ClusterOnly: true,
		Doc: "How long a broker or a log directory must be down before its replicas are rebuilt elsewhere, in milliseconds. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: keyBalanceSettle, Type: wire.TypeLong, Default: "300000", validate: atLeast(0), Update: ClusterWide, ClusterOnly: true,
		Doc: "How long all brokers must be steady before the controller evens their shares, in milliseconds. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: keyBalanceRate, Type: wire.TypeLong, Default: "50000000", validate: between(1000, 1<<40), Update: ClusterWide, ClusterOnly: true,
		Doc: "How many bytes per second a broker sends, or receives, in the moves that the controller begins, on top of what producers " +
			"write. Repairs and removals get twice as much. A change also applies to running moves. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
}

// ErrBalanceNeedsUpgrade refuses a request that needs the planner while the metadata version is too low for it.
var ErrBalanceNeedsUpgrade = wire.Errorf(wire.UnsupportedVersion,
	"the cluster cannot balance itself yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")

func isBalanceKey(name string) bool {
	return slices.ContainsFunc(brokerBalanceKeys, func(k ConfigKey) bool { return k.Name == name })
}

// Balances reports whether the metadata version allows moves of the planner.
func (img *Image) Balances() bool { return img.metadataVersion() >= versionBalance }

func (img *Image) balanceMode() balance.Mode {
	switch mode, _ := setting(img.clusterConfigs, keyBalanceMode); mode {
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
		Mode: img.balanceMode(), Settle: durationOrMax(brokerNumber(keyBalanceSettle, src)), BytesPerSecond: brokerNumber(keyBalanceRate, src),
	}
}
