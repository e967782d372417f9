package node

import (
	"time"

	"github.com/troupe-mq/troupe/wire/throttle"
)

// newUsage returns the counters for the quotas of clients.
func (n *Node) newUsage() *throttle.Usage {
	seconds := func(key string) time.Duration { return time.Duration(n.cfg.Number(key)) * time.Second }
	return throttle.New(throttle.Config{
		Samples: int(n.cfg.Number("quota.window.num")), Sample: seconds("quota.window.size.seconds"),
		MutationSamples: int(n.cfg.Number("controller.quota.window.num")), MutationSample: seconds("controller.quota.window.size.seconds"),
	}, n.log, throttle.NewMetrics(n.registry), n.opts.Now)
}

// excessConnection returns a pause if a host has exceeded its connection_creation_rate. The broker must then hold the host's new
// connection for this pause, and close it afterwards. Otherwise excessConnection returns 0, and the broker may serve the connection.
func (n *Node) excessConnection(host string) time.Duration {
	if !n.hasOpened() {
		return 0
	}
	return n.usage.Connect(n.broker.View().Quotas(), host)
}
