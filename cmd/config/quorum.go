package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Quorum holds the settings of Kafka's controllers. In Troupe, every broker can become the controller. So a broker takes the
// addresses of Kafka's controllers as its list of brokers to join: see cmd/node/quorum_join.go.
type Quorum struct {
	Listen    string   // host:port of this broker's controller listener, or ""
	Advertise string   // host:port of that listener for other brokers, or "" if no key sets it
	Voters    []string // host:port of each controller
	Protocol  string   // protocol of the controller listener, or ""
	AnyPort   bool     // no setting names a cluster port: the broker takes the default port, or any free port if the default is in use
}

// The configuration keys from which readQuorum takes a Quorum.
const (
	keyVoters           = "controller.quorum.voters"
	keyBootstrapServers = "controller.quorum.bootstrap.servers"
	keyControllerNames  = "controller.listener.names"
	keyProtocols        = "listener.security.protocol.map"
)

// readQuorum reads the settings of the controllers. The result has no voters if none are set.
func readQuorum(settings map[string]Setting, names listenerNames) (Quorum, error) {
	var q Quorum
	var own string // this broker's address among the voters, or ""
	list := settings[keyVoters]
	if list.Value == "" {
		list = settings[keyBootstrapServers]
	}
	for _, entry := range splitList(list.Value) {
		id, address, named := strings.Cut(entry, "@")
		if !named {
			address = entry
		}
		host, port, err := SplitAddress(address)
		if err != nil || port == 0 && !IsWildcard(host) {
			return Quorum{}, fmt.Errorf("%s: %q is not the address of a controller; write id@host:port in %s, or host:port in %s",
				list.Origin, entry, keyVoters, keyBootstrapServers)
		}
		if IsWildcard(host) { // in Kafka, a wildcard stands for a controller whose address is not known yet
			continue
		}
		if named && id == settings[KeyNodeID].Value {
			own = address
		}
		q.Voters = append(q.Voters, address)
	}
	if len(q.Voters) == 0 {
		return Quorum{}, nil
	}
	var err error
	if q.Listen, q.Protocol, err = names.controller(settings[KeyListen].Value); err != nil {
		return Quorum{}, fmt.Errorf("%s: %w", settings[KeyListen].Origin, err)
	}
	if q.Listen == "" {
		// No listener for controllers is configured, for example because --listen has replaced all listeners of the file.
		q.Listen = listenFor(own)
	}
	if q.Advertise, _, err = names.controller(settings[KeyAdvertise].Value); err != nil {
		return Quorum{}, fmt.Errorf("%s: %w", settings[KeyAdvertise].Origin, err)
	}
	if q.Advertise == "" || strings.HasPrefix(q.Advertise, ":") {
		q.Advertise = own
	}
	return q, nil
}

// listenFor returns the address on which a broker must listen, so that other brokers can reach it at the given address.
func listenFor(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || wire.IsLoopback(host) {
		return address
	}
	return ":" + port
}

// controller returns the address and protocol of the first listener for controllers, or "" if there is none.
func (n listenerNames) controller(value string) (address, protocol string, err error) {
	for _, entry := range splitList(value) {
		name, address, named := strings.Cut(entry, "://")
		if !named || !n.isController(name) {
			continue
		}
		protocol, mapped := n.mapped(name)
		if !mapped {
			protocol = strings.ToUpper(name)
		}
		_, _, err := SplitAddress(address)
		return address, protocol, err
	}
	return "", "", nil
}

// The list secured has the protocols of Kafka's listeners with encryption or authentication.
var secured = []string{"SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// IsSecured reports whether the controller listener is configured for encryption or authentication.
func (q Quorum) IsSecured() bool { return slices.Contains(secured, q.Protocol) }

// JoiningBy returns the configuration with the addresses of Kafka's controllers in the list of brokers to join. Unless --cluster is set,
// the controller listener becomes the cluster port. If there is no controller listener, the cluster port is the default one.
func (c Config) JoiningBy(q Quorum) Config {
	c.Quorum = q
	if !slices.Equal(q.Voters, []string{q.Advertise}) { // a single controller has no other broker to join
		c.Join = slices.Concat(c.Join, q.Voters)
	}
	if _, configured := c.Static[KeyCluster]; configured {
		// The controller listener becomes a second cluster port, unless its address overlaps with the address of --cluster.
		if overlaps(c.Cluster, q.Listen) {
			c.Quorum.Listen = ""
		}
		return c
	}
	inside := c.insideListener()
	if q.Listen != "" {
		c.Cluster, c.Quorum.Listen = q.Listen, ""
	} else { // without a controller listener, use the host at which Kafka's brokers reached each other
		host, _, _ := SplitAddress(inside.Address) // valid, since Load has checked it
		_, port, _ := SplitAddress(Default().Cluster)
		c.Cluster, c.Quorum.AnyPort = net.JoinHostPort(host, strconv.Itoa(int(port))), true
	}
	if c.ClusterAdvertise == "" {
		c.ClusterAdvertise = q.Advertise
	}
	listen, _, _ := SplitAddress(c.Cluster)
	if host, _, err := SplitAddress(inside.Advertise); c.ClusterAdvertise == "" && IsWildcard(listen) && err == nil && !wire.IsLoopback(host) {
		c.ClusterAdvertise = net.JoinHostPort(host, "0")
	}
	return c
}

// insideListener returns the listener by which the brokers of a Kafka cluster reach each other.
func (c Config) insideListener() Listener {
	for _, l := range c.Listeners {
		if strings.EqualFold(l.Name, c.Static[keyInsideListener]) {
			return l
		}
	}
	return c.Listeners[c.MainListener()]
}
