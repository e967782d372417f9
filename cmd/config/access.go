package config

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// The keys for permissions of clients.
const (
	KeyAuthorizer     = "authorizer.class.name"
	KeyOpenWithoutACL = "allow.everyone.if.no.acl.found"
	KeySuperUsers     = "super.users"
)

// StandardAuthorizer is the value of KeyAuthorizer with which Kafka checks ACLs.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// Authorizes reports whether the broker checks the permissions of clients.
func (c Config) Authorizes() bool { return c.Static[KeyAuthorizer] != "" }

func (c Config) validateAuthorizer() error {
	if c.AdminSecurity.Monitoring && !c.Authorizes() {
		return fmt.Errorf("%s=true has no effect without an authorizer, so everybody could read the metrics: set %s, for example to %s",
			keyMonitoringLogin, KeyAuthorizer, StandardAuthorizer)
	}
	if err := metadata.ValidateAccess(c.Static); err != nil {
		return errors.New(wire.Sentence(err)) // leaves out Kafka's error code, because it does not help an operator
	}
	return nil
}

// ServedPort is a port of a broker, with the facts that decide whether it is open.
type ServedPort struct {
	Key           string // the setting with its address: KeyListen, KeyAdmin, KeyRegistryListen or KeyCluster
	Local         bool   // only programs on the broker's machine can reach it
	Authenticates bool   // clients need a user or a certificate
}

// IsOpen reports whether any program in the network can use a port without authentication. Both the warnings of the broker and the plans
// of "troupe cluster secure" follow this rule.
//
// On the cluster port, TLS protects the links between brokers, but not their gossip. Without a gossip key, any program in the network
// can send gossip, for example the claim that a broker is dead.
func (c Config) IsOpen(p ServedPort) bool {
	switch {
	case p.Local:
		return false
	case p.Key == KeyCluster:
		return c.LinksAreOpen() || c.ClusterKeyFile == ""
	default:
		return !p.Authenticates && (!c.Authorizes() || c.Bool(KeyOpenWithoutACL, false))
	}
}

// LinksAreOpen reports whether programs without a certificate can connect to the cluster port.
func (c Config) LinksAreOpen() bool { return c.ClusterTLS.Cert == "" || c.ClusterTLSOptional }

// NeedsCertificate reports whether a port admits only clients with a certificate. A port without TLS has a nil configuration.
func NeedsCertificate(cfg *certs.Config) bool {
	return cfg != nil && cfg.ClientAuth == tls.RequireAndVerifyClientCert
}
