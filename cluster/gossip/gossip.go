// Package gossip discovers the brokers of a cluster. The library memberlist finds the running processes and their
// addresses. This package reports each change as an event about a broker.
//
//	        cluster port, TCP                  same port number, UDP
//	              |                                      |
//	preface "GSP1" -> Serve -> transport.go <- packets --+
//	                               |
//	                          memberlist            probes members, exchanges member lists
//	                               |
//	 delegate.go: same cluster?   meta.go: which broker?
//	                               |
//	  MemberJoined  MemberUpdated  MemberFailed   -> Config.Notify
//
// Only the controller decides which brokers are fenced. Gossip may report a broker as failed, but this broker keeps its
// leaderships until the controller fences it. Gossip may report a fenced broker as present, but this broker stays fenced
// until the controller has received its heartbeat. No part of a broker waits for a complete list of the members.
//
// Invariants:
//
//   - Members of another cluster are never accepted. The cluster id is the label of every packet and stream, and is checked
//     again in the metadata of each member. So two clusters stay separate even if their brokers have each other's addresses
//     by mistake. Only encryption keys protect against attackers (keys.go).
//   - Members of another recovery epoch are never accepted either.
//   - A member's name belongs to one process, because it consists of the directory id and the incarnation. So a broker that
//     restarts at its address is reported immediately, even before its previous process is declared failed.
//   - A directory has only one address at a time. A process with the directory of a member at another address may run on a copy.
//     It is accepted only after the member has left or failed. So a copy of a cluster does not merge with the original.
//   - A broker has a list of addresses, its contacts (contacts.go). As long as the broker runs, it tries to join each
//     contact that is not a member at the moment. So two parts of a cluster that were disconnected for a long time find each other again.
//   - A member's metadata has at most maxMetaBytes, however long its address is. Memberlist panics above 512 bytes.
//
// Begin reading at the function Start. Package node opens the cluster port and passes the connections of gossip to Serve.
// Package wire/peer has the links between brokers.
package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/troupe-mq/troupe/wire"
)

// Preface is the first four bytes of every gossip stream on the cluster port. Other connections to this port begin with
// other bytes.
var Preface = [4]byte{'G', 'S', 'P', '1'}

// Member is a broker process as it describes itself.
type Member struct {
	Broker        wire.BrokerID
	Directory     string // id of its first log directory
	Incarnation   wire.Incarnation
	RecoveryEpoch uint64 // how many times its cluster was recovered after the loss of most voters
	Address       string // host:port of its cluster port
	Authorizer    bool   // whether it checks the permissions of its clients; false if its version of Troupe does not report this
}

// Event is one of MemberJoined, MemberUpdated, MemberFailed and MemberRejected.
type Event interface{ event() }

// MemberJoined reports a process that has appeared, or reappeared after it was reported as failed.
type MemberJoined struct{ Member }

// MemberUpdated reports that a process has changed its metadata.
type MemberUpdated struct{ Member }

// MemberFailed reports a process that no longer answers any member, or that has left.
type MemberFailed struct{ Member }

// MemberRejected reports a process of this cluster that does not become a member. It has another recovery epoch, or the
// directory of a member at another address. The event is repeated for each announcement of the process.
type MemberRejected struct{ Member }

func (MemberRejected) event() {}
func (MemberJoined) event()   {}
func (MemberUpdated) event()  {}
func (MemberFailed) event()   {}

// Config has the settings of gossip.
type Config struct {
	ClusterID string
	Self      Member
	// Advertise is the IP address and port at which other brokers reach this process. It is the resolved form of Self.Address.
	Advertise netip.AddrPort
	// Keys encrypt packets and streams. The first one is used for sending. Without keys nothing is encrypted.
	Keys [][]byte
	// Notify receives every event about other members, in order. It must not block.
	Notify func(Event)
	// Packets is a UDP socket with the port number of the cluster port. Stop closes it.
	Packets net.PacketConn
	// Dial opens a TCP connection to the cluster port of another broker.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	Now  func() time.Time
	// ContactInterval is the time between two attempts to join the contacts that are not members yet.
	ContactInterval time.Duration
	// StreamTimeout limits the time to open a stream, and the time to exchange member lists on it.
	StreamTimeout time.Duration
}

// Validate returns an error if a setting is missing or invalid.
func (c Config) Validate() error {
	switch {
	case c.ClusterID == "" || len(c.ClusterID) > maxIDBytes:
		return fmt.Errorf("cluster id %.100q is invalid: it must have 1 to %d bytes", c.ClusterID, maxIDBytes)
	case c.Self.Directory == "" || len(c.Self.Directory) > maxIDBytes:
		return fmt.Errorf("directory id %.100q is invalid: it must have 1 to %d bytes", c.Self.Directory, maxIDBytes)
	case !c.Advertise.IsValid() || c.Advertise.Port() == 0 || c.Advertise.Addr().IsUnspecified():
		return fmt.Errorf("advertised address %s is not reachable: give an IP address and a port", c.Advertise)
	case c.Notify == nil || c.Packets == nil || c.Dial == nil || c.Now == nil:
		return errors.New("the fields Notify, Packets, Dial and Now must be set")
	case c.ContactInterval <= 0:
		return errors.New("the contact interval must be positive")
	case c.StreamTimeout <= 0:
		return errors.New("the stream timeout must be positive")
	}
	return nil
}

