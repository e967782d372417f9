package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// A broker may have several listeners for clients, as in Kafka. Each listener has a name. For each broker, a client learns only
// one address: that of the listener with the same name as the listener to which the client has connected. The keys are:
//
//	listeners                        NAME://host:port, ...   where the broker listens
//	advertised.listeners             NAME://host:port, ...   where clients connect to, if it differs
//	listener.security.protocol.map   NAME:PROTOCOL, ...      encryption and authentication
//
// quorum.go reads the listeners for controllers.

// Listener is a port for clients.
type Listener struct {
	Name      string // in upper case; the brokers of a cluster should have listeners with the same names
	Protocol  wire.SecurityProtocol
	Address   string // host:port to listen on; port 0 stands for any free port
	Advertise string // host:port that clients connect to; port 0 stands for the port of Address; if Advertise is "", host and port are derived from Address

	TLS  *certs.Config // nil for the protocols PLAINTEXT and SASL_PLAINTEXT
	SASL *SASL         // nil for the protocols PLAINTEXT and SSL

	MaxConnections int   // listener.name.NAME.max.connections; 0: only the limit of the broker
	CreationRate   int64 // listener.name.NAME.max.connection.creation.rate: new connections per second; 0: only the limit of the broker
}

// ListenAt returns a single listener without encryption and authentication.
func ListenAt(address string) []Listener {
	return []Listener{{Name: wire.DefaultListener, Protocol: plaintext, Address: address}}
}

const plaintext = wire.ProtocolPlaintext

// protocols are the protocols of listeners. listenerNames.protocol looks for them, in this order, at the start of a name.
var protocols = []wire.SecurityProtocol{wire.ProtocolSASLSSL, wire.ProtocolSASLPlaintext, wire.ProtocolSSL, plaintext}

// MainListener returns the index of the listener for programs that know only one address for each broker. These are
// scripts that read the first line of output, and brokers of older versions, which pass the address on to their
// clients.
func (c Config) MainListener() int {
	if i := slices.IndexFunc(c.Listeners, func(l Listener) bool { return l.Name == wire.DefaultListener }); i >= 0 {
		return i
	}
	return max(0, slices.IndexFunc(c.Listeners, func(l Listener) bool { return l.Protocol == plaintext }))
}

// listenerNames holds the settings that say what a listener's name stands for. The name is the part in front of ://.
type listenerNames struct {
	controllers string // controller.listener.names
	protocols   string // listener.security.protocol.map
}

// listenerEntry is one entry of listeners or advertised.listeners.
type listenerEntry struct {
	name    string // in upper case, or "" if the entry has none
	address string
}

// entries parses the value of the key "listeners" or "advertised.listeners", and returns the entries for clients.
func (n listenerNames) entries(value string) []listenerEntry {
	return n.forClients(n.allEntries(value))
}

// forClients returns the entries that are not for controllers.
func (n listenerNames) forClients(entries []listenerEntry) []listenerEntry {
	return slices.DeleteFunc(slices.Clone(entries), func(e listenerEntry) bool { return e.name != "" && n.isController(e.name) })
}

// allEntries returns the entries for clients and for controllers.
func (n listenerNames) allEntries(value string) []listenerEntry {
	var list []listenerEntry
	for entry := range strings.SplitSeq(value, ",") {
		name, address, named := strings.Cut(strings.TrimSpace(entry), "://")
		if !named {
			list = append(list, listenerEntry{address: name})
			continue
		}
		name = strings.ToUpper(strings.TrimSpace(name))
		if _, mapped := n.mapped(name); !mapped && !n.isController(name) && slices.Contains([]string{"HTTP", "TCP", "KAFKA"}, name) {
			name = "" // users copy addresses with these schemes, which do not ask for encryption
		}
		list = append(list, listenerEntry{name, strings.TrimRight(address, "/")})
	}
	return list
}

// only returns the address in a value that must have a single entry, without encryption.
func (n listenerNames) only(value string) (string, error) {
	entries := n.entries(value)
	if len(entries) != 1 {
		return "", fmt.Errorf("%q is not one address; write host:port, as in 127.0.0.1:9092", value)
	}
	if protocol, err := n.protocol(entries[0].name); err != nil || protocol != plaintext {
		return "", fmt.Errorf("%q: this port does not support the protocol %s; write only %s",
			value, entries[0].name, entries[0].address)
	}
	return entries[0].address, nil
}

func (n listenerNames) isController(name string) bool {
	for controller := range strings.SplitSeq(n.controllers, ",") {
		if strings.EqualFold(strings.TrimSpace(controller), name) {
			return true
		}
	}
	return false
}

