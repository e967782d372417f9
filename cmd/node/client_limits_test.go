package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

func newLimits(t *testing.T, settings ...string) *clientLimits {
	t.Helper()
	c := config.Default()
	for i := 0; i < len(settings); i += 2 {
		c.Static[settings[i]] = settings[i+1]
	}
	l := &clientLimits{open: make(map[string]int), newcomers: make(map[string]int)}
	if hosts := l.configure(c); len(hosts) > 0 {
		t.Fatalf("hosts whose addresses must be looked up = %v, want none", hosts)
	}
	return l
}

func TestLimitOfHostAppliesOnceItsAddressIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, c := newLimits(t), config.Default()
		c.Static[settings.KeyPerIPOverrides] = "till:1"
		failures := 2
		l.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
			if failures--; failures >= 0 {
				return nil, errors.New("no such host")
			}
			return []netip.Addr{netip.MustParseAddr("::ffff:10.0.0.1")}, nil
		}
		l.find(t.Context(), "till:1", l.configure(c), slog.New(slog.DiscardHandler))
		port := &portLimits{all: l}
		if first, second := port.enter("10.0.0.1"), port.enter("10.0.0.1"); first != "" || second != "max.connections.per.ip=1" {
			t.Errorf("limits for two connections of the host = %q and %q, want none and max.connections.per.ip=1", first, second)
		}
	})
}

func TestLookupOfHostEndsWhenLimitIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, c := newLimits(t), config.Default()
		c.Static[settings.KeyPerIPOverrides] = "till:1"
		lookups := 0
		l.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
			if lookups++; lookups == 3 {
				l.configure(config.Default())
			}
			return nil, errors.New("no such host")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if l.find(ctx, "till:1", l.configure(c), slog.New(slog.DiscardHandler)); lookups != 3 {
			t.Errorf("lookups of the host = %d, want 3, because its limit was removed during the third lookup", lookups)
		}
	})
}

func TestConnectionsAreLimitedByHostAndListener(t *testing.T) {
	all := newLimits(t, settings.KeyPerIP, "2", settings.KeyPerIPOverrides, "10.0.0.1:3,::1:0")
	inside, outside := &portLimits{all: all}, &portLimits{all: all, max: 2}
	for _, c := range []struct {
		port *portLimits
		host string
		want string
	}{
		{inside, "10.0.0.1", ""},
		{inside, "10.0.0.1", ""},
		{outside, "10.0.0.1", ""},
		{inside, "10.0.0.1", "max.connections.per.ip=3"},
		{inside, "::1", "max.connections.per.ip=0"},
		{outside, "10.0.0.2", ""},
		{outside, "10.0.0.3", "max.connections=2 of the listener"},
		{inside, "10.0.0.2", ""},
		{inside, "10.0.0.2", "max.connections.per.ip=2"},
	} {
		if got := c.port.enter(c.host); got != c.want {
			t.Errorf("limit for the next connection of %s = %q, want %q", c.host, got, c.want)
		}
	}
	outside.leave("10.0.0.1")
	if limit := outside.enter("10.0.0.3"); limit != "" {
		t.Errorf("limit after the end of a connection = %q, want none", limit)
	}
	if all.open["10.0.0.1"] != 2 || len(all.open) != 3 {
		t.Errorf("open connections = %v, want 2 of 10.0.0.1, and an entry for each of three hosts", all.open)
	}
}

func TestClientsWithoutLoginAtOneAddressCannotUseAllConnections(t *testing.T) {
	const total = 1000
	all := newLimits(t)
	all.total = func() int { return total }
	port := &portLimits{all: all}
	enter := func(host string, n int) (entered int) {
		for range n {
			if port.enter(host) == "" {
				entered++
			}
		}
		return entered
	}
	if got := enter("10.0.0.1", total); got != total/4 {
		t.Errorf("connections without a login from one address = %d, want %d of %d", got, total/4, total)
	}
	if got := enter("10.0.0.2", 1); got != 1 {
		t.Error("the connection of another address is refused, want it accepted")
	}
	port.settle("10.0.0.1")
	if got := enter("10.0.0.1", 2); got != 1 {
		t.Errorf("connections accepted after one client has authenticated = %d, want 1", got)
	}
	for range total { // thousands of clients can have the address of one router
		if enter("10.0.0.3", 1) != 1 {
			t.Fatal("a connection is refused although all other clients with this address have authenticated, want it accepted")
		}
		port.settle("10.0.0.3")
	}
}

func TestConnectionsAreReservedForClientsOnThisMachine(t *testing.T) {
	for limit, reserve := range map[int]int{4: 0, 100: 10, 10_000: maxLocalReserve} {
		l := &openLimit{max: func() int { return limit }}
		remote, local := 0, 0
		for l.enter("10.0.0.1") {
			remote++
		}
		for l.enter("127.0.0.1") {
			local++
		}
		if remote != limit || local != reserve {
			t.Errorf("limit of %d connections: accepted %d from another machine and then %d from this one, want %d and %d",
				limit, remote, local, limit, reserve)
		}
	}
}

func TestNewConnectionsAreDelayedAboveRate(t *testing.T) {
	all := newLimits(t, settings.KeyCreationRate, "10")
	slow, fast := &portLimits{all: all, rate: pace{perSecond: 2}}, &portLimits{all: all}
	now := time.Unix(1000, 0)
	for i, want := range []time.Duration{0, 0, time.Second / 2} {
		if got := slow.delay(now); got != want {
			t.Errorf("delay of connection %d at a listener with 2 per second = %v, want %v", i+1, got, want)
		}
	}
	for range 7 {
		if got := fast.delay(now); got != 0 {
			t.Errorf("delay within the rate of the broker = %v, want none", got)
		}
	}
	if got := fast.delay(now); got != time.Second/10 {
		t.Errorf("delay above the rate of the broker = %v, want 100ms", got)
	}
	if got := (&portLimits{all: newLimits(t)}).delay(now); got != 0 {
		t.Errorf("delay without a configured rate = %v, want none", got)
	}
}

func TestAcceptorClosesConnectionAboveLimitOfHost(t *testing.T) {
	log := &logBuffer{}
	all := newLimits(t, settings.KeyPerIP, "1")
	_, address := startMux(t, func(m *mux) {
		m.acceptor.limits = &portLimits{all: all}
		m.acceptor.listener.log = slog.New(slog.NewTextHandler(log, nil))
		m.kafka = func(c, _ net.Conn, _ wire.Caller, _ *sasl.Server) bool {
			_, _ = c.Write([]byte{1})
			_, _ = io.Copy(io.Discard, c) // until the client disconnects
			_ = c.Close()
			return false
		}
	})
	first, other := connect(t, address), connectFrom(t, "127.0.0.2", address)
	for _, c := range []net.Conn{first, other} {
		send(t, c, 0, 0, 0, 20)
		expectServed(t, c)
	}
	if _, err := connect(t, address).Read(make([]byte, 1)); err == nil || isTimeout(err) {
		t.Errorf("read from the second connection of a host = %v, want a closed connection", err)
	}
	log.expect(t, "connection refused", "max.connections.per.ip=1", "from=127.0.0.1")
}
