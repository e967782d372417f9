package metadata

import (
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// maxEndpoints limits the listeners of a broker, since every broker keeps all registrations in memory.
const maxEndpoints = 64

// validateEndpoints returns an error unless the endpoints of a broker are valid and sorted by the names of their listeners.
func validateEndpoints(endpoints []wire.Endpoint) error {
	if len(endpoints) > maxEndpoints {
		return wire.Errorf(wire.InvalidRegistration, "a broker has at most %[2]d listeners, not %[1]d", len(endpoints), maxEndpoints)
	}
	for i, e := range endpoints {
		switch {
		case e.Listener == "" || len(e.Listener) > maxAddressLength || len(e.Protocol) > maxAddressLength:
			return wire.Errorf(wire.InvalidRegistration, "%.300q with the protocol %.300q is not a valid listener", e.Listener, e.Protocol)
		case e.Host == "" || len(e.Host) > maxAddressLength || e.Port < 1 || e.Port > 65535:
			return wire.Errorf(wire.InvalidRegistration, "%.300q port %d is not a valid address for clients", e.Host, e.Port)
		case i > 0 && endpoints[i-1].Listener >= e.Listener:
			return wire.Errorf(wire.InvalidRegistration, "the listeners of a broker are not sorted, or two have the name %.300q", e.Listener)
		}
	}
	return nil
}

// Brokers implements wire.View.
//
// Old versions of Troupe support only one listener, and their brokers register no endpoints. The address of such a broker counts
// for every listener of the cluster that has the protocol PLAINTEXT. So clients of all these listeners reach the broker during a
// rolling upgrade.
func (img *Image) Brokers() []wire.Broker {
	list := make([]wire.Broker, len(img.brokers))
	older := false // a broker has registered no endpoints
	for i, b := range img.brokers {
		list[i] = wire.Broker{ID: b.ID, Host: b.Host, Port: b.Port, Rack: b.Rack, Fenced: b.Fenced, Endpoints: b.Endpoints}
		older = older || len(b.Endpoints) == 0
	}
	if !older {
		return list
	}
	var plain []string // names of the listeners with the protocol PLAINTEXT
	for _, b := range img.brokers {
		for _, e := range b.Endpoints {
			if e.Protocol == wire.ProtocolPlaintext && !slices.Contains(plain, e.Listener) {
				plain = append(plain, e.Listener)
			}
		}
	}
	slices.Sort(plain)
	for i := range list {
		if b := &list[i]; len(b.Endpoints) == 0 {
			for _, name := range plain {
				b.Endpoints = append(b.Endpoints, wire.Endpoint{Listener: name, Protocol: wire.ProtocolPlaintext, Host: b.Host, Port: b.Port})
			}
		}
	}
	return list
}

// HasListener reports whether clients of a listener can connect to the broker. For a broker that has registered no endpoints, the result
// is true.
func (r *Registration) HasListener(name string) bool {
	return len(r.Endpoints) == 0 || slices.ContainsFunc(r.Endpoints, func(e wire.Endpoint) bool { return e.Listener == name })
}

// CompleteRegistration adds the fields that a broker's registration lacks because an older controller did not store them. The
// broker sends the command once the controller runs a newer version of Troupe. The reply is an error or nil.
type CompleteRegistration struct {
	Broker          wire.BrokerID
	Incarnation     wire.Incarnation
	MetadataVersion uint16
	Endpoints       []wire.Endpoint
	SchemaRegistry  bool // stored only once the upgrade is finished
}

// Incomplete reports whether the controller has stored only a part of the registration that the broker sent. It also
// returns the command that adds the rest.
func (r *Registration) Incomplete(sent *RegisterBroker) (CompleteRegistration, bool) {
	missing := r.MetadataVersion != sent.MetadataVersion || !slices.Equal(r.Endpoints, sent.Endpoints)
	return CompleteRegistration{
		Broker: r.ID, Incarnation: r.Incarnation, MetadataVersion: sent.MetadataVersion, Endpoints: sent.Endpoints, SchemaRegistry: sent.SchemaRegistry,
	}, missing
}

// Decide implements Command.
func (c CompleteRegistration) Decide(img *Image, _ Env) Decision {
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err == nil {
		err = validateEndpoints(c.Endpoints)
	}
	if err != nil {
		return refused(err)
	}
	records := img.noteRegistryPort(b.ID, c.SchemaRegistry)
	if b.MetadataVersion == c.MetadataVersion && slices.Equal(b.Endpoints, c.Endpoints) {
		return Decision{Records: records}
	}
	return Decision{Records: append(records, &BrokerChanged{
		Broker: b.ID, Epoch: b.Epoch, Fenced: b.Fenced, ShuttingDown: b.ShuttingDown, Draining: b.Draining,
		MetadataVersion: c.MetadataVersion, Endpoints: slices.Clone(c.Endpoints),
	})}
}

func (CompleteRegistration) commandKind() CommandKind { return CommandCompleteRegistration }

func (c *CompleteRegistration) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	number(f, &c.MetadataVersion)
	list(f, &c.Endpoints, endpoint)
	if f.includes(c.SchemaRegistry) {
		f.bool(&c.SchemaRegistry)
	}
}

// versionAndEndpoints writes or reads the last fields of a registration. It writes only those that have a value.
func (f *codec) versionAndEndpoints(version *uint16, endpoints *[]wire.Endpoint) {
	if f.includes(*version != 0 || len(*endpoints) > 0) {
		number(f, version)
	}
	if f.includes(len(*endpoints) > 0) {
		list(f, endpoints, endpoint)
	}
}

func endpoint(e *wire.Endpoint, f *codec) {
	text(f, &e.Listener)
	text(f, &e.Protocol)
	text(f, &e.Host)
	number(f, &e.Port)
}

// SortEndpoints sorts the endpoints of a broker by listener. A registration must have them in this order.
func SortEndpoints(endpoints []wire.Endpoint) {
	slices.SortFunc(endpoints, func(a, b wire.Endpoint) int { return strings.Compare(a.Listener, b.Listener) })
}
