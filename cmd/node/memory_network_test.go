package node_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// memoryLatency is the time that bytes need from one end of a memoryNetwork to the other. Without it, two brokers that
// answer each other at once would keep virtual time from advancing.
const memoryLatency = time.Millisecond

// memoryNetwork is TCP and UDP in memory, for brokers in virtual time (testing/synctest). It opens no socket.
type memoryNetwork struct {
	mu        sync.Mutex
	listeners map[string]*memoryListener // by address
	sockets   map[string]*memoryPackets  // by address
	down      bool                       // everything that is sent is lost
	sent      int                        // bytes on all connections
}

// floodBytes is far more than a test sends. Brokers that answer each other without end reach it. The network then stays down,
// because each second of virtual time would take a long real time.
const floodBytes = 8 << 20

func newMemoryNetwork() *memoryNetwork {
	return &memoryNetwork{listeners: map[string]*memoryListener{}, sockets: map[string]*memoryPackets{}}
}

// setDown makes the network lose everything, or work again. Close all connections before it works again.
func (n *memoryNetwork) setDown(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = down
}

// carries counts bytes that are sent, and reports whether they arrive.
func (n *memoryNetwork) carries(size int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent += size
	return !n.down && n.sent <= floodBytes
}

func (n *memoryNetwork) flooded() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.sent > floodBytes
}

// listen binds a TCP address. It replaces the earlier listener at this address.
func (n *memoryNetwork) listen(address string) *memoryListener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &memoryListener{address: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)), dialed: newInbox[net.Conn]()}
	n.listeners[address] = l
	return l
}

// listenPackets binds a UDP address. It replaces the earlier socket at this address.
func (n *memoryNetwork) listenPackets(address string) *memoryPackets {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := &memoryPackets{network: n, address: net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)), inbox: newInbox[datagram]()}
	n.sockets[address] = p
	return p
}

// Dial implements peer.Dialer.
func (n *memoryNetwork) Dial(_ context.Context, address string) (net.Conn, error) {
	time.Sleep(memoryLatency)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.EHOSTUNREACH}
	}
	if l := n.listeners[address]; l != nil {
		from, there, back := &net.TCPAddr{IP: l.address.IP, Port: 50000}, newInbox[[]byte](), newInbox[[]byte]()
		if l.dialed.put(&memoryConn{network: n, local: l.address, remote: from, inbox: there, out: back}) {
			return &memoryConn{network: n, local: from, remote: l.address, inbox: back, out: there}, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

// inbox is a queue without a limit. Each item arrives after memoryLatency.
type inbox[T any] struct {
	mu       sync.Mutex
	items    []T
	arrivals []time.Time   // for each item
	end      error         // result of take once the queue is empty; nil while the queue is open
	deadline time.Time     // of take
	changed  chan struct{} // closed and replaced at each change
}

func newInbox[T any]() *inbox[T] { return &inbox[T]{changed: make(chan struct{})} }

func (q *inbox[T]) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	close(q.changed)
	q.changed = make(chan struct{})
}

// put adds an item, and reports whether the queue is open.
func (q *inbox[T]) put(item T) (open bool) {
	q.change(func() {
		if open = q.end == nil; open {
			q.items, q.arrivals = append(q.items, item), append(q.arrivals, time.Now().Add(memoryLatency))
		}
	})
	return open
}

// finish is the close by the sender. The receiver still gets the items.
func (q *inbox[T]) finish() {
	q.change(func() {
		if q.end == nil {
			q.end = io.EOF
		}
	})
}

// discard is the close by the receiver. It returns the items that were not taken.
func (q *inbox[T]) discard() (left []T) {
	q.change(func() { left, q.items, q.arrivals, q.end = q.items, nil, nil, net.ErrClosed })
	return left
}

// take waits for the next item.
func (q *inbox[T]) take() (item T, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		now, wake := time.Now(), q.deadline
		switch {
		case !wake.IsZero() && !now.Before(wake):
			return item, os.ErrDeadlineExceeded
		case len(q.items) == 0 && q.end != nil:
			return item, q.end
		case len(q.items) > 0 && !now.Before(q.arrivals[0]):
			item, q.items, q.arrivals = q.items[0], q.items[1:], q.arrivals[1:]
			return item, nil
		case len(q.items) > 0 && (wake.IsZero() || q.arrivals[0].Before(wake)):
			wake = q.arrivals[0]
		}
		var alarm <-chan time.Time
		if !wake.IsZero() {
			alarm = time.After(wake.Sub(now))
		}
		changed := q.changed
		q.mu.Unlock()
		select {
		case <-changed:
		case <-alarm:
		}
		q.mu.Lock()
	}
}

func (q *inbox[T]) SetReadDeadline(t time.Time) error {
	q.change(func() { q.deadline = t })
	return nil
}

func (q *inbox[T]) SetDeadline(t time.Time) error { return q.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because writes never wait.
func (*inbox[T]) SetWriteDeadline(time.Time) error { return nil }

type memoryListener struct {
	address *net.TCPAddr
	dialed  *inbox[net.Conn]
}

func (l *memoryListener) Accept() (net.Conn, error) { return l.dialed.take() }

func (l *memoryListener) Addr() net.Addr { return l.address }

func (l *memoryListener) Close() error {
	for _, c := range l.dialed.discard() {
		_ = c.Close()
	}
	return nil
}

type memoryConn struct {
	*inbox[[]byte]

	network       *memoryNetwork
	local, remote net.Addr
	out           *inbox[[]byte]
	unread        []byte // rest of the last item of the inbox
}

func (c *memoryConn) Read(p []byte) (n int, err error) {
	for len(c.unread) == 0 {
		if c.unread, err = c.take(); err != nil {
			return 0, err
		}
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *memoryConn) Write(p []byte) (int, error) {
	if c.network.carries(len(p)) && !c.out.put(bytes.Clone(p)) {
		return 0, syscall.EPIPE
	}
	return len(p), nil
}

func (c *memoryConn) Close() error {
	c.discard()
	c.out.finish()
	return nil
}

func (c *memoryConn) LocalAddr() net.Addr { return c.local }

func (c *memoryConn) RemoteAddr() net.Addr { return c.remote }

type datagram struct {
	from    net.Addr
	content []byte
}

type memoryPackets struct {
	*inbox[datagram]

	network *memoryNetwork
	address net.Addr
}

func (s *memoryPackets) ReadFrom(p []byte) (int, net.Addr, error) {
	d, err := s.take()
	return copy(p, d.content), d.from, err
}

func (s *memoryPackets) WriteTo(p []byte, to net.Addr) (int, error) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if receiver := s.network.sockets[to.String()]; receiver != nil && !s.network.down {
		receiver.put(datagram{s.address, bytes.Clone(p)})
	}
	return len(p), nil
}

func (s *memoryPackets) LocalAddr() net.Addr { return s.address }

func (s *memoryPackets) Close() error {
	s.discard()
	return nil
}
