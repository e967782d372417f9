package node

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// checkIdentities returns an error if the directories belong to different brokers, or if node.id is not the id of their
// broker. The first directory may be blank (belong to no cluster) only if all are blank. It is no error if another directory
// is blank: that directory is new, or its disk is not mounted. See directories.go.
func (n *Node) checkIdentities(found []foundDirectory) error {
	var known *foundDirectory
	for i := range found {
		f := &found[i]
		if f.identity.Blank() {
			continue
		}
		if known != nil && (known.identity.ClusterID != f.identity.ClusterID || known.identity.BrokerID != f.identity.BrokerID) {
			return fmt.Errorf("%s belongs to broker %d of cluster %s, and %s to broker %d of cluster %s: they cannot be used together",
				known.path, known.identity.BrokerID, known.identity.ClusterID, f.path, f.identity.BrokerID, f.identity.ClusterID)
		}
		known = f
	}
	first := found[0].identity
	if known == nil {
		return nil // all are blank: bootstrap.go finds a cluster for them
	}
	if first.Blank() {
		return fmt.Errorf("%[1]s belongs to no cluster, but %[2]s belongs to cluster %[3]s: if the disk of %[1]s is not mounted, mount it; "+
			"if another directory contains "+metadataLogDir+", that directory must be the first --data; "+
			"if the metadata log is lost, start the broker with only empty directories and --join",
			found[0].path, known.path, known.identity.ClusterID)
	}
	if id, ok := n.cfg.NodeID(); ok && id != first.BrokerID {
		return fmt.Errorf("node.id is %d, but %s belongs to broker %d: remove node.id, or use another directory", id, found[0].path, first.BrokerID)
	}
	return nil
}

// directoryError returns the error for the log directory data[i]. If its meta.json is lost, the error says how the broker
// gets its records again.
func directoryError(data []string, i int, err error) error {
	if !errors.Is(err, storage.ErrIdentityLost) {
		return fmt.Errorf("log directory %s: %w", data[i], err)
	}
	remedy := "start the broker with only empty directories and --join HOST:PORT of a running broker"
	if i > 0 {
		remedy = fmt.Sprintf("move the directory away and run 'troupe cluster replace-directory %s --data %s'", data[i], data[0])
	}
	return fmt.Errorf("log directory %s: %w: restore meta.json; or, if other brokers have replicas of all partitions, %s", data[i], err, remedy)
}

// checkUnused returns an error if the first directory has a metadata log, although its meta.json names no cluster. The broker
// must not found a cluster with the log of another one.
func (n *Node) checkUnused() error {
	_, err := n.opts.FS.Stat(filepath.Join(n.dirs[0].Path(), metadataLogDir))
	if err != nil {
		return nil //nolint:nilerr // without a log there is nothing to protect, and a broken disk fails the next write
	}
	return directoryError(n.cfg.Data, 0, fmt.Errorf("%w: there is a metadata log, but meta.json names no cluster", storage.ErrIdentityLost))
}

// metadataLogDir is the name of the metadata log in the first directory.
const metadataLogDir = config.MetadataLogDir

// firstBroker is the default id of the broker that founds a cluster.
const firstBroker = 1

func (n *Node) firstBrokerID() wire.BrokerID {
	if id, ok := n.cfg.NodeID(); ok {
		return id
	}
	return firstBroker
}

// confirmCluster writes the cluster's id into every directory, and removes bootstrapFile. Call it only after the metadata log has
// this id. Until then, a restarted broker needs bootstrapFile to continue founding or joining the cluster.
func (n *Node) confirmCluster(clusterID string) error {
	me := n.identity.Load()
	if me.ClusterID != clusterID {
		return fmt.Errorf("%s belongs to cluster %s, but its metadata log belongs to cluster %s", n.dirs[0].Path(), me.ClusterID, clusterID)
	}
	if err := n.saveIdentity(*me); err != nil {
		return err
	}
	return removeFile(n.opts.FS, n.bootstrapFileName())
}

// saveIdentity writes the identity of the broker into every directory that has none.
func (n *Node) saveIdentity(me storage.Identity) error {
	for _, d := range n.dirs {
		identity := d.Identity()
		if identity.ClusterID == me.ClusterID {
			continue
		}
		if identity.ClusterID != "" {
			return fmt.Errorf("%s belongs to cluster %s, but this broker belongs to cluster %s", d.Path(), identity.ClusterID, me.ClusterID)
		}
		identity.ClusterID, identity.BrokerID, identity.RaftID = me.ClusterID, me.BrokerID, me.RaftID
		identity.RecoveryEpoch = me.RecoveryEpoch
		if err := d.SaveIdentity(identity); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}
	return nil
}

// newUUID returns a random id in Kafka's form: 22 characters of URL-safe base64.
func newUUID() string {
	for {
		id := wire.NewUUID()
		if s := base64.RawURLEncoding.EncodeToString(id[:]); s[0] != '-' { // a leading - would look like a flag
			return s
		}
	}
}

// markImage writes imageFile if the broker runs in the image and its first directory is new.
func (n *Node) markImage(context.Context) error {
	if !n.cfg.InImage || !n.dirs[0].Identity().Blank() {
		return nil
	}
	return writeJSON(n.opts.FS, filepath.Join(n.dirs[0].Path(), imageFile), struct{}{})
}
