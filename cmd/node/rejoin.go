package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage/journal"
)

// Kubernetes keeps the volume of a pod when a cluster is scaled down, and gives it to a new pod when the cluster is scaled up.
// The cluster has removed the broker on that volume, and refuses its directories. With config.KeyRejoinMarker, such a broker empties
// its directories, and joins as a new broker. It deletes no records, but sets its logs aside: if the broker was removed while
// it was dead, an unclean election may have left the only copy here.
//
// Kubernetes also restarts the broker in the old pod, between the removal and the scale-down. That process must not join
// again. It finds the marker, a file that lives as long as the pod.

// errRejoin is the error of Start for a removed broker that joins its cluster as a new broker at its next start.
var errRejoin = errors.New("the cluster has removed this broker: at its next start, it empties its directories and joins as a new broker")

// savedRemoval is the content of bootstrapFile while a removed broker empties its directories.
type savedRemoval struct {
	DirectoryID string `json:"removed_directory_id"` // id of the first directory
}

// writeRejoinMarker creates the marker. Call it once the broker is registered.
func (n *Node) writeRejoinMarker(context.Context) error {
	marker := n.cfg.Static[config.KeyRejoinMarker]
	if marker == "" {
		return nil
	}
	f, err := n.opts.FS.OpenFile(marker, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("%s: %w", config.KeyRejoinMarker, err)
	}
	return f.Close()
}

// isInNewPod reports whether a marker is configured, and no earlier process has created it.
func (n *Node) isInNewPod() bool {
	marker := n.cfg.Static[config.KeyRejoinMarker]
	if marker == "" {
		return false
	}
	_, err := n.opts.FS.Stat(marker)
	return errors.Is(err, fs.ErrNotExist)
}

// rejoinIfRemoved returns the given error of a registration, unless the broker may rejoin. Then it saves that decision, and
// returns errRejoin.
func (n *Node) rejoinIfRemoved(refusal error) error {
	if len(n.cfg.Join) == 0 || !metadata.IsRemovedDirectory(refusal) || !n.isInNewPod() {
		return refusal
	}
	if err := writeJSON(n.opts.FS, n.bootstrapFileName(), savedRemoval{n.dirs[0].Identity().DirectoryID}); err != nil {
		return errors.Join(refusal, err)
	}
	return errRejoin
}

// emptyRemovedDirectories carries out the decision of rejoinIfRemoved. The first directory comes last, so that an interrupted
// start repeats the work.
func (n *Node) emptyRemovedDirectories(context.Context) error {
	var saved savedRemoval
	decision := filepath.Join(n.cfg.Data[0], bootstrapFile)
	if readJSON(n.opts.FS, decision, &saved) != nil || saved.DirectoryID == "" {
		return nil // savedBootstrap reports an unreadable file
	}
	found, err := findDirectories(n.opts.FS, n.cfg.Data)
	if err != nil {
		return err
	}
	first := found[0].identity
	if first.DirectoryID == saved.DirectoryID {
		for _, f := range slices.Backward(found) {
			if f.identity.ClusterID != first.ClusterID || f.identity.BrokerID != first.BrokerID {
				continue
			}
			n.log.Warn("emptying the log directory of a removed broker", "dir", f.path, "broker", first.BrokerID)
			if err := n.opts.emptyDirectory(f.path); err != nil {
				return fmt.Errorf("empty log directory %s: %w", f.path, err)
			}
		}
	}
	return removeFile(n.opts.FS, decision)
}

// brokerFiles matches the files that a broker keeps in a log directory, as in storage/FORMAT.md, except meta.json and
// bootstrapFile.
var brokerFiles = regexp.MustCompile(`-checkpoint(\.changes)?$|^metadata-positions$|` +
	`^(starts|listeners|directories|peers|meeting|image|recovery|recoveries)\.json$`)

// emptyDirectory sets the partitions of a log directory aside. Then it deletes the metadata log and the files of the broker,
// and meta.json last. It leaves other files alone.
func (o Options) emptyDirectory(path string) (err error) {
	dir, err := o.openDirectory(path)
	if err != nil {
		return err
	}
	if err := errors.Join(dir.MarkAllStray(), dir.Close()); err != nil {
		return err
	}
	lock, err := o.FS.Lock(filepath.Join(path, ".lock"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	entries, err := o.FS.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name() == journal.CheckpointFile {
			continue // it names no ring now, and its lack would count as damage after a crash here
		}
		if entry.Name() == metadataLogDir || !entry.IsDir() && brokerFiles.MatchString(entry.Name()) {
			if err := o.FS.RemoveAll(filepath.Join(path, entry.Name())); err != nil {
				return err
			}
		}
	}
	if err := o.FS.SyncDir(path); err != nil {
		return err
	}
	return removeFile(o.FS, filepath.Join(path, "meta.json"))
}
