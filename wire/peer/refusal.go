package peer

import (
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// The reasons to refuse a pair of links. They are labels of a metric, so their number is fixed: unknown reasons of newer brokers
// count as reasonOther.
const (
	reasonProtocol  = "protocol"
	reasonCluster   = "cluster"
	reasonSelf      = "self"
	reasonBroker    = "broker"
	reasonRecovery  = "recovery_epoch"
	reasonFormer    = "former_incarnation" // another process of the broker has replaced the refused one
	reasonImpostor  = "impostor"           // another process with the same broker id is linked now
	reasonLinked    = "linked"             // the same process is linked already
	reasonMalformed = "malformed"
	reasonTLS       = "tls"
	reasonClosed    = "closed"
	reasonOther     = "other"
)

var knownReasons = map[string]bool{
	reasonProtocol: true, reasonCluster: true, reasonSelf: true, reasonBroker: true, reasonRecovery: true,
	reasonFormer: true, reasonImpostor: true, reasonLinked: true, reasonMalformed: true,
	reasonClosed: true,
}

// refusal is the reason why a handshake between two brokers was refused.
type refusal struct {
	reason, sentence string
	theirs           bool // the other broker has refused
}

func refuse(reason, format string, args ...any) *refusal {
	return &refusal{reason: reason, sentence: fmt.Sprintf(format, args...)}
}

// refusedBy converts the LinkRefusal that the other broker has sent. It returns nil if the other broker has not refused.
func refusedBy(r wire.LinkRefusal) *refusal {
	if r.Reason == "" {
		return nil
	}
	if !knownReasons[r.Reason] {
		r.Reason = reasonOther
	}
	return &refusal{reason: r.Reason, sentence: r.Sentence, theirs: true}
}

func (r *refusal) Error() string {
	if r.theirs {
		return "refused by the other broker: " + r.sentence
	}
	return "refused: " + r.sentence
}

// message returns the refusal as a message to the other broker. The message is empty if r is nil.
func (r *refusal) message() wire.LinkRefusal {
	if r == nil {
		return wire.LinkRefusal{}
	}
	return wire.LinkRefusal{Reason: r.reason, Sentence: r.sentence}
}

// refused counts a refusal, and logs it if it was not logged before. If both brokers dial at the same time, one of the two
// pairs of links is always refused. This is normal and logged only at the debug level.
func (l *Links) refused(b wire.BrokerID, address string, err error) {
	r := asRefusal(err)
	if r == nil {
		l.log.Debug("cannot link to broker", "peer", b, "address", address, "err", err)
		return
	}
	l.metrics.Refused.WithLabelValues(r.reason).Inc()
	if r.reason == reasonLinked || r.reason == reasonClosed {
		l.log.Debug("pair of links refused, which is normal", "peer", b, "address", address, "reason", r.reason)
		return
	}
	if l.logged.first(logKey{b, r.reason}) {
		l.log.Warn("link refused", "peer", b, "address", address, "reason", r.reason, "by_peer", r.theirs, "err", r.sentence)
	}
}

// asRefusal returns the refusal that err contains. It returns nil for temporary errors, such as a broken connection. TLS alerts and
// malformed messages count as refusals, since the next attempt will fail, too.
func asRefusal(err error) *refusal {
	var r *refusal
	var alert *net.OpError
	switch {
	case errors.As(err, &r):
		return r
	case errors.As(err, &alert) && alert.Op == "remote error": // an alert of TLS from the other broker
		return &refusal{reason: reasonTLS, sentence: err.Error(), theirs: true}
	case errors.Is(err, wire.ErrMalformed), errors.Is(err, wire.ErrFrameTooLarge):
		return refuse(reasonMalformed, "%v", err)
	}
	return nil
}

// logKey identifies a log message that is written only once.
type logKey struct {
	broker wire.BrokerID
	what   string
}

// onceSet has the log messages that were written already. A full set is emptied, so a log message may be repeated.
type onceSet struct {
	mu   sync.Mutex
	seen map[logKey]struct{}
}

// maxLogged limits the size of a onceSet.
const maxLogged = 1024

// first reports whether the log message was not written before, and adds it to the set.
func (s *onceSet) first(k logKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, seen := s.seen[k]; seen {
		return false
	}
	if s.seen == nil || len(s.seen) >= maxLogged {
		s.seen = make(map[logKey]struct{})
	}
	s.seen[k] = struct{}{}
	return true
}

// forget removes the log messages about a broker from the set. It is called when the broker is linked, so that later problems
// are logged again.
func (s *onceSet) forget(b wire.BrokerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.seen {
		if k.broker == b {
			delete(s.seen, k)
		}
	}
}
