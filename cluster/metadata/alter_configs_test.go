package metadata

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func (c *cluster) alter(res wire.ConfigResource, replace bool, changes ...wire.ConfigChange) error {
	c.t.Helper()
	return c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: res, Replace: replace, Changes: changes}}}).([]error)[0]
}

func set(key, value string) wire.ConfigChange {
	return wire.ConfigChange{Name: key, Op: wire.OpSet, Value: &value}
}

func unset(key string) wire.ConfigChange { return wire.ConfigChange{Name: key, Op: wire.OpDelete} }

var (
	topicT     = wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}
	allBrokers = wire.ConfigResource{Type: wire.ConfigBroker}
	brokerOne  = wire.ConfigResource{Type: wire.ConfigBroker, Name: "1"}
)

func TestAlterConfigsChangesOrRefusesSettings(t *testing.T) {
	for _, tc := range []struct {
		name    string
		res     wire.ConfigResource
		replace bool
		changes []wire.ConfigChange
		want    wire.ErrorCode
		after   string // the settings of topic t afterwards
	}{
		{"set a key", topicT, false, []wire.ConfigChange{set("retention.bytes", "7")}, wire.None, "retention.bytes=7 retention.ms=1000"},
		{"delete a key", topicT, false, []wire.ConfigChange{unset("retention.ms")}, wire.None, ""},
		{"delete a key that is not set", topicT, false, []wire.ConfigChange{unset("segment.ms")}, wire.None, "retention.ms=1000"},
		{"delete a key that is set and two that are not, and set another one", topicT, false, []wire.ConfigChange{unset("segment.ms"), unset("no.such.key"), unset("retention.ms"), set("retention.bytes", "7")}, wire.None, "retention.bytes=7"},
		{"delete the durability, which is not set", topicT, false, []wire.ConfigChange{unset("durability")}, wire.None, "retention.ms=1000"},
		{"delete a read-only key that is not set for the broker", brokerOne, false, []wire.ConfigChange{unset("node.id")}, wire.None, "retention.ms=1000"},
		{"replace all settings with others", topicT, true, []wire.ConfigChange{set("segment.ms", "5")}, wire.None, "segment.ms=5"},
		{"replace all settings with none", topicT, true, nil, wire.None, ""},
		{"append an item that the list already has by default", topicT, false, []wire.ConfigChange{{Name: "cleanup.policy", Op: wire.OpAppend, Value: new("delete")}}, wire.None, "cleanup.policy=delete retention.ms=1000"},
		{"append an invalid item", topicT, false, []wire.ConfigChange{{Name: "cleanup.policy", Op: wire.OpAppend, Value: new("squeeze")}}, wire.InvalidConfig, "retention.ms=1000"},
		{"append compact", topicT, false, []wire.ConfigChange{{Name: "cleanup.policy", Op: wire.OpAppend, Value: new("compact")}}, wire.None, "cleanup.policy=delete,compact retention.ms=1000"},
		{"subtract all items of a list", topicT, false, []wire.ConfigChange{{Name: "cleanup.policy", Op: wire.OpSubtract, Value: new("delete")}}, wire.None, "cleanup.policy= retention.ms=1000"},
		{"append to a number", topicT, false, []wire.ConfigChange{{Name: "retention.ms", Op: wire.OpAppend, Value: new("1")}}, wire.InvalidConfig, "retention.ms=1000"},
		{"set a key without a value", topicT, false, []wire.ConfigChange{{Name: "retention.ms", Op: wire.OpSet}}, wire.InvalidRequest, "retention.ms=1000"},
		{"an unknown operation", topicT, false, []wire.ConfigChange{{Name: "retention.ms", Op: 9, Value: new("1")}}, wire.InvalidRequest, "retention.ms=1000"},
		{"change a key twice", topicT, false, []wire.ConfigChange{set("segment.ms", "5"), unset("segment.ms")}, wire.InvalidRequest, "retention.ms=1000"},
		{"an unknown key", topicT, false, []wire.ConfigChange{set("segment", "5")}, wire.InvalidConfig, "retention.ms=1000"},
		{"change the durability", topicT, false, []wire.ConfigChange{set("durability", "replicated")}, wire.InvalidConfig, "retention.ms=1000"},
		{"set the durability that the topic has", topicT, false, []wire.ConfigChange{set("durability", "fsync")}, wire.None, "durability=fsync retention.ms=1000"},
		{"an unknown topic", wire.ConfigResource{Type: wire.ConfigTopic, Name: "x"}, false, nil, wire.UnknownTopicOrPartition, "retention.ms=1000"},
		{"an invalid topic name", wire.ConfigResource{Type: wire.ConfigTopic, Name: "x y"}, false, nil, wire.InvalidTopic, "retention.ms=1000"},
		{"set a key of one broker", brokerOne, false, []wire.ConfigChange{set("message.max.bytes", "5")}, wire.None, "retention.ms=1000"},
		{"an unknown broker", wire.ConfigResource{Type: wire.ConfigBroker, Name: "7"}, false, nil, wire.BrokerIDNotRegistered, "retention.ms=1000"},
		{"an invalid broker id", wire.ConfigResource{Type: wire.ConfigBroker, Name: "one"}, false, nil, wire.InvalidRequest, "retention.ms=1000"},
		{"a read-only key", brokerOne, false, []wire.ConfigChange{set("node.id", "5")}, wire.InvalidRequest, "retention.ms=1000"},
		{"min.insync.replicas of one broker", brokerOne, false, []wire.ConfigChange{set("min.insync.replicas", "2")}, wire.InvalidConfig, "retention.ms=1000"},
		{"min.insync.replicas of the cluster", allBrokers, false, []wire.ConfigChange{set("min.insync.replicas", "2")}, wire.None, "retention.ms=1000"},
		{"a group without a name", wire.ConfigResource{Type: wire.ConfigGroup}, false, nil, wire.InvalidRequest, "retention.ms=1000"},
		{"a logger of a broker", wire.ConfigResource{Type: wire.ConfigBrokerLogger, Name: "1"}, false, nil, wire.InvalidRequest, "retention.ms=1000"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 1)
			c.mustCreate("t", 1, 1, "retention.ms", "1000")
			before := c.img
			if err := c.alter(tc.res, tc.replace, tc.changes...); wire.Code(err) != tc.want {
				t.Errorf("reply to AlterConfigs = %v, want %s", err, tc.want.Name())
			}
			if tc.want != wire.None && c.img != before {
				t.Error("AlterConfigs returned an error and changed the image, want the same image")
			}
			var after []string
			for _, s := range c.img.topicByName("t").configs {
				after = append(after, s.Key+"="+s.Value)
			}
			if got := strings.Join(after, " "); got != tc.after {
				t.Errorf("settings of the topic = %q, want %q", got, tc.after)
			}
		})
	}
}

