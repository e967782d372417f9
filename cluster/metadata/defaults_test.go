package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

const hourMillis = "3600000"

// expectValue checks what DescribeConfigs says about a key of topic t, also in the image from a snapshot.
func (c *cluster) expectValue(when, key, want string, source wire.ConfigSource) {
	c.t.Helper()
	c.restoreSnapshot()
	entries := c.img.Local(1, c.env.Static).TopicConfigEntries("t")
	e := entries[slices.IndexFunc(entries, func(e wire.ConfigEntry) bool { return e.Name == key })]
	if first := e.Synonyms[0]; *e.Value != want || e.Source != source || first.Source != source {
		c.t.Errorf("%s %s = %s from source %d, with the first synonym from %d; want %s from %d", key, when, *e.Value, e.Source, first.Source, want, source)
	}
}

// expectKeptForEver checks that topic t has an unlimited retention as its default.
func (c *cluster) expectKeptForEver(when string) {
	c.t.Helper()
	c.expectValue(when, "retention.ms", "-1", wire.SourceDefault)
	if config, _ := c.img.Local(1, c.env.Static).TopicConfig(c.img.topicByName("t").id); config.ExpiresByAge() {
		c.t.Errorf("retention %s = %s, want none", when, config.RetentionAge)
	}
}

// declare replaces the settings of topic t, as Terraform does.
func (c *cluster) declare(changes ...wire.ConfigChange) {
	c.t.Helper()
	if err := c.alter(topicT, true, changes...); err != nil {
		c.t.Fatalf("replacement of the settings by %d declared ones = %v, want no error", len(changes), err)
	}
}

// inheriting returns a cluster whose topic t inherits one value from all brokers.
func inheriting(t *testing.T, key, value string) *cluster {
	c := newCluster(t, 1)
	c.mustSet(allBrokers, key, value)
	c.mustCreate("t", 1, 1)
	return c
}

func TestRestoredTopicKeepsInheritedRetentionAsDefault(t *testing.T) {
	c := newCluster(t, 1)
	c.mustSet(allBrokers, "log.retention.ms", hourMillis)
	id := c.restoreFrom(inheriting(t, "log.retention.ms", "-1"))
	c.expectKeptForEver("after the restore")
	c.declare(set("retention.ms", "1000"))
	if age := c.config(id).RetentionAge; age != time.Second {
		t.Errorf("retention with a setting = %s, want 1s", age)
	}

	next := newCluster(t, 1)
	next.restoreFrom(c)
	next.expectValue("after the second restore", "retention.ms", "1000", wire.SourceDynamicTopic)
	for name, c := range map[string]*cluster{"first": c, "second": next} {
		c.declare()
		c.expectKeptForEver("after the removal in the " + name + " cluster")
	}
}

func TestDefaultOfTopicIsFollowedByTheValuesThatItOverrides(t *testing.T) {
	expect := func(c *cluster, key string, want ...string) {
		t.Helper()
		var got []string
		for _, s := range entryOf(t, c.img.Local(1, nil).TopicConfigEntries("t"), key).Synonyms {
			got = append(got, s.Name+"="+*s.Value)
		}
		if !slices.Equal(got, want) {
			t.Errorf("synonyms of %s = %q, want %q", key, got, want)
		}
	}
	restored := newCluster(t, 1)
	restored.restoreFrom(inheriting(t, "log.retention.ms", "-1"))
	expect(restored, "retention.ms", "retention.ms=-1", "log.retention.hours=168")
	expect(restored, settings.KeyMinISR, "min.insync.replicas=1")
	restored.mustSet(allBrokers, "log.retention.ms", "-1")
	expect(restored, "retention.ms", "retention.ms=-1")

	three := newCluster(t, 3)
	three.mustCreate("t", 1, 3)
	expect(three, settings.KeyMinISR, "min.insync.replicas=2", "min.insync.replicas=1")
	three.mustSet(allBrokers, settings.KeyMinISR, "1")
	expect(three, settings.KeyMinISR, "min.insync.replicas=1", "min.insync.replicas=2")
}

func TestRestoreBeforeEndOfUpgradeWritesSettings(t *testing.T) {
	c := newCluster(t, 1).beforeTopicDefaults()
	c.restoreFrom(inheriting(t, "log.retention.ms", "-1"))
	c.expectValue("before the upgrade", "retention.ms", "-1", wire.SourceDynamicTopic)
	if defaults := c.img.topicByName("t").defaults; !defaults.isZero() {
		t.Errorf("defaults = %v, want none, since older brokers cannot read them", defaults)
	}
}

