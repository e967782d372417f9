package settings

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// The configuration keys of groups that have an effect in Troupe.
const (
	KeyGroupSessionTimeout    = "consumer.session.timeout.ms"
	KeyGroupHeartbeatInterval = "consumer.heartbeat.interval.ms"

	KeyStreamsSessionTimeout    = "streams.session.timeout.ms"
	KeyStreamsHeartbeatInterval = "streams.heartbeat.interval.ms"
	KeyStreamsStandbys          = "streams.num.standby.replicas"
	KeyStreamsInitialDelay      = "streams.initial.rebalance.delay.ms"
)

// LookupGroupKey finds a configuration key of groups by its name. It returns false if there is none.
func LookupGroupKey(name string) (*Key, bool) { return findKey(groupKeys, name) }

// GroupKeys returns all keys of groups, sorted by name. The caller must not change them.
func GroupKeys() []Key { return groupKeys }

// groupKeys holds every configuration key of groups, sorted by name. Keys of Kafka that are not listed here come from
// kafka_keys.tsv.
var groupKeys = sortedByName(withKafkaKeys(scopeGroup, slices.Concat(groupShareKeys, []Key{
	{
		Name: KeyGroupSessionTimeout, Type: wire.TypeInt, Default: "45000", Synonyms: synonym("group.consumer.session.timeout.ms"),
		Doc: "How long a member can be without a heartbeat before it is fenced, in milliseconds, if the group uses the consumer protocol.",
	},
	{
		Name: KeyGroupHeartbeatInterval, Type: wire.TypeInt, Default: "5000", Synonyms: synonym("group.consumer.heartbeat.interval.ms"),
		Doc: "How often members send heartbeats, in milliseconds, if the group uses the consumer protocol.",
	},
	{
		Name: KeyStreamsSessionTimeout, Type: wire.TypeInt, Default: "45000", Synonyms: synonym("group.streams.session.timeout.ms"),
		Doc: "How long a member can be without a heartbeat before it is fenced, in milliseconds, if the group uses the streams protocol.",
	},
	{
		Name: KeyStreamsHeartbeatInterval, Type: wire.TypeInt, Default: "5000", Synonyms: synonym("group.streams.heartbeat.interval.ms"),
		Doc: "How often members send heartbeats, in milliseconds, if the group uses the streams protocol.",
	},
	{
		Name: KeyStreamsStandbys, Type: wire.TypeInt, Default: "0", Synonyms: synonym("group.streams.num.standby.replicas"),
		Doc: "How many standby tasks each stateful task has, if the group uses the streams protocol. It replaces num.standby.replicas of the application.",
	},
	likeBrokerKey(KeyStreamsInitialDelay, "group.streams.initial.rebalance.delay.ms"),
})))

// likeBrokerKey returns a configuration key of groups that copies the type, default and documentation of a broker key. The value of the
// broker key is the default of all groups.
func likeBrokerKey(name, broker string) Key {
	k, _ := findKey(brokerKeys, broker)
	return Key{Name: name, Type: k.Type, Default: k.Default, Synonyms: synonym(broker), Doc: k.Doc}
}
