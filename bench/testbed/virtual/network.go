package virtual

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Hosts that are not the IP address of a broker.
const (
	AnyHost    = "*"         // in Network.Cut, all hosts
	ClientHost = "127.0.0.1" // the machine of all clients
)

// unreachableAfter is how long a dial across a cut waits for its error.
const unreachableAfter = 3 * time.Second

// Network is TCP and UDP in memory. It opens no socket of the operating system. Set its fields before the first broker starts.
type Network struct {
	// Latency is the time from one host to another. Without it, two brokers that answer each other at once would stop virtual time.
	Latency time.Duration
	// FloodBytes is far more than the test sends. Brokers that answer each other without end reach it. The test then fails, and the
	// network stays down, because each virtual second would take a long real time.
	FloodBytes int64
	// Bandwidth is the number of bytes that a broker can send to all other brokers in a second; 0: no limit.
	Bandwidth int64

	sent atomic.Int64 // bytes on all connections

	mu        sync.Mutex
	listeners map[string]*listener   // by address
	sockets   map[string]*packetConn // by address
	conns     map[*conn]bool         // ends that are open
	cuts      map[*cut]bool
	cards     map[string]*card // by host
}

type cut struct{ a, b string }

func newNetwork() *Network {
	return &Network{
		Latency: time.Millisecond, FloodBytes: 8 << 20,
		listeners: map[string]*listener{}, sockets: map[string]*packetConn{}, conns: map[*conn]bool{}, cuts: map[*cut]bool{},
		cards: map[string]*card{},
	}
}

// Cut separates two hosts until heal is called. Datagrams are lost. Connections stay open, and their bytes arrive late, as with TCP.
func (n *Network) Cut(a, b string) (heal func()) {
	c := &cut{a, b}
	n.changeCuts(func() { n.cuts[c] = true })
	return func() { n.changeCuts(func() { delete(n.cuts, c) }) }
}

func (n *Network) changeCuts(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	for c := range n.conns {
		held := n.separates(c.owner.host, c.peer.host)
		c.hold(held)
		c.out.hold(held)
	}
}

// separates reports whether a cut is between two hosts. The caller holds the lock.
func (n *Network) separates(a, b string) bool {
	is := func(side, host string) bool { return side == host || side == AnyHost }
	for c := range n.cuts {
		if a != b && (is(c.a, a) && is(c.b, b) || is(c.a, b) && is(c.b, a)) {
			return true
		}
	}
	return false
}

// card is the network card of a broker, through which it sends to other brokers.
type card struct {
	queue
	sent atomic.Int64 // bytes
}

// cardOf returns the card of a host. The caller holds the lock.
func (n *Network) cardOf(host string) *card {
	if n.cards[host] == nil {
		n.cards[host] = new(card)
	}
	return n.cards[host]
}

// Sent returns the number of bytes that a broker has sent to other brokers over TCP.
func (n *Network) Sent(host string) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cardOf(host).sent.Load()
}

func (n *Network) flooded() bool { return n.sent.Load() > n.FloodBytes }

// endpoint owns the sockets of one process.
type endpoint struct {
	network *Network
	host    string
	ended   bool // guarded by the lock of the network
}

// end closes all sockets. Without power, the bytes on their way are lost, also those of connections that were closed before.
func (e *endpoint) end(powerless bool) {
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	e.ended = true
	for c := range n.conns {
		if powerless && c.peer.host == e.host {
			c.lose()
		}
		if c.owner == e {
			c.closeLocked()
		}
	}
	for _, l := range n.listeners {
		if l.owner == e {
			l.dialed.discard()
		}
	}
	for _, s := range n.sockets {
		if s.owner == e {
			s.discard()
		}
	}
}

// listen binds a TCP address. It replaces the earlier listener at this address, unless the process has ended.
func (e *endpoint) listen(address string) net.Listener {
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{owner: e, address: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)), dialed: &inbox[*conn]{latency: n.Latency}}
	if !e.ended {
		n.listeners[address] = l
	}
	return l
}

// listenPackets is listen for UDP.
func (e *endpoint) listenPackets(address string) net.PacketConn {
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	s := &packetConn{owner: e, address: net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)), inbox: &inbox[datagram]{latency: n.Latency}}
	if !e.ended {
		n.sockets[address] = s
	}
	return s
}

// DialContext is Dial with the parameters of net.Dialer.
func (e *endpoint) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return e.Dial(ctx, address)
}

// Dial implements peer.Dialer.
func (e *endpoint) Dial(ctx context.Context, address string) (net.Conn, error) {
	time.Sleep(e.network.Latency)
	c, errno := e.connect(address)
	if errno == 0 {
		return c, nil
	}
	if errno == syscall.EHOSTUNREACH {
		select {
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		case <-time.After(unreachableAfter):
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", errno)}
}

func (e *endpoint) connect(address string) (*conn, syscall.Errno) {
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if host, _, _ := net.SplitHostPort(address); e.ended || n.separates(e.host, host) {
		return nil, syscall.EHOSTUNREACH
	}
	l := n.listeners[address]
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	from := &net.TCPAddr{IP: net.ParseIP(e.host), Port: 50000}
	there, back := &inbox[[]byte]{latency: n.Latency}, &inbox[[]byte]{latency: n.Latency}
	dialing := &conn{owner: e, peer: l.owner, local: from, remote: l.address, inbox: back, out: there}
	accepted := &conn{owner: l.owner, peer: e, local: l.address, remote: from, inbox: there, out: back}
	if e.host != ClientHost {
		dialing.card = n.cardOf(e.host)
		accepted.card = n.cardOf(l.owner.host)
	}
	if !l.dialed.put(accepted) {
		return nil, syscall.ECONNREFUSED
	}
	n.conns[dialing], n.conns[accepted] = true, true
	return dialing, 0
}
