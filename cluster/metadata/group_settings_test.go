package metadata

import (
	"slices"
	"strconv"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func groupResource(name string) wire.ConfigResource {
	return wire.ConfigResource{Type: wire.ConfigGroup, Name: name}
}

func TestAlterConfigsChangesOrRefusesGroupSettings(t *testing.T) {
	for _, tc := range []struct {
		name    string
		replace bool
		changes []wire.ConfigChange
		want    wire.ErrorCode
		after   []Setting
	}{
		{"set a key", false, []wire.ConfigChange{set("consumer.heartbeat.interval.ms", " 7000 ")}, wire.None, []Setting{{"consumer.heartbeat.interval.ms", "7000"}, {"consumer.session.timeout.ms", "50000"}}},
		{"delete a key", false, []wire.ConfigChange{unset("consumer.session.timeout.ms"), unset("no.such.key")}, wire.None, nil},
		{"replace all settings", true, []wire.ConfigChange{set("consumer.heartbeat.interval.ms", "7000")}, wire.None, []Setting{{"consumer.heartbeat.interval.ms", "7000"}}},
		{"a key of share groups", false, []wire.ConfigChange{set("share.auto.offset.reset", "earliest")}, wire.None, []Setting{{"consumer.session.timeout.ms", "50000"}, {"share.auto.offset.reset", "earliest"}}},
		{"a session shorter than brokers allow", false, []wire.ConfigChange{set("consumer.session.timeout.ms", "44999")}, wire.InvalidConfig, []Setting{{"consumer.session.timeout.ms", "50000"}}},
		{"a session longer than brokers allow", false, []wire.ConfigChange{set("consumer.session.timeout.ms", "60001")}, wire.InvalidConfig, []Setting{{"consumer.session.timeout.ms", "50000"}}},
		{"an unknown key", false, []wire.ConfigChange{set("consumer.session", "50000")}, wire.InvalidConfig, []Setting{{"consumer.session.timeout.ms", "50000"}}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 1)
			for _, other := range []string{"g", "g:x", "h"} {
				if err := c.alter(groupResource(other), false, set("consumer.session.timeout.ms", "50000")); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.alter(groupResource("g"), tc.replace, tc.changes...); wire.Code(err) != tc.want {
				t.Errorf("reply to AlterConfigs of the group = %v, want %s", err, tc.want.Name())
			}
			restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
			if err != nil {
				t.Fatal(err)
			}
			for _, img := range []*Image{c.img, restored} {
				if got := img.GroupSettings("g"); !slices.Equal(got, tc.after) {
					t.Errorf("settings of the group = %v, want %v", got, tc.after)
				}
				if got := img.GroupSettings("g:x"); len(got) != 1 {
					t.Errorf("settings of another group = %v, want 1 setting", got)
				}
			}
		})
	}
}

// The metadata log stores the settings of groups among those that apply to all brokers, with the prefix "group:".
func TestGroupSettingsAreSeparateFromBrokerSettings(t *testing.T) {
	c := newCluster(t, 1)
	c.withoutBalanceMode()
	if err := c.alter(groupResource("g"), false, set("consumer.session.timeout.ms", "50000")); err != nil {
		t.Fatal(err)
	}
	if entries := c.img.ClusterConfigEntries(); len(entries) != 0 {
		t.Errorf("configuration of all brokers = %v, want none", entries)
	}
	for _, change := range [][]wire.ConfigChange{nil, {set("log.retention.ms", "5")}, {unset("group:g:consumer.session.timeout.ms")}} {
		if err := c.alter(allBrokers, true, change...); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.img.ConfiguredGroups(); !slices.Equal(got, []string{"g"}) {
		t.Errorf("groups with settings after the settings of all brokers were replaced = %q, want g", got)
	}
}

func TestGroupConfigEntriesNameTheSourceOfAValue(t *testing.T) {
	c := newCluster(t, 1)
	if err := c.alter(groupResource("g"), false, set("consumer.session.timeout.ms", "50000")); err != nil {
		t.Fatal(err)
	}
	l := c.img.Local(1, map[string]string{"group.consumer.heartbeat.interval.ms": "6000"})
	for key, want := range map[string]struct {
		value  string
		source wire.ConfigSource
		names  []string // names of the synonyms: one for each place that has a value, such as the broker's static configuration
	}{
		"consumer.session.timeout.ms":    {"50000", wire.SourceDynamicGroup, []string{"consumer.session.timeout.ms", "group.consumer.session.timeout.ms"}},
		"consumer.heartbeat.interval.ms": {"6000", wire.SourceStaticBroker, []string{"group.consumer.heartbeat.interval.ms", "group.consumer.heartbeat.interval.ms"}},
		"share.isolation.level":          {"read_uncommitted", wire.SourceDefault, []string{"share.isolation.level"}},
	} {
		e := entryOf(t, l.GroupConfigEntries("g"), key)
		var names []string
		for _, s := range e.Synonyms {
			names = append(names, s.Name)
		}
		if *e.Value != want.value || e.Source != want.source || e.ReadOnly || !slices.Equal(names, want.names) {
			t.Errorf("%s = %s from source %d with synonyms %q, want %s from source %d with %q", key, *e.Value, e.Source, names, want.value, want.source, want.names)
		}
	}
}

func TestNumberOfGroupSettingsIsLimited(t *testing.T) {
	c := newCluster(t, 1)
	many := make([]Setting, 0, maxGroupSettings)
	for i := range maxGroupSettings - 1 {
		many = append(many, Setting{groupSettingPrefix(wire.GroupID(strconv.Itoa(100_000+i))) + "consumer.session.timeout.ms", "50000"})
	}
	c.img.clusterConfigs = many
	reply := c.do(AlterConfigs{Changes: []wire.AlterConfigs{
		{Resource: groupResource("a"), Changes: []wire.ConfigChange{set("consumer.session.timeout.ms", "50000")}},
		{Resource: groupResource("b"), Changes: []wire.ConfigChange{set("consumer.session.timeout.ms", "50000")}},
	}}).([]error)
	if reply[0] != nil || wire.Code(reply[1]) != wire.PolicyViolation {
		t.Errorf("replies at the limit of group settings = %v and %v, want no error and POLICY_VIOLATION", reply[0], reply[1])
	}
}
