package node

import (
	"crypto/tls"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

// NewTLSListener returns a listener with TLS on any free port, and the configuration of its clients.
func NewTLSListener(t *testing.T) (config.Listener, *tls.Config) {
	a := newAuthority(t)
	l := a.listener("none")
	l.Address = "127.0.0.1:0"
	return l, a.client("")
}

// NewBrokerCertificates creates an authority. It returns a function that issues certificates for brokers on this machine, as files.
func NewBrokerCertificates(t *testing.T) (issue func(name string) config.TLSFiles) {
	a := newAuthority(t)
	ca := writeConfig(t, "authority.pem", string(a.real.Certificate()))
	return func(name string) config.TLSFiles {
		issued := a.issue(name, "127.0.0.1")
		return config.TLSFiles{Cert: writeConfig(t, name+".pem", string(issued.Certificate)), Key: writeConfig(t, name+".key", string(issued.Key)), CA: ca}
	}
}

// Contacts returns the addresses at which the broker looks for other brokers.
func (n *Node) Contacts() []string { return n.book.contacts() }

// Gauge returns the value of one of the broker's metrics.
func (n *Node) Gauge(t *testing.T, name string) float64 { return gauge(t, n.registry, name) }

// Warnings returns what the broker reports for the health of the cluster.
func (n *Node) Warnings() []string { return n.warnings().Sentences() }
