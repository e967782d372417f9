package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/registry"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// schemaRegistry has the ways in which clients reach the built-in schema registry.
type schemaRegistry struct {
	handler *registry.Handler // also for native clients and the console
	socket  net.Listener      // nil without schema.registry.listen
	server  *http.Server      // nil until the socket is served
}

func (n *Node) registryBackend() registry.Backend {
	if !n.hasOpened() {
		return nil
	}
	return n.broker.Registry()
}

// openRegistryPort starts to serve the port. Until the broker serves clients, the port answers with the reason.
func (n *Node) openRegistryPort(context.Context) error {
	socket, port := n.schemas.socket, n.cfg.RegistryPort()
	if socket == nil {
		return nil
	}
	cfg := registry.Config{
		Listener: config.RegistryListener, Loopback: isLoopback(socket), AllowedHosts: port.AllowedHosts,
		NeedsLogin: port.NeedsLogin, ClearText: port.ClearText, View: n.freshView, Audit: n.auditLog(), Now: n.opts.Now,
	}
	if err := n.shareLogins(&cfg); err != nil {
		return err
	}
	var listener net.Listener = &registryListener{
		retryingListener: retryingListener{Listener: socket, port: "registry", log: n.log},
		all:              n.clients[0].mux.acceptor.limit, replace: n.opts.ClientConn,
		limits: &portLimits{all: &n.limits, max: max(n.files.clients/2, 1)},
	}
	if n.cfg.RegistryTLS != nil {
		certificates, err := n.openCertificates(config.RegistryListener, *n.cfg.RegistryTLS)
		if err != nil {
			return fmt.Errorf("%s: %w", config.KeyRegistryListen, err)
		}
		cfg.Certified, listener = certificates.Principal, tlsListener{listener, certificates}
	}
	n.schemas.server = registry.NewServer(n.schemas.handler, n.log, cfg)
	n.run("schema registry", func() error {
		if err := n.schemas.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	return nil
}

func isLoopback(socket net.Listener) bool { return wire.IsLoopback(wire.HostOf(socket.Addr())) }

// freshView returns the metadata under the conditions of admitClient. Stale metadata may have users and ACLs that were removed.
func (n *Node) freshView() (wire.View, error) {
	if n.hasOpened() && n.broker.WhileFresh().Err() == nil {
		return n.broker.View(), nil
	}
	if err := n.CheckReady(); err != nil {
		return nil, err
	}
	return nil, errors.New("the broker waits for the metadata of the cluster")
}

// shareLogins lets the registry accept the users of the cluster, and the tokens and JAAS users of the listeners; the first listener that
// has them counts. The logins of a listener on loopback stay on loopback.
func (n *Node) shareLogins(cfg *registry.Config) error {
	ports := slices.DeleteFunc(slices.Clone(n.clients), func(p *clientPort) bool { return p.SASL == nil || isLoopback(p.socket) && !cfg.Loopback })
	if at := slices.IndexFunc(ports, func(p *clientPort) bool { return p.SASL.Tokens != nil }); at >= 0 {
		cfg.Tokens = ports[at].logins
	}
	users, err := n.passwordServer()
	cfg.Passwords = func(user string) *sasl.Server {
		for _, p := range ports {
			if _, listed := p.SASL.Passwords[user]; listed {
				return p.logins
			}
		}
		return users
	}
	return err
}

// shutdown answers the running requests until ctx ends, and closes all connections.
func (s *schemaRegistry) shutdown(ctx context.Context) {
	if s.server != nil && s.server.Shutdown(ctx) != nil {
		_ = s.server.Close()
	}
}

// registryListener counts its connections among those of clients, so max.connections and max.connections.per.ip apply.
type registryListener struct {
	retryingListener

	all     *openLimit
	limits  *portLimits
	replace func(net.Conn) net.Conn // Options.ClientConn
}

// Accept implements net.Listener.
func (l *registryListener) Accept() (net.Conn, error) {
	for {
		c, err := l.retryingListener.Accept()
		if err != nil {
			return nil, err
		}
		host := wire.HostOf(c.RemoteAddr())
		if limit := l.enter(host); limit != "" {
			l.warn("connection refused", "limit", limit, "from", c.RemoteAddr().String())
			_ = c.Close()
			continue
		}
		if l.replace != nil {
			c = l.replace(c)
		}
		return &boundedConn{Conn: c, leave: sync.OnceFunc(func() { l.leave(host) })}, nil
	}
}

// enter counts a connection, or returns the limit that forbids it.
func (l *registryListener) enter(host string) (limit string) {
	if !l.all.enter(host) {
		return "max.connections"
	}
	if limit = l.limits.enter(host); limit != "" {
		l.all.leave()
	}
	return limit
}

func (l *registryListener) leave(host string) {
	l.limits.settle(host) // HTTP authenticates requests, so the connection has been a newcomer until now
	l.limits.leave(host)
	l.all.leave()
}
