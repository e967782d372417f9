package metadata

import (
	"encoding/binary"
	"hash/fnv"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// TopicConfig is the configuration that is in force for a topic on a broker.
type TopicConfig struct {
	RetentionAge       time.Duration // below zero: for ever
	RetentionBytes     int64         // below zero: no limit
	SegmentBytes       int
	SegmentAge         time.Duration
	SegmentJitter      time.Duration
	IndexIntervalBytes int
	Delete             bool          // cleanup.policy has delete
	Compact            bool          // cleanup.policy has compact, and the topic is not tiered
	MinCompactionLag   time.Duration // min.compaction.lag.ms
	MaxCompactionLag   time.Duration // max.compaction.lag.ms
	DeleteRetention    time.Duration // delete.retention.ms
	MinDirtyRatio      float64       // min.cleanable.dirty.ratio
	Fsync              bool          // durability=fsync; otherwise replicated
	MinISR             int           // min.insync.replicas, which can exceed the number of replicas
	UncleanElection    bool
	DeadLetters        bool               // share groups can copy dead letters to the topic
	Tiered             bool               // remote.storage.enable; see Tier
	Held               bool               // nothing expires by time, because of a recent restore
	Limits             *wire.RecordLimits // shared by topics, so callers must not change it; never nil

	internalSegment bool // SegmentBytes is from internal.segment.bytes
	copyDisabled    bool // remote.log.copy.disable
	tierLimits      tierLimits
}

// ExpiresByAge reports whether retention deletes old records, unless the topic is held.
func (c *TopicConfig) ExpiresByAge() bool { return c.Delete && c.RetentionAge >= 0 }

// HeldOnDisk reports whether a hold can make the topic's logs larger.
func (c *TopicConfig) HeldOnDisk() bool {
	uploads := c.Tiered && !c.copyDisabled
	return c.Held && !uploads && (c.ExpiresByAge() || c.Compact)
}

// SegmentAgeOf returns the age at which a partition begins a new segment: SegmentAge minus a part of SegmentJitter. This part
// depends on the partition alone, so it is the same on all brokers and after each restart.
//
// Kafka: chooses a new random part of the jitter for each segment.
func (c *TopicConfig) SegmentAgeOf(tp wire.TopicPartition) time.Duration {
	most := min(c.SegmentJitter, c.SegmentAge) / time.Millisecond
	if most <= 0 {
		return c.SegmentAge
	}
	hash := fnv.New64a()
	_, _ = hash.Write(tp.Topic[:]) // never fails
	_, _ = hash.Write(binary.BigEndian.AppendUint32(nil, uint32(tp.Partition)))
	return c.SegmentAge - time.Duration(hash.Sum64()%uint64(most))*time.Millisecond
}

// EffectiveTopicConfig returns the configuration of a topic according to the metadata log, without the static configuration of
// a broker.
func EffectiveTopicConfig(img *Image, name string) (TopicConfig, bool) {
	t := img.topicByName(name)
	if t == nil {
		return TopicConfig{}, false
	}
	return img.defaults.with(t), true
}

func (img *Image) uncleanElection(t *topic) bool {
	return img.defaults.with(t).UncleanElection
}

// topicDefaults is the configuration of a topic without settings of its own.
type topicDefaults struct {
	TopicConfig
	levels     compressionLevels
	setsMinISR bool // the cluster has a value, which overrides the MinISRDefault of each topic
}

type compressionLevels struct{ gzip, lz4, zstd int }

// set changes the level of one codec, if key is the key of a compression level.
func (l *compressionLevels) set(key string, level int) {
	switch key {
	case "compression.gzip.level":
		l.gzip = level
	case "compression.lz4.level":
		l.lz4 = level
	case "compression.zstd.level":
		l.zstd = level
	}
}

func (l *compressionLevels) of(codec string) int {
	switch codec {
	case "gzip":
		return l.gzip
	case "lz4":
		return l.lz4
	case "zstd":
		return l.zstd
	}
	return 0
}

func defaultsFrom(src sources) *topicDefaults {
	d := &topicDefaults{TopicConfig: TopicConfig{Limits: new(wire.RecordLimits)}, setsMinISR: setsMinISR(nil, src.cluster)}
	keys := settings.TopicKeys()
	for i := range keys {
		if v, ok := src.inForce(&keys[i], nil); ok {
			d.set(&d.levels, keys[i].Name, v.text())
		}
	}
	d.Limits.CompressionLevel = d.levels.of(d.Limits.Compression)
	return d
}

// with returns the configuration of a topic: the topic's own settings, and the defaults for all other keys. It must be fast,
// since listeners call it for every request. So it copies the defaults, and then sets only the keys that the topic keeps or sets.
func (d *topicDefaults) with(t *topic) TopicConfig {
	c := d.TopicConfig
	if t.defaults.MinISR == MinISRTwo && !d.setsMinISR {
		c.MinISR = 2
	}
	if len(t.configs)+len(t.defaults.Kept) > 0 {
		limits, levels := *d.Limits, d.levels
		c.Limits = &limits
		for _, s := range t.defaults.Kept {
			c.set(&levels, s.Key, s.Value)
		}
		for _, s := range t.configs {
			c.set(&levels, s.Key, s.Value)
		}
		limits.CompressionLevel = levels.of(limits.Compression)
		if c.Tiered { // the default of a broker can have compact
			c.Compact, limits.Compacted = false, false
		}
	}
	c.Fsync = !t.replicated
	return c
}

// set changes the field that belongs to a key. The value must be valid.
func (c *TopicConfig) set(levels *compressionLevels, key, value string) {
	number := func() int64 { n, _ := strconv.ParseInt(value, 10, 64); return n }
	yes := func() bool { v, _ := settings.ParseBool(value); return v }
	switch key {
	case "retention.ms":
		c.RetentionAge = durationOrForever(number())
	case settings.KeyMinISR:
		c.MinISR = int(number())
	case "unclean.leader.election.enable":
		c.UncleanElection = yes()
	case settings.KeyDeadLetters:
		c.DeadLetters = yes()
	case settings.KeyTiered:
		c.Tiered = yes()
	case settings.KeyCopyDisabled:
		c.copyDisabled = yes()
	case "max.message.bytes":
		c.Limits.MaxBatchBytes = int(min(number(), wire.LargestBatchBytes))
	case "max.decompressed.message.bytes":
		c.Limits.MaxDecompressedBytes = int(number())
	case settings.KeyCheckCompressed:
		c.Limits.CheckCompressed = yes()
	case settings.KeyValidateKeys:
		c.Limits.KeySchema = yes()
	case settings.KeyValidateValues:
		c.Limits.ValueSchema = yes()
	case "message.timestamp.type":
		c.Limits.LogAppendTime = value == "LogAppendTime"
	case settings.KeyCleanupPolicy:
		policies := settings.SplitList(value)
		c.Delete, c.Compact = slices.Contains(policies, settings.PolicyDelete), slices.Contains(policies, settings.PolicyCompact)
		c.Limits.Compacted = c.Compact
	case "min.cleanable.dirty.ratio":
		c.MinDirtyRatio, _ = strconv.ParseFloat(value, 64)
	case "compression.type":
		c.Limits.Compression = value
	case settings.KeyDurability: // topic.replicated has it; a failed ParseInt would allocate an error for each request
	case settings.KeyKeySubjects, settings.KeyValueSubjects: // only one value is valid
	default:
		n := number()
		levels.set(key, int(n))
		c.setLogSize(key, n)
		c.setTimeLimit(key, n)
		c.tierLimits.set(key, n)
	}
}

// setLogSize changes the field that belongs to a key, if the key is a size in the log. The key internal.segment.bytes has priority over
// segment.bytes. Keys are set in alphabetical order, so internal.segment.bytes comes first.
func (c *TopicConfig) setLogSize(key string, bytes int64) {
	switch key {
	case "retention.bytes":
		c.RetentionBytes = bytes
	case "segment.bytes":
		if !c.internalSegment {
			c.SegmentBytes = int(bytes)
		}
	case "internal.segment.bytes":
		c.SegmentBytes, c.internalSegment = int(bytes), true
	case "index.interval.bytes":
		c.IndexIntervalBytes = int(bytes)
	}
}

// setTimeLimit changes the field that belongs to a key, if the key is a time limit of segments, compaction or timestamps.
func (c *TopicConfig) setTimeLimit(key string, millis int64) {
	switch key {
	case "segment.ms":
		c.SegmentAge = durationOrMax(millis)
	case "segment.jitter.ms":
		c.SegmentJitter = durationOrMax(millis)
	case "message.timestamp.before.max.ms":
		c.Limits.TimestampBefore = durationOrForever(millis)
	case "message.timestamp.after.max.ms":
		c.Limits.TimestampAfter = durationOrForever(millis)
	case settings.KeyMinCompactionLag:
		c.MinCompactionLag = durationOrMax(millis)
	case settings.KeyMaxCompactionLag:
		c.MaxCompactionLag = durationOrMax(millis)
	case "delete.retention.ms":
		c.DeleteRetention = durationOrMax(millis)
	}
}

// allowsSetting returns why a topic cannot get a valid setting now, or nil.
func (img *Image) allowsSetting(s Setting) error {
	switch key, known := settings.LookupTopicKey(s.Key); {
	case known && img.metadataVersion() < key.Since:
		return wire.Errorf(wire.InvalidConfig, "%s cannot be set yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"", s.Key)
	case turnsValidationOn(s) && len(img.schemas.Servers) == 0: // unlike Registry.Enabled, this does not change during a restore
		return wire.Errorf(wire.InvalidConfig, "%s=true needs the built-in schema registry: start a broker with schema.registry.listen", s.Key)
	}
	return nil
}

// validateGainedSettings checks the settings that a topic gains. So a topic can still be changed after the registry was turned off.
func (img *Image) validateGainedSettings(before, next []Setting) error {
	for _, s := range next {
		if err := img.allowsSetting(s); err != nil && !slices.Contains(before, s) {
			return err
		}
	}
	return nil
}

// validateCompactionLags refuses a minimum compaction lag above the maximum. It does so only if one of these two keys changes.
// Earlier versions of Troupe accepted such settings, and a topic that has them must still accept changes of other keys.
func validateCompactionLags(own []Setting, src sources, changed func(key string) bool) error {
	least, most := topicValue(settings.KeyMinCompactionLag, own, src).number(), topicValue(settings.KeyMaxCompactionLag, own, src).number()
	if least <= most || !changed(settings.KeyMinCompactionLag) && !changed(settings.KeyMaxCompactionLag) {
		return nil
	}
	return wire.Errorf(wire.InvalidConfig, "%s (%d) must not be more than %s (%d)", settings.KeyMinCompactionLag, least, settings.KeyMaxCompactionLag, most)
}

// durationOrForever converts milliseconds to a duration. If the number is negative or too large for a duration, it returns -1,
// which means no limit.
func durationOrForever(millis int64) time.Duration {
	if millis < 0 || millis > math.MaxInt64/int64(time.Millisecond) {
		return -1
	}
	return time.Duration(millis) * time.Millisecond
}

// durationOrMax converts milliseconds to a duration. If the number is negative or too large for a duration, it returns the
// longest duration.
func durationOrMax(millis int64) time.Duration {
	if d := durationOrForever(millis); d >= 0 {
		return d
	}
	return math.MaxInt64
}
