package settings

import "github.com/troupe-mq/troupe/wire"

// The names of the broker keys of the planner.
const (
	KeyBalanceMode   = "balance.mode"
	KeyBalanceGone   = "balance.gone.ms"
	KeyBalanceSettle = "balance.settle.ms"
	KeyBalanceRate   = "balance.bytes.per.second"
)

// IsBalanceKey reports whether a broker key concerns the planner.
func IsBalanceKey(name string) bool { return hasKey(brokerBalanceKeys, name) }

// brokerBalanceKeys are the broker keys of the planner. Only their values in the metadata log count, so that the next
// controller continues with the same values.
//
// Kafka: has no such keys.
var brokerBalanceKeys = []Key{
	{
		Name: KeyBalanceMode, Type: wire.TypeString, Default: "off", validate: oneOf("off", "repair", "full"), Update: ClusterWide, ClusterOnly: true,
		Doc: "Which replicas the controller moves by itself. With repair, it rebuilds the replicas of brokers and disks that are gone. " +
			"With full, it also relieves full disks, spreads racks, and evens the shares of the brokers. With off, it only drains " +
			"brokers that are being removed. A new cluster sets full, unless its first broker has another value. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: KeyBalanceGone, Type: wire.TypeLong, Default: "1800000", validate: atLeast(1000), Update: ClusterWide, ClusterOnly: true,
		Doc: "How long a broker or a log directory must be down before its replicas are rebuilt elsewhere, in milliseconds. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: KeyBalanceSettle, Type: wire.TypeLong, Default: "300000", validate: atLeast(0), Update: ClusterWide, ClusterOnly: true,
		Doc: "How long all brokers must be steady before the controller evens their shares, in milliseconds. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
	{
		Name: KeyBalanceRate, Type: wire.TypeLong, Default: "50000000", validate: between(1000, 1<<40), Update: ClusterWide, ClusterOnly: true,
		Doc: "How many bytes per second a broker sends, or receives, in the moves that the controller begins, on top of what producers " +
			"write. Repairs and removals get twice as much. A change also applies to running moves. " +
			"All brokers share one value, as for min.insync.replicas.",
	},
}
