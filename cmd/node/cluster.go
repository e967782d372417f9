package node

import (
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// This file connects this broker to the other brokers by the cluster port, links and gossip. Gossip fills the address book, and the
// links take their addresses from this book.

// openClusterPort starts to answer other brokers. Until the broker belongs to a cluster, it sends the other brokers nothing but its
// identity.
func (n *Node) openClusterPort(context.Context) error {
	var err error
	if cfg, ok := n.cfg.ClusterCertificates(); ok {
		certificates, err := n.openCertificates("cluster", cfg)
		if err != nil {
			return err
		}
		n.clusterTLS = certificates.TLS
	}
	if n.gossipKeys, err = newKeyRing(n.cfg, n.log); err != nil {
		return err
	}
	if n.clusterAddress, err = n.cfg.AdvertisedCluster(n.cluster.Addr(), net.InterfaceAddrs); err != nil {
		return err
	}
	n.warnOfLoopbackNames()
	if n.registration, err = n.newRegistration(); err != nil {
		return err
	}
	unknown := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "troupe_cluster_port_strangers_total", Help: "Connections to the cluster port that spoke none of its protocols.",
	})
	n.registry.MustRegister(unknown, n.conflicts.metric())
	n.helloClient = helloClient{dialer: n.opts.Dialer, tls: n.clusterTLS, optional: n.cfg.ClusterTLSOptional}
	n.ports = clusterPorts{newClusterPort(n.cluster, n.files.brokers, n.log, n.opts.Now, unknown)}
	if n.controllers != nil {
		n.ports = append(n.ports, newClusterPort(n.controllers, n.files.brokers, n.log, n.opts.Now, unknown))
	}
	hello := &helloServer{
		self: n.ownHello, asked: n.onHello, register: n.registerOther, tls: n.clusterTLS, optional: n.cfg.ClusterTLSOptional, log: n.log,
		slots: make(chan struct{}, maxHellos),
	}
	n.ports.handle(wire.HelloPreface, func(c net.Conn) { hello.serve(n.life, c) })
	closed := func(c net.Conn) { _ = c.Close() } // refuses links and gossip until this broker has started these services
	n.ports.handle(peer.Preface, closed)
	n.ports.handle(gossip.Preface, closed)
	n.ports.handle(wire.Magic, n.wrongPort().client)
	for _, begins := range httpPrefaces {
		n.ports.handle(begins, n.wrongPort().browser(begins[:]))
	}
	for _, port := range n.ports {
		port.clients = n.wrongPort().clients
		n.run("cluster listener", port.run)
	}
	return nil
}

// newRegistration returns the registration of this broker, without its raft id.
func (n *Node) newRegistration() (metadata.RegisterBroker, error) {
	endpoints := make([]wire.Endpoint, len(n.clients))
	for i, p := range n.clients {
		if err := p.newEndpoint(); err != nil {
			return metadata.RegisterBroker{}, err
		}
		endpoints[i] = p.endpoint
	}
	main := endpoints[n.cfg.MainListener()]
	metadata.SortEndpoints(endpoints)
	directories := make([]metadata.DirectoryID, len(n.dirs))
	var replaced []metadata.DirectoryID
	for i, d := range n.dirs {
		identity := d.Identity()
		directories[i] = metadata.DirectoryID(identity.DirectoryID)
		if identity.Replaces != "" {
			replaced = append(replaced, metadata.DirectoryID(identity.Replaces))
		}
	}
	boot := n.opts.BootID
	if slices.ContainsFunc(n.dirs, (*storage.Dir).LostPages) {
		boot = "" // unsynced data may be lost, so recovery must run as after a crash of the machine
	}
	id := wire.NoBroker
	if configured, ok := n.cfg.NodeID(); ok {
		id = configured
	}
	local, _ := net.InterfaceAddrs()                                                        // after an error, the machine's address is 127.0.0.1
	bound, _ := netip.ParseAddrPort(n.clients[n.cfg.MainListener()].socket.Addr().String()) // after an error, the machine's address counts
	return metadata.RegisterBroker{
		MetadataVersion: metadata.LatestMetadataVersion,
		ID:              id, Incarnation: n.incarnation, Directories: directories, Replaced: replaced,
		Host: main.Host, Port: main.Port, Endpoints: endpoints,
		ClusterAddress: n.clusterAddress, Rack: n.cfg.Static[config.KeyRack], BootID: boot, Fenced: true, Starts: n.recordStart(),
		SchemaRegistry: n.schemas.socket != nil, IP: config.AddressBehindNames(endpoints, bound.Addr(), local), NewPod: n.isInNewPod(),
	}, nil
}

