package groups

import (
	"errors"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// errDisconnected means that the connection ended before the client received a reply. The coordinator may still have
// handled the request.
var errDisconnected = errors.New("disconnected")

// call is a request on its way to a broker, and its reply on the way back.
type call struct {
	client  *client
	request wire.GroupRequest
	onReply func(wire.GroupReply, error)

	coordinator *coordinator // coordinator that handles the request
	id          group.Call
	// finished is true when the client no longer waits: it received a reply, or its connection ended.
	finished bool

	sentAt            time.Duration
	fromConsumerGroup bool                           // the group was a consumer group when the coordinator decided the reply
	acknowledged      map[namedPartition]knownOffset // for a FetchOffsets: offsets that were acknowledged before the client sent it
}

// ask sends a request to the broker that the client believes to be the coordinator. onReply is called once, with the reply
// or an error.
func (c *client) ask(q wire.GroupRequest, timeout time.Duration, onReply func(wire.GroupReply, error)) {
	w := c.w
	sent := &call{client: c, request: q, onReply: onReply, sentAt: w.Now(), acknowledged: w.truth(q.Of()).acknowledgedOffsets(q)}
	if c.coordinator == nil {
		c.coordinator = w.log.leader
		if c.coordinator == nil || w.FaultOccurs(w.profile.Lossy, 10) {
			c.coordinator = w.brokers[w.Random.IntN(len(w.brokers))]
		}
	}
	to := c.coordinator
	delay := w.delay()
	w.At(delay, nil, func() { w.deliver(sent, to) })
	if w.FaultOccurs(w.profile.Duplicates, 4) && canRepeat(q) {
		// The duplicate stands for an earlier attempt of the client, on a connection that broke. The broker reads it up to 4 s late.
		w.stats.Duplicates++
		late := &call{client: c, request: q, finished: true, sentAt: w.Now(), acknowledged: sent.acknowledged}
		w.At(w.Between(0, 4*time.Second), nil, func() {
			if _, join := q.(*wire.JoinGroup); !join || w.truth(q.Of()).canRepeatJoin() {
				w.deliver(late, to)
			}
		})
	}
	if w.FaultOccurs(w.profile.Lossy, 2) {
		w.stats.Disconnects++
		w.At(delay+w.Between(-delay, 200*time.Millisecond), c.process, func() { sent.disconnect() })
	}
	w.At(timeout, c.process, func() { sent.disconnect() })
}

// canRepeat reports whether a coordinator can handle a late duplicate of a request. A coordinator cannot handle a duplicate of a
// cooperative JoinGroup: the duplicate has an outdated list of owned partitions, but the coordinator cannot detect that.
func canRepeat(q wire.GroupRequest) bool {
	j, join := q.(*wire.JoinGroup)
	return !join || j.Protocols[0].Name != cooperative
}

// canRepeatJoin reports whether the group in its present state can handle a late duplicate of a JoinGroup. A consumer group
// cannot. In the reply to the duplicate, its coordinator may assign free partitions to the member, but the member never
// receives this reply. If the coordinator then changes, the next coordinator believes that the member owns these
// partitions. Kafka has this limit, too.
func (t *truth) canRepeatJoin() bool { return t.coordinator == nil || t.classic() }

func (w *World) delay() time.Duration {
	if w.FaultOccurs(w.profile.Lossy, 3) {
		return w.Between(5*time.Millisecond, 900*time.Millisecond)
	}
	return w.Between(100*time.Microsecond, 3*time.Millisecond)
}

func (w *World) deliver(c *call, to *broker) {
	if to.process == nil {
		w.At(w.delay(), c.client.process, func() { c.disconnect() })
		return
	}
	w.At(0, to.process, func() { to.receive(c) })
}

// disconnect ends the connection, because the client timed out or the network failed.
func (c *call) disconnect() {
	if c.finished {
		return
	}
	c.finished = true
	c.client.coordinator = nil
	c.notifyCoordinator()
	c.onReply(nil, errDisconnected)
}

// notifyCoordinator reports the closed connection to the coordinator after a while.
func (c *call) notifyCoordinator() {
	w := c.client.w
	after := w.Between(0, 30*time.Millisecond)
	if w.FaultOccurs(w.profile.Lossy, 20) {
		after = w.Between(time.Second, 20*time.Second) // half-open connection
	}
	w.At(after, nil, func() {
		if at := c.coordinator; at != nil {
			w.At(0, at.shard.broker.process, func() { at.cancel(c) })
		}
	})
}

// answer sends a reply to the client.
func (c *call) answer(b *broker, reply wire.GroupReply) {
	w := c.client.w
	if w.Traced() {
		w.Note(b.name(), "to %s: %s", c.client.name, show(reply))
	}
	if c.finished || c.client.process.Dead {
		return
	}
	if w.FaultOccurs(w.profile.Lossy, 2) {
		w.stats.Disconnects++
		w.At(w.delay(), c.client.process, func() { c.disconnect() })
		return
	}
	w.At(w.delay(), c.client.process, func() {
		if !c.finished {
			c.finished = true
			c.onReply(reply, nil)
		}
	})
}

// fail answers a call with an error that does not come from group.Group, such as NOT_COORDINATOR. If err is nil, the broker
// is dead, and the connection closes.
func (c *call) fail(b *broker, err error) {
	w := c.client.w
	delete(w.open, c.id)
	c.coordinator = nil
	if w.Traced() {
		w.Note(b.name(), "to %s: %v", c.client.name, err)
	}
	if c.finished || c.client.process.Dead {
		return
	}
	w.At(w.delay(), c.client.process, func() {
		switch {
		case c.finished:
		case err == nil:
			c.disconnect()
		default:
			c.finished = true
			c.onReply(nil, err)
		}
	})
}

func show(m any) string {
	if d, ok := m.(*wire.GroupDescription); ok && d.Streams != nil { // %+v would print only the address of Streams
		plain, members := *d, d.Streams.Members
		plain.Streams = nil
		return fmt.Sprintf("%T%+v %+v", m, plain, members)
	}
	return fmt.Sprintf("%T%+v", m, m)
}
