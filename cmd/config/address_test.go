package config

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestGossipAnnouncesNoLoopbackAddressForNameOfMachine(t *testing.T) {
	addresses := func(list string) (ips []netip.Addr, interfaces []net.Addr) {
		for text := range strings.FieldsSeq(list) {
			ip := netip.MustParseAddr(text)
			ips, interfaces = append(ips, ip), append(interfaces, &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(8, ip.BitLen())})
		}
		return ips, interfaces
	}
	const usual = "127.0.0.1 fd00::1 10.0.0.1"
	for _, c := range []struct{ host, resolved, bound, local, want string }{
		{"host1", "127.0.1.1", "::", usual, "10.0.0.1"},
		{"host1", "127.0.1.1", "10.0.0.2", usual, "10.0.0.2"},
		{"host1", "127.0.1.1 fe80::1 fd00::9 10.0.0.9", "::", usual, "10.0.0.9"},
		{"host1", "127.0.1.1", "127.0.1.1", usual, "127.0.1.1"},
		{"host1", "127.0.1.1", "::", "127.0.0.1", "127.0.0.1"},
		{"host1", "", "::", "127.0.0.1 fe80::1 fd00::1", "fd00::1"},
		{"proxy", "10.0.0.9", "127.0.0.1", usual, "10.0.0.9"},
		{"localhost", "::1 127.0.0.1", "::", usual, "127.0.0.1"},
	} {
		resolved, _ := addresses(c.resolved)
		_, local := addresses(c.local)
		if got := AnnouncedAddress(c.host, resolved, netip.MustParseAddr(c.bound), local); got.String() != c.want {
			t.Errorf("announced address for %+v = %s", c, got)
		}
	}
}

func TestAddressBehindNamesIsEmptyUnlessClientsNeedDNS(t *testing.T) {
	local := []net.Addr{&net.IPNet{IP: net.IPv4(10, 0, 0, 7), Mask: net.CIDRMask(24, 32)}}
	for _, c := range []struct{ first, second, bound, want string }{
		{"localhost", "192.0.2.1", "0.0.0.0", ""},
		{"2001:db8::1", "127.0.0.1", "::", ""},
		{"localhost", "broker-1", "0.0.0.0", "10.0.0.7"},
		{"broker-1", "192.0.2.1", "::", "10.0.0.7"},
		{"broker-1", "broker-1", "10.0.1.8", "10.0.1.8"},
	} {
		endpoints := []wire.Endpoint{{Host: c.first}, {Host: c.second}}
		if got := AddressBehindNames(endpoints, netip.MustParseAddr(c.bound), local); got != c.want {
			t.Errorf("address behind the names for %+v = %q", c, got)
		}
	}
}
