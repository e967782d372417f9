package config

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Number returns the value of a key, or its default. Load has validated all values.
func (c Config) Number(key string) int64 {
	text, set := c.Static[key]
	if !set {
		if k, known := settings.LookupBrokerKey(key); known {
			text = k.Default
		}
	}
	v, _ := strconv.ParseInt(text, 10, 64)
	return v
}

// Millis returns the duration that a key sets in milliseconds, or the longest time.Duration if the value is larger.
func (c Config) Millis(key string) time.Duration {
	return time.Duration(min(c.Number(key), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// Bool returns the value of a boolean key, or byDefault if it is not set.
func (c Config) Bool(key string, byDefault bool) bool {
	v, err := strconv.ParseBool(c.Static[key])
	if err != nil {
		return byDefault
	}
	return v
}

// rate returns the value of a key in bytes per second. As in Kafka, the value may have a fraction, which the result
// leaves out. If the value does not fit into an int64, the result is 0, which means no limit.
func (c Config) rate(key string) int64 {
	text, set := c.Static[key]
	if k, known := settings.LookupBrokerKey(key); !set && known {
		text = k.Default
	}
	v, _ := strconv.ParseFloat(text, 64)
	if v >= math.MaxInt64 {
		return 0
	}
	return int64(v)
}

// NodeID returns the configured broker id, and false if the broker may have any id.
func (c Config) NodeID() (wire.BrokerID, bool) {
	v, err := strconv.ParseInt(c.Static[KeyNodeID], 10, 32)
	return wire.BrokerID(v), err == nil && v >= 0
}

// ReadsFromRack reports whether replica.selector.class lets a consumer read from a follower in its rack.
func (c Config) ReadsFromRack() bool {
	return strings.TrimPrefix(c.Static["replica.selector.class"], settings.SelectorPackage) == settings.RackAwareSelector
}

// Cleaning returns the settings of compaction for each log directory. memory is the memory limit of the process in bytes.
func (c Config) Cleaning(memory int64) storage.Cleaning {
	return storage.Cleaning{
		Interval:       max(c.Millis("log.cleaner.backoff.ms"), time.Millisecond),
		Memory:         min(c.Number("log.cleaner.dedupe.buffer.size"), memory/8) / int64(max(1, len(c.Data))),
		BytesPerSecond: c.rate("log.cleaner.io.max.bytes.per.second"),
	}
}
