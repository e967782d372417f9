package metadata

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// waysToCreate has the commands that take the replication factor of a topic from the number of brokers.
var waysToCreate = map[string]func(c *cluster) wire.TopicID{
	"request":      func(c *cluster) wire.TopicID { return c.mustCreate("t", 2, -1) },
	"offsets":      func(c *cluster) wire.TopicID { return c.internal(wire.OffsetsTopic) },
	"transactions": func(c *cluster) wire.TopicID { return c.internal(wire.TransactionsTopic) },
	"mirror": func(c *cluster) wire.TopicID {
		source := atSource("t", 2)
		c.do(createOld())
		c.do(mirroring{c}.sync(source))
		return source.ID
	},
	"restore": func(c *cluster) wire.TopicID {
		old := newCluster(c.t, 3)
		old.mustCreate("t", 1, 3)
		return c.restoreFrom(old)
	},
}

func (c *cluster) internal(name string) wire.TopicID {
	c.do(CreateInternalTopic{Name: name})
	return c.img.topicByName(name).id
}

// restoreFrom restores topic t, which has one partition, from a backup of another cluster.
func (c *cluster) restoreFrom(old *cluster) wire.TopicID {
	c.t.Helper()
	made, _ := old.img.Local(1, nil).Save(func(string) bool { return false })
	saved, err := DecodeSaved(made.Encode())
	if err != nil {
		c.t.Fatal(err)
	}
	c.do(BeginRestore{Topic: "t", As: "t", Source: old.img.topicByName("t").id})
	for _, command := range c.img.RestoreCommands(saved, nil, someSecret) {
		c.do(command)
	}
	id := c.img.topicByName("t").id
	for _, broker := range c.partition(id, 0).Replicas {
		if c.img.usable(broker) {
			c.report(id, broker, 0, 0)
		}
	}
	c.do(ElectReported{})
	return id
}

func (c *cluster) beforeTopicDefaults() *cluster {
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: VersionTopicDefaults - 1}})
	return c
}

// expectMinISR checks the value in force, and what DescribeConfigs says about it, also in the image from a snapshot.
func (c *cluster) expectMinISR(when string, id wire.TopicID, want int, source wire.ConfigSource) {
	c.t.Helper()
	c.restoreSnapshot()
	entries := c.img.Local(1, nil).TopicConfigEntries(c.img.topicByID(id).name)
	e := entries[slices.IndexFunc(entries, func(e wire.ConfigEntry) bool { return e.Name == settings.KeyMinISR })]
	if got := c.config(id).MinISR; got != want || *e.Value != fmt.Sprint(want) || e.Source != source {
		c.t.Errorf("min.insync.replicas %s = %d, described as %s from source %d; want %d from source %d", when, got, *e.Value, e.Source, want, source)
	}
}

func TestRemovalOfMinISRBringsBackTheDefault(t *testing.T) {
	c := newCluster(t, 3)
	created := c.create("t", 1, 3)
	if described := c.img.Local(1, nil).TopicConfigEntries("t"); !reflect.DeepEqual(created.Configs, described) {
		t.Errorf("settings in the answer = %+v, want those of DescribeConfigs, %+v", created.Configs, described)
	}
	c.expectMinISR("of a new topic", created.ID, 2, wire.SourceDefault)
	for res, source := range map[wire.ConfigResource]wire.ConfigSource{topicT: wire.SourceDynamicTopic, allBrokers: wire.SourceDynamicDefaultBroker} {
		c.mustSet(res, settings.KeyMinISR, "1")
		c.expectMinISR("with a value", created.ID, 1, source)
		c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: res, Replace: true}}})
		c.expectMinISR("after a replacement of all settings", created.ID, 2, wire.SourceDefault)
	}
}

func TestDefaultMinISRRisesWithTheThirdReplicaAndNeverFalls(t *testing.T) {
	c := newCluster(t, 3)
	id := c.createOn("t", ids{1})
	c.mustReassign(1, 2, 3)
	c.mustJoin(id, 1, 2)
	c.expectMinISR("during the reassignment", id, 1, wire.SourceDefault)
	c.mustReassign()
	c.expectMinISR("after its cancellation", id, 1, wire.SourceDefault)
	c.mustReassign(1, 2, 3)
	c.mustJoin(id, 1, 2, 3)
	if !c.delta.Topics[0].Configured {
		t.Errorf("delta of the last entry = %+v, want a configured topic, so that all leaders get the value", c.delta)
	}
	c.expectMinISR("with three replicas", id, 2, wire.SourceDefault)
	c.mustReassign(1, 2)
	c.expectMinISR("with two replicas again", id, 2, wire.SourceDefault)
}

