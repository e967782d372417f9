package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

func (c *cluster) config(id wire.TopicID) TopicConfig {
	config, _ := c.img.Local(1, nil).TopicConfig(id)
	return config
}

// restoreAs restores a topic to its end, in a cluster with one broker.
func (c *cluster) restoreAs(name string) wire.TopicID {
	order := someRestore()
	order.Token, order.As = uint64(c.img.restore.Number)+1, name
	id := c.restore(order)
	c.env.Now = c.env.Now.Add(10 * time.Hour)
	c.report(id, 1, 9, 100)
	c.do(EndRestore{Number: c.img.restore.Number})
	return id
}

func TestEachHoldLastsForDayFromEndOfItsRestore(t *testing.T) {
	c := newCluster(t, 1)
	topics := []wire.TopicID{c.restoreAs("first"), c.mustCreate("other", 1, 1), c.restoreAs("second")}
	for _, step := range []struct {
		wait time.Duration
		want []bool
	}{
		{14*time.Hour - time.Second, []bool{true, false, true}},
		{time.Second, []bool{false, false, true}},
		{10 * time.Hour, []bool{false, false, false}},
	} {
		c.env.Now = c.env.Now.Add(step.wait)
		c.do(ReleaseHolds{})
		c.restoreSnapshot()
		for i, id := range topics {
			if held := c.config(id).Held; held != step.want[i] {
				t.Errorf("topic %d is held after another %s = %t, want %t", i, step.wait, held, step.want[i])
			}
		}
	}
}

func TestEndedHoldStaysEndedAndLaterRestoreGetsItsOwn(t *testing.T) {
	c := newCluster(t, 1)
	expect := func(when string, want ...wire.RestoreHold) {
		t.Helper()
		if got := c.img.Local(1, nil).Holds(); !slices.Equal(got, want) {
			t.Errorf("holds %s = %v, want %v", when, got, want)
		}
	}
	order := someRestore()
	id := c.restore(order)
	expect("during the restore", wire.RestoreHold{Topic: order.As})
	c.do(ReleaseHolds{UpTo: 1})
	c.report(id, 1, 9, 100)
	c.do(EndRestore{Number: 1})
	expect("after the operator's command")
	c.restoreAs("second")
	c.do(ReleaseHolds{UpTo: 1})
	expect("after a late command", wire.RestoreHold{Topic: "second", Until: inMillis(c.env.Now).Add(24 * time.Hour)})
	c.write([]Record{&TopicDeleted{Topic: c.img.restore.first}})
	expect("without the topic")
}

func tieredRestore(c *cluster) wire.TopicPartition {
	c.env.Static = map[string]string{settings.KeyTierURL: "file:///tiers"}
	order := someRestore()
	order.Configs = []Setting{{settings.KeyTiered, "true"}, {"retention.bytes", "5"}, {"retention.ms", "1000"}}
	return wire.TopicPartition{Topic: c.restore(order)}
}

func TestHoldLeavesLocalRetentionAndSizesAlone(t *testing.T) {
	c := newCluster(t, 1)
	config := c.config(tieredRestore(c).Topic)
	if got := config.Tier(); got.Total.Age != -1 || got.Total.Bytes != 5 || got.Local.Age != time.Second {
		t.Errorf("limits during the hold = %+v, want no total age, 5 bytes, and a second on disk", got)
	}
}

func TestRestoreHasNeitherHoldNorUploadsBeforeEndOfUpgrade(t *testing.T) {
	c := newCluster(t, 1)
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionRestores - 1}})
	if tp := tieredRestore(c); c.img.FillMode(tp, 1) != FillDisk || c.img.HasHolds() {
		t.Errorf("mode = %d with the holds %v, want FillDisk and none", c.img.FillMode(tp, 1), c.img.restore.holds)
	}
}

func TestRestoredReplicasAdvanceTierInTurn(t *testing.T) {
	c := newCluster(t, 3)
	tp := tieredRestore(c)
	replicas := c.partition(tp.Topic, 0).Replicas
	expect := func(when string, want ...FillMode) {
		t.Helper()
		for i, id := range replicas {
			head, _ := c.img.Tier(tp)
			err, _ := c.do(AdvanceTier{TierLeader{tp, id, c.partition(tp.Topic, 0).LeaderEpoch}, head.Propose()}).(error)
			if got := c.img.FillMode(tp, id); got != want[i] || (err == nil) != (got == FillTier) {
				t.Errorf("%s, replica %d has mode %d and the reply %v, want mode %d", when, i, got, err, want[i])
			}
		}
	}
	expect("at first", FillTier, FillLater, FillLater)
	c.report(tp.Topic, replicas[0], 9, 100)
	expect("after a report", FillDisk, FillTier, FillLater)
	c.fence(true, replicas[1])
	expect("after a failure", FillDisk, FillTier, FillTier)
}

func TestRestoredTopicKeepsInheritedSettings(t *testing.T) {
	old := newCluster(t, 1)
	old.write([]Record{&ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Set: []Setting{{"min.insync.replicas", "3"}}}})
	id := old.mustCreate("orders", 1, 1, "max.message.bytes", "5000")
	file := map[string]string{"message.max.bytes": "9000", "log.message.timestamp.type": "LogAppendTime", "log.roll.hours": "1"}
	made, _ := old.img.Local(1, file).Save(func(string) bool { return false })
	all := []Setting{
		{"delete.retention.ms", "86400000"},
		{"max.message.bytes", "9000"},
		{"message.timestamp.type", "LogAppendTime"},
		{"min.insync.replicas", "3"},
		{"segment.ms", "3600000"},
	}
	one := BeginRestore{Topic: "orders", As: "orders", Source: id}
	for name, test := range map[string]struct {
		order    BeginRestore
		defaults []Setting
		want     []Setting
	}{
		"one topic":     {one, made.Defaults, all},
		"whole cluster": {BeginRestore{}, made.Defaults, slices.Concat(all[:3], all[4:])},
		"older backup":  {one, nil, all[3:4]},
	} {
		made.Defaults = test.defaults
		saved, err := DecodeSaved(made.Encode())
		if err != nil {
			t.Fatal(err)
		}
		c := newCluster(t, 1)
		c.env.Static = map[string]string{"log.cleaner.delete.retention.ms": "1"}
		c.do(test.order)
		for _, command := range c.img.RestoreCommands(saved, nil, someSecret) {
			c.do(command)
		}
		got := c.img.topicByName("orders")
		own := []Setting{{"max.message.bytes", "5000"}}
		if !slices.Equal(got.configs, own) || !slices.Equal(got.defaults.Kept, test.want) {
			t.Errorf("%s: settings = %v with the defaults %v, want %v with %v", name, got.configs, got.defaults.Kept, own, test.want)
		}
	}
}
