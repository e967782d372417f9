package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// brokerGroupKeys are the broker keys that concern consumer groups.
var brokerGroupKeys = []Key{
	{
		Name: "group.min.session.timeout.ms", Type: wire.TypeInt, Default: "6000", validate: atLeast(1), Update: PerBroker,
		Doc: "The shortest session timeout that a member of a classic group can ask for, in milliseconds.",
	},
	{
		Name: "group.max.session.timeout.ms", Type: wire.TypeInt, Default: "1800000", validate: atLeast(1), Update: PerBroker,
		Doc: "The longest session timeout that a member of a classic group can ask for, in milliseconds.",
	},
	{
		Name: "group.initial.rebalance.delay.ms", Type: wire.TypeInt, Default: "3000", validate: atLeast(0), Update: PerBroker,
		Doc: "How long an empty classic group waits for more members before its first rebalance, in milliseconds.",
	},
	{
		Name: "group.max.size", Type: wire.TypeInt, Default: maxInt, Update: PerBroker,
		Doc: "The largest number of members of a classic group.",
	},
	{
		Name: "group.consumer.session.timeout.ms", Type: wire.TypeInt, Default: "45000", Update: PerBroker,
		Doc: "How long a member of a consumer protocol group can be without a heartbeat before it is fenced, in milliseconds.",
	},
	{
		Name: "group.consumer.heartbeat.interval.ms", Type: wire.TypeInt, Default: "5000", Update: PerBroker,
		Doc: "How often members of consumer protocol groups send heartbeats, in milliseconds.",
	},
	groupLimit("group.consumer.min.session.timeout.ms", "45000", "The shortest consumer.session.timeout.ms that can be set for a group."),
	groupLimit("group.consumer.max.session.timeout.ms", "60000", "The longest consumer.session.timeout.ms that can be set for a group."),
	groupLimit("group.consumer.min.heartbeat.interval.ms", "5000", "The shortest consumer.heartbeat.interval.ms that can be set for a group."),
	groupLimit("group.consumer.max.heartbeat.interval.ms", "15000", "The longest consumer.heartbeat.interval.ms that can be set for a group."),
	{
		Name: "group.consumer.max.size", Type: wire.TypeInt, Default: maxInt, Update: PerBroker,
		Doc: "The largest number of members of a consumer protocol group.",
	},
	{
		Name: "group.consumer.assignors", Type: wire.TypeList, Default: "uniform,range", validate: validateAssignors, Update: PerBroker,
		// Kafka: also accepts the names of Java classes.
		Doc: "The assignors that consumer protocol groups can use: uniform, range. The first one is the default.",
	},
	{
		Name: "group.consumer.migration.policy", Type: wire.TypeString, Default: "bidirectional", Update: PerBroker,
		validate: func(value string) error {
			return oneOf("bidirectional", "upgrade", "downgrade", "disabled")(strings.ToLower(value))
		},
		Doc: "Whether a group with members can change between the classic and the consumer protocol: " +
			"bidirectional, upgrade (to consumer), downgrade (to classic) or disabled.",
	},
	{
		Name: "group.streams.session.timeout.ms", Type: wire.TypeInt, Default: "45000", Update: PerBroker,
		Doc: "How long a member of a streams protocol group can be without a heartbeat before it is fenced, in milliseconds.",
	},
	{
		Name: "group.streams.heartbeat.interval.ms", Type: wire.TypeInt, Default: "5000", Update: PerBroker,
		Doc: "How often members of streams protocol groups send heartbeats, in milliseconds.",
	},
	groupLimit("group.streams.min.session.timeout.ms", "45000", "The shortest streams.session.timeout.ms that can be set for a group."),
	groupLimit("group.streams.max.session.timeout.ms", "60000", "The longest streams.session.timeout.ms that can be set for a group."),
	groupLimit("group.streams.min.heartbeat.interval.ms", "5000", "The shortest streams.heartbeat.interval.ms that can be set for a group."),
	groupLimit("group.streams.max.heartbeat.interval.ms", "15000", "The longest streams.heartbeat.interval.ms that can be set for a group."),
	{
		Name: "group.streams.max.size", Type: wire.TypeInt, Default: maxInt, Update: PerBroker,
		Doc: "The largest number of members of a streams protocol group. Each thread of an application is a member.",
	},
	{
		Name: "group.streams.num.standby.replicas", Type: wire.TypeInt, Default: "0", Update: PerBroker,
		Doc: "How many standby tasks each stateful task has in streams protocol groups. It replaces num.standby.replicas of the application.",
	},
	groupLimit("group.streams.max.standby.replicas", "2", "The largest streams.num.standby.replicas that can be set for a group."),
	{
		Name: "group.streams.initial.rebalance.delay.ms", Type: wire.TypeInt, Default: "3000", Update: PerBroker,
		Doc: "How long a streams protocol group waits for more members after the first one, before it assigns tasks, in milliseconds.",
	},
	{
		// The upper bound exists because the report about all these groups is one message between brokers.
		Name: "group.lag.max.groups", Type: wire.TypeInt, Default: strconv.Itoa(wire.MaxReportedGroups), validate: between(1, 20_000), Update: PerBroker,
		Doc: "The largest number of its groups whose lag a broker measures for the metrics, the console and troupe top; up to 20000. " +
			"The metric troupe_groups_without_lag counts the others.",
	},
	{
		Name: "offsets.retention.minutes", Type: wire.TypeInt, Default: "10080", Update: PerBroker,
		Doc: "How long committed offsets are kept after the group has lost its last member, in minutes. " +
			"In a group with members, an offset of a topic without subscribers is kept for this time after its commit.",
	},
	{
		Name: "offsets.retention.check.interval.ms", Type: wire.TypeLong, Default: "600000", Update: PerBroker,
		Doc: "How often the broker looks for expired offsets, in milliseconds.",
	},
	{
		Name: "offset.metadata.max.bytes", Type: wire.TypeInt, Default: "4096", validate: atLeast(0), Update: PerBroker,
		Doc: "The largest size of the metadata of a committed offset, in bytes.",
	},
	{
		Name: "offsets.topic.num.partitions", Type: wire.TypeInt, Default: "50", validate: between(1, MaxPartitionsPerRequest),
		Doc: "The number of partitions of __consumer_offsets when it is created. " +
			"It cannot change later, because it determines in which partition a group has its offsets.",
	},
	{
		Name: "offsets.topic.replication.factor", Type: wire.TypeShort, Default: "3", validate: between(1, MaxReplicas),
		// Kafka: does not create the topic while the cluster has fewer brokers than this number.
		Doc: "The replication factor of __consumer_offsets. With fewer brokers than this number, " +
			"each broker has a replica, and more replicas are added as the cluster grows.",
	},
	{
		Name: "offsets.topic.segment.bytes", Type: wire.TypeInt, Default: "104857600",
		Doc: "The segment size of __consumer_offsets when it is created, in bytes. Small segments are compacted sooner and loaded faster.",
	},
}

// groupLimit returns a key that limits a setting of groups.
//
// Kafka: the key also limits the default of this setting, such as group.consumer.session.timeout.ms. In Troupe, the key limits only
// the value that is set for a single group.
func groupLimit(name, value, doc string) Key {
	return Key{Name: name, Type: wire.TypeInt, Default: value, Update: PerBroker, Doc: doc}
}

func validateAssignors(value string) error {
	list := SplitList(value)
	if len(list) == 0 {
		return fmt.Errorf("it must have at least one of uniform and range")
	}
	for i, name := range list {
		if name != "uniform" && name != "range" || slices.Contains(list[:i], name) {
			return fmt.Errorf("%q: each assignor must be uniform or range, and listed once", name)
		}
	}
	return nil
}
