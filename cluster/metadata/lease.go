package metadata

import (
	"cmp"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// leaseTerm is the duration of a lease, unless the broker's session timeout is below the default. A longer session timeout
// does not make the lease longer: the next controller may know only the default, for example because it has an older version.
const leaseTerm = SessionTimeout * 8 / 10

// leaseTermOf returns the duration of a lease of a broker with the given session timeout.
func leaseTermOf(session time.Duration) time.Duration { return min(leaseTerm, session*8/10) }

// Lease is a period during which a broker knows that its session at the controller has not expired. The lease begins when the broker sends
// a heartbeat that the controller answers. The session, which is longer, begins when the controller receives this heartbeat.
// So the lease always ends before the session. During a lease, the controller fences a broker only if other brokers report that its
// process has ended (see Liveness).
//
// The zero Lease has ended already. Only one goroutine may use a Lease.
type Lease struct {
	Session time.Duration // session timeout that the broker's heartbeats name; 0 means SessionTimeout

	sent    []sentHeartbeat // heartbeats without an answer, in order
	renewed time.Time       // when the last acknowledged heartbeat was sent
	held    bool            // whether the last answer said that the broker is not fenced
}

type sentHeartbeat struct {
	id uint64
	at time.Time
}

// Sent stores when a heartbeat was sent. The ids of heartbeats must ascend.
func (l *Lease) Sent(id uint64, now time.Time) {
	// Remove the heartbeats that are older than a lease: their answers would not renew the lease any more.
	for len(l.sent) > 0 && now.Sub(l.sent[0].at) >= l.term() {
		l.sent = l.sent[1:]
	}
	l.sent = append(l.sent, sentHeartbeat{id, now})
}

// Answered handles the reply to a heartbeat. A reply with an error does not renew the lease. A reply that says that the
// broker is fenced ends the lease.
func (l *Lease) Answered(m *wire.HeartbeatReply) {
	for i, s := range l.sent {
		if s.id != m.ID {
			continue
		}
		l.sent = l.sent[i+1:]
		if m.Err == nil {
			l.held, l.renewed = !m.Fenced, s.at
		}
		return
	}
}

// Until returns the time at which the lease ends, or the zero time if the broker has no lease.
func (l *Lease) Until() time.Time {
	if !l.held {
		return time.Time{}
	}
	return l.renewed.Add(l.term())
}

func (l *Lease) term() time.Duration { return leaseTermOf(cmp.Or(l.Session, SessionTimeout)) }

// Held reports whether the broker still has its lease.
func (l *Lease) Held(now time.Time) bool { return now.Before(l.Until()) }