func TestDefaultMinISRRisesIfRemovalOfBrokerCompletesReassignment(t *testing.T) {
	c := newCluster(t, 4)
	id := c.createOn("t", ids{1, 2})
	c.mustReassign(1, 3, 4)
	c.mustJoin(id, 1, 2, 3)
	c.do(RemoveBroker{Broker: 4})
	c.expectReplicas(id, ids{1, 3, 2}, nil, nil)
	c.expectMinISR("with three replicas", id, 2, wire.SourceDefault)
}

func TestDefaultMinISRWaitsForAllPartitions(t *testing.T) {
	c := newCluster(t, 3)
	id := c.mustCreate("t", 2, 2)
	for number, want := range []int{1, 2} {
		c.do(AlterReassignments{Partitions: []wire.Reassignment{{Topic: "t", Partition: int32(number), Replicas: ids{1, 2, 3}}}})
		c.catchUp()
		c.expectMinISR(fmt.Sprint("after the reassignment of partition ", number), id, want, wire.SourceDefault)
	}
}

func TestOnlyAnotherMinISRInForceEmptiesTheELR(t *testing.T) {
	change := func(res wire.ConfigResource, c wire.ConfigChange) wire.AlterConfigs {
		return wire.AlterConfigs{Resource: res, Changes: []wire.ConfigChange{c}}
	}
	remove := change(topicT, unset(settings.KeyMinISR))
	for name, tc := range map[string]struct {
		own     []string
		changes []wire.AlterConfigs
		empties bool
	}{
		"own 2 to the default":         {[]string{settings.KeyMinISR, "2"}, []wire.AlterConfigs{remove}, false},
		"own 3 to the default":         {[]string{settings.KeyMinISR, "3"}, []wire.AlterConfigs{remove}, true},
		"default to own 1":             {nil, []wire.AlterConfigs{change(topicT, set(settings.KeyMinISR, "1"))}, true},
		"default to the cluster's 2":   {nil, []wire.AlterConfigs{change(allBrokers, set(settings.KeyMinISR, "2"))}, false},
		"default to the cluster's 1":   {nil, []wire.AlterConfigs{change(allBrokers, set(settings.KeyMinISR, "1"))}, true},
		"own 2 to the cluster's new 1": {[]string{settings.KeyMinISR, "2"}, []wire.AlterConfigs{remove, change(allBrokers, set(settings.KeyMinISR, "1"))}, true},
	} {
		c := newCluster(t, 3)
		id := c.mustCreate("t", 1, 3, tc.own...)
		c.fence(true, 2, 3)
		c.do(AlterConfigs{Changes: tc.changes})
		if elr := c.partition(id, 0).ELR; (len(elr) == 0) != tc.empties {
			t.Errorf("%s: ELR = %v, want an empty one: %t", name, elr, tc.empties)
		}
	}
}

func TestTopicOfLoneBrokerAcceptsRecordsAndNeedsTwoOnceItHasTwo(t *testing.T) {
	for way, create := range waysToCreate {
		t.Run(way, func(t *testing.T) {
			c := newCluster(t, 3)
			c.fence(true, 2, 3)
			id := create(c)
			c.expectMinISR("on a lone broker", id, 1, wire.SourceDefault)
			c.fence(true, 1)
			c.fence(false, 2, 3)
			if p := c.partition(id, 0); len(p.Replicas) != 3 || p.Leader != wire.NoBroker {
				t.Fatalf("partition without the broker that has its records = %+v, want three replicas and no leader", p)
			}
			c.fence(false, 1)
			c.mustJoin(id, 1, 2)
			if c.img.topicByID(id).partitions > 1 {
				c.expectMinISR("while other partitions have one replica in sync", id, 1, wire.SourceDefault)
				c.catchUp()
			}
			c.expectMinISR("with a second replica in sync", id, 2, wire.SourceDefault)
		})
	}
}

func TestTopicWithChosenReplicasNeedsTwoAlsoOnLoneBroker(t *testing.T) {
	c := newCluster(t, 3)
	c.fence(true, 2, 3)
	c.expectMinISR("with a replication factor", c.mustCreate("factor", 1, 3), 2, wire.SourceDefault)
	c.expectMinISR("with an assignment", c.createOn("assigned", ids{1, 2, 3}), 2, wire.SourceDefault)
	c.env.Static = map[string]string{settings.KeyDefaultReplicationFactor: "3"}
	c.expectMinISR("with default.replication.factor", c.mustCreate("configured", 1, -1), 2, wire.SourceDefault)
}

