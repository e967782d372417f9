package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// clientLimits has Kafka's limits for the connections of all listeners, except max.connections. The type openLimit applies
// max.connections. That limit also depends on the number of files that the process may open (descriptors.go).
type clientLimits struct {
	mu        sync.Mutex
	perHost   int            // max.connections.per.ip
	overrides string         // max.connections.per.ip.overrides
	of        map[string]int // the limits from max.connections.per.ip.overrides, by IP address
	open      map[string]int // number of open connections, by IP address
	// newcomers has the number of open connections whose clients have not authenticated yet, by IP address. If a listener needs no
	// authentication, a connection is a newcomer until its first bytes show the protocol.
	newcomers map[string]int
	total     func() int // returns the limit of all connections of clients; if the field is nil, newcomers have no limit
	rate      pace       // max.connection.creation.rate

	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error) // returns the addresses of a host
}

// portLimits has the limits of one listener, which apply in addition to those for all listeners.
type portLimits struct {
	all  *clientLimits
	max  int  // listener.name.NAME.max.connections; 0: no limit
	open int  // number of open connections
	rate pace // listener.name.NAME.max.connection.creation.rate
}

// pace limits how often something happens. Up to perSecond events may happen at once. If perSecond is 2, the third
// of three events at once waits for half a second.
type pace struct {
	perSecond int64
	next      time.Time // each event moves this time 1/perSecond seconds forward, and waits until this time is at most a second in the future
}

// take counts an event, and returns how long to wait before it.
func (p *pace) take(now time.Time) time.Duration {
	if p.perSecond <= 0 {
		return 0
	}
	if p.next.Before(now) {
		p.next = now
	}
	p.next = p.next.Add(time.Second / time.Duration(p.perSecond))
	return max(0, p.next.Sub(now)-time.Second)
}

// delay counts a new connection, and returns how long the listener must wait before serving the connection.
func (l *portLimits) delay(now time.Time) time.Duration {
	if l == nil {
		return 0
	}
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	return max(l.all.rate.take(now), l.rate.take(now))
}

// enter counts the connection of a host. It returns the limit that forbids the connection, or "".
func (l *portLimits) enter(host string) (limit string) {
	if l == nil {
		return ""
	}
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	allowed, own := l.all.of[host]
	if !own {
		allowed = l.all.perHost
	}
	switch {
	case l.all.open[host] >= allowed:
		return fmt.Sprintf("max.connections.per.ip=%d", allowed)
	case l.max > 0 && l.open >= l.max:
		return fmt.Sprintf("max.connections=%d of the listener", l.max)
	case l.all.total != nil && l.all.newcomers[host] >= maxNewcomers(l.all.total()):
		return fmt.Sprintf("%d connections of an address that have not authenticated yet", l.all.newcomers[host])
	}
	l.open++
	l.all.open[host]++
	l.all.newcomers[host]++
	return ""
}

// maxNewcomers returns how many connections of one address may wait for authentication at the same time. The parameter "total" is
// the limit of all connections. The result keeps a host that never logs in from using up all connections. Thousands of clients
// behind one address can still connect, because each of them authenticates within milliseconds.
func maxNewcomers(total int) int { return max(total/4, minNewcomers) }

// minNewcomers lets 100 clients behind one address start at the same time, even if the broker allows fewer than 400
// connections.
const minNewcomers = 100

// settle stops counting a connection as a newcomer. It is called when the client has authenticated or when the connection ends,
// whichever comes first.
func (l *portLimits) settle(host string) {
	if l == nil {
		return
	}
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	if l.all.newcomers[host]--; l.all.newcomers[host] == 0 {
		delete(l.all.newcomers, host)
	}
}

// leave counts the end of a connection that enter has allowed. The caller must have called settle for it.
func (l *portLimits) leave(host string) {
	if l == nil {
		return
	}
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	l.open--
	if l.all.open[host]--; l.all.open[host] == 0 {
		delete(l.all.open, host)
	}
}

// configure changes the limits while connections are open. If the overrides have changed, it returns the host names
// in the overrides, with their limits. The caller must pass them to find, which looks up their addresses.
func (l *clientLimits) configure(c config.Config) (hosts map[string]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.perHost, l.rate.perSecond = int(c.Number(settings.KeyPerIP)), c.Number(settings.KeyCreationRate)
	if l.overrides == c.Static[settings.KeyPerIPOverrides] {
		return nil
	}
	l.overrides = c.Static[settings.KeyPerIPOverrides]
	l.of, hosts = make(map[string]int), make(map[string]int)
	overrides, _ := settings.ParseConnectionOverrides(l.overrides) // valid, since the value was checked when it was set
	for host, limit := range overrides {
		if ip, ok := wire.CanonicalIP(host); ok {
			l.of[ip] = limit
		} else {
			hosts[host] = limit
		}
	}
	return hosts
}

// lookupPause is the mean time between two attempts to find the address of a host.
const lookupPause = 30 * time.Second

// find looks up the addresses of hosts that have their own limits, and applies these limits. It repeats failed lookups until it has
// found all hosts, or until the overrides change.
func (l *clientLimits) find(ctx context.Context, overrides string, hosts map[string]int, log *slog.Logger) {
	for warned := false; ; warned = true {
		err := l.findOnce(ctx, overrides, hosts)
		if err == nil || ctx.Err() != nil {
			return
		}
		if !warned {
			log.Warn("cannot find the address of a host with its own limit of connections; the broker tries again",
				"key", settings.KeyPerIPOverrides, "err", err)
		}
		if sleepJittered(ctx, lookupPause) != nil {
			return
		}
	}
}

// findOnce looks up each host once. It applies the limits of the hosts that it finds, and removes these hosts from the
// map. It returns the errors of the other hosts, or nil if the overrides have changed.
func (l *clientLimits) findOnce(ctx context.Context, overrides string, hosts map[string]int) error {
	var problems []error
	for host, limit := range hosts {
		addresses, err := l.lookup(ctx, "ip", host)
		if !l.override(overrides, addresses, limit) {
			return nil
		}
		if err != nil {
			problems = append(problems, err)
		} else {
			delete(hosts, host)
		}
	}
	return errors.Join(problems...)
}

// override sets the limit of the addresses of a host. It returns false if the overrides have changed.
func (l *clientLimits) override(overrides string, addresses []netip.Addr, limit int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.overrides != overrides {
		return false
	}
	for _, ip := range addresses {
		l.of[ip.Unmap().String()] = limit
	}
	return true
}

// limitClients applies the limits of a configuration.
func (n *Node) limitClients(c config.Config) {
	if hosts := n.limits.configure(c); len(hosts) > 0 {
		n.tasks.Go(func() { n.limits.find(n.life, c.Static[settings.KeyPerIPOverrides], hosts, n.log) })
	}
}
