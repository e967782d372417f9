package share

import "time"

// Config has the settings of a share group for its Windows. A Window has the records of one partition that the group is
// processing. The comments give the names of the Kafka settings.
type Config struct {
	// MaxLocks is the highest number of records of a partition that members may have acquired at the same time
	// (group.share.partition.max.record.locks). Kafka: the limit also counts acknowledged records that lie between acquired ones. Troupe
	// counts only the acquired records.
	MaxLocks      int
	MaxDeliveries int           // maximum number of deliveries of a record (group.share.delivery.count.limit, share.delivery.count.limit)
	LockDuration  time.Duration // group.share.record.lock.duration.ms, share.record.lock.duration.ms
	Renew         bool          // members may renew their locks (share.renew.acknowledge.enable)
	DeadLetters   bool          // the group has a dead letter topic (errors.deadletterqueue.topic.name)

	// Pause is how long a record waits for its second delivery, after the member has released it or the lock has
	// expired. The pause doubles with each further delivery, up to MaxPause. 0 means that records are delivered again
	// at once, as in Kafka.
	Pause, MaxPause time.Duration
}

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{MaxLocks: 2000, MaxDeliveries: 5, LockDuration: 30 * time.Second, Renew: true}
}

// pause returns how long a record must wait for its next delivery after the given number of failed deliveries.
func (c *Config) pause(deliveries int16) time.Duration {
	if c.Pause <= 0 || deliveries <= 0 {
		return 0
	}
	pause := c.Pause
	for range deliveries - 1 {
		if pause >= c.MaxPause/2 {
			return c.MaxPause
		}
		pause *= 2
	}
	return min(pause, c.MaxPause)
}

// throttled returns the number of failed deliveries after which the window suspects that the record itself makes members fail. From
// then on, each further delivery of such records contains fewer of them.
func (c *Config) throttled() int { return max(2, (c.MaxDeliveries+1)/2) }

const (
	// Without Fetch.Exact, a batch of up to maxBatch records is not divided, even if the member has asked for fewer.
	maxBatch = 10_000
	// maxSpans limits the memory of a window to about 2 MiB. A span is a range of records with the same status. A window
	// with maxSpans spans does not grow until some of its records are processed.
	maxSpans = 24_000
)
