package config

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/console"
)

// securedPort is a port with TLS.
type securedPort struct {
	name string
	tls  *certs.Config
}

// securedPorts returns the ports whose certificates come from the configuration. It skips the listeners if stores were changed
// at run time, because the broker may no longer use the configured ones.
func (c Config) securedPorts() (ports []securedPort) {
	if _, err := os.Stat(filepath.Join(c.Data[0], StoresFile)); err != nil {
		for i := range c.Listeners {
			ports = append(ports, securedPort{c.Listeners[i].Name, c.Listeners[i].TLS})
		}
		ports = append(ports, securedPort{console.Listener, c.AdminSecurity.TLS}, securedPort{RegistryListener, c.RegistryTLS})
	}
	if cfg, ok := c.ClusterCertificates(); ok {
		ports = append(ports, securedPort{"cluster", &cfg})
	}
	return slices.DeleteFunc(ports, func(p securedPort) bool { return p.tls == nil })
}

// CertificateConcerns reads the certificates that a configuration names, for a broker that may not run.
func (c Config) CertificateConcerns(now func() time.Time) (ports []doctor.PortConcerns) {
	for _, port := range c.securedPorts() {
		ports = append(ports, doctor.PortConcerns{Port: port.name, Concerns: port.tls.Concerns(now)})
	}
	return ports
}

// CheckFiles reads the certificates, keys and tokens without which no broker starts, and returns the errors.
func (c Config) CheckFiles(now func() time.Time, log *slog.Logger) error {
	ports := c.securedPorts()
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.SASL != nil && l.SASL.Tokens != nil && l.SASL.KeysTLS != nil {
			ports = append(ports, securedPort{l.Name, l.SASL.KeysTLS})
		}
	}
	var problems []error
	for _, port := range ports {
		if _, err := certs.Open(*port.tls, now, log); err != nil {
			problems = append(problems, fmt.Errorf("listener %s: %w", port.name, err))
		}
	}
	_, err := c.GossipKeys()
	problems = append(problems, err)
	if c.Admin != AdminOff { // only the console uses the other files
		_, err = c.ChaosToken()
		problems = append(problems, err)
		_, err = c.OpenRegistry(now, log)
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}