// mapped returns the protocol of a listener in listener.security.protocol.map, or false if the listener has no entry there.
func (n listenerNames) mapped(name string) (protocol string, ok bool) {
	for entry := range strings.SplitSeq(n.protocols, ",") {
		listener, protocol, _ := strings.Cut(entry, ":")
		if strings.EqualFold(strings.TrimSpace(listener), name) {
			return strings.ToUpper(strings.TrimSpace(protocol)), true
		}
	}
	return "", false
}

// protocol returns the protocol of a listener. Without an entry in the map, the name of the listener must begin with
// its protocol, as in PLAINTEXT_HOST. A listener without a name has no encryption.
func (n listenerNames) protocol(name string) (wire.SecurityProtocol, error) {
	protocol, mapped := n.mapped(name)
	switch {
	case name == "":
		return plaintext, nil
	case mapped && slices.Contains(protocols, wire.SecurityProtocol(protocol)):
		return wire.SecurityProtocol(protocol), nil
	case mapped:
		return "", fmt.Errorf("%s gives listener %s the protocol %q; write PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", keyProtocols, name, protocol)
	}
	for _, p := range protocols {
		rest, found := strings.CutPrefix(name, string(p))
		secured := strings.Contains(rest, "SSL") || strings.Contains(rest, "TLS") || strings.Contains(rest, "SASL")
		if found && !secured && (rest == "" || strings.ContainsAny(rest[:1], "_-.")) {
			return p, nil
		}
	}
	return "", fmt.Errorf("listener %s has no protocol; add %s:PLAINTEXT to %s, or SSL, SASL_PLAINTEXT or SASL_SSL instead of PLAINTEXT",
		name, name, keyProtocols)
}

// readListeners returns the listeners for clients.
func (r reader) readListeners(settings map[string]Setting) ([]Listener, error) {
	names := r.names
	listen, advertise := settings[KeyListen], settings[KeyAdvertise]
	if listen.Origin == "" {
		listen.Origin = KeyListen
	}
	if _, set := settings[KeyListen]; !set {
		listen.Value = Default().Listeners[0].Address
	}
	var advertised []listenerEntry
	if advertise.Value != "" {
		advertised = names.entries(advertise.Value)
	}
	listeners, err := names.parseListeners(listen.Value, advertised)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", listen.Origin, err)
	}
	if err := names.advertise(listeners, advertised); err != nil {
		return nil, fmt.Errorf("%s: %w", cmp.Or(advertise.Origin, KeyAdvertise), err)
	}
	for i := range listeners {
		listeners[i].limit(settings)
		if err := r.secure(&listeners[i], settings); err != nil {
			return nil, fmt.Errorf("listener %s: %w", listeners[i].Name, err)
		}
	}
	return listeners, nil
}

// parseListeners parses the value of the key "listeners". A single listener without a name gets the name of the only
// advertised address.
func (n listenerNames) parseListeners(value string, advertised []listenerEntry) ([]Listener, error) {
	entries := n.entries(value)
	if len(entries) == 0 {
		return nil, fmt.Errorf("%q is for controllers only, but every Troupe broker serves clients and can become the controller: "+
			"do not start Troupe with this configuration, or add an address for clients with --listen host:port", value)
	}
	if len(entries) == 1 && len(advertised) == 1 {
		entries[0].name = cmp.Or(entries[0].name, advertised[0].name)
	}
	listeners := make([]Listener, 0, len(entries))
	for _, entry := range entries {
		l := Listener{Name: cmp.Or(entry.name, wire.DefaultListener)}
		var err error
		if l.Protocol, err = n.protocol(entry.name); err != nil {
			return nil, err
		}
		if l.Address, err = joinAddress(entry.address); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(listeners, func(other Listener) bool { return other.Name == l.Name }) {
			return nil, fmt.Errorf("two listeners have the name %s; give each a name of its own, "+
				"as in PLAINTEXT://0.0.0.0:9092,PLAINTEXT_OUTSIDE://0.0.0.0:9093", l.Name)
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

// advertise gives each listener its entry of advertised.listeners.
func (n listenerNames) advertise(listeners []Listener, advertised []listenerEntry) error {
	for _, entry := range advertised {
		name := cmp.Or(entry.name, wire.DefaultListener)
		i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == name })
		if len(listeners) == 1 && len(advertised) == 1 {
			if protocol, err := n.protocol(entry.name); err == nil && (entry.name == "" || protocol == listeners[0].Protocol) {
				i = 0 // there is no other listener that the entry could mean
			}
		}
		if i < 0 {
			var known []string
			for _, l := range listeners {
				known = append(known, l.Name)
			}
			return fmt.Errorf("%s://%s is advertised, but there is no listener %s; the listeners are %s", name, entry.address, name, strings.Join(known, ", "))
		}
		if listeners[i].Advertise != "" {
			return fmt.Errorf("listener %s has two advertised addresses; write one", name)
		}
		var err error
		if listeners[i].Advertise, err = parseAdvertised(entry.address); err != nil {
			return err
		}
	}
	return nil
}
