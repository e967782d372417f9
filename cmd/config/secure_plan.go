package config

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/console"
)

// SecurePlan says how a broker changes from open ports to encryption and logins, in two steps. The first step adds a listener with
// encryption and logins for clients, and TLS for other brokers. It closes nothing, so clients and brokers can change to the new
// connections one after the other. The last step closes the open ports. A plan has only the changes that the broker still
// needs, and keeps all other settings.
type SecurePlan struct {
	AddListener  bool // first step: add a listener with encryption and logins, named SASL_SSL
	Certificates bool // first step: give the broker a certificate, and use TLS with all brokers that also have one

	Open      []string // last step: remove these listeners, at which clients need no authentication
	OnlyTLS   bool     // last step: refuse brokers without a certificate
	GossipKey bool     // last step: encrypt gossip
	Authorize bool     // last step: check the permissions of clients
	Address   string   // host:port of a listener with authentication, for clients; "" if there is none

	RegistryLogin bool   // last step, and not earlier: demand logins at the port of the schema registry
	RegistryTLS   string // last step: host:port of that port, if it needs TLS for the passwords

	Both   ListenerSettings // for the time between the two steps: open listeners, and those with authentication
	Closed ListenerSettings // for the time after the last step: only listeners with authentication
}

// ListenerSettings has the values of the keys listeners and advertised.listeners.
type ListenerSettings struct{ Listeners, Advertised string }

// Done reports whether the first step is done. If the parameter "closed" is true, Done reports whether both steps are
// done.
func (p *SecurePlan) Done(closed bool) bool {
	first := !p.AddListener && !p.Certificates
	return first && (!closed || len(p.Open) == 0 && !p.OnlyTLS && !p.GossipKey && !p.Authorize)
}

// PlanSecurity plans the change for a broker with the given static configuration. Clients connect to the broker at the given host.
// The parameter "authorizer" is true if other brokers have an authorizer, or will have one. A new listener gets none of
// the taken ports, which are those of other brokers on the same machine.
func PlanSecurity(config map[string]string, host string, authorizer bool, taken ...uint16) (SecurePlan, error) {
	var plan SecurePlan
	broker := protectionOf(config)
	names := listenerNames{controllers: config[keyControllerNames], protocols: config[keyProtocols]}
	present, advertised := names.configured(config)
	clients := names.forClients(present)
	cluster := cmp.Or(config[KeyCluster], Default().Cluster)

	// If the whole broker is on loopback, the cluster runs on a single machine. The operator wants to secure this cluster nevertheless, so the
	// plan treats the ports as if other machines could reach them.
	alone := isLocal(cluster) && !slices.ContainsFunc(clients, func(l listenerEntry) bool { return !isLocal(l.address) })
	open := func(key, address string, authenticates bool) bool {
		return broker.IsOpen(ServedPort{Key: key, Local: !alone && isLocal(address), Authenticates: authenticates})
	}

	var secured, first listenerEntry // first listener with authentication, and first open one
	for _, l := range clients {
		authenticates := names.authenticates(l.name, config)
		switch {
		case open(KeyListen, l.address, authenticates):
			plan.Open = append(plan.Open, l.name)
			first = cmp.Or(first, l)
		case authenticates && (alone || !isLocal(l.address)):
			secured = cmp.Or(secured, l)
		}
	}
	admin := cmp.Or(config[KeyAdmin], Default().Admin)
	certified := isHTTPS(admin) && requiresCertificates(console.Listener, config)
	adminOpen := admin != AdminOff && !isLocal(adminAddress(admin)) && open(KeyAdmin, adminAddress(admin), certified)
	plan.Authorize = len(plan.Open) > 0 || adminOpen || authorizer && !broker.Authorizes()
	plan.closeRegistry(broker, slices.ContainsFunc(clients, func(l listenerEntry) bool { return names.authenticates(l.name, config) }))
	if open(KeyCluster, cluster, false) {
		plan.Certificates, plan.OnlyTLS, plan.GossipKey = broker.ClusterTLS.Cert == "", broker.LinksAreOpen(), broker.ClusterKeyFile == ""
	}

	if plan.AddListener = len(plan.Open) > 0 && secured.name == ""; plan.AddListener {
		own, _ := Ports(config)
		return plan, plan.add(first, host, present, advertised, slices.Concat(own, taken))
	}
	plan.Both.Listeners, plan.Closed.Listeners = plan.join(present)
	plan.Both.Advertised, plan.Closed.Advertised = plan.join(advertised)
	if secured.name != "" {
		plan.Address = addressOf(secured, advertised, host)
	}
	return plan, nil
}

