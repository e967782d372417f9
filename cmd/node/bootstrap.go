package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cluster/bootstrap"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// Pauses while a broker waits for a cluster.
const (
	firstBootstrapPause = 50 * time.Millisecond
	maxBootstrapPause   = time.Second
	// waitingInterval is the time between two log messages that say what the broker waits for.
	waitingInterval = 5 * time.Second
)

// joinCluster gives the broker a cluster id and a broker id. The rules of package bootstrap decide whether the broker founds a
// cluster, returns to its previous cluster, or joins another one. joinCluster asks the other brokers until the rules decide.
func (n *Node) joinCluster(ctx context.Context) error {
	pause := firstBootstrapPause
	var logged time.Time
	for limit := quickTimeout; ; limit = helloTimeout {
		limited, cancel := context.WithTimeout(ctx, limit)
		answers := n.askAll(limited)
		cancel()
		if err := ctx.Err(); err != nil {
			return err
		}
		d := bootstrap.Decide(n.bootstrapState(), answers)
		why, mistake := d.Why, d.Mistake
		if d.Action != bootstrap.Wait {
			n.warnOfWrongPorts(answers)
		}
		switch d.Action {
		case bootstrap.Found:
			return n.foundCluster()
		case bootstrap.Return:
			n.loadPeers()
			n.useIdentity()
			n.warnOfForeign(d)
			return nil
		case bootstrap.StartOver:
			n.warnOfForeign(d)
			n.loadPeers()
			if err := n.meetRecovery(ctx, d.RecoveryEpoch, answers); err != nil {
				return err
			}
			n.useIdentity()
			return nil
		case bootstrap.Refuse:
			return errors.New(d.Why)
		case bootstrap.Join:
			err := n.join(ctx, d)
			if err == nil {
				return nil
			}
			if !bootstrap.IsTemporary(err) {
				return fmt.Errorf("join cluster %s: %w", d.ClusterID, err)
			}
			why = "the cluster does not register this broker yet: " + wire.Sentence(err)
			if _, set := n.cfg.NodeID(); set && errors.Is(err, wire.DuplicateBrokerRegistration) {
				why += "; if another running broker has the id of this broker, configure a different " + config.KeyNodeID
			}
		case bootstrap.Wait:
			// AnyPort means that no setting names a cluster port, as in the configuration of a Kafka broker without the controller role. The --join
			// list then comes from Kafka's list of controllers (quorum_join.go).
			if n.cfg.Quorum.AnyPort {
				why += "; the --join list of this broker has the addresses of Kafka's controllers: if no Troupe broker " +
					"listens there, start every broker with a --join list of the --cluster addresses of all brokers"
			}
		}
		n.status.Store(&why)
		if now := n.opts.Now(); logged.IsZero() || now.Sub(logged) >= waitingInterval {
			logged = now
			if mistake {
				n.log.Error("waiting for a cluster that this broker cannot find with its configuration: change the configuration", "why", why)
			} else {
				n.log.Info("waiting for a cluster", "why", why)
			}
		}
		if err := sleepJittered(ctx, pause); err != nil {
			return err
		}
		pause = min(2*pause, maxBootstrapPause)
	}
}

func (n *Node) warnOfWrongPorts(answers []bootstrap.Answer) {
	for _, a := range answers {
		if a.AtWrongPort() {
			n.log.Warn("an address to join is not the cluster port of a broker", "address", a.Address, "why", wire.Sentence(a.Err))
		}
	}
}

func (n *Node) warnOfForeign(d bootstrap.Decision) {
	if len(d.Foreign) > 0 {
		n.log.Error("ignoring addresses to join that belong to another cluster", "addresses", d.Foreign)
	}
}

