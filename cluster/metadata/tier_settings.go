package metadata

import (
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// The broker keys that say where tiered topics keep their old records.
const (
	KeyTierURL         = "remote.storage.url"
	KeyTierEndpoint    = "remote.storage.s3.endpoint"
	KeyTierRegion      = "remote.storage.s3.region"
	KeyTierCredentials = "remote.storage.s3.credentials"
	KeyTierAccessKeyID = "remote.storage.s3.access.key.id"
	KeyTierSecretKey   = "remote.storage.s3.secret.access.key"
	KeyTierToken       = "remote.storage.s3.session.token"
	KeyTierAddressing  = "remote.storage.s3.addressing"
	KeyTierKMSKeyID    = "remote.storage.s3.sse.kms.key.id"
	KeyTierSystem      = "remote.log.storage.system.enable"
)

// The broker keys behind TierSettings.
const (
	keyTierInterval    = "remote.log.manager.task.interval.ms"
	keyTierListTimeout = "remote.list.offsets.request.timeout.ms"
	keyTierCopyRate    = "remote.log.manager.copy.max.bytes.per.second"
	keyTierFetchRate   = "remote.log.manager.fetch.max.bytes.per.second"
	keyTierCache       = "remote.storage.cache.bytes"
	keyTierCopiers     = "remote.log.manager.copier.thread.pool.size"
	keyTierReaders     = "remote.log.reader.threads"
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
		Interval: duration(keyTierInterval), ListTimeout: duration(keyTierListTimeout),
		CopyRate: rate(keyTierCopyRate), FetchRate: rate(keyTierFetchRate), CacheBytes: l.Number(keyTierCache),
		Copiers: int(l.Number(keyTierCopiers)), Readers: int(l.Number(keyTierReaders)),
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
	case keyLocalAge:
		l.localMillis = n
	case keyLocalBytes:
		l.localBytes = n
	case keyCopyLagAge:
		l.lagMillis = n
	case keyCopyLagBytes:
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
func (t *topic) tiered() bool { return isOn(t.configs, keyTiered) }

func isOn(settings []Setting, key string) bool {
	value, _ := setting(settings, key)
	on, _ := parseBool(value)
	return on
}

// validateTiering checks the next settings of a topic by Kafka's rules for tiered storage. A new topic has no settings
// before. A topic without tiering can have any limits, since earlier versions of Troupe have ignored them.
func (img *Image) validateTiering(name string, before, next []Setting, src sources) error {
	was, is := isOn(before, keyTiered), isOn(next, keyTiered)
	switch {
	case was && !is && !isOn(next, keyDeleteOnDisable):
		return wire.Errorf(wire.InvalidConfig, "turning %s off deletes the uploaded records: also set %s=true, "+
			"or keep them and stop the uploads with %s=true", keyTiered, keyDeleteOnDisable, keyCopyDisabled)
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
	if changed(keyCleanupPolicy) && compacts(next, src) {
		return wire.Errorf(wire.InvalidConfig, "a compacted topic cannot have %s=true: cleanup.policy must be delete or empty", keyTiered)
	}
	for _, keys := range ageAndSizeKeys {
		if err := keys.validate(next, src); err != nil && changed(keys.total, keys.local, keys.lag, keyCopyDisabled) {
			return err
		}
	}
	return nil
}

func compacts(own []Setting, src sources) bool {
	return slices.Contains(splitList(topicValue(keyCleanupPolicy, own, src).value), policyCompact)
}

// allowsTiering returns an error if the cluster cannot begin to tier a topic.
func (img *Image) allowsTiering(name string, src sources) error {
	switch {
	case wire.IsInternalTopic(name):
		return wire.Errorf(wire.InvalidConfig, "the internal topic %s cannot have %s=true", name, keyTiered)
	case img.metadataVersion() < versionBackups:
		return wire.Errorf(wire.InvalidConfig,
			`%s=true needs a newer metadata version: upgrade all brokers, and run "troupe cluster finish-upgrade"`, keyTiered)
	case src.static[KeyTierURL] == "":
		return wire.Errorf(wire.InvalidConfig, "%s=true needs a store: set %s on all brokers, and restart them", keyTiered, KeyTierURL)
	}
	return nil
}

// tierLimitKeys are the keys of the three limits of a tiered topic, either for the age or for the size.
type tierLimitKeys struct{ total, local, lag string }

var ageAndSizeKeys = []tierLimitKeys{{"retention.ms", keyLocalAge, keyCopyLagAge}, {"retention.bytes", keyLocalBytes, keyCopyLagBytes}}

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
	case local != total && isOn(own, keyCopyDisabled):
		return wire.Errorf(wire.InvalidConfig, "with %s=true, new records stay on disk: set %s to -2, or to the value of %s (%d)",
			keyCopyDisabled, k.local, k.total, total)
	case lag > local && local >= 0:
		return wire.Errorf(wire.InvalidConfig, "%s (%d) must not be more than %s (%d)", k.lag, lag, k.local, local)
	}
	return nil
}