func TestChangeOfSettingsConsidersKeptValues(t *testing.T) {
	c := clusterWithStore(t)
	c.restoreFrom(inheriting(t, "log.cleanup.policy", "compact"))
	if err := c.alter(topicT, false, set(settings.KeyTiered, "true")); wire.Code(err) != wire.InvalidConfig {
		t.Errorf("tiering of a topic that is compacted by its default = %v, want INVALID_CONFIG", err)
	}
	c.declare(wire.ConfigChange{Name: settings.KeyCleanupPolicy, Op: wire.OpAppend, Value: new("delete")})
	c.expectValue("with another item", settings.KeyCleanupPolicy, "compact,delete", wire.SourceDynamicTopic)
}

func TestKeptMinISROfOneEndsWithTheThirdReplica(t *testing.T) {
	old := newCluster(t, 3)
	c := newCluster(t, 3)
	old.createOn("t", ids{1, 2})
	c.mustSet(allBrokers, settings.KeyMinISR, "2")
	id := c.restoreFrom(old)
	c.expectMinISR("with two replicas", id, 1, wire.SourceDefault)
	c.mustReassign(1, 2, 3)
	c.catchUp()
	c.expectMinISR("with three replicas", id, 2, wire.SourceDynamicDefaultBroker)
}

func TestFixedDurabilityIsDefaultOfTheTopic(t *testing.T) {
	c := newCluster(t, 1)
	restored := newCluster(t, 1)
	c.mustCreate("t", 1, 1, settings.KeyDurability, "replicated")
	if err := c.alter(topicT, false, unset(settings.KeyDurability)); err != nil {
		t.Errorf("removal of the setting = %v, want no error", err)
	}
	c.expectValue("after the removal", settings.KeyDurability, "replicated", wire.SourceDefault)
	restored.restoreFrom(c)
	restored.expectValue("after a restore", settings.KeyDurability, "replicated", wire.SourceDefault)
}

// inheritingSource returns topic t of a source. It inherits an unlimited retention, and sets a value that is the default here.
func inheritingSource() SourceTopic {
	source := atSource("t", 1)
	source.Settings = []Setting{{"compression.type", "producer"}, {"retention.ms", "-1"}}
	source.Own = []string{"compression.type"}
	return source
}

func (c mirroring) follow(source SourceTopic) {
	c.t.Helper()
	c.expect(c.sync(source), "")
	c.ignores("repeated survey", c.sync(source))
}

func TestMirroredTopicHasSettingsAndDefaultsAsAtItsSource(t *testing.T) {
	c := mirroring{newCluster(t, 1)}
	source := inheritingSource()
	c.expect(createOld(), "")
	c.follow(source)
	c.expectKeptForEver("of the new topic")
	c.expectValue("of the new topic", "compression.type", "producer", wire.SourceDynamicTopic)

	source.Settings[1].Value = "9000"
	c.expect(c.sync(source), "")
	c.equal("replicas learn of the other default", c.delta.Topics[0].Configured, true)
	c.expectValue("after a change of the source's brokers", "retention.ms", "9000", wire.SourceDefault)
	source.Own = append(source.Own, "retention.ms")
	c.follow(source)
	c.expectValue("once the source sets it", "retention.ms", "9000", wire.SourceDynamicTopic)
	c.follow(inheritingSource())
	c.expectKeptForEver("after its removal at the source")

	c.declare(set("compression.type", "producer"))
	c.expect(action(wire.MirrorForce, "t"), "")
	c.declare()
	c.expectKeptForEver("after the promotion and a removal of all settings")
}

func TestMirrorTurnsInheritedSettingsIntoDefaultsAfterTheUpgrade(t *testing.T) {
	c := mirroring{newCluster(t, 1).beforeTopicDefaults()}
	c.expect(createOld(), "")
	c.follow(atSource("t", 1))
	c.follow(inheritingSource())
	c.expectValue("before the upgrade", "retention.ms", "-1", wire.SourceDynamicTopic)
	c.equal("defaults before the upgrade", c.img.topicByName("t").defaults, Defaults{})
	c.do(FinishUpgrade{})
	c.follow(inheritingSource())
	c.expectKeptForEver("after the upgrade")
}

func TestMirroredTopicOfTheRegistryKeepsCompactionAsSetting(t *testing.T) {
	c := mirroring{newCluster(t, 1)}
	source := atSource(wire.SchemasTopic, 1)
	source.Settings = []Setting{{settings.KeyCleanupPolicy, settings.PolicyCompact}}
	c.write([]Record{&RegistryChanged{Servers: ids{1}}})
	c.expect(createOld(), "")
	c.follow(source)
	c.expect(OwnSchemas{Own: true}, "")
	c.ignores("survey in which the source inherits the policy", c.sync(source))
	c.equal("settings", c.img.topicByName(wire.SchemasTopic).configs[:1], source.Settings)
}
