package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// IsImage reports whether an environment is that of the container image. The Helm chart sets the variable to "".
func IsImage(environ []string) bool {
	_, found := lookupVariable(environ, imageRootVariable)
	return found
}

// InsideAddress returns the address at which a client in the broker's own container reaches the cluster. The client learns the
// addresses of the other brokers for the same listener. So a listener for the published ports of the host is the last choice.
func (c Config) InsideAddress(encrypts, logsIn bool) string {
	forBrokers := strings.ToUpper(cmp.Or(c.Static[keyInsideListener], wire.DefaultListener))
	rank := func(l Listener) int {
		advertised, _, _ := SplitAddress(l.Advertise) // "" if the listener advertises its own address
		fits := (l.TLS != nil) == encrypts && (l.SASL != nil) == logsIn
		rank := 0
		for _, good := range []bool{fits, !wire.IsLoopback(advertised), l.Name == forBrokers} { // the most important first
			rank *= 2
			if good {
				rank++
			}
		}
		return rank
	}
	best := slices.MaxFunc(c.Listeners, func(a, b Listener) int { return rank(a) - rank(b) })
	host, port, _ := SplitAddress(best.Address) // Load has validated it
	if name, published, _ := SplitAddress(best.Advertise); best.TLS != nil && name != "" {
		host = name // the certificate has this name
		if !wire.IsLoopback(name) {
			port = cmp.Or(published, port)
		}
	}
	if IsWildcard(host) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
