package node

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/kafka"
)

// kafkaConfig returns the configuration of the Kafka listener.
func (n *Node) kafkaConfig() (kafka.Config, error) {
	cfg := kafka.DefaultConfig()
	cfg.MaxConnections = math.MaxInt32 // mux.go limits the connections of Kafka and native clients together
	for key, set := range map[string]func(int64){
		"socket.request.max.bytes": func(v int64) { cfg.MaxRequestBytes = int(v) },
		"queued.max.request.bytes": func(v int64) {
			if cfg.MaxInFlightBytes = v; v <= 0 {
				cfg.MaxInFlightBytes = math.MaxInt64
			}
		},
		"fetch.max.bytes": func(v int64) { cfg.MaxFetchBytes = int(v) },
		"max.incremental.fetch.session.cache.slots": func(v int64) { cfg.MaxFetchSessions = int(v) },
		"group.share.max.share.sessions":            func(v int64) { cfg.MaxShareSessions = int(v) },
		"connections.max.idle.ms": func(v int64) {
			if cfg.IdleTimeout = time.Duration(v) * time.Millisecond; v < 0 {
				cfg.IdleTimeout = math.MaxInt64
			}
		},
	} {
		set(n.cfg.number(key))
	}
	cfg.Memory, cfg.Usage = n.memory, n.usage
	cfg.MaxInFlightBytes = min(cfg.MaxInFlightBytes, clientMemory(n.opts.Memory)/4)
	cfg.MaxFetchSessionBytes = min(cfg.MaxFetchSessionBytes, clientMemory(n.opts.Memory)/4)
	return cfg, cfg.Validate()
}

// number returns the value of a key, or its default. LoadConfig has validated all values.
func (c Config) number(key string) int64 {
	text, set := c.Static[key]
	if !set {
		if k, known := settings.LookupBrokerKey(key); known {
			text = k.Default
		}
	}
	v, _ := strconv.ParseInt(text, 10, 64)
	return v
}

// millis returns the duration that a key sets in milliseconds, or the longest time.Duration if the value is larger.
func (c Config) millis(key string) time.Duration {
	return time.Duration(min(c.number(key), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// readsFromRack reports whether replica.selector.class lets a consumer read from a follower in its rack.
func (c Config) readsFromRack() bool {
	return strings.TrimPrefix(c.Static["replica.selector.class"], settings.SelectorPackage) == settings.RackAwareSelector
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

// nodeID returns the configured broker id, and false if the broker may have any id.
func (c Config) nodeID() (wire.BrokerID, bool) {
	v, err := strconv.ParseInt(c.Static[keyNodeID], 10, 32)
	return wire.BrokerID(v), err == nil && v >= 0
}

// staticBool returns the value of a boolean key, or byDefault if it is not set.
func (c Config) staticBool(key string, byDefault bool) bool {
	v, err := strconv.ParseBool(c.Static[key])
	if err != nil {
		return byDefault
	}
	return v
}
