package node

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// mux serves two protocols on a listener for clients. It recognises the protocol by the first four bytes of a connection,
// and leaves these bytes to the server of the protocol. A native client begins with wire.Magic. A Kafka client begins with the
// length of its first request. wire.Magic would be a negative length, so no Kafka client begins with it.
type mux struct {
	listener       config.Listener
	acceptor       acceptor
	certificates   *certs.Source // nil if the listener has no TLS
	logins         *sasl.Server  // nil if the listener has no SASL
	kafka, native  serveClient
	replace        func(net.Conn) net.Conn    // see Options.ClientConn
	others         map[[4]byte]func(net.Conn) // handlers by the first four bytes; each tells a broker or browser which port to use
	silentTimeout  time.Duration
	begunTimeout   time.Duration
	offenders      offenders
	violationPause time.Duration
	log            *slog.Logger
	logged         wire.LogLimit // limits the log lines that clients can cause
}

// serveClient serves the connection of a client to its end, and reports whether the client broke the protocol. If the client must
// authenticate, the sasl.Server is not nil. The socket is the connection as it was accepted, below TLS.
type serveClient func(c, socket net.Conn, caller wire.Caller, logins *sasl.Server) (misused bool)

// These constants limit the time until the first four bytes of the Kafka or native protocol have arrived:
//
//	neither TLS nor SASL   silentTimeout until the first byte, then begunTimeout until the fourth
//	only TLS               begunTimeout until the end of the TLS handshake, then the same limits as without TLS
//	SASL                   begunTimeout from the start of the connection until the fourth byte
//
// silentTimeout equals the default time limit for idle connections, because clients open connections before they need
// them. But clients begin a TLS handshake or a SASL authentication at once.
const (
	silentTimeout = 10 * time.Minute
	begunTimeout  = 10 * time.Second
)

// maxSilent limits the connections whose protocol is not known yet.
const maxSilent = 4096

func newMux(l net.Listener, listener config.Listener, maxOpen int, kafka, native serveClient, log *slog.Logger) *mux {
	return &mux{
		listener: listener, acceptor: newAcceptor(l, "clients", maxOpen, maxSilent, log), kafka: kafka, native: native,
		silentTimeout: silentTimeout, begunTimeout: begunTimeout, violationPause: violationPause, log: log,
	}
}

// serve accepts connections until the port is closed, or until its listener fails.
func (m *mux) serve() error { return m.acceptor.accept(m.route) }

func (m *mux) route(socket net.Conn) {
	from, start := socket.RemoteAddr(), time.Now() //nolint:forbidigo // the time limit of the login needs the real time
	host := wire.HostOf(from)
	settle := sync.OnceFunc(func() { m.acceptor.limits.settle(host) })
	defer settle()
	c, first, user, err := m.begin(socket)
	open := m.acceptor.identified(socket)
	switch {
	case open && errors.Is(err, errMismatch):
		m.refuseMismatch(socket, first)
		m.offenders.add(from, time.Now()) //nolint:forbidigo // violations expire in real time
		return
	case err != nil || !open:
		_ = socket.Close()
		return
	}
	if others := m.others[first]; others != nil {
		others(c)
		return
	}
	serve := m.kafka
	if first == wire.Magic {
		serve = m.native
	}
	logins := m.logins.ForConnection(start, settle)
	if logins == nil {
		settle()
	}
	if serve(c, socket, wire.Caller{Principal: user, Host: host, Listener: m.listener.Name, Encrypted: m.listener.TLS != nil}, logins) {
		m.offenders.add(from, time.Now()) //nolint:forbidigo // violations expire in real time
	}
}

// peek returns the first four bytes of a connection without removing them. If the deadline is not zero, it replaces both time
// limits.
func peek(tcp *net.TCPConn, silent, begun time.Duration, deadline time.Time) (first [4]byte, err error) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return first, err
	}
	// If a client disconnects between the first byte and the fourth, the broker does not notice: each peek returns the same bytes
	// again. So the last three bytes have a shorter deadline.
	for _, wait := range []struct {
		bytes   int
		timeout time.Duration
	}{{1, silent}, {len(first), begun}} {
		if err := tcp.SetReadDeadline(deadlineAfter(wait.timeout, deadline)); err != nil {
			return first, err
		}
		if err := peekAtLeast(raw, first[:], wait.bytes); err != nil {
			return first, err
		}
	}
	return first, tcp.SetReadDeadline(time.Time{})
}

// deadlineAfter returns the given deadline or, if it is zero, the present time plus the timeout.
func deadlineAfter(timeout time.Duration, deadline time.Time) time.Time {
	if deadline.IsZero() {
		return time.Now().Add(timeout) //nolint:forbidigo // a socket deadline needs the real time
	}
	return deadline
}
