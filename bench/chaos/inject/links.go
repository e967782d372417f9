package inject

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// Link disturbs the connections between this broker and others.
//
// Only the broker that opened a connection can disturb it. Either of the two brokers may have opened the connection, so
// both need an Order with a Link. For example, to block the data from broker 1 to broker 2, broker 1 needs Link.Out for
// broker 2, and broker 2 needs Link.In for broker 1.
type Link struct {
	To   []string `json:"to"`   // cluster addresses of other brokers; empty for all other brokers
	Only Traffic  `json:"only"` // "" for everything

	Out bool `json:"out"` // nothing arrives at the other brokers
	In  bool `json:"in"`  // nothing arrives from the other brokers

	DelayMillis int64 `json:"delay_ms"` // delay of each read and write
	// LossPercent is the probability that a packet is lost. TCP sends lost data again, so on a connection a loss only causes a delay.
	LossPercent int `json:"loss_percent"`
}

// Traffic is a kind of traffic between brokers.
type Traffic string

// Kinds of traffic.
const (
	Gossip  Traffic = "gossip"
	Control Traffic = "control" // messages that must not wait behind large ones (package wire/peer)
	bulk    Traffic = "bulk"
	unknown Traffic = ""
)

const (
	maxDelay = 10 * time.Second
	// retransmission is the time after which TCP sends lost data again.
	retransmission = 200 * time.Millisecond
	// lookAgain is the time after which a held read or write checks its deadline again.
	lookAgain = 50 * time.Millisecond
)

func (l *Link) validate() error {
	switch {
	case l.Only != unknown && l.Only != Gossip && l.Only != Control:
		return fmt.Errorf("only is %q, want gossip, control or nothing", l.Only)
	case l.DelayMillis < 0 || time.Duration(l.DelayMillis) > maxDelay/time.Millisecond:
		return fmt.Errorf("delay_ms is %d, want a number from 0 to %d", l.DelayMillis, maxDelay.Milliseconds())
	case l.LossPercent < 0 || l.LossPercent > 100:
		return fmt.Errorf("loss_percent is %d, want a number from 0 to 100", l.LossPercent)
	}
	return nil
}

func (l *Link) concerns(address string, t Traffic) bool {
	return (l.Only == unknown || l.Only == t) && (len(l.To) == 0 || slices.Contains(l.To, address))
}

// links has the current faults of all connections.
type links struct {
	hit *atomic.Int64

	mu      sync.Mutex
	faults  []Link
	changed chan struct{} // closed and replaced after each change of the faults
}

func newLinks(hit *atomic.Int64) *links { return &links{hit: hit, changed: make(chan struct{})} }

func (l *links) set(faults []Link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults = faults
	close(l.changed)
	l.changed = make(chan struct{})
}

// state says what happens to data now.
type state struct {
	cut     bool
	delay   time.Duration
	changed <-chan struct{}
}

// at returns the state for the traffic with a broker. The parameter "out" is true for data that this broker sends.
func (l *links) at(address string, t Traffic, out bool) state {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := state{changed: l.changed}
	for _, f := range l.faults {
		if !f.concerns(address, t) {
			continue
		}
		s.cut = s.cut || out && f.Out || !out && f.In
		s.delay += time.Duration(f.DelayMillis) * time.Millisecond
		if f.LossPercent > 0 && rand.IntN(100) < f.LossPercent {
			s.delay += retransmission
		}
	}
	return s
}

// Dialer returns a peer.Dialer whose connections can be disturbed.
func (i *Injector) Dialer() peer.Dialer { return dialer{i.links} }

type dialer struct{ links *links }

// Dial implements peer.Dialer. While a direction is cut, no connection can be opened: either the request or the answer is lost.
func (d dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	for {
		// The kind of traffic is not known yet. So only a fault for all traffic blocks Dial. A fault for one
		// kind of traffic blocks the first write.
		out, in := d.links.at(address, unknown, true), d.links.at(address, unknown, false)
		if !out.cut && !in.cut {
			break
		}
		d.links.hit.Add(1)
		select {
		case <-out.changed:
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
		}
	}
	c, err := peer.NetDialer{}.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, links: d.links, address: address, closed: make(chan struct{})}, nil
}

