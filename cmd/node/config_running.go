package node

import (
	"maps"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
)

// onConfigChange applies a configuration that was changed while the broker runs. It handles only the keys that this package uses;
// the package "actors" handles the others.
func (n *Node) onConfigChange(image *metadata.Local) {
	now := config.Config{Data: n.cfg.Data, Static: maps.Clone(n.cfg.Static)}
	for _, key := range []string{
		"log.cleaner.backoff.ms", "log.cleaner.dedupe.buffer.size", "log.cleaner.io.max.bytes.per.second",
		settings.KeyMaxConnections, settings.KeyPerIP, settings.KeyPerIPOverrides, settings.KeyCreationRate,
	} {
		now.Static[key], _ = image.Value(key)
	}
	for _, dir := range n.dirs {
		dir.SetCleaning(now.Cleaning(n.opts.Memory))
	}
	n.limitClients(now)
	n.clientLimit.Store(int64(shareDescriptors(n.opts.Files, len(now.Data), int(now.Number(settings.KeyMaxConnections)), n.opts.Memory).clients))
}

// maxClients returns how many connections of clients may be open at present.
func (n *Node) maxClients() int { return int(n.clientLimit.Load()) }