// registerOther registers another broker, which has sent a JoinCluster request to this broker.
func (n *Node) registerOther(ctx context.Context, registration metadata.RegisterBroker) wire.JoinedCluster {
	answer := wire.JoinedCluster{ClusterID: n.ownHello().ClusterID, Broker: wire.NoBroker}
	broker := n.actors.Load()
	if broker == nil || !n.serving.Load() {
		answer.Err = wire.Errorf(wire.NotController, "the broker at %s is starting or stopping", n.clusterAddress)
		return answer
	}
	registered := broker.Register(ctx, registration)
	answer.Err, answer.Broker, answer.Members = registered.Err, registered.ID, n.brokers()
	return answer
}

// connect starts gossip and prepares the links. The links connect to other brokers when the actors call linkTable.Attach.
func (n *Node) connect(ctx context.Context) error {
	me := n.identity.Load()
	n.links = peer.New(peer.Identity{
		ClusterID: me.ClusterID, Broker: me.BrokerID, Directory: me.DirectoryID,
		Incarnation: n.incarnation, RecoveryEpoch: me.RecoveryEpoch,
	}, peer.Config{TLS: n.clusterTLS, TLSOptional: n.cfg.ClusterTLSOptional}, shunningDialer{n.opts.Dialer, n.book}, n.log, peerMetrics(n.registry), n.opts.Now)

	cfg := gossip.DefaultConfig()
	cfg.ClusterID, cfg.Keys, cfg.Packets, cfg.Now = me.ClusterID, plain(n.gossipKeys.keys), n.packets, n.opts.Now
	cfg.Dial = n.opts.Dialer.Dial
	cfg.Self = gossip.Member{
		Broker: me.BrokerID, Directory: me.DirectoryID, Incarnation: n.incarnation,
		RecoveryEpoch: me.RecoveryEpoch, Address: n.clusterAddress, Authorizer: n.cfg.Authorizes(),
	}
	cfg.Advertise = n.gossipAddress(ctx)
	cfg.Notify = n.onGossipEvent
	var err error
	if n.gossip, err = gossip.Start(cfg, n.log); err != nil {
		return err
	}
	n.gossipKeys.applyTo(n.gossip)
	n.ports.handle(gossip.Preface, n.gossip.Serve)
	n.run("address book", n.keepAddresses)
	return nil
}

// gossipAddress returns the advertised address as an IP address. If the host name does not resolve, the result is an address of this
// machine. This can happen in Kubernetes: the name of a pod may not resolve until the pod is ready, and the pod is not ready until the
// broker serves clients.
func (n *Node) gossipAddress(ctx context.Context) netip.AddrPort {
	host, port, _ := config.SplitAddress(n.clusterAddress) // valid, since AdvertisedCluster has built it
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip.Unmap(), port)
	}
	ctx, cancel := context.WithTimeout(ctx, quickTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	local, _ := net.InterfaceAddrs()                           // after an error, the machine's address is 127.0.0.1
	bound, _ := netip.ParseAddrPort(n.cluster.Addr().String()) // valid, since AdvertisedCluster has parsed it
	ip := config.AnnouncedAddress(host, ips, bound.Addr(), local)
	switch {
	case err != nil:
		n.log.Warn("the advertised cluster address does not resolve yet; gossip announces an address of this machine", "address", n.clusterAddress, "err", err)
	case !slices.ContainsFunc(ips, func(resolved netip.Addr) bool { return resolved.Unmap() == ip }):
		n.log.Info("the advertised cluster address resolves to no address for other machines; gossip announces an address of this machine",
			"address", n.clusterAddress, "announced", ip)
	}
	return netip.AddrPortFrom(ip, port)
}

// isBoundToLoopbackByName reports whether a port was given the name of the machine, but is bound to a loopback address.
func isBoundToLoopbackByName(listen string, socket net.Addr) bool {
	host, _, err := config.SplitAddress(listen)
	bound, _ := netip.ParseAddrPort(socket.String()) // after an error, the address is not a loopback address
	return err == nil && !config.IsWildcard(host) && !wire.IsLoopback(host) && bound.Addr().Unmap().IsLoopback()
}