// sleepJittered waits for a random time between 0.5 and 1.5 times the pause. Otherwise brokers that wait for each other
// would keep asking at the same moments.
func sleepJittered(ctx context.Context, pause time.Duration) error {
	timer := time.NewTimer(pause/2 + rand.N(pause))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// bootstrapState returns what the bootstrap rules need to know about this broker.
func (n *Node) bootstrapState() bootstrap.Self {
	identity := n.dirs[0].Identity()
	return bootstrap.Self{
		ClusterID: identity.ClusterID, RecoveryEpoch: identity.RecoveryEpoch, Founding: n.savedBootstrap().Founding,
		Directory: identity.DirectoryID, Incarnation: n.incarnation, Join: n.cfg.Join,
	}
}

// askAll asks the brokers at all addresses in the join list for their cluster and identity, by a Hello request (hello.go). It returns
// the answers in the order of the list.
func (n *Node) askAll(ctx context.Context) []bootstrap.Answer {
	answers := make([]bootstrap.Answer, len(n.cfg.Join))
	self := n.ownHello()
	var asking sync.WaitGroup
	for i, address := range n.cfg.Join {
		asking.Go(func() {
			answer := bootstrap.Answer{Address: address, Own: n.isOwnAddress(ctx, address)}
			answer.Hello, answer.Err = n.helloClient.hello(ctx, address, self)
			answer.Received = n.opts.Now()
			answers[i] = answer
		})
	}
	asking.Wait()
	return answers
}

// isOwnAddress reports whether an address leads to this broker: it is the advertised address, or it has this
// broker's port and resolves to an address of this machine.
func (n *Node) isOwnAddress(ctx context.Context, address string) bool {
	if address == n.clusterAddress || address == n.cfg.Quorum.Advertise {
		return true
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil || port != portOf(n.cluster.Addr()) && (n.controllers == nil || port != portOf(n.controllers.Addr())) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, quickTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return false
	}
	local, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool {
		ip = ip.Unmap()
		return ip.IsLoopback() || slices.ContainsFunc(local, func(a net.Addr) bool {
			prefix, err := netip.ParsePrefix(a.String())
			return err == nil && prefix.Addr().Unmap() == ip
		})
	})
}

func portOf(a net.Addr) string {
	_, port, _ := net.SplitHostPort(a.String()) // a bound address always has a port
	return port
}

// ownHello returns the Hello that describes this broker to other brokers.
func (n *Node) ownHello() wire.Hello {
	first := n.dirs[0].Identity()
	hello := wire.Hello{
		Protocol: wire.HelloProtocol, Broker: wire.NoBroker, Known: wire.NoBroker, Address: n.clusterAddress,
		Directory: first.DirectoryID, Incarnation: n.incarnation, RecoveryEpoch: first.RecoveryEpoch,
		Seeds: bootstrap.SeedHash(n.cfg.Join),
	}
	if me := n.identity.Load(); me != nil {
		hello.ClusterID, hello.Broker = me.ClusterID, me.BrokerID
		hello.Members = n.brokers()
	} else if first.ClusterID != "" {
		hello.ClusterID, hello.Broker = first.ClusterID, first.BrokerID
	}
	n.describeHistory(&hello)
	return hello
}

// maxMembersSent limits the members in a Hello. One reachable member is enough for the receiver to find the cluster.
const maxMembersSent = 256

// brokers lists this broker, and then the others.
func (n *Node) brokers() []wire.Member {
	list := append([]wire.Member{{Broker: n.identity.Load().BrokerID, Address: n.clusterAddress}}, n.book.members()...)
	return list[:min(len(list), maxMembersSent)]
}

// foundCluster creates a new cluster with this broker as its founder. It saves the id of the cluster before the metadata log is created. If the
// broker is interrupted, its next start continues with the same id.
func (n *Node) foundCluster() (err error) {
	if n.founding, err = n.cfg.Founding(); err != nil {
		return err
	}
	identity := n.dirs[0].Identity()
	if saved := n.savedBootstrap(); saved.Founding {
		identity.ClusterID = saved.ClusterID
	} else {
		if err := n.checkUnused(); err != nil {
			return err
		}
		identity.BrokerID = n.firstBrokerID()
		if identity.RaftID == 0 {
			identity.RaftID = newRaftID()
		}
		if err := n.dirs[0].SaveIdentity(identity); err != nil {
			return err
		}
		identity.ClusterID = newUUID()
		if err := n.saveBootstrap(savedBootstrap{ClusterID: identity.ClusterID, DirectoryID: identity.DirectoryID, Founding: true}); err != nil {
			return err
		}
	}
	n.history.saved.Store(&savedHistory{ClusterID: identity.ClusterID})
	n.identity.Store(&identity)
	n.log.Info("founding a cluster", "cluster_id", identity.ClusterID, "broker", identity.BrokerID)
	return nil
}

