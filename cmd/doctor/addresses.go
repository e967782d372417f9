package doctor

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// checkAddress returns a finding if clients cannot use the address that a broker advertises.
func checkAddress(b *Broker, c *Cluster) []Finding {
	problem := addressProblem(b, c.Remote)
	if problem == "" || isPublished(b, c) {
		return nil
	}
	f := Finding{
		Subject: b.name(), Problem: "the broker advertises " + joinAddress(b.Host, b.Port) + " to clients, but " + problem,
		Mend: "advertised.listeners=" + mendedListeners(b), Where: "configuration of " + b.name() + ", then restart it",
	}
	other := slices.IndexFunc(b.Endpoints, func(e wire.Endpoint) bool { return !wire.IsLoopback(e.Host) })
	if c.Remote && wire.IsLoopback(b.Host) && other >= 0 { // the broker is right, and the client has chosen the wrong listener
		f.Mend = "bootstrap.servers=" + joinAddress(b.Endpoints[other].Host, b.Endpoints[other].Port)
		f.Where = "configuration of clients on other machines or in other containers, for the listener " + b.Endpoints[other].Listener
	}
	return []Finding{f}
}

// isPublished reports whether the address of a broker can be a port that its container publishes on the host. A client in a
// container cannot check such an address. But two brokers cannot publish the same port.
func isPublished(b *Broker, c *Cluster) bool {
	shared := slices.ContainsFunc(c.Brokers, func(other Broker) bool {
		return other.ID != b.ID && other.Online && other.Host == b.Host && other.Port == b.Port
	})
	return c.InContainer && !c.Remote && wire.IsLoopback(b.Host) && !shared
}

// addressProblem returns why clients cannot use the address that a broker advertises, or "".
func addressProblem(b *Broker, remote bool) string {
	ip := net.ParseIP(b.Host)
	switch {
	case ip != nil && ip.IsUnspecified():
		return "this is not the address of a machine"
	case remote && wire.IsLoopback(b.Host):
		return "each client would look for the broker on its own machine"
	case b.Resolve != nil:
		return "this machine cannot find the host: " + b.Resolve.Error()
	case b.Connect != nil:
		return "this machine cannot connect to it: " + b.Connect.Error()
	case b.Other != "":
		return "another server answers there: " + b.Other
	}
	return ""
}

// mendedListeners returns a value of advertised.listeners with another host in the wrong address. It keeps the names of the listeners
// and all other addresses, because other clients use them.
func mendedListeners(b *Broker) string {
	host := b.Machine
	if host == "" || host == b.Host {
		host = "HOST"
	}
	if len(b.Endpoints) == 0 {
		return wire.DefaultListener + "://" + joinAddress(host, b.Port)
	}
	entries := make([]string, len(b.Endpoints))
	for i, e := range b.Endpoints {
		if e.Host == b.Host && e.Port == b.Port {
			e.Host = host
		}
		entries[i] = e.Listener + "://" + joinAddress(e.Host, e.Port)
	}
	return strings.Join(entries, ",")
}

func joinAddress(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
