package metadata

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// clusterWithStore returns a cluster whose controller has a remote.storage.url.
func clusterWithStore(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 1)
	c.env.Static = map[string]string{settings.KeyTierURL: "file:///tiers"}
	return c
}

// expectRefusal checks that an error is an INVALID_CONFIG with the wanted text, or nil if that text is empty.
func expectRefusal(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && (wire.Code(err) != wire.InvalidConfig || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: error = %v, want %q", what, err, want)
	}
}

func TestLimitsOfTieredTopicAreResolved(t *testing.T) {
	limit := func(millis, bytes int64) tier.Limit { return tier.Limit{Age: durationOrForever(millis), Bytes: bytes} }
	total, none := limit(900, 9000), limit(-1, -1)
	for _, tc := range []struct {
		own, broker string
		want        tier.Config
	}{
		{"", "", tier.Config{Total: total, Local: total, Lag: limit(0, 9000)}},
		{"local.retention.ms 5 remote.copy.lag.ms -1", "log.local.retention.bytes 7", tier.Config{Total: total, Local: limit(5, 7), Lag: limit(5, 7)}},
		{"remote.copy.lag.bytes 3", "log.remote.copy.lag.ms 2", tier.Config{Total: total, Local: total, Lag: limit(2, 3)}},
		{"", "log.local.retention.ms -1", tier.Config{Total: total, Local: total, Lag: limit(0, 9000)}},
		{"", "log.local.retention.bytes 9001", tier.Config{Total: total, Local: total, Lag: limit(0, 9000)}},
		{"remote.log.copy.disable true", "log.local.retention.ms 5", tier.Config{Total: total, Local: total, Lag: limit(0, 9000), CopyDisabled: true}},
		{"local.retention.ms 5", "log.cleanup.policy compact", tier.Config{Total: none, Local: limit(5, 9000), Lag: limit(0, 9000)}},
	} {
		c := clusterWithStore(t)
		c.mustCreate("t", 1, 1, strings.Fields("remote.storage.enable true retention.ms 900 retention.bytes 9000 "+tc.own)...)
		key, value, _ := strings.Cut(tc.broker, " ")
		got, _ := c.img.Local(1, map[string]string{key: value}).TopicConfig(c.img.topicByName("t").id)
		if got.Tier() != tc.want || !got.Tiered || got.Compact || got.Limits.Compacted {
			t.Errorf("topic with %q, broker with %q: %+v has %+v, want %+v, tiered and not compacted", tc.own, tc.broker, got, got.Tier(), tc.want)
		}
	}
}

func TestSettingsAreValidatedOnlyForTieredTopics(t *testing.T) {
	for given, want := range map[string]string{
		"cleanup.policy compact":                                "compacted",
		"cleanup.policy delete,compact":                         "compacted",
		"retention.ms 5 local.retention.ms 6":                   "local.retention.ms (6) must not be more than retention.ms (5)",
		"retention.bytes 5 local.retention.bytes 6":             "local.retention.bytes (6) must not be more",
		"local.retention.ms -1":                                 "unlimited",
		"local.retention.ms 5 remote.copy.lag.ms 6":             "remote.copy.lag.ms (6) must not be more",
		"retention.bytes 5 remote.copy.lag.bytes 6":             "remote.copy.lag.bytes (6) must not be more",
		"remote.log.copy.disable true local.retention.bytes 5":  "set local.retention.bytes to -2",
		"remote.log.copy.disable true local.retention.bytes -1": "",
		"retention.ms 5 local.retention.ms 5":                   "",
		"retention.ms -1 local.retention.ms -1":                 "",
		"local.retention.bytes 5 remote.copy.lag.bytes 5":       "",
	} {
		c, pairs := clusterWithStore(t), strings.Fields(given)
		expectRefusal(t, "creation with "+given, c.create("new", 1, 1, append(pairs, settings.KeyTiered, "true")...).Err, want)
		c.mustCreate("t", 1, 1, pairs...)
		expectRefusal(t, "tiering of a topic with "+given, c.alter(topicT, false, set(settings.KeyTiered, "true")), want)

		c = clusterWithStore(t)
		c.mustCreate("t", 1, 1, settings.KeyTiered, "true")
		var changes []wire.ConfigChange
		for i := 0; i < len(pairs); i += 2 {
			changes = append(changes, set(pairs[i], pairs[i+1]))
		}
		expectRefusal(t, "change of a tiered topic to "+given, c.alter(topicT, false, changes...), want)
	}
}

