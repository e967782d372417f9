package node

import (
	"maps"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage"
)

// onConfigChange applies a configuration that was changed while the broker runs. It handles only the keys that this package uses;
// the package "actors" handles the others.
func (n *Node) onConfigChange(image *metadata.Local) {
	now := Config{Data: n.cfg.Data, Static: maps.Clone(n.cfg.Static)}
	for _, key := range []string{
		"log.cleaner.backoff.ms", "log.cleaner.dedupe.buffer.size", "log.cleaner.io.max.bytes.per.second",
		settings.KeyMaxConnections, settings.KeyPerIP, settings.KeyPerIPOverrides, settings.KeyCreationRate,
	} {
		now.Static[key], _ = image.Value(key)
	}
	for _, dir := range n.dirs {
		dir.SetCleaning(now.cleaning(n.opts.Memory))
	}
	n.limitClients(now)
	n.clientLimit.Store(int64(shareDescriptors(n.opts.Files, len(now.Data), int(now.number(settings.KeyMaxConnections)), n.opts.Memory).clients))
}

// maxClients returns how many connections of clients may be open at present.
func (n *Node) maxClients() int { return int(n.clientLimit.Load()) }

// cleaning returns the settings of compaction for each log directory. memory is the memory limit of the process in bytes.
func (c Config) cleaning(memory int64) storage.Cleaning {
	return storage.Cleaning{
		Interval:       max(c.millis("log.cleaner.backoff.ms"), time.Millisecond),
		Memory:         min(c.number("log.cleaner.dedupe.buffer.size"), memory/8) / int64(max(1, len(c.Data))),
		BytesPerSecond: c.rate("log.cleaner.io.max.bytes.per.second"),
	}
}
