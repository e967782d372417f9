package group

import "time"

// tick removes members that missed a deadline. It also continues to match topics with the patterns of subscriptions, if an
// earlier turn has not finished the matching.
func (c *consumerGroup) tick(t *turn) {
	if c.subs.unfinished {
		c.subs.resolve(t.view)
	}
	if departing, cause := c.overdueMembers(t); len(departing) > 0 {
		c.removeMembers(t, cause, departing...)
	}
}

// nextHeartbeat returns the interval until the member's next heartbeat. It is shorter than configured while the member
// waits for partitions. It is also shorter if the deadline of another member is close: see soonAfterDeadline.
//
// Kafka: always returns the configured interval. Troupe shortens it, so that the member gets its partitions sooner.
func (c *consumerGroup) nextHeartbeat(t *turn, m *consumerMember) time.Duration {
	usual := c.group.config.ConsumerHeartbeatInterval
	next := usual
	if m.state == memberUnreleasedPartitions {
		next = usual / waitingDivisor
	}
	return c.soonAfterDeadline(t.now, m, next, usual)
}
