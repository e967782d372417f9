package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
)

// Ports returns the ports that a broker with the given static configuration listens on or advertises. It also
// reports whether the broker listens on all addresses of its machine.
func Ports(config map[string]string) (ports []uint16, everywhere bool) {
	names := listenerNames{controllers: config[keyControllerNames], protocols: config[keyProtocols]}
	addresses := []string{cmp.Or(config[KeyCluster], Default().Cluster), adminAddress(cmp.Or(config[KeyAdmin], Default().Admin))}
	addresses = append(addresses, protectionOf(config).RegistryPort().Address)
	listeners, advertised := names.configured(config)
	for _, l := range slices.Concat(listeners, advertised) {
		addresses = append(addresses, l.address)
	}
	for _, address := range addresses {
		if host, port, err := SplitAddress(address); err == nil && port != 0 {
			ports, everywhere = append(ports, port), everywhere || IsWildcard(host)
		}
	}
	return ports, everywhere
}

// freePort returns the first port above the given one that is not taken. It returns false if there is none.
func freePort(port uint16, taken []uint16) (uint16, bool) {
	for port++; port != 0 && slices.Contains(taken, port); { // 0 follows 65535
		port++
	}
	return port, port != 0
}

// mover returns a function that turns an address of an existing broker into that of a new one. See PlanNewBroker for the
// parameters. A taken port gets the same replacement in all addresses.
func mover(config map[string]string, addresses []string, host string, taken []uint16) (func(string) string, error) {
	own, _ := Ports(config)
	used, replaced := slices.Concat(own, taken), make(map[uint16]uint16)
	for _, port := range own {
		if replaced[port] != 0 || !slices.Contains(taken, port) {
			continue
		}
		free, ok := freePort(port, used)
		if !ok {
			return nil, fmt.Errorf("another broker on %s has port %d, and no port above it is free: choose another host", host, port)
		}
		replaced[port], used = free, append(used, free)
	}
	return func(address string) string {
		at, port, err := SplitAddress(address)
		if err != nil {
			return address
		}
		if slices.Contains(addresses, at) {
			at = host
		}
		return net.JoinHostPort(at, strconv.Itoa(int(cmp.Or(replaced[port], port))))
	}, nil
}
