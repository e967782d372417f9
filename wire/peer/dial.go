package peer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// keep maintains a pair of links to a broker: the control link and the bulk link. It dials whenever the pair is neither up nor
// in its handshake.
func (l *Links) keep(life context.Context, b *broker) {
	redial := redials{cfg: &l.cfg, pause: l.cfg.RedialMin}
	for life.Err() == nil {
		p, broken := l.present(b)
		var wait time.Duration
		if p != nil {
			select {
			case <-p.done:
				wait = redial.afterPair(p.uptime)
			case <-life.Done():
			}
		} else if err := l.dial(life, b, redial.onlyReached(broken != 0)); err != nil && life.Err() == nil {
			var gone bool
			if wait, gone = redial.afterFailure(err, broken != 0); gone {
				l.reportRefused(b, broken)
			}
		}
		if wait == 0 {
			continue
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-b.changed:
			redial.reset()
		case <-life.Done():
		}
		timer.Stop()
	}
}

// redials computes the pauses between attempts to dial a broker.
type redials struct {
	cfg     *Config
	pause   time.Duration // next pause, without jitter
	tries   int           // failed attempts since the latest links ended
	refused bool          // the links have broken, and the address refused the latest connection (ECONNREFUSED)
}

func (r *redials) reset() { r.pause, r.tries, r.refused = r.cfg.RedialMin, 0, false }

// onlyReached reports whether the next attempt should dial only the last address that worked. After a broken link, this quickly
// shows whether the process still runs.
func (r *redials) onlyReached(broken bool) bool { return broken && r.tries < 2 }

// afterPair returns the pause after the end of a pair. The pause is usually 0. But if the links were up only for a short time,
// there is a pause, because the next pair may fail for the same cause.
func (r *redials) afterPair(uptime time.Duration) time.Duration {
	if uptime >= r.cfg.RedialMax {
		r.reset()
		return 0
	}
	r.tries, r.refused = 0, false
	return r.next()
}

// afterFailure returns the pause after a failed attempt. The parameter "broken" is true if the links to the other broker have
// ended, but its process may still run. The result "gone" is true if that process has ended, too: its address has refused two
// connections in a row.
func (r *redials) afterFailure(err error, broken bool) (wait time.Duration, gone bool) {
	wait = r.next()
	r.tries++
	switch {
	case !broken || !errors.Is(err, syscall.ECONNREFUSED):
		r.refused = false
	case r.refused:
		r.refused, gone = false, true
	default:
		r.refused, wait = true, r.cfg.RefusedInterval
	}
	return wait, gone
}

func (r *redials) next() time.Duration {
	wait := r.pause/2 + rand.N(r.pause/2+1)
	r.pause = min(2*r.pause, r.cfg.RedialMax)
	return wait
}

// present returns the pair that is up or in its handshake, or nil. It also returns broker.broken: an incarnation that
// has lost its links, but may still run.
func (l *Links) present(b *broker) (*pair, wire.Incarnation) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return b.current(), b.broken
}

// reportRefused calls Handler.Refused once for a process that has ended.
func (l *Links) reportRefused(b *broker, incarnation wire.Incarnation) {
	l.mu.Lock()
	first := b.broken == incarnation
	b.broken = 0
	l.mu.Unlock()
	if first {
		l.handler.Refused(b.id, incarnation)
	}
}

// dial tries the addresses of a broker in turn, beginning with the last address that worked. If onlyReached is true, it
// tries only that address.
//
// If dial returns ECONNREFUSED, the process of the broker may have ended. dial returns this error in two cases:
//   - The last address that worked has now refused the connection.
//   - No address has worked before, at least one address has refused the connection, and all others belong to other brokers or have refused it, too.
func (l *Links) dial(ctx context.Context, b *broker, onlyReached bool) error {
	l.mu.RLock()
	addresses, lost := slices.Clone(b.addresses), b.lost
	at := slices.Index(addresses, b.reached)
	l.mu.RUnlock()
	if at >= 0 {
		addresses[0], addresses[at] = addresses[at], addresses[0]
		if onlyReached {
			addresses = addresses[:1]
		}
	}
	cause := errNoAddress
	for i, address := range addresses {
		err := l.dialPair(ctx, b.id, address, lost)
		if err == nil {
			return nil
		}
		l.refused(b.id, address, err)
		switch {
		case i == 0, at < 0 && isAbsent(cause) && !isOtherBroker(err):
			cause = err
		}
	}
	return cause
}

