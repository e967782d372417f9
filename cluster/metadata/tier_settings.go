package metadata

import (
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// TierSettings are the settings of a broker for tiered storage. All but Interval can change while the broker runs.
type TierSettings struct {
	Interval    time.Duration // between two checks of a partition
	ListTimeout time.Duration // of a search for an offset
	CopyRate    int64         // bytes per second; 0: no limit
	FetchRate   int64         // bytes per second; 0: no limit
	CacheBytes  int64
	Copiers     int // number of parallel uploads
	Readers     int // number of parallel downloads
}

// TierSettings returns the settings that are in force on this broker.
func (l *Local) TierSettings() TierSettings {
	duration := func(key string) time.Duration { return min(durationOrMax(l.Number(key)), longestWait) }
	rate := func(key string) int64 {
		if n := l.Number(key); n < math.MaxInt64 {
			return n
		}
		return 0
	}
	return TierSettings{
		Interval: duration(settings.KeyTierInterval), ListTimeout: duration(settings.KeyTierListTimeout),
		CopyRate: rate(settings.KeyTierCopyRate), FetchRate: rate(settings.KeyTierFetchRate), CacheBytes: l.Number(settings.KeyTierCache),
		Copiers: int(l.Number(settings.KeyTierCopiers)), Readers: int(l.Number(settings.KeyTierReaders)),
	}
}

// Values that refer to another setting.
const (
	asTotal = -2 // in local.retention.*: the value of retention.*
	asLocal = -1 // in remote.copy.lag.*: the local retention
)

// tierLimits has the values of local.retention.* and remote.copy.lag.* as they are set.
type tierLimits struct{ localMillis, localBytes, lagMillis, lagBytes int64 }

// set changes the field that belongs to a key, if there is one.
func (l *tierLimits) set(key string, n int64) {
	switch key {
	case settings.KeyLocalAge:
		l.localMillis = n
	case settings.KeyLocalBytes:
		l.localBytes = n
	case settings.KeyCopyLagAge:
		l.lagMillis = n
	case settings.KeyCopyLagBytes:
		l.lagBytes = n
	}
}

// Tier returns the limits of a tiered topic. The local retention never exceeds the total one, although the settings can say
// so after a change of the brokers' defaults.
func (c *TopicConfig) Tier() tier.Config {
	retention, set := tier.Limit{Age: c.RetentionAge, Bytes: c.RetentionBytes}, c.tierLimits
	cfg := tier.Config{Total: tier.Limit{Age: -1, Bytes: -1}, CopyDisabled: c.copyDisabled}
	if c.Delete {
		cfg.Total = retention
	}
	if cfg.Local = cfg.Total; !c.copyDisabled {
		local := resolveLimit(set.localMillis, set.localBytes, asTotal, retention)
		cfg.Local = tier.Limit{Age: stricter(local.Age, cfg.Total.Age), Bytes: stricter(local.Bytes, cfg.Total.Bytes)}
	}
	cfg.Lag = resolveLimit(set.lagMillis, set.lagBytes, asLocal, cfg.Local)
	if c.Held { // the local retention goes on, since it removes only uploaded records
		cfg.Total.Age = -1
	}
	return cfg
}

// resolveLimit returns the limit for two settings. A setting with the value "reference" takes its value from another limit.
func resolveLimit(millis, bytes, reference int64, other tier.Limit) tier.Limit {
	if millis != reference {
		other.Age = durationOrForever(millis)
	}
	if bytes != reference {
		other.Bytes = bytes
	}
	return other
}

// stricter returns the lower of two limits. A negative value means no limit.
func stricter[T ~int64](a, b T) T {
	if b >= 0 && (a < 0 || a > b) {
		return b
	}
	return a
}

// tiered reports whether the topic has remote.storage.enable. Brokers have no default for that key.
func (t *topic) tiered() bool { return isOn(t.configs, settings.KeyTiered) }

func isOn(own []Setting, key string) bool {
	value, _ := setting(own, key)
	on, _ := settings.ParseBool(value)
	return on
}

// validateTiering checks the next settings of a topic by Kafka's rules for tiered storage. A new topic has no settings
// before. A topic without tiering can have any limits, since earlier versions of Troupe have ignored them.
func (img *Image) validateTiering(name string, before, next []Setting, src sources) error {
	was, is := isOn(before, settings.KeyTiered), isOn(next, settings.KeyTiered)
	switch {
	case was && !is && !isOn(next, settings.KeyDeleteOnDisable):
		return wire.Errorf(wire.InvalidConfig, "turning %s off deletes the uploaded records: also set %s=true, "+
			"or keep them and stop the uploads with %s=true", settings.KeyTiered, settings.KeyDeleteOnDisable, settings.KeyCopyDisabled)
	case !is:
		return nil
	case !was:
		if err := img.allowsTiering(name, src); err != nil {
			return err
		}
	}
	// The brokers' defaults can change under a tiered topic. The topic must then still accept changes of other keys.
	changed := func(keys ...string) bool {
		return !was || slices.ContainsFunc(keys, func(key string) bool {
			return topicValue(key, before, src) != topicValue(key, next, src)
		})
	}
	if changed(settings.KeyCleanupPolicy) && compacts(next, src) {
		return wire.Errorf(wire.InvalidConfig, "a compacted topic cannot have %s=true: cleanup.policy must be delete or empty", settings.KeyTiered)
	}
	for _, keys := range ageAndSizeKeys {
		if err := keys.validate(next, src); err != nil && changed(keys.total, keys.local, keys.lag, settings.KeyCopyDisabled) {
			return err
		}
	}
	return nil
}

func compacts(own []Setting, src sources) bool {
	return slices.Contains(settings.SplitList(topicValue(settings.KeyCleanupPolicy, own, src).value), settings.PolicyCompact)
}

// allowsTiering returns an error if the cluster cannot begin to tier a topic.
func (img *Image) allowsTiering(name string, src sources) error {
	switch {
	case wire.IsInternalTopic(name):
		return wire.Errorf(wire.InvalidConfig, "the internal topic %s cannot have %s=true", name, settings.KeyTiered)
	case img.metadataVersion() < versionBackups:
		return wire.Errorf(wire.InvalidConfig,
			`%s=true needs a newer metadata version: upgrade all brokers, and run "troupe cluster finish-upgrade"`, settings.KeyTiered)
	case src.static[settings.KeyTierURL] == "":
		return wire.Errorf(wire.InvalidConfig, "%s=true needs a store: set %s on all brokers, and restart them", settings.KeyTiered, settings.KeyTierURL)
	}
	return nil
}

// tierLimitKeys are the keys of the three limits of a tiered topic, either for the age or for the size.
type tierLimitKeys struct{ total, local, lag string }

var ageAndSizeKeys = []tierLimitKeys{
	{"retention.ms", settings.KeyLocalAge, settings.KeyCopyLagAge},
	{"retention.bytes", settings.KeyLocalBytes, settings.KeyCopyLagBytes},
}

func (k tierLimitKeys) validate(own []Setting, src sources) error {
	of := func(key string) int64 { return topicValue(key, own, src).number() }
	total, local, lag := max(of(k.total), -1), of(k.local), of(k.lag)
	if local == asTotal {
		local = total
	}
	switch {
	case local < 0 && total >= 0:
		return wire.Errorf(wire.InvalidConfig, "%s must not be unlimited (-1) while %s is %d", k.local, k.total, total)
	case local > total && total >= 0:
		return wire.Errorf(wire.InvalidConfig, "%s (%d) must not be more than %s (%d)", k.local, local, k.total, total)
	case local != total && isOn(own, settings.KeyCopyDisabled):
		return wire.Errorf(wire.InvalidConfig, "with %s=true, new records stay on disk: set %s to -2, or to the value of %s (%d)",
			settings.KeyCopyDisabled, k.local, k.total, total)
	case lag > local && local >= 0:
		return wire.Errorf(wire.InvalidConfig, "%s (%d) must not be more than %s (%d)", k.lag, lag, k.local, local)
	}
	return nil
}
