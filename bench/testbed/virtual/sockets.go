package virtual

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

type listener struct {
	owner   *endpoint
	address net.Addr
	dialed  *inbox[*conn]
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.dialed.take()
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Close() error {
	for _, c := range l.dialed.discard() {
		_ = c.Close()
	}
	return nil
}

// conn is one end of a TCP connection. Its errors have the types of real ones, by which clients decide whether they retry.
type conn struct {
	*inbox[[]byte]

	owner, peer   *endpoint
	local, remote net.Addr
	out           *inbox[[]byte]
	unread        []byte // rest of the last item of the inbox
	card          *card  // nil in the connections of clients
	writeDeadline atomic.Pointer[time.Time]
}

func (c *conn) Read(p []byte) (n int, err error) {
	for len(c.unread) == 0 {
		if c.unread, err = c.take(); errors.Is(err, io.EOF) {
			return 0, err
		} else if err != nil {
			return 0, &net.OpError{Op: "read", Net: "tcp", Addr: c.remote, Err: err}
		}
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// packetBytes is the most that a connection sends before the other connections of its broker get their turn.
const packetBytes = 16 << 10

func (c *conn) Write(p []byte) (n int, err error) {
	for packet := range slices.Chunk(p, packetBytes) {
		if err := c.send(packet); err != nil {
			return n, &net.OpError{Op: "write", Net: "tcp", Addr: c.remote, Err: err}
		}
		n += len(packet)
	}
	return n, nil
}

func (c *conn) send(packet []byte) error {
	network := c.owner.network
	size := int64(len(packet))
	if deadline := c.writeDeadline.Load(); deadline != nil && !deadline.IsZero() && time.Now().After(*deadline) {
		return os.ErrDeadlineExceeded
	}
	if c.card != nil {
		c.card.sent.Add(size)
		c.card.serve(timeFor(size, network.Bandwidth))
	}
	network.sent.Add(size)
	if !network.flooded() && !c.out.put(bytes.Clone(packet)) {
		return os.NewSyscallError("write", syscall.EPIPE)
	}
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.writeDeadline.Store(&t)
	return nil
}

func (c *conn) Close() error {
	c.owner.network.mu.Lock()
	defer c.owner.network.mu.Unlock()
	c.closeLocked()
	return nil
}

func (c *conn) closeLocked() {
	delete(c.owner.network.conns, c)
	c.discard()
	c.out.finish()
}

func (c *conn) LocalAddr() net.Addr { return c.local }

func (c *conn) RemoteAddr() net.Addr { return c.remote }

type datagram struct {
	from    net.Addr
	content []byte
}

type packetConn struct {
	*inbox[datagram]

	owner   *endpoint
	address net.Addr
}

func (s *packetConn) ReadFrom(p []byte) (int, net.Addr, error) {
	d, err := s.take()
	return copy(p, d.content), d.from, err
}

func (s *packetConn) WriteTo(p []byte, to net.Addr) (int, error) {
	n := s.owner.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if receiver := n.sockets[to.String()]; receiver != nil && !s.owner.ended && !n.separates(s.owner.host, receiver.owner.host) {
		receiver.put(datagram{s.address, bytes.Clone(p)})
	}
	return len(p), nil
}

func (s *packetConn) LocalAddr() net.Addr { return s.address }

func (s *packetConn) Close() error {
	s.discard()
	return nil
}