// savedBootstrap returns the content of bootstrapFile: which cluster the broker was founding, joining or leaving when it stopped. It
// returns the zero value if the file is missing or unreadable, or belongs to another directory or cluster.
func (n *Node) savedBootstrap() savedBootstrap {
	identity := n.dirs[0].Identity()
	var saved savedBootstrap
	if err := readJSON(n.opts.FS, n.bootstrapFileName(), &saved); err != nil {
		n.log.Warn("cannot read which cluster this broker was founding, joining or leaving when it stopped", "err", err)
		return savedBootstrap{}
	}
	if saved.DirectoryID != identity.DirectoryID || !identity.Blank() && identity.ClusterID != saved.ClusterID {
		return savedBootstrap{}
	}
	return saved
}

func (n *Node) bootstrapFileName() string { return filepath.Join(n.dirs[0].Path(), bootstrapFile) }

func (n *Node) saveBootstrap(b savedBootstrap) error {
	if err := writeJSON(n.opts.FS, n.bootstrapFileName(), b); err != nil {
		return fmt.Errorf("save "+bootstrapFile+", which a restarted broker needs to finish founding, joining or leaving cluster %s: %w", b.ClusterID, err)
	}
	return nil
}

// useIdentity takes the identity of this broker from the first log directory.
func (n *Node) useIdentity() {
	identity := n.dirs[0].Identity()
	n.identity.Store(&identity)
}

// loadPeers takes the last addresses of this broker and of the other brokers from the first log directory.
func (n *Node) loadPeers() {
	identity := n.dirs[0].Identity()
	var saved savedPeers
	if err := readJSON(n.opts.FS, filepath.Join(n.dirs[0].Path(), peersFile), &saved); err != nil {
		n.log.Warn("cannot read the last addresses of the other brokers", "err", err)
	}
	if saved.ClusterID == identity.ClusterID {
		n.formerAddress = saved.Own
		for _, b := range saved.Brokers {
			if b.ID != identity.BrokerID {
				n.book.addKnown([]wire.Member{{Broker: b.ID, Address: b.Address}})
			}
		}
	}
}

// join asks the members of a cluster, one after the other, to register this broker. Then it saves the new identity of this
// broker.
func (n *Node) join(ctx context.Context, d bootstrap.Decision) error {
	identity := n.dirs[0].Identity()
	if identity.RaftID == 0 {
		// Save the raft id before the first request, so that all requests for this directory have the same raft id.
		identity.RaftID = newRaftID()
		if err := n.dirs[0].SaveIdentity(identity); err != nil {
			return err
		}
	}
	registration := n.registration
	registration.RaftID = identity.RaftID
	var errs []error
	for _, address := range d.At {
		reply, err := n.helloClient.join(ctx, address, d.ClusterID, registration)
		if err == nil {
			err = reply.Err
		} else {
			err = wire.Errorf(wire.NotController, "%v", err) // a temporary error, after which the broker asks again
		}
		if err != nil {
			errs = append(errs, err)
			if !bootstrap.IsTemporary(err) {
				return err
			}
			continue
		}
		if reply.ClusterID != d.ClusterID || reply.Broker < 0 {
			return fmt.Errorf("the broker at %s returned an invalid registration: cluster %q, broker id %d", address, reply.ClusterID, reply.Broker)
		}
		for _, m := range reply.Members {
			if m.Broker != reply.Broker {
				n.book.addKnown([]wire.Member{m})
			}
		}
		identity.ClusterID, identity.BrokerID, identity.RecoveryEpoch = reply.ClusterID, reply.Broker, d.RecoveryEpoch
		n.history.saved.Store(&savedHistory{ClusterID: identity.ClusterID, RecoveryEpoch: identity.RecoveryEpoch})
		n.identity.Store(&identity)
		n.log.Info("joined a cluster", "cluster_id", reply.ClusterID, "broker", reply.Broker, "by", address)
		if err := n.saveBootstrap(savedBootstrap{ClusterID: reply.ClusterID, DirectoryID: identity.DirectoryID}); err != nil {
			return err
		}
		return n.saveIdentity(identity)
	}
	return errs[0]
}

// newRaftID returns a random id under which this broker votes on the metadata log. A broker that has lost the record of
// its votes needs a new id, so that it counts as a new voter.
func newRaftID() uint64 {
	for {
		if id := rand.Uint64(); id != 0 {
			return id
		}
	}
}