func TestDurabilityIsFixedWhenATopicIsCreated(t *testing.T) {
	c := newCluster(t, 1)
	c.env.Static = map[string]string{"log.durability": "replicated"}
	id := c.mustCreate("t", 1, 1)
	later := c.img.Local(1, nil) // as after a restart of the broker without log.durability
	if config, _ := later.TopicConfig(id); config.Fsync {
		t.Error("after a change of the default: durability of the existing topic = fsync, want replicated")
	}
	e := entryOf(t, later.TopicConfigEntries("t"), "durability")
	if *e.Value != "replicated" || e.Source != wire.SourceDefault || !e.ReadOnly {
		t.Errorf("after a change of the default: durability = %+v, want replicated as a read-only default of the topic", e)
	}
	e = entryOf(t, c.img.Local(1, c.env.Static).TopicConfigEntries("t"), "durability")
	if *e.Value != "replicated" || e.Source != wire.SourceStaticBroker {
		t.Errorf("without a change of the default: durability = %+v, want replicated from the static configuration", e)
	}
}

func TestDeletingAnUnsetConfigurationWritesNothing(t *testing.T) {
	for _, res := range []wire.ConfigResource{topicT, brokerOne, allBrokers} {
		c := newCluster(t, 1)
		c.mustCreate("t", 1, 1)
		before := c.img
		err := c.alter(res, false, unset("no.such.key"), unset("leader.replication.throttled.rate"), unset("segment.ms"))
		if err != nil || c.img != before {
			t.Errorf("deletion of unset configurations of %s = %v, image changed: %t; want no error and no change", describe(res), err, c.img != before)
		}
	}
}

// KIP-966: the old min.insync.replicas decided which replicas are in an ELR, so a change of this setting empties the
// ELR.
func TestChangeOfMinISRClearsTheELRs(t *testing.T) {
	c := newCluster(t, 3)
	if err := c.alter(allBrokers, false, set("min.insync.replicas", "3")); err != nil {
		t.Fatal(err)
	}
	id := c.assigned()
	own := c.mustCreate("own", 1, 3, "min.insync.replicas", "3")
	c.fence(true, 3)
	c.expect(id, 0, want{1, [2]int32{0, 1}, ids{1, 2}, ids{3}})
	before, entries := c.partition(own, 0), len(c.log)
	if err := c.alter(allBrokers, false, set("min.insync.replicas", "2")); err != nil {
		t.Fatal(err)
	}
	c.expect(id, 0, want{1, [2]int32{0, 2}, ids{1, 2}, nil})
	if after := c.partition(own, 0); after.PartitionEpoch != before.PartitionEpoch || len(c.log) != entries+1 {
		t.Errorf("after a change of the cluster's min.insync.replicas: partition whose topic sets this key itself = %+v, new log entries = %d; want the partition unchanged, %+v, and 1 entry", after, len(c.log)-entries, before)
	}
}

func TestChangeOfMinISRKeepsTheELROfAPartitionWithoutALeader(t *testing.T) {
	c := newCluster(t, 3)
	id := c.mustCreate("orders", 1, 1, "min.insync.replicas", "1")
	leader := c.partition(id, 0).Leader
	c.fence(true, leader)
	c.expect(id, 0, want{wire.NoBroker, [2]int32{1, 1}, nil, ids{leader}})
	if err := c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, false, set("min.insync.replicas", "2")); err != nil {
		t.Fatal(err)
	}
	c.fence(false, leader)
	if p := c.partition(id, 0); p.Leader != leader || c.img.Unclean(id, 0) {
		t.Errorf("after the broker of the only replica was unfenced: partition = %+v, elected uncleanly = %t; want leader %d, elected cleanly", p, c.img.Unclean(id, 0), leader)
	}
}