// closeRegistry plans the changes of the schema registry's port. The parameter "logins" says whether any listener authenticates.
func (p *SecurePlan) closeRegistry(broker Config, logins bool) {
	port, encrypted := broker.RegistryPort(), isHTTPS(broker.Static[KeyRegistryListen])
	if port.Address == "" || broker.Bool(KeyRegistryLogin, logins) || encrypted && requiresCertificates(RegistryListener, broker.Static) {
		return
	}
	local := isLocal(port.Address)
	p.Authorize = p.Authorize || broker.IsOpen(ServedPort{Key: KeyRegistryListen, Local: local})
	p.RegistryLogin = p.Authorize
	if p.RegistryLogin && !encrypted && !local && !port.ClearText {
		p.RegistryTLS = port.Address
	}
}

// add plans a new listener with encryption and logins. Its port is the next free one after the port of the given open
// listener.
func (p *SecurePlan) add(open listenerEntry, host string, present, advertised []listenerEntry, taken []uint16) error {
	added := listenerEntry{name: string(wire.ProtocolSASLSSL)}
	if slices.ContainsFunc(present, func(l listenerEntry) bool { return l.name == added.name }) {
		return fmt.Errorf("the new listener for clients needs the name %s, but a listener for programs on the broker's machine "+
			"has this name: rename that listener in %s first", added.name, KeyListen)
	}
	bound, port, err := SplitAddress(open.address)
	if err != nil {
		return err
	}
	if port == 0 {
		return fmt.Errorf("listener %s has port 0, which means any free port: set a fixed port in %s first, so that the new "+
			"listener can use the next one", open.name, KeyListen)
	}
	port, ok := freePort(port, taken)
	if !ok {
		return fmt.Errorf("no port above %s is free for the new listener: choose a lower port in %s first", open.address, KeyListen)
	}
	next := strconv.Itoa(int(port))
	p.Address = net.JoinHostPort(host, next)
	added.address = net.JoinHostPort(bound, next)
	p.Both.Listeners, p.Closed.Listeners = p.join(present, added)
	added.address = p.Address
	p.Both.Advertised, p.Closed.Advertised = p.join(advertised, added)
	return nil
}

// PlanNewBroker is like PlanSecurity, but for a broker that will join the cluster. The new broker gets the listeners of an
// existing broker, but with its own host in their addresses, and with the next free port instead of each taken one. The
// parameters "config" and "addresses" describe the existing broker: its configuration, and its host names and IP addresses.
// PlanNewBroker also returns the settings that the new broker takes over.
func PlanNewBroker(config map[string]string, addresses []string, host string, authorizer bool, taken ...uint16) (SecurePlan, []Setting, error) {
	names := listenerNames{controllers: config[keyControllerNames], protocols: config[keyProtocols]}
	moved := maps.Clone(config)
	for _, key := range []string{KeyClusterTLSCert, KeyClusterTLSKey, KeyClusterTLSCA, KeyClusterTLSOptional, KeyClusterKeyFile, keyControllerNames} {
		delete(moved, key)
	}
	move, err := mover(config, addresses, host, taken)
	if err != nil {
		return SecurePlan{}, nil, err
	}
	listeners, advertised := names.configured(config)
	for key, entries := range map[string][]listenerEntry{KeyListen: listeners, KeyAdvertise: advertised} {
		var texts []string
		for _, l := range names.forClients(entries) {
			texts = append(texts, l.name+"://"+move(l.address))
		}
		moved[key] = strings.Join(texts, ",")
	}
	moved[KeyCluster] = move(cmp.Or(config[KeyCluster], Default().Cluster))
	same := moveRegistry(moved, move)
	plan, err := PlanSecurity(moved, host, authorizer, taken...)

	for _, key := range slices.Sorted(maps.Keys(config)) {
		o, ofListener := SplitOverride(key)
		security := key == keyProtocols || key == KeyAuthorizer || key == KeyOpenWithoutACL || key == KeySuperUsers || settings.IsListenerKey(key)
		if security || ofListener && settings.IsListenerKey(o.Key) {
			same = append(same, Setting{Key: key, Value: config[key]})
		}
	}
	same = append(same, Setting{Key: KeyCluster, Value: moved[KeyCluster]})
	if _, port, err := net.SplitHostPort(moved[KeyCluster]); err == nil {
		same = append(same, Setting{Key: KeyClusterAdvertise, Value: net.JoinHostPort(host, port)})
	}
	return plan, append(same, ownAdminPort(moved, taken)...), err
}

