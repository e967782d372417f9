package node

import (
	"math"
	"time"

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
		set(n.cfg.Number(key))
	}
	cfg.Memory, cfg.Usage = n.memory, n.usage
	cfg.MaxInFlightBytes = min(cfg.MaxInFlightBytes, clientMemory(n.opts.Memory)/4)
	cfg.MaxFetchSessionBytes = min(cfg.MaxFetchSessionBytes, clientMemory(n.opts.Memory)/4)
	return cfg, cfg.Validate()
}
