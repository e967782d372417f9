package metadata

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

var createSchemas, takeOverSchemas = CreateInternalTopic{Name: wire.SchemasTopic}, OwnSchemas{Own: true}

// newRegistry returns a cluster whose only broker has schema.registry.listen.
func newRegistry(t *testing.T) mirroring {
	c, r := mirroring{newCluster(t, 0)}, registration(1, 1)
	r.SchemaRegistry = true
	c.do(r)
	return c
}

func alterSchemas(op wire.ConfigOp, key, value string) AlterConfigs {
	return AlterConfigs{Changes: []wire.AlterConfigs{{
		Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: wire.SchemasTopic}, Changes: []wire.ConfigChange{{Name: key, Op: op, Value: &value}},
	}}}
}

func schemasAtSource(partitions int, policy string) SourceTopic {
	s := atSource(wire.SchemasTopic, partitions)
	s.Settings = []Setting{{"cleanup.policy", policy}}
	return s
}

// registryRefuses checks why the registry cannot be changed; "" means that it can.
func (c mirroring) registryRefuses(want string) {
	c.t.Helper()
	c.restoreSnapshot()
	r := c.img.Registry()
	if err := errors.Join(r.Unreadable, r.ReadOnly); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		c.t.Errorf("refusal of the registry = %v, want %q", err, want)
	}
}

func TestRegistryIsEnabledByAPortOnceTheUpgradeIsFinished(t *testing.T) {
	c, r := mirroring{newCluster(t, 1)}, registration(2, 1)
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionSchemas - 1}})
	r.SchemaRegistry = true
	c.do(r)
	c.equal("stored state before the upgrade is finished", c.img.schemas, RegistryChanged{})
	c.expect(createSchemas, "finish-upgrade")
	c.expect(takeOverSchemas, "finish-upgrade")
	c.do(FinishUpgrade{})
	c.equal("the port is known", c.img.KnowsRegistryPort(2, true), false)
	completion, _ := c.img.broker(2).Incomplete(&r)
	c.expect(completion, "")
	c.registryRefuses("")
	c.do(registration(2, 2))
	c.registryRefuses("schema.registry.listen")
	r.Incarnation = 3
	c.do(r)
	c.registryRefuses("")
	c.write([]Record{&BrokerRemoved{Broker: 2, Epoch: c.img.broker(2).Epoch}})
	c.registryRefuses("schema.registry.listen")
}

func TestOwnedSchemasRefuseClientsUntilTheirRelease(t *testing.T) {
	c := newRegistry(t)
	c.equal("automatic creation", wire.Code(c.img.CheckAutoCreation(wire.SchemasTopic)), wire.UnknownTopicOrPartition)
	c.expect(createSchemas, "")
	c.do(registration(1, 2)) // without the port
	c.registryRefuses("")
	c.expect(alterSchemas(wire.OpSet, "segment.ms", "60000"), "")
	c.expect(alterSchemas(wire.OpSet, "remote.storage.enable", "true"), "troupe schema release")
	for _, refusal := range []string{"troupe schema release", ""} {
		c.expect(alterSchemas(wire.OpAppend, "cleanup.policy", "delete"), refusal)
		c.expect(alterSchemas(wire.OpDelete, "cleanup.policy", ""), refusal)
		c.expect(CreatePartitions{Topics: []wire.MorePartitions{{Topic: wire.SchemasTopic, Count: 2}}}, refusal)
		deleted := c.do(DeleteTopics{Topics: []wire.TopicRef{{Name: wire.SchemasTopic}}}).([]wire.DeletedTopic)
		c.equal("the topic is deleted", deleted[0].Err == nil, refusal == "")
		c.expect(OwnSchemas{}, "")
	}
}

func TestTakeOverNeedsOneCompactedPartition(t *testing.T) {
	c := newRegistry(t)
	c.expect(takeOverSchemas, "no topic _schemas")
	c.mustCreate(wire.SchemasTopic, 2, 1, "cleanup.policy", "compact")
	c.expect(takeOverSchemas, "several partitions")

	c = newRegistry(t)
	c.mustCreate(wire.SchemasTopic, 1, 1)
	c.expect(createSchemas, "")
	c.registryRefuses("troupe schema take-over")
	c.expect(takeOverSchemas, "cleanup.policy=compact")
	c.env.Static = map[string]string{"log.cleanup.policy": "compact"}
	c.expect(takeOverSchemas, "")
	c.registryRefuses("")
	c.equal("own settings", c.img.topicByName(wire.SchemasTopic).configs, []Setting{{"cleanup.policy", "compact"}, {"durability", "fsync"}})
	c.ignores("a second take-over", takeOverSchemas)
}

