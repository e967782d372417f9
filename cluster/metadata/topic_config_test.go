package metadata

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

func TestMostSpecificSourceOfAConfigurationWins(t *testing.T) {
	c := newCluster(t, 1)
	id := c.mustCreate("t", 1, 1)
	static := map[string]string{}
	age := func() time.Duration {
		config, _ := c.img.Local(1, static).TopicConfig(id)
		return config.RetentionAge
	}
	steps := []struct {
		do   func()
		want time.Duration
	}{
		{func() {}, 168 * time.Hour},
		{func() { static["log.retention.hours"] = "2" }, 2 * time.Hour},
		{func() { static["log.retention.minutes"] = "30" }, 30 * time.Minute},
		{func() { static["log.retention.ms"] = "-1" }, -1},
		{func() { static["log.retention.ms"] = "5000" }, 5 * time.Second},
		{func() { _ = c.alter(allBrokers, false, set("log.retention.ms", "4000")) }, 4 * time.Second},
		{func() { _ = c.alter(brokerOne, false, set("log.retention.ms", "3000")) }, 3 * time.Second},
		{func() { _ = c.alter(topicT, false, set("retention.ms", "2000")) }, 2 * time.Second},
		{func() { _ = c.alter(topicT, false, set("retention.ms", "9223372036854775807")) }, -1},
		{func() { _ = c.alter(topicT, false, unset("retention.ms")) }, 3 * time.Second},
		{func() { _ = c.alter(brokerOne, true) }, 4 * time.Second},
		{func() { _ = c.alter(allBrokers, true) }, 5 * time.Second},
	}
	for i, step := range steps {
		step.do()
		if got := age(); got != step.want {
			t.Errorf("retention age after step %d = %v, want %v", i, got, step.want)
		}
	}
}

func TestTopicConfigCombinesSettingsAndDefaults(t *testing.T) {
	c := newCluster(t, 1)
	plain := c.mustCreate("plain", 1, 1)
	own := c.mustCreate("own", 1, 1, "segment.bytes", "2097152", "segment.ms", "9223372036854775807",
		"message.timestamp.type", "LogAppendTime", "compression.type", "zstd", "compression.zstd.level", "7",
		"internal.segment.bytes", "100", "durability", "replicated", "max.message.bytes", "99")
	l := c.img.Local(1, map[string]string{"message.max.bytes": "5000", "min.insync.replicas": "9"})

	got, _ := l.TopicConfig(plain)
	limits := *got.Limits
	got.Limits = nil
	want := TopicConfig{
		RetentionAge: 168 * time.Hour, RetentionBytes: -1, SegmentBytes: 1 << 30, SegmentAge: 168 * time.Hour,
		IndexIntervalBytes: 4096, Fsync: true, MinISR: 1,
		tierLimits: tierLimits{localMillis: asTotal, localBytes: asTotal, lagBytes: asLocal},
		Delete:     true, MaxCompactionLag: math.MaxInt64, DeleteRetention: 24 * time.Hour, MinDirtyRatio: 0.5,
	}
	if got != want {
		t.Errorf("configuration of a topic without settings = %+v, want %+v", got, want)
	}
	if limits != (wire.RecordLimits{
		MaxBatchBytes: 5000, MaxDecompressedBytes: 2147483639, TimestampBefore: -1, TimestampAfter: time.Hour, Compression: "producer",
	}) {
		t.Errorf("record limits of a topic without settings = %+v, want the defaults and batches of up to 5000 bytes", limits)
	}

	got, _ = l.TopicConfig(own)
	if got.SegmentBytes != 100 || got.SegmentAge != math.MaxInt64 || got.Fsync || !got.Limits.LogAppendTime ||
		got.Limits.Compression != "zstd" || got.Limits.CompressionLevel != 7 || got.Limits.MaxBatchBytes != 99 {
		t.Errorf("configuration of a topic with settings = %+v with limits %+v, want its own settings", got, got.Limits)
	}
	if topic, _ := l.Topic("own"); topic.Limits.MaxBatchBytes != 99 {
		t.Errorf("max.message.bytes of the topic that sets it = %d, want 99", topic.Limits.MaxBatchBytes)
	}
	if topic, _ := l.TopicByID(plain); topic.Limits.MaxBatchBytes != 5000 {
		t.Errorf("max.message.bytes = %d on a broker that sets message.max.bytes to 5000, want 5000", topic.Limits.MaxBatchBytes)
	}
	if topic, _ := c.img.Topic("plain"); topic.Limits.MaxBatchBytes != 1048588 {
		t.Errorf("max.message.bytes without a broker's configuration = %d, want 1048588", topic.Limits.MaxBatchBytes)
	}
}

