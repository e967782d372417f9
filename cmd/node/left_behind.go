package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/bootstrap"
	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// When most voters of a cluster seem lost for ever, an operator recovers the cluster from a remaining broker
// (recover.go). Each recovery gives the cluster a higher recovery epoch, which every broker saves in its log directories.
// If lost brokers return later, they still have the old metadata, and a majority of the old voters can even elect a
// controller. Brokers of different recovery epochs have no links, so this controller cannot reach the recovered cluster.
// A broker that learns of a higher epoch stops using its metadata log. Then it joins the recovered cluster with its old id
// and its partitions. It does not do so if its own side had a quorum at the time of the recovery (copies.go).

// LeftBehindError ends a broker whose cluster was recovered without it. After a restart, the broker joins the recovered cluster
// through the broker at the address Join.
type LeftBehindError struct {
	RecoveryEpoch uint64
	Join          string
}

func (e *LeftBehindError) Error() string {
	return fmt.Sprintf("the cluster was recovered without this broker, according to the broker at %s (recovery epoch %d): "+
		"joining the recovered cluster", e.Join, e.RecoveryEpoch)
}

// leftBehind holds what a running broker knows about a recovery of its cluster without this broker.
type leftBehind struct {
	mu      sync.Mutex
	err     *LeftBehindError        // nil until a recovery is confirmed
	abandon context.CancelCauseFunc // cancels the start of the broker
}

// reason returns the error that says why this broker must start again, or nil.
func (l *leftBehind) reason() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		return nil
	}
	return l.err
}

// endLeftBehind ends this broker, whose next start joins the recovered cluster.
func (n *Node) endLeftBehind(epoch uint64, address string) {
	n.left.mu.Lock()
	defer n.left.mu.Unlock()
	if n.left.err != nil {
		return
	}
	if err := n.saveBootstrap(joiningRecovery(n.dirs[0], epoch, address)); err != nil {
		n.log.Error("cannot join the cluster that was recovered without this broker", "err", err)
		return
	}
	n.left.err = &LeftBehindError{RecoveryEpoch: epoch, Join: address}
	n.left.abandon(n.left.err)
	n.reportEnd(n.left.err)
}

// checkRecovery returns an error if a recovery of the cluster was begun on this broker and not finished. If the cluster was
// recovered without this broker, checkRecovery prepares the broker to join the recovered cluster. It detects this case by the higher
// recovery epoch that endLeftBehind saved before the restart.
func (n *Node) checkRecovery(context.Context) error {
	mark, err := loadRecovery(n.opts.FS, n.dirs[0])
	if err != nil {
		return err
	}
	if mark.RecoveryEpoch > 0 {
		return fmt.Errorf("an earlier \"troupe cluster recover\" on %s was not finished: "+
			"run this command again, with all --data directories of this broker", n.dirs[0].Path())
	}
	first := n.dirs[0].Identity()
	for _, d := range n.dirs[1:] {
		if d.Identity().RecoveryEpoch > first.RecoveryEpoch {
			return fmt.Errorf("%[1]s has metadata from before a recovery of the cluster, but the broker has used %[2]s after the recovery: "+
				"%[1]s is an old copy; use the original directory, or a copy from after the recovery",
				n.dirs[0].Path(), d.Path())
		}
	}
	n.readHistory()
	saved := n.savedBootstrap()
	if saved.RecoveryEpoch > 0 && saved.Join != "" && !slices.Contains(n.cfg.Join, saved.Join) {
		n.cfg.Join = append(slices.Clone(n.cfg.Join), saved.Join)
	}
	if saved.RecoveryEpoch > first.RecoveryEpoch {
		return n.startOver(saved.RecoveryEpoch, saved.Join)
	}
	return raiseRecoveryEpoch(n.dirs, first.RecoveryEpoch)
}

// startOver prepares this broker to join its cluster in another recovery epoch. The broker belongs to the old epoch until the last step.
// So after an interruption, the next start repeats all steps. SetAsideMetadataLog renames the metadata log, and gives the broker a new
// raft id: with a blank log and the old raft id, the broker could vote twice in one term. The broker id stays the same.
func (n *Node) startOver(epoch uint64, join string) error {
	if err := n.saveBootstrap(joiningRecovery(n.dirs[0], epoch, join)); err != nil {
		return err
	}
	kept := "none"
	if _, err := n.opts.FS.Stat(filepath.Join(n.dirs[0].Path(), metadataLogDir)); err == nil {
		if kept, _, err = controller.SetAsideMetadataLog(n.opts.FS, n.dirs, n.opts.Now()); err != nil {
			return fmt.Errorf("rename the metadata log from before the recovery: %w", err)
		}
	}
	n.log.Warn("joining the recovered cluster with the partitions of this broker",
		"recovery_epoch", epoch, "metadata_log_kept_as", kept)
	defer n.readHistory() // the history of the old epoch no longer applies
	return raiseRecoveryEpoch(n.dirs, epoch)
}

// joiningRecovery returns the content of bootstrapFile for a broker that joins a recovered cluster at an address.
func joiningRecovery(first *storage.Dir, epoch uint64, join string) savedBootstrap {
	identity := first.Identity()
	return savedBootstrap{ClusterID: identity.ClusterID, DirectoryID: identity.DirectoryID, RecoveryEpoch: epoch, Join: join}
}

// meetRecovery handles a starting broker whose --join list has a broker with a higher recovery epoch. Unless the rules
// let the broker join that recovery at once, the broker returns to its old cluster, and watches the recovered one.
func (n *Node) meetRecovery(ctx context.Context, epoch uint64, answers []bootstrap.Answer) error {
	clusterID := n.dirs[0].Identity().ClusterID
	for _, a := range answers {
		if a.Hello.ClusterID != clusterID || a.Hello.RecoveryEpoch != epoch {
			continue
		}
		if n.judgeRecovery(ctx, a, a.Received) == bootstrap.JoinRecovery {
			return n.startOver(epoch, a.Address)
		}
		break
	}
	return ctx.Err()
}

// helloOf returns a Hello with what gossip knows about a broker of this cluster.
func (n *Node) helloOf(m gossip.Member) wire.Hello {
	return wire.Hello{
		ClusterID: n.identity.Load().ClusterID, RecoveryEpoch: m.RecoveryEpoch, Address: m.Address,
		Directory: m.Directory, Incarnation: m.Incarnation,
	}
}
