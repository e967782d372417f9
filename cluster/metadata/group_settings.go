package metadata

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// groupPrefix begins the key of each group setting in the metadata log: "group:NAME:KEY". The log stores these settings
// like settings that apply to all brokers. So brokers of earlier versions also store group settings, without using them. A
// separate record type for these settings would make such brokers stop.
const groupPrefix = "group:"

const (
	// maxGroupSettings limits the number of settings in the cluster that belong to groups or apply to all brokers. A client can
	// name any number of groups, and every broker keeps the settings in memory.
	maxGroupSettings = 10_000
	// maxConfiguredGroupName is the length in bytes of the longest name of a group that can have settings.
	maxConfiguredGroupName = 1024
)

// GroupSettings returns the settings of one group, sorted by key.
func (img *Image) GroupSettings(group wire.GroupID) []Setting {
	var own []Setting
	prefix := groupSettingPrefix(group)
	first, _ := slices.BinarySearchFunc(img.clusterConfigs, prefix, func(s Setting, key string) int { return cmp.Compare(s.Key, key) })
	for _, s := range img.clusterConfigs[first:] {
		key, ok := strings.CutPrefix(s.Key, prefix)
		if !ok {
			break
		}
		if !strings.Contains(key, ":") { // otherwise the setting belongs to another group, which has ':' in its name
			own = append(own, Setting{key, s.Value})
		}
	}
	return own
}

// ConfiguredGroups returns the names of the groups that have settings, in order.
func (img *Image) ConfiguredGroups() []string {
	var names []string
	for _, s := range img.clusterConfigs {
		if name, ok := strings.CutPrefix(s.Key, groupPrefix); ok {
			names = append(names, name[:strings.LastIndexByte(name, ':')])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// allBrokersSettings returns the settings that apply to all brokers, without those of groups.
func (img *Image) allBrokersSettings() []Setting {
	return slices.DeleteFunc(slices.Clone(img.clusterConfigs), func(s Setting) bool { return strings.HasPrefix(s.Key, groupPrefix) })
}

func groupSettingPrefix(group wire.GroupID) string { return groupPrefix + string(group) + ":" }

// findGroup returns the group as a resource that AlterConfigs can change. The group need not exist yet.
func (a *alteration) findGroup(name string) (resource, error) {
	own := a.img.GroupSettings(wire.GroupID(name))
	if name == "" || len(name) > maxConfiguredGroupName {
		return resource{}, wire.Errorf(wire.InvalidRequest, "the name of a group with settings must have 1 to %d bytes", maxConfiguredGroupName)
	}
	return resource{
		settings: own, lookup: settings.LookupGroupKey,
		allowed: func(*settings.Key) error { return nil },
		unknown: settings.UnknownGroupKey,
		validate: func(next []Setting, changed func(string) bool) error {
			a.addedGroupSettings += max(0, len(next)-len(own))
			if len(next) > len(own) && len(a.img.clusterConfigs)+a.addedGroupSettings > maxGroupSettings {
				return wire.Errorf(wire.PolicyViolation,
					"the cluster can have at most %d settings for groups and for all brokers together: "+
						"delete the settings of groups that do not exist any more", maxGroupSettings)
			}
			return validateGroupSettings(next, a.sources(), changed)
		},
	}, nil
}

// validateGroupSettings refuses a number that is outside the brokers' limits, and a session timeout that is not longer than the
// heartbeat interval. It checks only values that change.
func validateGroupSettings(own []Setting, src sources, changed func(key string) bool) error {
	value := func(key string) int64 {
		k, _ := settings.LookupGroupKey(key)
		v, _ := src.inForce(k, own)
		return v.number()
	}
	for _, limit := range []struct{ key, low, high string }{
		{settings.KeyGroupSessionTimeout, "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms"},
		{settings.KeyGroupHeartbeatInterval, "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms"},
		{settings.KeyStreamsSessionTimeout, "group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms"},
		{settings.KeyStreamsHeartbeatInterval, "group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"},
		{settings.KeyShareSessionTimeout, "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms"},
		{settings.KeyShareHeartbeatInterval, "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"},
		{settings.KeyShareLockDuration, "group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms"},
		{settings.KeyShareDeliveryLimit, "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"},
		{settings.KeyShareMaxLocks, "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks"},
	} {
		n, low, high := value(limit.key), brokerNumber(limit.low, src), brokerNumber(limit.high, src)
		if changed(limit.key) && (n < low || n > high) {
			return wire.Errorf(wire.InvalidConfig, "invalid value %d for configuration %s: it must be between %d (%s) and %d (%s)",
				n, limit.key, low, limit.low, high, limit.high)
		}
	}
	for _, pair := range [][2]string{
		{settings.KeyGroupSessionTimeout, settings.KeyGroupHeartbeatInterval},
		{settings.KeyStreamsSessionTimeout, settings.KeyStreamsHeartbeatInterval},
		{settings.KeyShareSessionTimeout, settings.KeyShareHeartbeatInterval},
	} {
		session, heartbeat := value(pair[0]), value(pair[1])
		if (changed(pair[0]) || changed(pair[1])) && session <= heartbeat {
			return wire.Errorf(wire.InvalidConfig, "%s (%d) must be more than %s (%d)", pair[0], session, pair[1], heartbeat)
		}
	}
	const most = "group.streams.max.standby.replicas"
	if n, high := value(settings.KeyStreamsStandbys), brokerNumber(most, src); changed(settings.KeyStreamsStandbys) && n > high {
		return wire.Errorf(wire.InvalidConfig, "invalid value %d for configuration %s: it must be at most %d (%s)", n, settings.KeyStreamsStandbys, high, most)
	}
	return nil
}

// groupRecord returns the record that changes the settings of a group.
func groupRecord(group string, set []Setting, unset []string) *ConfigChanged {
	prefix := groupSettingPrefix(wire.GroupID(group))
	r := &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker}}
	for _, s := range set {
		r.Set = append(r.Set, Setting{prefix + s.Key, s.Value})
	}
	for _, key := range unset {
		r.Unset = append(r.Unset, prefix+key)
	}
	return r
}