func TestEveryKeyWithAnEffectChangesTheTopicConfig(t *testing.T) {
	// The durability is fixed when the topic is created, and remote.log.delete.on.disable only allows a change. The lists of
	// throttled replicas are no part of TopicConfig: throttles_test.go tests them.
	without := []string{settings.KeyDeleteOnDisable, "durability", settings.KeyLeaderReplicas, settings.KeyFollowerReplicas}
	without = append(without, settings.KeyKeySubjects, settings.KeyValueSubjects) // they accept only one strategy
	other := map[string]string{
		"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.1",
		"compression.type": "snappy", "message.timestamp.type": "LogAppendTime", "unclean.leader.election.enable": "true",
		"errors.deadletterqueue.group.enable": "true", "message.decompression.check.enable": "true",
		settings.KeyTiered: "true", settings.KeyCopyDisabled: "true", settings.KeyValidateKeys: "true", settings.KeyValidateValues: "true",
	}
	for _, k := range settings.TopicKeys() {
		if k.Effect == settings.NoEffect || slices.Contains(without, k.Name) {
			continue
		}
		value := cmp.Or(other[k.Name], "2000000")
		own := &topic{configs: []Setting{{k.Name, value}}}
		if codec, is := strings.CutPrefix(k.Name, "compression."); is && codec != "type" {
			codec = strings.TrimSuffix(codec, ".level")
			own.configs = []Setting{{k.Name, "5"}, {"compression.type", codec}}
			if got := defaultsFrom(sources{}).with(own).Limits; got.Compression != codec || got.CompressionLevel != 5 {
				t.Errorf("limits with level 5 of %s = %+v, want that codec and level", codec, got)
			}
			continue
		}
		plain, got := defaultsFrom(sources{}).with(&topic{}), defaultsFrom(sources{}).with(own)
		limits := *got.Limits != *plain.Limits
		got.Limits, plain.Limits = nil, nil
		if got == plain && !limits {
			t.Errorf("configuration with %s set to %s is the default one, want a difference", k.Name, value)
		}
	}
}

func TestRecordLimitsInTheImageFollowTheSettingForAllBrokers(t *testing.T) {
	c := newCluster(t, 1)
	c.mustCreate("t", 1, 1)
	if err := c.alter(allBrokers, false, set("message.max.bytes", "77")); err != nil {
		t.Fatal(err)
	}
	restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil {
		t.Fatal(err)
	}
	for _, img := range []*Image{c.img, restored} {
		if topic, _ := img.Topic("t"); topic.Limits.MaxBatchBytes != 77 {
			t.Errorf("max.message.bytes = %d after message.max.bytes was set to 77 for all brokers, want 77", topic.Limits.MaxBatchBytes)
		}
	}
	if len(c.delta.Configs) != 1 || c.delta.Configs[0] != allBrokers {
		t.Errorf("configurations in the delta = %+v, want that of all brokers", c.delta.Configs)
	}
}

func BenchmarkTopicWithConfigurationsOfItsOwn(b *testing.B) {
	c := newCluster(b, 1)
	c.mustCreate("t", 1, 1, "retention.ms", "1000", "segment.ms", "5", "max.message.bytes", "99")
	l := c.img.Local(1, nil)
	b.ReportAllocs()
	for b.Loop() {
		if topic, _ := l.Topic("t"); topic.Limits.MaxBatchBytes != 99 {
			b.Fatal(topic)
		}
	}
}

func TestSegmentJitterDiffersBetweenPartitions(t *testing.T) {
	ages := make(map[time.Duration]bool)
	c := TopicConfig{SegmentAge: time.Hour, SegmentJitter: time.Minute}
	for partition := range int32(20) {
		tp := wire.TopicPartition{Topic: wire.TopicID{1}, Partition: partition}
		age := c.SegmentAgeOf(tp)
		if age <= 59*time.Minute || age > time.Hour || age != c.SegmentAgeOf(tp) {
			t.Errorf("segment age of partition %d = %s, then %s; want more than 59m, at most 1h, and always the same", partition, age, c.SegmentAgeOf(tp))
		}
		ages[age] = true
	}
	if len(ages) < 15 {
		t.Errorf("different segment ages of 20 partitions = %d, want at least 15", len(ages))
	}
	c.SegmentJitter = 0
	if age := c.SegmentAgeOf(wire.TopicPartition{}); age != time.Hour {
		t.Errorf("segment age without jitter = %s, want 1h", age)
	}
}

// A topic without settings takes its values from the broker keys. The documented defaults of the topic keys must be the
// same values.
func TestDefaultsOfTopicKeysAgreeWithTheirBrokerKeys(t *testing.T) {
	for _, k := range settings.TopicKeys() {
		if k.Unset || k.Effect == settings.NoEffect {
			continue
		}
		if v, _ := (sources{}).inForce(&k, nil); v.text() != k.Default {
			t.Errorf("default of topic key %s = %s, but broker key %s gives %s; want the same", k.Name, k.Default, v.name, v.text())
		}
	}
}
