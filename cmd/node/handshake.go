package node

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A connection begins with a TLS handshake if its listener has the protocol SSL or SASL_SSL. The first bytes from the client show
// whether the client uses TLS. If a Kafka client connects without TLS to such a listener, the broker sends no TLS alert: a Java
// client would read the alert as the length of an answer, and allocate hundreds of megabytes.

// begin returns the first four bytes of the client, after the TLS handshake if there is one. The reader of the returned
// connection gets these bytes, too. If only one of client and listener uses TLS, the error is errMismatch. A browser or another
// broker that connects without TLS causes no error here: a function in m.others later tells it the right port. If a client on the
// same host has violated a protocol in the last seconds, begin also waits for violationPause.
func (m *mux) begin(socket net.Conn) (c net.Conn, first [4]byte, user wire.Principal, err error) {
	var deadline time.Time
	if m.certificates != nil || m.listener.SASL != nil {
		deadline = deadlineAfter(m.begunTimeout, deadline)
	}
	tcp, isTCP := socket.(*net.TCPConn)
	if isTCP {
		first, err = peek(tcp, m.silentTimeout, m.begunTimeout, deadline)
	} else { // see Options.Listen
		first, err = readPreface(socket, m.begunTimeout)
		socket = wire.Unread(socket, first[:])
	}
	if err != nil {
		return socket, first, "", err
	}
	if isTCP && m.offenders.has(tcp.RemoteAddr(), time.Now()) && !staysFor(tcp, m.violationPause) { //nolint:forbidigo // violations expire in real time
		return socket, first, "", net.ErrClosed
	}
	if m.replace != nil {
		socket = m.replace(socket)
	}
	encrypted := protocolOf(first) == "tls"
	switch {
	case !encrypted && (m.certificates == nil || m.others[first] != nil):
		return socket, first, wire.Anonymous, nil
	case encrypted && m.certificates != nil:
		return m.handshake(socket, deadline)
	}
	return socket, first, "", errMismatch
}

var errMismatch = errors.New("only one of client and listener uses TLS")

// refuseMismatch closes a connection after errMismatch, and names the fault in the log.
func (m *mux) refuseMismatch(socket net.Conn, first [4]byte) {
	remedy := "security.protocol=" + string(m.listener.Protocol) + " in the configuration of the client"
	if m.certificates == nil {
		m.warn("client with TLS on a listener without TLS", socket.RemoteAddr(), "remedy", remedy)
	} else {
		m.warn("client without TLS on a listener with TLS", socket.RemoteAddr(), "speaks", protocolOf(first), "remedy", remedy)
	}
	if first == wire.Magic {
		if _, err := readPreface(socket, wrongPortTimeout); err == nil {
			refuse(socket, wire.Magic[:], wire.Errorf(wire.MismatchedEndpointType, "this port needs TLS"))
			return
		}
	}
	_ = socket.Close()
}

// warn logs a fault of a client. It limits how often each message is repeated for a host.
func (m *mux) warn(message string, from net.Addr, about ...any) {
	if skipped, ok := m.logged.Allow(message+" "+wire.HostOf(from), time.Now()); ok { //nolint:forbidigo // only for the time between two log lines
		about = append(about, "listener", m.listener.Name, "from", from.String(), "not_logged", skipped)
		m.log.Warn(message, about...) //nolint:sloglint // callers pass constants
	}
}

// handshake does the TLS handshake, in which the client checks the certificate of the broker. If the listener wants
// client certificates, the broker also checks the certificate of the client.
func (m *mux) handshake(socket net.Conn, deadline time.Time) (c net.Conn, first [4]byte, user wire.Principal, err error) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	secure := m.certificates.Server(socket)
	if err = secure.HandshakeContext(ctx); err == nil {
		user, err = m.certificates.Principal(secure.ConnectionState())
	}
	if err != nil {
		if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
			m.warn("TLS handshake with a client failed", socket.RemoteAddr(), "err", err)
		}
		return socket, first, "", err
	}
	if m.listener.SASL == nil {
		deadline = time.Time{} // the client may wait before its first request
	}
	for _, wait := range []struct {
		timeout time.Duration
		to      []byte
	}{{m.silentTimeout, first[:1]}, {m.begunTimeout, first[1:]}} {
		if err = socket.SetReadDeadline(deadlineAfter(wait.timeout, deadline)); err != nil {
			return socket, first, "", err
		}
		if _, err = io.ReadFull(secure, wait.to); err != nil {
			return socket, first, "", err
		}
	}
	return wire.Unread(secure, first[:]), first, user, socket.SetReadDeadline(time.Time{})
}
