package peer

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/troupe-mq/troupe/wire"
)

// Preface has the first bytes of a connection between brokers. The dialling broker sends it, before TLS.
var Preface = [4]byte{'T', 'R', 'L', '1'}

// The supported versions of the protocol between brokers.
const (
	minProtocol = 1
	maxProtocol = 1
)

// accept prepares a connection that another broker has dialled. If TLS is optional, the other broker decides whether to
// begin a TLS handshake.
func (l *Links) accept(ctx context.Context, raw net.Conn) (*conn, error) {
	if l.cfg.TLS == nil {
		return newConn(raw, raw), nil
	}
	c := raw
	if l.cfg.TLSOptional {
		begun, encrypted, err := BeginsTLS(raw)
		if err != nil {
			return nil, err
		}
		if c = begun; !encrypted {
			return newConn(c, raw), nil
		}
	}
	return l.handshake(ctx, tls.Server(c, l.tlsConfig()), raw)
}

// encrypt does the TLS handshake with a broker that this broker has dialled.
func (l *Links) encrypt(ctx context.Context, raw net.Conn, address string) (*conn, error) {
	cfg := l.tlsConfig()
	if host, _, err := net.SplitHostPort(address); err == nil && cfg.ServerName == "" {
		cfg.ServerName = host
	}
	return l.handshake(ctx, tls.Client(raw, cfg), raw)
}

// tlsConfig returns the configuration for a new connection. It requires TLS 1.3, and a valid certificate of the dialling broker.
func (l *Links) tlsConfig() *tls.Config {
	cfg := l.cfg.TLS()
	cfg.ClientAuth = tls.RequireAndVerifyClientCert
	cfg.MinVersion = max(cfg.MinVersion, tls.VersionTLS13)
	return cfg
}

func (l *Links) handshake(ctx context.Context, secure *tls.Conn, raw net.Conn) (*conn, error) {
	if err := secure.HandshakeContext(ctx); err != nil {
		if isAccident(err) {
			return nil, err
		}
		return nil, refuse(reasonTLS, "%v", err)
	}
	return newConn(secure, raw), nil
}

// isAccident reports whether a TLS handshake failed because its connection broke or took too long. After all other errors, such
// as an invalid certificate, the next handshake would fail, too.
func isAccident(err error) bool {
	var network *net.OpError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		errors.As(err, &network) && network.Op != "remote error" && network.Op != "local error"
}

// check returns why this broker cannot be linked with another one, or nil. Both sides of the handshake call it.
func (l *Links) check(other wire.LinkEnd) *refusal {
	switch {
	case other.Broker < 0 || other.Incarnation == 0:
		return refuse(reasonMalformed, "broker id %d with incarnation %x is not valid", other.Broker, uint64(other.Incarnation))
	case other.ClusterID != l.self.ClusterID:
		return refuse(reasonCluster, "broker %d belongs to cluster %.64q, broker %d to %q",
			other.Broker, other.ClusterID, l.self.Broker, l.self.ClusterID)
	case other.Broker == l.self.Broker:
		return refuse(reasonSelf, "both brokers have the id %d: give one of them another id", other.Broker)
	case other.RecoveryEpoch != l.self.RecoveryEpoch:
		return refuse(reasonRecovery, "broker %d is in recovery epoch %d, broker %d in %d: "+
			"the broker in the lower epoch did not take part in the recovery of the cluster",
			other.Broker, other.RecoveryEpoch, l.self.Broker, l.self.RecoveryEpoch)
	}
	return nil
}

// checkGreeting validates the greeting of the broker that dialled. It checks the protocol versions, and whether the
// greeting is for this broker. It calls check for the other values, such as the cluster.
func (l *Links) checkGreeting(m *wire.LinkGreeting) *refusal {
	switch {
	case m.MinProtocol > maxProtocol || m.MaxProtocol < minProtocol:
		return refuse(reasonProtocol, "versions %d to %d of the protocol between brokers are not supported by broker %d, which supports %d to %d",
			m.MinProtocol, m.MaxProtocol, l.self.Broker, minProtocol, maxProtocol)
	case m.To != l.self.Broker && m.From.Broker != l.self.Broker && m.From.ClusterID == l.self.ClusterID:
		return refuse(reasonBroker, "broker %d was expected at this address, which belongs to broker %d", m.To, l.self.Broker)
	}
	return l.check(m.From)
}

// checkWelcome validates the answers of the broker that was dialled, one for each connection. Both connections must end at the
// same process.
func (l *Links) checkWelcome(expected wire.BrokerID, control, bulk *wire.LinkWelcome) *refusal {
	for _, m := range []*wire.LinkWelcome{control, bulk} {
		if r := refusedBy(m.Refusal); r != nil {
			return r
		}
		if m.Protocol < minProtocol || m.Protocol > maxProtocol {
			return refuse(reasonProtocol,
				"the other broker chose version %d of the protocol between brokers, which broker %d does not support",
				m.Protocol, l.self.Broker)
		}
	}
	if r := l.check(control.From); r != nil {
		return r
	}
	if control.From.Broker != expected {
		return refuse(reasonBroker, "broker %d was expected at this address, which belongs to broker %d", expected, control.From.Broker)
	}
	if control.From != bulk.From {
		return refuse(reasonMalformed, "the two connections to broker %d end at different processes", expected)
	}
	return nil
}

// newNonce returns a random number above 0.
func newNonce() uint64 {
	var b [8]byte
	for {
		_, _ = rand.Read(b[:]) // never fails
		if n := binary.BigEndian.Uint64(b[:]); n != 0 {
			return n
		}
	}
}
