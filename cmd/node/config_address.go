package node

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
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
	host, _, err := splitAddress(address)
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
	if isWildcard(host) {
		return fmt.Errorf("%q is not an address that other machines can connect to; "+
			"write the host by which they reach this machine, as in broker1.example.com", address)
	}
	return nil
}

// joinAddress returns an address in its usual form, or an error if the text is not an address.
func joinAddress(address string) (string, error) {
	host, port, err := splitAddress(address)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port))), nil
}

func splitAddress(address string) (host string, port uint16, err error) {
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

// isWildcard reports whether host stands for every interface of the machine.
func isWildcard(host string) bool {
	if host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

// overlaps reports whether two addresses (host:port) cannot both be bound. A host name overlaps only with itself and with
// wildcards.
func overlaps(a, b string) bool {
	hostA, portA, errA := splitAddress(a)
	hostB, portB, errB := splitAddress(b)
	if errA != nil || errB != nil || portA != portB || portA == 0 {
		return false
	}
	return hostA == hostB || includes(hostA, hostB) || includes(hostB, hostA)
}

// includes reports whether a host is a wildcard that includes another host. 0.0.0.0 stands for all IPv4 addresses, :: and ""
// for all addresses.
func includes(wildcard, host string) bool {
	if !isWildcard(wildcard) {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return wildcard != "0.0.0.0" || err != nil || ip.Unmap().Is4() || host == ""
}

// reachableAddress returns the address at which other machines can reach a socket:
//
//   - the parameter "advertise", if it is not "". If its port is 0, the result has the port of the socket.
//   - otherwise the host in the parameter "listen", with the port of the socket. Other machines cannot connect to a wildcard. So for a
//     wildcard, the result has the machine's first IPv4 address that is not loopback.
//
// The parameter "socket" is the bound address. The function interfaces is net.InterfaceAddrs, except in tests.
func reachableAddress(listen, advertise string, socket net.Addr, interfaces func() ([]net.Addr, error)) (host string, port int32, err error) {
	boundTo, err := netip.ParseAddrPort(socket.String())
	if err != nil {
		return "", 0, fmt.Errorf("listener address %q: %w", socket, err)
	}
	port = int32(boundTo.Port())
	if advertise != "" {
		host, given, err := splitAddress(advertise)
		if given != 0 {
			port = int32(given)
		}
		return host, port, err
	}
	if host, _, err = splitAddress(listen); err != nil || !isWildcard(host) {
		return host, port, err
	}
	addresses, err := interfaces()
	if err != nil {
		return "", 0, fmt.Errorf("find an address to advertise: %w; "+
			"set one with --advertise for clients, or with --cluster-advertise for other brokers", err)
	}
	return firstIPv4(addresses), port, nil
}

// firstIPv4 returns the first address that another machine could connect to, or 127.0.0.1 if there is none.
func firstIPv4(addresses []net.Addr) string {
	for _, address := range addresses {
		prefix, err := netip.ParsePrefix(address.String())
		if err != nil {
			continue
		}
		if ip := prefix.Addr().Unmap(); ip.Is4() && ip.IsGlobalUnicast() {
			return ip.String()
		}
	}
	return "127.0.0.1"
}
