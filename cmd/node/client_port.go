package node

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/kafka"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// clientPatience is how long a starting broker lets new connections of clients wait. After that, the broker accepts and
// refuses them. Native clients get the reason why it is not ready.
const clientPatience = 2 * time.Second

// clientPort is a bound listener for clients.
type clientPort struct {
	config.Listener

	certificates *certs.Source // nil without TLS
	logins       *sasl.Server  // nil without SASL
	socket       net.Listener
	endpoint     wire.Endpoint // address that clients connect to
	mux          *mux
}

// newEndpoint sets p.endpoint to the address that clients connect to: see config.ReachableAddress.
func (p *clientPort) newEndpoint() error {
	host, port, err := config.ReachableAddress(p.Address, p.Advertise, p.socket.Addr(), net.InterfaceAddrs)
	p.endpoint = wire.Endpoint{Listener: p.Name, Protocol: p.Protocol, Host: host, Port: port}
	return err
}

// openClientPorts starts to serve the ports for clients. It accepts the first connection when the broker is ready for clients, or
// after clientPatience.
func (n *Node) openClientPorts(context.Context) error {
	n.limitClients(n.cfg)
	all := &openLimit{max: n.maxClients}
	n.limits.total = n.maxClients
	for _, p := range n.clients {
		p.mux = newMux(p.socket, p.Listener, max(n.files.clients/len(n.clients), 1), n.serveKafka, n.serveNative, n.log)
		p.mux.certificates, p.mux.logins, p.mux.replace = p.certificates, p.logins, n.opts.ClientConn
		p.mux.acceptor.limit, p.mux.acceptor.limits = all, &portLimits{all: &n.limits, max: p.MaxConnections, rate: pace{perSecond: p.CreationRate}}
		p.mux.acceptor.refused = func() {
			if n.hasOpened() {
				n.kafka.CountRefused()
			}
		}
		p.mux.acceptor.excess = n.excessConnection
		p.mux.others = map[[4]byte]func(net.Conn){wire.HelloPreface: n.wrongPort().broker}
		for _, begins := range httpPrefaces {
			p.mux.others[begins] = n.wrongPort().browser(nil)
		}
		n.run("client listener", func() error {
			patience := time.NewTimer(clientPatience)
			defer patience.Stop()
			select {
			case <-n.open:
			case <-patience.C:
			case <-n.life.Done():
				return nil
			}
			return p.mux.serve()
		})
	}
	return nil
}

// wrongPort returns the server for connections to the wrong port. It names the right port of this broker in its answers.
func (n *Node) wrongPort() *wrongPort {
	s := &wrongPort{
		clients: net.JoinHostPort(n.registration.Host, strconv.Itoa(int(n.registration.Port))),
		brokers: n.clusterAddress, admin: config.AdminOff, tls: n.clusterTLS,
	}
	if n.admin != nil {
		s.admin = "http://" + n.admin.Addr().String()
		if n.cfg.AdminSecurity.TLS != nil {
			s.admin = "https://" + n.admin.Addr().String()
		}
	}
	return s
}

// hasOpened reports whether the broker serves clients.
func (n *Node) hasOpened() bool {
	select {
	case <-n.open:
		return true
	default:
		return false
	}
}

// admitClient returns false while the broker starts, or knows its metadata to be stale. Otherwise the connection is closed once the
// metadata becomes stale, so that the client asks another broker. The caller calls release when the connection has ended.
func (n *Node) admitClient(c net.Conn) (release func() bool, ok bool) {
	if !n.hasOpened() {
		return nil, false
	}
	fresh := n.broker.WhileFresh()
	if fresh.Err() != nil {
		return nil, false
	}
	return context.AfterFunc(fresh, func() { _ = c.Close() }), true
}

// serveKafka serves a Kafka client, unless admitClient refuses it. It reports whether the client broke the protocol.
func (n *Node) serveKafka(c, socket net.Conn, caller wire.Caller, logins *sasl.Server) (misused bool) {
	if release, ok := n.admitClient(c); ok {
		defer release()
		return n.kafka.ServeConn(c, caller, logins)
	}
	kafka.RejectNotReady(c, socket)
	return false
}

// serveNative is like serveKafka, but for clients with Troupe's own protocol.
func (n *Node) serveNative(c, _ net.Conn, caller wire.Caller, logins *sasl.Server) (misused bool) {
	if release, ok := n.admitClient(c); ok {
		defer release()
		return n.native.ServeConn(c, caller, logins)
	}
	if _, err := readPreface(c, wrongPortTimeout); err != nil {
		_ = c.Close()
		return false
	}
	why := "the broker is starting"
	if err := n.CheckReady(); err != nil {
		why = err.Error()
	}
	refuse(c, wire.Magic[:], wire.Errorf(wire.NotController, "%s", why)) // with this error code, clients retry
	return false
}

// openLogins returns the SASL server that authenticates the clients of a listener. It returns nil for a listener without SASL.
func (n *Node) openLogins(l *config.Listener) (*sasl.Server, error) {
	if l.SASL == nil {
		return nil, nil //nolint:nilnil // nil stands for no authentication
	}
	cfg := sasl.Config{
		Mechanisms: l.SASL.Mechanisms, Users: n.passwords(), Passwords: l.SASL.Passwords,
		MaxLifetimes: l.SASL.MaxLifetimes, RefusalDelay: l.SASL.RefusalDelay, MaxTokenBytes: l.SASL.MaxTokenBytes,
	}
	if l.SASL.Tokens == nil {
		return sasl.NewServer(cfg)
	}
	tokens, log := *l.SASL.Tokens, n.log.With("listener", l.Name)
	if l.SASL.KeysTLS != nil {
		source, err := certs.Open(*l.SASL.KeysTLS, n.opts.Now, log)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", config.KeyJAAS, err)
		}
		n.watchCertificates("the identity provider of "+l.Name, source)
		tokens.TLS = source.TLS
	}
	var err error
	if cfg.Tokens, err = sasl.NewTokens(tokens, log, n.opts.Now); err != nil {
		return nil, err
	}
	return sasl.NewServer(cfg)
}

// passwords returns the checker of users' passwords. All ports share it, because it limits how many passwords the broker
// checks at once.
func (n *Node) passwords() *sasl.Users {
	if n.users == nil {
		n.users = sasl.NewUsers(n.credentials, n.opts.Now)
	}
	return n.users
}

// credentials returns the credentials of the cluster's users, or nil until the broker has them.
func (n *Node) credentials() wire.Credentials {
	if broker := n.actors.Load(); broker != nil {
		return broker.View().Credentials()
	}
	return nil
}
