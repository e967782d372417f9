package node

import (
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// addressBook collects the addresses of every other broker, from all sources:
//
//	source                              addresses of a broker                   method
//	the metadata log                    the address of its last registration    register
//	gossip                              the addresses of its running processes  setAlive, setFailed
//	peers.json, answers to JoinCluster  earlier addresses                       addKnown
//
// No source is always right, so the links to other brokers (package wire/peer) try all addresses. For example, a broker that starts
// at a new address can register this address only after it has links. Until the registration, only gossip has the new address.
type addressBook struct {
	mu      sync.Mutex
	brokers map[wire.BrokerID]*entry
	links   *peer.Links     // nil until attach was called
	shunned map[string]bool // addresses of a copy of this cluster, or of its original
	changed chan struct{}
}

// entry holds what is known about one broker.
type entry struct {
	incarnation wire.Incarnation // registered incarnation, or 0
	registered  string           // address in the metadata log, or ""
	alive       []gossip.Member  // processes of the broker that gossip sees, newest first
	known       string           // earlier address, or ""
	removed     bool             // whether the cluster has removed the broker
}

func newAddressBook() *addressBook {
	return &addressBook{brokers: make(map[wire.BrokerID]*entry), shunned: make(map[string]bool), changed: make(chan struct{}, 1)}
}

// addresses lists all addresses of the broker, the most likely one first.
func (e *entry) addresses() []string {
	var list []string
	add := func(address string) {
		if address != "" && !slices.Contains(list, address) {
			list = append(list, address)
		}
	}
	for _, m := range e.alive {
		add(m.Address)
	}
	add(e.registered)
	add(e.known)
	return list
}

// update changes an entry and passes its addresses to the links.
func (b *addressBook) update(id wire.BrokerID, change func(*entry)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.brokers[id]
	if e == nil {
		e = &entry{}
		b.brokers[id] = e
	}
	change(e)
	if slices.ContainsFunc(e.alive, func(m gossip.Member) bool { return m.Incarnation == e.incarnation }) {
		e.known = "" // the broker was found; if this cluster is a copy, the original may start at the earlier address
	}
	b.updateLinks(id, e)
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

func (b *addressBook) updateLinks(id wire.BrokerID, e *entry) {
	if addresses := e.addresses(); b.links != nil && !e.removed && len(addresses) > 0 {
		b.links.SetPeer(id, e.incarnation, addresses...)
	}
}

// attach passes all known addresses to the links, and later every change.
func (b *addressBook) attach(links *peer.Links) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.links = links
	for id, e := range b.brokers {
		b.updateLinks(id, e)
	}
}

// register sets a broker's incarnation and address to those that the metadata log has.
func (b *addressBook) register(id wire.BrokerID, incarnation wire.Incarnation, addresses []string) {
	b.update(id, func(e *entry) {
		e.incarnation, e.removed = incarnation, false
		if len(addresses) > 0 {
			e.registered = addresses[0]
		}
	})
}

// remove marks a broker as removed from the cluster.
func (b *addressBook) remove(id wire.BrokerID) {
	b.update(id, func(e *entry) { *e = entry{alive: e.alive, removed: true} })
}

// addKnown adds addresses at which brokers were reachable earlier.
func (b *addressBook) addKnown(members []wire.Member) {
	for _, m := range members {
		b.update(m.Broker, func(e *entry) { e.known = m.Address })
	}
}

// setAlive adds a process that gossip sees.
func (b *addressBook) setAlive(m gossip.Member) {
	b.update(m.Broker, func(e *entry) {
		e.removeProcess(m)
		e.alive = slices.Insert(e.alive, 0, m)
		delete(b.shunned, m.Address)
	})
}

// shun marks the addresses of brokers that run in another cluster with the same id. An address is not shunned while
// gossip sees a process there.
func (b *addressBook) shun(members []wire.Member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range members {
		e := b.brokers[m.Broker]
		if e != nil && slices.Contains(e.addresses(), m.Address) &&
			!slices.ContainsFunc(e.alive, func(alive gossip.Member) bool { return alive.Address == m.Address }) {
			b.shunned[m.Address] = true
		}
	}
}

// shuns reports whether the links must not dial an address.
func (b *addressBook) shuns(address string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.shunned[address]
}

// setFailed removes a process that gossip no longer sees. If it was the broker's only process, its address is kept as an earlier
// address of the broker.
func (b *addressBook) setFailed(m gossip.Member) {
	b.update(m.Broker, func(e *entry) {
		if e.removeProcess(m); len(e.alive) == 0 {
			e.known = m.Address
		}
	})
}

func (e *entry) removeProcess(m gossip.Member) {
	e.alive = slices.DeleteFunc(e.alive, func(other gossip.Member) bool { return other.Incarnation == m.Incarnation })
}

// members lists the other brokers of the cluster, sorted by id, each with its most likely address.
func (b *addressBook) members() []wire.Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []wire.Member
	for id, e := range b.brokers {
		if addresses := e.addresses(); !e.removed && len(addresses) > 0 {
			list = append(list, wire.Member{Broker: id, Address: addresses[0]})
		}
	}
	slices.SortFunc(list, func(a, b wire.Member) int { return int(a.Broker) - int(b.Broker) })
	return list
}

// hasAuthorizer reports whether gossip sees another broker of the cluster that checks the permissions of its clients.
func (b *addressBook) hasAuthorizer() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.brokers {
		if !e.removed && slices.ContainsFunc(e.alive, func(m gossip.Member) bool { return m.Authorizer }) {
			return true
		}
	}
	return false
}

// missing lists the brokers that are registered but not seen by gossip, with their registered addresses.
func (b *addressBook) missing() []wire.Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []wire.Member
	for id, e := range b.brokers {
		if !e.removed && e.registered != "" && len(e.alive) == 0 {
			list = append(list, wire.Member{Broker: id, Address: e.registered})
		}
	}
	return list
}

// contacts lists all addresses at which a broker of the cluster may be reachable, sorted.
func (b *addressBook) contacts() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []string
	for _, e := range b.brokers {
		if !e.removed {
			list = append(list, e.addresses()...)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}