var errNoAddress = errors.New("the broker has no known address")

// isAbsent reports whether the error shows that the broker is not at the address. Another broker may be there.
func isAbsent(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) || isOtherBroker(err) }

// isOtherBroker reports whether another broker has answered at the address.
func isOtherBroker(err error) bool {
	var r *refusal
	return errors.As(err, &r) && (r.reason == reasonBroker || r.reason == reasonSelf)
}

// dialPair dials both connections of a pair at one address, and does the handshake.
func (l *Links) dialPair(ctx context.Context, id wire.BrokerID, address string, lost uint64) error {
	limited, cancel := context.WithTimeout(ctx, l.cfg.HandshakeTimeout)
	defer cancel()
	greeting := wire.LinkGreeting{
		MinProtocol: minProtocol, MaxProtocol: maxProtocol, From: wire.LinkEnd(l.self), To: id, Nonce: newNonce(), Lost: lost,
	}
	control, err := l.greet(limited, address, &greeting)
	if err != nil {
		return err
	}
	greeting.Bulk = true
	bulk, err := l.greet(limited, address, &greeting)
	if err == nil {
		if err = l.agree(ctx, address, &greeting, control, bulk); err == nil {
			return nil
		}
		bulk.close()
	}
	control.close()
	return err
}

// greet opens one connection and sends the greeting. The connection is closed if ctx ends before conn.release is called.
func (l *Links) greet(ctx context.Context, address string, m *wire.LinkGreeting) (*conn, error) {
	c, err := l.greetWith(ctx, address, m, l.cfg.TLS != nil)
	if err != nil && l.cfg.TLSOptional && LacksTLS(err) {
		return l.greetWith(ctx, address, m, false)
	}
	return c, err
}

// greetWith does the work of greet, with or without TLS.
func (l *Links) greetWith(ctx context.Context, address string, m *wire.LinkGreeting, encrypted bool) (*conn, error) {
	dialling, cancel := context.WithTimeout(ctx, l.cfg.DialTimeout)
	defer cancel()
	raw, err := l.dialer.Dial(dialling, address)
	if err != nil {
		return nil, err
	}
	release := context.AfterFunc(ctx, func() { _ = raw.Close() })
	var c *conn
	if _, err = raw.Write(Preface[:]); err == nil {
		if encrypted {
			c, err = l.encrypt(dialling, raw, address)
		} else {
			c = newConn(raw, raw)
		}
	}
	if err == nil {
		c.release = release
		err = c.send(m)
	}
	if err != nil {
		release()
		_ = raw.Close()
		return nil, fmt.Errorf("greet %s: %w", address, err)
	}
	return c, nil
}

// agree reads the answers to both greetings, confirms or refuses the pair, and starts it.
func (l *Links) agree(ctx context.Context, address string, greeting *wire.LinkGreeting, control, bulk *conn) error {
	var answers [2]wire.LinkWelcome
	for i, c := range []*conn{control, bulk} {
		if err := c.receive(&answers[i]); err != nil {
			return err
		}
	}
	p := l.newPair(Identity(answers[0].From), greeting.Nonce, 0, control, bulk)
	p.address = address
	r := l.checkWelcome(greeting.To, &answers[0], &answers[1])
	if r != nil && r.theirs {
		return r
	}
	var b *broker
	if r == nil {
		b, r = l.claim(ctx, p, false)
	}
	err := sendBoth(control, bulk, &wire.LinkConfirm{Refusal: r.message()})
	if r != nil {
		return r
	}
	return l.settle(b, p, err)
}

// settle ends the handshake of a pair that claim has accepted. It launches the pair, or abandons it after an error.
func (l *Links) settle(b *broker, p *pair, err error) error {
	for _, c := range []*conn{p.control.conn, p.bulk.conn} {
		if !c.release() && err == nil {
			err = context.DeadlineExceeded
		}
	}
	if err != nil {
		l.abandon(b, p, err)
		return err
	}
	l.launch(b, p)
	return nil
}

// sendBoth sends a message of the handshake on both connections.
func sendBoth(control, bulk *conn, m wire.Message) error {
	if err := control.send(m); err != nil {
		return err
	}
	return bulk.send(m)
}