// DefaultConfig returns the settings that do not depend on the broker.
func DefaultConfig() Config {
	return Config{ContactInterval: time.Second, StreamTimeout: 3 * time.Second}
}

// Gossip is this broker's membership in the cluster.
type Gossip struct {
	cfg       Config
	log       *slog.Logger
	list      *memberlist.Memberlist
	keyring   *memberlist.Keyring // nil if gossip is not encrypted
	transport *transport
	others    memberTable

	contacts    contacts
	cancelTasks context.CancelFunc
	tasks       sync.WaitGroup
	stop        sync.Once
	stopErr     error
}

// Start starts gossip. It contacts no other process before SetContacts has set addresses.
func Start(cfg Config, logger *slog.Logger) (*Gossip, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	keyring, err := newKeyring(cfg.Keys)
	if err != nil {
		return nil, err
	}
	g := &Gossip{cfg: cfg, log: logger, keyring: keyring}
	g.transport = newTransport(cfg, logger)
	g.list, err = memberlist.Create(g.memberlistConfig())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), g.transport.Shutdown())
	}
	ctx, cancel := context.WithCancel(context.Background())
	g.cancelTasks = cancel
	g.contacts.changed, g.contacts.redirected = make(chan struct{}, 1), make(map[string]time.Time)
	g.tasks.Go(func() { g.joinContacts(ctx) })
	return g, nil
}

// memberlistConfig returns memberlist's settings. With them, gossip reports a killed process after 2 to 3 s, but does
// not report a process that is slow or suspended for a second. Every 5 s, a member exchanges its whole member list with
// another member. This repairs the effect of lost packets.
func (g *Gossip) memberlistConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = nameOf(g.cfg.Self)
	c.Label = g.cfg.ClusterID
	c.Transport = g.transport
	c.AdvertiseAddr = g.cfg.Advertise.Addr().Unmap().String()
	c.AdvertisePort = int(g.cfg.Advertise.Port())
	c.BindPort = c.AdvertisePort
	c.TCPTimeout = g.cfg.StreamTimeout
	c.ProbeInterval, c.ProbeTimeout = 500*time.Millisecond, 250*time.Millisecond
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = 3, 3
	c.GossipInterval = 100 * time.Millisecond
	c.PushPullInterval = 5 * time.Second
	c.Keyring = g.keyring
	c.Logger = log.New(newLogWriter(g.log, g.cfg.Now), "", 0)
	d := &delegate{clusterID: g.cfg.ClusterID, self: c.Name, own: g.cfg.Self, meta: encodeMeta(g.cfg), notify: g.cfg.Notify, others: &g.others, log: g.log}
	if _, announced, err := decodeMeta(d.meta); err == nil && announced.Address == "" {
		d.own.Address = g.cfg.Advertise.String() // as other members see it
	}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict = d, d, d, d, d
	return c
}

// nameOf returns a name that is unique for each process, so no name ever has two addresses.
func nameOf(m Member) string { return fmt.Sprintf("%s/%016x", m.Directory, uint64(m.Incarnation)) }

// Serve takes over a connection that was accepted on the cluster port. The caller must have read the Preface.
func (g *Gossip) Serve(c net.Conn) { g.transport.serve(c) }

// Members returns the other members that are present.
func (g *Gossip) Members() []Member {
	var members []Member
	for _, p := range g.others.all() {
		members = append(members, p.Member)
	}
	return members
}

// Stop announces to the other members that this process leaves, and stops gossip. Members that do not receive the
// announcement report the process as failed later.
func (g *Gossip) Stop(ctx context.Context) error {
	g.stop.Do(func() { g.stopErr = g.leave(ctx) })
	return g.stopErr
}

// leaveTimeout limits the time of the announcement. An earlier deadline of the caller shortens it.
const leaveTimeout = time.Second

func (g *Gossip) leave(ctx context.Context) error {
	g.cancelTasks()
	g.transport.closeStreams() // otherwise the next line would wait for contacts that do not answer
	g.tasks.Wait()
	timeout := leaveTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(deadline.Sub(g.cfg.Now()), time.Millisecond))
	}
	if err := g.list.Leave(timeout); err != nil {
		g.log.Debug("no member confirmed that this process leaves", "err", err)
	}
	if err := g.list.Shutdown(); err != nil {
		return fmt.Errorf("stop gossip: %w", err)
	}
	return nil
}
