package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// parseAddress parses the address of a port that is not for clients: host:port, :port, [v6]:port, or PLAINTEXT://host:port. An
// empty host means all interfaces.
func parseAddress(value string, names listenerNames) (string, error) {
	address, err := names.only(value)
	if err != nil {
		return "", err
	}
	return joinAddress(address)
}

// parseAdvertised parses an address that clients or other brokers connect to: a host, or host:port. Port 0, or no port, stands
// for the port of the listener.
func parseAdvertised(address string) (string, error) {
	if ip, err := netip.ParseAddr(address); err == nil {
		return net.JoinHostPort(ip.String(), "0"), wildcardError(ip.String(), address)
	}
	if !strings.Contains(address, ":") {
		address += ":0"
	}
	host, _, err := SplitAddress(address)
	if err != nil {
		return "", err
	}
	if err := wildcardError(host, address); err != nil {
		return "", err
	}
	return joinAddress(address)
}

// wildcardError returns an error if a host is a wildcard. Clients and other brokers cannot connect to a wildcard.
func wildcardError(host, address string) error {
	if IsWildcard(host) {
		return fmt.Errorf("%q is not an address that other machines can connect to; "+
			"write the host by which they reach this machine, as in broker1.example.com", address)
	}
	return nil
}

// joinAddress returns an address in its usual form, or an error if the text is not an address.
func joinAddress(address string) (string, error) {
	host, port, err := SplitAddress(address)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port))), nil
}

// SplitAddress splits host:port. The error says how to write a valid address.
func SplitAddress(address string) (host string, port uint16, err error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not an address; write host:port, as in 127.0.0.1:9092 (port 0 stands for any free port)", address)
	}
	n, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q in %q is not a port; write a number from 0 to 65535 (0 stands for any free port)", portText, address)
	}
	if strings.ContainsAny(host, " \t/,") {
		return "", 0, fmt.Errorf("%q in %q is not a host; write a name or an IP address, as in 127.0.0.1:9092", host, address)
	}
	return host, uint16(n), nil
}

// IsWildcard reports whether host stands for every interface of the machine.
func IsWildcard(host string) bool {
	if host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

// overlaps reports whether two addresses (host:port) cannot both be bound. A host name overlaps only with itself and with
// wildcards.
func overlaps(a, b string) bool {
	hostA, portA, errA := SplitAddress(a)
	hostB, portB, errB := SplitAddress(b)
	if errA != nil || errB != nil || portA != portB || portA == 0 {
		return false
	}
	return hostA == hostB || includes(hostA, hostB) || includes(hostB, hostA)
}

// includes reports whether a host is a wildcard that includes another host. 0.0.0.0 stands for all IPv4 addresses, :: and ""
// for all addresses.
func includes(wildcard, host string) bool {
	if !IsWildcard(wildcard) {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return wildcard != "0.0.0.0" || err != nil || ip.Unmap().Is4() || host == ""
}

// ReachableAddress returns the address at which other machines can reach a socket:
//
//   - the parameter "advertise", if it is not "". If its port is 0, the result has the port of the socket.
//   - otherwise the host in the parameter "listen", with the port of the socket. Other machines cannot connect to a wildcard. So for a
//     wildcard, the result has the machine's first address that is not loopback.
//
// The parameter "socket" is the bound address. The function interfaces is net.InterfaceAddrs, except in tests.
func ReachableAddress(listen, advertise string, socket net.Addr, interfaces func() ([]net.Addr, error)) (host string, port int32, err error) {
	boundTo, err := netip.ParseAddrPort(socket.String())
	if err != nil {
		return "", 0, fmt.Errorf("listener address %q: %w", socket, err)
	}
	port = int32(boundTo.Port())
	if advertise != "" {
		host, given, err := SplitAddress(advertise)
		if given != 0 {
			port = int32(given)
		}
		return host, port, err
	}
	if host, _, err = SplitAddress(listen); err != nil || !IsWildcard(host) {
		return host, port, err
	}
	addresses, err := interfaces()
	if err != nil {
		return "", 0, fmt.Errorf("find an address to advertise: %w; "+
			"set one with --advertise for clients, or with --cluster-advertise for other brokers", err)
	}
	return machineAddress(addresses).String(), port, nil
}

// machineAddress returns the first address that another machine could connect to, or 127.0.0.1 if there is none. It
// prefers IPv4.
func machineAddress(addresses []net.Addr) netip.Addr {
	var ips []netip.Addr
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil {
			ips = append(ips, prefix.Addr())
		}
	}
	if ip, found := firstAddress(ips, netip.Addr.IsGlobalUnicast); found {
		return ip
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// firstAddress returns the first suitable IPv4 address, or else the first suitable IPv6 address.
func firstAddress(ips []netip.Addr, suitable func(netip.Addr) bool) (first netip.Addr, found bool) {
	for _, ip := range ips {
		if ip = ip.Unmap(); suitable(ip) && (!found || ip.Is4() && !first.Is4()) {
			first, found = ip, true
		}
	}
	return first, found
}

// AddressBehindNames returns the IP address by which the cluster notices that the advertised host names of a broker must
// resolve to something new. That is the address to which the port for clients is bound, or else an address of the machine.
// The result is "" if clients need no DNS to connect to the endpoints.
func AddressBehindNames(endpoints []wire.Endpoint, bound netip.Addr, local []net.Addr) string {
	needsDNS := func(e wire.Endpoint) bool {
		_, err := netip.ParseAddr(e.Host)
		return err != nil && !wire.IsLoopback(e.Host)
	}
	switch {
	case !slices.ContainsFunc(endpoints, needsDNS):
		return ""
	case bound.IsValid() && !bound.Unmap().IsUnspecified():
		return bound.Unmap().String()
	}
	return machineAddress(local).String()
}

// AnnouncedAddress returns the IP address that gossip announces for the advertised host name. The other parameters are
// the addresses of this name, the address to which the cluster port is bound, and the addresses of the machine.
//
// On Debian, a machine resolves its own name to 127.0.1.1. Other machines would take that address for themselves.
func AnnouncedAddress(host string, resolved []netip.Addr, bound netip.Addr, local []net.Addr) netip.Addr {
	suitable := netip.Addr.IsGlobalUnicast
	if wire.IsLoopback(host) {
		suitable = netip.Addr.IsLoopback
	}
	ip, found := firstAddress(resolved, suitable)
	switch bound = bound.Unmap(); {
	case bound.IsLoopback() && slices.ContainsFunc(resolved, func(r netip.Addr) bool { return r.Unmap() == bound }):
		return bound
	case found:
		return ip
	case bound.IsValid() && !bound.IsUnspecified():
		return bound
	}
	return machineAddress(local)
}
