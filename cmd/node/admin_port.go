package node

import (
	"context"
	"fmt"
	"net"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/console"
	"github.com/troupe-mq/troupe/wire/sasl"
)

func (n *Node) startConsole(ctx context.Context) error {
	cfg := console.DefaultConfig()
	cfg.InSync, cfg.AllowedHosts = n.newInSyncCheck(), settings.SplitList(n.cfg.AdminSecurity.AllowedHosts)
	if err := n.startProbes(ctx, cfg); err != nil || n.admin == nil {
		return err
	}
	cfg.Version, cfg.Kill, cfg.Faults, cfg.Now = n.opts.Version, n.kill, n.opts.Faults, n.opts.Now
	cfg.Authorizer, cfg.Monitoring, cfg.Audit = n.cfg.Authorizes(), n.cfg.AdminSecurity.Monitoring, n.auditLog()
	cfg.Warnings = func() []string { return n.warnings().Sentences() }
	cfg.Schemas = n.schemas.handler
	var err error
	if cfg.ChaosToken, err = n.cfg.ChaosToken(); err != nil {
		return err
	}
	if cfg.Registry, err = n.cfg.OpenRegistry(n.opts.Now, n.log); err != nil {
		return err
	}
	if cfg.Logins, err = n.passwordServer(); err != nil {
		return err
	}
	var listener net.Listener = newBoundedListener(n.admin, "admin", n.files.admin, n.log)
	if n.cfg.AdminSecurity.TLS != nil {
		certificates, err := n.openCertificates(console.Listener, *n.cfg.AdminSecurity.TLS)
		if err != nil {
			return fmt.Errorf("%s: %w", config.KeyAdmin, err)
		}
		cfg.Certified = certificates.Principal
		listener = tlsListener{listener, certificates}
	}
	if n.console, err = console.New(source{n}, n.metricPages(), n.log, cfg); err != nil {
		return err
	}
	n.run("admin server", func() error { return n.console.Serve(listener) })
	return nil
}

// passwordServer returns a server that checks the passwords of the cluster's users, for an HTTP port.
func (n *Node) passwordServer() (*sasl.Server, error) {
	return sasl.NewServer(sasl.Config{Mechanisms: []string{sasl.Plain}, Users: n.passwords(), RefusalDelay: sasl.DefaultRefusalDelay})
}

// tlsListener encrypts the connections that it accepts.
type tlsListener struct {
	net.Listener
	certificates *certs.Source
}

// Accept implements net.Listener. The handshake begins with the first read.
func (l tlsListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.certificates.Server(socket).Conn, nil // package http needs a *tls.Conn
}
