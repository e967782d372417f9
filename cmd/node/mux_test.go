package node

import (
	"io"
	"log/slog"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// startMux serves a port for clients, like a broker. In place of the Kafka server and the native server, a function reads four
// bytes from each client and answers with one byte.
func startMux(t *testing.T, tune func(*mux)) (*mux, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	greet := func(c, _ net.Conn, _ wire.Caller, _ *sasl.Server) bool {
		var first [4]byte
		_, _ = io.ReadFull(c, first[:])
		_, _ = c.Write([]byte{1})
		_ = c.Close()
		return first == misuse
	}
	m := newMux(l, config.ListenAt("")[0], 100, greet, greet, slog.New(slog.DiscardHandler))
	tune(m)
	served := make(chan error, 1)
	go func() { served <- m.serve() }()
	t.Cleanup(func() {
		m.acceptor.close()
		if err := <-served; err != nil {
			t.Error(err)
		}
		if err := m.acceptor.wait(t.Context()); err != nil {
			m.acceptor.serving.Wait()
		}
	})
	return m, l.Addr().String()
}

// misuse is the request that the servers of startMux treat as a violation of the protocol.
var misuse = [4]byte{'b', 'a', 'd', '!'}

func connect(t *testing.T, address string) net.Conn { return connectFrom(t, "127.0.0.1", address) }

func connectFrom(t *testing.T, from, address string) net.Conn {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	c, err := dialer.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return c
}

func expectServed(t *testing.T, c net.Conn) {
	t.Helper()
	var b [1]byte
	if _, err := c.Read(b[:]); err != nil {
		t.Fatalf("reading the answer of the server returned %v, want a byte", err)
	}
}

func send(t *testing.T, c net.Conn, bytes ...byte) {
	t.Helper()
	if _, err := c.Write(bytes); err != nil {
		t.Fatal(err)
	}
}

func TestMuxServesClientThatSendsSingleBytes(t *testing.T) {
	_, address := startMux(t, func(*mux) {})
	c := connect(t, address)
	for _, b := range []byte{0, 0, 0, 20} {
		send(t, c, b)
	}
	expectServed(t, c)
}

func TestMuxServesClientDespiteSilentConnections(t *testing.T) {
	m, address := startMux(t, func(m *mux) { m.acceptor.maxSilent = 3 })
	for range 9 {
		send(t, connect(t, address), 0, 0) // too few bytes to recognise the protocol
	}
	c := connect(t, address)
	send(t, c, 0, 0, 0, 20)
	expectServed(t, c)

	m.acceptor.mu.Lock()
	defer m.acceptor.mu.Unlock()
	if len(m.acceptor.waiting) > m.acceptor.maxSilent {
		t.Fatalf("silent connections kept open = %d, want at most %d", len(m.acceptor.waiting), m.acceptor.maxSilent)
	}
}

func TestMuxClosesConnectionIfClientStopsAfterFirstByte(t *testing.T) {
	_, address := startMux(t, func(m *mux) { m.begunTimeout = time.Millisecond })
	c := connect(t, address)
	send(t, c, 0)
	var b [1]byte
	if _, err := c.Read(b[:]); err == nil || isTimeout(err) {
		t.Fatalf("read after a single byte = %v, want a closed connection", err)
	}
}

func TestMuxDelaysNextConnectionAfterProtocolViolation(t *testing.T) {
	m, address := startMux(t, func(m *mux) { m.violationPause = time.Hour })
	bad := connect(t, address)
	send(t, bad, misuse[:]...)
	expectServed(t, bad)
	for !m.offenders.has(bad.LocalAddr(), time.Now()) {
		runtime.Gosched()
	}

	again, other := connect(t, address), connectFrom(t, "127.0.0.2", address)
	send(t, again, 0, 0, 0, 20)
	send(t, other, 0, 0, 0, 20)
	expectServed(t, other)
	m.acceptor.mu.Lock()
	if len(m.acceptor.waiting) != 1 {
		t.Errorf("delayed connections = %d, want only that of the offender", len(m.acceptor.waiting))
	}
	m.acceptor.mu.Unlock()

	_ = again.Close()
	for m.acceptor.limit.open.Load() > 0 { // until the closed connection no longer counts as open
		runtime.Gosched()
	}
}

func TestMuxServesClientAfterPauseForProtocolViolation(t *testing.T) {
	m, address := startMux(t, func(m *mux) { m.violationPause = time.Millisecond })
	m.offenders.add(&net.TCPAddr{IP: net.ParseIP("127.0.0.1")}, time.Now())
	c := connect(t, address)
	send(t, c, 0, 0, 0, 20)
	expectServed(t, c)
}

func isTimeout(err error) bool {
	e, ok := err.(net.Error) //nolint:errorlint // errors of connections are not wrapped
	return ok && e.Timeout()
}
