package node

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// openPorts are the ports that any program in the network can use without authentication.
type openPorts struct {
	ports    []string // number and key of each port
	remedies []string // settings that close them

	// guarded is the number of ports where every client with a login or a certificate may do everything, because this
	// broker has no authorizer. These ports count as open only if other brokers have an authorizer. Otherwise the operator intends this.
	guarded int

	superUsers bool // super.users is set, but without an authorizer every client may do everything
}

// The warning for super.users without an authorizer, and its remedy.
const (
	superUsersWarning = "super.users has no effect without an authorizer: every client may do everything"
	superUsersRemedy  = "set " + KeyAuthorizer + " to " + StandardAuthorizer
)

// The warning for a broker without an authorizer among others that have one, and its remedy.
const (
	authorizerWarning = "other brokers have an authorizer, but this one has none: every client that connects to it may change the whole cluster"
	authorizerRemedy  = "set " + KeyAuthorizer + " on all brokers"
)

// findOpenPorts reports open ports, both in the log and in the metrics. The broker starts nevertheless, because existing
// configurations without authentication must keep working. The console and ClusterHealth show the warning, too.
func (n *Node) findOpenPorts(context.Context) error {
	n.exposed = n.openPorts()
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "troupe_security_open_ports", Help: "Ports of the broker that any program in the network can use without authentication.",
	}, func() float64 {
		if n.lacksAuthorizer() {
			return float64(len(n.exposed.ports) + n.exposed.guarded)
		}
		return float64(len(n.exposed.ports))
	}))
	if len(n.exposed.ports) > 0 {
		n.log.Warn("any program in the network can use ports without authentication",
			"ports", n.exposed.ports, "remedy", strings.Join(n.exposed.remedies, "; "))
	}
	if n.exposed.superUsers {
		n.log.Warn(superUsersWarning, "remedy", superUsersRemedy)
	}
	return nil
}

// lacksAuthorizer reports whether another broker has an authorizer, but this one has none.
func (n *Node) lacksAuthorizer() bool { return !n.cfg.authorizes() && n.book.hasAuthorizer() }

// warnOfMissingAuthorizer logs a warning each time that lacksAuthorizer becomes true.
func (n *Node) warnOfMissingAuthorizer() {
	if lacks := n.lacksAuthorizer(); n.lacking.Swap(lacks) != lacks && lacks {
		n.log.Warn(authorizerWarning, "remedy", authorizerRemedy)
	}
}

// warnings returns what an operator should change, in sentences.
func (n *Node) warnings() []string {
	warnings := slices.Concat(n.conflicts.alarms(), n.watched.warnings(), n.exposed.warnings())
	if n.lacksAuthorizer() {
		warnings = append(warnings, authorizerWarning+"; "+authorizerRemedy)
	}
	return append(warnings, n.settingWarnings()...)
}

// servedPort is a port of a broker, with the facts that decide whether it is open.
type servedPort struct {
	key           string // the setting with its address: KeyListen, KeyAdmin or KeyCluster
	local         bool   // only programs on the broker's machine can reach it
	authenticates bool   // clients need a user or a certificate
}

// isOpen reports whether any program in the network can use a port without authentication. Both the warnings of the broker and the plans
// of "troupe cluster secure" follow this rule.
//
// On the cluster port, TLS protects the links between brokers, but not their gossip. Without a gossip key, any program in the network
// can send gossip, for example the claim that a broker is dead.
func (c Config) isOpen(p servedPort) bool {
	switch {
	case p.local:
		return false
	case p.key == KeyCluster:
		return c.linksAreOpen() || c.ClusterKeyFile == ""
	default:
		return !p.authenticates && (!c.authorizes() || c.staticBool(KeyOpenWithoutACL, false))
	}
}

func (n *Node) openPorts() (open openPorts) {
	open.superUsers = n.cfg.Static[KeySuperUsers] != "" && !n.cfg.authorizes()
	check := func(key string, socket net.Listener, authenticates bool) {
		p := servedPort{key, wire.IsLoopback(wire.HostOf(socket.Addr())), authenticates}
		switch {
		case n.cfg.isOpen(p):
			open.ports = append(open.ports, portOf(socket.Addr())+" ("+key+")")
		case key == KeyListen && !p.local && !n.cfg.authorizes():
			open.guarded++
		}
	}
	for _, p := range n.clients {
		check(KeyListen, p.socket, p.SASL != nil || needsCertificate(p.TLS))
	}
	if n.admin != nil {
		check(KeyAdmin, n.admin, needsCertificate(n.cfg.AdminSecurity.TLS))
	}
	switch {
	case len(open.ports) == 0:
	case n.cfg.authorizes():
		open.remedies = append(open.remedies, "for clients, remove "+KeyOpenWithoutACL)
	default:
		open.remedies = append(open.remedies, "for clients, set "+KeyAuthorizer+" and "+KeySuperUsers)
	}
	others := len(open.ports)
	check(KeyCluster, n.cluster, false)
	if n.controllers != nil && n.cfg.linksAreOpen() { // the second cluster port receives no gossip, and needs no gossip key
		check(KeyCluster, n.controllers, false)
	}
	if len(open.ports) > others {
		open.remedies = append(open.remedies, n.cfg.clusterRemedies()...)
	}
	if len(open.ports) > 0 {
		open.remedies = append(open.remedies, "\"troupe cluster secure\" does all of this")
	}
	return open
}

// clusterRemedies returns the settings that close an open cluster port.
func (c Config) clusterRemedies() (remedies []string) {
	switch {
	case c.ClusterTLS.Cert == "":
		remedies = append(remedies, "for brokers, set "+KeyClusterTLSCert+", "+KeyClusterTLSKey+" and "+KeyClusterTLSCA)
	case c.ClusterTLSOptional:
		remedies = append(remedies, "for brokers, remove "+KeyClusterTLSOptional+" when all of them have certificates")
	}
	if c.ClusterKeyFile == "" {
		remedies = append(remedies, "for gossip between brokers, set "+KeyClusterKeyFile)
	}
	return remedies
}

// linksAreOpen reports whether programs without a certificate can connect to the cluster port.
func (c Config) linksAreOpen() bool { return c.ClusterTLS.Cert == "" || c.ClusterTLSOptional }

// warnings returns sentences for operators, or nothing if there is nothing to warn of.
func (o *openPorts) warnings() (warnings []string) {
	if len(o.ports) > 0 {
		ports, remedies := strings.Join(o.ports, ", "), strings.Join(o.remedies, "; ")
		warnings = append(warnings, "without authentication, any program in the network can use port "+ports+": "+remedies)
	}
	if o.superUsers {
		warnings = append(warnings, superUsersWarning+"; "+superUsersRemedy)
	}
	return warnings
}

func needsCertificate(cfg *certs.Config) bool {
	return cfg != nil && cfg.ClientAuth == tls.RequireAndVerifyClientCert
}
