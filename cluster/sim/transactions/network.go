package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// errDisconnected means that the connection ended before an answer came. The request may have been carried out.
var errDisconnected error = wire.NetworkException

// requestTimeout is how long a client waits for an answer. In total, the network delays a request and its answer by
// less than that.
const requestTimeout = 2 * time.Second

// longestDelay is the longest delay of a repeated request: see World.late.
const longestDelay = 4 * time.Second

func (w *World) delay() time.Duration {
	if w.FaultOccurs(w.profile.Lossy, 3) {
		return w.Between(5*time.Millisecond, 900*time.Millisecond)
	}
	return w.Between(100*time.Microsecond, 3*time.Millisecond)
}

// call sends a request to a broker, where handle handles the request. Then answered runs once in the sender's
// process, with the reply, or with errDisconnected if no reply arrives. answered does not run if the sender's process
// has ended by then.
func call[R any](w *World, from *play.Process, to *broker, timeout time.Duration, handle func(answer func(R, error)), answered func(R, error)) {
	finished := false
	finish := func(reply R, err error) {
		if !finished {
			finished = true
			answered(reply, err)
		}
	}
	var none R
	broken := func() { finish(none, errDisconnected) }
	w.At(timeout, from, broken)
	if w.FaultOccurs(w.profile.Lossy, 2) {
		w.stats.LostMessages++
		w.At(w.delay(), from, broken)
		return
	}
	w.At(w.delay(), nil, func() {
		if to == nil || to.process == nil {
			w.At(w.delay(), from, broken)
			return
		}
		w.At(0, to.process, func() {
			handle(func(reply R, err error) {
				if w.FaultOccurs(w.profile.Lossy, 2) {
					w.stats.LostMessages++
					w.At(w.delay(), from, broken)
					return
				}
				w.At(w.delay(), from, func() { finish(reply, err) })
			})
		})
	})
}

// late delivers a second copy of a request after a random delay. In a real cluster, this happens if the client repeats a
// request on a new connection, and the broker still reads the first copy from the buffer of the old, broken connection.
func (w *World) late(p wire.TopicNamePartition, handle func(l *leader)) {
	w.stats.LateMessages++
	delay := w.Between(0, longestDelay)
	if w.Chance(50) {
		delay = w.Between(0, 50*time.Millisecond) // so that the copy arrives at about the end of the transaction
	}
	w.At(delay, nil, func() {
		// This is the worst case: the copy reaches the present leader, even if the client sent it to an earlier leader.
		if l := w.image.leaderOf(p); l != nil && l.begun && !l.over {
			w.At(0, l.process, func() { handle(l) })
		}
	})
}

// send delivers a message from one broker to another. Messages arrive in the order in which they were sent, as on one
// connection. Then sent runs once in the sender's process, with the reply, or with errDisconnected if no reply
// arrives.
func (b *broker) send(to wire.BrokerID, handle func(b *broker, answer func(*wire.WrittenMarkers)), sent func(*wire.WrittenMarkers, error)) {
	w, from, receiver := b.w, b.process, b.w.brokers[to-1]
	at := max(b.links[to], w.Now()+w.delay())
	b.links[to] = at
	finished := false
	finish := func(reply *wire.WrittenMarkers, err error) {
		if !finished {
			finished = true
			sent(reply, err)
		}
	}
	broken := func() { finish(nil, errDisconnected) }
	w.At(at-w.Now(), nil, func() {
		if receiver.process == nil {
			w.At(w.delay(), from, broken)
			return
		}
		if w.FaultOccurs(w.profile.Lossy, 2) { // the connection breaks, before or after the message has arrived
			w.stats.LostMessages++
			w.At(w.delay(), from, broken)
			if w.Chance(50) {
				return
			}
		}
		life := receiver.process
		w.At(0, life, func() {
			handle(receiver, func(reply *wire.WrittenMarkers) { w.At(w.delay(), from, func() { finish(reply, nil) }) })
		})
		w.At(requestTimeout, from, broken)
	})
}