// Earlier versions of Troupe accepted a min.compaction.lag.ms above max.compaction.lag.ms. So the two values are checked only
// when one of them changes.
func TestMinCompactionLagAboveMaxIsRefusedWhenOneOfThemChanges(t *testing.T) {
	least, most := set("min.compaction.lag.ms", "10"), set("max.compaction.lag.ms", "5")
	c := newCluster(t, 1)
	reply := c.do(CreateTopics{Topics: []wire.NewTopic{{
		Name: "n", Partitions: 1, ReplicationFactor: 1, Configs: []wire.ConfigValue{{Name: least.Name, Value: least.Value}, {Name: most.Name, Value: most.Value}},
	}}}).([]wire.CreatedTopic)
	if wire.Code(reply[0].Err) != wire.InvalidConfig {
		t.Errorf("creation of a topic whose minimum compaction lag is above the maximum returned %v, want INVALID_CONFIG", reply[0].Err)
	}
	c.mustCreate("t", 1, 1)
	if err := c.alter(topicT, false, least, most); wire.Code(err) != wire.InvalidConfig {
		t.Errorf("AlterConfigs that sets both compaction lags, with the minimum above the maximum, returned %v, want INVALID_CONFIG", err)
	}
	if err := c.alter(topicT, false, most); err != nil {
		t.Fatal(err)
	}
	if err := c.alter(topicT, false, least); wire.Code(err) != wire.InvalidConfig {
		t.Errorf("AlterConfigs that sets the minimum compaction lag above the maximum returned %v, want INVALID_CONFIG", err)
	}
	stored := &ConfigChanged{Resource: topicT, Set: []Setting{{least.Name, *least.Value}}}
	next, _, err := c.img.Apply(c.img.Index()+1, []Record{stored})
	if err != nil {
		t.Fatal(err)
	}
	c.img = next
	if err := c.alter(topicT, false, set("retention.ms", "5")); err != nil {
		t.Errorf("AlterConfigs that sets another key, while the minimum compaction lag is above the maximum, returned %v, want no error", err)
	}
}

func TestSpacesAroundConfigurationValuesAreIgnored(t *testing.T) {
	c := newCluster(t, 1)
	c.mustCreate("t", 1, 1, "retention.ms", " 5000 ", "cleanup.policy", " delete , compact ")
	if err := c.alter(topicT, false, set("preallocate", " TRUE"), set("segment.ms", "+0777")); err != nil {
		t.Fatal(err)
	}
	want := []Setting{{"cleanup.policy", "delete,compact"}, {"preallocate", "true"}, {"retention.ms", "5000"}, {"segment.ms", "777"}}
	if got := c.img.topicByName("t").configs; !slices.Equal(got, want) {
		t.Errorf("settings = %v, want %v", got, want)
	}
}

func TestClientsCannotSetRefusedValues(t *testing.T) {
	c := newCluster(t, 3)
	group := wire.ConfigResource{Type: wire.ConfigGroup, Name: "g"}
	for _, tc := range []struct {
		res        wire.ConfigResource
		key, value string
		want       wire.ErrorCode
	}{
		{brokerOne, "ssl.provider", "Conscrypt", wire.InvalidConfig},
		{brokerOne, "ssl.provider", "", wire.None},
		{allBrokers, "principal.builder.class", "com.example.Builder", wire.InvalidConfig},
		{allBrokers, "principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", wire.None},
		{allBrokers, "num.io.threads", "16", wire.None},
		{allBrokers, "config.providers", "env", wire.None},
		{group, "streams.rack.aware.assignment.tags", "zone", wire.None},
		{group, "streams.assignor.name", "mine", wire.None},
		{group, "streams.assignor.name", "sticky", wire.None},
	} {
		err := c.alter(tc.res, false, set(tc.key, tc.value))
		if wire.Code(err) != tc.want || err != nil && !strings.Contains(err.Error(), tc.key) {
			t.Errorf("change of %s to %q returned %v, want %v, and the key in an error", tc.key, tc.value, err, tc.want)
		}
	}
	if err := c.create("t", 1, 1, "confluent.value.schema.validation", "true").Err; wire.Code(err) != wire.InvalidConfig {
		t.Errorf("creation of a topic with schema validation returned %v, want INVALID_CONFIG", err)
	}
}

func TestRefusedValueFromEarlierVersionIsReplayedAndCanBeRemoved(t *testing.T) {
	c := newCluster(t, 1)
	c.write([]Record{&ConfigChanged{Resource: allBrokers, Set: []Setting{{"ssl.provider", "Conscrypt"}}}})
	for _, change := range []wire.ConfigChange{set("log.retention.ms", "5000"), unset("ssl.provider")} {
		if err := c.alter(allBrokers, false, change); err != nil {
			t.Errorf("change of %s returned %v, want no error", change.Name, err)
		}
	}
}
