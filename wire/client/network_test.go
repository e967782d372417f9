package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// network connects a client to brokers through pipes, in a synctest bubble. In the bubble, time is virtual, and the test
// fails if a goroutine does not end.
type network struct {
	t       *testing.T
	mu      sync.Mutex
	servers map[string]*native.Server
	down    map[string]bool
	hung    map[string]bool
	moved   map[string]string // for an address, the host that has it now
	conns   []*vanishingConn
	serving sync.WaitGroup
	dials   int // number of accepted connections
}

// vanishingConn is a connection whose other end can disappear without closing the connection. Then written bytes are lost, and no bytes
// arrive.
type vanishingConn struct {
	net.Conn

	addr string
	mute atomic.Bool
}

func (m *vanishingConn) Write(b []byte) (int, error) {
	if m.mute.Load() {
		return len(b), nil
	}
	return m.Conn.Write(b)
}

func (m *vanishingConn) Read(b []byte) (int, error) {
	for {
		if n, err := m.Conn.Read(b); err != nil || !m.mute.Load() {
			return n, err
		}
	}
}

// mute makes the other end of every connection disappear.
func (n *network) mute() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.mute.Store(true)
	}
}

// inNetwork runs a test in a bubble, with one broker at b1:9092.
func inNetwork(t *testing.T, f func(t *testing.T, n *network, b *nativetest.Broker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t, servers: make(map[string]*native.Server), down: make(map[string]bool), hung: make(map[string]bool), moved: make(map[string]string)}
		b := nativetest.New()
		n.add("b1", b)
		f(t, n, b)
		for _, s := range n.servers {
			if err := s.Shutdown(context.Background()); err != nil {
				t.Error(err)
			}
		}
		n.serving.Wait()
	})
}

func (n *network) add(host string, b *nativetest.Broker) { n.addWith(host, b, native.DefaultConfig()) }

func (n *network) addWith(host string, b *nativetest.Broker, cfg native.Config) {
	b.Advertise(host, 9092)
	s := native.New(cfg, b, b, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
	n.servers[net.JoinHostPort(host, "9092")] = s
}

// dial is the Dial function of the client.
func (n *network) dial(_ context.Context, _, addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.servers[addr]
	if host, moved := n.moved[addr]; moved {
		s = n.servers[net.JoinHostPort(host, "9092")]
	}
	if s == nil || n.down[addr] {
		return nil, errors.New("connection refused")
	}
	near, far := net.Pipe()
	n.dials++
	c := &vanishingConn{Conn: near, addr: addr}
	n.conns = append(n.conns, c)
	if n.hung[addr] { // the kernel accepts connections for a stopped process
		c.mute.Store(true)
		return c, nil
	}
	n.serving.Go(func() { s.ServeConn(far, wire.Caller{Listener: wire.DefaultListener}, nil) })
	return c, nil
}

// kill closes the connections of a host and makes it refuse new ones.
func (n *network) kill(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := net.JoinHostPort(host, "9092")
	n.down[addr] = true
	for _, c := range n.conns {
		if c.addr == addr {
			_ = c.Close()
		}
	}
}

// restart makes a killed host accept connections again.
func (n *network) restart(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down[net.JoinHostPort(host, "9092")] = false
}

// move closes the connections to an address, and gives this address to a host. To undo that, pass the original host as both arguments.
func (n *network) move(address, host string) {
	n.kill(address)
	n.mu.Lock()
	n.moved[net.JoinHostPort(address, "9092")] = host
	n.mu.Unlock()
	n.restart(address)
}

// hang makes a host hang: it still accepts connections, but answers nothing.
func (n *network) hang(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := net.JoinHostPort(host, "9092")
	n.hung[addr] = true
	for _, c := range n.conns {
		if c.addr == addr {
			c.mute.Store(true)
		}
	}
}

// cut closes every connection.
func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		_ = c.Close()
	}
	n.conns = nil
}

func (n *network) setDown(down bool) {
	n.mu.Lock()
	n.down["b1:9092"] = down
	n.mu.Unlock()
	if down {
		n.cut()
	}
}

// client returns a client of b1. The caller must close it inside the bubble.
func (n *network) client() *client.Client {
	c, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: n.dial})
	if err != nil {
		n.t.Fatal(err)
	}
	return c
}

// produce produces values to partition 0 of topic t. It returns the results that the callbacks get.
func produce(t *testing.T, p *client.Producer, values ...string) *outcomes {
	t.Helper()
	o := new(outcomes)
	for _, v := range values {
		if err := p.Produce(t.Context(), client.Record{Topic: "t", Value: []byte(v)}, o.done); err != nil {
			t.Fatal(err)
		}
	}
	return o
}

func newProducer(t *testing.T, c *client.Client, options ...client.ProducerOption) *client.Producer {
	t.Helper()
	p, err := c.NewProducer(options...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func closeAll(t *testing.T, p *client.Producer, c *client.Client) {
	t.Helper()
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

func values(prefix string, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf("%s %d", prefix, i)
	}
	return list
}
