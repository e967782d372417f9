package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/console"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// AdminSecurity has the settings for the encryption of the admin port, and for its login.
type AdminSecurity struct {
	TLS        *certs.Config // nil without TLS
	Monitoring bool          // the probes and the metrics need a login, as the console does (admin.monitoring.login)

	AllowedHosts string // host names that the console accepts, separated by commas; "" for no list
	Probes       string // host:port that answers probes without TLS and login; "" for no such port
}

const (
	keyMonitoringLogin = "admin.monitoring.login"
	keyAllowedHosts    = "admin.allowed.hosts"
	httpsScheme        = "https://"
)

// adminAddress returns the host and the port in a value of KeyAdmin.
func adminAddress(value string) string {
	return strings.TrimRight(strings.TrimPrefix(strings.ToLower(value), httpsScheme), "/")
}

// adminTLS returns the certificates of the admin port, or nil if its address does not begin with https://.
func (r reader) adminTLS(settings map[string]Setting) (*certs.Config, error) {
	setting := settings[KeyAdmin]
	if !strings.HasPrefix(strings.ToLower(setting.Value), httpsScheme) {
		return nil, nil //nolint:nilnil // nil stands for no encryption
	}
	l := Listener{Name: console.Listener, Protocol: wire.ProtocolSSL}
	if err := r.secure(&l, settings); err != nil {
		return nil, fmt.Errorf("%s: %w", setting.Origin, err)
	}
	return l.TLS, nil
}

// setAllowedHosts is the function ownKey.set of keyAllowedHosts.
func setAllowedHosts(c *Config, value string, _ reader) error {
	hosts := slices.DeleteFunc(splitList(value), func(host string) bool { return host == "" })
	for _, host := range hosts {
		if err := console.ValidateHost(host); err != nil {
			return err
		}
	}
	c.AdminSecurity.AllowedHosts = strings.Join(hosts, ",")
	return nil
}

func (n *Node) startConsole(ctx context.Context) error {
	cfg := console.DefaultConfig()
	cfg.InSync, cfg.AllowedHosts = n.newInSyncCheck(), splitList(n.cfg.AdminSecurity.AllowedHosts)
	if err := n.startProbes(ctx, cfg); err != nil || n.admin == nil {
		return err
	}
	cfg.Version, cfg.Kill, cfg.Faults, cfg.Now = n.opts.Version, n.kill, n.opts.Faults, n.opts.Now
	cfg.Authorizer, cfg.Monitoring, cfg.Audit = n.cfg.authorizes(), n.cfg.AdminSecurity.Monitoring, n.auditLog()
	cfg.Warnings = n.warnings
	var err error
	if cfg.ChaosToken, err = n.cfg.chaosToken(); err != nil {
		return err
	}
	if n.cfg.registry != nil {
		if cfg.Registry, err = n.openRegistry(n.cfg.registry); err != nil {
			return err
		}
	}
	cfg.Logins, err = sasl.NewServer(sasl.Config{Mechanisms: []string{sasl.Plain}, Users: n.passwords(), RefusalDelay: sasl.DefaultRefusalDelay})
	if err != nil {
		return err
	}
	var listener net.Listener = newBoundedListener(n.admin, "admin", n.files.admin, n.log)
	if n.cfg.AdminSecurity.TLS != nil {
		certificates, err := n.openCertificates(console.Listener, *n.cfg.AdminSecurity.TLS)
		if err != nil {
			return fmt.Errorf("%s: %w", KeyAdmin, err)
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