func TestFinishUpgradeChangesMinISROfNoTopic(t *testing.T) {
	c := newCluster(t, 4).beforeTopicDefaults()
	own := c.mustCreate("own", 1, 3)
	small := c.mustCreate("small", 1, 2)
	bare := c.createOn("t", ids{1, 2, 3})
	c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: topicT, Replace: true}}})
	c.mustReassign(1, 2, 3, 4)
	c.catchUp()
	c.fence(true, 2, 3, 4)
	lone := c.mustCreate("lone", 1, -1)
	c.fence(false, 2, 3, 4)
	expectAll := func(when string) {
		c.expectMinISR(when+" with the own setting", own, 2, wire.SourceDynamicTopic)
		for _, id := range []wire.TopicID{small, bare, lone} {
			c.expectMinISR(when+" of "+c.img.topicByID(id).name, id, 1, wire.SourceDefault)
		}
	}
	expectAll("before the upgrade")
	for topic := range c.img.topics.all() {
		if !topic.defaults.isZero() {
			t.Errorf("defaults of %s before the upgrade = %v, want none, since older brokers cannot read them", topic.name, topic.defaults)
		}
	}
	c.do(FinishUpgrade{})
	c.catchUp()
	expectAll("after the upgrade")

	c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "own"}, Replace: true}}})
	c.expectMinISR("after the removal of the own setting", own, 2, wire.SourceDefault)
	c.mustSet(allBrokers, settings.KeyMinISR, "3")
	c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: allBrokers, Replace: true}}})
	c.expectMinISR("after the removal of the cluster's value", bare, 2, wire.SourceDefault)
	c.expectMinISR("with two replicas", small, 1, wire.SourceDefault)
}

func TestGrownOffsetsTopicNeedsTwoBeforeAndAfterTheUpgrade(t *testing.T) {
	for _, finished := range []bool{false, true} {
		c := newCluster(t, 1).beforeTopicDefaults()
		id := c.internal(wire.OffsetsTopic)
		source := wire.SourceDynamicTopic
		c.do(registration(2, 1))
		c.do(registration(3, 1))
		for c.do(GrowInternalTopics{}) != 0 {
			c.catchUp()
			if finished {
				c.do(FinishUpgrade{})
				source = wire.SourceDefault
			}
		}
		c.expectMinISR(fmt.Sprint("with a finished upgrade: ", finished), id, 2, source)
	}
}

func TestRestoreBringsBackDefaultMinISR(t *testing.T) {
	three := func(c *cluster) { c.createOn("t", ids{1, 2, 3}) }
	reduced := func(c *cluster) {
		three(c)
		c.mustReassign(1, 2)
	}
	older := func(c *cluster) { three(c.beforeTopicDefaults()) }
	olderWithOne := func(c *cluster) {
		older(c)
		c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: topicT, Replace: true}}})
	}
	for name, tc := range map[string]struct {
		original func(c *cluster)
		into     *cluster
		ofAll    string // value of the cluster that gets the topic
		want     int
		source   wire.ConfigSource
	}{
		"three replicas":            {three, newCluster(t, 3), "", 2, wire.SourceDefault},
		"fewer brokers":             {three, newCluster(t, 2), "", 2, wire.SourceDefault},
		"one broker":                {three, newCluster(t, 1), "", 2, wire.SourceDefault},
		"reduced to two":            {reduced, newCluster(t, 3), "", 2, wire.SourceDefault},
		"always two":                {func(c *cluster) { c.createOn("t", ids{1, 2}) }, newCluster(t, 3), "", 1, wire.SourceDefault},
		"cluster with 1":            {three, newCluster(t, 3), "1", 2, wire.SourceDefault},
		"unfinished upgrade":        {reduced, newCluster(t, 3).beforeTopicDefaults(), "", 2, wire.SourceDynamicTopic},
		"older backup":              {older, newCluster(t, 3), "", 2, wire.SourceDynamicTopic},
		"older backup with 1":       {olderWithOne, newCluster(t, 3), "", 2, wire.SourceDefault},
		"older 1 in cluster with 2": {olderWithOne, newCluster(t, 3), "2", 2, wire.SourceDynamicDefaultBroker},
	} {
		old := newCluster(t, 3)
		c := tc.into
		tc.original(old)
		if tc.ofAll != "" {
			c.mustSet(allBrokers, settings.KeyMinISR, tc.ofAll)
		}
		c.expectMinISR("for "+name, c.restoreFrom(old), tc.want, tc.source)
	}
}
