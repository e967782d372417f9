package client

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A broker that hangs, has lost power or is behind a broken network does not close its connections. So the client sends a ping when a
// connection has received nothing for PingInterval. It closes a connection that has received nothing for DeadAfter. The requests on this
// connection then fail, and the client can send them to another broker. A separate goroutine watches each connection, because a hanging
// broker may block the writer goroutine.

// watchesPerPing is the number of checks for overdue answers in each PingInterval.
const watchesPerPing = 4

// watch sends pings, and closes the connection if the broker does not answer a ping in time.
func (c *conn) watch() {
	pingTimeout := max(c.cfg.DeadAfter-c.cfg.PingInterval, c.cfg.PingInterval) // time to answer a ping
	every := c.cfg.PingInterval / watchesPerPing
	timer := time.NewTimer(every)
	defer timer.Stop()
	var pinged time.Time // when the unanswered ping was queued; zero without one
	for {
		select {
		case <-c.life.Done():
			return
		case <-timer.C:
		}
		at, last := now(), c.lastReceived()
		if !last.Before(pinged) {
			pinged = time.Time{}
		}
		due := last.Add(c.cfg.PingInterval)
		switch {
		case !pinged.IsZero() && at.Sub(pinged) >= pingTimeout:
			c.fail(fmt.Errorf("%s has not answered a ping for %s", c.addr, pingTimeout))
			return
		case !pinged.IsZero():
			due = pinged.Add(pingTimeout)
		case !at.Before(due):
			pinged, due = at, at.Add(pingTimeout)
			_ = c.enqueue(wire.KindPing, &wire.Empty{}, nil, func(wire.Frame, error) {}, beforeOthers)
		}
		if c.overdue(at) {
			c.owner.connSlow()
		}
		timer.Reset(min(every, due.Sub(at)))
	}
}

// markReceived stores the time at which a frame has arrived from the broker.
func (c *conn) markReceived(at time.Time) { c.received.Store(int64(at.Sub(c.began))) }

// lastReceived returns when the last frame arrived from the broker. The time has a monotonic reading, so changes of the system clock do not
// matter.
func (c *conn) lastReceived() time.Time { return c.began.Add(time.Duration(c.received.Load())) }

// overdue reports whether a produce request or a ping has waited for its answer for at least PingInterval. The client
// then refreshes its metadata, because the partitions of the broker may have other leaders by now.
func (c *conn) overdue(at time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.pending {
		if (r.kind == wire.KindProduce || r.kind == wire.KindPing) && at.Sub(r.at) >= c.cfg.PingInterval {
			return true
		}
	}
	return false
}

// silent reports whether the broker has left a ping unanswered for half a PingInterval. The client sends the ping after one PingInterval
// without a frame, so the limit is 1.5 intervals in total. The client prefers other brokers to a silent one.
func (c *conn) silent(at time.Time) bool {
	return at.Sub(c.lastReceived()) > c.cfg.PingInterval*3/2
}
