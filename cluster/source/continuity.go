package source

import (
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// continuity notices that the answers of a broker come over another connection.
type continuity struct {
	dialed   atomic.Bool // since the last answer
	answered bool
	// absent has the partitions that have left the session, for example to wait for their followers. The value is true if
	// the connection was replaced since then.
	absent map[wire.TopicPartition]bool
}

// replaced is called once for each answer, and reports whether the answer before it had another connection.
func (c *continuity) replaced() bool {
	replaced := c.dialed.Swap(false) && c.answered
	if c.answered = true; replaced {
		for key := range c.absent {
			c.absent[key] = true
		}
	}
	return replaced
}

// returns is called when a partition joins the session, and reports whether it has missed a replacement.
func (c *continuity) returns(key wire.TopicPartition) bool {
	missed := c.absent[key]
	delete(c.absent, key)
	return missed
}