func TestOnlyOwnedSchemasGrowWithTheCluster(t *testing.T) {
	c := newRegistry(t)
	id := c.mustCreate(wire.SchemasTopic, 1, 1, "cleanup.policy", "compact")
	c.do(registration(2, 1))
	c.do(registration(3, 1))
	c.ignores("growth before the take-over", GrowInternalTopics{})
	c.expect(takeOverSchemas, "")
	c.do(GrowInternalTopics{})
	c.equal("replicas", len(c.partition(id, 0).Replicas), 3)
}

func TestStandbyWritesSchemasAfterTakeOverAndPromotion(t *testing.T) {
	c := newRegistry(t)
	c.expect(createOld(), "")
	c.expect(createSchemas, "mirror old copies topic _schemas")
	c.expect(c.sync(schemasAtSource(1, "compact")), "")
	c.expect(takeOverSchemas, "")
	c.registryRefuses("troupe mirror promote old")
	c.expect(c.sync(schemasAtSource(1, "delete")), "troupe schema release")
	c.expect(c.sync(schemasAtSource(2, "compact")), "troupe schema release")
	c.expect(action(wire.MirrorForce), "")
	c.registryRefuses("")
}

func TestLineageIsNewAfterEachEventThatLosesOrBringsIDs(t *testing.T) {
	c := newRegistry(t)
	c.expect(createSchemas, "")
	c.do(registration(1, 2))
	c.equal("lineage after a restart", c.img.Registry().Lineage, uint64(0))
	seen := map[uint64]bool{0: true}
	renewed := func(event any) {
		t.Helper()
		lineage := c.img.Registry().Lineage
		if seen[lineage] {
			t.Errorf("lineage after %T = %d, want a new one", event, lineage)
		}
		seen[lineage] = true
	}
	renews := func(command Command) { t.Helper(); c.expect(command, ""); renewed(command) }
	reverse, source := createOld(), schemasAtSource(1, "compact")
	reverse.Config.Reverse, source.ID = true, c.img.Registry().Topic
	renews(reverse)
	renews(c.sync(source))
	renews(InterruptMirror{[]Interruption{{TopicPartition: wire.TopicPartition{Topic: source.ID}, LeaderEpoch: c.partition(source.ID, 0).LeaderEpoch}}})
	renews(action(wire.MirrorForce))
	_, p, _ := c.img.partition(source.ID, 0)
	p.leaderEpoch, p.unclean = p.leaderEpoch+1, true
	c.write(partitionsChanged([]PartitionChange{p.change()}))
	renewed(p)
	renews(BeginRestore{Cluster: "other", Topic: "t", As: "t"})
	renews(Recover{})
	renews(OwnSchemas{})
}

func TestRestoreBringsOwnedSchemasWithTheirSettings(t *testing.T) {
	original := newRegistry(t)
	original.expect(createSchemas, "")
	saved, _ := original.img.Local(1, nil).Save(func(string) bool { return false })
	saved, err := DecodeSaved(saved.Encode())
	original.equal("error of the decoder", err, nil)

	c := newRegistry(t)
	c.do(BeginRestore{Cluster: "other", Configs: []Setting{{"cleanup.policy", "delete"}}})
	for _, command := range c.img.RestoreCommands(saved, nil, someSecret) {
		c.registryRefuses("a restore is running")
		c.expect(command, "")
	}
	c.registryRefuses("a restore is running")
	c.equal("owned, with a new lineage", c.img.Registry().Owned && c.img.Registry().Lineage != 0, true)
	c.equal("settings", c.img.topicByName(wire.SchemasTopic).configs, saved.Topics[0].Configs)
}

func TestSchemasCreatedAfterARestoreBeginALineage(t *testing.T) {
	c := newRegistry(t)
	c.restore(BeginRestore{Cluster: "other"})
	c.expect(createSchemas, "")
	c.equal("new lineage", c.img.Registry().Lineage != 0, true)
}

func TestSchemasCreatedAfterThoseOfAnotherRegistryBeginALineage(t *testing.T) {
	c := newRegistry(t)
	c.do(DeleteTopics{Topics: []wire.TopicRef{{ID: c.mustCreate(wire.SchemasTopic, 1, 1)}}})
	c.expect(createSchemas, "")
	c.equal("owned, with a new lineage", c.img.Registry().Owned && c.img.Registry().Lineage != 0, true)
}
