package sim

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// link joins two machines, with one connection at a time. Probe, Truncate and Append form one class of messages,
// and all other messages form another. Messages in the same direction and class arrive in the order in which they were
// sent. If the connection breaks, the messages that have not arrived are lost.
//
// If Profile.Hostile is set, messages are lost, repeated, and delayed by seconds. They may arrive on a later connection, and at a
// later process. Real links do not do that, but the rules must be safe even then.
type link struct {
	w          *World
	ends       [2]*machine
	processes  [2]*process // processes that the connection joins
	up         bool
	blocked    bool                // a fault prevents new connections
	connection int                 // number of the newest connection
	ready      time.Duration       // when both processes know of the connection
	last       [2][2]time.Duration // when the newest message arrives, by direction and class
}

// side returns the index of a machine in l.ends.
func (l *link) side(m *machine) int {
	if l.ends[0] == m {
		return 0
	}
	return 1
}

// disconnect breaks the connection, if there is one. Each process learns of that after a random time.
func (l *link) disconnect() {
	if !l.up {
		return
	}
	l.up = false
	l.w.note(nil, "link %d-%d breaks", l.ends[0].id, l.ends[1].id)
	for side, p := range l.processes {
		connection, other := l.connection, l.ends[1-side].id
		l.w.At(l.w.Between(time.Millisecond, 400*time.Millisecond), &p.Process, func() {
			if p.linked[other] == connection {
				p.linkDown(other)
			}
		})
	}
	l.dial()
}

// dial connects the two machines after a random time. If that is not possible, dial tries again.
func (l *link) dial() {
	l.w.At(l.w.Between(10*time.Millisecond, 250*time.Millisecond), nil, func() {
		if l.up {
			return
		}
		a, b := l.ends[0].process, l.ends[1].process
		if l.blocked || a == nil || b == nil || a.PausedUntil > l.w.Now() || b.PausedUntil > l.w.Now() {
			l.dial()
			return
		}
		l.connection++
		l.up, l.processes = true, [2]*process{a, b}
		l.w.note(nil, "link %d-%d connects", l.ends[0].id, l.ends[1].id)
		for side, p := range l.processes {
			connection, other := l.connection, l.ends[1-side].id
			delay := l.w.Between(0, 5*time.Millisecond)
			l.ready = max(l.ready, l.w.Now()+delay)
			l.w.At(delay, &p.Process, func() { p.linkUp(other, connection) })
		}
	})
}

// send sends a message to another broker. m is a wire.PeerMessage, an *inquiryRequest or an *inquiryReply. send returns false
// if there is no connection.
func (p *process) send(to wire.BrokerID, m any, batches []batch) bool {
	l, w := p.machine.links[to], p.machine.w
	connection := p.linked[to]
	if l == nil || connection == 0 {
		return false
	}
	side := l.side(p.machine)
	class := 0
	switch m := m.(type) {
	case *wire.Probe:
		m.Sender = p.machine.id
	case *wire.Truncate:
		m.Sender = p.machine.id
	case *wire.Append:
		m.Sender = p.machine.id
	default:
		class = 1 // these messages may overtake batches
	}
	if w.profile.Hostile && !w.Calm {
		p.sendHostile(l, side, m, batches)
		return true
	}
	at := max(w.Now()+w.Between(100*time.Microsecond, 2*time.Millisecond), l.ready, l.last[side][class]) + 1
	l.last[side][class] = at
	w.At(at-w.Now(), nil, func() {
		if l.up && l.connection == connection {
			l.deliver(l.processes[1-side], side, m, batches)
		}
	})
	return true
}

// sendHostile may lose, delay or repeat a message.
func (p *process) sendHostile(l *link, side int, m any, batches []batch) {
	w := p.machine.w
	if w.Chance(4) {
		w.note(p.machine, "%T is lost", m)
		return
	}
	delay := w.Between(100*time.Microsecond, 3*time.Millisecond)
	// Replies to inquiries are often delayed, to test that a leader does not rely on old ones.
	_, reply := m.(*inquiryReply)
	switch {
	case reply && w.Chance(50):
		delay = w.Between(0, 10*time.Second)
	case w.Chance(2):
		delay = w.Between(0, 5*time.Second)
	case w.Chance(10):
		delay = w.Between(0, 100*time.Millisecond)
	}
	l.deliverAfter(delay, side, m, batches)
	// A Truncate is repeated more often, to test that a late copy removes no committed records.
	if _, truncates := m.(*wire.Truncate); w.Chance(4) || truncates && w.Chance(40) {
		l.deliverAfter(w.Between(0, 3*time.Second), side, m, batches)
	}
}

// deliverAfter delivers a message after a delay, to the process that runs at that time.
func (l *link) deliverAfter(delay time.Duration, side int, m any, batches []batch) {
	l.w.At(delay, nil, func() {
		if q := l.ends[1-side].process; q != nil {
			l.deliver(q, side, m, batches)
		}
	})
}

func (l *link) deliver(to *process, side int, m any, batches []batch) {
	l.w.At(0, &to.Process, func() {
		if l.w.Traced() {
			l.w.note(to.machine, "from %d: %s", l.ends[side].id, describe(m, batches))
		}
		to.receive(m, batches)
	})
}

// describe returns the text of a message in the trace. In it, "2/7" means incarnation 2 of the follower's broker, and run 7 of
// the follower's actor.
func describe(m any, batches []batch) string {
	switch m := m.(type) {
	case *inquiryRequest:
		return fmt.Sprintf("inquiry %d: who leads p%d?", m.id, m.partition)
	case *inquiryReply:
		return fmt.Sprintf("inquiry %d: broker %d leads in epoch %d", m.id, m.leader.Broker, m.leader.LeaderEpoch)
	case *wire.Probe:
		return fmt.Sprintf("Probe p%d epoch %d", m.Partition, m.LeaderEpoch)
	case *wire.Position:
		return fmt.Sprintf("Position p%d epoch %d, %d/%d: last epoch %d, log [%d, %d), flushed %d",
			m.Partition, m.LeaderEpoch, m.Incarnation, m.Run, m.LastEpoch, m.LogStartOffset, m.LogEndOffset, m.FlushedOffset)
	case *wire.Truncate:
		return fmt.Sprintf("Truncate p%d epoch %d, %d/%d: remove offsets from %d on and epochs above %d, reset %v, unclean %v",
			m.Partition, m.LeaderEpoch, m.Incarnation, m.Run, m.To, m.LastEpoch, m.Reset, m.Unclean)
	case *wire.Append:
		upTo := m.PrevOffset
		if len(batches) > 0 {
			upTo = batches[len(batches)-1].next()
		}
		return fmt.Sprintf("Append p%d epoch %d, %d/%d: [%d, %d) after epoch %d, high watermark %d, log start %d",
			m.Partition, m.LeaderEpoch, m.Incarnation, m.Run, m.PrevOffset, upTo, m.PrevEpoch, m.HighWatermark, m.LogStartOffset)
	case *wire.Appended:
		return fmt.Sprintf("Appended p%d epoch %d, %d/%d: log end %d, flushed %d",
			m.Partition, m.LeaderEpoch, m.Incarnation, m.Run, m.LogEndOffset, m.FlushedOffset)
	}
	return fmt.Sprintf("%T", m)
}
