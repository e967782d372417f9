package peer

import (
	"context"
	"errors"
	"net"

	"github.com/troupe-mq/troupe/wire"
)

// arrival is a pair of links that another broker dials. One or both of its two connections have arrived.
type arrival struct {
	greeting wire.LinkGreeting // the same on both connections, except for Bulk
	control  *conn
	bulk     *conn
	settled  chan struct{} // closed after arrival.pair or arrival.err is set
	pair     *pair
	err      error
}

// arrivalKey has the values that the two connections of a pair have in common.
type arrivalKey struct {
	broker      wire.BrokerID
	incarnation wire.Incarnation
	nonce       uint64
}

// maxArrivals limits the connections that wait for the other connection of their pair.
const maxArrivals = 256

var (
	errCrowded   = errors.New("too many connections wait for the other connection of their pair")
	errGreetings = errors.New("the greetings of the two connections of a pair differ")
)

// Serve accepts a connection that another broker has dialled. The caller must have read Preface from it. Serve returns when
// the connection has ended.
func (l *Links) Serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	if !l.enter() {
		return
	}
	defer l.goroutines.Done()
	ctx, cancel := context.WithTimeout(l.life, l.cfg.HandshakeTimeout)
	defer cancel()
	p, err := l.answer(ctx, c)
	if err != nil {
		l.log.Debug("handshake with dialling broker failed", "address", c.RemoteAddr().String(), "err", err)
		return
	}
	<-p.done
}

// answer reads the greeting on one connection. Each connection of a pair has its own goroutine. The goroutine whose greeting arrives
// last continues the handshake for both connections, and the other one waits for the result.
func (l *Links) answer(ctx context.Context, raw net.Conn) (*pair, error) {
	release := context.AfterFunc(ctx, func() { _ = raw.Close() })
	c, err := l.accept(ctx, raw)
	var greeting wire.LinkGreeting
	if err == nil {
		c.release = release
		err = c.receive(&greeting)
	}
	if err != nil {
		l.refused(wire.NoBroker, raw.RemoteAddr().String(), err)
		return nil, err
	}
	a, whole, err := l.arrive(c, greeting)
	switch {
	case err != nil:
		return nil, err
	case whole:
		a.pair, a.err = l.welcome(ctx, a)
		close(a.settled)
		var r *refusal
		if errors.As(a.err, &r) {
			l.refused(greeting.From.Broker, raw.RemoteAddr().String(), r)
		}
		return a.pair, a.err
	}
	select {
	case <-a.settled:
	case <-ctx.Done():
		if l.leave(a) {
			return nil, ctx.Err()
		}
		<-a.settled
	}
	return a.pair, a.err
}

// arrive adds a connection to its pair, and reports whether the pair now has both connections.
func (l *Links) arrive(c *conn, greeting wire.LinkGreeting) (a *arrival, whole bool, err error) {
	bulk := greeting.Bulk
	greeting.Bulk = false
	key := arrivalKey{greeting.From.Broker, greeting.From.Incarnation, greeting.Nonce}
	l.mu.Lock()
	defer l.mu.Unlock()
	a = l.arrivals[key]
	if whole = a != nil; whole {
		if bulk == (a.bulk != nil) || greeting != a.greeting {
			return nil, false, errGreetings
		}
		delete(l.arrivals, key)
	} else {
		if len(l.arrivals) >= maxArrivals {
			l.evict()
		}
		a = &arrival{greeting: greeting, settled: make(chan struct{})}
		l.arrivals[key] = a
	}
	if bulk {
		a.bulk = c
	} else {
		a.control = c
	}
	return a, whole, nil
}

// evict drops a random pair that waits for its second connection. So brokers that never open the second connection cannot
// keep other brokers out for long.
func (l *Links) evict() {
	for key, a := range l.arrivals {
		delete(l.arrivals, key)
		a.err = errCrowded
		close(a.settled)
		return
	}
}

// leave removes a pair whose second connection has not arrived in time. It returns false if the second connection has
// arrived after all, or if evict has already removed the pair.
func (l *Links) leave(a *arrival) bool {
	key := arrivalKey{a.greeting.From.Broker, a.greeting.From.Incarnation, a.greeting.Nonce}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.arrivals[key] != a {
		return false
	}
	delete(l.arrivals, key)
	return true
}

// welcome answers the greetings of a pair. Two brokers use only one pair, which each of them keeps in broker.slot. The
// broker with the lower id decides which pair that is. If this broker decides, it puts the pair into broker.slot before
// it answers. Otherwise it first waits until the other broker has confirmed the pair.
func (l *Links) welcome(ctx context.Context, a *arrival) (*pair, error) {
	p := l.newPair(Identity(a.greeting.From), a.greeting.Nonce, a.greeting.Lost, a.control, a.bulk)
	decides := l.self.Broker < p.remote.Broker
	var b *broker
	r := l.checkGreeting(&a.greeting)
	switch {
	case r != nil:
	case decides:
		b, r = l.claim(ctx, p, false)
	default:
		r = l.admit(p)
	}
	err := sendBoth(a.control, a.bulk, &wire.LinkWelcome{
		Refusal: r.message(), Protocol: maxProtocol, From: wire.LinkEnd(l.self),
	})
	if r != nil {
		return nil, r
	}
	if err == nil {
		err = receiveConfirms(a.control, a.bulk)
	}
	if err == nil && !decides {
		if b, r = l.claim(ctx, p, true); r != nil {
			return nil, r
		}
	}
	switch {
	case b != nil:
		err = l.settle(b, p, err)
	case err != nil:
		return nil, err
	}
	return p, err
}

// receiveConfirms reads the confirmation on both connections. It returns the refusal of the other broker, if there is one.
func receiveConfirms(control, bulk *conn) error {
	for _, c := range []*conn{control, bulk} {
		var m wire.LinkConfirm
		if err := c.receive(&m); err != nil {
			return err
		}
		if r := refusedBy(m.Refusal); r != nil {
			return r
		}
	}
	return nil
}