// warnOfLoopbackNames warns of ports that other machines cannot reach, because /etc/hosts gives the name of this machine
// a loopback address.
func (n *Node) warnOfLoopbackNames() {
	warn := func(key, address string, socket net.Addr) {
		if isBoundToLoopbackByName(address, socket) {
			n.log.Warn("the host of a port resolves to a loopback address, so other machines cannot connect", "key", key, "address", address,
				"bound", socket.String(), "remedy", "listen on 0.0.0.0 and advertise the name, or correct /etc/hosts")
		}
	}
	warn(config.KeyCluster, n.cfg.Cluster, n.cluster.Addr())
	for _, p := range n.clients {
		warn(config.KeyListen, p.Address, p.socket.Addr())
	}
}

// onGossipEvent updates the address book and informs the actors. It must not block, because package gossip holds its locks
// during the call.
func (n *Node) onGossipEvent(e gossip.Event) {
	switch e := e.(type) {
	case gossip.MemberJoined:
		n.log.Info("gossip sees a broker", "broker", e.Broker, "address", e.Address)
		n.onMember(e.Member)
	case gossip.MemberUpdated:
		n.onMember(e.Member)
	case gossip.MemberRejected:
		n.checkConflict(n.helloOf(e.Member))
	case gossip.MemberFailed:
		n.log.Info("gossip no longer sees a broker", "broker", e.Broker, "address", e.Address)
		n.book.setFailed(e.Member)
		if broker := n.actors.Load(); broker != nil && e.Broker != n.identity.Load().BrokerID {
			broker.MemberFailed(e.Broker, e.Incarnation)
		}
	}
}

func (n *Node) onMember(m gossip.Member) {
	if m.Broker != n.identity.Load().BrokerID { // gossip may still see the former process of this broker
		n.book.setAlive(m)
		n.warnOfMissingAuthorizer()
	}
}

// linkTable gives the actors access to the links. The actors call SetPeer with the addresses from the metadata log. The
// address book adds those from other sources, such as gossip, and passes all of them to the links.
type linkTable struct {
	*peer.Links
	n *Node
}

// Attach implements system.Links. From this call on, the links connect to other brokers and accept their connections.
func (t linkTable) Attach(h peer.Handler) {
	if broker, ok := h.(*actors.Broker); ok {
		t.n.actors.Store(broker)
	}
	t.Links.Attach(h)
	t.n.book.attach(t.Links)
	t.n.ports.handle(peer.Preface, t.Serve)
}

// SetPeer implements system.Links.
func (t linkTable) SetPeer(b wire.BrokerID, incarnation wire.Incarnation, addresses ...string) {
	if b != t.n.identity.Load().BrokerID {
		t.n.book.register(b, incarnation, addresses)
	}
}

// ForgetPeer implements system.Links.
func (t linkTable) ForgetPeer(b wire.BrokerID) {
	t.n.book.remove(b)
	t.Links.ForgetPeer(b)
}

// addressesPause is the shortest time between two writes of peers.json.
const addressesPause = 100 * time.Millisecond

// keepAddresses writes every change of the address book to peers.json, and passes all its addresses to gossip.
func (n *Node) keepAddresses() error {
	me := n.identity.Load()
	name := filepath.Join(n.dirs[0].Path(), peersFile)
	var saved []wire.Member
	for {
		n.gossip.SetContacts(n.knownAddresses())
		if members := n.book.members(); !slices.Equal(members, saved) {
			file := savedPeers{ClusterID: me.ClusterID, Brokers: []savedBroker{}, Own: n.clusterAddress}
			for _, m := range members {
				file.Brokers = append(file.Brokers, savedBroker{ID: m.Broker, Address: m.Address})
			}
			if err := writeJSON(n.dirs[0].FS(), name, file); err != nil {
				n.log.Warn("cannot save the addresses of the other brokers", "err", err)
			}
			saved = members
		}
		if sleepJittered(n.life, addressesPause) != nil {
			return nil //nolint:nilerr // the broker stops
		}
		select {
		case <-n.book.changed:
		case <-n.life.Done():
			return nil
		}
	}
}

// leaveCluster announces the stop of this broker by gossip, before the links of this broker are closed.
func (n *Node) leaveCluster(ctx context.Context) error {
	if n.gossip == nil {
		return nil
	}
	ctx, cancel := networkStep(ctx)
	defer cancel()
	return within(ctx, "announce by gossip that this broker stops", func() error { return n.gossip.Stop(ctx) })
}
