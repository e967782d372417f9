// Package network drops, delays and stops the data between the brokers of a test, or between brokers and clients.
//
//	proxy.go        a TCP proxy in front of a broker
//	namespaces.go   a network namespace for each broker, which needs root
package network

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Proxy is a TCP proxy in front of a broker. The proxy can stop or delay the data of each direction, and break connections. The broker must
// advertise the address of the proxy.
type Proxy struct {
	listener net.Listener
	to       string
	carrying sync.WaitGroup
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc

	mu    sync.Mutex
	ways  [2]way
	conns map[net.Conn]bool // open connections, and whether the proxy has received data on them
	moved chan struct{}     // closed and replaced after each change of Proxy.ways
}

// Direction is a direction of the data.
type Direction int

// Directions.
const (
	ToBroker Direction = iota
	FromBroker
)

// way says what the proxy does with the data of one direction.
type way struct {
	stopped bool // the proxy keeps the data until Heal
	delay   time.Duration
}

// NewProxy starts a proxy for connections to an address. The proxy listens at a free port of the loopback interface.
func NewProxy(to string) (*Proxy, error) { return NewProxyAt("127.0.0.1:0", to) }

// NewProxyAt does the same as NewProxy, for a proxy that listens at a given address.
func NewProxyAt(at, to string) (*Proxy, error) {
	listener, err := net.Listen("tcp", at)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener, to: to, conns: make(map[net.Conn]bool), moved: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.carrying.Go(p.accept)
	return p, nil
}

// Address returns the address of the proxy.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Stop holds the data of a direction back until Heal.
func (p *Proxy) Stop(d Direction) { p.change(func() { p.ways[d].stopped = true }) }

// Delay delays the data of a direction.
func (p *Proxy) Delay(d Direction, by time.Duration) { p.change(func() { p.ways[d].delay = by }) }

// Heal ends the effects of Stop and Delay.
func (p *Proxy) Heal() { p.change(func() { p.ways = [2]way{} }) }

// Break resets all open connections that have carried data. Clients can connect again at once. Connections without data
// stay open, because a client that is still connecting would mistake a reset for a refused connection.
func (p *Proxy) Break() { p.reset(func(used bool) bool { return used }) }

func (p *Proxy) reset(which func(used bool) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, used := range p.conns {
		if !which(used) {
			continue
		}
		if t, ok := c.(*net.TCPConn); ok {
			_ = t.SetLinger(0) // makes Close send a reset
		}
		_ = c.Close() // returns an error if the connection is closed already
	}
}

// Close ends the proxy and all its connections.
func (p *Proxy) Close() {
	p.cancel()
	_ = p.listener.Close() // ends accept
	p.reset(func(bool) bool { return true })
	p.carrying.Wait()
}

func (p *Proxy) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	close(p.moved)
	p.moved = make(chan struct{})
}

func (p *Proxy) accept() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.carrying.Go(func() { p.carry(c) })
	}
}

func (p *Proxy) carry(c net.Conn) {
	defer p.drop(c)
	broker, err := (&net.Dialer{}).DialContext(p.ctx, "tcp", p.to)
	if err != nil {
		return
	}
	defer p.drop(broker)
	if !p.keep(c, broker) {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { p.pass(c, broker, ToBroker) })
	both.Go(func() { p.pass(broker, c, FromBroker) })
	both.Wait()
}

// keep registers connections, so that Break and Close can reset them. It returns false if the proxy was closed.
func (p *Proxy) keep(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		p.conns[c] = false
	}
	return p.ctx.Err() == nil
}

func (p *Proxy) markUsed(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.conns[c]; open {
		p.conns[c] = true
	}
}

func (p *Proxy) drop(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
	_ = c.Close() // returns an error if the connection is closed already
}

// pass copies the data of one direction until either side closes its connection. Then it closes both connections.
func (p *Proxy) pass(from, to net.Conn, d Direction) {
	defer func() {
		_ = to.Close() // the other direction may have closed it
		_ = from.Close()
	}()
	buf := make([]byte, 32<<10)
	for used := false; ; {
		n, err := from.Read(buf)
		if n > 0 {
			if !used {
				used = true
				p.markUsed(from)
			}
			if p.hold(d) != nil {
				return
			}
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// hold waits while the direction is stopped or delayed. It returns an error if the proxy was closed.
func (p *Proxy) hold(d Direction) error {
	for delayed := false; ; {
		p.mu.Lock()
		w, moved := p.ways[d], p.moved
		p.mu.Unlock()
		switch {
		case w.stopped:
			select {
			case <-moved:
			case <-p.ctx.Done():
				return p.ctx.Err()
			}
		case w.delay > 0 && !delayed:
			delayed = true
			if err := testbed.Sleep(p.ctx, w.delay); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}
