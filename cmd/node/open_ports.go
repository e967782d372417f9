package node

import (
	"context"
	"net"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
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
	superUsersRemedy  = "set " + config.KeyAuthorizer + " to " + config.StandardAuthorizer
)

// The warning for a broker without an authorizer among others that have one, and its remedy.
const (
	authorizerWarning = "other brokers have an authorizer, but this one has none: every client that connects to it may change the whole cluster"
	authorizerRemedy  = "set " + config.KeyAuthorizer + " on all brokers"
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
func (n *Node) lacksAuthorizer() bool { return !n.cfg.Authorizes() && n.book.hasAuthorizer() }

// warnOfMissingAuthorizer logs a warning each time that lacksAuthorizer becomes true.
func (n *Node) warnOfMissingAuthorizer() {
	if lacks := n.lacksAuthorizer(); n.lacking.Swap(lacks) != lacks && lacks {
		n.log.Warn(authorizerWarning, "remedy", authorizerRemedy)
	}
}

// warnings returns what an operator should change.
func (n *Node) warnings() (warnings wire.Concerns) {
	for _, alarm := range n.conflicts.alarms() {
		warnings = append(warnings, wire.NewConcern(wire.ConcernCopy, alarm))
	}
	warnings = slices.Concat(warnings, n.watched.warnings(), n.exposed.warnings())
	if damaged := n.journalWarnings.Load(); damaged != nil {
		warnings = append(warnings, *damaged...)
	}
	if n.lacksAuthorizer() {
		warnings = append(warnings, wire.NewConcern(wire.ConcernOpenAccess, authorizerWarning+"; "+authorizerRemedy))
	}
	return append(warnings, n.settingWarnings()...)
}

func (n *Node) openPorts() (open openPorts) {
	open.superUsers = n.cfg.Static[config.KeySuperUsers] != "" && !n.cfg.Authorizes()
	check := func(key string, socket net.Listener, authenticates bool) {
		p := config.ServedPort{Key: key, Local: isLoopback(socket), Authenticates: authenticates}
		switch {
		case n.cfg.IsOpen(p):
			open.ports = append(open.ports, portOf(socket.Addr())+" ("+key+")")
		case (key == config.KeyListen || key == config.KeyRegistryListen) && !p.Local && !n.cfg.Authorizes():
			open.guarded++
		}
	}
	for _, p := range n.clients {
		check(config.KeyListen, p.socket, p.SASL != nil || config.NeedsCertificate(p.TLS))
	}
	if n.admin != nil {
		check(config.KeyAdmin, n.admin, config.NeedsCertificate(n.cfg.AdminSecurity.TLS))
	}
	if n.schemas.socket != nil {
		check(config.KeyRegistryListen, n.schemas.socket, n.cfg.RegistryPort().NeedsLogin || config.NeedsCertificate(n.cfg.RegistryTLS))
	}
	switch {
	case len(open.ports) == 0:
	case n.cfg.Authorizes():
		open.remedies = append(open.remedies, "for clients, remove "+config.KeyOpenWithoutACL)
	default:
		open.remedies = append(open.remedies, "for clients, set "+config.KeyAuthorizer+" and "+config.KeySuperUsers)
	}
	others := len(open.ports)
	check(config.KeyCluster, n.cluster, false)
	if n.controllers != nil && n.cfg.LinksAreOpen() { // the second cluster port receives no gossip, and needs no gossip key
		check(config.KeyCluster, n.controllers, false)
	}
	if len(open.ports) > others {
		open.remedies = append(open.remedies, clusterRemedies(n.cfg)...)
	}
	if len(open.ports) > 0 {
		open.remedies = append(open.remedies, "\"troupe cluster secure\" does all of this")
	}
	return open
}

// clusterRemedies returns the settings that close an open cluster port.
func clusterRemedies(c config.Config) (remedies []string) {
	switch {
	case c.ClusterTLS.Cert == "":
		remedies = append(remedies, "for brokers, set "+config.KeyClusterTLSCert+", "+config.KeyClusterTLSKey+" and "+config.KeyClusterTLSCA)
	case c.ClusterTLSOptional:
		remedies = append(remedies, "for brokers, remove "+config.KeyClusterTLSOptional+" when all of them have certificates")
	}
	if c.ClusterKeyFile == "" {
		remedies = append(remedies, "for gossip between brokers, set "+config.KeyClusterKeyFile)
	}
	return remedies
}

// warnings returns warnings for operators, or nothing if there is nothing to warn of.
func (o *openPorts) warnings() (warnings wire.Concerns) {
	if len(o.ports) > 0 {
		ports, remedies := strings.Join(o.ports, ", "), strings.Join(o.remedies, "; ")
		problem := "without authentication, any program in the network can use port " + ports + ": " + remedies
		warnings = append(warnings, wire.NewConcern(wire.ConcernOpenAccess, problem))
	}
	if o.superUsers {
		warnings = append(warnings, wire.NewConcern(wire.ConcernOpenAccess, superUsersWarning+"; "+superUsersRemedy))
	}
	return warnings
}