// moveRegistry gives the schema registry in a configuration the address of a new broker, and returns the settings of its port.
func moveRegistry(config map[string]string, move func(address string) string) (same []Setting) {
	switch address := protectionOf(config).RegistryPort().Address; {
	case address == "":
		return nil
	case isHTTPS(config[KeyRegistryListen]):
		config[KeyRegistryListen] = httpsScheme + move(address)
	default:
		config[KeyRegistryListen] = move(address)
	}
	for _, key := range []string{KeyRegistryListen, KeyRegistryLogin, keyRegistryClearText, keyRegistryHosts} {
		if value, set := config[key]; set {
			same = append(same, Setting{Key: key, Value: value})
		}
	}
	return same
}

// ownAdminPort returns a setting for the admin port of a new broker, if another broker has the default port. Without the
// setting, the new broker would take that port whenever it starts first.
func ownAdminPort(config map[string]string, taken []uint16) []Setting {
	host, usual, _ := SplitAddress(Default().Admin) // the default is valid
	own, _ := Ports(config)
	port, ok := freePort(usual, slices.Concat(own, taken))
	if !ok || !slices.Contains(taken, usual) {
		return nil
	}
	return []Setting{{Key: KeyAdmin, Value: net.JoinHostPort(host, strconv.Itoa(int(port)))}}
}

// protectionOf returns a configuration with the settings that decide which ports of a running broker are open.
func protectionOf(config map[string]string) Config {
	c := Config{Static: config, ClusterTLS: TLSFiles{Cert: config[KeyClusterTLSCert]}, ClusterKeyFile: config[KeyClusterKeyFile]}
	c.ClusterTLSOptional = c.Bool(KeyClusterTLSOptional, false)
	return c
}

// isLocal reports whether only programs on the broker's machine can reach an address.
func isLocal(address string) bool {
	host, _, err := SplitAddress(address)
	return err == nil && wire.IsLoopback(host)
}

// authenticates reports whether the clients of a listener need a user or a certificate.
func (n listenerNames) authenticates(listener string, config map[string]string) bool {
	protocol, _ := n.protocol(listener) // valid, since the broker runs
	switch protocol {
	case wire.ProtocolSASLSSL, wire.ProtocolSASLPlaintext:
		return true
	case wire.ProtocolSSL:
		return requiresCertificates(listener, config)
	default:
		return false
	}
}

// requiresCertificates reports whether a listener with TLS refuses clients without a certificate.
func requiresCertificates(listener string, config map[string]string) bool {
	value := config[keyClientAuth]
	for key, own := range config {
		if o, ok := SplitOverride(key); ok && strings.EqualFold(o.Listener, listener) && o.Key == keyClientAuth && o.Mechanism == "" {
			value = own
		}
	}
	return strings.EqualFold(strings.TrimSpace(value), "required")
}

// addressOf returns the address that clients of a listener connect to. If the listener has no advertised address, they connect to the given host.
func addressOf(l listenerEntry, advertised []listenerEntry, host string) string {
	if at := slices.IndexFunc(advertised, func(other listenerEntry) bool { return other.name == l.name }); at >= 0 {
		return advertised[at].address
	}
	_, port, _ := net.SplitHostPort(l.address) // valid, since the broker runs
	return net.JoinHostPort(host, port)
}

// join returns two values for the key listeners or advertised.listeners. The first has all given entries, and the second leaves out
// the listeners that are open.
func (p *SecurePlan) join(entries []listenerEntry, added ...listenerEntry) (both, closed string) {
	var all, kept []string
	for _, e := range append(slices.Clone(entries), added...) {
		text := e.name + "://" + e.address
		all = append(all, text)
		if !slices.Contains(p.Open, e.name) {
			kept = append(kept, text)
		}
	}
	return strings.Join(all, ","), strings.Join(kept, ",")
}

// configured returns all entries of listeners and of advertised.listeners, also those for controllers. Each returned
// entry has a name. A single unnamed listener for clients gets the name of the only advertised address.
func (n listenerNames) configured(config map[string]string) (listeners, advertised []listenerEntry) {
	listeners = n.allEntries(cmp.Or(config[KeyListen], Default().Listeners[0].Address))
	if config[KeyAdvertise] != "" {
		advertised = n.allEntries(config[KeyAdvertise])
	}
	unnamed := wire.DefaultListener
	if clients := n.forClients(listeners); len(clients) == 1 && len(advertised) == 1 {
		unnamed = cmp.Or(clients[0].name, advertised[0].name, unnamed)
	}
	for _, list := range [][]listenerEntry{listeners, advertised} {
		for i := range list {
			list[i].name = cmp.Or(list[i].name, unnamed)
		}
	}
	return listeners, advertised
}
