package web

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// AllowsHost reports whether a port accepts a request for a host: localhost, an IP address or an allowed name. This prevents DNS
// rebinding, in which another site points its own name at the port. Without a list, a port that is not on loopback accepts all names.
func AllowsHost(host string, allowed []string, loopback bool) bool {
	name := hostName(host)
	listed := slices.ContainsFunc(allowed, func(host string) bool { return hostName(host) == name })
	return listed || isLocalName(name) || len(allowed) == 0 && !loopback
}

// hostPattern matches host names, also those of containers, which may contain _.
var hostPattern = regexp.MustCompile(`^[a-z0-9_-]+(\.[a-z0-9_-]+)*$`)

// ValidateHost returns an error unless a text can be an allowed name for AllowsHost.
func ValidateHost(host string) error {
	if name := hostName(host); !isLocalName(name) && !hostPattern.MatchString(name) || strings.Contains(host, "/") {
		return fmt.Errorf("%q is not a host name; write each name in full and without a scheme, as in console.example.com", host)
	}
	return nil
}

// hostName returns the name in a host or host:port, in the form in which names are compared.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.ToLower(strings.Trim(host, "[]")), ".")
}

// isLocalName reports whether a host is an IP address, or a name that browsers resolve without a name server. No other site
// can have such a host.
func isLocalName(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil || name == "localhost" || strings.HasSuffix(name, ".localhost")
}