// conn is a connection to another broker.
type conn struct {
	net.Conn
	links   *links
	address string
	traffic atomic.Value // Traffic; set by the first writes

	writes   int    // number of writes so far, until the traffic is known
	received []byte // bytes that arrived just before the direction was cut

	readBy, writeBy atomic.Int64 // deadlines, in nanoseconds since 1970; 0 for none
	once            sync.Once
	closed          chan struct{}
}

func (c *conn) kind() Traffic {
	t, _ := c.traffic.Load().(Traffic)
	return t
}

// recognize finds out which kind of traffic a connection carries. With TLS between the brokers, control and bulk links look the same,
// and count as bulk.
func (c *conn) recognize(sent []byte) {
	const lengthBytes = 4
	switch c.writes++; {
	case c.writes == 1 && slices.Equal(sent, peer.Preface[:]):
	case c.writes == 1:
		c.traffic.Store(Gossip) // or a short connection of a starting broker, which no fault needs to hit
	case c.writes == 2:
		var greeting wire.LinkGreeting
		if len(sent) > lengthBytes && int(binary.BigEndian.Uint32(sent)) == len(sent)-lengthBytes &&
			wire.Parse(sent[lengthBytes:], &greeting) == nil && !greeting.Bulk {
			c.traffic.Store(Control)
		} else {
			c.traffic.Store(bulk)
		}
	}
}

// hold waits until data may pass.
func (c *conn) hold(out bool, deadline *atomic.Int64) error {
	for first := true; ; first = false {
		now := c.links.at(c.address, c.kind(), out)
		if !now.cut && (now.delay == 0 || !first) {
			return nil
		}
		if first {
			c.links.hit.Add(1)
		}
		wait := lookAgain
		if !now.cut {
			wait = now.delay
		}
		timer := time.NewTimer(wait)
		select {
		case <-now.changed:
		case <-timer.C:
		case <-c.closed:
			timer.Stop()
			return net.ErrClosed
		}
		timer.Stop()
		if by := deadline.Load(); by != 0 && time.Now().UnixNano() > by {
			return os.ErrDeadlineExceeded
		}
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	for {
		if err := c.hold(false, &c.readBy); err != nil {
			return 0, err
		}
		if len(c.received) > 0 {
			n := copy(p, c.received)
			c.received = c.received[n:]
			return n, nil
		}
		n, err := c.Conn.Read(p)
		if n == 0 || !c.links.at(c.address, c.kind(), false).cut {
			return n, err
		}
		c.received = slices.Clone(p[:n]) // err is dropped, because the next call returns it again
	}
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if c.kind() == unknown {
		c.recognize(p)
	}
	if err := c.hold(true, &c.writeBy); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.readBy.Store(nanoseconds(t))
	c.writeBy.Store(nanoseconds(t))
	return c.Conn.SetDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.readBy.Store(nanoseconds(t))
	return c.Conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.writeBy.Store(nanoseconds(t))
	return c.Conn.SetWriteDeadline(t)
}

func nanoseconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// Packets returns a socket for gossip whose packets can be lost.
func (i *Injector) Packets(below net.PacketConn) net.PacketConn { return &packets{below, i.links} }

type packets struct {
	net.PacketConn
	links *links
}

// lost reports whether a packet is lost. For a connection, at returns a long delay instead of a loss, because TCP sends lost data
// again. Gossip does not repeat a packet, so here a delay of this length means that the packet is lost.
func (p *packets) lost(address net.Addr, out bool) bool {
	now := p.links.at(address.String(), Gossip, out)
	if !now.cut && now.delay < retransmission {
		return false
	}
	p.links.hit.Add(1)
	return true
}

// ReadFrom implements net.PacketConn.
func (p *packets) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := p.PacketConn.ReadFrom(b)
		if err != nil || !p.lost(from, false) {
			return n, from, err
		}
	}
}

// WriteTo implements net.PacketConn.
func (p *packets) WriteTo(b []byte, to net.Addr) (int, error) {
	if p.lost(to, true) {
		return len(b), nil
	}
	return p.PacketConn.WriteTo(b, to)
}