func TestTieringNeedsStoreUpgradeAndOrdinaryTopic(t *testing.T) {
	expectRefusal(t, "without a store", newCluster(t, 1).create("t", 1, 1, settings.KeyTiered, "true").Err, "set remote.storage.url")
	c := clusterWithStore(t)
	on := []Setting{{settings.KeyTiered, "true"}}
	expectRefusal(t, "internal topic", c.img.validateTiering(wire.OffsetsTopic, nil, on, c.img.sources(c.env.Static)), "internal")
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: 6}})
	expectRefusal(t, "before the upgrade", c.create("t", 1, 1, settings.KeyTiered, "true").Err, "finish-upgrade")
}

func TestTurningTieringOffNeedsDeleteOnDisable(t *testing.T) {
	for name, change := range map[string]wire.ConfigChange{
		"false": set(settings.KeyTiered, "false"), "removal": unset(settings.KeyTiered), "replacement": set("retention.ms", "5"),
	} {
		c, replace := clusterWithStore(t), name == "replacement"
		c.mustCreate("t", 1, 1, settings.KeyTiered, "true")
		expectRefusal(t, name, c.alter(topicT, replace, change), "also set remote.log.delete.on.disable=true")
		if err := c.alter(topicT, replace, change, set(settings.KeyDeleteOnDisable, "true")); err != nil || c.img.topicByName("t").tiered() {
			t.Errorf("%s with %s: error = %v, want a topic without tiering", name, settings.KeyDeleteOnDisable, err)
		}
	}
}

func TestTieredTopicAcceptsOtherChangesAfterBrokersHaveChanged(t *testing.T) {
	c := clusterWithStore(t)
	c.mustCreate("t", 1, 1, settings.KeyTiered, "true", settings.KeyLocalAge, "5000")
	c.env.Static = map[string]string{"log.cleanup.policy": "compact", "log.retention.ms": "1000"}
	expectRefusal(t, "change of another key", c.alter(topicT, false, set("retention.bytes", "5")), "")
}

func TestClientsCanChangeRatesOfTieringButNotItsPlace(t *testing.T) {
	c := clusterWithStore(t)
	for _, key := range []string{settings.KeyTierURL, settings.KeyTierEndpoint, settings.KeyTierRegion, settings.KeyTierCredentials, settings.KeyTierAccessKeyID, settings.KeyTierSecretKey} {
		if err := c.alter(allBrokers, false, set(key, "static")); wire.Code(err) != wire.InvalidRequest {
			t.Errorf("change of %s returned %v, want INVALID_REQUEST", key, err)
		}
	}
	expectRefusal(t, "change of a rate", c.alter(allBrokers, false, set(settings.KeyTierCopyRate, "5")), "")
	want := TierSettings{Interval: 30 * time.Second, ListTimeout: 30 * time.Second, CopyRate: 5, CacheBytes: 256 << 20, Copiers: 4, Readers: 32}
	if got := c.img.Local(1, nil).TierSettings(); got != want {
		t.Errorf("settings = %+v, want %+v", got, want)
	}
}

func TestRestoredTopicIsTieredOnlyWithStoreAndWithoutCompaction(t *testing.T) {
	c := clusterWithStore(t)
	c.mustCreate("t", 1, 1, settings.KeyTiered, "true")
	saved := c.img.topicByName("t").save(sources{static: map[string]string{"log.cleanup.policy": "compact,delete"}})
	for name, tc := range map[string]struct {
		static            map[string]string
		override          []Setting
		tiered, compacted bool
	}{
		"with a store":    {c.env.Static, nil, true, false},
		"without a store": {nil, nil, false, false},
		"with compaction": {c.env.Static, []Setting{{settings.KeyCleanupPolicy, "compact"}}, false, true},
	} {
		configs, kept, untiered := c.img.restoredSettings(&saved, tc.override, c.img.sources(tc.static))
		if got := c.img.defaults.with(&topic{configs: configs, defaults: Defaults{Kept: kept}}); got.Tiered != tc.tiered || untiered == tc.tiered || got.Compact != tc.compacted {
			t.Errorf("%s: settings = %v, untiered = %t; want tiered = %t, compacted = %t", name, configs, untiered, tc.tiered, tc.compacted)
		}
	}
}
