package replica

import (
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// shareConfig has the settings of a share group that concern the leaders of partitions.
type shareConfig struct {
	share.Config

	isolation wire.IsolationLevel
	delay     string // name of the header that delays a record, or ""
	reset     share.Reset
}

// ShareLockDuration returns how long a member of a share group may process a record.
func (ps *Partitions) ShareLockDuration(group wire.GroupID) time.Duration {
	c := shareConfigOf(ps.Sys.Image.Load(), group)
	return c.LockDuration
}

// shareConfigOf returns the settings of a share group. The settings of the group replace those of the broker.
func shareConfigOf(image *metadata.Local, group wire.GroupID) shareConfig {
	c := shareConfig{Config: share.DefaultConfig(), reset: share.Reset{At: wire.LatestTimestamp}}
	c.MaxPause = time.Hour // default of settings.KeyShareMaxPause
	for _, key := range []string{"group.share.record.lock.duration.ms", "group.share.delivery.count.limit", "group.share.partition.max.record.locks"} {
		value, _ := image.Value(key)
		c.set(key, value)
	}
	for _, s := range image.GroupSettings(group) {
		c.set(s.Key, s.Value)
	}
	topic, _ := image.DeadLetterTopic(group) // an error is ignored here: the leader reports it when it copies dead letters
	c.DeadLetters = topic.Name != ""
	return c
}

// set applies a setting, which was validated when it was stored.
func (c *shareConfig) set(key, value string) {
	number := func() int { n, _ := strconv.Atoi(value); return n }
	switch key {
	case settings.KeyShareLockDuration, "group.share.record.lock.duration.ms":
		c.LockDuration = time.Duration(number()) * time.Millisecond
	case settings.KeyShareDeliveryLimit, "group.share.delivery.count.limit":
		c.MaxDeliveries = number()
	case settings.KeyShareMaxLocks, "group.share.partition.max.record.locks":
		c.MaxLocks = number()
	case settings.KeySharePause:
		c.Pause = time.Duration(number()) * time.Millisecond
	case settings.KeyShareMaxPause:
		c.MaxPause = time.Duration(number()) * time.Millisecond
	case settings.KeyShareDelay:
		c.delay = value
	case settings.KeyShareRenew:
		c.Renew = value == "true"
	case settings.KeyShareOffsetReset:
		c.reset, _ = share.ParseReset(value)
	case settings.KeyShareIsolation:
		if value == "read_committed" {
			c.isolation = wire.ReadCommitted
		}
	}
}
