package node

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cluster/bootstrap"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// A broker that has lost its disk and starts without --join founds a cluster of its own. The brokers of its former
// cluster still send Hello requests (hello.go) to its last address. Such a request is a claim: it says which broker id the
// former cluster expects at this address. bootstrap.DecideClaim decides whether the broker returns to the former cluster.

// YieldedError is the error with which a broker stops if it has founded a cluster, but already belongs to another one. After a restart, the
// broker joins the other cluster, whose id is ClusterID.
type YieldedError struct {
	ClusterID string
	by        string // address of a broker in that cluster
}

func (e *YieldedError) Error() string {
	return fmt.Sprintf("this broker already belongs to cluster %s: it leaves the cluster that it has founded, and joins cluster %[1]s at %s", e.ClusterID, e.by)
}

const (
	// claimInterval is the time between two claims on a missing broker.
	claimInterval = time.Second
	// claimMemory is how long this broker is not ready after it has refused a claim.
	claimMemory = 10 * time.Second
	// claimLogInterval is the shortest time between two log messages about refused claims.
	claimLogInterval = time.Minute
)

// refusedClaim is the last claim that this broker has refused.
type refusedClaim struct {
	mu     sync.Mutex
	last   time.Time // when the claim was refused
	logged time.Time // time of the last log message
	claim  error
}

// current returns the claim if it is younger than claimMemory, or nil.
func (c *refusedClaim) current(now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.claim == nil || now.Sub(c.last) > claimMemory {
		return nil
	}
	return c.claim
}

// record keeps a claim and reports whether it should be logged.
func (c *refusedClaim) record(now time.Time, claim error) (log bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	log = c.logged.IsZero() || now.Sub(c.logged) >= claimLogInterval
	if log {
		c.logged = now
	}
	c.last, c.claim = now, claim
	return log
}

// onHello handles the Hello of another broker. A Hello that names this broker's id in another cluster is a claim.
func (n *Node) onHello(ctx context.Context, asker wire.Hello) {
	n.checkConflict(asker)
	me := n.identity.Load()
	broker := n.actors.Load()
	if asker.Known < 0 || me == nil || broker == nil || !n.serving.Load() {
		return
	}
	view := broker.View()
	switch bootstrap.DecideClaim(me.ClusterID, asker.ClusterID, len(view.Brokers()), len(view.TopicNames())) {
	case bootstrap.Unclaimed:
	case bootstrap.Yield:
		// This broker will join at the address in the claim, so the claiming broker must answer there.
		self := n.ownHello()
		if there, err := n.helloClient.hello(ctx, asker.Address, self); err != nil || there.ClusterID != asker.ClusterID {
			return
		}
		yielded := &YieldedError{ClusterID: asker.ClusterID, by: asker.Address}
		if n.yielded.CompareAndSwap(nil, yielded) {
			n.reportEnd(yielded)
		}
	case bootstrap.Contest:
		claim := fmt.Errorf("cluster %s knows this broker as its broker %d, but this broker belongs to cluster %s, which is in use: "+
			"remove broker %[2]d from cluster %[1]s, "+
			"or start this broker with an empty data directory and --join HOST:PORT of a broker in cluster %[1]s",
			asker.ClusterID, asker.Known, me.ClusterID)
		if n.claim.record(n.opts.Now(), claim) {
			n.log.Error("another cluster claims this broker", "err", claim)
		}
	}
}

// lookForMissing sends a Hello to the last address of each broker that gossip does not see. If a broker of another cluster
// answers there, the Hello is a claim on that broker.
func (n *Node) lookForMissing() error {
	ticker := time.NewTicker(claimInterval)
	defer ticker.Stop()
	logged := make(map[string]time.Time) // by cluster id
	for {
		select {
		case <-ticker.C:
		case <-n.life.Done():
			return nil
		}
		if n.broker.Ready() != nil {
			continue // this broker's metadata may be outdated
		}
		for _, m := range n.book.missing() {
			self := n.ownHello()
			self.Known, self.Members = m.Broker, nil
			found, err := n.helloClient.hello(n.life, m.Address, self)
			if err != nil || found.ClusterID == "" || found.ClusterID == self.ClusterID {
				n.checkConflict(found)
				continue
			}
			if now := n.opts.Now(); now.Sub(logged[found.ClusterID]) >= claimLogInterval {
				logged[found.ClusterID] = now
				n.log.Error("a broker of another cluster answers at the address of a missing broker",
					"broker", m.Broker, "address", m.Address, "cluster_id", found.ClusterID)
			}
		}
	}
}

// yield saves to disk that this broker joins the claiming cluster at its next start. Call it only when nothing uses
// the directories any more. If a topic was created since the claim, the broker stays in the cluster that it has founded.
func (n *Node) yield() error {
	yielded := n.yielded.Load()
	if yielded == nil || n.broker == nil {
		return nil
	}
	if len(n.broker.View().TopicNames()) > 0 {
		n.log.Error("keeping the cluster that this broker has founded: a topic was created in it", "claimed_by", yielded.ClusterID)
		return nil
	}
	identity := n.dirs[0].Identity()
	return n.saveBootstrap(savedBootstrap{ClusterID: identity.ClusterID, DirectoryID: identity.DirectoryID, Yielding: true, Join: yielded.by})
}

// finishYielding runs when the broker starts again after yield. It removes the identity and the metadata of the founded cluster
// from the directories, and makes the broker join the claiming cluster.
func (n *Node) finishYielding(context.Context) error {
	saved := n.savedBootstrap()
	if !saved.Yielding {
		return nil
	}
	for _, d := range n.dirs {
		blank := storage.Identity{DirectoryID: d.Identity().DirectoryID, BrokerID: wire.NoBroker}
		if err := d.SaveIdentity(blank); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}
	first := n.dirs[0].Path()
	if err := n.opts.FS.RemoveAll(filepath.Join(first, metadataLogDir)); err != nil {
		return fmt.Errorf("remove the metadata of the cluster that this broker has founded: %w", err)
	}
	for _, name := range []string{peersFile, bootstrapFile} { // bootstrapFile last, so that an interrupted start repeats all these steps
		if err := removeFile(n.opts.FS, filepath.Join(first, name)); err != nil {
			return err
		}
	}
	n.cfg.Join = []string{saved.Join}
	return nil
}
