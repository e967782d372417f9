package gossip

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// contacts has the addresses at which Gossip looks for members of the cluster.
type contacts struct {
	mu        sync.Mutex
	addresses []string
	changed   chan struct{} // capacity 1
	// The map redirected has the addresses at which a member answers that advertises another address, as behind a load balancer.
	// The value is the time of the last answer.
	redirected map[string]time.Time
}

// redirectedInterval is how long Gossip skips an address in contacts.redirected after an answer.
const redirectedInterval = 10 * time.Second

// SetContacts sets the addresses at which Gossip looks for members. Gossip contacts the addresses that belong to no present
// member, first immediately and then regularly. The list may contain this process's own address.
func (g *Gossip) SetContacts(addresses []string) {
	g.contacts.mu.Lock()
	defer g.contacts.mu.Unlock()
	if slices.Equal(g.contacts.addresses, addresses) {
		return
	}
	g.contacts.addresses = slices.Clone(addresses)
	select {
	case g.contacts.changed <- struct{}{}:
	default:
	}
}

// joinContacts calls joinMissing regularly, and when the addresses have changed. It returns when ctx ends.
func (g *Gossip) joinContacts(ctx context.Context) {
	ticker := time.NewTicker(g.cfg.ContactInterval)
	defer ticker.Stop()
	for {
		g.joinMissing(ctx)
		select {
		case <-ticker.C:
		case <-g.contacts.changed:
		case <-ctx.Done():
			return
		}
	}
}

// joinMissing contacts every address that belongs to no present member.
func (g *Gossip) joinMissing(ctx context.Context) {
	g.contacts.mu.Lock()
	addresses := slices.Clone(g.contacts.addresses)
	known := g.memberAddresses()
	for address, at := range g.contacts.redirected {
		if g.cfg.Now().Sub(at) < redirectedInterval {
			known[address] = true
		} else {
			delete(g.contacts.redirected, address)
		}
	}
	g.contacts.mu.Unlock()
	var calling sync.WaitGroup
	defer calling.Wait()
	atOnce := make(chan struct{}, maxParallelJoins)
	for _, address := range addresses {
		if known[address] {
			continue
		}
		select {
		case atOnce <- struct{}{}:
		case <-ctx.Done():
			return
		}
		calling.Go(func() {
			g.joinContact(ctx, address, known)
			<-atOnce
		})
	}
}

// maxParallelJoins limits the contacts that are joined at the same time. An attempt to join a contact that does not
// answer takes Config.StreamTimeout. So it would be slow to join one contact after the other.
const maxParallelJoins = 16

// joinContact joins the members at the IP addresses of one contact. It skips IP addresses of present members.
func (g *Gossip) joinContact(ctx context.Context, address string, known map[string]bool) {
	for _, resolved := range g.resolve(ctx, address) {
		if known[resolved] {
			continue
		}
		if _, err := g.list.Join([]string{resolved}); err != nil {
			g.log.Debug("cannot join a contact", "address", resolved, "err", err)
		} else if !g.memberAddresses()[resolved] {
			g.contacts.mu.Lock()
			g.contacts.redirected[resolved] = g.cfg.Now()
			g.contacts.mu.Unlock()
		}
	}
}

// memberAddresses returns the addresses of all members, including this process.
func (g *Gossip) memberAddresses() map[string]bool {
	addresses := map[string]bool{g.cfg.Self.Address: true, g.cfg.Advertise.String(): true}
	for _, p := range g.others.all() {
		addresses[p.resolvedAddress], addresses[p.Address] = true, true
	}
	return addresses
}

// resolve looks up the host of an address, and returns "IP address:port" for each of its IP addresses. Memberlist could
// resolve names too, but it would first send the name server a query of type ANY over TCP. If the name server does not
// answer such queries, this takes seconds.
func (g *Gossip) resolve(ctx context.Context, address string) []string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.cfg.StreamTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil
	}
	resolved := make([]string, len(ips))
	for i, ip := range ips {
		resolved[i] = net.JoinHostPort(ip, port)
	}
	return resolved
}
