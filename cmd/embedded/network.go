package embedded

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/troupe-mq/troupe/wire/peer"
)

// network has the connections of a broker from one start to the next. It simulates the faults of a network and of a suspended
// process.
type network struct {
	mu      sync.Mutex
	conns   map[*conn]struct{}
	dead    bool
	cut     bool
	resumed chan struct{} // closed while the broker is not paused
}

func newNetwork() *network {
	n := &network{conns: make(map[*conn]struct{}), resumed: make(chan struct{})}
	close(n.resumed)
	return n
}

// conn is a connection with a client or with another broker.
type conn struct {
	net.Conn
	network *network
	peer    bool // the other side is a broker
	once    sync.Once
	closed  chan struct{}
}

// add wraps a connection so that faults affect it. If the broker was killed, add closes the connection at once. If the
// broker is cut off, add closes only connections with other brokers.
func (n *network) add(c net.Conn, isPeer bool) *conn {
	added := &conn{Conn: c, network: n, peer: isPeer, closed: make(chan struct{})}
	n.mu.Lock()
	refused := n.dead || isPeer && n.cut
	if !refused {
		n.conns[added] = struct{}{}
	}
	n.mu.Unlock()
	if refused {
		_ = added.Close()
	}
	return added
}

// client implements node.Options.ClientConn.
func (n *network) client(c net.Conn) net.Conn { return n.add(c, false) }

// wait waits until the broker is not paused, or until the given channel is closed.
func (n *network) wait(done <-chan struct{}) {
	n.mu.Lock()
	resumed := n.resumed
	n.mu.Unlock()
	select {
	case <-resumed:
	case <-done:
	}
}

func (n *network) pause() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.resumed = make(chan struct{})
}

func (n *network) resume() {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.resumed)
}

// cutOff breaks the connections with other brokers, and refuses new ones until reconnect is called.
func (n *network) cutOff() { n.end(func() { n.cut = true }, func(c *conn) bool { return c.peer }) }

func (n *network) reconnect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = false
}

// kill breaks all connections. The broker can send nothing afterwards.
func (n *network) kill() { n.end(func() { n.dead = true }, func(*conn) bool { return true }) }

// end calls change, which changes fields of the network. Then it closes the selected connections.
func (n *network) end(change func(), selects func(*conn) bool) {
	n.mu.Lock()
	change()
	var ended []*conn
	for c := range n.conns {
		if selects(c) {
			ended = append(ended, c)
		}
	}
	n.mu.Unlock()
	for _, c := range ended {
		_ = c.Close()
	}
}

func (n *network) isDead() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dead
}

func (n *network) isCut() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut
}

func (n *network) isPaused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.resumed:
		return false
	default:
		return true
	}
}

// isDisturbed reports whether the broker is paused or cut off.
func (n *network) isDisturbed() bool { return n.isPaused() || n.isCut() }

// isolated reports whether the broker can reach no other broker.
func (n *network) isolated() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dead || n.cut
}

// Read implements net.Conn. A paused broker receives nothing: the kernel keeps the bytes, as for a suspended process.
func (c *conn) Read(p []byte) (int, error) {
	read, err := c.Conn.Read(p)
	c.network.wait(c.closed)
	return read, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.network.wait(c.closed)
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.once.Do(func() {
		c.network.mu.Lock()
		delete(c.network.conns, c)
		c.network.mu.Unlock()
		close(c.closed)
	})
	return c.Conn.Close()
}

// dialer opens the connections of a broker to other brokers.
type dialer struct {
	network *network
	cluster *Cluster
}

// Dial implements peer.Dialer.
func (d dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	d.network.wait(ctx.Done())
	if d.network.isolated() || d.cluster.isCutOff(address) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.EHOSTUNREACH)}
	}
	c, err := peer.NetDialer{}.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return d.network.add(c, true), nil
}

// listener accepts the connections of other brokers.
type listener struct {
	net.Listener
	network *network
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.network.add(c, true), nil
}

// packets is the UDP socket through which a broker exchanges gossip with other brokers.
type packets struct {
	net.PacketConn
	network *network
	once    sync.Once
	closed  chan struct{}
}

// ReadFrom implements net.PacketConn.
func (p *packets) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := p.PacketConn.ReadFrom(b)
		p.network.wait(p.closed)
		if err != nil || !p.network.isolated() {
			return n, from, err
		}
	}
}

// WriteTo implements net.PacketConn. The packets of a broker that is cut off are lost.
func (p *packets) WriteTo(b []byte, to net.Addr) (int, error) {
	p.network.wait(p.closed)
	if p.network.isolated() {
		return len(b), nil
	}
	return p.PacketConn.WriteTo(b, to)
}

// Close implements net.PacketConn.
func (p *packets) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.PacketConn.Close()
}
