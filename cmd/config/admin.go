package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/web"
)

// AdminSecurity has the settings for the encryption of the admin port, and for its login.
type AdminSecurity struct {
	TLS        *certs.Config // nil without TLS
	Monitoring bool          // the probes and the metrics need a login, as the console does (admin.monitoring.login)

	AllowedHosts string // host names that the console accepts, separated by commas; "" for no list
	Probes       string // host:port that answers probes without TLS and login; "" for no such port
}

// KeyProbes is the address of a port that answers only the probes of a service manager, without TLS and without a login.
const KeyProbes = "probe.listener"

const (
	keyMonitoringLogin = "admin.monitoring.login"
	keyAllowedHosts    = "admin.allowed.hosts"
	httpsScheme        = "https://"
)

// adminAddress returns the host and the port in a value of KeyAdmin.
func adminAddress(value string) string {
	return strings.TrimRight(strings.TrimPrefix(strings.ToLower(value), httpsScheme), "/")
}

func isHTTPS(value string) bool { return strings.HasPrefix(strings.ToLower(value), httpsScheme) }

// httpTLS returns the certificates of the HTTP port with the given key and name, or nil if its address does not begin with https://.
func (r reader) httpTLS(key, listener string, settings map[string]Setting) (*certs.Config, error) {
	setting := settings[key]
	if !isHTTPS(setting.Value) {
		return nil, nil //nolint:nilnil // nil stands for no encryption
	}
	l := Listener{Name: listener, Protocol: wire.ProtocolSSL}
	if err := r.secure(&l, settings); err != nil {
		return nil, fmt.Errorf("%s: %w", setting.Origin, err)
	}
	return l.TLS, nil
}

// setAllowedHosts is the function ownKey.set of keyAllowedHosts.
func setAllowedHosts(c *Config, value string, _ reader) error {
	hosts, err := parseHosts(value)
	c.AdminSecurity.AllowedHosts = strings.Join(hosts, ",")
	return err
}

func parseHosts(value string) ([]string, error) {
	hosts := slices.DeleteFunc(splitList(value), func(host string) bool { return host == "" })
	for _, host := range hosts {
		if err := web.ValidateHost(host); err != nil {
			return nil, err
		}
	}
	return hosts, nil
}
